# Model-translated.
# French for actors/core/domain/texts/en/releases.ftl.
detail-scan-flaw-trial = Il a été réalisé sur une voie d’essai.
detail-lane-on-trial = { $lane } est une voie d’essai, et un passage n’y compterait pas pour { $inspection }
detail-condition-doubt = Une notification ou un scan met sa mainlevée en doute.
detail-remedy-doubt = Vérifiez le constat RELEASE_IN_DOUBT. Acquittez ensuite l’alarme qu’il mentionne, ou faites décider un agent.
detail-doubt-exit-elsewhere = un autre terminal a signalé sa sortie ; il reste sur place jusqu’à l’acquittement de { $alarm }
detail-doubt-message-refused = un document ou un scan le concernant n’a pas pu être enregistré ; il reste sur place jusqu’à l’acquittement de { $alarm }
detail-doubt-previous-visit = un scan de son séjour précédent ({ $inspection }) est arrivé ou a été lu trop tard, et exige une décision
detail-personal-store-refused-change = un document ou un scan concernant { $containers } ({ $total } au total, jusqu’à { $inspection }) n’a pas pu être enregistré, pour le motif indiqué dans une alarme disk: ou store: ; l’acquittement met fin à leur suspension, vérifiez donc d’abord qu’une nouvelle tentative a réussi
detail-scans-wait-for-disk = les scans de { $scanner } sont refusés, car le disque de { $node } est presque plein ; un conteneur risque donc d’obtenir la mainlevée sans son scan ; faites libérer de l’espace ou agrandir le disque par un exploitant, et acquittez une fois les scans arrivés
