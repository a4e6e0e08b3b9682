mail-language = Language of the messages
actor-via = { $who } via { $source }
unit-points = points
builder-words-example = banana, pineapple
