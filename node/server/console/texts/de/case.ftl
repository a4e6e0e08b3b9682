# Deutsche Texte zu den Namen in en/case.ftl. Dazu kommen unter `finding-` Texte zu den Befunden.

## Die Wörter des Hafens

tier-release = Freigabe
tier-review = Prüfung
tier-exam = Beschau
tier-none = Noch keiner
source-manifest = Anmeldung
source-radiography = Röntgenbild
source-radiography-above = Röntgenbild von oben
source-radiation = Strahlungsportal
source-magnetometer = Magnetometer
source-nqr = NQR-Spule
source-trace = Spurendetektor
source-weighbridge = Fahrzeugwaage
source-ocr = Nummernerkennung
something-else = Sonstiges
short-radiography = Röntgen
short-radiography-above = Röntgen, oben
short-radiation = Gamma
short-magnetometer = Magnet
short-nqr = NQR
short-trace = Spuren
short-weighbridge = Waage
short-ocr = OCR
short-custom = Eigener
family-nuclear = Kernmaterial
family-explosives = Sprengstoff
family-narcotics = Rauschgift
family-weapons = Waffen
family-people = Personen
family-undeclared = Falschanmeldung
# Sie folgen auf „Dieser Container“.
stage-announced = ist vorgemeldet
stage-profiled = ist noch nicht an der Reihe
stage-awaiting-house-bills = wartet auf seine Hauskonnossemente
stage-awaiting-manifest = wartet auf sein Manifest
stage-queued = wartet auf die Durchleuchtung
stage-assigned = ist aufgerufen
stage-in-pass = wird durchleuchtet
stage-released = ist freigegeben
stage-under-review = ist zur Prüfung angehalten
stage-held = ist zur Beschau angehalten
stage-seized = ist beschlagnahmt
stage-departed = hat den Hafen verlassen
stage-withdrawn = wurde storniert
stage-closed = wurde ohne Freigabe abgeschlossen
stage-observed = wurde nur beobachtet
stands = Dieser Container { $stage }.
ruling-release = freigeben
ruling-hold = zur Beschau anhalten
ruling-seize = beschlagnahmen

## Auswahl, Sperren und Beteiligte

channel = Kontrollweg
channel-release = Freigabe nach Papieren
channel-document-check = Dokumentenprüfung
channel-scan = Durchleuchtung
channel-examination = Beschau
required-sensors = Nötige Sensoren
examination = Beschau
examination-found = Mit Fund
examination-nothing-found = Ohne Fund
parties = Beteiligte
party-importer = Einführer
party-exporter = Ausführer
party-declarant = Anmelder
party-agent = Vertreter
party-carrier = Beförderer
party-consignor = Versender
party-consignee = Empfänger
party-notify = Meldeadresse
party-manufacturer = Hersteller
party-buyer = Käufer
party-seller = Verkäufer
party-other = Weitere Beteiligte oder Bemerkung
party-haulier = Fuhrunternehmen
party-driver = Fahrer
party-vehicle = Kennzeichen
name-erased = gelöscht
name-unavailable = nicht verfügbar

## Zeiten, Dauern und Wahrscheinlichkeiten

days-of-the-week = Mo Di Mi Do Fr Sa So
months-of-the-year = Jan Feb März Apr Mai Juni Juli Aug Sept Okt Nov Dez
day = { $weekday } { $day }. { $month }
span-days = { $count } d
chance-over-99 = über 99 %
chance-tiny = unter 0,1 %
chance-percent = { $percent } %

## Um jede Seite herum

back = Zurück
and-more = Und { $count } weitere

## Fälle

declared = Angemeldet

## Ein Fall

scanned = Durchleuchtet
in-so-long = in { $time }
inspection = Vorgang
exercise = Übung
exercise-means = Diesen Container gibt es nicht. Über ihn wird entschieden wie über jeden anderen, und keine Schranke bewegt sich.
no-goods = Es sind keine Waren angemeldet.
goods = Ware
packages = Packstücke
gross = Brutto
earlier-visits = Frühere Aufenthalte
similar-cases = Ähnliche Fälle
among-the-last = unter den letzten { $count } Containern
chapter = Waren des Kapitels { $number }
in-common = Gemeinsam: { $what }
entry-number = Eintrag { $number }

## Das Urteil in Worten

source-custom = Eigener Sensor

## Die Summe

thresholds = Schwellen
review-from = Prüfung ab { $decibels }

## Was gemessen wurde

no-drawing = Das Bild lässt sich nicht zeichnen.
dense-parts = Dichtes
light-parts = Leichtes
invert = Umkehren
marks = Marken
zoom-out = Verkleinern
zoom-in = Vergrößern
fit = Einpassen
mark-number = Marke { $number }
mark = Marke
mass = Masse
size = Größe
place = { $front } m von vorn, { $roof } m unter dem Dach
place-above = { $front } m von vorn, { $wall } m von der linken Wand
spectrum-shows = Gammaspektrum des Containers gegen die leere Spur
key-container = Container
count-rate-shows = Gamma-Zählrate während der Durchfahrt gegen die leere Spur
screening-report = Prüfbericht
not-checked = Dieses Ergebnis gilt nur für die angegebenen Dateien. Nicht geprüft: { $sources }.
drift-times-show = Driftzeiten der Ionen vom Wischtuch gegen ein sauberes
positive-ions = positive Ionen
negative-ions = negative Ionen
key-swab = Wischtuch
ions-by-drift-time = Ionen nach Driftzeit, kleine Spitzen vergrößert
axles-show = Masse auf jeder Achse
field-shows = Magnetfeld neben dem Container an jedem Sensor
front = vorn
doors = Türen
number = Nummer
could-not-be-read = nicht lesbar
seal = Verschluss
seal-broken = verletzt oder offen
seal-absent = keiner an den Türen
seal-unseen = nicht gesehen

## Entscheiden

decide = Entscheiden
decision = Entscheidung
what-happens-to-it = Was mit dem Container geschieht

## Üben

practice = Übung
what-would-you-do = Was würden Sie tun?
show-what-was-decided = Zeigen, wie entschieden wurde
you-would = Sie würden: { $ruling }
engine-had-proposed = Die Empfehlung war: { $tier }.
next-case = Nächster Fall

## Richtlinien

chart-declarations = Anmeldungen
chart-held = Angehaltene Container
chart-examined = Container in der Beschau

## Kopfzeile des Falls

status-announced = Vorgemeldet
status-awaiting-house-bills = Wartet auf Hauskonnossemente
status-awaiting-manifest = Wartet auf das Manifest
status-awaiting-scan = Wartet auf Durchleuchtung
status-scanning = Wird durchleuchtet
status-released = Freigegeben
status-released-by-officer = Nach Prüfung freigegeben
status-review = Zur Prüfung angehalten
status-examination = Zur Beschau angehalten
status-examined = Nach der Beschau angehalten
status-on-hold = Gesperrt
status-seized = Beschlagnahmt
status-removed = Beschlagnahmt und unter Zollaufsicht abtransportiert
status-departed = Abgefahren
status-withdrawn = Storniert
status-closed = Ohne Freigabe abgeschlossen
status-observed = Nur beobachtet, weder freigegeben noch angehalten
control-hold = Eine Sperre wurde gesetzt
control-examination = Zur Beschau ausgewählt
control-document-check = Zur Dokumentenprüfung ausgewählt
control-found = Die Beschau ergab einen Fund
control-related-find = Bei einem anderen Container desselben Konnossements gab es einen Fund
control-nothing-found = Die Beschau war ohne Fund
control-referred = Die Beschau wurde angeordnet
control-goods-changed = Dokumente und Meldungen widersprechen sich
control-ended = Der Container ist noch nicht freigegeben; die Entscheidung des Zolls steht aus
control-left-unreleased = Ein Tor hat die Ausfahrt ohne Freigabe gemeldet
control-seizure-reversed = Zwei Personen haben die Beschlagnahme aufgehoben
control-unannounced = Er wurde gescannt, und bisher nennt ihn kein Dokument
control-unidentified = Seine Nummer fehlt oder wurde falsch gelesen
control-scan-uploaded = Der Scan wurde von Hand hochgeladen
control-scan-revised = Eine frühere Auswertung seines Scans war auffällig
control-scan-detached = Der Scan zeigt einen anderen Container
control-awaits-reading = Die Bildauswertung steht noch aus
control-read-suspicious = Die Bildauswertung ergab einen Verdacht
control-read-unreadable = Der Scan war nicht auswertbar
headline-found = Gefunden: { $finds }.
step-left-unreleased = Verbleib des Containers klären und den Alarm bearbeiten.
substance-cocaine = Kokain
substance-heroin = Heroin
substance-methamphetamine = Methamphetamin
substance-nitroglycerin = Nitroglycerin
substance-ammonium-nitrate = Ammoniumnitrat
substance-potassium-chlorate = Kaliumchlorat
control-not-scanned = Eine Durchleuchtung war nicht erforderlich
control-scan-waived = Zwei Personen haben auf die Durchleuchtung verzichtet
control-ground = { $kind ->
    [rule] Risikoregel
    [rule_unknown] fehlende Angaben für eine Risikoregel
    [list] Listentreffer
    [list_dismissed] verworfener Listentreffer
    [unscreened] Listen nicht geprüft
    [hold] Sperre
    [random] Zufallsstichprobe
    [risk] Risikowert der Anmeldung
    [referral] Anordnung
    [carried] frühere Vormeldung
   *[other] { $kind }
}
screening-result = Ergebnis der Kontrolle: { $result }
also-flagged = Weiterer Verdacht: { $families }.
suspicion-nuclear = Kernmaterial oder radioaktive Stoffe
suspicion-people = versteckte Personen
suspicion-custom = { $name }
why-score = { $seen }: Verdacht auf { $family }.
why-unmet = Vorgeschriebene Messergebnisse { $kind ->
    [inconclusive] sind nicht aussagekräftig
    [incomplete] sind unvollständig
    [stale] sind zu alt
   *[missing] fehlen
} ({ $sources }).
why-opaque = Die Röntgenstrahlen haben { $percent } % der Ladung nicht durchdrungen.
key-facts = Wichtigste Feststellungen
load-unseen = Ladung nicht einsehbar
load-partly-seen = Ladung nur teilweise einsehbar
changes-title = Geändert, seit Sie die Seite geöffnet haben
changes-goods = Waren jetzt: { $goods }.
changes-goods-before = Zuvor: { $goods }.
changes-cancelled = Eine Anmeldung wurde storniert.
changes-ready = Bereit
changes-priority = Priorität
changes-images = Ein Bild ist neu oder neu markiert. Sehen Sie es vor der Entscheidung an.
changes-show-images = Anzeigen und meinen Text behalten
changes-unsent = Ihr Text, der nicht gesendet wurde:
changes-refused = Der Fall hat sich geändert. Prüfen Sie ihn, und entscheiden Sie erneut.
verdicts-title = Bildauswertung
verdicts-verdict = { $verdict ->
    [IMAGE_VERDICT_CLEAR] Unauffällig.
    [IMAGE_VERDICT_UNREADABLE] Nicht auswertbar.
   *[other] Verdächtig.
}
verdicts-round = { $round ->
    [READING_ROUND_SECOND] Zweitauswertung
    [READING_ROUND_ARBITRATION] Stichentscheid
   *[other] Erstauswertung
}
verdicts-cleared = Bild unauffällig
verdicts-disputed = Die Auswertungen widersprechen sich. Die Leitung muss entscheiden.
verdicts-cancelled = Die Auswertung endete ohne Ergebnis.
verdicts-overruled = Der Container wurde danach freigegeben.
why-passes = Die Durchleuchtung wurde { $count }-mal abgebrochen.
why-not-checked = Nicht geprüft: { $checks }.
why-nothing-measured = Was gemessen wurde, war unauffällig.
why-nothing-against = Keine Risikohinweise.
why-drifting = Ein Driftalarm betrifft die Messergebnisse ({ $chart }).
seen-score = Hoher Risikowert
simulated-models = Die Modelle wurden mit simulierten Scans und Anmeldungen trainiert, nicht mit denen dieses Hafens.
simulated-image-model = Das Bildmodell wurde mit simulierten Scans trainiert, nicht mit denen dieses Hafens.
simulated-declaration-model = Das Risikomodell wurde mit simulierten Anmeldungen trainiert, nicht mit denen dieses Hafens.
seen-past-finds = Frühere Funde auf dieser Route oder in diesen Waren
seen-unit-price = Ungewöhnlicher Warenwert von { $price } { $currency }/kg
seen-heavier = { $mass } kg schwerer als angemeldet
seen-lighter = { $mass } kg leichter als angemeldet
seen-nuclides = { $names } identifiziert
seen-substances = Hinweise auf { $names }
seen-object = { $object } { $front } m von vorn
object-dense = Dichtes Objekt
object-opaque = Undurchdringliches Objekt
object-denser = Dichterer Bereich
object-lighter = Leichterer Bereich
object-person = Menschlicher Umriss
object-load = Nicht angemeldete Ladung
object-in-reefer-unit = Objekt im Kühlaggregat
object-other = Auffälligkeit
step-next = Nächster Schritt:
step-review = Befund mit den angemeldeten Waren abgleichen, dann freigeben oder zur Beschau anhalten.
step-documents = Unterlagen prüfen, dann freigeben oder zur Beschau anhalten.
step-examine = Beschau durchführen und erfassen, dann freigeben oder beschlagnahmen.
step-radiation = Die Strahlenschutzanweisung befolgen, bevor jemand den Container beschaut oder bewegt.
step-decide = Freigeben oder beschlagnahmen.
step-on-hold = Dem Grund der Sperre nachgehen. Vor einer Freigabe müssen zwei Personen sie aufheben.
step-second-officer = Eine weitere Person muss entscheiden (Vier-Augen-Prinzip).
step-observed = Hier keiner. Die Spur beobachtet nur; das Ergebnis ist nur eine Empfehlung, und das bisherige Verfahren des Hafens entscheidet.
case-gate-only-observes = Das Tor hält diesen Container nicht an, weil seine Spur nur beobachtet. Um ihn anzuhalten, nutzen Sie das bisherige Verfahren des Hafens.
step-open-examination = Beschauformular
likelihood = Wahrscheinlichkeit
case-links = Zu diesem Fall
proposal = Empfehlung
due-to-leave = Abfahrt spätestens

## Offen vor der Freigabe

release-gate = Offene Freigabebedingungen
release-gate-closed-by = Zu erledigen durch:
release-gate-hit = Treffer prüfen
release-gate-find = Fall mit dem Fund
release-gate-more-finds = und { $count } mehr
gate-seizure = Beschlagnahme
gate-step-seizure = Der Container bleibt, solange nicht zwei Personen sie aufheben.
gate-find = Fund bei der Beschau
gate-step-find = Beschlagnahmen oder mit einer zweiten Person freigeben.
gate-radiation = Strahlungsalarm
gate-step-radiation = Die Strahlenschutzanweisung befolgen, bevor jemand den Container beschaut oder bewegt.
gate-hold = Sperre
gate-step-hold = Ihrem Grund nachgehen.
gate-agency_hold = Sperre einer Behörde
gate-step-agency_hold = Nur die Behörde, die sie gesetzt hat, kann sie aufheben.
gate-image_review = Bildauswertung
gate-step-image_review = Das Bild muss noch ausgewertet werden.
gate-suspicious_image = Verdächtiges Bild
gate-step-suspicious_image = Beschauen lassen und dann entscheiden, oder zu zweit freigeben.
gate-unreadable_image = Nicht auswertbares Bild
gate-step-unreadable_image = Erneut durchleuchten oder beschauen lassen und dann entscheiden, oder zu zweit freigeben.
gate-nqr_alarm = NQR-Alarm
gate-step-nqr_alarm = Das Ergebnis in den Vermerken lesen. Container beschlagnahmen oder zu zweit freigeben.
instruction-lane = Anweisung an das Terminal: zu Spur { $lane } fahren.
instruction-any-lane = Anweisung an das Terminal: zu einer beliebigen Spur fahren.
instruction-rescan-lane = Anweisung an das Terminal: auf Spur { $lane } erneut scannen.
instruction-rescan = Anweisung an das Terminal: erneut scannen.
instruction-examination = Anweisung an das Terminal: zur Beschau fahren.
instruction-leave = Anweisung an das Terminal: ausfahren.
instruction-wait = Anweisung an das Terminal: warten.
gate-rescan = Erneuter Scan angeordnet
gate-step-rescan = Das Terminal muss ihn erneut zu einer Spur bringen; sonst zu zweit freigeben.
gate-uploaded_scan = Hochgeladener Scan
gate-step-uploaded_scan = Eine andere Person als die hochladende prüft, ob er diesen Container zeigt, und entscheidet.
gate-missing_evidence = Ein vorgeschriebener Sensor hat nichts Brauchbares geliefert
gate-step-missing_evidence = Erneut scannen lassen oder zu zweit freigeben. Eine Beschau ersetzt jede Prüfung außer der auf Strahlung.
gate-opaque_load = Undurchdringliche Ladung
gate-step-opaque_load = Beschauen lassen oder zu zweit freigeben.
gate-unread_value = Unlesbarer angemeldeter Wert
gate-step-unread_value = Den zitierten Wert in den Prüfungen lesen, mit dem Scan vergleichen, dann entscheiden.
gate-doubt = Freigabe fraglich
gate-step-doubt = Den Hinweis prüfen, dann den darin genannten Alarm quittieren oder entscheiden.
gate-awaited_input = Eingang fehlt
gate-step-awaited_input = Die Prüfungen nennen, was fehlt. Der Eingang beendet das Warten; nach Ablauf der Frist auch so entscheiden.
gate-nqr_check = NQR-Prüfung angeordnet
gate-step-nqr_check = Ein eindeutiges Ergebnis erfassen oder den Container zu zweit freigeben.
gate-related_find = Fund im selben Konnossement
gate-step-related_find = Container beschauen oder entscheiden, dass er nicht betroffen ist.
gate-identity = Nummer fehlt oder falsch gelesen
gate-step-identity = Container benennen oder den Aufenthalt abschließen, wenn der Scan keinen zeigt.
gate-suspicious_scan = Auffälliger Scan
gate-step-suspicious_scan = Diesen Scan ansehen und entscheiden, sobald der Fall zur Prüfung oder Beschau vorliegt.
gate-unread_text = Ungeprüfter Text
gate-step-unread_text = Ein Dokument enthält Text, der Beteiligte oder Waren nennen kann. Das Original lesen, dann entscheiden.
gate-unscreened = Ungeprüfter Name
gate-step-unscreened = Ein Name war gelöscht oder unlesbar. Die Beteiligten im Original mit den Listen abgleichen, dann zu zweit freigeben.
gate-house_bills = Hauskonnossemente fehlen
gate-step-house_bills = Der Spediteur reicht sie nach. Nach Ablauf der Frist ohne sie entscheiden.
gate-other_port = Ladung für einen anderen Hafen
gate-step-other_port = Entscheiden, falls er doch hier gelöscht wird; sonst den Aufenthalt abschließen.
gate-watchlist_hit = Listentreffer
gate-step-watchlist_hit = Mit dem Listeneintrag vergleichen. Einen Fehltreffer verwerfen, sonst anhalten oder beschlagnahmen.
gate-unreleased_exit = Ausfahrt ohne Freigabe
gate-step-unreleased_exit = Klären, wo der Container ist und warum er ausfuhr, dann entscheiden. Eine Freigabe beendet den Aufenthalt, außer er ist zurück und wurde seitdem gescannt oder beschaut.
gate-contradiction = Widersprüchliche Unterlagen
gate-step-contradiction = Die Anmeldungen vergleichen, dann entscheiden.
gate-arrival = Ausfuhr noch nicht angeliefert
gate-step-arrival = Die Auswahl erfolgt, sobald das Terminal die Anlieferung meldet.
gate-manifest = Fehlendes Manifest
gate-step-manifest = Beförderer oder Anmelder müssen die Waren oder den Container als leer anmelden. Erhält diese Dienststelle keine Manifeste, stellt ein Administrator das unter Personen, Dienststelle ein.
gate-screening = Risikoprüfung
gate-step-screening = Risikobewertung und Listenabgleich laufen.
gate-scan = Durchleuchtung
gate-step-scan = Der Container muss eine Spur oder einen Scanner mit den geforderten Sensoren durchfahren.
gate-examination = Beschau
gate-step-examination = Beschau durchführen und das Ergebnis erfassen.
gate-document_check = Dokumentenprüfung
gate-step-document_check = Unterlagen prüfen, dann entscheiden.
gate-decision = Entscheidung
gate-step-decision = Den Fall prüfen, dann entscheiden.
gate-customs = Zollkontrolle
gate-step-customs = Die Freigabe abwarten.
gate-by-declarant = Anmelder
gate-by-system = Automatisch
gate-by-terminal = Terminal
gate-by-lane = Spur
gate-by-officer = 1 Person
gate-by-two_officers = 2 Personen
gate-by-agency = 2 Personen der Behörde
gate-by-image_analyst = Bildauswertung

## Anmeldung

declared-goods = Angemeldete Waren
declared-empty = Als leer angemeldet.
dangerous-goods = Gefahrgut
none-declared = keines angemeldet
goods-value = Wert
code = Warennummer
origin = Ursprung
declaration-reference = Referenz
announced-by = Vorgemeldet von
size-and-type = Größe und Typ
dispatched-from = Versendungsland

## Berechnung

score-breakdown = Risikowert
ten-decibels-mean = Zehn Punkte mehr bedeuten die zehnfache Chance. Zwischen Gefahren ist nur die Wahrscheinlichkeit vergleichbar
all-reasons = Alle Gründe
past-threshold = { $family }: Wahrscheinlichkeit { $chance }, { $decibels } Punkte über der Schwelle.
decisive-evidence = Ausschlaggebend: { $sources }.
rescan = Die erste Durchleuchtung war nicht eindeutig; eine zweite wurde angeordnet: { $source }.
what-was-unseen = Grenzen der Messungen
could-not-see = { $source }: nicht aussagekräftig.
saw-in-part = { $source }: unvollständig.
gave-no-result = { $source }: kein Ergebnis.
source-raises = Verstärkt den Verdacht: { $family }
source-lowers = Schwächt den Verdacht: { $family }
show-figures = Messwerte
source-inconclusive = Nicht aussagekräftig.
source-incomplete = Unvollständig.
not-weighed = Nicht in die Bewertung eingegangen: bitte selbst beurteilen
before-anything = Grundrate
sum = Summe
score-unit = Punkte
past-exam = { $decibels } Punkte darüber
below-exam = { $decibels } Punkte darunter
exam-begins = Beschau ab { $decibels }
nothing-from = Kein Beitrag: { $sources }
raw-score = Rohwert: { $score }
technical-findings = Technische Befunde ({ $count })

## Bildbetrachter

anomalies = { $count ->
    [0] Keine Auffälligkeiten
    [one] 1 Auffälligkeit
   *[other] { $count } Auffälligkeiten
}
no-right-to-readings = Ihre Rolle darf keine Rohdaten sehen.
readings-are-gone = Die Rohdaten werden nicht mehr aufbewahrt.
image-findings = { $source }: Befunde
no-scan = Zu diesem Container gibt es kein Röntgenbild.
film-shows = Röntgenbild des Containers von der Seite
film-shows-above = Röntgenbild des Containers von oben
contrast-preset = Kontrastvorgabe
local-contrast = Lokaler Kontrast
material-colour = Materialfarben
material-organic = Organisch
material-steel = Stahl
material-heavy = Schwermetall
material-estimate = Aus zwei Energien geschätzt, ohne Kalibrierung dieses Geräts. Grau ist zu dünn oder zu dick für eine Aussage.
ruler = Lineal
add-mark = Markieren
full-screen = Vollbild
under-the-pointer = { $metres } m vom linken Ende, { $through } % Transmission
mark-appearance = Befund
mark-weak = (ohne Beitrag zum Verdacht)
mark-decisive = (ausschlaggebend)
marked-by = Markiert von { $name }
where = Lage
mark-text = Bemerkung zur Marke (freiwillig)
mark-save = Marke speichern
mark-discard = Verwerfen
sure-to = Konfidenz { $percent } %
counts-a-second = Impulse je Sekunde
key-empty-lane = Untergrund
key-clean-swab = Blindprobe
of-them-the-vehicle = davon { $tonnes } t Fahrzeug
seal-closed = unversehrt

## Ähnliche Ladung

compare-title = Ladung vergleichen
compare-with = Vergleichen
compare-choose = Container zum Vergleich
compare-same-heading = Gleiche HS-Position
compare-looks-alike = Ähnliches Bild
compare-none = Bisher wurde kein vergleichbarer Container durchleuchtet.
look-for-them = Ähnliche Fälle suchen
none-similar = In letzter Zeit wurde kein ähnlicher Fall entschieden.

## Vermerke und Strahlung

case-notes = Vermerke
notes-count = Vermerke ({ $count })
note-text = Neuer Vermerk
note-add = Vermerk speichern
note-retract = Zurückziehen
note-retracted = Zurückgezogen
casework-unreadable = Vermerke und eine etwaige Strahlenschutzanweisung konnten nicht geladen werden. Bitte die Seite neu laden.
radiation-heading = Strahlungsalarm: { $what }
radiation-neutrons = Neutronen
radiation-unidentified = Nuklid nicht identifiziert
radiation-no-instruction = Der Hafen hat keine Sicherheitsanweisung hinterlegt. Verständigen Sie den Strahlenschutzbeauftragten, bevor sich jemand dem Container nähert.

## Die Fallakte

print-record = Akte drucken
record-title = Fallakte
record-decisions = Entscheidungen
record-time = Datum und Uhrzeit
record-officer = Bearbeitet von
record-reason = Begründung
record-referral = Anordnung
record-action = { $action ->
    [waive] auf Kontrollen verzichten
    [lift_hold] Sperre aufheben
    [reverse_seizure] Beschlagnahme aufheben
    [dismiss_hit] Listentreffer verwerfen
   *[other] { $action }
}
record-provenance = Herkunft der Messergebnisse
documents-title = Dokumente und Meldungen
documents-what = Meldung
documents-source = Quelle
documents-seals = Verschlüsse
documents-mass = Masse
documents-load = Beladung
documents-empty = Leer
documents-full = Voll
documents-kind = { $kind ->
    [declaration] Anmeldung
    [document] Dokument
    [displaced] Abgelöstes Dokument
    [discharge] Löschung
    [gate_in] Anlieferung
    [gate_out] Auslieferung
    [loading] Verladung
    [shortlanded] Nicht an Bord
    [elsewhere] Bewegung in einem anderen Hafen
    [refused] Abgelehntes Dokument
   *[other] { $kind }
}
record-policy = Empfehlung und Richtlinie
record-printed = Gedruckt
what-happened = Verlauf
trace = Trace-ID
note-not-stored = Die Maßnahme gilt, aber ihr Vermerk ist noch nicht gespeichert und kann verloren gehen. Bewahren Sie eine Kopie auf.
text-withheld = Die Maßnahme gilt, aber ohne ihren Text, der nicht auf Namen geprüft werden konnte. Tragen Sie ihn später als Vermerk nach.
timeline-pending = Der Verlauf ist erst verfügbar, wenn dieser Knoten seinen Index aufgebaut hat.
timeline-truncated = Der Verlauf ist zu lang für diese Seite. Der Rest steht im Entscheidungsprotokoll.

## Übung

practice-means = Dieser Container hat den Hafen verlassen. Ihre Eingaben werden nicht gespeichert.
nobody-decided = Über diesen Fall hat niemand entschieden.
chart-unseen = Container ohne aussagekräftige Durchleuchtung
chart-hiding = Abgeschirmte Container

## Befunde

finding-EQUIPMENT_ID_SHAPE = Die Nummer hat nicht die Form von ISO 6346.
finding-EQUIPMENT_CATEGORY = Den Kennbuchstaben gibt es weder in ISO 6346 noch in EN 13044.
finding-CHECK_DIGIT_WRONG = Die Prüfziffer ist nicht die von ISO 6346.
finding-CHECK_DIGIT_MISSING = Die Nummer hat keine Prüfziffer.
finding-ANNOUNCED_BY_ANOTHER = Eine andere Stelle hat denselben Container vorgemeldet.
finding-MANIFEST_DIFFERS = Eine spätere Vormeldung nennt andere Waren.
finding-NO_MANIFESTS = Die Dienststelle erhält keine Manifeste, daher wartet der Container auf keines.
finding-MANIFEST_DUE = Die Dienststelle erhält jetzt Manifeste, daher wartet der Container auf seines.
finding-GOODS_DIFFER = Jemand hat andere Waren angemeldet, als von dem Container bekannt sind.
finding-PLAN_DIFFERS = Ein Stauplan oder eine Löschliste widerspricht dem Manifest.
finding-GOODS_LATE = Waren wurden angemeldet, als der Container schon auf der Spur stand oder beurteilt war.
finding-RELEASE_BLOCKED = Die Durchleuchtung war unauffällig, aber vor der Freigabe ist noch etwas offen.
finding-TEXT_UNREAD = Text, der Beteiligte oder Waren nennen kann, wurde nicht gelesen und daher nicht geprüft.
finding-CODE_IN_TEXT = Eine Warennummer oder UN-Nummer wurde aus der Warenbeschreibung gelesen.
finding-MASS_IMPOSSIBLE = Die angemeldete Masse ist größer, als ein Container fassen kann.
finding-GOODS_VAGUE = Eine Warenbeschreibung ist zu ungenau, um die Ware zu erkennen.
finding-DEPARTURE_UNREPORTED = Der Container kam erneut an; das Ende seines früheren Aufenthalts wurde nie gemeldet.
finding-UNANNOUNCED = Ein Scanner hat den Container erfasst, und kein Dokument nennt ihn.
finding-SCAN_UPLOADED = Eine Person hat den Scan hochgeladen; kein Scanner und kein Gateway bürgt für ihn.
finding-RECORD_DAMAGED = Der Datensatz eines Scanners war nur teilweise lesbar; ein Alarm kann verloren sein.
finding-NUMBER_MENTIONED = Der Text oder Pfad eines Datensatzes nennt diese Containernummer.
finding-SCAN_UNASSIGNED = Ein verdächtiger oder beschädigter Scan ohne gültige Nummer kann diesen Container zeigen.
finding-SCAN_UNREADABLE = Der Datensatz eines Scanners oder eine seiner Dateien fehlt oder ist unlesbar.
finding-CHECK_VALUE_UNREADABLE = Ein angemeldeter Wert, den eine Prüfung braucht, war nicht lesbar.
finding-PORTAL_ALARM = Das Strahlungsportal hat selbst Alarm ausgelöst, wegen Neutronen oder ohne die Strahlung zu nennen.
finding-PORTAL_GAMMA_ALARM = Das Strahlungsportal hat selbst Alarm ausgelöst, nur wegen Gammastrahlung.
finding-DEVICE_FAULT = Das Gerät war gestört; sein Datensatz kann keinen Container entlasten.
finding-NUMBER_CONFLICT = Die Geräte der Spur lasen an einem Fahrzeug verschiedene gültige Containernummern.
finding-ANALYST_SUSPICION = Die Bildauswertung hält ein Bild für verdächtig, das diesen Container zeigen kann.
finding-JOIN_UNCERTAIN = Die Aufzeichnung kann zu einem anderen Lkw gehören. Sie kann diesen Container anhalten, aber nicht entlasten.
finding-RELEASE_IN_DOUBT = Eine Meldung oder ein Scan außerhalb dieses Aufenthalts stellt die Freigabe in Frage.
finding-ALARM_NEARBY = Als dieser Container die Spur passierte, gab es einen Portalalarm ohne Containernummer.
finding-IMAGE_COPIED = Das Bild oder der Portaldatensatz ist die Kopie eines früheren Scans aus einem anderen Aufenthalt.
finding-SHARED_IMAGE = Mehrere Container teilen sich das Bild.
finding-SEAL_CHANGED = Eine Meldung nennt einen Verschluss, der in keinem früheren Dokument stand.
finding-MASS_CHANGED = Eine Meldung nennt eine andere Masse als bisher bekannt.
finding-GOODS_CORRECTED = Die Unterposition oder die Bezeichnung der Waren wurde berichtigt.
finding-ROUTE_CHANGED = Der Container nimmt einen anderen Weg als angemeldet.
finding-DOCUMENT_REFUSED = Ein Dokument, das den Container nennt, wurde abgelehnt.
finding-SAME_LOAD = Mehrere Dokumente beschreiben dieselbe Ladung; ihre Massen werden nicht addiert.
finding-EXIT_RETRACTED = Eine irrtümlich erfasste Ausfahrt wurde zurückgenommen.
finding-INPUT_AWAITED = Ein Dokument oder eine Antwort fehlt nachweislich; der Container wartet darauf.
finding-INPUT_RECEIVED = Ein Dokument oder eine Antwort, auf die der Container wartete, fehlt nicht mehr.
finding-INPUT_OVERDUE = Ein erwartetes Dokument oder eine erwartete Antwort ist überfällig; der Zoll entscheidet.
finding-TERMINAL_UNKNOWN = An dem genannten Terminal gibt es keine Spur, die ihn durchleuchten könnte.
finding-XML_DECLARATION_MISSING = Dem Dokument fehlt die XML-Deklaration.
finding-BYTE_ORDER_MARK = Das Dokument beginnt mit einer Bytereihenfolge-Marke.
finding-LEADING_WHITESPACE = Das Dokument beginnt mit Leerraum.
finding-PREFIX_UNDECLARED = Ein Namensraum-Kürzel wird benutzt und nie erklärt.
finding-NAMESPACE_UNEXPECTED = Das oberste Element hat keinen oder einen unerwarteten Namensraum.
finding-VALUE_UNREADABLE = Ein nicht wesentlicher Wert war nicht lesbar und wurde ausgelassen.
finding-ELEMENT_MISSING = Ein Element fehlt, das die Norm verlangt.
finding-ELEMENT_MISPLACED = Ein Element steht, wo die Norm es nicht vorsieht.
finding-VALUE_SPELLING = Ein Wert ist anders geschrieben, als die Norm will, und wurde gelesen, wie er gemeint ist.
finding-COUNT_DIFFERS = Eine genannte Anzahl stimmt nicht mit der gefundenen überein.
finding-MASS_MISSING = Zu einer Ware fehlt die Masse.
finding-MASS_ZERO = Eine genannte Masse ist null.
finding-MASS_INCONSISTENT = Eine Nettomasse ist größer als ihre Bruttomasse.
finding-COMMODITY_CODE_ODD = Ein Warencode fehlt oder hat eine ungewöhnliche Länge.
finding-COUNTRY_UNKNOWN = Ein Ländercode fehlt oder ist nicht gebräuchlich.
finding-NOT_CONTAINERISED = Laut Anmeldung sind die Waren nicht in einem Container.
finding-EQUIPMENT_MISSING = Die Anmeldung nennt keinen Container.
finding-SHARED_MANIFEST = Eine Anmeldung gilt für mehrere Container, und ihre Waren lassen sich ihnen nicht zuordnen.
finding-DECLARATION_WEIGHED = Ein gelerntes Modell hat die Anmeldung gewichtet.
finding-MODEL_UNREADABLE = Dieser Knoten kann das Modell nicht lesen, das die Richtlinie nennt.
finding-ATTRIBUTE_SPELLING = Ein Attribut ist geschrieben wie in einer anderen Ausgabe der Norm.
finding-DOCUMENT_ID_EMPTY = Die Dokumentkennung ist leer oder fehlt.
finding-COUNTS_FRACTIONAL = Zählwerte sind keine ganzen Zahlen; die Datei stammt also aus einem Programm.
finding-OCCUPANCY_UNUSABLE = Die Belegtanzeige ändert sich nie und sagt nichts.
finding-DETECTOR_SILENT = Ein genannter Detektor hat nichts gesendet.
finding-DETECTOR_UNDECLARED = Ein Detektor hat gesendet, der nie genannt wurde.
finding-TIMES_MIXED = Ortszeiten stehen neben Zeiten mit Zeitzone.
finding-CALIBRATION_ODD = Eine Energiekalibrierung fehlt oder hat eine unerwartete Zahl von Koeffizienten.
finding-CHANNELS_DIFFER = Spektren eines Detektors haben verschieden viele Kanäle.
finding-LIVE_TIME_MISSING = Die Messzeit ohne Totzeit fehlt oder ist null; die ganze Zeit wurde genommen.
finding-LIVE_TIME_IMPOSSIBLE = Die Messzeit ohne Totzeit ist länger als die ganze.
finding-DEAD_TIME_HIGH = Mehr als ein Zehntel der Zeit war Totzeit: eine starke Quelle oder ein Fehler.
finding-NEUTRONS_ABSENT = Es gibt keinen Neutronendetektor.
finding-BACKGROUND_FROM_PASS = Kein Untergrund war angegeben; er stammt aus dem ruhigen Teil der Durchfahrt.
finding-BACKGROUND_MISSING = Es gibt keinen brauchbaren Untergrund.
finding-BACKGROUND_SUPPRESSED = Das Fahrzeug hat den Untergrund abgeschattet.
finding-SAMPLE_GAP = Messungen fehlen oder kamen durcheinander.
finding-NEUTRON_ALARM = Neutronen deutlich über dem Untergrund.
finding-GAMMA_ALARM = Gammastrahlung deutlich über dem Untergrund.
finding-NATURAL_UNEXPLAINED = Natürliche Radioaktivität, die die angemeldeten Waren nicht erklären.
finding-NATURAL_EXPLAINED = Natürliche Radioaktivität, die die angemeldeten Waren erklären.
finding-NUCLIDE_FOUND = Im Gammaspektrum wurde ein Nuklid erkannt.
finding-SOURCE_UNKNOWN = Das Gammaspektrum zeigt eine Quelle, die kein Muster erklärt.
finding-SPECTRUM_MISSING = Kein Gammaspektrum war brauchbar.
finding-COUNTED_ONCE = Dieselben Zählwerte stehen mehrmals da; sie zählen einmal.
finding-MASS_OVER_DECLARED = Die gemessene Masse liegt deutlich über der angemeldeten.
finding-MASS_UNDER_DECLARED = Die gemessene Masse liegt deutlich unter der angemeldeten.
finding-MASS_UNKNOWN = Es gibt keine angemeldete Masse zum Vergleich.
finding-WEIGHING_IMPOSSIBLE = Ein Wiegewert, den kein Lastwagen haben kann.
finding-WEIGHING_TOO_FAST = Das Fahrzeug war für eine brauchbare Wägung zu schnell.
finding-AXLES_DIFFER = Die Achsen wiegen zusammen nicht so viel wie das ganze Fahrzeug.
finding-AXLE_SILENT = Eine Achse auf der Straße wiegt nichts, oder alle wiegen gleich viel.
finding-AXLE_OVERLOADED = Eine Achse, eine Achsgruppe oder das ganze Fahrzeug ist schwerer als erlaubt.
finding-LOAD_UNEVEN = Die Ladung liegt weiter an einem Ende als üblich.
finding-MASS_OVER_RATING = Container und Waren wiegen mehr, als ein solcher Container darf.
finding-OCR_MISMATCH = Die gelesene Containernummer ist nicht die vorgemeldete.
finding-OCR_UNCERTAIN = Die Containernummer war nur zum Teil oder unsicher zu lesen.
finding-OCR_UNREADABLE = Keine Containernummer war zu lesen.
finding-SEAL_DIFFERS = Die Nummer auf dem Verschluss ist keine der angemeldeten.
finding-SEAL_BROKEN = Der Verschluss ist verletzt oder offen.
finding-SEAL_ABSENT = An den Türen ist kein Verschluss, obwohl einer angemeldet ist.
finding-SEAL_UNREADABLE = Ein Verschluss war zu sehen, seine Nummer nicht zu lesen.
finding-READING_GAP = Laufende Nummern des Geräts fehlen.
finding-READING_REFUSED = Eine Messung wurde zurückgewiesen und zählt nicht.
finding-DEVICE_LOST = Ein Gerät der Spur fehlte bei dieser Durchfahrt.
finding-CLOCK_OFF = Die Aufnahmezeit passt nicht zur Uhr des Hafens.
finding-READING_STRAY = Eine schon bekannte oder zu einem anderen Container gehörende Messung kam und blieb außen vor.
finding-EVIDENCE_AFTER_CONCLUSION = Nach der Empfehlung kamen noch Messwerte.
finding-PASSES_EXHAUSTED = Zu viele Durchfahrten brachen ab.
finding-DOCUMENT_UNVERIFIED = Die Vormeldung nennt keine Prüfsumme des Dokuments, aus dem sie stammt.
finding-SIMULATED = Es ist eine Übung: Diesen Container gibt es nicht.
finding-LEFT_UNRELEASED = Der Container hat den Hafen verlassen und durfte es nicht.
finding-HIDDEN_IN_EXERCISE = Was wirklich in einer Übung ist; zu lesen nach der Entscheidung.
finding-NQR_UNUSABLE = Eine Resonanzmessung ist so nicht brauchbar.
finding-NQR_METAL_LOAD = Metall stört die Messung; Waren können abgeschirmt sein.
finding-NQR_RINGING = Die Spule schwang in das Zeitfenster der Echos nach; dieser Teil wurde abgeschnitten.
finding-NQR_INTERFERENCE = Wo eine Linie sein könnte, störte ein Sender; diese Frequenzen blieben außen vor.
finding-NQR_REFERENCE_MISSING = Eine Rauschmessung fehlt; Störungen können übersehen werden.
finding-NQR_BLIND = Keine bekannte Linie wäre in dieser Messung zu sehen gewesen.
finding-NQR_LINE_FOUND = Eine bekannte Resonanzlinie wurde gefunden.
finding-NQR_LINE_EXPLAINED = Eine bekannte Resonanzlinie wurde gefunden, die die angemeldeten Waren erklären.
finding-MAGNETIC_UNUSABLE = Ein Magnetprofil ist so nicht brauchbar.
finding-MAGNETIC_INCOMPLETE = Das Magnetprofil erfasst nicht den ganzen Container oder hat zu wenige Sensoren.
finding-MAGNETIC_BLIND = Das Magnetprofil rauscht zu sehr, um Gesuchtes zu zeigen.
finding-MAGNETIC_DIPOLE = Ein magnetischer Gegenstand, den die angemeldeten Waren nicht erklären.
finding-MAGNETIC_EXPLAINED = Ein magnetischer Gegenstand, den die angemeldeten Waren erklären.
finding-COLUMNS_MISSING = Das Bild ist abgeschnitten oder unvollständig.
finding-COLUMNS_DISORDERED = Streifen des Bildes kamen durcheinander.
finding-IMAGE_UNUSABLE = Das Bild oder ein Streifen davon war nicht brauchbar.
finding-NOT_PENETRATED = Der Strahl kam durch Teile des Containers nicht hindurch.
finding-DENSITY_ANOMALY = Etwas im Bild ist dichter oder leichter als seine Umgebung.
finding-ELEMENT_UNUSED = Ein Teil der Datei wurde nicht verwendet.
finding-PRICE_NOT_WEIGHED = Der Preis wurde nicht gewichtet: Er fehlt, oder für seine Währung gibt es keinen Kurs.
finding-CURRENCY_CONVERTED = Ein Preis wurde mit den hinterlegten Wechselkursen umgerechnet.
finding-INPUT_NOT_WEIGHED = Eine Angabe fehlt oder liegt außerhalb der Trainingsdaten und wurde nicht gewichtet.
finding-GAMMA_UNEXPLAINED = Ein Gamma-Alarm, den weder ein harmloses Nuklid noch die angemeldeten Waren erklären.
finding-GAIN_CORRECTED = Die Verstärkung eines Detektors weicht von seiner Kalibrierung ab und wurde korrigiert.
finding-DETECTOR_ASSUMED = Der Detektortyp ist nicht angegeben und wurde aus den Daten abgeleitet.
finding-MODEL_ABSTAINED = Das Bild ähnelt den Trainingsdaten nicht; physikalische Regeln haben es anstelle des Modells gewichtet.
finding-CONTAINER_LOCATED = Der Container wurde im Bild gefunden.
finding-EMPTY_VERIFIED = Das Bild bestätigt, dass der Container leer ist.
finding-ROWS_DEAD = Detektorzeilen sind ausgefallen und wurden interpoliert.
finding-IMAGE_WEIGHED = Ein gelerntes Modell hat das Röntgenbild gewichtet.
finding-BEAM_UNSTEADY = Der Strahl schwankte während der Durchfahrt mehr, als sich ausgleichen lässt.
finding-OUTLINE_UNKNOWN = Der Scanner sagt nicht, welche Zeilen den Container zeigen.
finding-RECOGNITION_ALARM = Die Bilderkennung eines Herstellers meldet eine Bedrohung.
finding-RECOGNITION_INCOMPLETE = Die Bilderkennung eines Herstellers brach ab oder sah nicht das ganze Bild.
finding-LOAD_IN_EMPTY = Das Bild zeigt eine Ladung in einem leer angemeldeten Container.
finding-CALIBRANT_MISSING = Das Ion, mit dem Driftzeiten verglichen werden, wurde nicht gefunden.
finding-BLANK_MISSING = Vor dem Wischtuch wurde kein sauberes untersucht.
finding-BLANK_CONTAMINATED = Schon das saubere Tuch zeigt einen Stoff; das Gerät ist also nicht sauber.
finding-SPECTRUM_SATURATED = Ionenströme erreichten die Grenze des Geräts.
finding-TRACE_UNCALIBRATED = Der Spurendetektor ist für einen Stoff nicht kalibriert; seine Spitzen zählen daher wenig.
finding-CARBON_DIOXIDE_HIGH = Die angemeldeten Waren erklären das Kohlendioxid nicht: Es könnten Menschen im Container sein.
finding-SUBSTANCE_FOUND = Die Driftzeit einer Spitze ist die eines bekannten Stoffs.
finding-TRACE_UNUSABLE = Die Untersuchung eines Wischtuchs war nicht brauchbar.
finding-TRACE_ALARM = Der Spurendetektor hat selbst Alarm gegeben.
finding-SELECTED_FOR_CHECK = Der Container ist zur Dokumentenprüfung ausgewählt.
finding-SELECTED_FOR_EXAMINATION = Der Container ist zur Beschau ausgewählt.
finding-ON_HOLD = Der Container ist gesperrt.
finding-GOODS_MISMATCH = Die Ladung sieht nicht aus wie frühere Aufnahmen der angemeldeten Ware.
finding-LOAD_SIGNATURE = Das Erscheinungsbild der Ladung wurde für die Suche nach ähnlichen Aufnahmen gespeichert.
finding-SENSOR_SCORED = Der Sensor hat einen Messwert gemeldet.
finding-ALGORITHM_SCORED = Ein externer Algorithmus hat die Messwerte bewertet.
finding-ALGORITHM_REGION = Ein externer Algorithmus hat einen Bildbereich markiert.
finding-ALGORITHM_FAILED = Ein externer Algorithmus hat kein verwertbares Ergebnis geliefert.

## Scans installierter Scanner

scans-title = Scans ({ $count })
scan-by-lane = erneute Durchfahrt auf Spur { $lane }
scan-lane-pass = Durchfahrt auf einer Spur
scan-signed = { $scanner }, von seinem Gateway signiert
scan-unsigned = { $scanner }, unsigniert
scan-result = Automatische Analyse
scan-clean = Unauffällig
scan-inconclusive = Nicht aussagekräftig: Er zeigt nicht die ganze Ladung
scan-vendor-failed = Ausgefallene Herstellerprüfungen
scan-does-not-count = Zählt nicht
scan-flaw-detached = Er wurde einem anderen Container zugeordnet.
scan-flaw-trial = Er stammt von einer Spur im Probebetrieb.
scan-flaw-copy = Sein Bild oder Portaldatensatz ist die Kopie eines früheren.
scan-flaw-unreadable = Er hat kein lesbares Bild und keine lesbare Portalmessung, oder eine Ansicht fehlt.
scan-flaw-too_old = Er wurde vor diesem Aufenthalt aufgenommen.
scan-flaw-future = Seine Aufnahmezeit liegt in der Zukunft; prüfen Sie die Uhr des Scanners.
scan-flaw-other_terminal = Sein Absender darf nur Scans für ein anderes Terminal einreichen.
scan-flaw-before_referral = Danach wurde ein neuer Scan angeordnet.
scan-flaw-nearby = Nur über die Uhrzeit zugeordnet; der Alarm kann einen anderen Container betreffen.
scan-flaw-candidate = Er hat keine gültige Nummer und kann einen anderen Container zeigen.
scan-flaw-damaged = Sein Datensatz ist beschädigt; ein Alarm kann verloren sein.
scan-mentioned = wird im Datensatz oder in dessen Pfad genannt
scan-attribution = Zuordnung
scan-nearby = hat die Spur zu dieser Zeit passiert und ist angehalten
scan-joined = Keine Nummer; nach Zeit und Reihenfolge zugeordnet
scan-read-as = Gelesen als
scan-containers = Container im Scan
scan-plates = Kennzeichen
scan-staff = Personal am Scanner
scan-files = Originaldateien
scan-photos = Fotos ({ $count })
scan-candidates = Es könnte einer von diesen sein:
scan-differs = { $count ->
    [one] weicht in einem Zeichen ab
   *[other] weicht in { $count } Zeichen ab
}
scan-awaited = wartet an diesem Terminal auf einen Scan
scan-identify = Einem Container zuordnen
scan-right-container = Der Container, den dieser Scan zeigt
scan-identified = Der Scan ist jetzt bei diesem Container erfasst.

checks-title = Prüfungen
check-required = erforderlich
check-lane = Spur { $lane }
not-scanned = Nicht durchleuchtet
check-identity = Identität
check-image = Bild
check-full-or-empty = Voll oder leer
check-mass = Masse
check-radiation = Strahlung
check-goods = Waren
check-parties = Beteiligte
check-state = { $state ->
    [passed] Bestanden
    [failed] Nicht bestanden
    [pending] Ausstehend
    [not_made] Nicht durchgeführt
    [not_applicable] Entfällt
   *[other] { $state }
}
