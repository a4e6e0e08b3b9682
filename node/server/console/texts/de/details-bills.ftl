# Model-translated.
# The ids and arguments are those of actors/core/domain/texts/en/bills.ftl.
detail-bill-cargo-limit = es sind zu viele Dokumente ohne Containernummern gespeichert; senden Sie dieses mit seinen Containernummern
detail-bill-cargo-needs-version = die Ladung des Konnossements { $bill } nennt keinen Container, und die Zuordnung über das Konnossement braucht Clusterversion 7; schließen Sie das Upgrade ab und senden Sie sie erneut, oder nennen Sie ihre Container
detail-bill-cargo-in-exercise = eine Übung muss ihre Container nennen; ergänzen Sie deren Nummern
