# Deutsche Texte zu den Namen in en/shift.ftl. Dazu kommen Texte zu Kennungen, die die Schnittstelle auf Englisch erklärt:
# `refusal-` zu Ablehnungen, `event-` zu Protokolleinträgen, `alarm-` zu Alarmen.

## Die Wörter des Hafens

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

without-scan = Ohne Durchleuchtung
entry-redacted = Teile dieses Eintrags und sein Nachweis sind Zollrollen vorbehalten.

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
reason = Grund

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
because = Begründung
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

## Entscheiden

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
