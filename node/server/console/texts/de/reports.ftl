# Berichte: Zeiträume, Kennzahlen, Zellen und Diagramme. Die Texte des Knotens übersetzt report-texts.ftl.

report-period = Zeitraum
report-period-today = Heute
report-period-week = Diese Woche
report-period-month = Dieser Monat
report-period-unknown = Der Zeitraum muss today, week oder month sein.
report-period-with-dates = Wählen Sie entweder einen Zeitraum wie „Heute“ oder den ersten und letzten Tag.
report-period-not-offered = Dieser Bericht braucht einen längeren Zeitraum. Wählen Sie den ersten und letzten Tag oder lassen Sie beide leer.
report-submit = Anzeigen
report-no-figures = Für diesen Zeitraum gibt es noch keine Zahlen.
report-containers = Container
report-held = Aus Anlass angehalten
report-found = Mit Fund
report-trend = Letzte { $time }: { $last }. Davor: { $before }
report-hit-rate = Trefferquote
report-release-median = Freigabedauer bei Kontrolle, Median
report-fairness-basis = Der Zeitraum umfasst { $containers } Container.
report-fairness-lasting = Davon anhaltend: { $lasting }, bei { $containers } Containern.
report-next-shift = Nächste Schicht, ab { $start } UTC
report-announced = Vorgemeldet
report-arrivals = Erwartete Ankünfte
report-lanes-needed = Benötigte Spuren
reports-shift = Schicht
report-previous-shift = Vorige Schicht
report-latest-shift = Letzte Schicht
report-lanes-needed-now = Jetzt benötigte Spuren
report-officers-needed = Benötigte Bedienstete
report-rising = Steigende Fundquoten
report-controlled = Kontrolliert
report-examined = Beschaut
report-seized = Beschlagnahmt
report-not-recorded = Nicht erfasste Angaben
report-policies = Richtlinien
report-models = Modelle
report-rulings = Entscheidungen von Bediensteten
report-open-alarms = Unquittierte Alarme
report-nothing = Für diesen Zeitraum gibt es nichts anzuzeigen.
report-sparse-rows = { $count ->
    [one] Eine Zeile hat zu wenige Beobachtungen für ein Ergebnis. Sie steht in den Downloads.
   *[other] { $count } Zeilen haben zu wenige Beobachtungen für ein Ergebnis. Sie stehen in den Downloads.
    }
report-suppressed = nicht ausgewiesen
report-too-few = zu wenige
report-needed = { $have } von { $need } nötigen
report-range = { $low } bis { $high }
report-events-of = { $events } von { $total }
report-observed = { $events } beobachtet
report-chart = Diagramm: { $title }. Die Werte stehen in der Tabelle darunter.
report-chart-first-rows = Die ersten { $shown } von { $all } Zeilen
