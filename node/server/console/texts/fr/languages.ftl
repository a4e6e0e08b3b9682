# Model-translated.
mail-language = Langue des messages
actor-via = { $who } via { $source }
unit-points = points
unit-bits = bits
builder-words-example = banane, ananas
