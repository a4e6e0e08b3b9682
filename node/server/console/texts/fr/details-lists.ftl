# Model-translated.
# French for actors/core/domain/texts/en/lists.ftl.
detail-column-choices-limit = { $max } en-têtes au plus peuvent être mémorisés ; remettez-en certains en automatique, ou utilisez un fichier d’affectation des colonnes
detail-list-code-incomplete = code ignoré : il a moins de six chiffres, et en a peut-être perdu
detail-list-expected-same-mass = la même dans chacune de ses colonnes
detail-list-mass-of-bill = elle a été lue comme la masse de tout le connaissement, et ne compte qu’une fois
detail-list-party-placeholder = une mention générique remplace le nom d’un opérateur
detail-list-sum-read-as-cargo = la masse de la ligne { $line } est égale à la somme des lignes précédentes, et a été lue comme une cargaison supplémentaire ; s’il s’agit d’un total, intitulez-la « Total »
detail-list-sum-read-as-total = la masse de la ligne { $line } est égale à la somme des lignes précédentes, et a été lue comme un total ; s’il s’agit d’une cargaison, répétez son numéro de conteneur
detail-scan-orders-limit = { $max } ordres de scan au plus peuvent attendre des documents ; téléversez d’abord leurs manifestes
detail-list-deadline-before-ready = valeur ignorée : elle précède l’heure à laquelle le conteneur est prêt
detail-list-expected-priority = un nombre entier de 0 à 255, le plus élevé passant d’abord
detail-rule-deadline-range = indiquez une durée de 1 minute à 30 jours
detail-rule-urgency-reveals = les terminaux voient les priorités et les échéances, ce qui révélerait ce que cette règle cible ; utilisez deux règles : l’une avec le contrôle, et une autre, plus large, sans contrôle ni capteurs
