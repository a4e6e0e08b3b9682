# Model-translated.

today = Aujourd’hui
today-trends = Les barres montrent les sept dernières périodes de 24 heures
today-trend = Dernières 24 h : { $last }. Moyenne antérieure : { $mean }
today-no-trends = Les tendances, les découvertes et les délais de mainlevée sont indisponibles pour l’instant.
today-no-reports = Les tendances et les délais de mainlevée portent sur tout le port ; votre rôle ne les voit donc pas.
today-unread = Scans non lus
today-unread-unit = en attente d’un analyste
today-backlog = En instance
backlog-threat = Soupçon : { $family }
backlog-evidence = Données de contrôle manquantes ou non concluantes
backlog-finding = Constat d’un détecteur
today-backlog-unit = { $count ->
    [one] dossier attend un agent
   *[other] dossiers attendent un agent
}
today-late = { $count } en retard, le plus ancien de { $time }
today-next-due = Aucun retard. Prochaine échéance dans { $time }
today-backlog-trend = Dossiers ouverts
today-approvals = Approbations
today-approvals-unit = en attente d’un second agent
today-approvals-kinds = Décisions : { $rulings }. Autres demandes : { $requests }
today-approvals-expiry = La première demande expire dans { $time }
today-approvals-trend = Demandes approuvées
today-vessels = Navires attendus
today-vessels-unit = sous trois jours
today-no-manifest = { $count ->
    [one] { $count } conteneur sans manifeste
   *[other] { $count } conteneurs sans manifeste
}
today-expected = Attendus : { $count }
today-vessels-trend = Conteneurs arrivés
today-budget-unit = sur { $budget } scans utilisés aujourd’hui
today-budget-mandatory = Autres scans dus aux règles et aux blocages : { $count }
today-scans-unit = scans ces dernières 24 h
today-budget-trend = Scans
today-finds = Découvertes
today-finds-unit = ces dernières 24 h
today-finds-trend = Conteneurs avec découverte
today-release = Délai de mainlevée en cas de contrôle
today-release-unit = médiane des dernières 24 h
today-release-means = De l’arrivée à la mainlevée, pour les conteneurs scannés, vérifiés ou retenus.
today-release-trend = Délai médian de mainlevée
today-try = À essayer
today-simulated = Ce port est simulé, tout comme son historique de conteneurs SIMU.
today-try-reading = Sous { $link }, prenez votre service et lisez les scans en attente. Deux des premiers cachent quelque chose.
today-try-hold = Sous { $link }, bloquez le conteneur du renseignement affiché par la démonstration. Visitez-le ensuite.
today-try-rule = Sous { $link }, testez sur les semaines passées une règle visant le code SH 08, puis ajoutez-la.
try-outlook = { $link } : les voies tiendront-elles les échéances du prochain navire ?
try-outlook-link = Lisez la prévision
try-remedy = Sinon, { $link }, et regardez la file prévue diminuer.
try-remedy-link = appliquez sa mesure
try-kill = { $link }. Ses voies passent aux autres, puis il redémarre.
try-kill-link = Coupez un nœud
try-case = { $link } : lisez pourquoi un conteneur est retenu, et signez.
try-case-link = Décidez d’un dossier
