# Model-translated.
# The conventions of this language. See docs/reference/languages.md.
language-name = Français
language-note = Traduit par un modèle de langage. En cas de doute, le texte anglais fait foi.
# yes or no, not translated.
language-capitalises-nouns = no
number-decimal-mark = { "," }
number-group-separator = { "\u202F" }
date-numeric = { $day }/{ $month }/{ $year }
detail-mail-time = { $day }/{ $month }/{ $year } { $time }
