# Model-translated.
board-queue = File d’attente
board-waiting = { $count } en attente à { $terminal }
board-unknown = État inconnu
board-devices-unknown = État inconnu : { $devices }
board-awaits-truck = Camion attendu
board-node-not-ready = Ce nœud n’est pas prêt et ne connaît peut-être pas encore les voies. Elles apparaîtront dès qu’il sera à jour.
refusal-NODE_NOT_READY = Ce nœud n’est pas encore prêt.
board-spare = En réserve
board-spare-means = Aucun appareil connecté
board-no-devices = Aucun appareil
board-checks-not-made = Contrôles non effectués : { $checks }
board-no-checks = aucun
board-image-waived = Image, dispense de scan
board-checks-period = Les contrôles non effectués sont comptés pour les conteneurs préavisés au cours des 7 derniers jours.
board-checks-by-device = Rapport par appareil
board-host-not-ready = Pas prêt
board-no-lanes = Aucune voie
board-lanes = { $count ->
    [one] Voie { $lanes }
   *[other] Voies { $lanes }
}
board-kill = Couper le nœud { $node }
board-kill-refused = Seul l’exploitant de la démo peut couper un nœud, et jamais celui qui sert cette page.
duty-title = Appareils exigés et facultatifs
duty-means = Un conteneur qu’un appareil exigé n’a pas mesuré est scanné à nouveau. Les contrôles manquants d’un appareil facultatif ou dispensé sont listés et n’arrêtent rien.
duty-due = exigé
duty-optional = facultatif
duty-waived = dispensé jusqu’à
duty-proposed = dispense demandée jusqu’à
duty-required = La politique requiert un capteur de cet appareil. Ce capteur reste requis même si l’appareil est facultatif.
duty-hours = Dispenser pendant ce nombre d’heures à partir de maintenant (1 à 72)
duty-make-optional = Rendre facultatif
duty-make-due = Exiger à nouveau
duty-propose = Demander une dispense
