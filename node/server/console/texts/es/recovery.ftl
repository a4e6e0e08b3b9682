# Model-translated.

## The freeze after a restore

recovery-title = Recuperación
recovery-banner = Los levantes están congelados.
recovery-banner-means = El clúster se restauró. Ningún contenedor puede salir hasta que dos funcionarios confirmen la recuperación.
recovery-link = Comprobar qué puede haberse perdido
recovery-never = Este clúster nunca se ha congelado tras una restauración.
recovery-restored = La restauración contiene todo hasta { $until }. Los bloqueos, retenciones, decisiones y documentos posteriores pueden haberse perdido. Compare también con el sistema aduanero: esta lista no puede ser completa.
recovery-ended = La recuperación está confirmada y se han reanudado los levantes.
recovery-open = Pendientes ({ $count })
recovery-none-open = No hay entradas pendientes.
recovery-settled = Cerradas ({ $count })
recovery-bill = Conocimiento de embarque { $number }
recovery-gateway = Terminal { $terminal }
recovery-scanner = Escáner { $name }
recovery-scanner-means = Espere a esto antes de bloquear. Si el escáner no tiene pasarela, o tiene una de la versión 0.5.0, compruebe que sus escaneos se han recuperado y acepte la entrada.
recovery-accept-exits = Cerrar las entradas de los { $count } contenedores que salieron después de la copia de seguridad. Los que tengan una sospecha registrada generan su propia alarma.
recovery-accept-verdicts = Aceptar las { $count } entradas pendientes sobre imágenes. Bloquee antes los contenedores que un analista o un funcionario había detenido.
recovery-change = Cambio que hay que repetir
recovery-source = Comunicado por { $who }
recovery-resolved = Resuelta
recovery-accepted = Aceptada
recovery-would-leave = Obtendrá el levante al terminar la congelación
recovery-unknown = Sin estancia abierta
recovery-accept = Aceptar la entrada { $number }: sin más medidas
recovery-hold = Bloquear de nuevo
recovery-holds-title = 1. Repetir los bloqueos
recovery-holds-means = Bloquea cada contenedor y conocimiento de embarque que estaba detenido, aunque aún no tenga aviso previo. El desbloqueo requiere dos funcionarios. Registre de nuevo las incautaciones en la página del caso.
recovery-hold-all = { $count ->
    [one] Aplicar 1 bloqueo
   *[other] Aplicar { $count } bloqueos
}
recovery-no-holds = No falta ningún bloqueo.
recovery-held = Los bloqueos están vigentes.
recovery-confirm-title = 2. Confirmar ({ $count } de 2)
recovery-confirm-means = Cada funcionario debe aceptar todas las entradas que sigan pendientes. La segunda confirmación concede de inmediato el levante a todos los contenedores sin condiciones pendientes.
recovery-reason = Qué comprobó (queda en el registro; sin nombres)
recovery-confirm = Confirmar
recovery-confirm-second = Confirmar y reanudar los levantes
recovery-confirmed = Su confirmación quedó registrada.
recovery-reject = Rechazar la primera confirmación
recovery-awaits-second = Debe confirmar un segundo funcionario.
recovery-entries-open = Aún hay entradas pendientes. Repita sus bloqueos o acéptelas una por una.
recovery-bad-entry = «{ $text }» no es un número de entrada. Recargue la página.
remedy-recovery = Revise la lista de recuperación y repita los bloqueos perdidos.
status-frozen = Levante congelado
stage-frozen = espera el fin de la congelación
gate-frozen = Los levantes están congelados tras una restauración
gate-step-frozen = Dos funcionarios deben confirmar la recuperación.

indexes = Índices
indexes-built = creados
index-progress = { $index ->
    [history] historial de casos
    [personal] operadores comerciales
    [search] búsqueda e informes
   *[other] { $index }
    } { $percent } %
indexing-banner = Se están creando los índices: { $indexes }.
indexing-banner-means = La puerta y la cola funcionan. Los contenedores nuevos pueden tener que esperar su selección.
lookup-incomplete = Estos resultados están incompletos: el índice de búsqueda aún se está creando. Busque de nuevo más tarde.

## Messages whose English is in the code

recovery-detail-customs-hold = Estaba bloqueado o incautado.
recovery-detail-review = Esperaba una decisión o un control.
recovery-detail-customs-bill-hold = El conocimiento de embarque estaba bloqueado por la aduana.
recovery-detail-terminal-report = El reporte de la terminal sobre los contenedores detenidos.
recovery-detail-scans-awaited = Su pasarela debe entregar los escaneos anteriores a la restauración.
recovery-detail-verdict-lost = Puede faltar un dictamen sobre su imagen; dos personas deben declararla sin sospecha.
recovery-detail-image-review = Estaba en revisión; el único motivo conocido es su imagen, que deben leer dos personas.
recovery-detail-exit-after-backup = Salió entre la copia de seguridad y la restauración.
recovery-detail-exit-undated = Salió a una hora desconocida; compruebe si fue antes de la restauración.
alarm-recovery = { $about ->
    [frozen] El clúster se restauró; los levantes están congelados.
    [exits] Se han comunicado salidas anteriores a la restauración.
   *[other] Se comunicaron más pérdidas después de confirmarse la recuperación.
}
event-recovery_started = Levantes congelados tras una restauración
event-recovery_reported = Posibles pérdidas comunicadas
event-scanner_caught_up = Escaneos reenviados tras la restauración
event-recovery_confirmed = Recuperación confirmada
event-release_suspended = Levante suspendido
event-release_resumed = Levante vigente de nuevo
