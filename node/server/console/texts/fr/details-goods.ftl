# Model-translated.
# French for actors/core/domain/texts/en/goods.ftl.
detail-goods-code-conflict = le code de marchandise est { $declared }, mais la désignation donne { $written } ; les deux comptent
detail-goods-codes-in-text = lu dans la désignation : { $codes }
detail-goods-contacts-unread = vérifiez les coordonnées figurant dans la désignation des marchandises ; lisez l’original
detail-goods-controlled-omitted = le manifeste contient des marchandises réglementées du chapitre SH { $chapters }, que les autres documents omettent
detail-goods-too-many-codes = les codes des désignations exigent plus de { $limit } articles, et certains n’ont pas été contrôlés ; lisez l’original
