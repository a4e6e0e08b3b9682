# Model-translated.

## The viewer

film-keys = Imagen de rayos X. Más y menos cambian el zoom; las flechas desplazan y, con Mayús, ajustan el contraste. El signo de interrogación muestra todas las teclas.
film-loading = Cargando la imagen…
film-failed = No se pudo cargar la imagen.
film-blocked = La protección contra huellas digitales de este navegador la falsearía. Permita los datos de canvas para este sitio o desactive privacy.resistFingerprinting.
probe-from-front = a { $metres } m del frente, { $through } % de transmisión
place-in-image = a { $left } m del borde izquierdo de la imagen y { $top } m del superior
minor-marks = { $count ->
    [one] 1 marca menor
   *[other] { $count } marcas menores
    }
shading-legend = Sombreado: no atravesado
mark-saved = Se guardó la marca.
mark-comments-missing = No se pudieron cargar los comentarios de las marcas de los analistas. Recargue la página.
request-failed = El nodo no respondió. Sus datos se conservan; inténtelo de nuevo.
tool-start = La rueda cambia el zoom; las flechas y Espacio desplazan. ? muestra todas las teclas.
tool-window = Contraste
tool-window-how = Arrastre en horizontal para el contraste y en vertical para el brillo. El botón derecho desplaza.
tool-pan = Desplazar
tool-pan-how = Arrastre para desplazar. El botón derecho ajusta el contraste.
tool-region = Contraste de zona
tool-draw-how = Arrastre sobre la imagen. O bien: las flechas mueven, Mayús+flechas cambian el tamaño, Intro confirma y Esc cancela.
tool-undo = Deshacer
tool-sharpen = Nitidez
tool-false-colour = Falso color
tool-reset = Restablecer
tool-view = Vista siguiente
tool-automatic = Automático
tool-linear = Lineal
tool-white-point = Punto blanco
tool-black-point = Punto negro
key-image = ir a la imagen de rayos X
key-pan = desplazar, también con Espacio; con Mayús, ajustar el contraste
key-to-mark = ampliar una marca
key-comparable = escaneo de comparación siguiente, anterior
key-verdict = sin sospecha, sospechosa, ilegible; Intro envía el dictamen
key-adopt = adoptar una marca automática
key-remark = escribir un comentario; Esc vuelve a la imagen
compare-same-container = Mismo contenedor
compare-same-bill = Mismo conocimiento de embarque
compare-same-shipper = Mismo expedidor
compare-shipper-unavailable = Ahora no se pueden buscar las demás cargas del expedidor. Recargue la página para reintentarlo.
compare-empty = Contenedor vacío sin sospecha
compare-left-out = Se omiten los escaneos cuyas imágenes se eliminaron o no están disponibles.
compare-chosen = Caso elegido

## The workstation

station-view = Vista { $number } de { $count }: { $name }
station-original = archivo del escáner. Ponga las marcas en la vista 1.
station-left = Se escanearon dos contenedores juntos. Este es el de la izquierda.
station-right = Se escanearon dos contenedores juntos. Este es el de la derecha.
station-either = Varios contenedores comparten esta imagen, en orden desconocido. Léalos todos.
station-analysis = Análisis automático
station-verdict = Dictamen
station-clear = Sin sospecha
station-suspicious = Sospechosa
station-unreadable = Ilegible
station-comment = ¿Qué ve?
station-remark = Comentario (opcional)
station-send = Enviar dictamen
station-unseen = Este escaneo tiene otra vista. Léala también antes de declararlo sin sospecha.
station-unloaded = Una imagen que no se muestra no se puede declarar sin sospecha.
station-marked = Un escaneo sin sospecha no lleva marcas. Descártelas o elija Sospechosa.
station-unmarked = Marque primero el lugar sospechoso: «Adoptar» junto a una marca automática, o «Añadir marca» y arrastre. Teclas: s y luego las flechas o el número de una marca.
station-adopt = Adoptar
station-both = Mismo dictamen para ambos contenedores
station-unchosen = Elija primero un dictamen.
station-needs-scripts = La lectura de imágenes necesita JavaScript.

## The reading room

view-reading = Lectura
room-title = Sala de lectura
room-read = Leer
room-overview = Resumen
room-waiting = { $count ->
    [one] 1 escaneo en espera
   *[other] { $count } escaneos en espera
    }
room-expires = Este escaneo dejará de estar asignado a usted en { $time }.
room-start-duty = Iniciar servicio
room-end-duty = Terminar servicio
room-off-duty = Usted no está de servicio
room-off-duty-means = Durante el servicio, los escaneos se le asignan al azar. Si deja uno sin leer demasiado tiempo, su servicio termina.
room-empty = No tiene escaneos en espera
room-empty-means = Usted está de servicio. El próximo escaneo aparecerá aquí automáticamente.
room-taken-back = Este escaneo ya no está asignado a usted. Sus marcas y su comentario se conservan, y puede enviarlos salvo que lo tenga otro analista.
room-go-on = Dejar este escaneo
room-goods-changed = Las mercancías declaradas han cambiado. Revíselas antes de enviar su dictamen.
room-text-lost = El dictamen y las marcas quedaron registrados, pero su texto no se pudo guardar. Comuníquelo a un funcionario:
room-disabled = La política activa no envía escaneos a los analistas.
room-unstaffed = Hay escaneos en espera y nadie está de servicio.
room-backlog = Escaneos en espera
room-oldest = Espera más larga
room-disputes = Discrepancias
room-disagree = Los analistas discrepan
room-not-disputed = Esta discrepancia no está pendiente. Puede haberla resuelto otro funcionario superior.
room-settled = La discrepancia está resuelta.
room-on-duty = De servicio
room-nobody = Nadie está de servicio.
room-report = Volumen, tiempo y concordancia por analista
room-all-terminals = Todas las terminales
room-allocated = asignados: { $count }
room-since = desde hace { $time }

## Practice by threat image projection

tip-none = Aún no hay nada con que practicar
tip-none-means = La práctica usa los escaneos de contenedores que obtuvieron el levante y salieron del puerto.
tip-task = Puede haberse proyectado un objeto en este escaneo sin sospecha. Márquelo o declare el escaneo sin sospecha. Su respuesta no afecta a ningún caso.
tip-score = Aciertos: { $right } de { $all }
tip-hit = Detectado
tip-miss = No detectado
tip-correct = Correcto
tip-false-alarm = Falsa alarma
tip-no-object = No se proyectó nada en este escaneo.
tip-object = El marco rojo muestra { $shape ->
    [bags] las bolsas proyectadas
    [body] la persona proyectada
    [dense-block] el bloque denso proyectado
    [rods] las barras proyectadas
   *[other] el objeto proyectado
    }. La imagen inferior es el escaneo original.
tip-stray = Marcas en otro lugar o demasiado grandes: { $count }
tip-original = Escaneo original
tip-next = Ejercicio siguiente
