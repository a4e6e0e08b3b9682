# Model-translated.
# The conventions of this language. See docs/reference/languages.md.
language-name = Español
language-note = Traducido por un modelo de lenguaje. En caso de duda, prevalece el texto en inglés.
# yes or no, not translated.
language-capitalises-nouns = no
number-decimal-mark = { "," }
number-group-separator = { "\u202F" }
date-numeric = { $day }/{ $month }/{ $year }
detail-mail-time = { $day }/{ $month }/{ $year } { $time }
