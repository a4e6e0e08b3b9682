# Model-translated.
# The ids and arguments are those of actors/core/domain/texts/en/lists.ftl.
detail-column-choices-limit = höchstens { $max } Spaltenüberschriften lassen sich speichern; stellen Sie einige wieder auf automatisch, oder verwenden Sie eine Zuordnungsdatei
detail-scan-orders-limit = höchstens { $max } Scan-Anordnungen können auf Dokumente warten; laden Sie zuerst deren Manifeste hoch
detail-list-deadline-before-ready = ignoriert: Sie liegt vor der Bereitstellung des Containers
detail-list-expected-priority = eine ganze Zahl von 0 bis 255, wobei die höhere zuerst kommt
detail-rule-deadline-range = geben Sie eine Dauer von 1 Minute bis 30 Tagen an
detail-rule-urgency-reveals = Terminals sehen Prioritäten und Fristen, was verraten würde, worauf diese Regel zielt; verwenden Sie zwei Regeln: eine mit der Kontrolle und eine breitere ohne Kontrolle und Sensoren
