
## Die Sperre nach einer Wiederherstellung

recovery-title = Wiederherstellung
recovery-banner = Freigaben sind gesperrt.
recovery-banner-means = Der Cluster wurde wiederhergestellt. Kein Container darf abfahren, bis zwei Personen bestätigen.
recovery-link = Mögliche Verluste prüfen
recovery-never = Dieser Cluster war noch nie nach einer Wiederherstellung gesperrt.
recovery-restored = Wiederhergestellt ist alles bis { $until }. Spätere Sperren, Entscheidungen und Dokumente können fehlen. Gleichen Sie auch mit dem Zollsystem ab: Diese Liste enthält nur, was gemeldet wurde.
recovery-ended = Die Wiederherstellung ist bestätigt, Freigaben laufen wieder.
recovery-open = Offen ({ $count })
recovery-none-open = Kein Eintrag ist offen.
recovery-settled = Erledigt ({ $count })
recovery-bill = Konnossement { $number }
recovery-gateway = Terminal { $terminal }
recovery-change = Zu wiederholende Änderung
recovery-source = Gemeldet von { $who }
recovery-resolved = Erledigt
recovery-accepted = Akzeptiert
recovery-would-leave = Wird nach der Bestätigung freigegeben
recovery-unknown = Kein offener Aufenthalt
recovery-accept = Eintrag { $number } akzeptieren: nichts weiter zu tun
recovery-hold = Erneut sperren
recovery-holds-title = 1. Sperren erneut setzen
recovery-holds-means = Sperrt alle offenen Container und Konnossemente, auch noch nicht angemeldete. Aufheben lässt sich eine Sperre nur zu zweit. Beschlagnahmen erfassen Sie erneut im Fall.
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
recovery-detail-was-held-or-seized = War gesperrt oder beschlagnahmt.
recovery-detail-awaited-an-officer-or-a-control = Wartete auf eine Entscheidung oder Kontrolle.
recovery-detail-the-bill-had-a-customs-hold = Das Konnossement war vom Zoll gesperrt.
recovery-detail-the-terminal-s-report-of-stopped-containers = Die Meldung des Terminals über angehaltene Container.
alarm-recovery = { $about ->
    [frozen] Der Cluster wurde wiederhergestellt; Freigaben sind gesperrt.
    [exits] Abfahrten aus der Zeit vor der Wiederherstellung wurden nachgemeldet.
   *[other] Nach der Bestätigung der Wiederherstellung wurden weitere Verluste gemeldet.
}
event-recovery_started = Freigaben nach Wiederherstellung gesperrt
event-recovery_reported = Mögliche Verluste gemeldet
event-recovery_confirmed = Wiederherstellung bestätigt
event-release_suspended = Freigabe ausgesetzt
event-release_resumed = Freigabe gilt wieder
