# The outlook above the lane board.
outlook-title = Vorschau für { $terminal }
outlook-as-of = Stand { $time }
outlook-computing = Die Vorschau wird berechnet.
outlook-unavailable = Die Vorschau ist zurzeit nicht verfügbar.
outlook-calm = Die Spuren reichen aus. Keine weitere ist nötig.
outlook-queue-size = { $waiting } wartend, { $expected } weitere in 24 Stunden erwartet.
outlook-will-miss = { $count ->
    [one] 1 Frist wird verpasst
   *[other] { $count } Fristen werden verpasst
}
outlook-may-miss = { $count ->
    [one] 1 Frist wird wohl verpasst
   *[other] { $count } Fristen werden wohl verpasst
}
outlook-first-miss = Erste verpasste Frist: { $time }.
outlook-missed-range = Je nach Tempo der Spuren: { $low } bis { $high }.
outlook-unmeasured = Noch ist kein Durchsatz gemessen, daher sind die Spannen weit.
outlook-tight = Die Spuren reichen, aber knapp
outlook-tight-means = Alle dürften eingehalten werden. Bei langsameren Spuren werden bis zu { $count } verpasst.
outlook-stuck = Es fehlt eine Spur
outlook-no-lane-needed = Keine weitere Spur ist nötig
outlook-all-kept = Alle Fristen der nächsten 24 Stunden werden eingehalten.
outlook-overdue = { $count ->
    [one] 1 wartender Container hat seine Frist schon überschritten.
   *[other] { $count } wartende Container haben ihre Frist schon überschritten.
}
outlook-unservable = { $count ->
    [one] Keine arbeitende Spur kann 1 wartenden Container durchleuchten.
   *[other] Keine arbeitende Spur kann { $count } wartende Container durchleuchten.
}
outlook-clears = Die Schlange ist gegen { $time } abgebaut
outlook-left-over = Nach 24 Stunden noch { $count } wartend
outlook-range = ({ $low } bis { $high })
outlook-range-open = (frühestens { $low }, oder viel später)
outlook-no-remedy = Keine Änderung an einer einzelnen Spur rettet sie. Bitten Sie das Terminal, Fristen zu verschieben, oder geben Sie den wichtigsten Vorrang.
outlook-open = Spur { $lane } { $period } öffnen
outlook-longer-hours = Spur { $lane } außerhalb ihrer Zeiten öffnen, { $period }
outlook-postpone = Schließung von Spur { $lane } verschieben, damit sie { $period } arbeitet
outlook-postpone-means = Die Schaltfläche hebt die Schließung für diese Zeit auf. Planen Sie sie im Kalender der Spur neu.
outlook-repair = Spur { $lane } reparieren
outlook-keep-open = Spur { $lane } offen halten
outlook-closed-for = Grund der Schließung: { $reason }
outlook-or = Oder:
outlook-saves = { $count ->
    [one] Rettet 1 Frist
   *[other] Rettet { $count } Fristen
}
outlook-still-missed = { $count ->
    [one] 1 würde trotzdem verpasst.
   *[other] { $count } würden trotzdem verpasst.
}
outlook-remedy-reason = Um Fristen einzuhalten, laut Vorschau
outlook-applied = Die Öffnung steht im Kalender der Spur. Dort können Sie sie aufheben.
outlook-missed-list = Werden zu spät sein: { $count }
outlook-queue-list = Schlange in Aufrufreihenfolge: { $count }
outlook-hours = { $count ->
    [0] Scans je Stunde; keine Bilder zur Auswertung gezogen
   *[other] Bildauswertende je Stunde: bis zu { $count }
}
outlook-hour = Stunde ab
outlook-arriving = Ankünfte
outlook-scans = Scans
outlook-analysts = Bildauswertende
outlook-analysts-means = Gezählt sind die Bilder, die die Richtlinie zufällig auswählt, mit je fünf Minuten. Stunden ohne Arbeit fehlen.
outlook-standard = Servicestandard: { $time }
outlook-shift-report = Schichtbericht
outlook-chart = Diagramm
outlook-chart-shows = Schlange und Kapazität der Spuren in { $terminal }, in den letzten 6 und den nächsten 24 Stunden
outlook-key-queue = Wartende Container, mit Spanne
outlook-key-capacity = Kapazität je Stunde
outlook-key-first-miss = Erste verpasste Frist
outlook-past = Letzte 6 Stunden
outlook-now = Jetzt
outlook-vessel = { $name }: { $count }
outlook-open-page = Seite Spuren öffnen
remedy-outlook = Wenden Sie unter Spuren die Abhilfe an, die die Vorschau empfiehlt.
remedy-unable = Reparieren Sie die Spur, oder schließen Sie sie.
board-unable = Nicht arbeitsfähig
board-cycle = Gemessen: { $seconds } s
board-cycle-means = Die Zeit von einem Aufruf zum nächsten bei ausgelasteter Spur
today-lanes = Schlange vor den Spuren
today-lanes-unit = warten auf Durchleuchtung
today-lanes-longest = Längste Wartezeit: { $time }
today-lanes-expected = In 24 Stunden erwartet: { $count }
help-planning = Spuren planen
    Lesen Sie oben die Vorschau. Wenn Fristen verpasst werden, nennt sie die Änderung, die die meisten rettet. Die Schaltfläche wendet sie an.
    Für Wartung oder Öffnungszeiten öffnen Sie den Kalender der Spur. Die Spur schließt und öffnet dann von selbst.

# Containers with their expected call-ups.
calling-order = Aufrufreihenfolge
calling-order-means = Zuerst zählt die Priorität, dann Fristen, die nicht warten können, dann die längste Wartezeit. Die Zeiten sind Schätzungen.
calling-order-all = Alle { $count } anzeigen
calling-order-priority = Priorität
calling-order-ready = Wartet ab
calling-order-due = Frist
calling-order-called = Aufruf etwa
calling-order-remark = Bemerkung
calling-order-later = Nicht in 24 Stunden
calling-order-late = Zu spät
calling-order-absent = Verpasste Aufrufe: { $count }

# A lane's calendar.
calendar = Kalender
calendar-title = Kalender von Spur { $lane }
calendar-back = Alle Spuren und die Vorschau
calendar-no-lane = Spur { $lane } gibt es nicht. Wählen Sie eine auf der Seite Spuren.
calendar-saved = Gespeichert.
calendar-is-open = Die Spur ist offen.
calendar-is-closed = Die Spur ist geschlossen.
calendar-closes = Schließt { $time }
calendar-opens = Öffnet { $time }
calendar-switched-off = Jemand hat sie bis auf Weiteres geschlossen, daher gelten ihre Öffnungszeiten nicht. Öffnen Sie sie auf der Seite Spuren.
calendar-needs-upgrade = Kalender lassen sich ändern, sobald das Upgrade des Clusters abgeschlossen ist.
calendar-periods = Geplante Schließungen und Öffnungen
calendar-no-periods = Nichts ist geplant.
calendar-closure = Schließung
calendar-opening = Zusätzliche Öffnung
calendar-cancel = Aufheben
calendar-plan = Schließung oder Öffnung planen
calendar-kind = Art
calendar-from = Von
calendar-until = Bis
calendar-from-now = ab sofort bis { $until }
calendar-from-until = von { $from } bis { $until }
calendar-zone = Es gilt die Ortszeit des Hafens, jetzt { $now }. Dies ersetzt, was sonst für diese Zeit geplant ist.
calendar-add = In den Kalender eintragen
calendar-bad-time = „{ $text }“ ist keine Ortszeit des Hafens. Geben Sie Datum und Uhrzeit ein, außerhalb der Stunde, die zu Beginn der Sommerzeit entfällt.
calendar-reversed = Das Ende muss nach dem Beginn liegen.
calendar-hours = Wöchentliche Öffnungszeiten
calendar-hours-means = Zum Beispiel { $example } oder { $always }. Montag bis Sonntag heißen Mo Tu We Th Fr Sa Su. Es gilt die Ortszeit des Hafens, auch im Sommer.
calendar-save-hours = Zeiten speichern
calendar-standard = Servicestandard von { $terminal }
calendar-standard-hours = Längste hinnehmbare Wartezeit auf eine Spur, in Stunden
calendar-standard-means = Er gilt für alle Spuren des Terminals. Ein Container ohne eigene Frist ist nach dieser Wartezeit zu spät.
calendar-save-standard = Standard speichern
calendar-bad-standard = Geben Sie den Servicestandard in Stunden ein, etwa 36 oder 1.5.

# A change that is tried on the live port.
what-if = Was wäre, wenn …
what-if-change = Zu prüfende Änderung
what-if-close = Eine Spur schließen
what-if-open = Eine geschlossene Spur öffnen
what-if-add = Eine Spur ergänzen wie …
what-if-hours = Öffnungszeiten ändern
what-if-scanned = Einen anderen Anteil scannen
what-if-percent = Gescannter Anteil in %
what-if-try = Durchspielen
what-if-bad-percent = Geben Sie einen Anteil über 0 und bis 100 ein, etwa 25.
what-if-bad-period = Die Vorschau umfasst die nächsten 24 Stunden. Geben Sie einen Zeitraum darin ein.
what-if-closed = Spur { $lane } { $period } schließen
what-if-added = Eine weitere Spur mit Durchsatz, Sensoren und Zeiten von Spur { $lane }
what-if-works = Spur { $lane } arbeitet { $hours }
what-if-share = { $percent } % der angekündigten, noch nicht bereiten Container scannen
what-if-costs = { $count ->
    [one] Kostet 1 Frist
   *[other] Kostet { $count } Fristen
}
what-if-risks = { $count ->
    [one] Gefährdet 1 weitere Frist
   *[other] Gefährdet { $count } weitere Fristen
}
what-if-same = Rettet und kostet keine Frist
what-if-unchanged = Unverändert
what-if-changed = Mit der Änderung
what-if-missed = Verpasste Fristen
what-if-mean-wait = Mittlere Wartezeit
what-if-longest-queue = Längste Schlange
what-if-left-over = Nach 24 Stunden wartend
what-if-containers = Zu scannende Container
what-if-reason = In der Vorschau durchgespielt
what-if-announced = Nichts wurde geändert. Durchgespielt werden 24 Stunden mit der Schlange und den angekündigten Containern: { $announced }, davon derzeit { $selected } zu scannen.
what-if-assumptions = Die Spannen gelten für 10 % schnellere oder langsamere Spuren, vor der Messung ihres Durchsatzes 25 %. Keine weitere Spur fällt aus, und nichts wird zweimal gescannt. Ein Container ohne Frist ist nach { $standard } fällig.
