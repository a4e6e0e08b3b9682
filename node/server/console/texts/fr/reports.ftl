# Model-translated.

report-period = Période
report-period-today = Aujourd’hui
report-period-week = Cette semaine
report-period-month = Ce mois-ci
report-period-unknown = La période doit être today, week ou month.
report-period-with-dates = Choisissez soit une période comme Aujourd’hui, soit un premier et un dernier jour.
report-period-not-offered = Ce rapport exige une période plus longue. Choisissez un premier et un dernier jour, ou laissez les deux vides.
report-submit = Afficher
report-no-figures = Il n’y a pas encore de chiffres pour cette période.
report-containers = Conteneurs
report-held = Retenus sur motif
report-found = Avec découverte
report-trend = Dernière période de { $time } : { $last }. Auparavant : { $before }
report-hit-rate = Taux de découverte
report-release-median = Délai médian de mainlevée en cas de contrôle
report-fairness-basis = { $containers ->
    [one] La période compte { $containers } conteneur.
   *[other] La période compte { $containers } conteneurs.
    }
report-fairness-lasting = Durables : { $lasting }, sur { $containers } conteneurs.
report-next-shift = Prochaine vacation, à partir de { $start } UTC
report-announced = Préavisés
report-arrivals = Arrivées attendues
report-lanes-needed = Voies nécessaires
reports-shift = Vacation
report-previous-shift = Vacation précédente
report-latest-shift = Dernière vacation
report-lanes-needed-now = Voies nécessaires maintenant
report-officers-needed = Agents nécessaires
report-rising = Taux de découverte en hausse
report-controlled = Contrôlés
report-examined = Visités
report-seized = Saisis
report-not-recorded = Éléments non enregistrés
report-policies = Politiques
report-models = Modèles
report-rulings = Décisions des agents
report-open-alarms = Alarmes non acquittées
report-nothing = Rien à afficher pour cette période.
report-sparse-rows = { $count ->
    [one] { $count } ligne a trop peu d’observations pour un résultat. Elle figure dans les téléchargements.
   *[other] { $count } lignes ont trop peu d’observations pour un résultat. Elles figurent dans les téléchargements.
    }
report-suppressed = masqué
report-too-few = trop peu
report-needed = { $have } sur { $need } nécessaires
report-range = { $low } à { $high }
report-events-of = { $events } sur { $total }
report-observed = observés : { $events }
report-chart = Graphique : { $title }. Ses valeurs figurent dans le tableau ci-dessous.
report-chart-first-rows = { $shown } premières lignes sur { $all }
