# The conventions of this language. See docs/reference/languages.md.
language-name = English
# yes or no, not translated.
language-capitalises-nouns = no
number-decimal-mark = { "." }
number-group-separator = { "," }
date-numeric = { $year }-{ $month }-{ $day }

# The checks as the node's English headline names them. Other languages use the checks' labels.
unchecked-identity = identity
unchecked-image = image
unchecked-full_or_empty = full or empty
unchecked-mass = mass
unchecked-radiation = radiation
unchecked-goods = goods
unchecked-parties = parties
unchecked-manifest = manifest
unchecked-radiography = radiography
unchecked-magnetometer = magnetometer
unchecked-nqr = NQR
unchecked-trace = trace
unchecked-weighbridge = weighbridge
unchecked-ocr = ocr
unchecked-radiography_above = radiography above
