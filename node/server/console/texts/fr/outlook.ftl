# The outlook above the lane board.
outlook-title = Prévision pour { $terminal }
outlook-as-of = établie à { $time }
outlook-computing = La prévision est en cours de calcul.
outlook-unavailable = La prévision n’est pas disponible pour le moment.
outlook-calm = Les voies suffisent. Inutile d’en ouvrir une autre.
outlook-queue-size = En attente : { $waiting }. Attendus sous 24 heures : { $expected }.
outlook-will-miss = { $count ->
    [one] { $count } échéance sera manquée
   *[other] { $count } échéances seront manquées
}
outlook-may-miss = { $count ->
    [one] { $count } échéance risque d’être manquée
   *[other] { $count } échéances risquent d’être manquées
}
outlook-first-miss = Première échéance manquée : { $time }.
outlook-missed-range = Selon la cadence des voies : de { $low } à { $high }.
outlook-unmeasured = Aucune cadence n’est encore mesurée, d’où des fourchettes larges.
outlook-tight = Les voies suffisent, mais de justesse
outlook-tight-means = Toutes devraient être tenues. Si les voies ralentissent, il pourrait en être manqué jusqu’à { $count }.
outlook-stuck = Il manque une voie
outlook-no-lane-needed = Inutile d’ouvrir une autre voie
outlook-all-kept = Toutes les échéances des prochaines 24 heures seront tenues.
outlook-overdue = { $count ->
    [one] { $count } conteneur en attente a déjà dépassé son échéance.
   *[other] { $count } conteneurs en attente ont déjà dépassé leur échéance.
}
outlook-unservable = { $count ->
    [one] Aucune voie en service ne peut scanner { $count } conteneur en attente.
   *[other] Aucune voie en service ne peut scanner { $count } conteneurs en attente.
}
outlook-clears = La file sera résorbée vers { $time }
outlook-left-over = Encore { $count } en attente dans 24 heures
outlook-range = (de { $low } à { $high })
outlook-range-open = ({ $low } au plus tôt, ou bien plus tard)
outlook-no-remedy = Aucun changement d’une seule voie ne les sauve. Demandez au terminal de reporter des échéances, ou donnez la priorité aux plus importantes.
outlook-open = Ouvrir la voie { $lane } { $period }
outlook-longer-hours = Ouvrir la voie { $lane } hors horaires, { $period }
outlook-postpone = Reporter la fermeture de la voie { $lane }, pour l’utiliser { $period }
outlook-postpone-means = Le bouton annule la fermeture pour cette période. Replanifiez-la dans le calendrier de la voie.
outlook-repair = Réparer la voie { $lane }
outlook-keep-open = Garder la voie { $lane } ouverte
outlook-closed-for = Motif de la fermeture : { $reason }
outlook-or = Ou :
outlook-saves = { $count ->
    [one] Sauve { $count } échéance
   *[other] Sauve { $count } échéances
}
outlook-still-missed = { $count ->
    [one] { $count } resterait manquée.
   *[other] { $count } resteraient manquées.
}
outlook-remedy-reason = Pour tenir les échéances, selon la prévision
outlook-applied = L’ouverture figure au calendrier de la voie, où vous pouvez l’annuler.
outlook-missed-list = Seront en retard : { $count }
outlook-queue-list = File par ordre d’appel : { $count }
outlook-hours = { $count ->
    [0] Scans par heure (la politique n’envoie aucune image aux analystes)
   *[other] Analystes par heure : jusqu’à { $count }
}
outlook-hour = Heure dès
outlook-arriving = Arrivées
outlook-scans = Scans
outlook-analysts = Analystes
outlook-analysts-means = Les analystes sont comptés pour les images tirées au sort par la politique, à cinq minutes chacune. Les heures sans travail sont omises.
outlook-standard = Délai de service : { $time }
outlook-shift-report = Rapport de vacation
outlook-chart = Graphique
outlook-chart-shows = La file et la capacité des voies à { $terminal }, sur les 6 dernières et les 24 prochaines heures
outlook-key-queue = Conteneurs en attente, avec fourchette
outlook-key-capacity = Capacité par heure
outlook-key-first-miss = Première échéance manquée
outlook-past = 6 dernières heures
outlook-now = Maintenant
outlook-vessel = { $name } : { $count }
outlook-open-page = Ouvrir la page Voies
remedy-outlook = Sous Voies, appliquez la mesure que propose la prévision.
remedy-unable = Réparez la voie, ou fermez-la.
board-unable = Hors d’état
board-cycle = Mesuré : { $seconds } s
board-cycle-means = Le temps d’un appel au suivant quand la voie est occupée
today-lanes = File des voies
today-lanes-unit = en attente de scan
today-lanes-longest = Attente la plus longue : { $time }
today-lanes-expected = Attendus sous 24 heures : { $count }
help-planning = Planifier les voies
    Lisez la prévision en haut de la page. Si des échéances vont être manquées, elle indique le changement qui en sauve le plus. Son bouton l’applique.
    Pour une maintenance ou des horaires, ouvrez le Calendrier de la voie. La voie se ferme et s’ouvre ensuite d’elle-même.

# Containers with their expected call-ups.
calling-order = Ordre d’appel
calling-order-means = La priorité passe d’abord, puis les échéances qui ne peuvent attendre, puis l’attente la plus longue. Les heures sont des estimations.
calling-order-all = Afficher les { $count }
calling-order-priority = Priorité
calling-order-ready = Attend dès
calling-order-due = Échéance
calling-order-called = Appel probable
calling-order-remark = Remarque
calling-order-later = Pas sous 24 heures
calling-order-late = En retard
calling-order-absent = Appels manqués : { $count }

# A lane's calendar.
calendar = Calendrier
calendar-title = Calendrier de la voie { $lane }
calendar-back = Toutes les voies et la prévision
calendar-no-lane = La voie { $lane } n’existe pas. Choisissez-en une sur la page Voies.
calendar-saved = Enregistré.
calendar-is-open = La voie est ouverte.
calendar-is-closed = La voie est fermée.
calendar-closes = Fermeture : { $time }
calendar-opens = Ouverture : { $time }
calendar-switched-off = Quelqu’un l’a fermée jusqu’à nouvel ordre : ses horaires ne s’appliquent donc pas. Ouvrez-la sur la page Voies.
calendar-needs-upgrade = Les calendriers seront modifiables une fois la mise à niveau du cluster terminée.
calendar-periods = Fermetures et ouvertures prévues
calendar-no-periods = Rien n’est prévu.
calendar-closure = Fermeture
calendar-opening = Ouverture exceptionnelle
calendar-cancel = Annuler
calendar-plan = Prévoir une fermeture ou une ouverture
calendar-kind = Type
calendar-from = Début
calendar-until = Fin
calendar-from-now = dès maintenant et jusqu’à { $until }
calendar-from-until = de { $from } à { $until }
calendar-zone = Utilisez l’heure du port, actuellement { $now }. Ceci remplace tout ce qui est prévu pour cette période.
calendar-add = Ajouter au calendrier
calendar-bad-time = « { $text } » n’est pas une heure du port. Saisissez une date et une heure, hors de l’heure sautée au passage à l’heure d’été.
calendar-reversed = La fin doit suivre le début.
calendar-hours = Horaires hebdomadaires
calendar-hours-means = Par exemple { $example }, ou { $always }. Du lundi au dimanche, les jours s’écrivent Mo Tu We Th Fr Sa Su. Les horaires suivent l’heure du port, même en été.
calendar-save-hours = Enregistrer les horaires
calendar-standard = Délai de service de { $terminal }
calendar-standard-hours = Attente maximale acceptable pour une voie, en heures
calendar-standard-means = Il vaut pour toutes les voies du terminal. Un conteneur sans échéance propre est en retard après cette attente.
calendar-save-standard = Enregistrer le délai
calendar-bad-standard = Saisissez le délai de service en heures, par exemple 36 ou 1.5.

# A change that is tried on the live port.
what-if = Et si…
what-if-change = Changement à simuler
what-if-close = Fermer une voie
what-if-open = Ouvrir une voie fermée
what-if-add = Ajouter une voie comme…
what-if-hours = Changer les horaires
what-if-scanned = Changer la part scannée
what-if-percent = Part scannée, en %
what-if-try = Simuler
what-if-bad-percent = Saisissez une part supérieure à 0 et d’au plus 100, par exemple 25.
what-if-bad-period = La prévision couvre les prochaines 24 heures. Saisissez une période dans cet intervalle.
what-if-closed = Fermer la voie { $lane } { $period }
what-if-added = Une voie de plus, avec la cadence, les capteurs et les horaires de la voie { $lane }
what-if-works = Horaires de la voie { $lane } : { $hours }
what-if-share = Scanner { $percent } % des conteneurs annoncés qui ne sont pas encore prêts
what-if-costs = { $count ->
    [one] Fait manquer { $count } échéance de plus
   *[other] Fait manquer { $count } échéances de plus
}
what-if-risks = { $count ->
    [one] Met { $count } échéance de plus en danger
   *[other] Met { $count } échéances de plus en danger
}
what-if-same = Sans effet sur les échéances
what-if-unchanged = Sans changement
what-if-changed = Avec le changement
what-if-missed = Échéances manquées
what-if-mean-wait = Attente moyenne
what-if-longest-queue = File la plus longue
what-if-left-over = En attente dans 24 heures
what-if-containers = Conteneurs à scanner
what-if-reason = Simulé dans la prévision
what-if-announced = Rien n’a été modifié. La simulation couvre 24 heures, avec la file et les conteneurs annoncés : { $announced }, dont { $selected } à scanner actuellement.
what-if-assumptions = Les fourchettes supposent des voies 10 % plus rapides ou plus lentes, ou 25 % tant que leur cadence n’est pas mesurée. Aucune autre voie ne tombe en panne, et rien n’est scanné deux fois. Un conteneur sans échéance est en retard après { $standard }.
