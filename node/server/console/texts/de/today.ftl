# Today, the supervisor's first page.
today = Heute
today-trends = Die Balken zeigen die letzten sieben Zeiträume von 24 Stunden
today-trend = Letzte 24 h: { $last }. Mittel davor: { $mean }
today-no-trends = Verläufe, Funde und Freigabedauern sind gerade nicht verfügbar.
today-no-reports = Trends und Freigabedauern gelten für den ganzen Hafen; Ihre Rolle sieht sie nicht.
today-unread = Offene Scans
today-unread-unit = zur Bildauswertung
today-backlog = Rückstand
backlog-threat = Verdacht: { $family }
backlog-evidence = Fehlende oder unklare Messergebnisse
backlog-finding = Befund eines Detektors
today-backlog-unit = { $count ->
    [one] Fall wartet auf Bearbeitung
   *[other] Fälle warten auf Bearbeitung
}
today-late = { $count } überfällig, der älteste seit { $time }
today-next-due = Keiner ist überfällig. Der nächste ist in { $time } fällig
today-backlog-trend = Offene Fälle
today-approvals = Bestätigungen
today-approvals-unit = warten auf eine zweite Person
today-approvals-kinds = Entscheidungen: { $rulings }. Andere Anträge: { $requests }
today-approvals-expiry = Der erste Antrag verfällt in { $time }
today-approvals-trend = Bestätigte Anträge
today-vessels = Erwartete Schiffe
today-vessels-unit = in den nächsten drei Tagen
today-no-manifest = { $count } Container ohne Manifest
today-expected = { $count } erwartet
today-vessels-trend = Angekommene Container
today-budget-unit = von { $budget } Durchleuchtungen heute verbraucht
today-budget-mandatory = Weitere durch Regeln und Sperren: { $count }
today-scans-unit = Scans in den letzten 24 h
today-budget-trend = Durchleuchtungen
today-finds = Funde
today-finds-unit = in den letzten 24 h
today-finds-trend = Container mit Fund
today-release = Freigabedauer bei Kontrolle
today-release-unit = Median der letzten 24 h
today-release-means = Von der Ankunft bis zur Freigabe, für durchleuchtete, geprüfte oder festgehaltene Container.
today-release-trend = Median der Freigabedauer
today-try = Zum Ausprobieren
today-simulated = Dieser Hafen ist simuliert, ebenso seine Vorgeschichte mit SIMU-Containern.
today-try-case = Öffnen Sie unter { $link } einen Fall, lesen Sie den Grund und entscheiden Sie. Die ersten Fälle kommen binnen einer Minute.
today-try-reading = Beginnen Sie unter { $link } den Dienst und werten Sie die wartenden Bilder aus. Zwei der ersten verbergen etwas.
today-try-hold = Sperren Sie unter { $link } den Container, den die Demo als Hinweis ausgibt. Führen Sie dann die Beschau durch.
today-try-rule = Prüfen Sie unter { $link } eine Regel für die Warennummer 08 an den letzten Wochen, und legen Sie sie an.
