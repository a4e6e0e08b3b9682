# Sections, first steps, jobs and the administrator's help.
section-overview = Übersicht
section-cases = Vorgänge
section-cargo = Ladung
section-office = Amt
policies-stored = Gespeicherte Richtlinien
equipment-to-lanes = Zustand und Betriebsart der Spur

first-steps-title = Erste Schritte
first-steps-means = Dies ist Ihre Startseite, bis der erste Fall entschieden ist.
first-steps-done = Erledigt
first-steps-senior = Abfertigungsleitung einladen
    Sie führt den Pilotbetrieb und stellt die Spur später auf Wirkbetrieb um.
first-steps-officer = Zweite Person für die Abfertigung einladen
    Manche Entscheidungen erfordern zwei Personen.
first-steps-clerk = Festlegen, wer Listen hochlädt
    Laden Sie jemanden für die Datenerfassung ein. Um selbst hochzuladen, wählen Sie bei Ihrem Konto „Rollen ändern“ und dann Datenerfassung.
first-steps-list = Eine Containerliste senden
    Die Datenerfassung sendet unter „Hochladen“ ein Manifest oder eine Tabelle.
first-steps-scan = Einen dieser Container scannen
    Der Scanner speichert sein Bild, nach dem Container benannt, in dem bei der Einrichtung genannten Ordner. Die Datenerfassung kann es auch unter „Hochladen“ senden. „Technik“ zeigt, wann es ankam.
first-steps-decision = Einen Fall entscheiden lassen
    Die Abfertigung wertet den Scan unter „Bilder“ aus. Passt etwas nicht, entscheidet sie den Fall unter „Fälle“.
first-steps-next = Weiter mit den vier Wochen des Pilotbetriebs

people-jobs = Aufgabe (eine oder mehrere)
people-single-roles = Einzelne Rollen wählen
people-needs-job = Wählen Sie mindestens eine Aufgabe oder Rolle.
people-job-officer = Abfertigung
    Wertet Scans aus, beschaut Container und entscheidet Fälle.
people-job-senior = Abfertigungsleitung
    Fertigt ab, pflegt außerdem Regeln und Beobachtungslisten und klärt Meinungsverschiedenheiten.
people-job-clerk = Datenerfassung
    Lädt Listen und Manifeste hoch und meldet Ausfahrten.
people-job-guard = Torposten
    Sieht am Telefon, ob ein Container ausfahren darf, aber nie den Grund.
people-job-administrator = Verwaltung
    Betreut Konten, Sicherungen und Richtlinien. Entscheidet keine Fälle.
people-may-viewer = Liest Fälle und das Protokoll. Ändert nichts.
people-may-observer = Liest Fälle mit Feststellungen und Bemerkungen, aber nicht das Protokoll. Ändert nichts.
people-may-officer = Entscheidet Fälle, beschaut Container und setzt Sperren.
people-may-senior-officer = Wie die Abfertigung. Pflegt außerdem Regeln und Beobachtungslisten und weist Fälle neu zu.
people-may-operator = Betreibt Spuren, Scanner und Knoten und bearbeitet Alarme.
people-may-auditor = Liest Fälle, Scans und das Zugriffsprotokoll und exportiert Nachweise.
people-may-analyst = Die Risikoanalyse: pflegt Regeln, Beobachtungslisten und Richtlinien.
people-may-image-analyst = Wertet die zugeteilten Röntgenbilder aus.
people-may-administrator = Verwaltet Konten, Sicherungen und Richtlinien.
people-may-privacy-officer = Exportiert und löscht personenbezogene Daten.
people-may-agency = Setzt die Sperren dieser Behörde und hebt sie auf.
people-may-clerk = Lädt Listen, Manifeste und Scans hoch und meldet Ausfahrten.
people-may-guard = Fragt Container am Tor ab und erfasst Ausfahrten.

help-uploading = Eine Liste senden oder Ausfahrten melden
    Wählen Sie die Datei und öffnen Sie die Vorschau. Noch wird nichts gespeichert.
    Prüfen Sie die Spalten und Warnungen und bestätigen Sie dann.
    Melden Sie täglich die Ausfahrten, damit ein zurückkehrender Container einen neuen Fall erhält.
help-inviting = Eine Person einladen
    Geben Sie einen Benutzernamen ein, kreuzen Sie die Aufgabe an und erstellen Sie die Einladung.
    Geben Sie den Link nur dieser Person. Sie braucht eine Authenticator-App auf ihrem Telefon.
    Ist das Konto nicht bestätigt, bitten Sie eine unbeteiligte Person aus der Abfertigung darum.
help-resetting = Helfen, wenn die Anmeldung nicht gelingt
    Mit einem Wiederherstellungscode lassen sich Passwort oder Telefon auf der Anmeldeseite ersetzen.
    Setzen Sie andernfalls das Konto zurück und geben Sie der Person den neuen Link.
help-backing-up = Scanner und Sicherungen prüfen
    Der Scanner sollte keine Störung zeigen, und die letzte gute Sicherung sollte aus der letzten Nacht stammen.
    Sichern Sie, bevor Sie den Rechner ändern. Schlägt ein Auftrag fehl, steht die Ursache in der Tabelle.
help-training = Eine Richtlinie trainieren und aktivieren
    Geben Sie den Anteil regelkonformer Container ein, den die Abfertigung prüfen kann, und starten Sie das Training.
    Lesen Sie den Bericht. Testen Sie den Kandidaten im Schattenbetrieb, wo er keine Wirkung hat, und prüfen Sie die Abweichungen.
    Aktivieren Sie ihn, sobald die Abfertigungsleitung zustimmt.
help-mailing = Dringende Alarme per E-Mail senden lassen
    Geben Sie den Mailserver und die Empfänger ein.
    Senden Sie eine Testnachricht und prüfen Sie, ob sie ankommt.
