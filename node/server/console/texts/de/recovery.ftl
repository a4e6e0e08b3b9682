
## Die Sperre nach einer Wiederherstellung

recovery-title = Wiederherstellung
recovery-banner = Freigaben sind gesperrt.
recovery-banner-means = Der Cluster wurde wiederhergestellt. Kein Container darf abfahren, bis zwei Personen bestätigen.
recovery-link = Mögliche Verluste prüfen
recovery-never = Dieser Cluster war noch nie nach einer Wiederherstellung gesperrt.
recovery-restored = Wiederhergestellt ist alles bis { $until }. Spätere Sperren, Entscheidungen und Dokumente können fehlen. Gleichen Sie auch mit dem Zollsystem ab: Diese Liste kann nicht vollständig sein.
recovery-ended = Die Wiederherstellung ist bestätigt, Freigaben laufen wieder.
recovery-open = Offen ({ $count })
recovery-none-open = Kein Eintrag ist offen.
recovery-settled = Erledigt ({ $count })
recovery-bill = Konnossement { $number }
recovery-gateway = Terminal { $terminal }
recovery-scanner = Scanner { $name }
recovery-scanner-means = Warten Sie darauf, bevor Sie Sperren setzen. Hat der Scanner kein Gateway oder eines der Version 0.5.0, prüfen Sie, ob seine Scans wieder da sind, und akzeptieren Sie den Eintrag.
recovery-accept-exits = Alle { $count } nach der Sicherung ausgefahrenen Container erledigen. Jeder mit erfasstem Verdacht erhält einen eigenen Alarm.
recovery-accept-verdicts = Alle { $count } offenen Einträge zu Bildern akzeptieren. Sperren Sie zuvor die Container, die jemand angehalten hatte.
recovery-change = Zu wiederholende Änderung
recovery-source = Gemeldet von { $who }
recovery-resolved = Erledigt
recovery-accepted = Akzeptiert
recovery-would-leave = Wird nach der Bestätigung freigegeben
recovery-unknown = Kein offener Aufenthalt
recovery-accept = Eintrag { $number } akzeptieren: nichts weiter zu tun
recovery-hold = Erneut sperren
recovery-holds-title = 1. Sperren erneut setzen
recovery-holds-means = Sperrt alle zuvor angehaltenen Container und Konnossemente, auch noch nicht angemeldete. Aufheben lässt sich eine Sperre nur zu zweit. Beschlagnahmen erfassen Sie erneut im Fall.
recovery-hold-all = { $count ->
    [one] 1 Sperre setzen
   *[other] { $count } Sperren setzen
}
recovery-no-holds = Es fehlt keine Sperre.
recovery-held = Die Sperren gelten.
recovery-confirm-title = 2. Bestätigen ({ $count } von 2)
recovery-confirm-means = Beide Personen müssen jeden noch offenen Eintrag akzeptieren. Die zweite Bestätigung gibt alle unbeanstandeten Container sofort frei.
recovery-reason = Was Sie geprüft haben (bleibt im Protokoll; keine Namen nennen)
recovery-confirm = Bestätigen
recovery-confirm-second = Bestätigen und Freigaben fortsetzen
recovery-confirmed = Ihre Bestätigung ist erfasst.
recovery-reject = Erste Bestätigung ablehnen
recovery-awaits-second = Eine zweite Person muss bestätigen.
recovery-entries-open = Es sind noch Einträge offen. Setzen Sie die Sperren erneut oder akzeptieren Sie jeden Eintrag.
recovery-bad-entry = „{ $text }“ ist keine Eintragsnummer. Laden Sie die Seite neu.
remedy-recovery = Die Liste der Wiederherstellung prüfen und verlorene Sperren neu setzen.
status-frozen = Freigabe ausgesetzt
stage-frozen = wartet auf das Ende der Freigabesperre
gate-frozen = Freigaben sind nach einer Wiederherstellung gesperrt
gate-step-frozen = Zwei Personen müssen die Wiederherstellung bestätigen.
recovery-detail-customs-hold = War gesperrt oder beschlagnahmt.
recovery-detail-review = Wartete auf eine Entscheidung oder Kontrolle.
recovery-detail-customs-bill-hold = Das Konnossement war vom Zoll gesperrt.
recovery-detail-terminal-report = Die Meldung des Terminals über angehaltene Container.
recovery-detail-scans-awaited = Sein Gateway muss die Scans aus der Zeit vor der Wiederherstellung liefern.
recovery-detail-verdict-lost = Ein Befund zu seinem Bild kann fehlen; zwei Personen müssen es als unauffällig bewerten.
recovery-detail-image-review = War in Prüfung; einziger bekannter Grund ist sein Bild, das zwei Personen auswerten müssen.
recovery-detail-exit-after-backup = Zwischen Sicherung und Wiederherstellung ausgefahren.
recovery-detail-exit-undated = Zu unbekannter Zeit ausgefahren; prüfen Sie, ob es vor der Wiederherstellung war.
alarm-recovery = { $about ->
    [frozen] Der Cluster wurde wiederhergestellt; Freigaben sind gesperrt.
    [exits] Abfahrten aus der Zeit vor der Wiederherstellung wurden nachgemeldet.
   *[other] Nach der Bestätigung der Wiederherstellung wurden weitere Verluste gemeldet.
}
event-recovery_started = Freigaben nach Wiederherstellung gesperrt
event-recovery_reported = Mögliche Verluste gemeldet
event-scanner_caught_up = Scans nach Wiederherstellung nachgeliefert
event-recovery_confirmed = Wiederherstellung bestätigt
event-release_suspended = Freigabe ausgesetzt
event-release_resumed = Freigabe gilt wieder

indexes = Indizes
indexes-built = aufgebaut
index-progress = { $index ->
    [history] Fallverlauf
    [personal] Beteiligte
    [search] Suche und Berichte
   *[other] { $index }
    } { $percent } %
indexing-banner = Indizes werden aufgebaut: { $indexes }.
indexing-banner-means = Tor und Fälle sind verfügbar. Neue Container warten unter Umständen auf ihre Auswahl.
lookup-incomplete = Die Ergebnisse sind unvollständig: Der Suchindex wird noch aufgebaut. Suchen Sie später erneut.
