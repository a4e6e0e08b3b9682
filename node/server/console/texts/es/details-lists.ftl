# Model-translated.
# Spanish for actors/core/domain/texts/en/lists.ftl.

detail-column-choices-limit = se pueden recordar { $max } encabezados como máximo; vuelva a poner algunos en automático o use un archivo de correspondencia
detail-list-code-incomplete = se ignoró: tiene menos de seis dígitos y puede haber perdido alguno
detail-list-expected-same-mass = igual en todas sus columnas
detail-list-mass-of-bill = se leyó como el peso de todo el conocimiento de embarque y cuenta una vez
detail-list-party-placeholder = un texto de relleno sustituye al nombre de un operador comercial
detail-list-sum-read-as-cargo = el peso de la línea { $line } es igual a la suma de las filas anteriores y se leyó como más carga; si es un total, rotúlelo «Total»
detail-list-sum-read-as-total = el peso de la línea { $line } es igual a la suma de las filas anteriores y se leyó como un total; si es carga, repita su número de contenedor
detail-scan-orders-limit = como máximo { $max } órdenes de escaneo pueden esperar documentos; suba antes sus manifiestos
detail-list-deadline-before-ready = se ignoró: es anterior a la hora en que el contenedor está listo
detail-list-expected-priority = un número entero de 0 a 255, donde el más alto va primero
detail-rule-deadline-range = indique un tiempo de 1 minuto a 30 días
detail-rule-urgency-reveals = las terminales ven las prioridades y los plazos, lo que revelaría qué busca esta regla; use dos reglas: una con el control y otra más amplia sin control ni sensores
