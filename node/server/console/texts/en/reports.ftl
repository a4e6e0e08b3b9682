# Reports: periods, key figures, cells and charts.

report-period = Period
report-period-today = Today
report-period-week = This week
report-period-month = This month
report-period-unknown = The period must be today, week or month.
report-period-with-dates = Choose either a period such as Today, or a first and last day.
report-period-not-offered = This report needs a longer period. Choose a first and last day, or leave both empty.
report-submit = Show
report-no-figures = There are no figures for this period yet.
report-containers = Containers
report-held = Held for cause
report-found = With a find
report-trend = Last { $time }: { $last }. Before: { $before }
report-hit-rate = Hit rate
report-release-median = Median release time if controlled
report-fairness-basis = { $containers ->
    [one] The period has one container.
   *[other] The period has { $containers } containers.
    }
report-fairness-lasting = Lasting: { $lasting }, among { $containers } containers.
report-next-shift = Next shift, from { $start } UTC
report-announced = Notified
report-arrivals = Expected arrivals
report-lanes-needed = Lanes needed
reports-shift = Shift
report-previous-shift = Previous shift
report-latest-shift = Latest shift
report-lanes-needed-now = Lanes needed now
report-officers-needed = Officers needed
report-rising = Rising find rates
report-controlled = Controlled
report-examined = Examined
report-seized = Seized
report-not-recorded = Items not recorded
report-policies = Policies
report-models = Models
report-rulings = Decisions by officers
report-open-alarms = Unacknowledged alarms
report-nothing = Nothing to show for this period.
report-sparse-rows = { $count ->
    [one] One row has too few observations for a result. The downloads list it.
   *[other] { $count } rows have too few observations for a result. The downloads list them.
    }
report-suppressed = suppressed
report-too-few = too few
report-needed = { $have } of { $need } needed
report-range = { $low } to { $high }
report-events-of = { $events } of { $total }
report-observed = { $events } observed
report-chart = Chart: { $title }. The table below has its values.
report-chart-first-rows = First { $shown } of { $all } rows
