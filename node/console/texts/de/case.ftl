# Deutsche Texte zu den Namen in en/case.ftl. Dazu kommen unter `finding-` Texte zu den Befunden.

## Die Wörter des Hafens

tier-release = Freigabe
tier-review = Prüfung
tier-exam = Beschau
tier-none = Noch nichts
source-manifest = Anmeldung
source-radiography = Röntgenbild
source-radiography-above = Röntgenbild von oben
source-radiation = Strahlungsportal
source-magnetometer = Magnetometer
source-nqr = NQR-Spule
source-trace = Spurendetektor
source-weighbridge = Fahrzeugwaage
source-ocr = Nummernkamera
something-else = Etwas anderes
short-radiography = Röntgen
short-radiography-above = Röntgen, oben
short-radiation = Gamma
short-magnetometer = Magnet
short-nqr = NQR
short-trace = Spuren
short-weighbridge = Waage
short-ocr = Kamera
family-nuclear = Kernmaterial
family-explosives = Sprengstoff
family-narcotics = Rauschgift
family-weapons = Waffen
family-people = Menschen
family-undeclared = Falschanmeldung
# Sie folgen auf „Dieser Container“.
stage-announced = ist angekündigt
stage-profiled = ist noch nicht an der Reihe
stage-queued = wartet auf eine Spur
stage-assigned = ist aufgerufen
stage-in-pass = wird durchleuchtet
stage-released = darf abfahren
stage-under-review = wartet auf eine Entscheidung
stage-held = steht zur Beschau
stage-seized = ist beschlagnahmt
stage-departed = ist abgefahren
stage-withdrawn = kam nie
stands = Dieser Container { $stage }.
ruling-release = freigeben
ruling-hold = zur Beschau festhalten
ruling-seize = beschlagnahmen

## Auswahl, Sperren und Beteiligte

channel = Kontrollweg
channel-release = Freigabe nach Papieren
channel-document-check = Dokumentenprüfung
channel-scan = Durchleuchtung
channel-examination = Beschau
required-sensors = Nötige Sensoren
hold = Sperre
on-hold = Gesperrt
examination = Beschau
examination-found = Mit Befund
examination-nothing-found = Ohne Befund
waits-on-hold = Gesperrt: Vor einer Freigabe müssen zwei Personen die Sperre aufheben.
waits-found = Die Beschau hat einen Befund ergeben.
waits-nothing-found = Die Beschau war ohne Befund.
waits-examination = Zur Beschau ausgewählt.
waits-document-check = Zur Dokumentenprüfung ausgewählt.
waits-stopped = Ohne auffällige Messwerte angehalten; eine Entscheidung steht aus.
parties = Beteiligte
party-importer = Einführer
party-exporter = Ausführer
party-declarant = Anmelder
party-agent = Vertreter
party-carrier = Beförderer
name-erased = gelöscht
name-unavailable = nicht verfügbar

## Zeiten, Dauern und Wahrscheinlichkeiten

days-of-the-week = Mo Di Mi Do Fr Sa So
months-of-the-year = Jan Feb März Apr Mai Juni Juli Aug Sept Okt Nov Dez
day = { $weekday } { $day }. { $month }
span-days = { $count } d
chance-over-99 = über 99 von 100
chance-in-100 = etwa { $count } von 100
chance-once-in = etwa 1 von { $count }
chance-tiny = weniger als 1 von einer Million

## Um jede Seite herum

back = Zurück
and-more = Und { $count } weitere

## Fälle

proposal = Vorschlag
declared = Angemeldet

## Ein Fall

now = Jetzt
scanned = Durchleuchtet
due-to-leave = Abfahrt spätestens
in-so-long = in { $time }
inspection = Vorgang
empty = leer
nothing = nichts
goods-and-more = { $goods } und { $count } weitere
exercise = Übung
exercise-means = Diesen Container gibt es nicht. Über ihn wird entschieden wie über jeden anderen, und keine Schranke bewegt sich.
why-it-adds-up = Warum: So summieren sich die Anzeichen
ten-decibels-mean = 10 dB mehr sind zehnmal so wahrscheinlich
what-was-unseen = Was nicht zu sehen war
what-would-change = Was den Vorschlag ändern würde
from-system = von { $name }
no-goods = Es sind keine Waren angemeldet.
goods = Ware
code = Code
origin = Aus
packages = Packstücke
gross = Brutto
earlier-visits = Frühere Besuche
similar-cases = Ähnliche Fälle
look-for-them = Danach suchen
among-the-last = unter den letzten { $count } Containern
none-similar = Über keinen wurde kürzlich entschieden.
chapter = Waren des Kapitels { $number }
in-common = Gemeinsam: { $what }
what-happened = Was geschah
trace = Ablaufspur
entry-number = Eintrag { $number }
first-officer = Erste Unterschrift
second-officer = Zweite Unterschrift
date-and-time = Datum, Uhrzeit

## Das Urteil in Worten

verdict-release = Freigegeben.
verdict-review = Festgehalten zur Prüfung.
verdict-exam = Festgehalten zur Beschau.
more-reasons = { $count ->
    [one] Es gibt einen weiteren Grund.
   *[other] Es gibt { $count } weitere Gründe.
}
nearest-to-review = Einer Prüfung am nächsten: { $family }, { $chance }.
because-of-source = { $family } { $chance } ({ $source })
why-score = { $family }: nicht auszuschließen, { $chance }.
why-missing = { $source }: keine Aussage, und die Richtlinie verlangt eine.
why-not-seen = { $source }: konnte nichts sehen, und die Richtlinie verlangt klare Sicht.
why-seen-in-part = { $source }: sah nur einen Teil, und die Richtlinie verlangt klare Sicht.
why-stale = { $source }: Die Aussage ist { $age } alt, und die Richtlinie verlangt eine frischere.
why-passes = { $count } Durchfahrten brachen ab, weitere werden nicht versucht.
why-nothing-against = Nichts spricht dagegen.
why-drifting = Worauf es beruht, weicht ab; darum müssen Menschen hinsehen: { $chart }.
source-says = { $source }: { $finding }
looked-again = Noch einmal angesehen, mit einem anderen Detektor ({ $source }): { $why }
look-again = Wartet darauf, mit einem anderen Detektor ({ $source }) noch einmal angesehen zu werden: { $why }
again-unseen = { $source }: konnte nichts sehen.
again-doubtful = { $family } ließ sich nicht ausschließen.
could-not-see = { $source }: konnte nichts sehen.
saw-in-part = { $source }: sah nur einen Teil.
change-more = { $family }: { $decibels } dB mehr hätten eine Prüfung bedeutet ({ $then } statt { $now }).
change-less = { $family }: Mit { $decibels } dB weniger entfiele dieser Grund; er beginnt bei { $begins }.
change-without = Er entfiele auch ohne: { $sources }.
change-look = { $source }: frische, klare Sicht.
change-finding = Ohne diesen Befund: { $finding }
change-pass = Eine vollständige Durchfahrt.
change-drift = Eine Prüfung dessen, was abweicht, und ein neuer Anfang für: { $chart }.

## Die Summe

thresholds = Schwellen
review-from = Prüfung ab { $decibels }
exam-begins = Beschau ab { $decibels }
before-anything = Bevor etwas zu sehen war
sum = Zusammen
past-exam = { $decibels } dB über der Beschauschwelle
below-exam = { $decibels } dB unter der Beschauschwelle
nothing-from = Nichts von: { $sources }

## Was gemessen wurde

no-right-to-readings = Ihre Rolle zeigt keine Messwerte.
readings-are-gone = Die Messwerte werden nicht mehr aufbewahrt.
adds-nothing = trägt nichts bei
places-differ = { $count ->
    [0] Nichts hebt sich von seiner Umgebung ab
    [one] Eine Stelle hebt sich von ihrer Umgebung ab
   *[other] { $count } Stellen heben sich von ihrer Umgebung ab
}
no-drawing = Das Bild lässt sich nicht zeichnen.
whole-range = Ganzer Bereich
cargo = Ladung
dense-parts = Dichtes
light-parts = Leichtes
film-keys = Röntgenbild. Plus und Minus vergrößern und verkleinern, Pfeile verschieben, M blendet die Marken aus.
film-shows = Röntgenbild des Containers von der Seite, vorn ist links
level = Lage
width = Breite
invert = Umkehren
marks = Marken
zoom-out = Verkleinern
zoom-in = Vergrößern
fit = Einpassen
under-the-pointer = { $metres } m von vorn, { $through } % durchgelassen
mark-number = Marke { $number }
mark = Marke
than-around-it = Gegenüber der Umgebung
mass = Masse
size = Größe
where = Wo
lighter = Leichter
denser = Dichter
place = { $front } m von vorn, { $roof } m unter dem Dach
place-above = { $front } m von vorn, { $wall } m von der linken Wand
spectrum-shows = Gammaspektrum des Containers gegen die leere Spur
key-container = Container
key-empty-lane = leere Spur
counts-a-second = Impulse je Sekunde
count-rate-shows = Gamma-Zählrate während der Durchfahrt gegen die leere Spur
screening-report = Prüfbericht
not-checked = Dieses Ergebnis gilt nur für die angegebenen Dateien. Nicht geprüft: { $sources }.
drift-times-show = Driftzeiten der Ionen vom Wischtuch gegen ein sauberes
positive-ions = positive Ionen
negative-ions = negative Ionen
key-swab = Wischtuch
key-clean-swab = sauberes Tuch
ions-by-drift-time = Ionen nach Driftzeit, kleine Spitzen vergrößert
axles-show = Masse auf jeder Achse
of-them-the-vehicle = davon { $tonnes } das Fahrzeug
field-shows = Magnetfeld neben dem Container an jedem Sensor
front = vorn
doors = Türen
number = Nummer
sure-to = zu { $percent } % sicher
could-not-be-read = nicht lesbar
seal = Verschluss
seal-closed = geschlossen
seal-broken = verletzt oder offen
seal-absent = keiner an den Türen
seal-unseen = nicht gesehen

## Entscheiden

decide = Entscheiden
decision = Entscheidung
what-happens-to-it = Was mit dem Container geschieht

## Üben

practice = Übung
practice-means = Dieser Container ist längst abgefahren. Nichts, was Sie hier tun, wird aufgeschrieben.
what-would-you-do = Was würden Sie tun?
show-what-was-decided = Zeigen, wie entschieden wurde
you-would = Sie würden: { $ruling }
nobody-decided = Niemand hat entschieden: Der Container fuhr auf anderem Weg ab.
engine-had-proposed = Der Vorschlag der Anlage war: { $tier }.
next-case = Nächster Fall

## Richtlinien

chart-declarations = Anmeldungen
chart-held = Angehaltene Container
chart-examined = Container in der Beschau
chart-unseen = Container, die nicht zu durchleuchten waren
chart-hiding = Container, die sich hinter etwas verbergen

## Befunde

finding-EQUIPMENT_ID_SHAPE = Die Nummer hat nicht die Form von ISO 6346.
finding-EQUIPMENT_CATEGORY = Den Kennbuchstaben gibt es weder in ISO 6346 noch in EN 13044.
finding-CHECK_DIGIT_WRONG = Die Prüfziffer ist nicht die von ISO 6346.
finding-CHECK_DIGIT_MISSING = Die Nummer hat keine Prüfziffer.
finding-ANNOUNCED_BY_ANOTHER = Eine andere Stelle hat denselben Container angekündigt.
finding-MANIFEST_DIFFERS = Eine spätere Ankündigung nennt andere Waren.
finding-GOODS_DIFFER = Jemand hat andere Waren angemeldet, als von dem Container bekannt sind.
finding-GOODS_LATE = Waren wurden angemeldet, als der Container schon auf der Spur stand oder beurteilt war.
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
finding-OCR_MISMATCH = Die gelesene Containernummer ist nicht die angekündigte.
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
finding-EVIDENCE_AFTER_CONCLUSION = Nach dem Vorschlag kamen noch Messwerte.
finding-PASSES_EXHAUSTED = Zu viele Durchfahrten brachen ab.
finding-DOCUMENT_UNVERIFIED = Die Ankündigung nennt keine Prüfsumme des Dokuments, aus dem sie stammt.
finding-SIMULATED = Es ist eine Übung: Diesen Container gibt es nicht.
finding-LEFT_UNRELEASED = Der Container hat den Hafen verlassen und durfte es nicht.
finding-HIDDEN_IN_EXERCISE = Was wirklich in einer Übung ist; zu lesen nach der Entscheidung.
finding-NQR_UNUSABLE = Eine Resonanzmessung ist so nicht brauchbar.
finding-NQR_METAL_LOAD = Metall in der Spule nahm ihr Güte; Waren können abgeschirmt sein.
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
finding-COLUMNS_MISSING = Spalten des Bildes fehlen oder kamen doppelt.
finding-COLUMNS_DISORDERED = Streifen des Bildes kamen durcheinander.
finding-IMAGE_UNUSABLE = Ein Streifen des Bildes war nicht brauchbar.
finding-NOT_PENETRATED = Der Strahl kam durch Teile des Containers nicht hindurch.
finding-DENSITY_ANOMALY = Etwas im Bild ist dichter oder leichter als seine Umgebung.
finding-ELEMENT_UNUSED = Ein Element mit Waren, Masse, Zeit oder Kalibrierung wurde nicht verwendet.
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
finding-SUBSTANCE_FOUND = Die Driftzeit einer Spitze ist die eines bekannten Stoffs.
finding-TRACE_UNUSABLE = Die Untersuchung eines Wischtuchs war nicht brauchbar.
finding-TRACE_ALARM = Der Spurendetektor hat selbst Alarm gegeben.
finding-SELECTED_FOR_CHECK = Der Container ist zur Dokumentenprüfung ausgewählt.
finding-SELECTED_FOR_EXAMINATION = Der Container ist zur Beschau ausgewählt.
finding-ON_HOLD = Der Container ist gesperrt.
