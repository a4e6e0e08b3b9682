# Model-translated.

## The freeze after a restore

recovery-title = Reprise
recovery-banner = Les mainlevées sont gelées.
recovery-banner-means = Le cluster a été restauré. Aucun conteneur ne peut sortir avant la confirmation de deux agents.
recovery-link = Vérifier ce qui a pu être perdu
recovery-never = Ce cluster n’a jamais été gelé après une restauration.
recovery-restored = La restauration contient tout jusqu’à { $until }. Les blocages, décisions et documents ultérieurs ont pu être perdus. Comparez aussi avec le système douanier : cette liste ne peut pas être complète.
recovery-ended = La reprise est confirmée, et les mainlevées ont repris.
recovery-open = À traiter ({ $count })
recovery-none-open = Aucune entrée à traiter.
recovery-settled = Réglées ({ $count })
recovery-bill = Connaissement { $number }
recovery-gateway = Terminal { $terminal }
recovery-scanner = Scanner { $name }
recovery-scanner-means = Attendez cette étape avant de poser des blocages. Si le scanner n’a pas de passerelle, ou une passerelle en version 0.5.0, vérifiez que ses scans sont revenus, et acceptez l’entrée.
recovery-accept-exits = Régulariser tous les conteneurs sortis après la sauvegarde ({ $count }). Chacun de ceux visés par un soupçon enregistré déclenche sa propre alarme.
recovery-accept-verdicts = Accepter toutes les entrées à traiter portant sur des images ({ $count }). Bloquez d’abord les conteneurs qu’un analyste ou un agent avait arrêtés.
recovery-change = Modification à refaire
recovery-source = Signalé par { $who }
recovery-resolved = Résolue
recovery-accepted = Acceptée
recovery-would-leave = Obtiendra la mainlevée à la fin du gel
recovery-unknown = Aucun séjour ouvert
recovery-accept = Accepter l’entrée { $number } : aucune autre action
recovery-hold = Bloquer à nouveau
recovery-holds-title = 1. Reposer les blocages
recovery-holds-means = Bloque chaque conteneur et chaque connaissement qui était arrêté, même sans préavis d’arrivée. Il faut deux agents pour lever un blocage. Enregistrez à nouveau les saisies sur la page du dossier.
recovery-hold-all = { $count ->
    [one] Poser { $count } blocage
   *[other] Poser { $count } blocages
}
recovery-no-holds = Aucun blocage ne manque.
recovery-held = Les blocages sont en vigueur.
recovery-confirm-title = 2. Confirmer ({ $count } sur 2)
recovery-confirm-means = Chaque agent doit accepter toutes les entrées encore à traiter. La seconde confirmation accorde aussitôt la mainlevée à tous les conteneurs qui en remplissent les conditions.
recovery-reason = Ce que vous avez vérifié (reste au journal ; aucun nom)
recovery-confirm = Confirmer
recovery-confirm-second = Confirmer et reprendre les mainlevées
recovery-confirmed = Votre confirmation est enregistrée.
recovery-reject = Rejeter la première confirmation
recovery-awaits-second = Un second agent doit confirmer.
recovery-entries-open = Des entrées restent à traiter. Reposez leurs blocages, ou acceptez-les une à une.
recovery-bad-entry = « { $text } » n’est pas un numéro d’entrée. Rechargez la page.
remedy-recovery = Vérifiez la liste de reprise, et reposez les blocages perdus.
status-frozen = Mainlevée gelée
stage-frozen = attend la fin du gel
gate-frozen = Les mainlevées sont gelées après une restauration
gate-step-frozen = Deux agents doivent confirmer la reprise.

indexes = Index
indexes-built = construits
index-progress = { $index ->
    [history] historique des dossiers
    [personal] opérateurs
    [search] recherche et rapports
   *[other] { $index }
    } { $percent } %
indexing-banner = Index en cours de construction : { $indexes }.
indexing-banner-means = La guérite et la file d’attente fonctionnent. Les nouveaux conteneurs devront peut-être attendre leur sélection.
lookup-incomplete = Ces résultats sont incomplets : l’index de recherche est encore en construction. Relancez la recherche plus tard.

recovery-detail-customs-hold = Était bloqué ou saisi.
recovery-detail-review = Attendait une décision ou un contrôle.
recovery-detail-customs-bill-hold = Le connaissement était bloqué par la douane.
recovery-detail-terminal-report = La notification du terminal sur les conteneurs arrêtés.
recovery-detail-scans-awaited = Sa passerelle doit fournir les scans antérieurs à la restauration.
recovery-detail-verdict-lost = Un verdict sur son image a pu être perdu ; deux personnes doivent la juger non suspecte.
recovery-detail-image-review = Était retenu pour vérification ; le seul motif connu est son image, que deux personnes doivent lire.
recovery-detail-exit-after-backup = Sorti entre la sauvegarde et la restauration.
recovery-detail-exit-undated = Sorti à une heure inconnue ; vérifiez si c’était avant la restauration.
alarm-recovery = { $about ->
    [frozen] Le cluster a été restauré ; les mainlevées sont gelées.
    [exits] Des sorties antérieures à la restauration ont été signalées après coup.
   *[other] D’autres pertes ont été signalées après la confirmation de la reprise.
}
event-recovery_started = Mainlevées gelées après une restauration
event-recovery_reported = Pertes possibles signalées
event-scanner_caught_up = Scans renvoyés après une restauration
event-recovery_confirmed = Reprise confirmée
event-release_suspended = Mainlevée suspendue
event-release_resumed = Mainlevée rétablie
