# The outlook above the lane board.
outlook-title = Previsión para { $terminal }
outlook-as-of = a las { $time }
outlook-computing = Se está calculando la previsión.
outlook-unavailable = La previsión no está disponible ahora.
outlook-calm = Los carriles bastan. No hace falta abrir otro.
outlook-queue-size = En espera: { $waiting }. Previstos en 24 horas: { $expected }.
outlook-will-miss = { $count ->
    [one] Se incumplirá 1 plazo
   *[other] Se incumplirán { $count } plazos
}
outlook-may-miss = { $count ->
    [one] Es probable que se incumpla 1 plazo
   *[other] Es probable que se incumplan { $count } plazos
}
outlook-first-miss = Primer plazo incumplido: { $time }.
outlook-missed-range = Según el ritmo de los carriles: de { $low } a { $high }.
outlook-unmeasured = Aún no se ha medido ningún ritmo, por eso los márgenes son amplios.
outlook-tight = Los carriles bastan, pero por poco
outlook-tight-means = Deberían cumplirse todos. Si los carriles van más lentos, podrían incumplirse hasta { $count }.
outlook-stuck = Falta un carril
outlook-no-lane-needed = No hace falta abrir otro carril
outlook-all-kept = Se cumplirán todos los plazos de las próximas 24 horas.
outlook-overdue = { $count ->
    [one] 1 contenedor en espera ya está fuera de plazo.
   *[other] { $count } contenedores en espera ya están fuera de plazo.
}
outlook-unservable = { $count ->
    [one] Ningún carril en servicio puede escanear 1 contenedor en espera.
   *[other] Ningún carril en servicio puede escanear { $count } contenedores en espera.
}
outlook-clears = Fin de la cola hacia: { $time }
outlook-left-over = Aún { $count } en espera dentro de 24 horas
outlook-range = (de { $low } a { $high })
outlook-range-open = ({ $low } como pronto, o mucho más tarde)
outlook-no-remedy = Ningún cambio en un solo carril los salva. Pida a la terminal que aplace plazos, o dé prioridad a los más importantes.
outlook-open = Abrir el carril { $lane } { $period }
outlook-longer-hours = Abrir el carril { $lane } fuera de su horario, { $period }
outlook-postpone = Aplazar el cierre del carril { $lane }, para usarlo { $period }
outlook-postpone-means = El botón anula el cierre en ese periodo. Vuelva a programarlo en el calendario del carril.
outlook-repair = Reparar el carril { $lane }
outlook-keep-open = Mantener abierto el carril { $lane }
outlook-closed-for = Motivo del cierre: { $reason }
outlook-or = O bien:
outlook-saves = { $count ->
    [one] Salva 1 plazo
   *[other] Salva { $count } plazos
}
outlook-still-missed = { $count ->
    [one] Aún se incumpliría 1.
   *[other] Aún se incumplirían { $count }.
}
outlook-remedy-reason = Para cumplir los plazos, según la previsión
outlook-applied = La apertura consta en el calendario del carril, donde puede anularla.
outlook-missed-list = Llegarán tarde: { $count }
outlook-queue-list = Cola por orden de llamada: { $count }
outlook-hours = { $count ->
    [0] Escaneos por hora; ninguna imagen sorteada para analistas
   *[other] Analistas por hora: hasta { $count }
}
outlook-hour = Hora desde
outlook-arriving = Llegadas
outlook-scans = Escaneos
outlook-analysts = Analistas
outlook-analysts-means = Los analistas se calculan para las imágenes que la política elige al azar, a cinco minutos cada una. Se omiten las horas sin trabajo.
outlook-standard = Plazo de servicio: { $time }
outlook-shift-report = Informe del turno
outlook-chart = Gráfico
outlook-chart-shows = La cola y la capacidad de los carriles en { $terminal }, en las últimas 6 y las próximas 24 horas
outlook-key-queue = Contenedores en espera, con su margen
outlook-key-capacity = Capacidad por hora
outlook-key-first-miss = Primer plazo incumplido
outlook-past = Últimas 6 horas
outlook-now = Ahora
outlook-vessel = { $name }: { $count }
outlook-open-page = Abrir la página Carriles
remedy-outlook = En Carriles, aplique la medida que propone la previsión.
remedy-unable = Repare el carril, o ciérrelo.
board-unable = No puede trabajar
board-cycle = Medido: { $seconds } s
board-cycle-means = El tiempo entre una llamada y la siguiente con el carril ocupado
today-lanes = Cola de los carriles
today-lanes-unit = en espera de escaneo
today-lanes-longest = Espera más larga: { $time }
today-lanes-expected = Previstos en 24 horas: { $count }
help-planning = Planificar los carriles
    Lea la previsión en la parte superior. Si se van a incumplir plazos, indica el cambio que salva más. Su botón lo aplica.
    Para un mantenimiento o un horario, abra el Calendario del carril. El carril se cierra y se abre después por sí solo.

# Containers with their expected call-ups.
calling-order = Orden de llamada
calling-order-means = Primero va la prioridad, luego los plazos que no pueden esperar, y luego la espera más larga. Las horas son estimaciones.
calling-order-all = Mostrar los { $count }
calling-order-priority = Prioridad
calling-order-ready = Espera desde
calling-order-due = Plazo
calling-order-called = Llamada probable
calling-order-remark = Observación
calling-order-later = No en 24 horas
calling-order-late = Tarde
calling-order-absent = Llamadas perdidas: { $count }

# A lane's calendar.
calendar = Calendario
calendar-title = Calendario del carril { $lane }
calendar-back = Todos los carriles y la previsión
calendar-no-lane = El carril { $lane } no existe. Elija uno en la página Carriles.
calendar-saved = Guardado.
calendar-is-open = El carril está abierto.
calendar-is-closed = El carril está cerrado.
calendar-closes = Cierre: { $time }
calendar-opens = Apertura: { $time }
calendar-switched-off = Alguien lo ha cerrado hasta nuevo aviso, así que su horario no se aplica. Ábralo en la página Carriles.
calendar-needs-upgrade = Los calendarios podrán cambiarse cuando termine la actualización del clúster.
calendar-periods = Cierres y aperturas previstos
calendar-no-periods = No hay nada previsto.
calendar-closure = Cierre
calendar-opening = Apertura adicional
calendar-cancel = Anular
calendar-plan = Programar un cierre o una apertura
calendar-kind = Tipo
calendar-from = Desde
calendar-until = Hasta
calendar-from-now = desde ahora hasta { $until }
calendar-from-until = de { $from } a { $until }
calendar-zone = Use la hora del puerto, que ahora es { $now }. Esto sustituye lo que haya previsto para ese periodo.
calendar-add = Añadir al calendario
calendar-bad-time = «{ $text }» no es una hora del puerto. Escriba una fecha y una hora, fuera de la hora que se salta al empezar el horario de verano.
calendar-reversed = El final debe ser posterior al inicio.
calendar-hours = Horario semanal
calendar-hours-means = Por ejemplo { $example }, o { $always }. De lunes a domingo, los días se escriben Mo Tu We Th Fr Sa Su. El horario sigue la hora del puerto, también en verano.
calendar-save-hours = Guardar el horario
calendar-standard = Plazo de servicio de { $terminal }
calendar-standard-hours = Espera máxima aceptable para un carril, en horas
calendar-standard-means = Se aplica a todos los carriles de la terminal. Un contenedor sin plazo propio va con retraso tras esta espera.
calendar-save-standard = Guardar el plazo
calendar-bad-standard = Escriba el plazo de servicio en horas, por ejemplo 36 o 1.5.

# A change that is tried on the live port.
what-if = ¿Y si…?
what-if-change = Cambio que simular
what-if-close = Cerrar un carril
what-if-open = Abrir un carril cerrado
what-if-add = Añadir un carril como…
what-if-hours = Cambiar el horario
what-if-scanned = Escanear otra proporción
what-if-percent = Proporción escaneada, en %
what-if-try = Simular
what-if-bad-percent = Escriba una proporción mayor que 0 y de 100 como máximo, por ejemplo 25.
what-if-bad-period = La previsión abarca las próximas 24 horas. Escriba un periodo dentro de ellas.
what-if-closed = Cerrar el carril { $lane } { $period }
what-if-added = Otro carril con el ritmo, los sensores y el horario del carril { $lane }
what-if-works = Horario del carril { $lane }: { $hours }
what-if-share = Escanear el { $percent } % de los contenedores anunciados que aún no están listos
what-if-costs = { $count ->
    [one] Cuesta 1 plazo
   *[other] Cuesta { $count } plazos
}
what-if-risks = { $count ->
    [one] Pone en riesgo 1 plazo más
   *[other] Pone en riesgo { $count } plazos más
}
what-if-same = No salva ni cuesta ningún plazo
what-if-unchanged = Sin el cambio
what-if-changed = Con el cambio
what-if-missed = Plazos incumplidos
what-if-mean-wait = Espera media
what-if-longest-queue = Cola más larga
what-if-left-over = En espera tras 24 horas
what-if-containers = Contenedores por escanear
what-if-reason = Simulado en la previsión
what-if-announced = No se ha cambiado nada. Se simulan 24 horas con la cola y los contenedores anunciados: { $announced }, de ellos { $selected } por escanear actualmente.
what-if-assumptions = Los márgenes suponen carriles un 10 % más rápidos o más lentos, o un 25 % hasta que se mida su ritmo. No se avería ningún otro carril y nada se escanea dos veces. Un contenedor sin plazo vence tras { $standard }.
