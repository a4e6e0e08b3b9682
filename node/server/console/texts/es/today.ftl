# Model-translated.
# Today, the supervisor's first page.
today = Hoy
today-trends = Las barras muestran los últimos siete períodos de 24 horas
today-trend = Últimas 24 h: { $last }. Media anterior: { $mean }
today-no-trends = Las tendencias, los hallazgos y los tiempos de levante no están disponibles ahora.
today-no-reports = Las tendencias y los tiempos de levante abarcan todo el puerto, así que su rol no los ve.
today-unread = Escaneos sin leer
today-unread-unit = en espera de un analista
today-backlog = Pendientes
backlog-threat = Sospecha de { $family }
backlog-evidence = Evidencia ausente o no concluyente
backlog-finding = Constatación de un detector
today-backlog-unit = { $count ->
    [one] caso espera a un funcionario
   *[other] casos esperan a un funcionario
}
today-late = { $count } fuera de plazo; el más antiguo, con { $time } de retraso
today-next-due = Ninguno está fuera de plazo. El próximo vence en { $time }
today-backlog-trend = Casos abiertos
today-approvals = Aprobaciones
today-approvals-unit = en espera de un segundo funcionario
today-approvals-kinds = Decisiones: { $rulings }. Otras solicitudes: { $requests }
today-approvals-expiry = La primera solicitud vence en { $time }
today-approvals-trend = Solicitudes aprobadas
today-vessels = Buques previstos
today-vessels-unit = en los próximos tres días
today-no-manifest = { $count ->
    [one] 1 contenedor no tiene manifiesto
   *[other] { $count } contenedores no tienen manifiesto
}
today-expected = previstos: { $count }
today-vessels-trend = Contenedores llegados
today-budget-unit = de { $budget } escaneos usados hoy
today-budget-mandatory = Escaneos adicionales por reglas y bloqueos: { $count }
today-scans-unit = escaneos en las últimas 24 h
today-budget-trend = Escaneos
today-finds = Hallazgos
today-finds-unit = en las últimas 24 h
today-finds-trend = Contenedores con hallazgo
today-release = Tiempo de levante con control
today-release-unit = mediana de las últimas 24 h
today-release-means = De la llegada al levante, para los contenedores escaneados, revisados o retenidos.
today-release-trend = Mediana del tiempo de levante
today-try = Qué probar
today-simulated = Este puerto es simulado, igual que su historial de contenedores SIMU.
today-try-reading = En { $link }, inicie el servicio y lea los escaneos en espera. Dos de los primeros ocultan algo.
today-try-hold = En { $link }, bloquee el contenedor de la denuncia que mostró la demostración. Luego haga su reconocimiento.
today-try-rule = En { $link }, haga la prueba retrospectiva de una regla para el código SA 08 con las últimas semanas, y añádala.
try-outlook = { $link }: ¿cumplirán los carriles los plazos del próximo buque?
try-outlook-link = Lea la previsión
try-remedy = Si no, { $link } y vea cómo baja la cola prevista.
try-remedy-link = aplique su medida
try-kill = { $link }. Sus carriles pasan a los demás, y luego se reinicia.
try-kill-link = Apague un nodo
try-case = { $link }: lea por qué un contenedor está retenido y firme.
try-case-link = Decida un caso
