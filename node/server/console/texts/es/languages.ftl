# Model-translated.
mail-language = Idioma de los mensajes
actor-via = { $who } a través de { $source }
unit-points = puntos
unit-bits = bits
builder-words-example = banano, piña
