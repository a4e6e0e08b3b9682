mail-language = Language of the messages
actor-via = { $who } via { $source }
unit-points = points
unit-bits = bits
builder-words-example = banana, pineapple
