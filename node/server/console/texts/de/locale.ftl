# The conventions of this language. See docs/reference/languages.md.
language-name = Deutsch
# yes or no, not translated.
language-capitalises-nouns = yes
number-decimal-mark = { "," }
number-group-separator = { "." }
date-numeric = { $day }.{ $month }.{ $year }
detail-mail-time = { $day }.{ $month }.{ $year } { $time }
