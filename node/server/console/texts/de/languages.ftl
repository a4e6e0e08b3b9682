mail-language = Sprache der Nachrichten
actor-via = { $who } über { $source }
unit-points = Punkte
builder-words-example = Bananen, Ananas
