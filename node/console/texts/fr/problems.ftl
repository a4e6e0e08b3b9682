# Model-translated.
problem-bad-address = Cette adresse est incomplète ou erronée. Revenez en arrière et suivez de nouveau le lien.
