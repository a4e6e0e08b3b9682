# Model-translated.
# French for actors/core/domain/texts/en/vehicles.ftl.
detail-image-flagged-elsewhere = le verdict figure dans { $source }
detail-record-nearby = { $source } a un enregistrement suspect, réalisé à { $seconds } s du passage de ce conteneur
detail-vehicle-needs-identification = vérifiez les photos, et attribuez à son conteneur l’enregistrement dont le numéro est erroné
detail-vehicle-numbers-conflict = les appareils de { $lane } ont lu { $numbers }
detail-weighing-fits-no-truck = le ticket figure dans { $source } ; pesez à nouveau le conteneur pour lever le doute
detail-scan-not-compared = un scan (pas encore comparé à des documents)
detail-image-captured-earlier = { $source } a la même image avec une heure antérieure
detail-image-needs-rescan = ordonnez un nouveau scan pour obtenir une image qui soit à coup sûr celle de ce conteneur
detail-image-may-show-empty = l’image figure dans { $source } ; scannez à nouveau le conteneur pour lever le doute
