# Deutsche Texte zu den Namen in en/shift.ftl. Dazu kommen Texte zu Kennungen, die die Schnittstelle auf Englisch erklärt:
# `refusal-` zu Ablehnungen, `event-` zu Protokolleinträgen, `alarm-` zu Alarmen.

## Rollen und Protokolleinträge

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
role-food-safety = Lebensmittelüberwachung
role-image-analyst = Bildauswertung
role-police = Polizei
event-founded = Cluster eingerichtet
event-node_up = Knoten erreichbar
event-node_down = Knoten ausgefallen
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
event-announced = Vorgemeldet
event-announced_again = Noch einmal vorgemeldet
event-profiled = Anmeldung bewertet
event-enqueued = An der Reihe für eine Spur
event-assigned = Auf Spur { $about } gerufen
event-pass_started = Auf Spur { $about } gefahren
event-evidence_recorded = Messergebnisse der Detektoren
event-aborted = Durchfahrt abgebrochen
event-concluded = Risikobewertung abgeschlossen
event-drill_began = Übung des Betriebs beginnt
event-drill_marked = Lebenszeichen einer Übung des Betriebs
event-drill_approved = Übung des Betriebs ist genehmigt
event-drill_rules_set = Die Regeln für Übungen des Betriebs ändern sich
event-drill_ended = Übung des Betriebs ist zu Ende
event-second_look_granted = Nachprüfung angeordnet
event-evidence_after_conclusion = Späte Messwerte
event-adjudicated = Entscheidung gefallen
event-reserved = Fall übernommen oder zurückgegeben
event-ruling_sealed = Erste Entscheidung hinterlegt
event-rulings_differ = Zweite Entscheidung weicht ab
event-note_added = Vermerk hinzugefügt
event-note_retracted = Vermerk zurückgezogen
event-reassigned = Fall neu zugewiesen
event-bill_cargo_recorded = Ladung ohne Container zum Konnossement erfasst
event-columns_remembered = Bedeutung von Listenspalten gespeichert
event-installation_stored = Einstellungen der Installation gespeichert
event-certificate_requested = Zertifikat für einen Rechner angefordert
event-office_named = Name der Dienststelle festgelegt
event-manifests_set = Einstellung für Manifeste geändert
event-safety_instruction_set = Strahlenschutzanweisung festgelegt
event-ruled = Zu zweit entschieden
event-ruled_alone = Allein entschieden
event-departed = Hat den Hafen verlassen
event-amended = Vormeldung geändert
event-withdrawn = Vormeldung zurückgenommen
event-disputed = Andere Waren angemeldet
event-left_unreleased = Ohne Freigabe abgefahren
event-arrived = Am Terminal angekommen
event-routing_changed = Anlauf, Häfen oder Konnossemente geändert
event-move_permitted = Umfuhr genehmigt
event-air_measured = Containerluft gemessen
event-nqr_reported = NQR-Prüfung angeordnet oder erfasst
event-scanner_defined = Scanner registriert
event-records_aligned = Datensätze den Lkw zugeordnet
event-checks_changed = Prüfungen der Spur ausstehend oder abgeschlossen
event-call_up_window_set = Aufruffenster geändert
event-lane_calendar_changed = Kalender von Spur { $about } geändert
event-utc_offsets_set = Zeitzone für die Öffnungszeiten erfasst
event-service_standard_set = Längste Wartezeit geändert
event-lane_advised = Empfohlene Spur geändert
event-rescan_ordered = Erneuter Scan angeordnet
event-evidence_completed = Messungen vervollständigt
event-scan_waiver_changed = Verzicht auf Durchleuchtung beantragt, genehmigt oder beendet
event-scan_waived = Auf Durchleuchtung verzichtet
event-scan_waiver_revoked = Verzicht auf Durchleuchtung widerrufen
event-scanner_installed = Scanner einer Spur zugeordnet
event-scanner_removed = Scanner entfernt
event-scan_recorded = Scan erfasst
event-record_received = Datensatz eines Scanners eingegangen
event-scan_detached = Scan einem anderen Container zugeordnet
event-reported = Meldung erfasst
event-standing_permit_set = Dauergenehmigung erteilt oder widerrufen
event-withdrawal_requested = Rücknahme eines Fundes oder einer Liste beantragt
event-cause_withdrawn = Fund oder Liste zurückgenommen
event-cause_removed = Sperre durch zurückgenommenen Fund, Liste oder nicht zugeordneten Scan aufgehoben
event-delivery_confirmed = Zustellung bestätigt oder Gateway stillgelegt
event-permit_cancelled = Umfuhrgenehmigung widerrufen
event-move_started = Terminal mit Umfuhrgenehmigung verlassen
event-collected = Abholer gemeldet
event-visit_closed = Aufenthalt abgeschlossen
event-exit_retracted = Ausfahrt zurückgenommen
event-selection_carried_over = Frühere Auswahl übernommen
event-agency_hold_placed = Behörde hat eine Sperre gesetzt
event-agency_hold_lift_requested = Aufhebung einer Behördensperre beantragt
event-agency_hold_lifted = Behörde hat ihre Sperre aufgehoben
event-agency_hold_applied = Durch eine Behördensperre angehalten
event-agency_hold_removed = Behördensperre gilt nicht mehr
event-related_find = Nach einem Fund im selben Konnossement angehalten
event-node_enrolled = Knoten aufgenommen
event-standby_enrolled = Standby-Knoten aufgenommen
event-node_drained = Knoten gibt seine Aufgaben ab
event-node_zone_set = Zone eines Knotens festgelegt
event-document_stored = Dokument gespeichert
event-copies_set = Anzahl der Kopien festgelegt
event-account_bound = Zuordnung eines Kontos geändert
event-sharing_changed = Weitergabe von Listen geändert
event-share_queried = Partner hat eine Liste abgefragt
event-webhook_changed = Webhook geändert
event-webhooks_advanced = Zustellstand der Webhooks gespeichert
event-node_undrained = Knoten ist wieder im Dienst
event-node_removed = Knoten entfernt
event-restored = Aus einer Sicherung fortgesetzt
event-drift_alarmed = Abweichung bemerkt
event-chart_reset = Abweichung geprüft
event-alarm_raised = Alarm
event-alarm_cleared = Ursache des Alarms behoben
event-alarm_acknowledged = Alarm quittiert
event-alarm_shelved = Alarm zurückgestellt
event-retention_set = Aufbewahrung neu geregelt
event-readings_deleted = Messwerte gelöscht
event-role_granted = Rolle vergeben
event-role_revoked = Rolle entzogen
event-login_link_made = Anmeldelink ausgestellt
event-session_began = Jemand hat sich angemeldet
event-session_used = Sitzung benutzt
event-sessions_ended = Sitzung beendet
event-user_changed = Konto geändert oder benutzt
event-selected = Kontrollen festgelegt
event-rule_added = Auswahlregel angelegt
event-rule_retired = Auswahlregel beendet
event-list_imported = Beobachtungsliste eingelesen
event-list_removed = Beobachtungsliste entfernt
event-scans_ordered = Scans angeordnet
event-hold_placed = Gesperrt
event-approval_requested = Zustimmung einer zweiten Person beantragt
event-approved = Zweite Person hat zugestimmt
event-request_rejected = Antrag abgelehnt
event-image_review_opened = Bild zur Auswertung vorgelegt
event-duty_started = Dienst in der Bildauswertung begonnen
event-duty_ended = Dienst in der Bildauswertung beendet
event-image_allocated = Bild zur Auswertung zugeteilt
event-image_read = Bild ausgewertet
event-image_review_settled = Bildauswertung beendet
event-examination_recorded = Beschau erfasst
event-photo_added = Foto hinzugefügt
event-log_key_set = Signaturschlüssel des Protokolls veröffentlicht
event-log_key_retired = Signaturschlüssel des Protokolls außer Kraft gesetzt
event-draw_key_set = Schlüssel der Zufallsauswahl veröffentlicht
event-personal_data_erased = Personenbezogene Daten gelöscht
event-legal_hold_set = Löschsperre geändert
event-privacy_retention_set = Löschfristen geändert
event-clearance_changed = Freigabestatus geändert
event-device_duty_changed = Gerät von Spur { $about } optional oder verbindlich gemacht, oder Verzicht geändert
event-lane_mode_set = Betriebsart von Spur { $about } geändert
event-observed = Auf einer Beobachtungsspur durchleuchtet
event-policy_proposed = Richtlinie vorgeschlagen
event-policy_approved = Richtlinie genehmigt
event-rollout_started = Einführung begonnen
event-rollout_stopped = Einführung beendet
event-shadow_compared = Mit der Schattenrichtlinie verglichen
event-canary_assessed = Im Probebetrieb bewertet
event-canary_rolled_back = Probebetrieb zurückgenommen
event-fairness_checked = Fairness geprüft
event-rollout_requirements_set = Voraussetzungen der Einführung geändert
event-removal_authorized = Abtransport genehmigt
event-withheld = Vertraulicher Eintrag

## Auswahl, Sperren und Beteiligte

without-scan = Ohne Durchleuchtung
entry-redacted = Teile dieses Eintrags und sein Nachweis sind Zollrollen vorbehalten.

## Um jede Seite herum

to-the-content = Zum Inhalt springen
view-examinations = Beschau
view-targeting = Risikoauswahl
view-vessels = Schiffe
more-views = Mehr
seek = Suchen
seek-what = Container, Verschluss, Firma, Ware
set-name = Ihr Name
views = Ansichten
lanes = Spuren
queue = Fälle
cluster = Cluster
policies = Richtlinien
log = Protokoll
simulated-port = Simulierter Hafen
simulated-port-means = Lastwagen, Waren und Messwerte kommen aus dem Simulator
pause = Aktualisierung anhalten
paused = Aktualisierung angehalten
log-out = Abmelden
answered-by = Von Knoten { $node }
press-for-keys = Tastenkürzel: { $key }
policy-is = Richtlinie { $name }
page-is-old = { "" } · % s alt
see-which = Clusterstatus
nothing-is-released = Freigaben sind ausgesetzt: Dieser Knoten hat kein Quorum.
nodes-are-silent = { $count ->
    [one] Ein Knoten antwortet nicht.
   *[other] { $count } Knoten antworten nicht.
}
others-carry-on = Die anderen Knoten haben übernommen.
node-is-lost = Knoten { $node } antwortet nicht. Diese Seite ist veraltet.
own-node-is-lost = Dieser Knoten antwortet nicht.
continue-on = Weiter auf:
session-ended = Ihre Sitzung ist beendet. Melden Sie sich neu an, bevor Sie etwas absenden.
drill-under-way = Eine Übung des Betriebs läuft: { $name }, geleitet von { $who }.
drill-means = Knoten können absichtlich ausfallen. Ihre Entscheidungen gelten wie immer.
for-so-long = seit { $time }
not-now = Seite nicht verfügbar
try-again = Noch einmal versuchen
not-found = Nicht gefunden
not-done = Nicht ausgeführt
not-confirmed = Nicht bestätigt
not-confirmed-means = Die Anfrage wurde nicht rechtzeitig bestätigt, kann aber wirksam sein. Prüfen Sie das, bevor Sie sie wiederholen.
reason = Grund

## Tasten

keys = Tastenkürzel
all-keys = alle Tastenkürzel
key-move = nächster, voriger Fall
key-open = Fall öffnen
key-take = Fall übernehmen
key-next = nächsten Fall übernehmen
key-rule = freigeben, Beschau anordnen, beschlagnahmen; gesendet wird erst mit der Unterschrift
key-go = zu den Fällen; g e Beschau, g t Risikoauswahl, g l Spuren, g a Alarme, g c Cluster
key-pause = Aktualisierung anhalten
key-help = diese Liste
letters-off = Einzeltasten ausschalten
letters-on = Einzeltasten einschalten
close = Schließen

## Alarme

alarms = Alarme
how-many-alarms = { $count ->
    [0] Keine Alarme
    [one] Ein Alarm
   *[other] { $count } Alarme
}
since = Seit
more-alarms = { $count } weitere
node-recovered = Knoten { $node } ist wieder erreichbar.
alarm-is-resolved = Behoben: { $cause }
remedy-recovered = Quittieren Sie den Alarm, um ihn zu schließen.
remedy-radiation = Befolgen Sie die Strahlenschutzanweisung des Hafens.
port-instruction = Strahlenschutzanweisung
port-instruction-none = Der Hafen hat keine festgelegt. Das können die Abfertigungsleitung und die Verwaltung.
port-instruction-hint = Erscheint bei jedem Strahlungsalarm. Sie bleibt im Protokoll; nennen Sie Funktionen, keine Personen.
port-instruction-save = Anweisung speichern
has-seen-to-it = Quittiert von { $who }: { $reason }
what-was-done = Maßnahme oder Grund der Zurückstellung
acknowledge = Quittieren
shelve = 8 h zurückstellen
remedy-exit = Halten Sie den Container an, falls das noch geht, und vermerken Sie die Maßnahme.
remedy-late = Prüfen Sie den Fall sofort und lassen Sie den Container suchen oder zurückholen, wenn der Verdacht bleibt.
remedy-manifest = Fordern Sie die fehlenden Manifeste bei Beförderer oder Anmelder an, oder sperren Sie die Container, damit sie durchleuchtet werden.
remedy-storage = Entscheiden Sie diese Fälle oder leiten Sie das Verfahren für Waren nach Ablauf der Verwahrungsfrist ein.
remedy-transit = Fragen Sie am Ziel nach dem Container und lassen Sie ihn suchen, wenn er nicht dort ist.
remedy-collector = Klären Sie mit dem Terminal, ob die Abholung berechtigt war, und lassen Sie den Container sonst anhalten.
remedy-scan = Sehen Sie sich den Scan an und sperren Sie den Container, wenn es nicht warten kann.
remedy-scanner = Prüfen Sie den Scanner, seinen Ordner und sein Gateway.
remedy-image-review = { $about ->
    [arbitration] Lassen Sie die Leitung entscheiden.
    [expired] Sehen Sie das Bild im Vorgang an.
    [lowered] Prüfen Sie, ob das beabsichtigt war.
   *[other] Setzen Sie eine weitere Person in der Bildauswertung ein.
}
remedy-record = Öffnen Sie den Fall und lassen Sie den Container erneut scannen oder den Export des Scanners korrigieren.
remedy-refused = Lassen Sie das Dokument berichtigen und erneut senden, und prüfen Sie die genannten Container.
remedy-undelivered = Rufen Sie das Terminal an, damit es die Container sperrt, und lassen Sie sein EDI-Gateway prüfen.
remedy-selection = Lassen Sie den führenden Knoten und die Beobachtungslisten prüfen. Wartende Container werden bis dahin nicht freigegeben.
remedy-drift = Lassen Sie den Detektor prüfen oder die Richtlinie neu trainieren.
remedy-node = Starten Sie den Knoten neu oder ersetzen Sie ihn.
remedy-clock = Synchronisieren Sie die Uhr des Knotens.
remedy-store = Lassen Sie den Betrieb die Abhilfe aus dem Clusterstatus ausführen.
remedy-disk = Geben Sie Speicherplatz frei.
remedy-lane = Prüfen Sie den Knoten, der die Spur betreiben soll.
remedy-lost = Den Betrieb bitten, sie aus einer Sicherung oder von der Platte eines entfernten Knotens einzulesen.
remedy-archive = Den Betrieb bitten, das Archiv zu prüfen, bevor die Platten voll sind.
remedy-security = Die IT-Sicherheit verständigen. Die einzelnen Ereignisse stehen im Protokoll der Knoten.
remedy-alone = Lassen Sie die Entscheidung von einer anderen Person prüfen.
alarm-node = Knoten { $about } antwortet nicht.
remedy-partner = Prüfen Sie die Verbindung zur Partnerbehörde und deren Kontingent. Neue Container warten, bis sie antwortet.
remedy-list = Lesen Sie eine aktuelle Fassung der Beobachtungsliste ein.
remedy-webhook = Verständigen Sie den Betreiber des empfangenden Systems. Es erfährt bis dahin nichts von neuen Sperren und Freigaben.
remedy-witness = Benachrichtigen Sie die Revision. Die Kontrolle läuft weiter, aber dieser Zeuge schützt keine neuen Protokolleinträge.
alarm-witness = Der Zeuge { $about } zeichnet das Protokoll nicht gegen.
remedy-certificate = Die Administration bitten, das Zertifikat vor diesem Tag zu erneuern.
remedy-split = Sofort die Administration anrufen: Einer der beiden Cluster muss angehalten werden.
remedy-revocation = Den Betrieb bitten, die aktuelle Sperrliste der CA auf diesem Knoten zu installieren.
remedy-settings = Den Betrieb bitten, die Einstellungen auf diesem Rechner zu korrigieren.
remedy-algorithm = Prüfen Sie den Modellserver. Container, die seinen Algorithmus benötigen, werden bis dahin angehalten.
remedy-second-person = Lassen Sie eine zweite Person prüfen, ob das beabsichtigt war.
remedy-fairness = Lassen Sie die Ursache im Fairness-Bericht analysieren.
alarm-revocation = Knoten { $about } hat eine Zertifikatssperrliste abgelehnt.
alarm-algorithm = Knoten { $about } kann einen externen Algorithmus nicht verwenden.
alarm-observe = Spur { $about } beobachtet nur und hält keinen Container an.
remedy-draw = Lassen Sie eine zweite Person prüfen, warum sich die Auswahl geändert hat.
alarm-radiation = Strahlungsalarm bei { $about }.
alarm-exit = { $about } hat den Hafen ohne Freigabe verlassen.
alarm-late = Zu { $about } gibt es nach der Abfahrt einen Fund, einen Listentreffer oder widersprüchliche Unterlagen.
alarm-manifest = Für { $about } ist die Frist für das Manifest abgelaufen.
alarm-storage = Für { $about } ist die Verwahrungsfrist abgelaufen.
alarm-transit = { $about } ist nach einer Umfuhr nicht rechtzeitig angekommen.
alarm-collector = Der Abholer von { $about } ist auffällig oder konnte nicht geprüft werden.
alarm-scan = { $about } hat einen auffälligen Scan und wartet noch auf sein Manifest oder eine Spur.
alarm-scanner = { $about } liefert keine Scans.
alarm-image-review = { $about ->
    [unstaffed] Bilder warten, und niemand hat Dienst in der Bildauswertung.
    [second-reader] Bilder warten auf eine Zweitauswertung durch eine andere Person.
    [arbitration] Widersprüchliche Bildauswertungen warten auf einen Stichentscheid.
    [expired] Eine Bildauswertung ist ohne Ergebnis verfallen.
    [lowered] Die neue Richtlinie lässt weniger Bilder auswerten.
   *[overdue] Bilder warten zu lange auf ihre Auswertung.
}
alarm-record = Ein Datensatz von { $about } ist nicht vollständig lesbar.
alarm-refused = Ein Dokument für { $about } wurde ganz oder teilweise abgelehnt.
alarm-undelivered = Sperren oder widerrufene Freigaben haben { $about } nicht erreicht.
alarm-selection = Container warten zu lange auf ihre Auswahl.
alarm-drift = { $about } weicht von den Trainingsdaten der Richtlinie ab.
alarm-clock = Die Uhr von Knoten { $about } geht falsch.
alarm-store = Ein Datenspeicher ist beschädigt oder voll (Knoten { $about }).
alarm-disk = Der Datenträger von Knoten { $about } ist fast voll.
alarm-lane = Die offene Spur { $about } betreibt kein Knoten.
alarm-alone = Über { $about } hat eine Person allein entschieden; nötig sind zwei.
alarm-partner = Container werden nicht mit der Liste des Partners { $about } abgeglichen.
alarm-list = Die Beobachtungsliste { $about } ist veraltet oder nicht lesbar.
alarm-draw = Der Schlüssel der Zufallsauswahl wurde ersetzt, oder es wird weniger kontrolliert.

## Spuren

lane = Spur
state = Status
container = Container
detectors = Detektoren
detectors-in-order = Detektoren von der Einfahrt zur Ausfahrt
next = Danach
last-hour = Letzte Stunde
change = Ändern
wait-for-a-lane = Warten auf Durchleuchtung
longest-wait = Längste Wartezeit
usual-wait = Übliche Wartezeit, letzte Stunde
scanned-last-hour = Durchleuchtet in der letzten Stunde
of-planned = von { $count } geplanten
wait-for-an-officer = Warten auf Entscheidung
no-lane-yet = Noch keine Spur
define-a-lane = Legen Sie eine Spur fest
define-a-lane-how = Nennen Sie ihre Detektoren und von jedem den öffentlichen Schlüssel.
announce-the-first = Senden Sie die erste Vormeldung
announce-the-first-how = Aus einer Zollanmeldung, oder schließen Sie das System des Terminals an.
no-node-runs-it = Offline
scanning = Wird durchleuchtet
closed = Geschlossen
free = Frei
on-node = Knoten { $node }
longer-than-usual = { $time }, sonst { $usual }
of-about = { $time } von etwa { $usual }
says-why = { $who }: { $reason }
takes-what-stands-there = Durchfahrt ohne Aufruf
of = von { $count }
all-fine = Alles in Ordnung
missing = Nicht verbunden: { $devices }
drifts = Drift: { $devices }
scanner-gateway-silent = Kein Kontakt zum Gateway von { $scanner }
scanner-folder-unreadable = Ordner von { $scanner } nicht lesbar
scanner-faulty = { $scanner } hat eine Störung oder eine falsche Uhrzeit
scanner-quiet = Keine aktuellen Aufnahmen von { $scanner }
lane-mode = Modus
lane-observe = Spur { $lane } nur beobachten lassen
lane-observe-means = Die Spur zeichnet dann auf und gibt Empfehlungen, hält aber keinen Container an. Das löst einen Alarm aus, den eine andere Person quittieren muss.
lane-observes = Nur Beobachtung
lane-observes-means = Diese Spur zeichnet auf und gibt Empfehlungen, hält aber keinen Container an
lane-not-ready = Nicht bereit
lane-controller = Spursteuerung
close-lane = Schließen
close-lane-number = Spur { $lane } schließen
open-lane = Öffnen
open-lane-number = Spur { $lane } öffnen
closing-means = Eine laufende Durchleuchtung wird noch abgeschlossen.
closing-means-for-scanners = Ihre Scanner lösen keinen Alarm aus, wenn sie nichts liefern. Gelieferte Aufnahmen werden weiter erfasst.
scanning-so-far = Wird durchleuchtet, { $percent } Prozent der üblichen Zeit
nothing-on-the-lane = Die Spur ist leer

## Fälle

cases-wait = { $count ->
    [0] Keine offenen Fälle
    [one] Ein offener Fall
   *[other] { $count } offene Fälle
}
so-many-late = { $count } überfällig
decide-by-means = Fällig eine Stunde nach der Durchleuchtung oder zwei Stunden vor der Abfahrt
cases-in-order = Fälle, die dringendsten zuerst
decide-in = Frist
because = Begründung
officer = Bearbeitung
more-due-later = Und { $count } weitere, die später an der Reihe sind.
in-exam = Zur Beschau
late-by = { $time } überfällig
you = Sie
someone-other-than = Von { $officers } entschieden; weitere Person nötig
take = Übernehmen
take-container = { $container } übernehmen
queue-all = Alle
queue-mine = Meine
queue-approvals = Warten auf meine Bestätigung
queue-overdue = Überfällig
queue-any-vessel = Alle Schiffe
queue-any-reason = Alle Gründe
queue-filter = Filtern
queue-no-match = Kein Fall passt zu diesen Filtern.
queue-no-name = Geben Sie zuerst oben rechts Ihren Namen an
queue-coming = Container auf dem Weg durch die Kontrolle: { $count }. Angehaltene erscheinen hier von selbst. Verfolgen Sie sie unter { $lanes }.
nothing-waits = Keine offenen Fälle.
practise = An einem abgeschlossenen Fall üben
open-the-case = Fall öffnen
queue-radiation = Strahlung
take-next = Nächsten Fall übernehmen
no-next-case = Kein weiterer Fall wartet auf Ihre Entscheidung.
give-back = Zurückgeben
reassign = Neu zuweisen
reassign-to = Person
reassign-empty = Niemand: zurück in die Liste
reassign-known = Ohne Anmeldung stehen hier die Namen, die an einem offenen Fall gearbeitet haben.
reassign-unlisted = Die Personen konnten nicht aufgelistet werden. Laden Sie die Seite neu.
reassign-case = Fall zuweisen
who-takes-it = Geben Sie Ihren Namen ein
who-takes-it-why = Dieser Knoten hat keine Anmeldung. Fälle werden unter diesem Namen reserviert und unterschrieben.
name-format = Verwenden Sie einen Namen mit 1 bis 64 Zeichen, etwa Ana Silva
name-is-fixed = Ihr Name stammt aus Ihrer Anmeldung. Melden Sie sich ab, um ihn zu wechseln
change-officer = Als andere Person fortfahren

## Entscheiden

decided-to = { $who } entschied: { $ruling }. { $reason }
waits-for-another-officer = Eine zweite Entscheidung steht aus
waits-for-an-officer = Eine Entscheidung steht aus
awaiting-examination = Beschau steht aus
your-decision = Ihre Entscheidung
your-decision-as-second = Ihre Entscheidung als zweite Person
your-decision-settles-it = Ihre Entscheidung gibt den Ausschlag
nothing-to-decide = Keine Entscheidung nötig
yours-for = noch { $time } für Sie reserviert
first-has-decided = { $who } hat entschieden. Die Entscheidung bleibt bis zur zweiten verborgen.
two-differ = Zwei Entscheidungen weichen voneinander ab. Eine dritte Person entscheidet, oder eine der beiden gibt nach.
not-second-on-own-case = Sie haben entschieden. Ihre eigene Entscheidung können Sie nicht bestätigen.
decide-otherwise = Entscheidung ändern oder im Notfall allein entscheiden
works-on-it = Noch { $time } von { $who } reserviert.
role-does-not-decide = Ihre Rolle darf diesen Fall nicht entscheiden.
exercise-had = Tatsächlicher Inhalt: { $truth }
exercise-had-nothing = Darin war nichts versteckt.
exercise-truth-unknown = Der tatsächliche Inhalt ist nicht erfasst.
your-name = Ihr Name
choose-one = Bitte wählen
in-your-words = Bemerkungen
remarks-optional = Bemerkungen (freiwillig)
remarks-required = Bemerkungen (erforderlich)
reason-keys = danach den ersten bis neunten Grund wählen; zweimal Enter unterschreibt
reason-true-match = Listentreffer bestätigt
reason-goods = Durch die angemeldeten Waren erklärt
reason-papers = Durch Dokumente oder Verschluss erklärt
reason-false-alarm = Fehlalarm eines Detektors
reason-not-cleared = Verdacht nicht ausgeräumt
reason-found = Verbotene Waren gefunden
reason-other = Sonstiges, siehe Bemerkungen
reason-nothing-found = Beschau ohne Fund
reason-intelligence = Erkenntnisse oder Hinweis
reason-misdeclared = Nicht oder falsch angemeldete Waren
reason-unconfirmed = Hinweis nicht bestätigt
reason-in-error = Irrtümlich beschlagnahmt
reason-order = Gerichtliche oder zollamtliche Anordnung
action-refer = Beschau anordnen
action-scan = Durchleuchtung anordnen
action-lift-hold = Sperre aufheben
action-place-hold = Sperre setzen
effect-place-hold = Der Container kann erst freigegeben werden, wenn zwei Personen die Sperre aufheben.
action-waive = Auf Kontrolle verzichten
action-reverse = Beschlagnahme aufheben
action-removal = Abtransport genehmigen
action-emergency-release = Notfallfreigabe
effect-release = Der Container darf abfahren. Bis zur Abfahrt kann er erneut festgehalten werden.
effect-emergency-release = Der Container darf allein auf Ihre Entscheidung hin abfahren. Das löst einen Alarm aus, den eine andere Person quittieren muss.
effect-first = Noch geschieht nichts: Eine zweite Person muss ebenso entscheiden. Dann gilt: { $effect }
effect-second = Hat die erste Person anders entschieden, entscheidet eine dritte. Stimmen Sie überein, gilt: { $effect }
effect-hold = Der Container bleibt, bis er freigegeben oder beschlagnahmt wird.
effect-seize = Der Container wird beschlagnahmt. Nur zwei Personen gemeinsam können das aufheben.
effect-refer = Eine Freigabe ist erst möglich, wenn die Beschau erfasst ist oder zwei Personen darauf verzichten.
effect-scan = Eine Freigabe ist erst möglich, wenn er durchleuchtet ist oder zwei Personen darauf verzichten.
effect-approval = Das gilt, sobald zwei Personen unterschrieben haben.
effect-reverse = Das gilt, sobald zwei Personen unterschrieben haben. Ist der Container noch im Hafen, bleibt er festgehalten.
effect-removal = Der beschlagnahmte Container darf den Hafen ohne Alarm verlassen. Die Beschlagnahme bleibt bestehen.
release-needs-examination = Vor einer Freigabe muss die Beschau erfasst oder auf sie verzichtet werden.
release-needs-lifting = Vor einer Freigabe müssen zwei Personen die Sperre aufheben.
release-needs-agency = Vor einer Freigabe muss jede Behörde ihre Sperre auf Container oder Konnossement aufheben.
release-needs-reading = Vor einer Freigabe muss das Bild ausgewertet werden.
release-needs-dismissal = Vor einer Freigabe müssen zwei Personen den Listentreffer verwerfen.
release-needs-manifest = Vor einer Freigabe muss das Manifest vorliegen.
release-takes-two = Nach einem Fund, Strahlungsalarm oder NQR-Alarm und vor einer angeordneten NQR-Prüfung sind für die Freigabe zwei Personen nötig.
to-the-examination = Beschau erfassen
further-actions = Weitere Maßnahmen
two-officers = zu zweit
you-approve = zustimmen
approval-is-pending = { $who } bittet um Zustimmung einer zweiten Person: { $action }. { $reason }
signed-done = Unterschrieben und protokolliert.
signed-awaits = Unterschrieben. Es gilt, sobald eine weitere Person zustimmt.
signed-held = Der Container ist festgehalten, aber die Beschauanordnung wurde nicht bestätigt. Steht sie noch unter „Weitere Maßnahmen“, unterschreiben Sie sie erneut.
choose-a-decision = Wählen Sie eine Entscheidung.
reason-is-missing = Geben Sie eine Bemerkung ein. Bei „Sonstiges“ und im Notfall ist sie erforderlich.
reason-does-not-fit = Dieser Grund passt nicht zur Entscheidung „{ $decision }“. Wählen Sie einen anderen.
reason-contradicts-release = „{ $reason }“ ist ein Grund, einen Container anzuhalten oder zu beschlagnahmen. Tun Sie das, oder begründen Sie, warum er abfahren darf.
reason-contradicts-stop = „{ $reason }“ ist ein Grund für eine Freigabe. Geben Sie den Container frei, oder begründen Sie, warum er bleiben muss.
reason-contradicts-find = „{ $reason }“ widerspricht dem erfassten Fund. War der Fund falsch, berichtigen Sie zuerst das Ergebnis der Beschau. Begründen Sie sonst, warum der Container trotzdem abfahren darf.
reason-is-too-long = Kürzen Sie die Bemerkung um { $count } Zeichen oder schreiben Sie Einzelheiten in einen Vermerk.
emergency-does-not-apply = Die Notfallregel gilt nicht für „{ $decision }“. Entfernen Sie das Häkchen.
emergency = Notfall
emergency-means = Notfall: allein entscheiden. Das löst einen Alarm aus.
emergency-overrides = Eine Notfallfreigabe übergeht: { $entries }.
without-second = ohne zweite Entscheidung
takes-two = Eine zweite Person muss ebenso entscheiden.
check-and-sign = Prüfen und unterschreiben
sign-this = Diese Entscheidung unterschreiben?
signing-means = Ihre Entscheidung wird unter Ihrem Namen protokolliert und lässt sich nicht löschen.
signing-while-observing = Auf einer Spur, die nur beobachtet, entscheidet das bisherige Verfahren über den Container. Geben Sie diese Entscheidung auch dorthin weiter.
sign = Unterschreiben

## Cluster

role = Rolle
does-not-answer = Antwortet nicht
leader = Leader
follower = Follower
standby = Standby
out-of-service = Außer Dienst
term = Term { $number }
last-heard = Letztes Lebenszeichen
answers-this-page = liefert diese Seite
so-long-ago = vor { $time }
never = nie
log-entries = { $count ->
    [one] Ein Eintrag
   *[other] { $count } Einträge
}
entries-behind = { $count } zurück
root-of-the-log = Wurzel-Hash
clock = Uhrabweichung
so-much-off = { $time }
not-known = unbekannt
runs-lanes = Spuren
actors = Aufgaben
devices = Geräte
memory = Speicher
disk = Datenträger
disk-free = frei
all-nodes-work = { $count ->
    [one] Der Knoten läuft
   *[other] Alle { $count } Knoten laufen
}
some-nodes-work = { $up } von { $count } Knoten laufen
node-leads = Knoten { $node } ist Leader.
nobody-leads = Es gibt keinen Leader.
cluster-version = Clusterversion { $number }.
nodes-side-by-side = Knoten nebeneinander
node-number = Knoten { $node }
put-into-service = In Dienst nehmen
take-out-of-service = Außer Dienst nehmen
make-leader = Zum Leader machen

## Richtlinien

things-adrift = { $count ->
    [0] Keine Drift erkannt
    [one] Ein Driftalarm
   *[other] { $count } Driftalarme
}
drift = Drift gegenüber den Trainingsdaten
drift-not-monitored = Drift wird nicht überwacht
drift-not-measured = Drift ist noch nicht gemessen
drift-means = ein voller Balken löst einen Alarm aus
nothing-watched = Noch keine Driftstatistik.
name = Name
by = Von
active = aktiv
what-it-would-change = Mit der aktiven Richtlinie vergleichen
what = Gegenstand
containers = Container
how-far = Stand
looked-into = Maßnahme
way-to-an-alarm = { $percent } % der Alarmschwelle
checked-and-found = Was geprüft und was gefunden wurde
what-was-found = Ergebnis der Prüfung
begin-anew = Zurücksetzen
none-concluded = Noch wurde kein Container bewertet
others-with = { $count ->
    [0] Mit { $policy } würde sich nichts ändern
    [one] Mit { $policy } ginge ein Container anders aus
   *[other] Mit { $policy } gingen { $count } Container anders aus
}
judged-by-both = Die letzten { $count } Container, nach beiden Richtlinien mit denselben Messergebnissen bewertet.
by-the-active = Aktive Richtlinie
which-ones = Geänderte Ergebnisse
last-ones-first = neueste zuerst
then = Diese Richtlinie

## Protokoll

around-it = Benachbarte Einträge
the-last-ones = Neueste Einträge
entry-or-container = Eintrag oder Container
go = Los
root-over-all = Wurzel-Hash aller { $count } Einträge
keep-the-root = Dieser Hash ist nicht signiert. Um spätere Änderungen zu erkennen, bewahren Sie einen signierten Checkpoint außerhalb des Hafens auf: { $command }
entry-is = Eintrag { $number }: { $event }
when = Wann
what-it-says = Inhalt
so-many-bytes = { $count } Bytes
proof = Inklusionsnachweis
so-many-joins = SHA-256, { $count } Schritte
leads-to-the-root = Pfad zum Wurzel-Hash von { $count } Einträgen
proof-good = Der Eintrag passt zum Wurzel-Hash, den dieser Knoten meldet
proof-needs-trust = Eintrag, Nachweis und Wurzel stammen alle von diesem Knoten. Sie belegen daher nicht, dass das Protokoll nie umgeschrieben wurde. Prüfen Sie einen signierten Beleg mit einem Schlüssel, den Sie früher oder auf anderem Weg erhalten haben:
proof-bad = Dieser Eintrag führt nicht zur Wurzel. Heben Sie die Datei auf und sagen Sie der Revision Bescheid.
hashes-to-the-root = Prüfsummen vom Eintrag bis zur Wurzel
this-entry = dieser Eintrag
root = Wurzel
check-it-without = Offline prüfen
or-with-a-shell = Eine Shell kann die Wurzel der heruntergeladenen Datei berechnen. Vergleichen Sie sie mit einer vertrauenswürdigen Wurzel derselben Größe:
entries-newest-first = Einträge, die neuesten zuerst
entry = Eintrag
time = Uhrzeit

## Anmelden, und wer ich bin

log-in = Anmelden
log-in-at = Anmelden bei { $provider }
nobody-has-to-log-in = Dieser Knoten verlangt keine Anmeldung.
go-on = Weiter
one-login = Dieser Link gilt für eine Anmeldung.
link-or-code = Link oder Code von der Verwaltung
under-your-name = Ihre Entscheidungen werden unter Ihrem Namen protokolliert.
provider-says = Der Anmeldedienst sagt: { $what }.
everybody-means = Die Anmeldung ist ausgeschaltet: Auf diesem Rechner darf jeder alles, unter dem hier eingegebenen Namen.
your-roles = Ihre Rollen
no-roles = Noch keine. Die Verwaltung vergibt sie: { $command }
terminal = Terminal
all-terminals = alle
your-decisions = Ihre Entscheidungen
only-you-see-this = unter den letzten { $count } Containern; nur Sie sehen dies
seized-afterwards = davon später beschlagnahmt
another-decided-the-same = Von einer anderen Person bestätigt
exercises-judged = Übungen
exercises-right = davon richtig beurteilt
usual-time-to-decide = Median der Zeit von der Durchleuchtung bis zu Ihrer Entscheidung

## Absagen

refusal-NOT_FOUNDED = Der Cluster ist noch nicht eingerichtet.
refusal-ALREADY_FOUNDED = Der Cluster ist schon eingerichtet.
refusal-INVALID_ARGUMENT = Ein Feld hat einen Wert, den es nicht haben darf.
refusal-REQUEST_ID_REUSED = Diese Anfrage gab es schon mit anderem Inhalt.
refusal-REQUEST_EXPIRED = Diese Anfrage ist zu alt.
refusal-UNKNOWN_INSPECTION = Diesen Vorgang gibt es nicht.
refusal-UNKNOWN_CONTAINER = Kein Container mit dieser Nummer ist im Hafen.
refusal-UNKNOWN_SCANNER = Diesen Scanner gibt es nicht.
refusal-UNKNOWN_JOB = Diesen Auftrag oder seinen Bericht gibt es nicht.
refusal-JOB_CONFLICT = Ein solcher Auftrag ist noch offen, oder dieser Auftrag ist schon beendet.
refusal-INSTALLATION_CHANGED = Die Installation wurde inzwischen geändert.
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
refusal-ALREADY_CONCLUDED = Zu diesem Vorgang gibt es schon eine Empfehlung.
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
refusal-LOG_AT_RISK = Der übrige Cluster hat noch nicht das ganze Protokoll.
refusal-UNKNOWN_CHART = Diese Abweichung wird nicht beobachtet.
refusal-DRIFT_CHANGED = Inzwischen weicht anderes ab.
refusal-UNKNOWN_MODEL = Dieses Modell gibt es nicht.
refusal-PROGRAM_OUTDATED = Das Programm des Knotens kennt die geltende Version nicht.
refusal-UNKNOWN_ALARM = Diesen Alarm gibt es nicht.
refusal-LAST_ADMINISTRATOR = Danach gäbe es niemanden mehr in der Verwaltung.
refusal-UNKNOWN_LINK = Dieser Link gilt nicht mehr.
refusal-UNKNOWN_USER = Dieses Konto gibt es nicht.
refusal-USER_EXISTS = Ein Konto mit diesem Namen gibt es schon.
refusal-CODE_REFUSED = Der Code stimmt nicht. Geben Sie den aktuellen Code ein und prüfen Sie die Uhrzeit.
refusal-NOT_CONFIRMABLE = Sie können dieses Konto jetzt nicht bestätigen.
refusal-LOGIN_REFUSED = Die Anmeldung wurde abgelehnt. Prüfen Sie Ihre Angaben; jeder Code gilt nur einmal.
refusal-LOGIN_THROTTLED = Zu viele Fehlversuche. Warten Sie, oder verwenden Sie einen Wiederherstellungscode.
refusal-WEAK_PASSWORD = Das Passwort braucht 8 bis 256 Zeichen und darf nicht leicht zu erraten sein.
refusal-RESERVED = Jemand anderes arbeitet an dem Fall.
refusal-OWN_RULING = Im eigenen Fall entscheidet niemand ein zweites Mal.
refusal-OTHER_AGENCY = Diese Sperre gehört einer anderen Behörde.
refusal-CASE_CHANGED = Der Fall hat sich geändert, seit Sie ihn gesehen haben.
refusal-DRILL_NOT_NOW = Die Übung kann jetzt nicht beginnen oder weitergehen.
refusal-READINGS_AT_RISK = Dabei gingen Messdaten verloren, von denen es keine andere Kopie gibt.
refusal-UNKNOWN_ACCOUNT = Dieses Konto ist keiner Person zugeordnet.
refusal-CONTROL_OUTSTANDING = Eine Sperre oder eine ausstehende Kontrolle verhindert die Freigabe.
refusal-UNKNOWN_RULE = Diese Auswahlregel gibt es nicht.
refusal-UNKNOWN_LIST = Diese Beobachtungsliste gibt es nicht.
refusal-UNKNOWN_WEBHOOK = Diesen Webhook gibt es nicht.
refusal-DESTINATION_NOT_ALLOWED = Die URL steht nicht auf der Liste der erlaubten Webhook-Ziele.
refusal-LEGAL_HOLD = Eine Löschsperre verhindert das Löschen.
refusal-NO_LEADER = Gerade führt niemand den Cluster.
refusal-NO_QUORUM = Zu wenige Knoten antworten.
refusal-PERMISSION_DENIED = Das darf Ihre Rolle nicht.
refusal-OVERLOADED = Gerade wartet zu viel.
refusal-OUTCOME_UNKNOWN = Ob es geschehen ist, ist nicht bekannt.
refusal-ROLLOUT_RUNNING = Eine andere Richtlinie läuft bereits im Schatten- oder Probebetrieb.
refusal-QUOTA_SPENT = Das Tageskontingent der geteilten Beobachtungsliste ist aufgebraucht.
refusal-CHECKPOINT_UNMET = Die Richtlinie hat einen vorgeschriebenen Prüfpunkt noch nicht bestanden.
