# Model-translated.
problem-bad-address = Cette adresse est incomplète ou erronée. Revenez en arrière et suivez de nouveau le lien.
problem-import-warning = La liste a été importée avec cet avertissement. Vérifiez-le, et réimportez-la si vous corrigez quelque chose.
problem-bad-mark = Le champ { $field } du repère n’est pas un nombre. Tracez de nouveau le repère.
problem-job-failed = Montrez ce message à votre administrateur, et réessayez une fois la cause corrigée.
