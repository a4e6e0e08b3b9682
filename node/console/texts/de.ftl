# Was die Seiten auf Deutsch sagen. Die Namen sind die von en.ftl. Dazu kommen Texte zu den Kennungen, die die Schnittstelle auf
# Englisch erklärt: `finding-` zu Befunden, `refusal-` zu Absagen, `event-` zu Einträgen des Protokolls, `alarm-` zu Alarmen.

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

role-viewer = Leserecht
role-officer = Abfertigung
role-senior-officer = Abfertigungsleitung
role-operator = Betrieb
role-system = System
role-device = Gerät
role-auditor = Revision
role-monitor = Überwachung
role-observer = Beobachtung
role-analyst = Analyse
role-administrator = Verwaltung
role-privacy-officer = Datenschutz

event-founded = Verbund gegründet
event-node_up = Knoten ist da
event-node_down = Knoten ist fort
event-placed = Aufgabe einem Knoten gegeben
event-version_activated = Neue Regeln gelten
event-lane_defined = Spur festgelegt
event-lane_opened = Spur { $about } geöffnet
event-lane_closed = Spur { $about } geschlossen
event-lane_removed = Spur { $about } entfernt
event-policy_added = Richtlinie hinterlegt
event-policy_activated = Richtlinie gilt
event-policy_adopted = Richtlinie gilt
event-model_added = Modell hinterlegt
event-announced = Angekündigt
event-announced_again = Noch einmal angekündigt
event-profiled = Anmeldung gewichtet
event-enqueued = An der Reihe für eine Spur
event-assigned = Auf Spur { $about } gerufen
event-pass_started = Auf Spur { $about } gefahren
event-evidence_recorded = Messergebnisse der Detektoren
event-aborted = Durchfahrt abgebrochen
event-concluded = Vorschlag der Anlage
event-drill_began = Übung des Betriebs beginnt
event-drill_marked = Lebenszeichen einer Übung des Betriebs
event-drill_approved = Übung des Betriebs ist genehmigt
event-drill_rules_set = Die Regeln für Übungen des Betriebs ändern sich
event-drill_ended = Übung des Betriebs ist zu Ende
event-second_look_granted = Noch einmal anzusehen
event-evidence_after_conclusion = Späte Messwerte
event-adjudicated = Entscheidung gefallen
event-reserved = Fall übernommen
event-ruling_sealed = Erste Entscheidung hinterlegt
event-rulings_differ = Zweite Entscheidung weicht ab
event-ruled = Zu zweit entschieden
event-ruled_alone = Allein entschieden
event-departed = Hat den Hafen verlassen
event-amended = Ankündigung geändert
event-withdrawn = Ankündigung zurückgenommen
event-disputed = Andere Waren angemeldet
event-left_unreleased = Ohne Freigabe abgefahren
event-node_enrolled = Knoten aufgenommen
event-node_drained = Knoten gibt seine Aufgaben ab
event-node_undrained = Knoten ist wieder im Dienst
event-node_removed = Knoten entfernt
event-restored = Aus einer Sicherung fortgesetzt
event-drift_alarmed = Abweichung bemerkt
event-chart_reset = Abweichung geprüft
event-alarm_raised = Alarm
event-alarm_cleared = Ursache des Alarms ist fort
event-alarm_acknowledged = Alarm bestätigt
event-alarm_shelved = Alarm zurückgestellt
event-retention_set = Aufbewahrung neu geregelt
event-readings_deleted = Messwerte gelöscht
event-role_granted = Rolle vergeben
event-role_revoked = Rolle entzogen
event-login_link_made = Anmeldelink ausgestellt
event-session_began = Jemand hat sich angemeldet
event-session_used = Sitzung benutzt
event-sessions_ended = Sitzung beendet
event-selected = Kontrollen festgelegt
event-rule_added = Auswahlregel angelegt
event-rule_retired = Auswahlregel beendet
event-list_imported = Beobachtungsliste eingelesen
event-list_removed = Beobachtungsliste entfernt
event-hold_placed = Gesperrt
event-approval_requested = Zustimmung einer zweiten Person beantragt
event-approved = Zweite Person hat zugestimmt
event-examination_recorded = Beschau erfasst
event-photo_added = Foto hinzugefügt
event-draw_key_set = Schlüssel der Zufallsauswahl veröffentlicht
event-personal_data_erased = Personenbezogene Daten gelöscht
event-legal_hold_set = Löschsperre geändert
event-privacy_retention_set = Löschfristen geändert
event-clearance_changed = Freigabestatus geändert
event-withheld = Vertraulicher Eintrag

## Auswahl, Sperren und Beteiligte

channel = Kontrollweg
channel-release = Freigabe nach Papieren
channel-document-check = Dokumentenprüfung
channel-scan = Durchleuchtung
channel-examination = Beschau
required-sensors = Nötige Sensoren
without-scan = Ohne Durchleuchtung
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
entry-redacted = Teile dieses Eintrags und sein Nachweis sind Zollrollen vorbehalten.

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

to-the-content = Zum Inhalt
views = Ansichten
lanes = Spuren
queue = Fälle
cluster = Verbund
policies = Richtlinien
log = Protokoll
simulated-port = Simulierter Hafen
simulated-port-means = Lastwagen, Waren und Messwerte kommen aus dem Simulator
pause = Anhalten
paused = Angehalten
pause-means = Beim Lesen nichts erneuern
log-out = Abmelden
answered-by = Von Knoten { $node }
press-for-keys = Tasten: { $key }
policy-is = Richtlinie { $name }
page-is-old = { "" } · % s alt
answer = Antworten
see = Ansehen
see-which = Welche?
nothing-is-released = Kein Container wird freigegeben: Zu wenige Knoten antworten.
nodes-are-silent = { $count ->
    [one] Ein Knoten antwortet nicht.
   *[other] { $count } Knoten antworten nicht.
}
others-carry-on = Die anderen tun seine Arbeit.
drill-under-way = Eine Übung des Betriebs läuft: { $name }, geleitet von { $who }.
drill-means = Knoten können absichtlich ausfallen. Ihre Entscheidungen gelten wie immer.
for-so-long = seit { $time }
not-now = Gerade nicht
try-again = Noch einmal versuchen
not-found = Nicht gefunden
not-done = Nicht geschehen
not-confirmed = Nicht bestätigt
not-confirmed-means = Die anderen Knoten haben nicht rechtzeitig geantwortet; es kann trotzdem gelten. Gehen Sie zurück und sehen Sie nach, bevor Sie es wiederholen.
back = Zurück
reason = Grund
and-more = Und { $count } weitere

## Tasten

keys = Tasten
all-keys = alle Tasten
key-move = nächster, voriger Fall
key-open = Fall öffnen
key-take = Fall übernehmen
key-rule = freigeben, zur Beschau festhalten, beschlagnahmen; nichts wird gesendet, bevor Sie unterschreiben
key-image = zum Röntgenbild. Dort: + − 0 ändern die Größe, Pfeiltasten verschieben das Bild, 1 bis 9 springen zu einer Marke, m blendet die Marken aus
key-go = zu den Spuren; g q zu den Fällen, g c zum Verbund
key-pause = nichts erneuern
key-help = diese Liste
letters-off = Tastenkürzel aus einem Buchstaben ausschalten
letters-on = Tastenkürzel aus einem Buchstaben einschalten
close = Schließen

## Alarme

alarms = Alarme
how-many-alarms = { $count ->
    [0] Keine Alarme
    [one] Ein Alarm
   *[other] { $count } Alarme
}
since = seit
cause-is-gone = Die Ursache ist fort.
has-seen-to-it = { $who } hat sich gekümmert: { $reason }
what-was-done = Was getan wurde, oder warum es warten muss
acknowledge = Bestätigen
shelve = 8 h zurückstellen
remedy-exit = Halten Sie ihn an, falls das noch geht, und schreiben Sie auf, was getan wurde.
remedy-drift = Lassen Sie den Detektor prüfen oder die Richtlinie neu lernen.
remedy-node = Starten oder ersetzen Sie ihn.
remedy-clock = Stellen Sie seine Uhr.
remedy-disk = Schaffen Sie Platz.
remedy-lane = Sehen Sie nach, welcher Knoten sie betreiben soll.
remedy-lost = Den Betrieb bitten, sie aus einer Sicherung oder von der Platte eines entfernten Knotens einzulesen.
remedy-archive = Den Betrieb bitten, das Archiv zu prüfen, bevor die Platten voll sind.
remedy-security = Die IT-Sicherheit verständigen. Die einzelnen Ereignisse stehen im Protokoll der Knoten.
remedy-alone = Sehen Sie sich die Entscheidung noch einmal an.
remedy-list = Lesen Sie eine aktuelle Fassung der Beobachtungsliste ein.
remedy-draw = Lassen Sie eine zweite Person prüfen, warum sich die Auswahl geändert hat.
alarm-exit = { $about } hat den Hafen ohne Freigabe verlassen.
alarm-drift = { $about } weicht von dem ab, woraus die Richtlinie gelernt wurde.
alarm-node = Knoten { $about } antwortet nicht und wurde nicht abgemeldet.
alarm-clock = Die Uhr von Knoten { $about } geht falsch.
alarm-disk = Der Datenträger von Knoten { $about } ist fast voll.
alarm-lane = Die offene Spur { $about } betreibt kein Knoten.
alarm-alone = Über { $about } hat eine Person allein entschieden; nötig sind zwei.
alarm-list = Die Beobachtungsliste { $about } ist veraltet oder nicht lesbar.
alarm-draw = Der Schlüssel der Zufallsauswahl wurde ersetzt, oder es wird weniger kontrolliert.

## Spuren

lane = Spur
state = Zustand
container = Container
detectors = Detektoren
detectors-in-order = Detektoren von der Einfahrt zur Ausfahrt
next = Danach
last-hour = Letzte Stunde
change = Ändern
wait-for-a-lane = Warten auf eine Spur
longest-wait = Längste Wartezeit
usual-wait = Übliche Wartezeit, letzte Stunde
scanned-last-hour = Durchleuchtet in der letzten Stunde
of-planned = von { $count } geplanten
wait-for-an-officer = Warten auf eine Entscheidung
no-lane-yet = Noch keine Spur
define-a-lane = Legen Sie eine Spur fest
define-a-lane-how = Nennen Sie ihre Detektoren und von jedem den öffentlichen Schlüssel.
announce-the-first = Kündigen Sie den ersten Container an
announce-the-first-how = Aus einer Zollanmeldung, oder schließen Sie das System des Terminals an.
no-node-runs-it = Kein Knoten betreibt sie
scanning = Wird durchleuchtet
closed = Geschlossen
free = Frei
on-node = Knoten { $node }
longer-than-usual = { $time }, sonst { $usual }
of-about = { $time } von etwa { $usual }
says-why = { $who }: { $reason }
takes-what-stands-there = Nimmt, was davor steht
of = von { $count }
all-fine = Alles in Ordnung
missing = Nicht verbunden: { $devices }
drifts = Weicht ab: { $devices }
lane-controller = Spursteuerung
close-lane = Schließen
close-lane-number = Spur { $lane } schließen
open-lane = Öffnen
open-lane-number = Spur { $lane } öffnen
closing-means = Was darauf steht, wird zuerst fertig.
scanning-so-far = Wird durchleuchtet, { $percent } Prozent der üblichen Zeit
nothing-on-the-lane = Die Spur ist leer

## Fälle

cases-wait = { $count ->
    [0] Nichts wartet auf eine Entscheidung
    [one] Ein Container wartet auf eine Entscheidung
   *[other] { $count } Container warten auf eine Entscheidung
}
so-many-late = { $count } zu spät
decide-by-means = Entscheiden Sie binnen einer Stunde nach der Durchleuchtung und zwei Stunden vor der Abfahrt
cases-in-order = Fälle, die dringendsten zuerst
decide-in = Frist
proposal = Vorschlag
because = Begründung
declared = Angemeldet
officer = Wer
more-due-later = Und { $count } weitere, die später an der Reihe sind.
in-exam = in der Beschau
late-by = { $time } zu spät
you = Sie
someone-other-than = jemand anderes als { $officers }
take = Übernehmen
take-container = { $container } übernehmen
nothing-waits = Nichts wartet.
practise = An einem abgeschlossenen Fall üben
together = zusammen
exam-from = Beschau ab
open-the-case = Fall öffnen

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
decided-to = { $who } entschied: { $ruling }. { $reason }
waits-for-another-officer = Eine zweite Entscheidung steht aus
waits-for-an-officer = Eine Entscheidung steht aus
your-decision = Ihre Entscheidung
your-decision-as-second = Ihre Entscheidung als zweite Person
your-decision-settles-it = Ihre Entscheidung gibt den Ausschlag
nothing-to-decide = Nichts zu entscheiden
yours-for = noch { $time } für Sie reserviert
first-has-decided = { $who } hat entschieden. Wie, zeigt sich nach der zweiten Entscheidung.
two-differ = Zwei sehen es verschieden; eine dritte Entscheidung gibt den Ausschlag.
not-second-on-own-case = Im eigenen Fall können Sie nicht auch als Zweite oder Zweiter entscheiden.
decide-otherwise = Anders entscheiden, oder im Notfall allein
works-on-it = { $who } arbeitet noch { $time } daran.
role-does-not-decide = Ihre Rolle entscheidet keine Fälle.
exercise-had = Darin war: { $truth }
exercise-had-nothing = Darin war nichts versteckt.
exercise-truth-unknown = Niemand hat gesagt, was darin war.
your-name = Ihr Name
what-happens-to-it = Was mit dem Container geschieht
choose-one = Bitte wählen
in-your-words = In Ihren Worten
reason-goods = Durch die angemeldeten Waren erklärt
reason-papers = Durch Papiere oder Verschluss erklärt
reason-false-alarm = Fehlalarm eines Detektors
reason-not-cleared = Verdacht nicht ausgeräumt
reason-found = Verbotene Waren gefunden
reason-other = Anderes, siehe Text
emergency = Notfall
emergency-means = Notfall: Keine zweite Person ist zu erreichen. Das löst einen Alarm aus.
without-second = ohne zweite Entscheidung
takes-two = Dies braucht eine zweite Entscheidung von jemandem, der Ihre nicht sieht: { $rulings }.
check-and-sign = Prüfen und unterschreiben
sign-this = Diese Entscheidung unterschreiben?
signing-means = Sie steht unter Ihrem Namen im Protokoll und lässt sich nicht löschen. Eine spätere Entscheidung kann sie ändern.
sign = Unterschreiben
text = Text

## Üben

practice = Übung
practice-means = Dieser Container ist längst abgefahren. Nichts, was Sie hier tun, wird aufgeschrieben.
what-would-you-do = Was würden Sie tun?
show-what-was-decided = Zeigen, wie entschieden wurde
you-would = Sie würden: { $ruling }
nobody-decided = Niemand hat entschieden: Der Container fuhr auf anderem Weg ab.
engine-had-proposed = Der Vorschlag der Anlage war: { $tier }.
next-case = Nächster Fall

## Verbund

role = Rolle
does-not-answer = Antwortet nicht
leader = Führt
follower = Folgt
out-of-service = Außer Dienst
term = Amtszeit { $number }
last-heard = Zuletzt gehört
answers-this-page = liefert diese Seite
so-long-ago = vor { $time }
never = nie
log-entries = { $count ->
    [one] Ein Eintrag
   *[other] { $count } Einträge
}
entries-behind = { $count } zurück
root-of-the-log = Wurzel des Protokolls
clock = Uhr
so-much-off = { $time } daneben
not-known = nicht bekannt
runs-lanes = Betreibt Spuren
actors = Aufgaben
devices = Geräte
memory = Speicher
disk = Datenträger
disk-free = frei
all-nodes-work = { $count ->
    [one] Der Knoten arbeitet
   *[other] Alle { $count } Knoten arbeiten
}
some-nodes-work = { $up } von { $count } Knoten arbeiten
node-leads = Knoten { $node } führt.
nobody-leads = Niemand führt.
cluster-version = Verbundversion { $number }.
nodes-side-by-side = Knoten nebeneinander
node-number = Knoten { $node }
put-into-service = In Dienst nehmen
take-out-of-service = Außer Dienst nehmen
make-leader = Führen lassen

## Richtlinien

things-adrift = { $count ->
    [0] Die Richtlinie passt zu dem, was kommt
    [one] Eines weicht von dem ab, woraus die Richtlinie gelernt wurde
   *[other] { $count } Dinge weichen von dem ab, woraus die Richtlinie gelernt wurde
}
drift = Abweichung
chart-declarations = Anmeldungen
chart-held = Angehaltene Container
chart-examined = Container in der Beschau
chart-unseen = Container, die nicht zu durchleuchten waren
chart-hiding = Container, die sich hinter etwas verbergen
drift-means = am Ende des Balkens steht ein Alarm
nothing-watched = Noch wird nichts beobachtet.
policies-how = am Terminal gelernt, erprobt und in Kraft gesetzt: { $command }
name = Name
by = Von
active = gilt
what-it-would-change = Was sie ändern würde
what = Was
containers = Container
how-far = Wie weit
looked-into = Geprüft
way-to-an-alarm = { $percent } Prozent des Wegs zu einem Alarm
checked-and-found = Was geprüft und was gefunden wurde
what-was-found = Was gefunden wurde
begin-anew = Neu beginnen
none-concluded = Noch gibt es zu keinem Container einen Vorschlag
others-with = { $count ->
    [0] Mit { $policy } würde sich nichts ändern
    [one] Mit { $policy } ginge ein Container anders aus
   *[other] Mit { $policy } gingen { $count } Container anders aus
}
judged-by-both = Von den letzten { $count }, nach beiden Richtlinien aus denselben Anzeichen beurteilt.
by-the-active = Nach der geltenden
which-ones = Welche
last-ones-first = die letzten zuerst
then = Dann

## Protokoll

around-it = Darum herum
the-last-ones = Die letzten
entry-or-container = Eintrag oder Container
go = Los
root-over-all = Wurzel über alle { $count } Einträge
keep-the-root = Heben Sie diese Zeile auf: Wer sie hat, kann später beweisen, dass davor nichts geändert wurde. { $command } prüft einen Eintrag.
entry-is = Eintrag { $number }: { $event }
when = Wann
what-it-says = Was er sagt
so-many-bytes = { $count } Bytes
proof = Beweis, dass er im Protokoll steht
so-many-joins = SHA-256, { $count } Verbindungen
leads-to-the-root = Der Eintrag führt zur Wurzel über { $count } Einträge
proof-good = In diesem Browser geprüft: Der Eintrag steht unverändert im Protokoll
proof-bad = Dieser Eintrag führt nicht zur Wurzel. Heben Sie die Datei auf und sagen Sie der Revision Bescheid.
hashes-to-the-root = Prüfsummen vom Eintrag bis zur Wurzel
this-entry = dieser Eintrag
root = Wurzel
check-it-without = Ohne diese Seite prüfen
or-with-a-shell = Oder allein mit einer Shell:
entries-newest-first = Einträge, die neuesten zuerst
entry = Eintrag
time = Uhrzeit

## Anmelden, und wer ich bin

log-in = Anmelden
log-in-at = Anmelden bei { $provider }
nobody-has-to-log-in = Dieser Knoten nimmt Namen, wie sie genannt werden. Niemand muss sich anmelden.
go-on = Weiter
one-login = Dieser Link gilt für eine Anmeldung.
link-or-code = Link oder Code von der Verwaltung
under-your-name = Was Sie entscheiden, steht unter Ihrem Namen im Protokoll.
provider-says = Der Anmeldedienst sagt: { $what }.
everybody = Alle
everybody-means = Ohne Zertifikate darf auf diesem Rechner jeder alles.
your-roles = Ihre Rollen
no-roles = Noch keine. Die Verwaltung vergibt sie: { $command }
terminal = Terminal
all-terminals = alle
your-decisions = Ihre Entscheidungen
only-you-see-this = unter den letzten { $count } Containern; nur Sie sehen dies
seized-afterwards = davon später beschlagnahmt
another-decided-the-same = Jemand anderes entschied ebenso
exercises-judged = Übungen
exercises-right = davon richtig beurteilt
usual-time-to-decide = Übliche Zeit von der Durchleuchtung bis zu Ihrer Entscheidung

## Absagen

refusal-NOT_FOUNDED = Der Verbund ist noch nicht gegründet.
refusal-ALREADY_FOUNDED = Der Verbund ist schon gegründet.
refusal-INVALID_ARGUMENT = Ein Feld hat einen Wert, den es nicht haben darf.
refusal-REQUEST_ID_REUSED = Diese Anfrage gab es schon mit anderem Inhalt.
refusal-REQUEST_EXPIRED = Diese Anfrage ist zu alt.
refusal-UNKNOWN_INSPECTION = Diesen Vorgang gibt es nicht.
refusal-UNKNOWN_CONTAINER = Kein Container mit dieser Nummer ist im Hafen.
refusal-UNKNOWN_LANE = Diese Spur gibt es nicht.
refusal-UNKNOWN_POLICY = Diese Richtlinie gibt es nicht.
refusal-UNKNOWN_NODE = Diesen Knoten gibt es nicht.
refusal-WRONG_STAGE = So, wie es um den Container steht, geht das nicht.
refusal-FENCED = Diese Aufgabe hat inzwischen ein anderer Knoten.
refusal-SEQUENCE_TOO_OLD = Dieser Befehl ist zu alt.
refusal-STALE_PLAN = Inzwischen hat sich etwas geändert.
refusal-LANE_BUSY = Auf der Spur steht schon ein Container.
refusal-LANE_CLOSED = Die Spur ist geschlossen.
refusal-LANE_UNABLE = Die Spur kann nicht messen, was die Richtlinie verlangt.
refusal-WRONG_PASS = Die Messwerte gehören zu einer anderen Durchfahrt.
refusal-READING_REPLAYED = Diese Messwerte gab es schon.
refusal-ALREADY_CONCLUDED = Zu diesem Vorgang gibt es schon einen Vorschlag.
refusal-EVIDENCE_CHANGED = Die Messwerte sind nicht die aufgezeichneten.
refusal-VERDICT_DIFFERS = Nachgerechnet kommt etwas anderes heraus.
refusal-POLICY_CHANGED = Inzwischen gilt eine andere Richtlinie.
refusal-STALE_BOOT = Der Knoten wurde inzwischen neu gestartet.
refusal-STALE_EPOCH = Diese Aufgabe hat inzwischen ein anderer Knoten.
refusal-VERSION_NOT_ACTIVE = Noch kennt nicht jeder Knoten diese Version.
refusal-NOT_RELEASED = Der Container darf nicht abfahren.
refusal-TOO_MANY = Mehr davon darf es nicht geben.
refusal-NODE_ID_USED = Diese Knotennummer gehört einem anderen Datenordner.
refusal-NODE_REMOVED = Der Knoten wurde entfernt und kommt nicht zurück.
refusal-QUORUM_AT_RISK = Ohne diesen Knoten blieben zu wenige Stimmen.
refusal-LOG_AT_RISK = Der übrige Verbund hat noch nicht das ganze Protokoll.
refusal-UNKNOWN_CHART = Diese Abweichung wird nicht beobachtet.
refusal-DRIFT_CHANGED = Inzwischen weicht anderes ab.
refusal-UNKNOWN_MODEL = Dieses Modell gibt es nicht.
refusal-PROGRAM_OUTDATED = Das Programm des Knotens kennt die geltende Version nicht.
refusal-UNKNOWN_ALARM = Diesen Alarm gibt es nicht.
refusal-LAST_ADMINISTRATOR = Danach gäbe es niemanden mehr in der Verwaltung.
refusal-UNKNOWN_LINK = Dieser Link gilt nicht mehr.
refusal-RESERVED = Jemand anderes arbeitet an dem Fall.
refusal-OWN_RULING = Im eigenen Fall entscheidet niemand ein zweites Mal.
refusal-CASE_CHANGED = Der Fall hat sich geändert, seit Sie ihn gesehen haben.
refusal-DRILL_NOT_NOW = Die Übung kann jetzt nicht beginnen oder weitergehen.
refusal-READINGS_AT_RISK = Dabei gingen Messdaten verloren, von denen es keine andere Kopie gibt.
refusal-UNKNOWN_ACCOUNT = Dieses Konto ist keiner Person zugeordnet.
refusal-CONTROL_OUTSTANDING = Eine Sperre oder eine ausstehende Kontrolle verhindert die Freigabe.
refusal-UNKNOWN_RULE = Diese Auswahlregel gibt es nicht.
refusal-UNKNOWN_LIST = Diese Beobachtungsliste gibt es nicht.
refusal-LEGAL_HOLD = Eine Löschsperre verhindert das Löschen.
refusal-NO_LEADER = Gerade führt niemand den Verbund.
refusal-NO_QUORUM = Zu wenige Knoten antworten.
refusal-PERMISSION_DENIED = Das darf Ihre Rolle nicht.
refusal-OVERLOADED = Gerade wartet zu viel.
refusal-OUTCOME_UNKNOWN = Ob es geschehen ist, ist nicht bekannt.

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
