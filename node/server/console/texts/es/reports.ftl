# Model-translated.
# Reports: periods, key figures, cells and charts.

report-period = Período
report-period-today = Hoy
report-period-week = Esta semana
report-period-month = Este mes
report-period-unknown = El período debe ser today, week o month.
report-period-with-dates = Elija un período como Hoy, o bien un primer y un último día.
report-period-not-offered = Este informe necesita un período más largo. Elija el primer y el último día, o deje ambos en blanco.
report-submit = Mostrar
report-no-figures = Aún no hay cifras de este período.
report-containers = Contenedores
report-held = Retenidos por sospecha
report-found = Con hallazgo
report-trend = Último tramo ({ $time }): { $last }. Antes: { $before }
report-hit-rate = Tasa de acierto
report-release-median = Mediana del tiempo de levante con control
report-fairness-basis = { $containers ->
    [one] El período tiene un contenedor.
   *[other] El período tiene { $containers } contenedores.
    }
report-fairness-lasting = Persistentes: { $lasting }, entre { $containers } contenedores.
report-next-shift = Próximo turno, desde { $start } UTC
report-announced = Con aviso previo
report-arrivals = Llegadas previstas
report-lanes-needed = Carriles necesarios
reports-shift = Turno
report-previous-shift = Turno anterior
report-latest-shift = Último turno
report-lanes-needed-now = Carriles necesarios ahora
report-officers-needed = Funcionarios necesarios
report-rising = Tasas de hallazgo en aumento
report-controlled = Controlados
report-examined = Con reconocimiento
report-seized = Incautados
report-not-recorded = Elementos no registrados
report-policies = Políticas
report-models = Modelos
report-rulings = Decisiones de funcionarios
report-open-alarms = Alarmas sin atender
report-nothing = No hay nada que mostrar de este período.
report-sparse-rows = { $count ->
    [one] Una fila tiene muy pocas observaciones para dar un resultado. Figura en las descargas.
   *[other] { $count } filas tienen muy pocas observaciones para dar un resultado. Figuran en las descargas.
    }
report-suppressed = omitido
report-too-few = insuficientes
report-needed = { $have } de { $need } necesarios
report-range = { $low } a { $high }
report-events-of = { $events } de { $total }
report-observed = observados: { $events }
report-chart = Gráfico: { $title }. Sus valores están en la tabla siguiente.
report-chart-first-rows = Primeras { $shown } de { $all } filas
