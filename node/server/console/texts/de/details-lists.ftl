# Model-translated.
# The ids and arguments are those of actors/core/domain/texts/en/lists.ftl.
detail-column-choices-limit = höchstens { $max } Spaltenüberschriften lassen sich speichern; stellen Sie einige wieder auf automatisch, oder verwenden Sie eine Zuordnungsdatei
detail-scan-orders-limit = höchstens { $max } Scan-Anordnungen können auf Dokumente warten; laden Sie zuerst deren Manifeste hoch
