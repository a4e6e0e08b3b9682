# Model-translated.
# The frame, the queue, decisions, lanes, alarms, policies, the cluster and the log.

## Roles and log entries

role-viewer = lector
role-officer = funcionario
role-senior-officer = funcionario superior
role-operator = operador del sistema
role-system = sistema
role-device = dispositivo
role-auditor = auditor
role-monitor = monitor
role-observer = observador
role-analyst = analista de riesgos
role-administrator = administrador
role-privacy-officer = responsable de protección de datos
role-food-safety = inocuidad alimentaria
role-image-analyst = analista de imágenes
role-police = policía
event-announced = Aviso previo recibido
event-announced_again = Aviso previo recibido de nuevo
event-profiled = Declaración puntuada
event-enqueued = En cola para escaneo
event-assigned = Llamado al carril { $about }
event-pass_started = Entró en el carril { $about }
event-evidence_recorded = Resultados de detectores registrados
event-aborted = Escaneo interrumpido
event-concluded = Evaluación del riesgo completada
event-drill_began = Simulacro iniciado
event-drill_marked = Señal de actividad del simulacro
event-drill_approved = Simulacro aprobado
event-drill_rules_set = Reglas de simulacros modificadas
event-drill_ended = Simulacro finalizado
event-second_look_granted = Nuevo escaneo ordenado
event-evidence_after_conclusion = Resultados tardíos de detectores
event-adjudicated = Un funcionario decidió
event-reserved = Caso tomado o devuelto
event-ruling_sealed = El primer funcionario decidió
event-rulings_differ = El segundo funcionario discrepó
event-note_added = Nota añadida
event-note_retracted = Nota retirada
event-reassigned = Caso reasignado
event-bill_cargo_recorded = Carga sin contenedor registrada en su conocimiento de embarque
event-columns_remembered = Significado de las columnas guardado
event-installation_stored = Ajustes de la instalación guardados
event-certificate_requested = Certificado solicitado para una máquina
event-office_named = Nombre de la oficina fijado
event-manifests_set = Ajuste de manifiestos modificado
event-safety_instruction_set = Instrucción de seguridad radiológica fijada
event-ruled = Dos funcionarios decidieron
event-ruled_alone = Un funcionario decidió en solitario
event-departed = Salió del puerto
event-left_unreleased = Salió sin levante
event-arrived = Llegó a la terminal
event-routing_changed = Escala, puertos o conocimientos de embarque actualizados
event-move_permitted = Permiso de traslado expedido
event-air_measured = Aire del contenedor medido
event-nqr_reported = Comprobación NQR ordenada o registrada
event-scanner_defined = Escáner dado de alta
event-records_aligned = Registros asignados a camiones
event-checks_changed = Comprobaciones del carril pendientes o completadas
event-call_up_window_set = Franja de llamada modificada
event-lane_calendar_changed = Calendario del carril { $about } modificado
event-utc_offsets_set = Zona horaria registrada para el horario de los carriles
event-service_standard_set = Espera máxima modificada
event-lane_advised = Carril recomendado modificado
event-rescan_ordered = Nuevo escaneo ordenado
event-evidence_completed = Evidencia completada
event-scan_waiver_changed = Dispensa de escaneo solicitada, aprobada o finalizada
event-scan_waived = Escaneo dispensado
event-scan_waiver_revoked = Dispensa de escaneo revocada
event-scanner_installed = Escáner asignado a un carril
event-scanner_removed = Escáner dado de baja
event-scan_recorded = Escaneo registrado
event-record_received = Registro del escáner recibido
event-scan_detached = Escaneo asignado a otro contenedor
event-reported = Reporte registrado
event-standing_permit_set = Permiso permanente expedido o anulado
event-withdrawal_requested = Solicitada la retirada de un hallazgo o una lista de vigilancia
event-cause_withdrawn = Retirada de un hallazgo o una lista de vigilancia
event-cause_removed = Ya no lo detiene un hallazgo o una lista de vigilancia que se retiró, ni un escaneo sin asignar
event-delivery_confirmed = Entrega de estados confirmada, o pasarela retirada
event-permit_cancelled = Permiso de traslado anulado
event-move_started = Salió de la terminal con permiso de traslado
event-collected = Responsable de la recogida comunicado
event-visit_closed = Estancia cerrada
event-exit_retracted = Salida anulada
event-selection_carried_over = Selección anterior conservada
event-agency_hold_placed = Un organismo ordenó un bloqueo
event-agency_hold_lift_requested = Solicitado el fin del bloqueo de un organismo
event-agency_hold_lifted = Un organismo puso fin a su bloqueo
event-agency_hold_applied = Detenido por el bloqueo de un organismo
event-agency_hold_removed = El bloqueo de un organismo ya no se aplica
event-related_find = Detenido tras un hallazgo en su conocimiento de embarque
event-lane_opened = Carril { $about } abierto
event-lane_closed = Carril { $about } cerrado
event-selected = Controles seleccionados
event-rule_added = Regla de selectividad añadida
event-rule_retired = Regla de selectividad retirada
event-list_imported = Lista de vigilancia importada
event-list_removed = Lista de vigilancia eliminada
event-scans_ordered = Escaneos ordenados
event-hold_placed = Bloqueado
event-approval_requested = Doble aprobación solicitada
event-approved = El segundo funcionario aprobó
event-request_rejected = Solicitud rechazada
event-amended = Aviso previo modificado
event-withdrawn = Aviso previo anulado
event-founded = Clúster creado
event-placed = Tarea asignada a un nodo
event-image_review_opened = Imagen enviada a la sala de lectura
event-duty_started = Un analista inició su servicio
event-duty_ended = Un analista terminó su servicio
event-image_allocated = Imagen asignada a un analista
event-image_read = Imagen leída
event-image_review_settled = Revisión de imagen finalizada
event-examination_recorded = Reconocimiento registrado
event-photo_added = Foto añadida
event-log_key_set = Clave de firma del registro publicada
event-log_key_retired = Clave de firma del registro retirada
event-draw_key_set = Clave del sorteo publicada
event-personal_data_erased = Datos personales borrados
event-legal_hold_set = Orden de conservación modificada
event-privacy_retention_set = Conservación de datos personales modificada
event-clearance_changed = Situación aduanera modificada
event-device_duty_changed = Dispositivo del carril { $about } hecho opcional o exigido, o su dispensa modificada
event-lane_mode_set = Modo del carril { $about } modificado
event-observed = Escaneado en un carril de solo observación
event-policy_proposed = Política propuesta
event-policy_approved = Política aprobada
event-rollout_started = Despliegue iniciado
event-rollout_stopped = Despliegue parado
event-shadow_compared = Comparado con la política en sombra
event-canary_assessed = Evaluado en la ejecución como canario
event-canary_rolled_back = Canario revertido
event-fairness_checked = Equidad comprobada
event-rollout_requirements_set = Requisitos de despliegue modificados
event-removal_authorized = Traslado de lo incautado autorizado
event-withheld = Asiento confidencial

## Selection, holds and parties

without-scan = Sin escaneo
entry-redacted = Algunas partes de este asiento, y su prueba, requieren un rol de aduana.

## Around every page

to-the-content = Ir al contenido
view-examinations = Reconocimientos
view-targeting = Selectividad
view-vessels = Buques
more-views = Más
seek = Buscar
seek-what = Contenedor, precinto, operador, mercancía
set-name = Su nombre
views = Vistas
lanes = Carriles
queue = Cola
cluster = Clúster
policies = Políticas
log = Registro
simulated-port = Puerto simulado
simulated-port-means = Los camiones, las mercancías y las mediciones proceden del simulador
pause = Pausar actualizaciones
paused = Actualizaciones en pausa
log-out = Cerrar sesión
answered-by = Servido por el nodo { $node }
press-for-keys = Atajos de teclado: { $key }
policy-is = Política { $name }
# A script puts the seconds in place of the sign.
page-is-old = { "" } · hace % s
see-which = Estado del clúster
nothing-is-released = Los levantes están suspendidos: este nodo no tiene cuórum.
nodes-are-silent = { $count ->
    [one] Un nodo no responde.
   *[other] { $count } nodos no responden.
}
others-carry-on = Los demás nodos han tomado el relevo.
node-is-lost = El nodo { $node } no responde. Esta página está desactualizada.
own-node-is-lost = Este nodo no responde.
continue-on = Continuar en:
session-ended = Su sesión ha terminado. Inicie sesión de nuevo antes de enviar nada.
drill-under-way = Hay un simulacro en curso: { $name }, dirigido por { $who }.
drill-means = Pueden pararse nodos a propósito. Sus decisiones cuentan como siempre.
for-so-long = desde hace { $time }
not-now = Página no disponible
try-again = Reintentar
not-found = No encontrado
not-done = No realizado
not-confirmed = Sin confirmar
not-confirmed-means = Se agotó el tiempo de espera, pero la solicitud puede haber surtido efecto. Vuelva y compruébelo antes de repetirla.
reason = Motivo

## Keys

keys = Atajos de teclado
all-keys = todos los atajos
key-move = caso siguiente, anterior
key-open = abrir el caso
key-take = tomar el caso
key-next = tomar el caso siguiente
key-rule = conceder el levante, remitir a reconocimiento, incautar; no se envía nada hasta que firme
key-go = ir a la cola; g e reconocimientos, g t selectividad, g l carriles, g a alarmas, g c clúster
key-pause = pausar actualizaciones
key-help = esta lista
letters-off = Desactivar los atajos de una tecla
letters-on = Activar los atajos de una tecla
close = Cerrar

## Alarms

alarms = Alarmas
how-many-alarms = { $count ->
    [0] Sin alarmas
    [one] Una alarma
   *[other] { $count } alarmas
}
since = Desde
more-alarms = { $count } más
node-recovered = El nodo { $node } se ha recuperado.
alarm-is-resolved = Resuelta: { $cause }
remedy-recovered = Dé por atendida la alarma para cerrarla.
remedy-radiation = Siga la instrucción de seguridad radiológica del puerto.
port-instruction = Instrucción de seguridad radiológica
port-instruction-none = El puerto no ha fijado ninguna. Puede hacerlo un funcionario superior o un administrador.
port-instruction-hint = Se muestra con cada alarma de radiación. Queda en el registro, así que indique cargos, no personas.
port-instruction-save = Guardar instrucción
has-seen-to-it = Atendida por { $who }: { $reason }
what-was-done = Medida adoptada o motivo para posponerla
acknowledge = Dar por atendida
shelve = Posponer 8 h
remedy-exit = Detenga el contenedor si aún puede y registre la medida adoptada.
remedy-late = Revise el caso ahora y, si la sospecha persiste, ordene localizar el contenedor o hacerlo volver.
remedy-manifest = Pida los manifiestos que faltan al transportista o al declarante, o bloquee los contenedores para que se escaneen.
remedy-storage = Decida estos casos o inicie el procedimiento para mercancías con el plazo de depósito vencido.
remedy-transit = Pregunte en el destino si el contenedor está allí; si no está, ordene localizarlo.
remedy-collector = Pregunte a la terminal si la recogida estaba autorizada; si no lo estaba, ordene detener el contenedor.
remedy-scan = Mire el escaneo y bloquee el contenedor si el asunto no puede esperar.
remedy-scanner = Compruebe el escáner, su carpeta y su pasarela.
remedy-image-review = { $about ->
    [arbitration] Pida a un funcionario superior que decida en la sala de lectura.
    [expired] Mire la imagen en su caso.
    [lowered] Compruebe que fue intencionado.
   *[other] Pida a un funcionario o analista de imágenes que inicie el servicio en Lectura.
}
remedy-record = Abra el caso y pida que se escanee de nuevo el contenedor o se corrija la exportación del escáner.
remedy-refused = Pida al remitente que corrija el documento y lo reenvíe, y compruebe los contenedores que figuran en él.
remedy-undelivered = Llame a la terminal para que detenga los contenedores y pida que se revise su pasarela EDI.
remedy-selection = Pida a un operador del sistema que revise el líder y las listas de vigilancia. Mientras tanto, los contenedores en espera no obtienen el levante.
remedy-drift = Pida que se revise el detector o se vuelva a entrenar la política.
remedy-node = Reinicie o sustituya el nodo.
remedy-clock = Sincronice el reloj del nodo.
remedy-store = Pida a un operador del sistema que aplique la solución indicada en el estado del clúster.
remedy-disk = Libere espacio en el disco.
remedy-lane = Revise el nodo que debería ejecutar el carril.
remedy-lost = Pida a un operador del sistema que importe los datos de una copia de seguridad o del disco de un nodo eliminado.
remedy-archive = Pida a un operador del sistema que revise el archivo histórico antes de que se llenen los discos.
remedy-security = Avise al equipo de seguridad. Cada evento figura en los registros técnicos de los nodos.
remedy-alone = Pida a otro funcionario que revise la decisión.
alarm-node = El nodo { $about } no responde.
remedy-partner = Compruebe la conexión con el organismo socio y su cuota. Los contenedores nuevos esperan hasta que responda.
remedy-list = Importe una copia actual de la lista de vigilancia.
remedy-webhook = Avise al responsable del sistema receptor. No conocerá los nuevos bloqueos, retenciones y levantes hasta que se reanude la entrega.
remedy-witness = Avise al auditor. El cribado continúa, pero este testigo no protege los nuevos asientos del registro.
remedy-certificate = Pida a un administrador que renueve el certificado antes de esa fecha.
remedy-split = Llame ahora al administrador: hay que parar uno de los dos clústeres.
remedy-revocation = Pida a un operador del sistema que instale en este nodo la lista de revocación actual de la CA.
remedy-settings = Pida a un operador del sistema que corrija la configuración de este equipo.
remedy-algorithm = Revise el servidor de modelos. Los contenedores que requieren su algoritmo quedan retenidos hasta que responda.
remedy-second-person = Pida a una segunda persona que compruebe que fue intencionado.
remedy-fairness = Pida a un analista de riesgos que busque la causa en el informe de equidad.
remedy-draw = Pida a una segunda persona que compruebe por qué cambió la selección.

## Lanes

lane = Carril
state = Estado
container = Contenedor
detectors = Detectores
detectors-in-order = Detectores de la entrada a la salida
next = Siguiente
last-hour = Última hora
change = Cambiar
wait-for-a-lane = En espera de escaneo
longest-wait = Espera más larga
usual-wait = Espera típica, última hora
scanned-last-hour = Escaneados en la última hora
of-planned = de { $count } previstos
wait-for-an-officer = En espera de decisión
no-lane-yet = Aún no hay carriles
define-a-lane = Definir un carril
define-a-lane-how = Indique sus detectores y las claves públicas de estos.
announce-the-first = Enviar el primer aviso previo
announce-the-first-how = Use una declaración de aduana o conecte el sistema operativo de la terminal.
no-node-runs-it = Sin conexión
scanning = Escaneando
closed = Cerrado
free = Libre
on-node = nodo { $node }
longer-than-usual = { $time }, normalmente { $usual }
of-about = { $time } de aprox. { $usual }
says-why = { $who }: { $reason }
takes-what-stands-there = Paso directo, sin llamada
of = de { $count }
all-fine = Todo bien
missing = Sin conectar: { $devices }
drifts = Con deriva: { $devices }
scanner-gateway-silent = Sin contacto con la pasarela de { $scanner }
scanner-folder-unreadable = No se puede leer la carpeta de { $scanner }
scanner-faulty = { $scanner } tiene una avería o el reloj desajustado
scanner-quiet = Sin escaneos recientes de { $scanner }
lane-mode = Modo
lane-observe = Poner el carril { $lane } en solo observación
lane-observe-means = El carril registrará y recomendará, pero no detendrá ningún contenedor. Esto genera una alarma que otra persona debe dar por atendida.
lane-observes = Solo observación
lane-observes-means = Este carril registra y recomienda, pero no detiene ningún contenedor
lane-not-ready = No está listo
lane-controller = Controlador del carril
close-lane = Cerrar
close-lane-number = Cerrar el carril { $lane }
open-lane = Abrir
open-lane-number = Abrir el carril { $lane }
closing-means = Antes se completa el escaneo en curso.
closing-means-for-scanners = Sus escáneres no generan alarmas por inactividad. Los escaneos que entreguen se siguen registrando.
scanning-so-far = Escaneando, { $percent } por ciento del tiempo habitual
nothing-on-the-lane = El carril está vacío

## Queue

cases-wait = { $count ->
    [0] No hay casos abiertos
    [one] Un caso abierto
   *[other] { $count } casos abiertos
}
so-many-late = { $count } fuera de plazo
decide-by-means = El plazo vence una hora después del escaneo o dos horas antes de la salida
cases-in-order = Casos, los más urgentes primero
decide-in = Vence en
because = Motivo
officer = Funcionario
more-due-later = Y { $count } más, con plazo posterior.
in-exam = Remitido
late-by = { $time } de retraso
you = Usted
someone-other-than = Decidido por { $officers }; necesita otro funcionario
take = Tomar
take-container = Tomar { $container }
queue-all = Todos
queue-mine = Míos
queue-approvals = Esperan mi aprobación
queue-overdue = Fuera de plazo
queue-any-vessel = Cualquier buque
queue-any-reason = Cualquier motivo
queue-filter = Filtrar
queue-no-match = Ningún caso coincide con estos filtros.
queue-no-name = Indique primero su nombre, arriba a la derecha
queue-coming = Contenedores en proceso de cribado: { $count }. Los que queden detenidos aparecerán aquí automáticamente. Sígalos en { $lanes }.
nothing-waits = La cola está vacía.
practise = Practicar con un caso cerrado
open-the-case = Abrir caso
queue-radiation = Radiación
take-next = Tomar el caso siguiente
no-next-case = Ningún otro caso espera su decisión.
give-back = Devolver
reassign = Reasignar
reassign-to = Funcionario
reassign-empty = Nadie: devolver a la cola
reassign-known = Sin inicio de sesión, la lista muestra los nombres de quienes han trabajado en un caso abierto.
reassign-unlisted = No se pudo obtener la lista de funcionarios. Recargue la página para reintentarlo.
reassign-case = Reasignar caso
who-takes-it = Introduzca su nombre
who-takes-it-why = Este nodo no tiene inicio de sesión. Los casos se reservan y se firman con el nombre que introduzca.
name-format = Use un nombre de 1 a 64 caracteres, como Ana Silva
name-is-fixed = Su nombre procede de su sesión. Ciérrela para cambiarlo
change-officer = Continuar como otro funcionario

## Deciding

decided-to = { $who } decidió { $ruling }: { $reason }
waits-for-another-officer = En espera de otro funcionario
waits-for-an-officer = En espera de un funcionario
awaiting-examination = En espera de reconocimiento
your-decision = Su decisión
your-decision-as-second = Su decisión, como segundo funcionario
your-decision-settles-it = Su decisión, como tercer funcionario
nothing-to-decide = No se necesita decisión
yours-for = suyo durante { $time }
first-has-decided = { $who } ha decidido. Esa decisión queda oculta hasta que decida un segundo funcionario.
two-differ = Dos funcionarios discrepan. Decide un tercero, o cede uno de los dos.
not-second-on-own-case = Usted ya ha decidido. No puede aprobar su propia decisión.
decide-otherwise = Cambiar su decisión, o decidir en solitario en una emergencia
works-on-it = Reservado por { $who } durante { $time } más.
role-does-not-decide = Su rol no puede decidir este caso.
exercise-had = Contenido real: { $truth }
exercise-had-nothing = No había nada oculto.
exercise-truth-unknown = El contenido real no se registró.
your-name = Su nombre
choose-one = Elija una opción
in-your-words = Comentarios
remarks-optional = Comentarios (opcionales)
remarks-required = Comentarios (obligatorios)
reason-keys = luego elija su motivo, del primero al noveno; Intro dos veces firma
reason-true-match = Coincidencia en lista de vigilancia confirmada
reason-goods = Se explica por las mercancías declaradas
reason-papers = Se explica por los documentos o el precinto
reason-false-alarm = Falsa alarma
reason-not-cleared = La sospecha persiste
reason-found = Se hallaron mercancías prohibidas
reason-other = Otro, véanse los comentarios
reason-nothing-found = Reconocimiento sin hallazgo
reason-intelligence = Información de inteligencia o denuncia
reason-misdeclared = Mercancías no declaradas o mal declaradas
reason-unconfirmed = Información de inteligencia no confirmada
reason-in-error = Incautado por error
reason-order = Orden judicial o aduanera
action-refer = Remitir a reconocimiento
action-scan = Remitir a escaneo
action-lift-hold = Desbloquear
action-place-hold = Bloquear
effect-place-hold = No se puede conceder el levante hasta que dos funcionarios desbloqueen el contenedor.
action-waive = Dispensar el control
action-reverse = Revocar la incautación
action-removal = Autorizar traslado de lo incautado
action-emergency-release = Levante de emergencia
effect-release = El contenedor puede salir. Se puede volver a retener mientras no haya salido.
effect-emergency-release = El contenedor puede salir por decisión suya, sin un segundo funcionario. Esto genera una alarma que otra persona debe dar por atendida.
effect-first = Aún no ocurre nada: un segundo funcionario debe decidir lo mismo. Entonces: { $effect }
effect-second = Si el primer funcionario decidió otra cosa, decide un tercero. Si coinciden: { $effect }
effect-hold = El contenedor se queda hasta que un funcionario conceda el levante o lo incaute.
effect-seize = El contenedor queda incautado. Revocar una incautación requiere dos funcionarios.
effect-refer = No se puede conceder el levante hasta que se registre el reconocimiento o dos funcionarios lo dispensen.
effect-scan = No se puede conceder el levante hasta que se escanee el contenedor o dos funcionarios dispensen el escaneo.
effect-approval = Surte efecto cuando lo hayan firmado dos funcionarios.
effect-reverse = Surte efecto cuando lo hayan firmado dos funcionarios. Si el contenedor sigue en el puerto, queda entonces retenido.
effect-removal = El contenedor incautado puede salir del puerto sin alarma. La incautación sigue vigente.
release-needs-examination = Antes del levante, el reconocimiento debe registrarse o dispensarse.
release-needs-lifting = Antes del levante, dos funcionarios deben desbloquear el contenedor.
release-needs-agency = Antes del levante, cada organismo debe poner fin a su bloqueo del contenedor o de su conocimiento de embarque.
release-needs-reading = Antes del levante, un analista debe leer su imagen.
release-needs-dismissal = Antes del levante, dos funcionarios deben descartar la coincidencia en la lista de vigilancia.
release-needs-manifest = Antes del levante, debe llegar el manifiesto.
release-takes-two = Tras un hallazgo, una alarma de radiación o una alarma NQR, y mientras esté pendiente una comprobación NQR ordenada, el levante requiere dos funcionarios.
to-the-examination = Registrar reconocimiento
further-actions = Otras acciones
two-officers = 2 funcionarios
you-approve = aprobar
approval-is-pending = { $who } solicita la aprobación de un segundo funcionario: { $action }. { $reason }
signed-done = Firmado y registrado.
signed-awaits = Firmado. Surte efecto cuando otro funcionario esté de acuerdo.
signed-held = El contenedor está retenido, pero la remisión no se confirmó. Si aún aparece en Otras acciones, fírmela de nuevo.
choose-a-decision = Elija una decisión.
reason-is-missing = Escriba sus comentarios. Son obligatorios con «Otro» y en una emergencia.
reason-does-not-fit = Ese motivo no corresponde a la decisión «{ $decision }». Elija otro.
reason-contradicts-release = «{ $reason }» es un motivo para retener o incautar un contenedor. Hágalo, o indique el motivo por el que puede salir.
reason-contradicts-stop = «{ $reason }» es un motivo para conceder el levante. Concédalo, o indique el motivo por el que el contenedor debe quedarse.
reason-contradicts-find = «{ $reason }» contradice el hallazgo registrado. Si el hallazgo fue un error, corrija antes el acta de reconocimiento. Si no, indique el motivo por el que el contenedor puede salir a pesar de él.
reason-is-too-long = Acorte sus comentarios en { $count } caracteres o ponga los detalles en una nota.
emergency-does-not-apply = La excepción de emergencia no se aplica a «{ $decision }». Desmárquela.
emergency = Emergencia
emergency-means = Emergencia: decidir en solitario. Esto genera una alarma.
emergency-overrides = Un levante de emergencia pasa por alto: { $entries }.
without-second = sin un segundo funcionario
takes-two = Un segundo funcionario debe decidir lo mismo.
check-and-sign = Revisar y firmar
sign-this = ¿Firmar esta decisión?
signing-means = Su decisión se registra a su nombre y no se puede eliminar.
signing-while-observing = En un carril que solo observa, rige su procedimiento actual sobre el contenedor. Comunique también esta decisión a sus responsables.
sign = Firmar

## Cluster

role = Rol
does-not-answer = No responde
leader = Líder
follower = Seguidor
standby = De reserva
out-of-service = Fuera de servicio
term = mandato { $number }
last-heard = Última señal
answers-this-page = sirve esta página
so-long-ago = hace { $time }
never = nunca
log-entries = { $count ->
    [one] Un asiento
   *[other] { $count } asientos
}
entries-behind = { $count } de retraso
root-of-the-log = Hash raíz del registro
clock = Desfase del reloj
so-much-off = { $time }
not-known = desconocido
runs-lanes = Carriles
actors = Tareas
devices = Dispositivos
memory = Memoria
disk = Disco
disk-free = libres
all-nodes-work = { $count ->
    [one] El nodo funciona
   *[other] Los { $count } nodos funcionan
}
some-nodes-work = Nodos en funcionamiento: { $up } de { $count }
node-leads = El nodo { $node } es el líder.
nobody-leads = No hay líder.
cluster-version = Versión del clúster: { $number }.
nodes-side-by-side = Comparación de nodos
node-number = Nodo { $node }
put-into-service = Poner en servicio
take-out-of-service = Dejar fuera de servicio
make-leader = Designar líder

## Policies

things-adrift = { $count ->
    [0] No se detecta deriva
    [one] Una alarma de deriva
   *[other] { $count } alarmas de deriva
}
drift = Deriva respecto de los datos de entrenamiento
drift-not-monitored = La deriva no se supervisa
drift-not-measured = La deriva aún no se ha medido
drift-means = una barra llena genera una alarma
nothing-watched = Aún no hay estadísticas de deriva.
name = Nombre
by = Por
active = activa
what-it-would-change = Comparar con la política activa
what = Asunto
containers = Contenedores
how-far = Nivel
looked-into = Acción
way-to-an-alarm = { $percent } % del umbral de alarma
checked-and-found = Qué se comprobó y qué se encontró
what-was-found = Resultado de la comprobación
begin-anew = Restablecer
none-concluded = Aún no se ha evaluado ningún contenedor
others-with = { $count ->
    [0] { $policy } no cambiaría ningún resultado
    [one] { $policy } cambiaría un resultado
   *[other] { $policy } cambiaría { $count } resultados
}
judged-by-both = Los últimos { $count } contenedores, evaluados por ambas políticas con la misma evidencia.
by-the-active = Política activa
which-ones = Resultados que cambian
last-ones-first = los más recientes primero
then = Esta política

## Log

around-it = Asientos contiguos
the-last-ones = Últimos asientos
entry-or-container = Asiento o contenedor
go = Ir
root-over-all = Hash raíz de los { $count } asientos
keep-the-root = Este hash no está firmado. Para detectar cambios posteriores, guarde un punto de control firmado fuera del puerto: { $command }
entry-is = Asiento { $number }: { $event }
when = Cuándo
what-it-says = Contenido
so-many-bytes = { $count } bytes
proof = Prueba de inclusión
so-many-joins = SHA-256, { $count } pasos
leads-to-the-root = Ruta al hash raíz de { $count } asientos
proof-good = El asiento concuerda con el hash raíz que comunica este nodo
proof-needs-trust = El asiento, la prueba y la raíz proceden de este nodo, así que no demuestran que el registro nunca se reescribió. Verifique un recibo firmado con una clave obtenida antes o por otra vía:
proof-bad = Este asiento no concuerda con el hash raíz. Conserve el archivo y avise al auditor.
hashes-to-the-root = Hashes desde el asiento hasta la raíz
this-entry = este asiento
root = raíz
check-it-without = Verificar sin conexión
or-with-a-shell = Un intérprete de comandos puede calcular la raíz del archivo descargado. Compárela con una raíz de confianza del mismo tamaño:
entries-newest-first = Asientos, los más recientes primero
entry = Asiento
time = Hora

## Logging in, and who I am

log-in = Iniciar sesión
log-in-at = Iniciar sesión en { $provider }
nobody-has-to-log-in = La autenticación está desactivada en este nodo; no hace falta iniciar sesión.
go-on = Continuar
one-login = Este enlace funciona una sola vez.
link-or-code = Enlace o código de un administrador
under-your-name = Sus decisiones se registran a su nombre.
provider-says = El proveedor de identidad comunica: { $what }.
everybody-means = La autenticación está desactivada: cualquiera en esta máquina puede hacerlo todo, con el nombre que introduzca aquí.
your-roles = Sus roles
no-roles = Aún ninguno. Los asigna un administrador: { $command }
terminal = Terminal
all-terminals = todas
your-decisions = Sus decisiones
only-you-see-this = entre los últimos { $count } contenedores; solo usted ve esto
seized-afterwards = de ellos, incautados después
another-decided-the-same = Confirmadas por otro funcionario
exercises-judged = Ejercicios
exercises-right = de ellos, bien decididos
usual-time-to-decide = Mediana del tiempo entre el escaneo y su decisión

## Events, alarms and refusals whose English is in the code

event-node_up = Nodo accesible
event-node_down = Nodo caído
event-version_activated = Nueva versión del clúster activada
event-lane_defined = Carril definido
event-lane_removed = Carril { $about } eliminado
event-policy_added = Política añadida
event-policy_activated = Política activada
event-policy_adopted = Política activada
event-model_added = Modelo añadido
event-disputed = Se declararon otras mercancías
event-node_enrolled = Nodo incorporado
event-standby_enrolled = Nodo de reserva incorporado
event-node_drained = El nodo cede sus tareas
event-node_zone_set = Zona de un nodo definida
event-document_stored = Documento guardado
event-copies_set = Número de copias definido
event-account_bound = Vínculo de una cuenta modificado
event-sharing_changed = Intercambio de listas modificado
event-share_queried = Lista consultada por un socio
event-webhook_changed = Webhook modificado
event-webhooks_advanced = Avance de los webhooks registrado
event-node_undrained = El nodo vuelve a estar en servicio
event-node_removed = Nodo eliminado
event-restored = Restaurado desde una copia de seguridad
event-drift_alarmed = Deriva detectada
event-chart_reset = Deriva revisada
event-alarm_raised = Alarma
event-alarm_cleared = Causa de la alarma resuelta
event-alarm_acknowledged = Alarma atendida
event-alarm_shelved = Alarma pospuesta
event-retention_set = Reglas de conservación modificadas
event-readings_deleted = Mediciones eliminadas
event-role_granted = Rol asignado
event-role_revoked = Rol revocado
event-login_link_made = Enlace de inicio de sesión emitido
event-session_began = Sesión iniciada
event-session_used = Sesión utilizada
event-sessions_ended = Sesión finalizada
event-user_changed = Cuenta modificada o utilizada
alarm-witness = El testigo { $about } no refrenda el registro.
alarm-revocation = El nodo { $about } rechazó una lista de revocación de certificados.
alarm-algorithm = El nodo { $about } no puede usar un algoritmo externo.
alarm-observe = El carril { $about } solo observa y no detiene ningún contenedor.
alarm-radiation = Alarma de radiación en { $about }.
alarm-exit = { $about } salió del puerto sin levante.
alarm-late = Tras la salida de { $about } hay un hallazgo, una coincidencia en lista de vigilancia o documentos contradictorios.
alarm-manifest = Venció el plazo del manifiesto de { $about }.
alarm-storage = Venció el plazo de depósito de { $about }.
alarm-transit = { $about } no llegó a tiempo tras un traslado.
alarm-collector = El responsable de la recogida de { $about } es sospechoso o no se pudo comprobar.
alarm-scan = { $about } tiene un escaneo sospechoso y aún espera su manifiesto o un carril.
alarm-scanner = { $about } no entrega escaneos.
alarm-image-review = { $about ->
    [unstaffed] Hay imágenes en espera y ningún analista está de servicio.
    [second-reader] Hay imágenes que esperan una segunda lectura de otra persona.
    [arbitration] Hay dictámenes contradictorios que esperan un arbitraje.
    [expired] Una revisión de imagen venció sin dictamen.
    [lowered] La nueva política envía menos imágenes a lectura.
   *[overdue] Hay imágenes que llevan demasiado tiempo esperando su lectura.
}
alarm-record = Un registro de { $about } no se puede leer por completo.
alarm-refused = Un documento de { $about } se rechazó total o parcialmente.
alarm-undelivered = Hay bloqueos, retenciones o revocaciones de levante que no han llegado a { $about }.
alarm-selection = Hay contenedores que llevan demasiado tiempo esperando su selección.
alarm-drift = { $about } se desvía de los datos de entrenamiento de la política.
alarm-clock = El reloj del nodo { $about } está desajustado.
alarm-store = Un almacén de datos está dañado o lleno (nodo { $about }).
alarm-disk = El disco del nodo { $about } está casi lleno.
alarm-lane = Ningún nodo ejecuta el carril abierto { $about }.
alarm-alone = Una persona decidió en solitario sobre { $about }; se requieren dos.
alarm-partner = Los contenedores no se cotejan con la lista del socio { $about }.
alarm-list = La lista de vigilancia { $about } está desactualizada o es ilegible.
alarm-draw = Se sustituyó la clave del sorteo, o se redujeron los controles.
refusal-NOT_FOUNDED = El clúster aún no se ha creado.
refusal-ALREADY_FOUNDED = El clúster ya está creado.
refusal-INVALID_ARGUMENT = Un campo tiene un valor no permitido.
refusal-REQUEST_ID_REUSED = Esta solicitud ya se envió con otro contenido.
refusal-REQUEST_EXPIRED = Esta solicitud es demasiado antigua.
refusal-UNKNOWN_INSPECTION = Esta inspección no existe.
refusal-UNKNOWN_CONTAINER = No hay ningún contenedor con este número en el puerto.
refusal-UNKNOWN_SCANNER = Este escáner no existe.
refusal-UNKNOWN_JOB = Este trabajo o su informe no existe.
refusal-JOB_CONFLICT = Hay un trabajo de este tipo pendiente, o este trabajo ya terminó.
refusal-INSTALLATION_CHANGED = La instalación ha cambiado entretanto.
refusal-UNKNOWN_LANE = Este carril no existe.
refusal-UNKNOWN_POLICY = Esta política no existe.
refusal-UNKNOWN_NODE = Este nodo no existe.
refusal-WRONG_STAGE = El estado actual del contenedor no lo permite.
refusal-FENCED = Esta tarea la tiene ahora otro nodo.
refusal-SEQUENCE_TOO_OLD = Este comando es demasiado antiguo.
refusal-STALE_PLAN = Algo ha cambiado entretanto.
refusal-LANE_BUSY = Ya hay un contenedor en el carril.
refusal-LANE_CLOSED = El carril está cerrado.
refusal-LANE_UNABLE = El carril no puede medir lo que exige la política.
refusal-WRONG_PASS = Las mediciones son de otra pasada.
refusal-READING_REPLAYED = Estas mediciones ya se habían recibido.
refusal-ALREADY_CONCLUDED = Esta inspección ya tiene una recomendación.
refusal-EVIDENCE_CHANGED = La evidencia no es la registrada.
refusal-VERDICT_DIFFERS = Al repetir el cálculo, el resultado es otro.
refusal-POLICY_CHANGED = Ahora está activa otra política.
refusal-STALE_BOOT = El nodo se ha reiniciado entretanto.
refusal-STALE_EPOCH = Esta tarea la tiene ahora otro nodo.
refusal-VERSION_NOT_ACTIVE = Aún no todos los nodos conocen esta versión.
refusal-NOT_RELEASED = El contenedor no tiene levante y no debe salir.
refusal-TOO_MANY = Se ha alcanzado el límite.
refusal-NODE_ID_USED = Este número de nodo pertenece a otra carpeta de datos.
refusal-NODE_REMOVED = El nodo se eliminó y no puede volver.
refusal-QUORUM_AT_RISK = Sin este nodo quedarían muy pocos votos.
refusal-LOG_AT_RISK = El resto del clúster aún no tiene todo el registro.
refusal-UNKNOWN_CHART = Esta deriva no se supervisa.
refusal-DRIFT_CHANGED = La deriva ha cambiado entretanto.
refusal-UNKNOWN_MODEL = Este modelo no existe.
refusal-PROGRAM_OUTDATED = El programa del nodo no conoce la versión activa.
refusal-UNKNOWN_ALARM = Esta alarma no existe.
refusal-LAST_ADMINISTRATOR = No quedaría ningún administrador.
refusal-UNKNOWN_LINK = Este enlace ya no es válido.
refusal-UNKNOWN_USER = Esta cuenta no existe.
refusal-USER_EXISTS = Ya existe una cuenta con este nombre.
refusal-CODE_REFUSED = El código es incorrecto. Introduzca el código actual y compruebe la hora.
refusal-NOT_CONFIRMABLE = Ahora no puede confirmar esta cuenta.
refusal-LOGIN_REFUSED = Se rechazó el inicio de sesión. Compruebe sus datos; cada código vale una sola vez.
refusal-LOGIN_THROTTLED = Demasiados intentos fallidos. Espere o use un código de recuperación.
refusal-WEAK_PASSWORD = La contraseña debe tener de 8 a 256 caracteres y no ser fácil de adivinar.
refusal-RESERVED = Otra persona está trabajando en el caso.
refusal-OWN_RULING = Nadie puede decidir dos veces en el mismo caso.
refusal-OTHER_AGENCY = Este bloqueo es de otro organismo.
refusal-CASE_CHANGED = El caso ha cambiado desde que lo vio.
refusal-DRILL_NOT_NOW = El simulacro no puede empezar ni continuar ahora.
refusal-READINGS_AT_RISK = Se perderían mediciones de las que no hay otra copia.
refusal-UNKNOWN_ACCOUNT = Esta cuenta no está vinculada a ninguna persona.
refusal-CONTROL_OUTSTANDING = Un bloqueo o un control pendiente impide el levante.
refusal-UNKNOWN_RULE = Esta regla de selectividad no existe.
refusal-UNKNOWN_LIST = Esta lista de vigilancia no existe.
refusal-UNKNOWN_WEBHOOK = Este webhook no existe.
refusal-DESTINATION_NOT_ALLOWED = La URL no figura entre los destinos permitidos para webhooks.
refusal-LEGAL_HOLD = Una orden de conservación impide el borrado.
refusal-NO_LEADER = El clúster no tiene líder en este momento.
refusal-NO_QUORUM = Responden muy pocos nodos.
refusal-PERMISSION_DENIED = Su rol no lo permite.
refusal-OVERLOADED = Hay demasiadas solicitudes en espera.
refusal-OUTCOME_UNKNOWN = No se sabe si surtió efecto.
refusal-ROLLOUT_RUNNING = Ya se ejecuta otra política en sombra o como canario.
refusal-QUOTA_SPENT = Se agotó la cuota diaria de la lista de vigilancia compartida.
refusal-CHECKPOINT_UNMET = La política aún no cumple un requisito para su activación.
