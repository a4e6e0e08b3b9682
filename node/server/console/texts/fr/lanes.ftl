# Model-translated.
board-queue = File d’attente
board-waiting = { $count } en attente à { $terminal }
board-unknown = État inconnu
board-devices-unknown = État inconnu : { $devices }
board-no-devices = Aucun appareil
board-checks-not-made = Contrôles non effectués : { $checks }
board-no-checks = aucun
board-image-waived = Image, dispense de scan
board-checks-period = Les contrôles non effectués sont comptés pour les conteneurs préavisés au cours des 7 derniers jours.
board-checks-by-device = Rapport par appareil
board-no-lanes = Aucune voie
board-lanes = { $count ->
    [one] Voie { $lanes }
   *[other] Voies { $lanes }
}
board-kill = Mettre le nœud { $node } en panne
board-kill-means = Démo uniquement : mettez un nœud en panne et regardez ses voies passer aux autres. La démo le redémarre ensuite.
board-kill-refused = Seul l’exploitant de la démo peut mettre un nœud en panne, et jamais celui qui sert cette page.
