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
control-ended = Il a été arrêté auparavant et attend toujours une décision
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
step-open-examination = Fiche de visite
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
gate-unread_value = Donnée déclarée illisible
gate-step-unread_value = Lisez la donnée citée dans les contrôles, comparez-la au scan, puis décidez.
gate-doubt = Mainlevée mise en doute
gate-step-doubt = Vérifiez le constat, puis acquittez l’alarme qu’il mentionne, ou décidez.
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
gate-step-other_port = Décidez s’il est finalement déchargé ici ; sinon, clôturez le séjour.
gate-watchlist_hit = Correspondance sur une liste de surveillance
gate-step-watchlist_hit = Comparez avec l’entrée de la liste, et écartez un faux positif. Si la correspondance est avérée, retenez le conteneur ou prononcez la saisie.
gate-unreleased_exit = Sortie sans mainlevée
gate-step-unreleased_exit = Établissez où est le conteneur et pourquoi il est sorti, puis décidez. Une mainlevée met fin à son séjour, sauf s’il est revenu et a été scanné ou visité depuis.
gate-contradiction = Documents contradictoires
gate-step-contradiction = Comparez les déclarations, puis décidez.
gate-arrival = Export pas encore arrivé
gate-step-arrival = La sélection a lieu quand le terminal signale son entrée.
gate-manifest = Manifeste manquant
gate-step-manifest = Le transporteur ou le déclarant doit déclarer les marchandises, ou déclarer le conteneur vide.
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
scan-flaw-nearby = Il n’a été rapproché que par l’heure, et peut donc concerner un autre conteneur.
scan-flaw-candidate = Il n’a pas de numéro valide, et peut donc concerner un autre conteneur.
scan-flaw-damaged = Son enregistrement est endommagé et a pu perdre une alarme.
scan-mentioned = est mentionné dans l’enregistrement ou son chemin
scan-attribution = Attribution
scan-nearby = est passé sur la voie à ce moment, et ne peut pas sortir
scan-joined = Sans numéro ; rapproché par l’heure et l’ordre de passage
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
    [failed] Échec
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
