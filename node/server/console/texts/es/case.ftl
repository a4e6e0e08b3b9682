# Model-translated.
# The case page, the printed record and the screening report.
# Terms: release = levante; held = retenido; on hold = bloqueado; lift a hold = desbloquear (never "levantar");
# stopped = detenido; seize = incautar; examination = reconocimiento; clear (image) = sin sospecha; waive = dispensar;
# find = hallazgo; finding = constatación; verdict = dictamen; visit = estancia; acknowledge (alarm) = dar por atendida.

## The port's own words

tier-release = Levante
tier-review = Revisión
tier-exam = Reconocimiento
tier-none = Aún ninguna
source-manifest = Declaración
source-radiography = Imagen de rayos X
source-radiography-above = Rayos X, vista superior
source-radiation = Portal de radiación
source-magnetometer = Magnetómetros
source-nqr = Bobina NQR
source-trace = Detector de trazas
source-weighbridge = Báscula
source-ocr = OCR de contenedores
something-else = Otro
short-radiography = Rayos X
short-radiography-above = Rayos X, sup.
short-radiation = Gamma
short-magnetometer = Magnet.
short-nqr = NQR
short-trace = Trazas
short-weighbridge = Báscula
short-ocr = OCR
short-custom = Propio
family-nuclear = Material nuclear
family-explosives = Explosivos
family-narcotics = Estupefacientes
family-weapons = Armas
family-people = Personas
family-undeclared = Mercancías no declaradas
# They follow "Este contenedor".
stage-announced = tiene aviso previo
stage-profiled = aún no se espera
stage-awaiting-house-bills = espera sus conocimientos hijos
stage-awaiting-manifest = espera su manifiesto
stage-queued = espera un escaneo
stage-assigned = está llamado a un carril
stage-in-pass = se está escaneando
stage-released = tiene levante
stage-under-review = está retenido para revisión
stage-held = está retenido para reconocimiento
stage-seized = está incautado
stage-departed = ha salido
stage-withdrawn = tiene el aviso previo anulado
stage-closed = se cerró sin levante
stage-observed = solo fue observado
stands = Este contenedor { $stage }.
ruling-release = conceder el levante
ruling-hold = retener para reconocimiento
ruling-seize = incautar

## Selection, holds and parties

channel = Canal
channel-release = Levante documental
channel-document-check = Control documental
channel-scan = Escaneo
channel-examination = Reconocimiento físico
required-sensors = Sensores exigidos
examination = Reconocimiento
examination-found = Positivo
examination-nothing-found = Sin hallazgo
parties = Partes
party-importer = Importador
party-exporter = Exportador
party-declarant = Declarante
party-agent = Agente
party-carrier = Transportista
party-consignor = Expedidor
party-consignee = Consignatario
party-notify = Parte a notificar
party-manufacturer = Fabricante
party-buyer = Comprador
party-seller = Vendedor
party-other = Otra parte o comentario
party-haulier = Transportista terrestre
party-driver = Conductor
party-vehicle = Matrícula
name-erased = borrado
name-unavailable = no disponible

## Times, spans and chances

days-of-the-week = lun mar mié jue vie sáb dom
months-of-the-year = ene feb mar abr may jun jul ago sep oct nov dic
day = { $weekday } { $day } { $month }
span-days = { $count } días
chance-over-99 = >99 %
chance-tiny = <0,1 %
chance-percent = { $percent } %

## Around every page

back = Volver
and-more = Y { $count } más

## Queue

declared = Declarado

## A case

scanned = Escaneado
in-so-long = en { $time }
inspection = Inspección
exercise = Ejercicio
exercise-means = Este contenedor no existe. Se decide como cualquier otro y no se mueve ninguna barrera.
no-goods = No hay mercancías declaradas.
goods = Mercancías
packages = Bultos
gross = Bruto
earlier-visits = Estancias anteriores
similar-cases = Casos similares
among-the-last = entre los últimos { $count } contenedores
chapter = mercancías del capítulo { $number }
in-common = En común: { $what }
entry-number = asiento { $number }

## The verdict in words

source-custom = Sensor propio

## The sum

thresholds = Umbrales
review-from = revisión desde { $decibels }

## What was measured

no-drawing = No se puede mostrar la imagen.
dense-parts = Partes densas
light-parts = Partes ligeras
invert = Invertir
marks = Marcas
zoom-out = Alejar
zoom-in = Acercar
fit = Ajustar
mark-number = Marca { $number }
mark = Marca
mass = Peso
size = Tamaño
place = a { $front } m del frente, { $roof } m bajo el techo
place-above = a { $front } m del frente y { $wall } m de la pared izquierda
spectrum-shows = Espectro gamma del contenedor frente al del carril vacío
key-container = contenedor
count-rate-shows = Tasa de recuento gamma durante la pasada, frente a la del carril vacío
screening-report = Informe de cribado
not-checked = Este resultado abarca solo los archivos aportados. Sin comprobar: { $sources }.
drift-times-show = Tiempos de deriva de los iones del frotis, frente a un frotis limpio
positive-ions = iones positivos
negative-ions = iones negativos
key-swab = frotis
ions-by-drift-time = iones por tiempo de deriva, con los picos pequeños ampliados
axles-show = Peso en cada eje
field-shows = Campo magnético junto al contenedor en cada sensor
front = frente
doors = puertas
number = Número
could-not-be-read = no se pudo leer
seal = Precinto
seal-broken = roto o abierto
seal-absent = ninguno en las puertas
seal-unseen = no visto

## Deciding

decide = Decidir
decision = Decisión
what-happens-to-it = Qué ocurre con el contenedor

## Practice

practice = Práctica
what-would-you-do = ¿Qué haría usted?
show-what-was-decided = Mostrar lo que se decidió
you-would = Usted decidiría { $ruling }
engine-had-proposed = La recomendación fue: { $tier }.
next-case = Caso siguiente

## Policies

chart-declarations = Declaraciones
chart-held = Contenedores retenidos
chart-examined = Contenedores con reconocimiento

## Headline

status-announced = Con aviso previo
status-awaiting-house-bills = En espera de conocimientos hijos
status-awaiting-manifest = En espera del manifiesto
status-awaiting-scan = En espera de escaneo
status-scanning = En escaneo
status-released = Levante concedido
status-released-by-officer = Levante concedido por un funcionario
status-review = Retenido para revisión
status-examination = Retenido para reconocimiento
status-examined = Retenido tras el reconocimiento
status-on-hold = Bloqueado
status-seized = Incautado
status-removed = Incautado y trasladado bajo control aduanero
status-departed = Ha salido
status-withdrawn = Aviso anulado
status-closed = Cerrado sin levante
status-observed = Solo observado, sin levante ni retención
control-hold = Un funcionario lo bloqueó
control-examination = Seleccionado para reconocimiento
control-document-check = Seleccionado para control documental
control-found = Hubo un hallazgo en el reconocimiento
control-related-find = Hubo un hallazgo en otro contenedor de su conocimiento de embarque
control-nothing-found = No hubo hallazgo en el reconocimiento
control-referred = Un funcionario lo remitió a reconocimiento
control-goods-changed = Sus documentos y reportes no concuerdan
control-ended = Aún no tiene levante y necesita la decisión de un funcionario
control-left-unreleased = Una puerta comunicó que salió sin levante
control-seizure-reversed = Dos funcionarios revocaron su incautación
control-unannounced = Fue escaneado y aún no figura en ningún documento
control-unidentified = Su número falta o se leyó mal
control-scan-uploaded = Su escaneo se subió a mano
control-scan-revised = Un análisis anterior de su escaneo resultó sospechoso
control-scan-detached = Su escaneo resultó ser de otro contenedor
control-awaits-reading = Un analista de imágenes aún debe leer su escaneo
control-read-suspicious = Un analista de imágenes consideró sospechoso su escaneo
control-read-unreadable = Un analista de imágenes no pudo leer su escaneo
headline-found = Hallazgo: { $finds }.
step-left-unreleased = averigüe dónde está el contenedor y atienda su alarma.
control-not-scanned = No se exigía escaneo
control-scan-waived = Dos funcionarios dispensaron su escaneo
control-ground = { $kind ->
    [rule] regla de selectividad
    [rule_unknown] faltan datos para una regla de selectividad
    [list] coincidencia en lista de vigilancia
    [list_dismissed] coincidencia descartada en lista de vigilancia
    [unscreened] listas de vigilancia sin cotejar
    [hold] bloqueo
    [random] muestra aleatoria
    [risk] puntuación de riesgo de la declaración
    [referral] remisión de un funcionario
    [carried] aviso previo anterior
   *[other] { $kind }
}
screening-result = Resultado del cribado: { $result }
also-flagged = También se señala: { $families }.
suspicion-nuclear = material nuclear o radiactivo
suspicion-people = personas ocultas
suspicion-custom = amenaza { $name }
why-score = { $seen }: posibilidad de { $family }.
why-unmet = La evidencia exigida { $kind ->
    [inconclusive] no es concluyente
    [incomplete] está incompleta
    [missing] no está disponible
    [stale] es demasiado antigua
   *[other] tiene este problema: { $kind }
} ({ $sources }).
why-opaque = Los rayos X no atravesaron el { $percent } % de la carga.
key-facts = Datos clave
load-unseen = Carga no vista
load-partly-seen = Carga vista solo en parte
changes-title = Cambios desde que abrió esta página
changes-goods = Mercancías ahora: { $goods }.
changes-goods-before = Antes: { $goods }.
changes-cancelled = Se anuló una declaración.
changes-ready = Listo
changes-priority = Prioridad
changes-images = Hay una imagen nueva o con marcas nuevas. Mírela antes de decidir.
changes-show-images = Mostrarla y conservar mi texto
changes-unsent = Su texto, que no se envió:
changes-refused = El caso ha cambiado. Revíselo y decida de nuevo.
verdicts-title = Revisión de imágenes
verdicts-verdict = { $verdict ->
    [IMAGE_VERDICT_CLEAR] Sin sospecha.
    [IMAGE_VERDICT_UNREADABLE] Ilegible.
   *[other] Sospechosa.
}
verdicts-round = { $round ->
    [READING_ROUND_SECOND] segunda lectura
    [READING_ROUND_ARBITRATION] arbitraje
   *[other] primera lectura
}
verdicts-cleared = Imagen sin sospecha según un analista
verdicts-disputed = Los analistas discrepan. Debe decidir un funcionario superior.
verdicts-cancelled = La revisión terminó sin dictamen.
verdicts-overruled = Después, los funcionarios concedieron el levante del contenedor.
why-passes = El escaneo se interrumpió { $count } veces.
why-not-checked = Sin comprobar: { $checks }.
why-nothing-measured = No se encontró nada en lo que se midió.
why-nothing-against = Sin indicadores de riesgo.
why-drifting = Una alarma de deriva afecta a la evidencia ({ $chart }).
seen-score = Puntuación de riesgo alta
simulated-models = Los modelos se entrenaron con escaneos y comercio simulados, no con los de este puerto.
simulated-image-model = El modelo de imágenes se entrenó con escaneos simulados, no con los de este puerto.
simulated-declaration-model = El modelo de declaraciones se entrenó con comercio simulado, no con el de este puerto.
seen-past-finds = Hallazgos anteriores en esta ruta o en estas mercancías
seen-unit-price = Valor declarado inusual de { $price } { $currency }/kg
seen-heavier = Pesa { $mass } kg más de lo declarado
seen-lighter = Pesa { $mass } kg menos de lo declarado
seen-nuclides = Se identificó { $names }
seen-substances = Indicios de { $names }
seen-object = { $object } a { $front } m del frente
object-dense = Objeto denso
object-opaque = Objeto impenetrable
object-denser = Zona más densa
object-lighter = Zona menos densa
object-person = Forma humana
object-load = Carga no declarada
object-in-reefer-unit = Objeto en la unidad de refrigeración
object-other = Anomalía
step-next = Siguiente paso:
step-review = compare la evidencia con las mercancías declaradas; luego conceda el levante o reténgalo para reconocimiento.
step-documents = compruebe los documentos; luego conceda el levante o reténgalo para reconocimiento.
step-examine = ordene el reconocimiento y registre el resultado; luego conceda el levante o incáutelo.
step-radiation = siga la instrucción de seguridad radiológica antes de que nadie haga el reconocimiento o lo mueva.
step-decide = conceda el levante o incáutelo.
step-on-hold = investigue el motivo del bloqueo. Para el levante, dos funcionarios deben desbloquearlo antes.
step-second-officer = debe decidir otro funcionario (doble aprobación).
step-observed = nada aquí. El carril es de solo observación: el resultado es solo una recomendación y rige el otro procedimiento del puerto.
case-gate-only-observes = La puerta no detendrá este contenedor, porque su carril es de solo observación. Para detenerlo, use el procedimiento habitual del puerto.
step-open-examination = Formulario de reconocimiento
likelihood = Probabilidad de amenaza
case-links = En este caso
proposal = Recomendación
due-to-leave = Salida prevista

## Release gate

release-gate = Condiciones pendientes para el levante
release-gate-closed-by = Lo resuelve:
release-gate-hit = Revisar la coincidencia
release-gate-find = Caso con el hallazgo
release-gate-more-finds = y { $count } más
gate-seizure = Incautación
gate-step-seizure = Se queda, salvo que dos funcionarios revoquen la incautación.
gate-find = Hallazgo en el reconocimiento
gate-step-find = Incaute el contenedor o conceda el levante con un segundo funcionario.
gate-radiation = Alarma de radiación
gate-step-radiation = Siga la instrucción de seguridad antes de que nadie haga el reconocimiento o mueva el contenedor.
gate-hold = Bloqueo
gate-step-hold = Investigue su motivo.
gate-agency_hold = Bloqueo de un organismo
gate-step-agency_hold = Solo puede desbloquearlo el organismo que lo bloqueó.
gate-image_review = Dictamen del analista
gate-step-image_review = Un analista de servicio debe leer su imagen.
gate-suspicious_image = Imagen sospechosa
gate-step-suspicious_image = Ordene el reconocimiento y luego decida, o pida que dos funcionarios concedan el levante.
gate-unreadable_image = Imagen ilegible
gate-step-unreadable_image = Ordene otro escaneo o el reconocimiento y luego decida, o pida que dos funcionarios concedan el levante.
gate-nqr_alarm = Alarma NQR
gate-step-nqr_alarm = Lea el resultado en las notas. Incaute el contenedor o pida que dos funcionarios concedan el levante.
instruction-lane = Instrucción a la terminal: ir al carril { $lane }.
instruction-any-lane = Instrucción a la terminal: ir a cualquier carril.
instruction-rescan-lane = Instrucción a la terminal: escanear de nuevo en el carril { $lane }.
instruction-rescan = Instrucción a la terminal: escanear de nuevo.
instruction-examination = Instrucción a la terminal: ir a reconocimiento.
instruction-leave = Instrucción a la terminal: salir.
instruction-wait = Instrucción a la terminal: esperar.
gate-rescan = Nuevo escaneo ordenado
gate-step-rescan = La terminal debe llevarlo otra vez a un carril; si no, pida que dos funcionarios concedan el levante.
gate-uploaded_scan = Escaneo subido a mano
gate-step-uploaded_scan = Un funcionario distinto de quien lo subió comprueba que muestra este contenedor y decide.
gate-missing_evidence = Falta evidencia
gate-step-missing_evidence = Ordene otro escaneo o pida que dos funcionarios concedan el levante. Un reconocimiento sustituye cualquier comprobación, excepto la de radiación.
gate-opaque_load = Carga opaca
gate-step-opaque_load = Ordene un reconocimiento o pida que dos funcionarios concedan el levante.
gate-unread_value = Dato declarado ilegible
gate-step-unread_value = Lea el dato citado en las comprobaciones, compárelo con el escaneo y decida.
gate-doubt = Levante en duda
gate-step-doubt = Revise la constatación; luego dé por atendida la alarma que indica, o decida.
gate-awaited_input = Falta información
gate-step-awaited_input = Las comprobaciones indican qué falta. Su llegada pone fin a la espera; vencido el plazo, decida sin ello.
gate-nqr_check = Comprobación NQR ordenada
gate-step-nqr_check = Registre un resultado concluyente o pida que dos funcionarios concedan el levante.
gate-related_find = Hallazgo en el mismo conocimiento de embarque
gate-step-related_find = Haga el reconocimiento del contenedor o decida que no está implicado.
gate-identity = Número ausente o mal leído
gate-step-identity = Identifique el contenedor, o cierre la estancia si el escaneo no muestra ninguno.
gate-suspicious_scan = Escaneo sospechoso
gate-step-suspicious_scan = Mire ese escaneo y decida cuando el caso esté en revisión o retenido.
gate-unread_text = Texto sin cotejar
gate-step-unread_text = Un documento tiene texto que puede nombrar una parte o mercancías. Lea el original y decida.
gate-unscreened = Nombre sin cotejar
gate-step-unscreened = Un nombre se borró o era ilegible. Coteje las partes del original con las listas de vigilancia; después, el levante requiere dos funcionarios.
gate-house_bills = Faltan conocimientos hijos
gate-step-house_bills = Los envía el agente de carga. Vencido el plazo, decida sin ellos.
gate-other_port = Carga para otro puerto
gate-step-other_port = Si finalmente se descarga aquí, decida el caso; si no, cierre la estancia.
gate-watchlist_hit = Coincidencia en lista de vigilancia
gate-step-watchlist_hit = Compárela con la entrada de la lista y descártela si es un falso positivo. Si es real, retenga o incaute el contenedor.
gate-unreleased_exit = Salida sin levante
gate-step-unreleased_exit = Averigüe dónde está el contenedor y por qué salió, y decida. El levante pone fin a su estancia, salvo que haya vuelto y desde entonces haya pasado un escaneo o un reconocimiento.
gate-contradiction = Documentos contradictorios
gate-step-contradiction = Compare las declaraciones y decida.
gate-arrival = Exportación aún no llegada
gate-step-arrival = Pasa por la selección cuando la terminal comunica su entrada por puerta.
gate-manifest = Falta el manifiesto
gate-step-manifest = El transportista o el declarante debe declarar las mercancías, o que el contenedor está vacío. Si esta oficina no recibe manifiestos, un administrador lo indica en Personas, Oficina.
gate-screening = Cribado
gate-step-screening = La evaluación del riesgo y el cotejo con las listas de vigilancia están en curso.
gate-scan = Escaneo
gate-step-scan = El contenedor debe pasar por un carril o escáner con los sensores exigidos.
gate-examination = Reconocimiento físico
gate-step-examination = Haga el reconocimiento del contenedor y registre el resultado.
gate-document_check = Control documental
gate-step-document_check = Compruebe los documentos y decida.
gate-decision = Decisión de un funcionario
gate-step-decision = Revise el caso y decida.
gate-customs = Control aduanero
gate-step-customs = Espere el levante.
gate-by-declarant = Declarante
gate-by-system = Automático
gate-by-terminal = Terminal
gate-by-lane = Carril
gate-by-officer = Funcionario
gate-by-two_officers = 2 funcionarios
gate-by-agency = 2 de ese organismo
gate-by-image_analyst = Analista de imágenes

## Declaration

declared-goods = Mercancías declaradas
declared-empty = Declarado vacío.
dangerous-goods = Mercancías peligrosas
none-declared = nada declarado
goods-value = Valor
code = Código SA
origin = Origen
declaration-reference = Referencia
announced-by = Aviso previo de
size-and-type = Tamaño y tipo
dispatched-from = Expedido desde

## Score breakdown

score-breakdown = Puntuación de riesgo
ten-decibels-mean = Diez puntos más multiplican por diez la razón de probabilidades. Para comparar amenazas distintas, use la probabilidad
all-reasons = Todos los motivos
past-threshold = { $family }: probabilidad de { $chance }, { $decibels } puntos sobre el umbral.
decisive-evidence = Evidencia decisiva: { $sources }.
rescan = El primer escaneo no fue concluyente y se ordenó otro: { $source }.
what-was-unseen = Límites de la evidencia
could-not-see = { $source }: no concluyente.
saw-in-part = { $source }: resultado incompleto.
gave-no-result = { $source }: sin resultado.
source-raises = Aumenta la sospecha: { $family }
source-lowers = Reduce la sospecha: { $family }
show-figures = Cifras
source-inconclusive = No concluyente.
source-incomplete = Incompleto.
not-weighed = No se incluye en la puntuación: valórelo usted
before-anything = Tasa base
sum = Total
score-unit = puntos
past-exam = { $decibels } puntos por encima
below-exam = { $decibels } puntos por debajo
exam-begins = reconocimiento desde { $decibels }
nothing-from = Sin contribución: { $sources }
raw-score = Puntuación bruta: { $score }
technical-findings = Constataciones técnicas ({ $count })

## Image viewer

anomalies = { $count ->
    [0] Sin anomalías
    [one] 1 anomalía
   *[other] { $count } anomalías
}
no-right-to-readings = Su rol no puede ver las mediciones brutas.
readings-are-gone = Las mediciones brutas ya no se conservan.
image-findings = { $source }: constataciones
no-scan = Este contenedor no tiene imagen de rayos X.
film-shows = Imagen lateral de rayos X del contenedor
film-shows-above = Imagen de rayos X del contenedor desde arriba
contrast-preset = Contraste predefinido
local-contrast = Contraste local
material-colour = Color por material
material-organic = Orgánico
material-steel = Acero
material-heavy = Metal pesado
material-estimate = Estimado con dos energías, sin la calibración de este escáner. Lo gris es demasiado fino o grueso para determinarlo.
ruler = Regla
add-mark = Añadir marca
full-screen = Pantalla completa
under-the-pointer = a { $metres } m del extremo izquierdo, { $through } % de transmisión
mark-appearance = Constatación
mark-weak = (no aumentó la sospecha)
mark-decisive = (decisiva)
marked-by = Marcado por { $name }
where = Posición
mark-text = Comentario sobre la marca (opcional)
mark-save = Guardar marca
mark-discard = Descartar
sure-to = { $percent } % de confianza
counts-a-second = cuentas por segundo
key-empty-lane = fondo
key-clean-swab = blanco
of-them-the-vehicle = incluidas { $tonnes } t del vehículo
seal-closed = intacto

## Similar cargo

compare-title = Comparar carga
compare-with = Comparar
compare-choose = Contenedores con los que comparar
compare-same-heading = Misma partida del SA
compare-looks-alike = Imagen similar
compare-none = Aún no se ha escaneado ningún contenedor comparable.
look-for-them = Buscar casos similares
none-similar = No se ha decidido ningún caso similar recientemente.

## Notes and radiation

case-notes = Notas
notes-count = Notas ({ $count })
note-text = Nueva nota
note-add = Añadir nota
note-retract = Retirar
note-retracted = Retirada
casework-unreadable = No se pudieron cargar las notas ni la posible instrucción radiológica. Recargue la página.
radiation-heading = Alarma de radiación: { $what }
radiation-neutrons = neutrones
radiation-unidentified = nucleido no identificado
radiation-no-instruction = Este puerto no ha fijado una instrucción de seguridad. Contacte con su responsable de protección radiológica antes de que nadie se acerque al contenedor.

## The record

print-record = Imprimir expediente
record-title = Expediente del caso
record-decisions = Decisiones
record-time = Fecha y hora
record-officer = Funcionario
record-reason = Motivo
record-referral = Remisión
record-action = { $action ->
    [waive] dispensar los controles
    [lift_hold] desbloquear
    [reverse_seizure] revocar la incautación
    [dismiss_hit] descartar una coincidencia en lista de vigilancia
   *[other] { $action }
}
record-provenance = Procedencia de la evidencia
documents-title = Documentos y reportes
documents-what = Reporte
documents-source = Fuente
documents-seals = Precintos
documents-mass = Peso
documents-load = Carga
documents-empty = Vacío
documents-full = Lleno
documents-kind = { $kind ->
    [declaration] Declaración
    [document] Documento
    [displaced] Documento desplazado
    [discharge] Descarga
    [gate_in] Entrada por puerta
    [gate_out] Salida por puerta
    [loading] Embarque
    [shortlanded] Faltante a la descarga
    [elsewhere] Movimiento en otro puerto
    [refused] Documento rechazado
   *[other] { $kind }
}
record-policy = Recomendación y política
record-printed = Impreso
what-happened = Cronología
trace = ID de rastreo
note-not-stored = Ya surte efecto, pero su nota aún no está guardada y puede perderse. Conserve una copia.
text-withheld = Ya surte efecto, pero sin su texto, porque no se pudo comprobar si contiene nombres. Añada el texto más tarde como nota.
timeline-pending = La cronología no estará disponible hasta que este nodo haya creado su índice.
timeline-truncated = La cronología es demasiado larga para mostrarla entera. El resto está en el registro de decisiones.

## Practice

practice-means = Este contenedor ha salido del puerto. Nada de lo que haga aquí se registra.
nobody-decided = Ningún funcionario decidió este caso.
chart-unseen = Contenedores con escaneos no concluyentes
chart-hiding = Contenedores con blindaje

## Scans of installed scanners

scans-title = Escaneos ({ $count })
scan-by-lane = pasada repetida en el carril { $lane }
scan-lane-pass = pasada por un carril
scan-signed = { $scanner }, firmado por su pasarela
scan-unsigned = { $scanner }, sin firma
scan-result = Análisis automático
scan-clean = Nada sospechoso
scan-inconclusive = No concluyente: no muestra toda la carga
scan-vendor-failed = Comprobaciones del fabricante no superadas
scan-does-not-count = No cuenta
scan-flaw-detached = Se asignó a otro contenedor.
scan-flaw-trial = Se hizo en un carril de prueba.
scan-flaw-copy = Su imagen o su registro del portal es copia de uno anterior.
scan-flaw-unreadable = No tiene imagen ni registro del portal legibles, o le falta una vista.
scan-flaw-too_old = Se capturó antes de esta estancia.
scan-flaw-future = Su hora de captura está en el futuro; compruebe el reloj del escáner.
scan-flaw-other_terminal = Su remitente solo puede enviar escaneos de otra terminal.
scan-flaw-before_referral = Un funcionario pidió un escaneo después.
scan-flaw-nearby = Se asoció solo por la hora, así que puede ser de otro contenedor.
scan-flaw-candidate = No tiene un número válido, así que puede ser de otro contenedor.
scan-flaw-damaged = Su registro está dañado y puede haber perdido una alarma.
scan-mentioned = se menciona en el registro o en su ruta
scan-attribution = Atribución
scan-nearby = pasó por el carril a esa hora y está detenido
scan-joined = Sin número; asociado por hora y orden
scan-read-as = Leído como
scan-containers = Contenedores en el escaneo
scan-plates = Matrículas
scan-staff = Personal del escáner
scan-files = Archivos originales
scan-photos = Fotos ({ $count })
scan-candidates = Puede ser uno de estos:
scan-differs = { $count ->
    [one] difiere en un carácter
   *[other] difiere en { $count } caracteres
}
scan-awaited = espera un escaneo en esta terminal
scan-identify = Asignar a un contenedor
scan-right-container = El contenedor que muestra este escaneo
scan-identified = El escaneo ya está registrado con este contenedor.

## Findings whose meaning in the API has an internal term

finding-ANNOUNCED_BY_ANOTHER = Otra fuente envió un aviso previo del mismo contenedor.
finding-MANIFEST_DIFFERS = Un aviso previo posterior tiene un manifiesto distinto.
finding-NO_MANIFESTS = La oficina no recibe manifiestos, por lo que el contenedor no espera ninguno.
finding-MANIFEST_DUE = La oficina ahora recibe manifiestos, por lo que el contenedor espera el suyo.
finding-EVIDENCE_AFTER_CONCLUSION = Llegó evidencia después de la recomendación.
finding-DOCUMENT_UNVERIFIED = El aviso previo no incluye el hash de su documento de origen.
finding-ROUTE_CHANGED = La ruta del contenedor difiere de la de su aviso previo.

checks-title = Comprobaciones
check-required = exigida
check-lane = carril { $lane }
not-scanned = No escaneado
check-identity = Identidad
check-image = Imagen
check-full-or-empty = Lleno o vacío
check-mass = Peso
check-radiation = Radiación
check-goods = Mercancías
check-parties = Partes
check-state = { $state ->
    [passed] Superada
    [failed] No superada
    [pending] Pendiente
    [not_made] No realizada
    [not_applicable] No aplicable
   *[other] { $state }
}

## Substances and findings whose English is in the code

substance-cocaine = cocaína
substance-heroin = heroína
substance-methamphetamine = metanfetamina
substance-nitroglycerin = nitroglicerina
substance-ammonium-nitrate = nitrato de amonio
substance-potassium-chlorate = clorato de potasio
finding-EQUIPMENT_ID_SHAPE = El número no tiene el formato de ISO 6346.
finding-EQUIPMENT_CATEGORY = La letra de categoría no existe en ISO 6346 ni en EN 13044.
finding-CHECK_DIGIT_WRONG = El dígito de control no es el de ISO 6346.
finding-CHECK_DIGIT_MISSING = El número no tiene dígito de control.
finding-GOODS_DIFFER = Alguien declaró mercancías distintas de las que constan para el contenedor.
finding-PLAN_DIFFERS = Un plano de estiba o una lista de descarga contradice el manifiesto.
finding-GOODS_LATE = Se declararon mercancías cuando el contenedor ya estaba en el carril o evaluado.
finding-RELEASE_BLOCKED = El escaneo no mostró nada sospechoso, pero queda algo pendiente antes del levante.
finding-TEXT_UNREAD = Un texto que puede nombrar partes o mercancías no se leyó y, por tanto, no se cotejó.
finding-CODE_IN_TEXT = Se leyó un código de mercancía o un número ONU en la descripción de las mercancías.
finding-MASS_IMPOSSIBLE = El peso declarado supera lo que admite un contenedor.
finding-GOODS_VAGUE = Una descripción es demasiado vaga para identificar la mercancía.
finding-DEPARTURE_UNREPORTED = El contenedor llegó de nuevo; nunca se comunicó el fin de su estancia anterior.
finding-UNANNOUNCED = Un escáner captó el contenedor y no figura en ningún documento.
finding-SCAN_UPLOADED = Una persona subió el escaneo; no lo avala ningún escáner ni pasarela.
finding-RECORD_DAMAGED = El registro de un escáner solo se pudo leer en parte; puede haberse perdido una alarma.
finding-NUMBER_MENTIONED = El texto o la ruta de un registro menciona este número de contenedor.
finding-SCAN_UNASSIGNED = Un escaneo sospechoso o dañado, sin número válido, puede mostrar este contenedor.
finding-SCAN_UNREADABLE = El registro de un escáner o uno de sus archivos falta o es ilegible.
finding-CHECK_VALUE_UNREADABLE = No se pudo leer un dato declarado que es necesario para una comprobación.
finding-PORTAL_ALARM = El portal de radiación dio su propia alarma, por neutrones o sin indicar el tipo de radiación.
finding-PORTAL_GAMMA_ALARM = El portal de radiación dio su propia alarma, solo por radiación gamma.
finding-DEVICE_FAULT = El dispositivo tenía una avería; su registro no puede descartar la sospecha sobre ningún contenedor.
finding-NUMBER_CONFLICT = Los dispositivos del carril leyeron distintos números de contenedor válidos en un mismo vehículo.
finding-ANALYST_SUSPICION = Un analista considera sospechosa una imagen que puede mostrar este contenedor.
finding-JOIN_UNCERTAIN = El registro puede ser de otro camión. Puede detener este contenedor, pero no descartar la sospecha.
finding-RELEASE_IN_DOUBT = Un reporte o un escaneo ajeno a esta estancia pone en duda el levante.
finding-ALARM_NEARBY = Cuando este contenedor pasó por el carril, hubo una alarma del portal sin número de contenedor.
finding-IMAGE_COPIED = La imagen o el registro del portal es copia de un escaneo anterior de otra estancia.
finding-SHARED_IMAGE = Varios contenedores comparten la imagen.
finding-SEAL_CHANGED = Un reporte indica un precinto que no figuraba en ningún documento anterior.
finding-MASS_CHANGED = Un reporte indica un peso distinto del que constaba.
finding-GOODS_CORRECTED = Se corrigió la subpartida o la descripción de las mercancías.
finding-DOCUMENT_REFUSED = Se rechazó un documento en el que figura el contenedor.
finding-SAME_LOAD = Varios documentos describen la misma carga; sus pesos no se suman.
finding-EXIT_RETRACTED = Un funcionario anuló una salida registrada por error.
finding-INPUT_AWAITED = Se sabe que falta un documento o una respuesta, y el contenedor lo espera.
finding-INPUT_RECEIVED = Ya no falta el documento o la respuesta que el contenedor esperaba.
finding-INPUT_OVERDUE = Venció el plazo del documento o la respuesta que el contenedor espera, y decide un funcionario.
finding-TERMINAL_UNKNOWN = La terminal indicada no tiene ningún carril que pueda escanearlo.
finding-XML_DECLARATION_MISSING = Al documento le falta la declaración XML.
finding-BYTE_ORDER_MARK = El documento empieza con una marca de orden de bytes.
finding-LEADING_WHITESPACE = El documento empieza con espacios en blanco.
finding-PREFIX_UNDECLARED = Se usa un prefijo de espacio de nombres sin declararlo.
finding-NAMESPACE_UNEXPECTED = El elemento raíz no tiene espacio de nombres o tiene uno inesperado.
finding-VALUE_UNREADABLE = Un valor no esencial era ilegible y se omitió.
finding-ELEMENT_MISSING = Falta un elemento que exige la norma.
finding-ELEMENT_MISPLACED = Un elemento está donde la norma no lo prevé.
finding-VALUE_SPELLING = Un valor no está escrito como pide la norma y se leyó según su intención.
finding-COUNT_DIFFERS = Una cantidad indicada no coincide con la encontrada.
finding-MASS_MISSING = Falta el peso de una mercancía.
finding-MASS_ZERO = Un peso indicado es cero.
finding-MASS_INCONSISTENT = Un peso neto es mayor que su peso bruto.
finding-COMMODITY_CODE_ODD = Un código de mercancía falta o tiene una longitud inusual.
finding-COUNTRY_UNKNOWN = Un código de país falta o no está en uso.
finding-NOT_CONTAINERISED = Según la declaración, las mercancías no van en contenedor.
finding-EQUIPMENT_MISSING = La declaración no indica ningún contenedor.
finding-SHARED_MANIFEST = Una declaración abarca varios contenedores y sus mercancías no se pueden repartir entre ellos.
finding-DECLARATION_WEIGHED = Un modelo entrenado puntuó la declaración.
finding-MODEL_UNREADABLE = Este nodo no puede leer el modelo que indica la política.
finding-ATTRIBUTE_SPELLING = Un atributo está escrito como en otra edición de la norma.
finding-DOCUMENT_ID_EMPTY = El identificador del documento falta o está vacío.
finding-COUNTS_FRACTIONAL = Las cuentas no son números enteros, así que el archivo procede de un programa.
finding-OCCUPANCY_UNUSABLE = La señal de ocupación nunca cambia y no aporta nada.
finding-DETECTOR_SILENT = Un detector declarado no envió nada.
finding-DETECTOR_UNDECLARED = Envió datos un detector no declarado.
finding-TIMES_MIXED = Se mezclan horas locales y horas con zona horaria.
finding-CALIBRATION_ODD = Una calibración de energía falta o tiene un número inesperado de coeficientes.
finding-CHANNELS_DIFFER = Los espectros de un detector tienen distinto número de canales.
finding-LIVE_TIME_MISSING = El tiempo vivo falta o es cero; se usó el tiempo real.
finding-LIVE_TIME_IMPOSSIBLE = El tiempo vivo es mayor que el tiempo real.
finding-DEAD_TIME_HIGH = Más de una décima parte del tiempo fue tiempo muerto: una fuente intensa o una avería.
finding-NEUTRONS_ABSENT = No hay detector de neutrones.
finding-BACKGROUND_FROM_PASS = No se indicó el fondo; se tomó de la parte tranquila de la pasada.
finding-BACKGROUND_MISSING = No hay un fondo utilizable.
finding-BACKGROUND_SUPPRESSED = El vehículo atenuó el fondo.
finding-SAMPLE_GAP = Faltan mediciones o llegaron desordenadas.
finding-NEUTRON_ALARM = Neutrones claramente por encima del fondo.
finding-GAMMA_ALARM = Radiación gamma claramente por encima del fondo.
finding-NATURAL_UNEXPLAINED = Radiactividad natural que las mercancías declaradas no explican.
finding-NATURAL_EXPLAINED = Radiactividad natural que las mercancías declaradas explican.
finding-NUCLIDE_FOUND = Se identificó un nucleido en el espectro gamma.
finding-SOURCE_UNKNOWN = El espectro gamma muestra una fuente que ningún patrón explica.
finding-SPECTRUM_MISSING = Ningún espectro gamma era utilizable.
finding-COUNTED_ONCE = Las mismas cuentas figuran varias veces; se computan una vez.
finding-MASS_OVER_DECLARED = El peso medido es claramente mayor que el declarado.
finding-MASS_UNDER_DECLARED = El peso medido es claramente menor que el declarado.
finding-MASS_UNKNOWN = No hay peso declarado con el que comparar.
finding-WEIGHING_IMPOSSIBLE = Un pesaje imposible para un camión.
finding-WEIGHING_TOO_FAST = El vehículo iba demasiado rápido para un pesaje válido.
finding-AXLES_DIFFER = La suma de los ejes no coincide con el peso del vehículo.
finding-AXLE_SILENT = Un eje apoyado no pesa nada, o todos pesan lo mismo.
finding-AXLE_OVERLOADED = Un eje, un grupo de ejes o todo el vehículo pesa más de lo permitido.
finding-LOAD_UNEVEN = La carga está más desplazada hacia un extremo de lo habitual.
finding-MASS_OVER_RATING = El contenedor y las mercancías pesan más de lo admisible para ese contenedor.
finding-OCR_MISMATCH = El número de contenedor leído no es el del aviso previo.
finding-OCR_UNCERTAIN = El número de contenedor se leyó solo en parte o sin certeza.
finding-OCR_UNREADABLE = No se pudo leer ningún número de contenedor.
finding-SEAL_DIFFERS = El número del precinto no es ninguno de los declarados.
finding-SEAL_BROKEN = El precinto está roto o abierto.
finding-SEAL_ABSENT = No hay precinto en las puertas, aunque se declaró uno.
finding-SEAL_UNREADABLE = Se vio un precinto, pero no se pudo leer su número.
finding-READING_GAP = Faltan números de secuencia del dispositivo.
finding-READING_REFUSED = Se rechazó una medición y no cuenta.
finding-DEVICE_LOST = Faltó un dispositivo del carril en esta pasada.
finding-CLOCK_OFF = La hora de captura no concuerda con el reloj del puerto.
finding-READING_STRAY = Llegó una medición ya conocida o de otro contenedor, y se excluyó.
finding-PASSES_EXHAUSTED = Se interrumpieron demasiadas pasadas.
finding-SIMULATED = Es un ejercicio: este contenedor no existe.
finding-LEFT_UNRELEASED = El contenedor salió del puerto sin levante.
finding-HIDDEN_IN_EXERCISE = Lo que contiene realmente un ejercicio; se puede leer tras la decisión.
finding-NQR_UNUSABLE = Una medición de resonancia no es utilizable.
finding-NQR_METAL_LOAD = El metal perturba la medición; las mercancías pueden estar apantalladas.
finding-NQR_RINGING = La bobina siguió oscilando en la ventana de los ecos; esa parte se recortó.
finding-NQR_INTERFERENCE = Un emisor interfirió donde podría haber una línea; esas frecuencias se excluyeron.
finding-NQR_REFERENCE_MISSING = Falta una medición de ruido; pueden pasar inadvertidas interferencias.
finding-NQR_BLIND = Ninguna línea conocida habría sido visible en esta medición.
finding-NQR_LINE_FOUND = Se encontró una línea de resonancia conocida.
finding-NQR_LINE_EXPLAINED = Se encontró una línea de resonancia conocida que las mercancías declaradas explican.
finding-MAGNETIC_UNUSABLE = Un perfil magnético no es utilizable.
finding-MAGNETIC_INCOMPLETE = El perfil magnético no abarca todo el contenedor o tiene muy pocos sensores.
finding-MAGNETIC_BLIND = El perfil magnético tiene demasiado ruido para mostrar lo que se busca.
finding-MAGNETIC_DIPOLE = Un objeto magnético que las mercancías declaradas no explican.
finding-MAGNETIC_EXPLAINED = Un objeto magnético que las mercancías declaradas explican.
finding-COLUMNS_MISSING = La imagen está cortada o incompleta.
finding-COLUMNS_DISORDERED = Las franjas de la imagen llegaron desordenadas.
finding-IMAGE_UNUSABLE = La imagen o una de sus franjas no era utilizable.
finding-NOT_PENETRATED = El haz no atravesó algunas partes del contenedor.
finding-DENSITY_ANOMALY = Una zona de la imagen es más densa o menos densa que su entorno.
finding-ELEMENT_UNUSED = No se usó una parte del archivo.
finding-PRICE_NOT_WEIGHED = El precio no se puntuó: falta, o no hay tipo de cambio para su moneda.
finding-CURRENCY_CONVERTED = Un precio se convirtió con los tipos de cambio guardados.
finding-INPUT_NOT_WEIGHED = Un dato falta o queda fuera de los datos de entrenamiento, y no se puntuó.
finding-GAMMA_UNEXPLAINED = Una alarma gamma que no explican ni un nucleido inocuo ni las mercancías declaradas.
finding-GAIN_CORRECTED = La ganancia de un detector difiere de su calibración y se corrigió.
finding-DETECTOR_ASSUMED = No se indica el tipo de detector; se dedujo de los datos.
finding-MODEL_ABSTAINED = La imagen no se parece a los datos de entrenamiento; se puntuó con reglas físicas en lugar del modelo.
finding-CONTAINER_LOCATED = Se localizó el contenedor en la imagen.
finding-EMPTY_VERIFIED = La imagen confirma que el contenedor está vacío.
finding-ROWS_DEAD = Fallaron filas del detector y se interpolaron.
finding-IMAGE_WEIGHED = Un modelo entrenado puntuó la imagen de rayos X.
finding-BEAM_UNSTEADY = El haz fluctuó durante la pasada más de lo que se puede compensar.
finding-OUTLINE_UNKNOWN = El escáner no indica qué filas muestran el contenedor.
finding-RECOGNITION_ALARM = La detección automática de un fabricante señala una amenaza.
finding-RECOGNITION_INCOMPLETE = La detección automática de un fabricante se interrumpió o no vio toda la imagen.
finding-LOAD_IN_EMPTY = La imagen muestra carga en un contenedor declarado vacío.
finding-CALIBRANT_MISSING = No se encontró el ion con el que se comparan los tiempos de deriva.
finding-BLANK_MISSING = No se analizó un blanco antes del frotis.
finding-BLANK_CONTAMINATED = El blanco ya muestra una sustancia, así que el dispositivo está contaminado.
finding-SPECTRUM_SATURATED = Las corrientes de iones alcanzaron el límite del dispositivo.
finding-TRACE_UNCALIBRATED = El detector de trazas no está calibrado para una sustancia, así que sus picos cuentan poco.
finding-CARBON_DIOXIDE_HIGH = Las mercancías declaradas no explican el dióxido de carbono: puede haber personas en el contenedor.
finding-SUBSTANCE_FOUND = El tiempo de deriva de un pico es el de una sustancia conocida.
finding-TRACE_UNUSABLE = El análisis de un frotis no era utilizable.
finding-TRACE_ALARM = El detector de trazas dio su propia alarma.
finding-SELECTED_FOR_CHECK = El contenedor está seleccionado para control documental.
finding-SELECTED_FOR_EXAMINATION = El contenedor está seleccionado para reconocimiento.
finding-ON_HOLD = El contenedor está bloqueado.
finding-GOODS_MISMATCH = La carga no se parece a los escaneos anteriores de la mercancía declarada.
finding-LOAD_SIGNATURE = Se guardó el aspecto de la carga para buscar escaneos similares.
finding-SENSOR_SCORED = El sensor comunicó un valor.
finding-ALGORITHM_SCORED = Un algoritmo externo puntuó las mediciones.
finding-ALGORITHM_REGION = Un algoritmo externo marcó una zona de la imagen.
finding-ALGORITHM_FAILED = Un algoritmo externo no dio un resultado utilizable.
