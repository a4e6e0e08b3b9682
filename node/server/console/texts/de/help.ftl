# The built-in help. A task has its title on the first line, and a step on each further one.
help-title = Hilfe
help-scope = Diese Aufgaben gehören zu Ihren Rollen. Fehlt eine, bitten Sie die Verwaltung um die Rolle. Die Taste ? zeigt auf jeder Seite die Tastenkürzel.
help-reading = Einen Scan auswerten
    Wählen Sie „Dienst beginnen“. Scans werden Ihnen zufällig zugeteilt.
    Vergleichen Sie das Bild mit den angemeldeten Waren. Das Mausrad vergrößert, die Leertaste rückt weiter, und b zeigt ähnliche Ladung.
    Passt das Bild zu den Waren, drücken Sie c. Ist es nicht auswertbar, drücken Sie r.
    Ist etwas verdächtig, drücken Sie s. Ziehen Sie ein Rechteck darum, oder übernehmen Sie eine automatische Marke mit ihrer Nummer. Beschreiben Sie die Stelle, und drücken Sie Enter.
    Senden Sie das Ergebnis mit Enter. Beenden Sie den Dienst, bevor Sie Ihren Platz verlassen.
help-deciding = Einen Fall entscheiden
    Übernehmen Sie den nächsten Fall. Er ist 15 Minuten für Sie reserviert.
    Prüfen Sie Überschrift, Bild, Waren und offene Freigabebedingungen. Befolgen Sie bei Strahlungsalarm zuerst die Sicherheitsanweisung.
    Wählen Sie Entscheidung und Grund.
    Wählen Sie „Prüfen und unterschreiben“, dann „Unterschreiben“. Manche Entscheidungen gelten erst, wenn eine zweite Person zustimmt.
help-examining = Einen Container beschauen
    Öffnen Sie den Container in der Liste. Lesen Sie die Warnhinweise, und messen Sie die Luft, bevor Sie die Türen öffnen.
    Durchsuchen Sie die markierten Stellen, und fügen Sie Fotos hinzu.
    Erfassen Sie das Ergebnis, auch ohne Fund. Danach wird der Fall entschieden.
help-holding = Eine Sperre setzen oder aufheben
    Geben Sie Containernummer und Grund ein. Der Container muss noch nicht angekommen sein.
    Das Aufheben braucht zwei Personen: Eine beantragt es, eine andere stimmt zu.
help-alarms = Einen Alarm bearbeiten
    Beginnen Sie mit Priorität 1, und folgen Sie dem Hinweis unter dem Alarm.
    Vermerken Sie Ihre Maßnahme, und quittieren Sie den Alarm. Zurückstellen verschiebt ihn nur um einige Stunden.
help-searching = Einen Fall finden
    Geben Sie im Suchfeld einen Teil der Containernummer ein, oder Verschluss, Konnossement, Schiff, Firma oder Waren.
    Grenzen Sie die Treffer mit den Filtern ein. Auch abgeschlossene Fälle werden gefunden.
help-trouble = Wenn etwas nicht klappt
help-not-done = Nichts wurde geändert. Lesen Sie den Grund, gehen Sie zurück, und korrigieren Sie Ihre Eingabe.
help-manual = Können Sie sich nicht anmelden, hilft die Verwaltung. Das Paket installiert das vollständige englische Handbuch auf dem Server unter { $directory }.
