board-queue = Warteschlange
board-waiting = { $count } wartend in { $terminal }
board-unknown = Zustand unbekannt
board-devices-unknown = Zustand unbekannt: { $devices }
board-awaits-truck = Wartet auf Lkw
board-node-not-ready = Dieser Knoten ist nicht bereit und kennt die Spuren vielleicht noch nicht. Sie erscheinen, sobald er aufgeholt hat.
refusal-NODE_NOT_READY = Dieser Knoten ist noch nicht bereit.
board-spare = Reserve
board-spare-means = Kein Gerät verbunden
board-no-devices = Keine Geräte
board-checks-not-made = Nicht durchgeführte Prüfungen: { $checks }
board-no-checks = keine
board-image-waived = Bild, auf Scan verzichtet
board-checks-period = Nicht durchgeführte Prüfungen werden für die Container gezählt, die in den letzten 7 Tagen vorgemeldet wurden.
board-checks-by-device = Bericht nach Gerät
board-host-not-ready = Nicht bereit
board-no-lanes = Keine Spuren
board-lanes = { $count ->
    [one] Spur { $lanes }
   *[other] Spuren { $lanes }
}
board-kill = Knoten { $node } abschalten
board-kill-refused = Nur wer die Demo betreibt, kann einen Knoten ausfallen lassen, und nicht den, der diese Seite liefert.
duty-title = Verbindliche und optionale Geräte
duty-means = Ein Container, den ein verbindliches Gerät nicht erfasst, wird erneut gescannt. Ist ein Gerät optional oder wird darauf verzichtet, werden seine fehlenden Prüfungen aufgeführt und halten nichts an.
duty-due = verbindlich
duty-optional = optional
duty-waived = Verzicht bis
duty-proposed = Verzicht beantragt bis
duty-required = Die Richtlinie verlangt einen Sensor dieses Geräts. Er bleibt erforderlich, auch wenn das Gerät optional ist.
duty-hours = Verzicht für so viele Stunden ab jetzt (1 bis 72)
duty-make-optional = Optional machen
duty-make-due = Verbindlich machen
duty-propose = Verzicht beantragen
