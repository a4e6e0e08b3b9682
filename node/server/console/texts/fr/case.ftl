# Model-translated.

## The port’s own words

tier-release = Mainlevée
tier-review = Vérification
tier-exam = Visite
tier-none = Aucune pour l’instant
source-manifest = Déclaration
source-radiography = Radiographie
source-radiography-above = Radiographie de dessus
source-radiation = Portique radiologique
source-magnetometer = Magnétomètres
source-nqr = Bobine RQN
source-trace = Détecteur de traces
source-weighbridge = Pont-bascule
source-ocr = OCR du conteneur
something-else = Autre
short-radiography = RX
short-radiography-above = RX, dessus
short-radiation = Gamma
short-magnetometer = Magnét.
short-nqr = RQN
short-trace = Traces
short-weighbridge = Pesée
short-ocr = OCR
short-custom = Spécifique
family-nuclear = Matières nucléaires
family-explosives = Explosifs
family-narcotics = Stupéfiants
family-weapons = Armes
family-people = Personnes
family-undeclared = Marchandises non déclarées
# They follow "Ce conteneur".
stage-announced = fait l’objet d’un préavis d’arrivée
stage-profiled = n’est pas encore attendu
stage-awaiting-house-bills = attend ses connaissements fils
stage-awaiting-manifest = attend son manifeste
stage-queued = attend un scan
stage-assigned = est appelé sur une voie
stage-in-pass = est en cours de scan
stage-released = a obtenu la mainlevée
stage-under-review = est retenu pour vérification
stage-held = est retenu pour visite
stage-seized = est saisi
stage-departed = est parti
stage-withdrawn = a vu son préavis retiré
stage-closed = a vu son séjour clos sans mainlevée
stage-observed = a seulement été observé
stands = Ce conteneur { $stage }.
ruling-release = accorder la mainlevée
ruling-hold = retenir pour visite
ruling-seize = saisir

## Selection, holds and parties

channel = Circuit
channel-release = Mainlevée sur documents
channel-document-check = Contrôle documentaire
channel-scan = Scan
channel-examination = Visite physique
required-sensors = Capteurs requis
examination = Visite
examination-found = Positive
examination-nothing-found = Aucune découverte
parties = Parties
party-importer = Importateur
party-exporter = Exportateur
party-declarant = Déclarant
party-agent = Mandataire
party-carrier = Transporteur
party-consignor = Expéditeur
party-consignee = Destinataire
party-notify = Partie à notifier
party-manufacturer = Fabricant
party-buyer = Acheteur
party-seller = Vendeur
party-other = Autre partie ou remarque
party-haulier = Transporteur routier
party-driver = Chauffeur
party-vehicle = Plaque
name-erased = effacé
name-unavailable = indisponible

## Times, spans and chances

days-of-the-week = lun. mar. mer. jeu. ven. sam. dim.
months-of-the-year = janv. févr. mars avr. mai juin juil. août sept. oct. nov. déc.
day = { $weekday } { $day } { $month }
span-days = { $count } jours
chance-over-99 = >99 %
chance-tiny = <0,1 %
chance-percent = { $percent } %

## Around every page

back = Retour
and-more = Et { $count } de plus

## Queue

declared = Déclaré

## A case

scanned = Scanné
in-so-long = dans { $time }
inspection = Dossier
exercise = Exercice
exercise-means = Ce conteneur n’existe pas. Il se traite comme les autres, et aucune barrière ne bouge.
no-goods = Aucune marchandise n’est déclarée.
goods = Marchandises
packages = Colis
gross = Brut
earlier-visits = Séjours précédents
similar-cases = Dossiers similaires
among-the-last = parmi les { $count } derniers conteneurs
chapter = marchandises du chapitre { $number }
in-common = En commun : { $what }
entry-number = entrée { $number }

## The verdict in words

source-custom = Capteur spécifique

## The sum

thresholds = Seuils
review-from = vérification à partir de { $decibels }

## What was measured

no-drawing = L’image ne peut pas être affichée.
dense-parts = Parties denses
light-parts = Parties légères
invert = Inverser
marks = Repères
zoom-out = Réduire
zoom-in = Agrandir
fit = Ajuster
mark-number = Repère { $number }
mark = Repère
mass = Masse
size = Taille
place = à { $front } m de l’avant, { $roof } m sous le toit
place-above = à { $front } m de l’avant, { $wall } m de la paroi gauche
spectrum-shows = Spectre gamma du conteneur, comparé à la voie vide
key-container = conteneur
count-rate-shows = Taux de comptage gamma pendant le passage, comparé à la voie vide
screening-report = Rapport d’analyse
not-checked = Ce résultat ne porte que sur les fichiers fournis. Non contrôlé : { $sources }.
drift-times-show = Temps de dérive des ions du frottis, comparés à un frottis propre
positive-ions = ions positifs
negative-ions = ions négatifs
key-swab = frottis
ions-by-drift-time = ions par temps de dérive, petits pics agrandis
axles-show = Masse sur chaque essieu
field-shows = Champ magnétique le long du conteneur, par capteur
front = avant
doors = portes
number = Numéro
could-not-be-read = illisible
seal = Scellé
seal-broken = brisé ou ouvert
seal-absent = aucun sur les portes
seal-unseen = non vu

## Deciding

decide = Décider
decision = Décision
what-happens-to-it = Suite donnée au conteneur

## Practice

practice = Entraînement
what-would-you-do = Que feriez-vous ?
show-what-was-decided = Afficher la décision prise
you-would = Votre choix : { $ruling }
engine-had-proposed = La recommandation était : { $tier }.
next-case = Dossier suivant

## Policies

chart-declarations = Déclarations
chart-held = Conteneurs retenus
chart-examined = Conteneurs visités

## Headline

status-announced = Préavisé
status-awaiting-house-bills = En attente des connaissements fils
status-awaiting-manifest = En attente du manifeste
status-awaiting-scan = En attente de scan
status-scanning = Scan en cours
status-released = Mainlevée accordée
status-released-by-officer = Mainlevée accordée par un agent
status-review = Retenu pour vérification
status-examination = Retenu pour visite
status-examined = Retenu après visite
status-on-hold = Bloqué
status-seized = Saisi
status-removed = Saisi et enlevé sous contrôle douanier
status-departed = Parti
status-withdrawn = Préavis retiré
status-closed = Clos sans mainlevée
status-observed = Observé seulement, ni mainlevée ni retenue
control-hold = Un agent a posé un blocage
control-examination = Sélectionné pour une visite
control-document-check = Sélectionné pour un contrôle documentaire
control-found = La visite a donné lieu à une découverte
control-related-find = Un autre conteneur de son connaissement a donné lieu à une découverte
control-nothing-found = La visite n’a donné lieu à aucune découverte
control-referred = Un agent l’a orienté en visite
control-goods-changed = Ses documents et les notifications reçues se contredisent
control-ended = Il n’a pas encore obtenu la mainlevée, et exige la décision d’un agent
control-left-unreleased = Une guérite a signalé sa sortie sans mainlevée
control-seizure-reversed = Deux agents ont annulé sa saisie
control-unannounced = Il a été scanné, et aucun document ne le mentionne encore
control-unidentified = Son numéro est absent ou mal lu
control-scan-uploaded = Son scan a été téléversé manuellement
control-scan-revised = Une analyse antérieure de son scan l’a jugé suspect
control-scan-detached = Son scan montrait en fait un autre conteneur
control-awaits-reading = Un analyste d’images doit encore lire son scan
control-read-suspicious = Un analyste d’images a jugé son scan suspect
control-read-unreadable = Un analyste d’images n’a pas pu lire son scan
headline-found = Découverte : { $finds }.
step-left-unreleased = localisez le conteneur et traitez son alarme.
control-not-scanned = Aucun scan n’était requis
control-scan-waived = Deux agents l’ont dispensé de scan
control-ground = { $kind ->
    [rule] règle de ciblage
    [rule_unknown] données manquantes pour une règle de ciblage
    [list] correspondance sur une liste de surveillance
    [list_dismissed] correspondance écartée sur une liste de surveillance
    [unscreened] listes de surveillance non consultées
    [hold] blocage
    [random] échantillon aléatoire
    [risk] score de risque de la déclaration
    [referral] orientation par un agent
    [carried] préavis d’arrivée antérieur
   *[other] { $kind }
}
screening-result = Résultat de l’analyse : { $result }
also-flagged = Également signalé : { $families }.
suspicion-nuclear = matières nucléaires ou radioactives
suspicion-people = personnes dissimulées
suspicion-custom = menace { $name }
why-score = { $seen }. Soupçon : { $family }.
why-unmet = Données de contrôle requises : { $kind ->
    [stale] trop anciennes
    [missing] manquantes
    [inconclusive] non concluantes
    [incomplete] incomplètes
   *[other] { $kind }
} ({ $sources }).
why-opaque = Les rayons X n’ont pas traversé { $percent } % du chargement.
key-facts = L’essentiel
load-unseen = Chargement non vu
load-partly-seen = Chargement vu en partie seulement
changes-title = Changements depuis l’ouverture de cette page
changes-goods = Marchandises actuelles : { $goods }.
changes-goods-before = Auparavant : { $goods }.
changes-cancelled = Une déclaration a été annulée.
changes-ready = Prêt
changes-priority = Priorité
changes-images = Une image est nouvelle ou porte de nouveaux repères. Regardez-la avant de décider.
changes-show-images = L’afficher et garder mon texte
changes-unsent = Votre texte, qui n’a pas été envoyé :
changes-refused = Le dossier a changé. Vérifiez-le, puis décidez à nouveau.
verdicts-title = Lecture des images
verdicts-verdict = { $verdict ->
    [IMAGE_VERDICT_CLEAR] Image non suspecte.
    [IMAGE_VERDICT_UNREADABLE] Image illisible.
   *[other] Image suspecte.
}
verdicts-round = { $round ->
    [READING_ROUND_SECOND] seconde lecture
    [READING_ROUND_ARBITRATION] arbitrage
   *[other] première lecture
}
verdicts-cleared = Image jugée non suspecte par un analyste
verdicts-disputed = Les analystes sont en désaccord. Un agent principal doit trancher.
verdicts-cancelled = La lecture s’est terminée sans verdict.
verdicts-overruled = Des agents ont depuis accordé la mainlevée du conteneur.
why-passes = Le scan a été interrompu { $count } fois.
why-not-checked = Non contrôlé : { $checks }.
why-nothing-measured = Rien n’a été trouvé dans ce qui a été mesuré.
why-nothing-against = Aucun indicateur de risque.
why-drifting = Une alarme de dérive affecte les données de contrôle ({ $chart }).
seen-score = Score de risque élevé
simulated-models = Les modèles ont appris sur des scans et des échanges simulés, et non sur ceux de ce port.
simulated-image-model = Le modèle d’images a appris sur des scans simulés, et non sur ceux de ce port.
simulated-declaration-model = Le modèle de déclarations a appris sur des échanges simulés, et non sur ceux de ce port.
seen-past-finds = Découvertes antérieures sur cet itinéraire ou dans ces marchandises
seen-unit-price = Valeur déclarée inhabituelle de { $price } { $currency }/kg
seen-heavier = { $mass } kg de plus que déclaré
seen-lighter = { $mass } kg de moins que déclaré
seen-nuclides = Identification de { $names }
seen-substances = Signes détectés : { $names }
seen-object = { $object } à { $front } m de l’avant
object-dense = Objet dense
object-opaque = Objet impénétrable
object-denser = Zone plus dense
object-lighter = Zone moins dense
object-person = Forme humaine
object-load = Chargement non déclaré
object-in-reefer-unit = Objet dans le groupe frigorifique
object-other = Anomalie
step-next = À faire :
step-review = comparez les données de contrôle aux marchandises déclarées, puis accordez la mainlevée ou retenez-le pour visite.
step-documents = contrôlez les documents, puis accordez la mainlevée ou retenez-le pour visite.
step-examine = faites-le visiter et enregistrez le résultat, puis accordez la mainlevée ou prononcez la saisie.
step-radiation = suivez la consigne de radioprotection avant que quiconque ne le visite ou ne le déplace.
step-decide = accordez la mainlevée ou prononcez la saisie.
step-on-hold = donnez suite au motif du blocage. Deux agents doivent lever le blocage avant toute mainlevée.
step-second-officer = un autre agent doit décider (double validation).
step-observed = rien ici. La voie est en observation seule : le résultat n’est qu’une recommandation, et c’est l’autre procédure du port qui décide.
case-gate-only-observes = La porte n’arrêtera pas ce conteneur, car sa voie est en observation seule. Pour l’arrêter, suivez la procédure habituelle du port.
step-open-examination = Formulaire de visite
likelihood = Probabilité de la menace
case-links = Dans ce dossier
proposal = Recommandation
due-to-leave = Départ prévu

## Release gate

release-gate = Conditions de mainlevée non remplies
release-gate-closed-by = À régler par :
release-gate-hit = Vérifier la correspondance
release-gate-find = Dossier de la découverte
release-gate-more-finds = et { $count } de plus
gate-seizure = Saisie
gate-step-seizure = Il reste sur place, sauf si deux agents annulent la saisie.
gate-find = Découverte lors de la visite
gate-step-find = Prononcez la saisie du conteneur, ou accordez la mainlevée avec un second agent.
gate-radiation = Alarme radiologique
gate-step-radiation = Suivez la consigne de radioprotection avant que quiconque ne visite ou ne déplace le conteneur.
gate-hold = Blocage
gate-step-hold = Donnez suite à son motif.
gate-agency_hold = Blocage par une autorité
gate-step-agency_hold = Seule l’autorité qui l’a posé peut le lever.
gate-image_review = Verdict de l’analyste
gate-step-image_review = Un analyste en service doit lire son image.
gate-suspicious_image = Image suspecte
gate-step-suspicious_image = Faites-le visiter puis décidez, ou faites accorder la mainlevée par deux agents.
gate-unreadable_image = Image illisible
gate-step-unreadable_image = Faites-le scanner à nouveau ou visiter puis décidez, ou faites accorder la mainlevée par deux agents.
gate-nqr_alarm = Alarme RQN
gate-step-nqr_alarm = Lisez le résultat dans les notes. Prononcez la saisie du conteneur, ou faites accorder la mainlevée par deux agents.
instruction-lane = Instruction au terminal : aller à la voie { $lane }.
instruction-any-lane = Instruction au terminal : aller à n’importe quelle voie.
instruction-rescan-lane = Instruction au terminal : scanner à nouveau à la voie { $lane }.
instruction-rescan = Instruction au terminal : scanner à nouveau.
instruction-examination = Instruction au terminal : aller en visite.
instruction-leave = Instruction au terminal : sortir.
instruction-wait = Instruction au terminal : attendre.
gate-rescan = Nouveau scan ordonné
gate-step-rescan = Le terminal doit le ramener sur une voie ; à défaut, faites accorder la mainlevée par deux agents.
gate-uploaded_scan = Scan téléversé
gate-step-uploaded_scan = Un agent autre que l’auteur du téléversement vérifie que le scan montre ce conteneur, puis décide.
gate-missing_evidence = Données de contrôle manquantes
gate-step-missing_evidence = Faites-le scanner à nouveau, ou faites accorder la mainlevée par deux agents. Une visite remplace tout contrôle, sauf le contrôle radiologique.
gate-opaque_load = Chargement opaque
gate-step-opaque_load = Faites procéder à une visite, ou faites accorder la mainlevée par deux agents.
gate-unread_value = Donnée déclarée illisible
gate-step-unread_value = Lisez la donnée citée dans les contrôles, comparez-la au scan, puis décidez.
gate-doubt = Mainlevée mise en doute
gate-step-doubt = Vérifiez le constat, puis acquittez l’alarme qu’il mentionne, ou décidez.
gate-awaited_input = Information manquante
gate-step-awaited_input = Les contrôles indiquent ce qui manque. Son arrivée met fin à l’attente ; une fois le délai dépassé, décidez sans cela.
gate-nqr_check = Contrôle RQN ordonné
gate-step-nqr_check = Enregistrez un résultat concluant, ou faites accorder la mainlevée par deux agents.
gate-related_find = Découverte sur le même connaissement
gate-step-related_find = Visitez le conteneur, ou décidez qu’il n’est pas en cause.
gate-identity = Numéro absent ou mal lu
gate-step-identity = Indiquez le conteneur, ou clôturez le séjour si le scan n’en montre aucun.
gate-suspicious_scan = Scan suspect
gate-step-suspicious_scan = Regardez ce scan, et décidez une fois le conteneur retenu pour vérification ou pour visite.
gate-unread_text = Texte non contrôlé
gate-step-unread_text = Un document contient du texte pouvant désigner une partie ou des marchandises. Lisez l’original, puis décidez.
gate-unscreened = Nom non contrôlé
gate-step-unscreened = Un nom a été effacé ou était illisible. Comparez les parties de l’original aux listes de surveillance ; deux agents accordent ensuite la mainlevée.
gate-house_bills = Connaissements fils manquants
gate-step-house_bills = Le transitaire les envoie. Une fois le délai dépassé, décidez sans eux.
gate-other_port = Cargaison destinée à un autre port
gate-step-other_port = S’il est finalement déchargé ici, décidez ; sinon, clôturez le séjour.
gate-watchlist_hit = Correspondance sur une liste de surveillance
gate-step-watchlist_hit = Comparez avec l’entrée de la liste, et écartez un faux positif. Si la correspondance est avérée, retenez le conteneur ou prononcez la saisie.
gate-unreleased_exit = Sortie sans mainlevée
gate-step-unreleased_exit = Établissez où est le conteneur et pourquoi il est sorti, puis décidez. Une mainlevée met fin à son séjour, sauf s’il est revenu et a été scanné ou visité depuis.
gate-contradiction = Documents contradictoires
gate-step-contradiction = Comparez les déclarations, puis décidez.
gate-arrival = Export pas encore arrivé
gate-step-arrival = La sélection a lieu quand le terminal signale son entrée.
gate-manifest = Manifeste manquant
gate-step-manifest = Le transporteur ou le déclarant doit déclarer les marchandises, ou déclarer le conteneur vide. Si ce bureau ne reçoit pas de manifestes, un administrateur l’indique sous Personnel, Bureau.
gate-screening = Analyse
gate-step-screening = L’évaluation du risque et la consultation des listes de surveillance sont en cours.
gate-scan = Scan
gate-step-scan = Le conteneur doit passer par une voie ou un scanner doté des capteurs requis.
gate-examination = Visite physique
gate-step-examination = Visitez le conteneur et enregistrez le résultat.
gate-document_check = Contrôle documentaire
gate-step-document_check = Contrôlez les documents, puis décidez.
gate-decision = Décision d’un agent
gate-step-decision = Vérifiez le dossier, puis décidez.
gate-customs = Contrôle douanier
gate-step-customs = Attendez la mainlevée.
gate-by-declarant = Déclarant
gate-by-system = Automatique
gate-by-terminal = Terminal
gate-by-lane = Voie
gate-by-officer = Agent
gate-by-two_officers = 2 agents
gate-by-agency = 2 agents de cette autorité
gate-by-image_analyst = Analyste d’images

## Declaration

declared-goods = Marchandises déclarées
declared-empty = Déclaré vide.
dangerous-goods = Marchandises dangereuses
none-declared = rien de déclaré
goods-value = Valeur
code = Code SH
origin = Origine
declaration-reference = Référence
announced-by = Préavisé par
size-and-type = Taille et type
dispatched-from = Provenance

## Score breakdown

score-breakdown = Score de risque
ten-decibels-mean = Dix points de plus multiplient la cote par dix. Pour comparer des menaces différentes, utilisez la probabilité
all-reasons = Tous les motifs
past-threshold = { $family } : probabilité de { $chance }, { $decibels } points au-dessus du seuil.
decisive-evidence = Données déterminantes : { $sources }.
rescan = Le premier scan n’étant pas concluant, un nouveau scan a été ordonné : { $source }.
what-was-unseen = Limites des données de contrôle
could-not-see = { $source } : résultat non concluant.
saw-in-part = { $source } : résultat incomplet.
gave-no-result = { $source } : aucun résultat.
source-raises = Renforce le soupçon : { $family }
source-lowers = Atténue le soupçon : { $family }
show-figures = Chiffres
source-inconclusive = Non concluant.
source-incomplete = Incomplet.
not-weighed = Non compté dans le score : à évaluer vous-même
before-anything = Taux de base
sum = Total
score-unit = points
past-exam = { $decibels } points au-dessus
below-exam = { $decibels } points en dessous
exam-begins = visite à partir de { $decibels }
nothing-from = Sans contribution : { $sources }
raw-score = Score brut : { $score }
technical-findings = Constats techniques ({ $count })

## Image viewer

anomalies = { $count ->
    [0] Aucune anomalie
    [one] 1 anomalie
   *[other] { $count } anomalies
}
no-right-to-readings = Votre rôle ne permet pas de voir les mesures brutes.
readings-are-gone = Les mesures brutes ne sont plus conservées.
image-findings = { $source } : constats
no-scan = Ce conteneur n’a pas de radiographie.
film-shows = Radiographie du conteneur, vue de côté
film-shows-above = Radiographie du conteneur, vue de dessus
contrast-preset = Préréglage du contraste
local-contrast = Contraste local
material-colour = Couleur par matière
material-organic = Organique
material-steel = Acier
material-heavy = Métal lourd
material-estimate = Estimation à partir de deux énergies, sans l’étalonnage de ce scanner. Le gris est trop mince ou trop épais pour conclure.
ruler = Règle
add-mark = Ajouter un repère
full-screen = Plein écran
under-the-pointer = à { $metres } m de l’extrémité gauche, transmission de { $through } %
mark-appearance = Constat
mark-weak = (n’a pas renforcé le soupçon)
mark-decisive = (déterminant)
marked-by = Repère posé par { $name }
where = Position
mark-text = Commentaire sur le repère (facultatif)
mark-save = Enregistrer le repère
mark-discard = Supprimer
sure-to = confiance de { $percent } %
counts-a-second = coups par seconde
key-empty-lane = bruit de fond
key-clean-swab = blanc
of-them-the-vehicle = dont { $tonnes } t pour le véhicule
seal-closed = intact

## Similar cargo

compare-title = Comparer les cargaisons
compare-with = Comparer
compare-choose = Conteneurs de comparaison
compare-same-heading = Même position SH
compare-looks-alike = Image similaire
compare-none = Aucun conteneur comparable n’a encore été scanné.
look-for-them = Chercher des dossiers similaires
none-similar = Aucun dossier similaire n’a été tranché récemment.

## Notes and radiation

case-notes = Notes
notes-count = Notes ({ $count })
note-text = Nouvelle note
note-add = Ajouter la note
note-retract = Retirer
note-retracted = Retirée
casework-unreadable = Les notes et l’éventuelle consigne de radioprotection n’ont pas pu être chargées. Rechargez la page.
radiation-heading = Alarme radiologique : { $what }
radiation-neutrons = neutrons
radiation-unidentified = nucléide non identifié
radiation-no-instruction = Ce port n’a défini aucune consigne de radioprotection. Contactez votre responsable de la radioprotection avant que quiconque ne s’approche du conteneur.

## The record

print-record = Imprimer le relevé
record-title = Relevé du dossier
record-decisions = Décisions
record-time = Date et heure
record-officer = Agent
record-reason = Motif
record-referral = Orientation
record-action = { $action ->
    [waive] dispenser des contrôles
    [lift_hold] lever le blocage
    [reverse_seizure] annuler la saisie
    [dismiss_hit] écarter une correspondance sur une liste de surveillance
   *[other] { $action }
}
record-provenance = Provenance des données de contrôle
documents-title = Documents et notifications
documents-what = Notification
documents-source = Source
documents-seals = Scellés
documents-mass = Masse
documents-load = Chargement
documents-empty = Vide
documents-full = Plein
documents-kind = { $kind ->
    [declaration] Déclaration
    [document] Document
    [displaced] Document supplanté
    [discharge] Déchargement
    [gate_in] Entrée au terminal
    [gate_out] Sortie du terminal
    [loading] Embarquement
    [shortlanded] Manquant au déchargement
    [elsewhere] Mouvement dans un autre port
    [refused] Document refusé
   *[other] { $kind }
}
record-policy = Recommandation et politique
record-printed = Imprimé
what-happened = Chronologie
trace = Identifiant de trace
note-not-stored = L’action a pris effet, mais sa note n’est pas encore enregistrée et pourrait être perdue. Gardez-en une copie.
text-withheld = L’action a pris effet, mais sans son texte, où la présence de noms n’a pas pu être vérifiée. Ajoutez ce texte plus tard dans une note.
timeline-pending = La chronologie sera disponible quand ce nœud aura construit son index.
timeline-truncated = La chronologie est trop longue pour être affichée en entier. Le reste figure au journal des décisions.

## Practice

practice-means = Ce conteneur a quitté le port. Rien de ce que vous faites ici n’est enregistré.
nobody-decided = Aucun agent n’a tranché ce dossier.
chart-unseen = Conteneurs aux scans non concluants
chart-hiding = Conteneurs avec blindage

## Scans of installed scanners

scans-title = Scans ({ $count })
scan-by-lane = nouveau passage sur la voie { $lane }
scan-lane-pass = passage sur une voie
scan-signed = { $scanner }, signé par sa passerelle
scan-unsigned = { $scanner }, non signé
scan-result = Analyse automatique
scan-clean = Rien de suspect
scan-inconclusive = Non concluant : il ne montre pas tout le chargement
scan-vendor-failed = Contrôles du fabricant en échec
scan-does-not-count = Non pris en compte
scan-flaw-detached = Il a été attribué à un autre conteneur.
scan-flaw-trial = Il a été réalisé sur une voie d’essai.
scan-flaw-copy = Son image ou son enregistrement de portique est la copie d’un précédent.
scan-flaw-unreadable = Il n’a ni image ni enregistrement de portique lisible, ou il lui manque une vue.
scan-flaw-too_old = Il a été réalisé avant ce séjour.
scan-flaw-future = Son heure d’acquisition est dans le futur ; vérifiez l’horloge du scanner.
scan-flaw-other_terminal = Son émetteur ne peut transmettre des scans que pour un autre terminal.
scan-flaw-before_referral = Un agent a demandé un scan depuis.
scan-flaw-nearby = Il n’a été rattaché que d’après l’heure, et peut donc concerner un autre conteneur.
scan-flaw-candidate = Il n’a pas de numéro valide, et peut donc concerner un autre conteneur.
scan-flaw-damaged = Son enregistrement est endommagé, et une alarme a pu être perdue.
scan-mentioned = est mentionné dans l’enregistrement ou son chemin
scan-attribution = Attribution
scan-nearby = est passé sur la voie à ce moment, et ne peut pas sortir
scan-joined = Sans numéro ; rattaché d’après l’heure et l’ordre de passage
scan-read-as = Lu comme
scan-containers = Conteneurs du scan
scan-plates = Plaques
scan-staff = Personnel du scanner
scan-files = Fichiers originaux
scan-photos = Photos ({ $count })
scan-candidates = Il peut s’agir de l’un de ceux-ci :
scan-differs = { $count ->
    [one] diffère de { $count } caractère
   *[other] diffère de { $count } caractères
}
scan-awaited = attend un scan à ce terminal
scan-identify = Attribuer à un conteneur
scan-right-container = Conteneur que montre ce scan
scan-identified = Le scan est désormais rattaché à ce conteneur.

## Checks

checks-title = Contrôles
check-required = requis
check-lane = voie { $lane }
not-scanned = Non scanné
check-identity = Identité
check-image = Image
check-full-or-empty = Plein ou vide
check-mass = Masse
check-radiation = Radioactivité
check-goods = Marchandises
check-parties = Parties
check-state = { $state ->
    [passed] Satisfaisant
    [failed] Non satisfaisant
    [pending] En attente
    [not_made] Non effectué
    [not_applicable] Sans objet
   *[other] { $state }
}

## Substances and findings

substance-cocaine = cocaïne
substance-heroin = héroïne
substance-methamphetamine = méthamphétamine
substance-nitroglycerin = nitroglycérine
substance-ammonium-nitrate = nitrate d’ammonium
substance-potassium-chlorate = chlorate de potassium

finding-ANNOUNCED_BY_ANOTHER = Une autre source a envoyé un préavis d’arrivée pour le même conteneur.
finding-MANIFEST_DIFFERS = Un préavis d’arrivée ultérieur contient un manifeste différent.
finding-NO_MANIFESTS = Le bureau ne reçoit pas de manifestes, le conteneur n’en attend donc aucun.
finding-MANIFEST_DUE = Le bureau reçoit désormais des manifestes, le conteneur attend donc le sien.
finding-EVIDENCE_AFTER_CONCLUSION = Des données de contrôle sont arrivées après la recommandation.
finding-DOCUMENT_UNVERIFIED = Le préavis d’arrivée ne contient pas l’empreinte de son document source.
finding-ROUTE_CHANGED = L’itinéraire du conteneur diffère de son préavis d’arrivée.
finding-EQUIPMENT_ID_SHAPE = Le numéro n’a pas le format ISO 6346.
finding-EQUIPMENT_CATEGORY = La lettre de catégorie n’existe ni dans l’ISO 6346 ni dans l’EN 13044.
finding-CHECK_DIGIT_WRONG = Le chiffre de contrôle n’est pas celui de l’ISO 6346.
finding-CHECK_DIGIT_MISSING = Le numéro n’a pas de chiffre de contrôle.
finding-GOODS_DIFFER = Les marchandises déclarées diffèrent de celles déjà connues pour ce conteneur.
finding-PLAN_DIFFERS = Un plan d’arrimage ou une liste de déchargement contredit le manifeste.
finding-GOODS_LATE = Des marchandises ont été déclarées alors que le conteneur était déjà sur la voie ou évalué.
finding-RELEASE_BLOCKED = Le scan n’a rien révélé de suspect, mais une condition de mainlevée n’est pas remplie.
finding-TEXT_UNREAD = Un texte pouvant désigner des parties ou des marchandises n’a pas été lu, et donc pas contrôlé.
finding-CODE_IN_TEXT = Un code SH ou un numéro ONU a été tiré de la désignation des marchandises.
finding-MASS_IMPOSSIBLE = La masse déclarée dépasse ce qu’un conteneur peut contenir.
finding-GOODS_VAGUE = Une désignation est trop vague pour identifier les marchandises.
finding-DEPARTURE_UNREPORTED = Le conteneur est revenu ; la fin de son séjour précédent n’a jamais été signalée.
finding-UNANNOUNCED = Le conteneur a été scanné, et aucun document ne le mentionne.
finding-SCAN_UPLOADED = Une personne a téléversé le scan ; aucun scanner ni aucune passerelle ne l’authentifie.
finding-RECORD_DAMAGED = L’enregistrement d’un scanner n’était lisible qu’en partie ; une alarme a pu être perdue.
finding-NUMBER_MENTIONED = Le texte ou le chemin d’un enregistrement mentionne ce numéro de conteneur.
finding-SCAN_UNASSIGNED = Un scan suspect ou endommagé, sans numéro valide, montre peut-être ce conteneur.
finding-SCAN_UNREADABLE = L’enregistrement d’un scanner ou l’un de ses fichiers est manquant ou illisible.
finding-CHECK_VALUE_UNREADABLE = Une donnée déclarée nécessaire à un contrôle était illisible.
finding-PORTAL_ALARM = Le portique radiologique a déclenché sa propre alarme, pour des neutrons ou sans préciser le rayonnement.
finding-PORTAL_GAMMA_ALARM = Le portique radiologique a déclenché sa propre alarme, pour un rayonnement gamma seulement.
finding-DEVICE_FAULT = L’appareil était en défaut ; son enregistrement ne peut mettre aucun conteneur hors de cause.
finding-NUMBER_CONFLICT = Les appareils de la voie ont lu des numéros de conteneur valides différents sur un même véhicule.
finding-ANALYST_SUSPICION = Un analyste juge suspecte une image qui montre peut-être ce conteneur.
finding-JOIN_UNCERTAIN = L’enregistrement concerne peut-être un autre camion. Il peut arrêter ce conteneur, mais pas le mettre hors de cause.
finding-RELEASE_IN_DOUBT = Une notification ou un scan extérieur à ce séjour met la mainlevée en doute.
finding-ALARM_NEARBY = Une alarme de portique sans numéro de conteneur s’est produite quand ce conteneur passait sur la voie.
finding-IMAGE_COPIED = L’image ou l’enregistrement de portique est la copie d’un scan antérieur, issu d’un autre séjour.
finding-SHARED_IMAGE = Plusieurs conteneurs figurent sur l’image.
finding-SEAL_CHANGED = Une notification mentionne un scellé qui ne figurait dans aucun document antérieur.
finding-MASS_CHANGED = Une notification indique une masse différente de celle connue jusqu’ici.
finding-GOODS_CORRECTED = La sous-position ou la désignation des marchandises a été rectifiée.
finding-DOCUMENT_REFUSED = Un document mentionnant le conteneur a été refusé.
finding-SAME_LOAD = Plusieurs documents décrivent le même chargement ; leurs masses ne sont pas additionnées.
finding-EXIT_RETRACTED = Un agent a annulé une sortie enregistrée par erreur.
finding-INPUT_AWAITED = Un document ou une réponse manque de façon avérée, et le conteneur l’attend.
finding-INPUT_RECEIVED = Le document ou la réponse que le conteneur attendait ne manque plus.
finding-INPUT_OVERDUE = Le document ou la réponse que le conteneur attend est en retard, et un agent décide.
finding-TERMINAL_UNKNOWN = Le terminal indiqué n’a aucune voie pouvant le scanner.
finding-XML_DECLARATION_MISSING = Le document n’a pas de déclaration XML.
finding-BYTE_ORDER_MARK = Le document commence par un indicateur d’ordre des octets.
finding-LEADING_WHITESPACE = Le document commence par des espaces.
finding-PREFIX_UNDECLARED = Un préfixe d’espace de noms est utilisé sans être déclaré.
finding-NAMESPACE_UNEXPECTED = L’espace de noms de l’élément racine est absent ou inattendu.
finding-VALUE_UNREADABLE = Une valeur non essentielle était illisible et a été omise.
finding-ELEMENT_MISSING = Un élément exigé par la norme est absent.
finding-ELEMENT_MISPLACED = Un élément se trouve là où la norme ne le prévoit pas.
finding-VALUE_SPELLING = Une valeur n’est pas écrite selon la norme, et a été lue selon son sens.
finding-COUNT_DIFFERS = Un nombre indiqué ne correspond pas au nombre trouvé.
finding-MASS_MISSING = La masse d’un article est absente.
finding-MASS_ZERO = Une masse indiquée est nulle.
finding-MASS_INCONSISTENT = Une masse nette dépasse sa masse brute.
finding-COMMODITY_CODE_ODD = Un code de marchandise est absent ou de longueur inhabituelle.
finding-COUNTRY_UNKNOWN = Un code de pays est absent ou inusité.
finding-NOT_CONTAINERISED = Selon la déclaration, les marchandises ne sont pas conteneurisées.
finding-EQUIPMENT_MISSING = La déclaration ne mentionne aucun conteneur.
finding-SHARED_MANIFEST = Une déclaration couvre plusieurs conteneurs, et ses marchandises ne peuvent pas être réparties entre eux.
finding-DECLARATION_WEIGHED = Un modèle appris a évalué la déclaration.
finding-MODEL_UNREADABLE = Ce nœud ne peut pas lire le modèle désigné par la politique.
finding-ATTRIBUTE_SPELLING = Un attribut est écrit comme dans une autre édition de la norme.
finding-DOCUMENT_ID_EMPTY = L’identifiant du document est vide ou absent.
finding-COUNTS_FRACTIONAL = Les comptages ne sont pas entiers ; le fichier provient donc d’un programme.
finding-OCCUPANCY_UNUSABLE = L’indicateur de présence ne change jamais et n’apprend rien.
finding-DETECTOR_SILENT = Un détecteur déclaré n’a rien envoyé.
finding-DETECTOR_UNDECLARED = Un détecteur jamais déclaré a envoyé des données.
finding-TIMES_MIXED = Des heures locales côtoient des heures avec fuseau.
finding-CALIBRATION_ODD = Un étalonnage en énergie est absent ou a un nombre inattendu de coefficients.
finding-CHANNELS_DIFFER = Les spectres d’un détecteur n’ont pas le même nombre de canaux.
finding-LIVE_TIME_MISSING = Le temps actif est absent ou nul ; le temps réel a été utilisé.
finding-LIVE_TIME_IMPOSSIBLE = Le temps actif dépasse le temps réel.
finding-DEAD_TIME_HIGH = Le temps mort dépasse un dixième du temps : source intense ou défaut.
finding-NEUTRONS_ABSENT = Il n’y a pas de détecteur de neutrons.
finding-BACKGROUND_FROM_PASS = Aucun bruit de fond n’était fourni ; il est tiré de la partie calme du passage.
finding-BACKGROUND_MISSING = Il n’y a pas de bruit de fond exploitable.
finding-BACKGROUND_SUPPRESSED = Le véhicule a atténué le bruit de fond.
finding-SAMPLE_GAP = Des mesures manquent ou sont arrivées dans le désordre.
finding-NEUTRON_ALARM = Neutrons nettement au-dessus du bruit de fond.
finding-GAMMA_ALARM = Rayonnement gamma nettement au-dessus du bruit de fond.
finding-NATURAL_UNEXPLAINED = Radioactivité naturelle que les marchandises déclarées n’expliquent pas.
finding-NATURAL_EXPLAINED = Radioactivité naturelle expliquée par les marchandises déclarées.
finding-NUCLIDE_FOUND = Un nucléide a été identifié dans le spectre gamma.
finding-SOURCE_UNKNOWN = Le spectre gamma montre une source qu’aucun spectre de référence n’explique.
finding-SPECTRUM_MISSING = Aucun spectre gamma n’était exploitable.
finding-COUNTED_ONCE = Les mêmes comptages figurent plusieurs fois ; ils ne comptent qu’une fois.
finding-MASS_OVER_DECLARED = La masse mesurée est nettement supérieure à la masse déclarée.
finding-MASS_UNDER_DECLARED = La masse mesurée est nettement inférieure à la masse déclarée.
finding-MASS_UNKNOWN = Il n’y a pas de masse déclarée à comparer.
finding-WEIGHING_IMPOSSIBLE = La pesée donne une valeur impossible pour un camion.
finding-WEIGHING_TOO_FAST = Le véhicule roulait trop vite pour une pesée exploitable.
finding-AXLES_DIFFER = La somme des essieux ne correspond pas à la masse du véhicule.
finding-AXLE_SILENT = Un essieu au sol ne pèse rien, ou tous pèsent autant.
finding-AXLE_OVERLOADED = Un essieu, un groupe d’essieux ou le véhicule entier dépasse la masse autorisée.
finding-LOAD_UNEVEN = Le chargement est plus décalé vers une extrémité que d’ordinaire.
finding-MASS_OVER_RATING = Le conteneur et ses marchandises dépassent la masse admise pour ce type de conteneur.
finding-OCR_MISMATCH = Le numéro de conteneur lu n’est pas celui du préavis.
finding-OCR_UNCERTAIN = La lecture du numéro de conteneur est partielle ou incertaine.
finding-OCR_UNREADABLE = Aucun numéro de conteneur n’a pu être lu.
finding-SEAL_DIFFERS = Le numéro du scellé ne fait pas partie de ceux déclarés.
finding-SEAL_BROKEN = Le scellé est brisé ou ouvert.
finding-SEAL_ABSENT = Il n’y a pas de scellé sur les portes, alors qu’un scellé est déclaré.
finding-SEAL_UNREADABLE = Un scellé était visible, mais son numéro était illisible.
finding-READING_GAP = Des numéros de séquence de l’appareil manquent.
finding-READING_REFUSED = Une mesure a été refusée et ne compte pas.
finding-DEVICE_LOST = Un appareil de la voie a manqué lors de ce passage.
finding-CLOCK_OFF = L’heure d’acquisition ne concorde pas avec l’horloge du port.
finding-READING_STRAY = Une mesure déjà connue ou concernant un autre conteneur a été reçue et ignorée.
finding-PASSES_EXHAUSTED = Trop de passages ont été interrompus.
finding-SIMULATED = Il s’agit d’un exercice : ce conteneur n’existe pas.
finding-LEFT_UNRELEASED = Le conteneur a quitté le port sans y être autorisé.
finding-HIDDEN_IN_EXERCISE = Le contenu réel d’un exercice, à lire après la décision.
finding-NQR_UNUSABLE = Une mesure de résonance est inexploitable.
finding-NQR_METAL_LOAD = Du métal perturbe la mesure ; des marchandises peuvent être masquées par un blindage.
finding-NQR_RINGING = La bobine oscillait encore dans la fenêtre des échos ; cette partie a été retranchée.
finding-NQR_INTERFERENCE = Un émetteur brouillait l’emplacement possible d’une raie ; ces fréquences ont été ignorées.
finding-NQR_REFERENCE_MISSING = Une mesure du bruit manque ; des interférences peuvent passer inaperçues.
finding-NQR_BLIND = Aucune raie connue n’aurait été visible dans cette mesure.
finding-NQR_LINE_FOUND = Une raie de résonance connue a été trouvée.
finding-NQR_LINE_EXPLAINED = Une raie de résonance connue a été trouvée, et les marchandises déclarées l’expliquent.
finding-MAGNETIC_UNUSABLE = Un profil magnétique est inexploitable.
finding-MAGNETIC_INCOMPLETE = Le profil magnétique ne couvre pas tout le conteneur ou a trop peu de capteurs.
finding-MAGNETIC_BLIND = Le profil magnétique est trop bruité pour montrer ce qui est recherché.
finding-MAGNETIC_DIPOLE = Objet magnétique que les marchandises déclarées n’expliquent pas.
finding-MAGNETIC_EXPLAINED = Objet magnétique expliqué par les marchandises déclarées.
finding-COLUMNS_MISSING = L’image est tronquée ou incomplète.
finding-COLUMNS_DISORDERED = Des bandes de l’image sont arrivées dans le désordre.
finding-IMAGE_UNUSABLE = L’image ou l’une de ses bandes était inexploitable.
finding-NOT_PENETRATED = Le faisceau n’a pas traversé certaines parties du conteneur.
finding-DENSITY_ANOMALY = Une zone de l’image est plus dense ou moins dense que son entourage.
finding-ELEMENT_UNUSED = Une partie du fichier n’a pas été utilisée.
finding-PRICE_NOT_WEIGHED = Le prix n’a pas été évalué : il manque, ou sa devise n’a pas de taux de change.
finding-CURRENCY_CONVERTED = Un prix a été converti aux taux de change enregistrés.
finding-INPUT_NOT_WEIGHED = Une donnée est absente ou hors des données d’apprentissage, et n’a pas été évaluée.
finding-GAMMA_UNEXPLAINED = Alarme gamma que n’expliquent ni un nucléide inoffensif ni les marchandises déclarées.
finding-GAIN_CORRECTED = Le gain d’un détecteur s’écarte de son étalonnage et a été corrigé.
finding-DETECTOR_ASSUMED = Le type de détecteur n’est pas indiqué et a été déduit des données.
finding-MODEL_ABSTAINED = L’image ne ressemble pas aux données d’apprentissage ; des règles physiques l’ont évaluée à la place du modèle.
finding-CONTAINER_LOCATED = Le conteneur a été localisé dans l’image.
finding-EMPTY_VERIFIED = L’image confirme que le conteneur est vide.
finding-ROWS_DEAD = Des lignes du détecteur sont défaillantes et ont été interpolées.
finding-IMAGE_WEIGHED = Un modèle appris a évalué la radiographie.
finding-BEAM_UNSTEADY = Le faisceau a trop fluctué pendant le passage pour être compensé.
finding-OUTLINE_UNKNOWN = Le scanner n’indique pas quelles lignes montrent le conteneur.
finding-RECOGNITION_ALARM = La reconnaissance d’images d’un fabricant signale une menace.
finding-RECOGNITION_INCOMPLETE = La reconnaissance d’images d’un fabricant s’est interrompue ou n’a pas vu toute l’image.
finding-LOAD_IN_EMPTY = L’image montre un chargement dans un conteneur déclaré vide.
finding-CALIBRANT_MISSING = L’ion de référence des temps de dérive n’a pas été trouvé.
finding-BLANK_MISSING = Aucun frottis propre n’a été analysé avant ce frottis.
finding-BLANK_CONTAMINATED = Le frottis propre montre déjà une substance ; l’appareil est donc contaminé.
finding-SPECTRUM_SATURATED = Les courants ioniques ont atteint la limite de l’appareil.
finding-TRACE_UNCALIBRATED = Le détecteur de traces n’est pas étalonné pour une substance ; ses pics comptent donc peu.
finding-CARBON_DIOXIDE_HIGH = Les marchandises déclarées n’expliquent pas le dioxyde de carbone : des personnes sont peut-être dans le conteneur.
finding-SUBSTANCE_FOUND = Le temps de dérive d’un pic est celui d’une substance connue.
finding-TRACE_UNUSABLE = L’analyse d’un frottis était inexploitable.
finding-TRACE_ALARM = Le détecteur de traces a déclenché sa propre alarme.
finding-SELECTED_FOR_CHECK = Le conteneur est sélectionné pour un contrôle documentaire.
finding-SELECTED_FOR_EXAMINATION = Le conteneur est sélectionné pour une visite.
finding-ON_HOLD = Le conteneur est bloqué.
finding-GOODS_MISMATCH = Le chargement ne ressemble pas aux scans antérieurs des marchandises déclarées.
finding-LOAD_SIGNATURE = L’aspect du chargement a été enregistré pour la recherche de scans similaires.
finding-SENSOR_SCORED = Le capteur a transmis une mesure.
finding-ALGORITHM_SCORED = Un algorithme externe a évalué les mesures.
finding-ALGORITHM_REGION = Un algorithme externe a repéré une zone de l’image.
finding-ALGORITHM_FAILED = Un algorithme externe n’a pas fourni de résultat exploitable.
