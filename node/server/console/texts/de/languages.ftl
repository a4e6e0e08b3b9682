mail-language = Sprache der Nachrichten
actor-via = { $who } über { $source }
unit-points = Punkte
unit-bits = Bit
builder-words-example = Bananen, Ananas
