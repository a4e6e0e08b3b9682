# Model-translated.

## Roles and log entries

role-viewer = lecteur
role-officer = agent
role-senior-officer = agent principal
role-operator = exploitant
role-system = système
role-device = appareil
role-auditor = auditeur
role-monitor = supervision
role-observer = observateur
role-analyst = analyste
role-administrator = administrateur
role-privacy-officer = délégué à la protection des données
role-food-safety = sécurité sanitaire des aliments
role-image-analyst = analyste d’images
role-police = police
event-announced = Préavis d’arrivée reçu
event-announced_again = Préavis d’arrivée reçu à nouveau
event-profiled = Déclaration évaluée
event-enqueued = Mis en attente de scan
event-assigned = Appelé sur la voie { $about }
event-pass_started = Entré sur la voie { $about }
event-evidence_recorded = Résultats des détecteurs enregistrés
event-aborted = Scan interrompu
event-concluded = Évaluation du risque terminée
event-drill_began = Test de panne commencé
event-drill_marked = Signal de vie du test de panne
event-drill_approved = Test de panne approuvé
event-drill_rules_set = Règles des tests de panne modifiées
event-drill_ended = Test de panne terminé
event-second_look_granted = Nouveau scan ordonné
event-evidence_after_conclusion = Résultats tardifs des détecteurs
event-adjudicated = Décision d’un agent
event-reserved = Dossier pris ou rendu
event-ruling_sealed = Décision du premier agent
event-rulings_differ = Désaccord du second agent
event-note_added = Note ajoutée
event-note_retracted = Note retirée
event-reassigned = Dossier réattribué
event-bill_cargo_recorded = Cargaison sans conteneur enregistrée pour son connaissement
event-columns_remembered = Signification des colonnes mémorisée
event-installation_stored = Paramètres de l’installation enregistrés
event-certificate_requested = Certificat demandé pour une machine
event-office_named = Nom du bureau défini
event-manifests_set = Réglage des manifestes modifié
event-safety_instruction_set = Consigne de radioprotection définie
event-ruled = Décision de deux agents
event-ruled_alone = Décision d’un agent seul
event-departed = Sorti du port
event-left_unreleased = Sorti sans mainlevée
event-arrived = Arrivé au terminal
event-routing_changed = Escale, ports ou connaissements mis à jour
event-move_permitted = Autorisation de transfert délivrée
event-air_measured = Air du conteneur mesuré
event-nqr_reported = Contrôle RQN ordonné ou enregistré
event-scanner_defined = Scanner enregistré
event-records_aligned = Enregistrements rapprochés des camions
event-checks_changed = Contrôles de la voie attendus ou terminés
event-call_up_window_set = Créneau d’appel modifié
event-lane_calendar_changed = Calendrier de la voie { $about } modifié
event-utc_offsets_set = Fuseau horaire enregistré pour les horaires des voies
event-service_standard_set = Attente maximale modifiée
event-lane_advised = Voie conseillée modifiée
event-rescan_ordered = Nouveau scan ordonné
event-evidence_completed = Données de contrôle complétées
event-scan_waiver_changed = Dispense de scan demandée, approuvée ou terminée
event-scan_waived = Dispensé de scan
event-scan_waiver_revoked = Dispense de scan révoquée
event-scanner_installed = Scanner affecté à une voie
event-scanner_removed = Scanner supprimé
event-scan_recorded = Scan enregistré
event-record_received = Enregistrement de scanner reçu
event-scan_detached = Scan attribué à un autre conteneur
event-reported = Notification enregistrée
event-standing_permit_set = Autorisation permanente délivrée ou annulée
event-withdrawal_requested = Retrait d’une découverte ou d’une liste de surveillance demandé
event-cause_withdrawn = Découverte ou liste de surveillance retirée
event-cause_removed = N’est plus arrêté par une découverte ou une liste retirée, ni par un scan non attribué
event-delivery_confirmed = Remise des statuts confirmée, ou passerelle retirée
event-permit_cancelled = Autorisation de transfert annulée
event-move_started = Sorti du terminal sous autorisation de transfert
event-collected = Enleveur signalé
event-visit_closed = Séjour clos
event-exit_retracted = Sortie annulée
event-selection_carried_over = Sélection antérieure reprise
event-agency_hold_placed = Blocage posé par une autorité
event-agency_hold_lift_requested = Levée du blocage d’une autorité demandée
event-agency_hold_lifted = Blocage levé par son autorité
event-agency_hold_applied = Arrêté par le blocage d’une autorité
event-agency_hold_removed = Le blocage d’une autorité ne s’applique plus
event-related_find = Arrêté après une découverte sur son connaissement
event-lane_opened = Voie { $about } ouverte
event-lane_closed = Voie { $about } fermée
event-selected = Contrôles sélectionnés
event-rule_added = Règle de ciblage ajoutée
event-rule_retired = Règle de ciblage retirée
event-list_imported = Liste de surveillance importée
event-list_removed = Liste de surveillance supprimée
event-scans_ordered = Scans ordonnés
event-hold_placed = Blocage posé
event-approval_requested = Double validation demandée
event-approved = Approbation du second agent
event-request_rejected = Demande rejetée
event-amended = Préavis d’arrivée modifié
event-withdrawn = Préavis d’arrivée retiré
event-founded = Cluster créé
event-placed = Tâche affectée à un nœud
event-image_review_opened = Image envoyée en salle de lecture
event-duty_started = Prise de service d’un analyste
event-duty_ended = Fin de service d’un analyste
event-image_allocated = Image attribuée à un analyste
event-image_read = Image lue
event-image_review_settled = Lecture de l’image terminée
event-examination_recorded = Visite enregistrée
event-photo_added = Photo ajoutée
event-log_key_set = Clé de signature du journal publiée
event-log_key_retired = Clé de signature du journal retirée
event-draw_key_set = Clé du tirage aléatoire publiée
event-personal_data_erased = Données personnelles effacées
event-legal_hold_set = Conservation légale modifiée
event-privacy_retention_set = Durée de conservation des données personnelles modifiée
event-clearance_changed = Habilitation modifiée
event-device_duty_changed = Appareil de la voie { $about } rendu facultatif ou exigé, ou sa dispense modifiée
event-lane_mode_set = Mode de la voie { $about } modifié
event-observed = Scanné sur une voie en observation seule
event-policy_proposed = Politique proposée
event-policy_approved = Politique approuvée
event-rollout_started = Déploiement commencé
event-rollout_stopped = Déploiement arrêté
event-shadow_compared = Comparé à la politique en essai à blanc
event-canary_assessed = Évalué dans l’essai réel
event-canary_rolled_back = Politique en essai réel retirée
event-fairness_checked = Équité contrôlée
event-rollout_requirements_set = Conditions d’activation modifiées
event-removal_authorized = Enlèvement autorisé
event-withheld = Entrée confidentielle
event-node_up = Nœud joignable
event-node_down = Nœud en panne
event-version_activated = Nouvelle version du cluster activée
event-lane_defined = Voie définie
event-lane_removed = Voie { $about } supprimée
event-policy_added = Politique ajoutée
event-policy_activated = Politique activée
event-policy_adopted = Politique adoptée
event-model_added = Modèle ajouté
event-disputed = Autres marchandises déclarées
event-node_enrolled = Nœud admis
event-standby_enrolled = Nœud de secours admis
event-node_drained = Nœud mis hors service
event-node_zone_set = Zone d’un nœud définie
event-document_stored = Document enregistré
event-copies_set = Nombre de copies défini
event-account_bound = Association d’un compte modifiée
event-sharing_changed = Partage de listes modifié
event-share_queried = Liste consultée par un partenaire
event-webhook_changed = Webhook modifié
event-webhooks_advanced = Avancement des webhooks enregistré
event-node_undrained = Nœud remis en service
event-node_removed = Nœud supprimé
event-restored = Restauré à partir d’une sauvegarde
event-drift_alarmed = Dérive détectée
event-chart_reset = Dérive vérifiée
event-alarm_raised = Alarme déclenchée
event-alarm_cleared = Cause de l’alarme disparue
event-alarm_acknowledged = Alarme acquittée
event-alarm_shelved = Alarme mise en veille
event-retention_set = Durée de conservation modifiée
event-readings_deleted = Mesures supprimées
event-role_granted = Rôle attribué
event-role_revoked = Rôle retiré
event-login_link_made = Lien de connexion émis
event-session_began = Session ouverte
event-session_used = Session utilisée
event-sessions_ended = Session terminée
event-user_changed = Compte modifié ou utilisé

## Selection, holds and parties

without-scan = Sans scan
entry-redacted = Certaines parties de cette entrée, ainsi que sa preuve, exigent un rôle douanier.

## Around every page

to-the-content = Aller au contenu
view-examinations = Visites
view-targeting = Ciblage
view-vessels = Navires
more-views = Plus
seek = Rechercher
seek-what = Conteneur, scellé, opérateur, marchandises
set-name = Votre nom
views = Vues
lanes = Voies
queue = File d’attente
cluster = Cluster
policies = Politiques
log = Journal
simulated-port = Port simulé
simulated-port-means = Les camions, les marchandises et les mesures viennent du simulateur
pause = Suspendre l’actualisation
paused = Actualisation suspendue
log-out = Se déconnecter
answered-by = Servi par le nœud { $node }
press-for-keys = Raccourcis clavier : { $key }
policy-is = Politique { $name }
# A script puts the seconds in place of the sign.
page-is-old = { "" } · il y a % s
see-which = État du cluster
nothing-is-released = Les mainlevées sont suspendues : ce nœud n’a pas de quorum.
nodes-are-silent = { $count ->
    [one] { $count } nœud ne répond pas.
   *[other] { $count } nœuds ne répondent pas.
}
others-carry-on = Les autres nœuds ont pris le relais.
node-is-lost = Le nœud { $node } ne répond pas. Cette page n’est plus à jour.
own-node-is-lost = Ce nœud ne répond pas.
continue-on = Continuer sur :
session-ended = Votre session est terminée. Reconnectez-vous avant tout envoi.
drill-under-way = Un test de panne est en cours : { $name }, dirigé par { $who }.
drill-means = Des nœuds peuvent être arrêtés volontairement. Vos décisions comptent comme d’habitude.
for-so-long = depuis { $time }
not-now = Page indisponible
try-again = Réessayer
not-found = Introuvable
not-done = Non effectué
not-confirmed = Non confirmé
not-confirmed-means = Le délai de la demande a expiré, mais elle a pu prendre effet. Revenez en arrière et vérifiez avant de la répéter.
reason = Motif

## Keys

keys = Raccourcis clavier
all-keys = tous les raccourcis
key-move = dossier suivant, précédent
key-open = ouvrir le dossier
key-take = prendre le dossier
key-next = prendre le dossier suivant
key-rule = accorder la mainlevée, orienter en visite, saisir ; rien n’est envoyé avant votre signature
key-go = aller à la file d’attente ; g e visites, g t ciblage, g l voies, g a alarmes, g c cluster
key-pause = suspendre l’actualisation
key-help = cette liste
letters-off = Désactiver les raccourcis à une touche
letters-on = Activer les raccourcis à une touche
close = Fermer

## Alarms

alarms = Alarmes
how-many-alarms = { $count ->
    [0] Aucune alarme
    [one] Une alarme
   *[other] { $count } alarmes
}
since = Depuis
more-alarms = { $count } de plus
node-recovered = Le nœud { $node } est rétabli.
alarm-is-resolved = Résolu : { $cause }
remedy-recovered = Acquittez l’alarme pour la clore.
remedy-radiation = Suivez la consigne de radioprotection du port.
port-instruction = Consigne de radioprotection
port-instruction-none = Le port n’en a pas défini. Un agent principal ou un administrateur peut le faire.
port-instruction-hint = Affichée avec chaque alarme radiologique. Elle reste au journal : citez des fonctions, pas des personnes.
port-instruction-save = Enregistrer la consigne
has-seen-to-it = Acquittée par { $who } : { $reason }
what-was-done = Mesure prise, ou motif de la mise en veille
acknowledge = Acquitter
shelve = Mettre en veille 8 h
remedy-exit = Arrêtez le conteneur si c’est encore possible, et consignez la mesure prise.
remedy-late = Vérifiez le dossier sans attendre, et faites rechercher ou rappeler le conteneur si le doute persiste.
remedy-manifest = Demandez les manifestes manquants au transporteur ou au déclarant, ou posez un blocage pour faire scanner les conteneurs.
remedy-storage = Tranchez ces dossiers, ou engagez la procédure prévue après le délai de dépôt temporaire.
remedy-transit = Demandez à la destination si le conteneur s’y trouve ; sinon, faites-le rechercher.
remedy-collector = Demandez au terminal si l’enlèvement était autorisé ; sinon, faites arrêter le conteneur.
remedy-scan = Regardez le scan, et bloquez le conteneur si cela ne peut pas attendre.
remedy-scanner = Vérifiez le scanner, son répertoire et sa passerelle.
remedy-image-review = { $about ->
    [arbitration] Faites trancher un agent principal en salle de lecture.
    [expired] Regardez l’image dans son dossier.
    [lowered] Vérifiez que c’était voulu.
   *[other] Faites prendre le service à un agent ou à un analyste d’images, sous Lecture.
}
remedy-record = Ouvrez le dossier, et faites scanner à nouveau le conteneur ou corriger l’export du scanner.
remedy-refused = Faites corriger et renvoyer le document par son émetteur, et vérifiez les conteneurs qu’il mentionne.
remedy-undelivered = Appelez le terminal pour qu’il arrête les conteneurs, et faites vérifier sa passerelle EDI.
remedy-selection = Faites vérifier le leader et les listes de surveillance par un exploitant. D’ici là, les conteneurs en attente n’obtiennent pas la mainlevée.
remedy-drift = Faites vérifier le détecteur ou refaire l’apprentissage de la politique.
remedy-node = Redémarrez ou remplacez le nœud.
remedy-clock = Synchronisez l’horloge du nœud.
remedy-store = Faites appliquer par un exploitant la solution indiquée dans l’état du cluster.
remedy-disk = Libérez de l’espace disque.
remedy-lane = Vérifiez le nœud censé gérer la voie.
remedy-lost = Faites-les importer par un exploitant depuis une sauvegarde ou le disque d’un nœud supprimé.
remedy-archive = Faites vérifier l’archive par un exploitant avant que les disques ne soient pleins.
remedy-security = Prévenez l’équipe de sécurité. Le détail des événements figure dans les journaux des nœuds.
remedy-alone = Faites vérifier la décision par un autre agent.
alarm-node = Le nœud { $about } ne répond pas.
remedy-partner = Vérifiez la connexion à l’autorité partenaire et son quota. Les nouveaux conteneurs attendent sa réponse.
remedy-list = Importez une version à jour de la liste de surveillance.
remedy-webhook = Prévenez l’exploitant du système destinataire. Ce système ignore les nouveaux blocages, retenues et mainlevées jusqu’à la reprise des envois.
remedy-witness = Prévenez l’auditeur. Les contrôles continuent, mais ce témoin ne protège pas les nouvelles entrées du journal.
remedy-certificate = Faites renouveler le certificat par un administrateur avant cette date.
remedy-split = Appelez immédiatement l’administrateur : l’un des deux clusters doit être arrêté.
remedy-revocation = Faites installer sur ce nœud, par un exploitant, la liste de révocation à jour de l’AC.
remedy-settings = Faites corriger les réglages de cette machine par un exploitant.
remedy-algorithm = Vérifiez le serveur de modèles. Les conteneurs qui exigent son algorithme sont retenus jusqu’à ce qu’il réponde.
remedy-second-person = Faites vérifier par une seconde personne que c’était voulu.
remedy-fairness = Faites rechercher la cause par un analyste dans le rapport d’équité.
remedy-draw = Faites vérifier par une seconde personne pourquoi la sélection a changé.
alarm-witness = Le témoin { $about } ne contresigne pas le journal.
alarm-revocation = Le nœud { $about } a refusé une liste de révocation de certificats.
alarm-algorithm = Le nœud { $about } ne peut pas utiliser un algorithme externe.
alarm-observe = La voie { $about } est en observation seule et n’arrête aucun conteneur.
alarm-radiation = Alarme radiologique pour { $about }.
alarm-exit = { $about } a quitté le port sans mainlevée.
alarm-late = Après son départ, { $about } fait l’objet d’une découverte, d’une correspondance sur une liste de surveillance ou de documents contradictoires.
alarm-manifest = Le délai de dépôt du manifeste est dépassé pour { $about }.
alarm-storage = Le délai de dépôt temporaire est dépassé pour { $about }.
alarm-transit = { $about } n’est pas arrivé à temps après un transfert.
alarm-collector = L’enleveur de { $about } est suspect ou n’a pas pu être contrôlé.
alarm-scan = { $about } a un scan suspect et attend encore son manifeste ou une voie.
alarm-scanner = { $about } ne fournit aucun scan.
alarm-image-review = { $about ->
    [unstaffed] Des images attendent, et aucun analyste n’est en service.
    [second-reader] Des images attendent une seconde lecture par une autre personne.
    [arbitration] Des lectures contradictoires attendent un arbitrage.
    [expired] Une lecture d’image a expiré sans verdict.
    [lowered] La nouvelle politique fait lire moins d’images.
   *[overdue] Des images attendent leur lecture depuis trop longtemps.
}
alarm-record = Un enregistrement de { $about } n’est pas entièrement lisible.
alarm-refused = Un document pour { $about } a été refusé en tout ou en partie.
alarm-undelivered = Des blocages, des retenues ou des révocations de mainlevée ne sont pas parvenus à { $about }.
alarm-selection = Des conteneurs attendent leur sélection depuis trop longtemps.
alarm-drift = { $about } s’écarte des données d’apprentissage de la politique.
alarm-clock = L’horloge du nœud { $about } n’est pas à l’heure.
alarm-store = Un espace de stockage est endommagé ou plein (nœud { $about }).
alarm-disk = Le disque du nœud { $about } est presque plein.
alarm-lane = Aucun nœud ne gère la voie ouverte { $about }.
alarm-alone = Un agent a décidé seul pour { $about }, alors qu’il en faut deux.
alarm-partner = Les conteneurs ne sont pas comparés à la liste du partenaire { $about }.
alarm-list = La liste de surveillance { $about } est périmée ou illisible.
alarm-draw = La clé du tirage aléatoire a été remplacée, ou les contrôles ont été réduits.

## Lanes

lane = Voie
state = Statut
container = Conteneur
detectors = Détecteurs
detectors-in-order = Détecteurs, de l’entrée à la sortie
next = Suivant
last-hour = Dernière heure
change = Modifier
wait-for-a-lane = En attente de scan
longest-wait = Attente la plus longue
usual-wait = Attente habituelle, dernière heure
scanned-last-hour = Scannés durant la dernière heure
of-planned = sur { $count } prévus
wait-for-an-officer = En attente de décision
no-lane-yet = Aucune voie pour l’instant
define-a-lane = Définir une voie
define-a-lane-how = Listez ses détecteurs et leurs clés publiques.
announce-the-first = Envoyer le premier préavis d’arrivée
announce-the-first-how = Utilisez une déclaration en douane, ou connectez le système d’exploitation du terminal.
no-node-runs-it = Hors ligne
scanning = Scan en cours
closed = Fermée
free = Libre
on-node = nœud { $node }
longer-than-usual = { $time }, d’ordinaire { $usual }
of-about = { $time } sur environ { $usual }
says-why = { $who } : { $reason }
takes-what-stands-there = Passage direct, sans appel
of = sur { $count }
all-fine = Tout fonctionne
missing = Non connectés : { $devices }
drifts = En dérive : { $devices }
scanner-gateway-silent = Aucun contact avec la passerelle de { $scanner }
scanner-folder-unreadable = Le répertoire de { $scanner } est illisible
scanner-faulty = { $scanner } est en défaut ou n’est pas à l’heure
scanner-quiet = Aucun scan récent de { $scanner }
lane-mode = Mode
lane-observe = Passer la voie { $lane } en observation seule
lane-observe-means = La voie enregistrera et recommandera, mais n’arrêtera aucun conteneur. Cela déclenche une alarme qu’une autre personne doit acquitter.
lane-observes = Observation seule
lane-observes-means = Cette voie enregistre et recommande, mais n’arrête aucun conteneur
lane-not-ready = Pas prête
lane-controller = Automate de voie
close-lane = Fermer
close-lane-number = Fermer la voie { $lane }
open-lane = Ouvrir
open-lane-number = Ouvrir la voie { $lane }
closing-means = Un scan en cours est d’abord mené à son terme.
closing-means-for-scanners = Le silence de ses scanners ne déclenche aucune alarme. Les scans qu’ils fournissent sont toujours enregistrés.
scanning-so-far = Scan en cours, { $percent } pour cent de la durée habituelle
nothing-on-the-lane = La voie est vide

## Queue

cases-wait = { $count ->
    [0] Aucun dossier ouvert
    [one] Un dossier ouvert
   *[other] { $count } dossiers ouverts
}
so-many-late = { $count } en retard
decide-by-means = Échéance une heure après le scan, ou deux heures avant le départ
cases-in-order = Dossiers, les plus urgents d’abord
decide-in = Échéance dans
because = Motif
officer = Agent
more-due-later = Et { $count } de plus, à échéance plus lointaine.
in-exam = Orienté en visite
late-by = { $time } de retard
you = Vous
someone-other-than = Décision de { $officers } ; un autre agent est requis
take = Prendre
take-container = Prendre { $container }
queue-all = Tous
queue-mine = Les miens
queue-approvals = À approuver par moi
queue-overdue = En retard
queue-any-vessel = Tous les navires
queue-any-reason = Tous les motifs
queue-filter = Filtrer
queue-no-match = Aucun dossier ne correspond à ces filtres.
queue-no-name = Indiquez d’abord votre nom, en haut à droite
queue-coming = Conteneurs en cours d’analyse : { $count }. Ceux qui sont arrêtés apparaissent ici automatiquement. Suivez-les sous { $lanes }.
nothing-waits = La file d’attente est vide.
practise = S’entraîner sur un dossier clos
open-the-case = Ouvrir le dossier
queue-radiation = Radioactivité
take-next = Prendre le dossier suivant
no-next-case = Aucun autre dossier n’attend votre décision.
give-back = Rendre
reassign = Réattribuer
reassign-to = Agent
reassign-empty = Personne : retour dans la file d’attente
reassign-known = Sans authentification, la liste contient les noms de ceux qui ont travaillé sur un dossier ouvert.
reassign-unlisted = La liste des agents n’a pas pu être établie. Rechargez la page pour réessayer.
reassign-case = Réattribuer le dossier
who-takes-it = Indiquez votre nom
who-takes-it-why = Ce nœud n’a pas d’authentification. Les dossiers sont réservés et signés sous le nom que vous indiquez.
name-format = Utilisez un nom de 1 à 64 caractères, par exemple Ana Silva
name-is-fixed = Votre nom provient de votre connexion. Déconnectez-vous pour en changer
change-officer = Continuer en tant qu’autre agent

## Deciding

decided-to = { $who } a pris la décision « { $ruling } » : { $reason }
waits-for-another-officer = En attente d’un autre agent
waits-for-an-officer = En attente d’un agent
awaiting-examination = En attente de visite
your-decision = Votre décision
your-decision-as-second = Votre décision, comme second agent
your-decision-settles-it = Votre décision, comme troisième agent
nothing-to-decide = Aucune décision requise
yours-for = à vous pendant { $time }
first-has-decided = { $who } a décidé. Cette décision reste masquée tant qu’un second agent n’a pas décidé.
two-differ = Deux agents sont en désaccord. Un troisième tranche, ou l’un des deux se rallie à l’autre.
not-second-on-own-case = Vous avez décidé. Vous ne pouvez pas approuver votre propre décision.
decide-otherwise = Modifier votre décision, ou décider seul en cas d’urgence
works-on-it = Réservé par { $who } pendant encore { $time }.
role-does-not-decide = Votre rôle ne permet pas de trancher ce dossier.
exercise-had = Contenu réel : { $truth }
exercise-had-nothing = Rien n’était dissimulé.
exercise-truth-unknown = Le contenu réel n’a pas été enregistré.
your-name = Votre nom
choose-one = Choisissez
in-your-words = Remarques
remarks-optional = Remarques (facultatives)
remarks-required = Remarques (obligatoires)
reason-keys = puis choisir son motif, du premier au neuvième ; deux fois Entrée pour signer
reason-true-match = Correspondance confirmée sur une liste de surveillance
reason-goods = Expliqué par les marchandises déclarées
reason-papers = Expliqué par les documents ou le scellé
reason-false-alarm = Fausse alarme
reason-not-cleared = Soupçon non dissipé
reason-found = Marchandises prohibées découvertes
reason-other = Autre, voir les remarques
reason-nothing-found = Visite sans découverte
reason-intelligence = Renseignement ou signalement
reason-misdeclared = Marchandises non déclarées ou faussement déclarées
reason-unconfirmed = Renseignement non confirmé
reason-in-error = Saisi par erreur
reason-order = Décision de justice ou de la douane
action-refer = Orienter en visite
action-scan = Orienter vers un scan
action-lift-hold = Lever le blocage
action-place-hold = Poser un blocage
effect-place-hold = Le conteneur ne peut pas obtenir la mainlevée tant que deux agents n’ont pas levé le blocage.
action-waive = Dispenser du contrôle
action-reverse = Annuler la saisie
action-removal = Autoriser l’enlèvement
action-emergency-release = Mainlevée d’urgence
effect-release = Le conteneur peut sortir. Il peut être retenu à nouveau jusqu’à son départ.
effect-emergency-release = Le conteneur peut sortir sur votre seule décision. Cela déclenche une alarme qu’une autre personne doit acquitter.
effect-first = Rien ne se passe pour l’instant : un second agent doit prendre la même décision. Ensuite : { $effect }
effect-second = Si le premier agent a décidé autrement, un troisième tranche. Si vos décisions concordent : { $effect }
effect-hold = Le conteneur reste sur place jusqu’à ce qu’un agent accorde la mainlevée ou prononce la saisie.
effect-seize = Le conteneur est saisi. Il faut deux agents pour annuler une saisie.
effect-refer = Le conteneur ne peut pas obtenir la mainlevée avant que la visite soit enregistrée ou que deux agents l’en dispensent.
effect-scan = Le conteneur ne peut pas obtenir la mainlevée avant d’être scanné ou dispensé de scan par deux agents.
effect-approval = Cette action prend effet une fois signée par deux agents.
effect-reverse = Cette action prend effet une fois signée par deux agents. Un conteneur encore au port est alors retenu.
effect-removal = Le conteneur saisi peut quitter le port sans alarme. La saisie reste en vigueur.
release-needs-examination = Avant la mainlevée, la visite doit être enregistrée ou faire l’objet d’une dispense.
release-needs-lifting = Avant la mainlevée, deux agents doivent lever le blocage.
release-needs-agency = Avant la mainlevée, chaque autorité doit lever son blocage du conteneur ou de son connaissement.
release-needs-reading = Avant la mainlevée, un analyste doit lire son image.
release-needs-dismissal = Avant la mainlevée, deux agents doivent écarter la correspondance sur la liste de surveillance.
release-needs-manifest = Avant la mainlevée, le manifeste doit être reçu.
release-takes-two = Après une découverte, une alarme radiologique ou une alarme RQN, et tant qu’un contrôle RQN ordonné n’est pas fait, la mainlevée exige deux agents.
to-the-examination = Enregistrer la visite
further-actions = Autres actions
two-officers = 2 agents
you-approve = approuver
approval-is-pending = { $who } demande l’approbation d’un second agent : { $action }. { $reason }
signed-done = Signé et inscrit au journal.
signed-awaits = Signé. La décision prendra effet avec l’accord d’un autre agent.
signed-held = Le conteneur est retenu, mais l’orientation n’a pas été confirmée. Si elle est encore proposée sous Autres actions, signez-la à nouveau.
choose-a-decision = Choisissez une décision.
reason-is-missing = Écrivez vos remarques. Elles sont obligatoires avec « Autre » et en cas d’urgence.
reason-does-not-fit = Ce motif ne convient pas à la décision « { $decision } ». Choisissez-en un autre.
reason-contradicts-release = « { $reason } » est un motif de retenue ou de saisie. Retenez le conteneur ou prononcez sa saisie ; sinon, indiquez pourquoi il peut sortir.
reason-contradicts-stop = « { $reason } » est un motif de mainlevée. Accordez la mainlevée, ou indiquez pourquoi le conteneur doit rester.
reason-contradicts-find = « { $reason } » contredit la découverte enregistrée. Si celle-ci est erronée, rectifiez d’abord le compte rendu de visite. Sinon, indiquez pourquoi le conteneur peut sortir malgré elle.
reason-is-too-long = Raccourcissez vos remarques de { $count } caractères, ou mettez les détails dans une note.
emergency-does-not-apply = La dérogation d’urgence ne s’applique pas à « { $decision } ». Décochez-la.
emergency = Urgence
emergency-means = Urgence : décider seul. Cela déclenche une alarme.
emergency-overrides = Une mainlevée d’urgence passe outre à : { $entries }.
without-second = sans second agent
takes-two = Un second agent doit prendre la même décision.
check-and-sign = Vérifier et signer
sign-this = Signer cette décision ?
signing-means = Votre décision est inscrite au journal à votre nom et ne peut pas être supprimée.
signing-while-observing = Sur une voie en observation seule, c’est votre procédure actuelle qui décide du conteneur. Transmettez-lui aussi cette décision.
sign = Signer

## Cluster

role = Rôle
does-not-answer = Ne répond pas
leader = Leader
follower = Suiveur
standby = Secours
out-of-service = Hors service
term = mandat { $number }
last-heard = Dernier signal de vie
answers-this-page = sert cette page
so-long-ago = il y a { $time }
never = jamais
log-entries = { $count ->
    [one] { $count } entrée
   *[other] { $count } entrées
}
entries-behind = { $count } de retard
root-of-the-log = Empreinte racine du journal
clock = Écart d’horloge
so-much-off = { $time }
not-known = inconnu
runs-lanes = Voies
actors = Tâches
devices = Appareils
memory = Mémoire
disk = Disque
disk-free = libres
all-nodes-work = { $count ->
    [one] Le nœud fonctionne
   *[other] Les { $count } nœuds fonctionnent
}
some-nodes-work = Nœuds en fonctionnement : { $up } sur { $count }
node-leads = Le nœud { $node } est le leader.
nobody-leads = Il n’y a pas de leader.
cluster-version = Version du cluster : { $number }.
nodes-side-by-side = Nœuds côte à côte
node-number = Nœud { $node }
put-into-service = Mettre en service
take-out-of-service = Mettre hors service
make-leader = Désigner comme leader

## Policies

things-adrift = { $count ->
    [0] Aucune dérive détectée
    [one] Une alarme de dérive
   *[other] { $count } alarmes de dérive
}
drift = Dérive par rapport aux données d’apprentissage
drift-not-monitored = La dérive n’est pas surveillée
drift-not-measured = La dérive n’est pas encore mesurée
drift-means = une barre pleine déclenche une alarme
nothing-watched = Pas encore de statistiques de dérive.
name = Nom
by = Par
active = active
what-it-would-change = Comparer à la politique active
what = Objet
containers = Conteneurs
how-far = Niveau
looked-into = Action
way-to-an-alarm = { $percent } % du seuil d’alarme
checked-and-found = Ce qui a été vérifié, et ce qui a été constaté
what-was-found = Résultat de la vérification
begin-anew = Réinitialiser
none-concluded = Aucun conteneur n’a encore été évalué
others-with = { $count ->
    [0] { $policy } ne changerait aucun résultat
    [one] { $policy } changerait un résultat
   *[other] { $policy } changerait { $count } résultats
}
judged-by-both = Les { $count } derniers conteneurs, évalués par les deux politiques sur les mêmes données de contrôle.
by-the-active = Politique active
which-ones = Résultats modifiés
last-ones-first = les plus récents d’abord
then = Cette politique

## Log

around-it = Entrées voisines
the-last-ones = Dernières entrées
entry-or-container = Entrée ou conteneur
go = Afficher
root-over-all = Empreinte racine des { $count } entrées
keep-the-root = Cette empreinte n’est pas signée. Pour détecter des modifications ultérieures, conservez un point de contrôle signé hors du port : { $command }
entry-is = Entrée { $number } : { $event }
when = Date
what-it-says = Contenu
so-many-bytes = { $count } octets
proof = Preuve d’inclusion
so-many-joins = SHA-256, { $count } étapes
leads-to-the-root = Chemin vers l’empreinte racine de { $count } entrées
proof-good = L’entrée concorde avec l’empreinte racine qu’indique ce nœud
proof-needs-trust = L’entrée, la preuve et la racine viennent toutes de ce nœud ; elles ne peuvent donc pas prouver que le journal n’a jamais été réécrit. Vérifiez un reçu signé avec une clé obtenue auparavant ou ailleurs :
proof-bad = Cette entrée ne concorde pas avec l’empreinte racine. Conservez le fichier et prévenez l’auditeur.
hashes-to-the-root = Empreintes, de l’entrée jusqu’à la racine
this-entry = cette entrée
root = racine
check-it-without = Vérifier hors ligne
or-with-a-shell = Un shell peut calculer la racine du fichier téléchargé. Comparez-la à une racine de confiance de même taille :
entries-newest-first = Entrées, les plus récentes d’abord
entry = Entrée
time = Heure

## Logging in, and who I am

log-in = Se connecter
log-in-at = Se connecter via { $provider }
nobody-has-to-log-in = L’authentification est désactivée sur ce nœud ; aucune connexion n’est nécessaire.
go-on = Continuer
one-login = Ce lien ne fonctionne qu’une fois.
link-or-code = Lien ou code fourni par un administrateur
under-your-name = Vos décisions sont inscrites au journal à votre nom.
provider-says = Le fournisseur d’identité indique : { $what }.
everybody-means = L’authentification est désactivée : toute personne sur cette machine peut tout faire, sous le nom qu’elle indique ici.
your-roles = Vos rôles
no-roles = Aucun pour l’instant. Un administrateur les attribue : { $command }
terminal = Terminal
all-terminals = tous
your-decisions = Vos décisions
only-you-see-this = parmi les { $count } derniers conteneurs ; visible de vous uniquement
seized-afterwards = dont saisis par la suite
another-decided-the-same = Confirmées par un autre agent
exercises-judged = Exercices
exercises-right = dont tranchés correctement
usual-time-to-decide = Délai médian entre le scan et votre décision

## Refusals

refusal-NOT_FOUNDED = Le cluster n’est pas encore créé.
refusal-ALREADY_FOUNDED = Le cluster est déjà créé.
refusal-INVALID_ARGUMENT = Un champ contient une valeur non admise.
refusal-REQUEST_ID_REUSED = Cette demande a déjà été envoyée avec un autre contenu.
refusal-REQUEST_EXPIRED = Cette demande est trop ancienne.
refusal-UNKNOWN_INSPECTION = Ce dossier n’existe pas.
refusal-UNKNOWN_CONTAINER = Aucun conteneur de ce numéro n’est au port.
refusal-UNKNOWN_SCANNER = Ce scanner n’existe pas.
refusal-UNKNOWN_JOB = Ce traitement ou son rapport n’existe pas.
refusal-JOB_CONFLICT = Un traitement de ce type est encore en cours, ou ce traitement est déjà terminé.
refusal-INSTALLATION_CHANGED = L’installation a été modifiée entre-temps.
refusal-UNKNOWN_LANE = Cette voie n’existe pas.
refusal-UNKNOWN_POLICY = Cette politique n’existe pas.
refusal-UNKNOWN_NODE = Ce nœud n’existe pas.
refusal-WRONG_STAGE = Le statut actuel du conteneur ne le permet pas.
refusal-FENCED = Un autre nœud a repris cette tâche.
refusal-SEQUENCE_TOO_OLD = Cette commande est trop ancienne.
refusal-STALE_PLAN = La situation a changé entre-temps.
refusal-LANE_BUSY = Un conteneur se trouve déjà sur la voie.
refusal-LANE_CLOSED = La voie est fermée.
refusal-LANE_UNABLE = La voie ne peut pas mesurer ce qu’exige la politique.
refusal-WRONG_PASS = Les mesures concernent un autre passage.
refusal-READING_REPLAYED = Ces mesures ont déjà été reçues.
refusal-ALREADY_CONCLUDED = Ce dossier a déjà une recommandation.
refusal-EVIDENCE_CHANGED = Les données de contrôle ne sont pas celles enregistrées.
refusal-VERDICT_DIFFERS = Un nouveau calcul donne un autre résultat.
refusal-POLICY_CHANGED = Une autre politique est entrée en vigueur.
refusal-STALE_BOOT = Le nœud a redémarré entre-temps.
refusal-STALE_EPOCH = Un autre nœud a repris cette tâche.
refusal-VERSION_NOT_ACTIVE = Tous les nœuds ne connaissent pas encore cette version.
refusal-NOT_RELEASED = Le conteneur n’a pas le droit de sortir.
refusal-TOO_MANY = Le nombre maximal est atteint.
refusal-NODE_ID_USED = Ce numéro de nœud appartient à un autre répertoire de données.
refusal-NODE_REMOVED = Le nœud a été supprimé et ne peut pas revenir.
refusal-QUORUM_AT_RISK = Sans ce nœud, il resterait trop peu de voix.
refusal-LOG_AT_RISK = Le reste du cluster n’a pas encore tout le journal.
refusal-UNKNOWN_CHART = Cette dérive n’est pas surveillée.
refusal-DRIFT_CHANGED = Les dérives ont changé entre-temps.
refusal-UNKNOWN_MODEL = Ce modèle n’existe pas.
refusal-PROGRAM_OUTDATED = Le programme du nœud ne connaît pas la version en vigueur.
refusal-UNKNOWN_ALARM = Cette alarme n’existe pas.
refusal-LAST_ADMINISTRATOR = Il ne resterait plus aucun administrateur.
refusal-UNKNOWN_LINK = Ce lien n’est plus valable.
refusal-UNKNOWN_USER = Ce compte n’existe pas.
refusal-USER_EXISTS = Un compte de ce nom existe déjà.
refusal-CODE_REFUSED = Le code est incorrect. Indiquez le code actuel et vérifiez l’heure.
refusal-NOT_CONFIRMABLE = Vous ne pouvez pas confirmer ce compte pour l’instant.
refusal-LOGIN_REFUSED = La connexion a été refusée. Vérifiez vos informations ; chaque code ne sert qu’une fois.
refusal-LOGIN_THROTTLED = Trop de tentatives ont échoué. Patientez, ou utilisez un code de récupération.
refusal-WEAK_PASSWORD = Le mot de passe doit compter de 8 à 256 caractères et ne pas être facile à deviner.
refusal-RESERVED = Une autre personne travaille sur ce dossier.
refusal-OWN_RULING = Nul ne peut être le second agent de sa propre décision.
refusal-OTHER_AGENCY = Ce blocage relève d’une autre autorité.
refusal-CASE_CHANGED = Le dossier a changé depuis que vous l’avez consulté.
refusal-DRILL_NOT_NOW = Le test de panne ne peut ni commencer ni se poursuivre pour l’instant.
refusal-READINGS_AT_RISK = Des mesures dont il n’existe aucune autre copie seraient perdues.
refusal-UNKNOWN_ACCOUNT = Ce compte n’est rattaché à aucune personne.
refusal-CONTROL_OUTSTANDING = Un blocage ou un contrôle encore dû empêche la mainlevée.
refusal-UNKNOWN_RULE = Cette règle de ciblage n’existe pas.
refusal-UNKNOWN_LIST = Cette liste de surveillance n’existe pas.
refusal-UNKNOWN_WEBHOOK = Ce webhook n’existe pas.
refusal-DESTINATION_NOT_ALLOWED = L’URL ne figure pas parmi les destinations de webhook autorisées.
refusal-LEGAL_HOLD = Une conservation légale empêche l’effacement.
refusal-NO_LEADER = Le cluster n’a pas de leader pour l’instant.
refusal-NO_QUORUM = Trop peu de nœuds répondent.
refusal-PERMISSION_DENIED = Votre rôle ne le permet pas.
refusal-OVERLOADED = Trop de demandes sont en attente.
refusal-OUTCOME_UNKNOWN = On ignore si l’action a pris effet.
refusal-ROLLOUT_RUNNING = Une autre politique est déjà en essai à blanc ou en essai réel.
refusal-QUOTA_SPENT = Le quota quotidien de la liste de surveillance partagée est épuisé.
refusal-CHECKPOINT_UNMET = La politique ne remplit pas encore une condition d’activation.
