## The viewer

film-keys = Röntgenbild. Plus und Minus zoomen, Pfeiltasten verschieben und stellen mit Umschalt den Kontrast ein. Das Fragezeichen zeigt alle Tasten.
film-loading = Das Bild wird geladen …
film-failed = Das Bild konnte nicht geladen werden.
film-blocked = Der Fingerprinting-Schutz dieses Browsers würde es verfälschen. Erlauben Sie Canvas-Daten für diese Seite, oder schalten Sie privacy.resistFingerprinting aus.
probe-from-front = { $metres } m von vorn, { $through } % Transmission
place-in-image = { $left } m vom linken Bildrand, { $top } m vom oberen
minor-marks = { $count ->
    [one] 1 schwache Marke
   *[other] { $count } schwache Marken
    }
shading-legend = Eingefärbt: nicht durchstrahlt
mark-saved = Die Marke ist gespeichert.
mark-comments-missing = Die Bemerkungen zu den Marken der Bildauswertung konnten nicht geladen werden. Laden Sie die Seite neu.
request-failed = Der Knoten hat nicht geantwortet. Ihre Eingaben bleiben erhalten; versuchen Sie es erneut.
tool-start = Das Mausrad zoomt, Pfeiltasten und Leertaste verschieben. ? zeigt alle Tasten.
tool-window = Kontrast
tool-window-how = Seitlich ziehen für Kontrast, senkrecht für Helligkeit. Die rechte Maustaste verschiebt.
tool-pan = Verschieben
tool-pan-how = Zum Verschieben ziehen. Die rechte Maustaste stellt den Kontrast ein.
tool-region = Bereichskontrast
tool-draw-how = Im Bild ziehen. Oder: Pfeile verschieben, Umschalt+Pfeile ändern die Größe, Enter bestätigt, Esc bricht ab.
tool-undo = Rückgängig
tool-sharpen = Schärfen
tool-false-colour = Falschfarben
tool-reset = Zurücksetzen
tool-view = Nächste Ansicht
tool-automatic = Automatisch
tool-linear = Linear
tool-white-point = Weißpunkt
tool-black-point = Schwarzpunkt
key-image = zum Röntgenbild
key-pan = verschieben, auch mit der Leertaste; mit Umschalt Kontrast einstellen
key-to-mark = zu einer Marke zoomen
key-comparable = nächster, voriger Vergleichsscan
key-verdict = unauffällig, verdächtig, nicht auswertbar; Enter sendet das Ergebnis
key-adopt = automatische Marke übernehmen
key-remark = Bemerkung schreiben; Esc führt zurück zum Bild
compare-same-container = Derselbe Container
compare-same-bill = Gleiches Konnossement
compare-same-shipper = Gleicher Versender
compare-shipper-unavailable = Die anderen Ladungen des Versenders können gerade nicht durchsucht werden. Laden Sie die Seite neu, um es noch einmal zu versuchen.
compare-empty = Freigegebener Leercontainer
compare-left-out = Scans mit gelöschten oder nicht verfügbaren Bildern sind ausgelassen.
compare-chosen = Gewählter Fall

## The workstation

station-view = Ansicht { $number } von { $count }: { $name }
station-original = Datei des Scanners. Marken gehören in Ansicht 1.
station-left = Zwei Container wurden zusammen gescannt. Dies ist der linke.
station-right = Zwei Container wurden zusammen gescannt. Dies ist der rechte.
station-either = Das Bild zeigt mehrere Container in unbekannter Reihenfolge. Werten Sie alle aus.
station-analysis = Automatische Analyse
station-verdict = Ergebnis
station-clear = Unauffällig
station-suspicious = Verdächtig
station-unreadable = Nicht auswertbar
station-comment = Was sehen Sie?
station-remark = Bemerkung (freiwillig)
station-send = Ergebnis senden
station-unseen = Dieser Scan hat eine weitere Ansicht. Werten Sie auch diese aus.
station-unloaded = Ein Bild, das nicht angezeigt wird, kann nicht als unauffällig gelten.
station-marked = Ein unauffälliger Scan hat keine Marken. Verwerfen Sie sie, oder wählen Sie „Verdächtig“.
station-unmarked = Markieren Sie zuerst die Stelle: „Übernehmen“ bei einer automatischen Marke, oder „Markieren“ und ziehen. Tasten: s, dann Pfeile oder die Nummer einer Marke.
station-adopt = Übernehmen
station-both = Ergebnis gilt für beide Container
station-unchosen = Wählen Sie zuerst ein Ergebnis.
station-needs-scripts = Die Bildauswertung braucht JavaScript.

## The reading room

view-reading = Bilder
room-title = Bildauswertung
room-read = Auswerten
room-overview = Übersicht
room-waiting = { $count ->
    [one] 1 Scan wartet
   *[other] { $count } Scans warten
    }
room-expires = Dieser Scan wird in { $time } zurückgenommen.
room-start-duty = Dienst beginnen
room-end-duty = Dienst beenden
room-off-duty = Sie sind nicht im Dienst
room-off-duty-means = Im Dienst werden Ihnen Scans zufällig zugeteilt. Bleibt einer zu lange liegen, endet Ihr Dienst.
room-empty = Kein Scan wartet auf Sie
room-empty-means = Sie sind im Dienst. Der nächste Scan erscheint hier von selbst.
room-taken-back = Dieser Scan ist Ihnen nicht mehr zugeteilt. Marken und Bemerkung bleiben erhalten; Sie können sie senden, solange ihn niemand anderes hat.
room-go-on = Scan verlassen
room-goods-changed = Die angemeldeten Waren haben sich geändert. Prüfen Sie sie, bevor Sie Ihr Ergebnis senden.
room-text-lost = Ergebnis und Marken sind erfasst, ihr Text konnte aber nicht gespeichert werden. Geben Sie ihn weiter:
room-disabled = Nach der aktiven Richtlinie gehen keine Scans an die Bildauswertung.
room-unstaffed = Scans warten, und niemand ist im Dienst.
room-backlog = Wartende Scans
room-oldest = Längste Wartezeit
room-disputes = Abweichende Ergebnisse
room-disagree = Die Ergebnisse weichen ab
room-not-disputed = Diese Abweichung ist nicht offen. Vielleicht wurde sie schon entschieden.
room-settled = Die Abweichung ist entschieden.
room-on-duty = Im Dienst
room-nobody = Niemand ist im Dienst.
room-report = Menge, Zeit und Übereinstimmung je Person
room-all-terminals = Alle Terminals
room-allocated = { $count } zugeteilt
room-since = seit { $time }

## Practice by threat image projection

tip-none = Noch nichts zum Üben
tip-none-means = Geübt wird an Scans von Containern, die freigegeben wurden und den Hafen verlassen haben.
tip-task = In diesen freigegebenen Scan kann ein Objekt eingeblendet sein. Markieren Sie es, oder wählen Sie „Unauffällig“. Ihre Antwort hat keine Folgen.
tip-score = { $right } von { $all } richtig
tip-hit = Gefunden
tip-miss = Übersehen
tip-correct = Richtig
tip-false-alarm = Fehlalarm
tip-no-object = In diesen Scan wurde nichts eingeblendet.
tip-object = Der rote Rahmen zeigt { $shape ->
    [bags] die eingeblendeten Taschen
    [body] die eingeblendete Person
    [dense-block] den eingeblendeten dichten Block
    [rods] die eingeblendeten Stangen
   *[other] das eingeblendete Objekt
    }. Das untere Bild ist der ursprüngliche Scan.
tip-stray = Marken an anderer Stelle oder zu groß: { $count }
tip-original = Ursprünglicher Scan
tip-next = Nächste Übung
