# Model-translated.
# The ids and arguments are those of actors/core/domain/texts/en/checks.ftl.
detail-scan-waiver-container-unknown = { $container } ist bei { $terminal } nicht vorgemeldet; korrigieren Sie die Nummer, oder entfernen Sie sie aus der Liste
detail-scan-waiver-ended = der Verzicht auf Durchleuchtung { $waiver } ist verfallen oder beendet; beantragen Sie einen neuen
detail-device-duty-unknown = { $device } ist weder ein Scanner noch ein Sensor einer Spur; `scanner ls` und `lane show` nennen die Namen
detail-device-waiver-hours = ein Verzicht auf ein Gerät gilt 1 bis { $max } Stunden; dauert die Reparatur länger, beantragen Sie vor Ablauf einen neuen
detail-device-waiver-not-pending = der Verzicht { $waiver } auf { $device } wartet nicht auf Bestätigung; er wurde vielleicht bestätigt, ersetzt oder beendet, prüfen Sie daher die Seite Spuren oder `lane ls`
detail-device-waiver-own = Sie haben diesen Verzicht beantragt; eine andere Person muss ihn bestätigen
detail-scan-waiver-hours = ein Verzicht auf Durchleuchtung gilt 1 bis { $max } Stunden
detail-scan-waiver-list-length = nennen Sie 1 bis { $max } Container, oder verzichten Sie für das ganze Terminal auf die Durchleuchtung
detail-scan-waiver-own = Sie haben diesen Verzicht auf Durchleuchtung beantragt; eine andere Person muss ihn bestätigen
detail-scan-waiver-terminal-unknown = { $terminal } hat weder eine Spur noch einen Container; prüfen Sie den Namen des Terminals
detail-scan-waiver-unknown = den Verzicht auf Durchleuchtung { $waiver } gibt es nicht; siehe `selection scan-waiver ls`
detail-scan-waivers-limit = { $max } Verzichte auf Durchleuchtung sind beantragt oder in Kraft; beenden Sie zuerst einen
