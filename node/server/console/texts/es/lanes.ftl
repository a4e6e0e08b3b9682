# Model-translated.
board-queue = Cola
board-waiting = { $count } en espera en { $terminal }
board-unknown = Estado desconocido
board-devices-unknown = Estado desconocido: { $devices }
board-awaits-truck = Espera un camión
board-node-not-ready = Este nodo no está listo y quizá aún no conoce los carriles. Aparecerán cuando se haya puesto al día.
refusal-NODE_NOT_READY = Este nodo aún no está listo.
board-spare = De reserva
board-spare-means = Ningún dispositivo conectado
board-no-devices = Sin dispositivos
board-checks-not-made = Comprobaciones no realizadas: { $checks }
board-no-checks = ninguna
board-image-waived = Imagen, escaneo dispensado
board-checks-period = Las comprobaciones no realizadas se cuentan para los contenedores con aviso previo en los últimos 7 días.
board-checks-by-device = Informe por dispositivo
board-host-not-ready = No está listo
board-no-lanes = Sin carriles
board-lanes = { $count ->
    [one] Carril { $lanes }
   *[other] Carriles { $lanes }
}
board-kill = Apagar el nodo { $node }
board-kill-refused = Solo el operador de la demostración puede provocar la caída de un nodo, y nunca la del que sirve esta página.
duty-title = Dispositivos exigidos y opcionales
duty-means = Un contenedor que un dispositivo exigido no mide se escanea de nuevo. Las comprobaciones que faltan de un dispositivo opcional o dispensado se enumeran y no detienen nada.
duty-due = exigido
duty-optional = opcional
duty-waived = dispensado hasta
duty-proposed = dispensa solicitada hasta
duty-required = La política requiere un sensor de este dispositivo. Ese sensor sigue siendo obligatorio aunque el dispositivo sea opcional.
duty-hours = Dispensar durante estas horas desde ahora (1 a 72)
duty-make-optional = Hacer opcional
duty-make-due = Volver a exigir
duty-propose = Solicitar dispensa
