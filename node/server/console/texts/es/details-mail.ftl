# Model-translated.
# Spanish for actors/core/domain/texts/en/mail.ftl.

detail-mail-subject = Portcullis: alarmas urgentes ({ $count })
detail-mail-intro = Alarmas urgentes desde el último mensaje:
detail-mail-line = { $kind }: { $count }, la última el { $time }
detail-mail-link = Abra la consola para ver los detalles:
detail-mail-test-subject = Portcullis: mensaje de prueba
detail-mail-test-body = Esto es una prueba. Las alarmas urgentes se enviarán a esta dirección.
detail-mail-kind-collector = Una recogida requiere atención
detail-mail-kind-exit = Salida sin levante
detail-mail-kind-late = Información nueva tras una salida
detail-mail-kind-radiation = Radiación
detail-mail-kind-recovery = Recuperación desde una copia de seguridad
detail-mail-kind-scan = Un escaneo requiere atención
detail-mail-kind-transit = Traslado con plazo vencido
detail-mail-kind-split = Hay dos clústeres en marcha
detail-mail-kind-undelivered = Bloqueo o retención sin entregar a una terminal
detail-mail-failed = no se pueden enviar por correo las alarmas urgentes: { $cause }
detail-mail-off = el correo está desactivado; guarde antes los ajustes
detail-mail-suspended = tras una restauración, el correo queda suspendido hasta que se confirme la recuperación; salvo que esta sea una copia de prueba, guarde los ajustes de correo para reanudarlo ahora
detail-mail-settings-unreadable = no se pueden leer los ajustes de correo; inicie los nodos caídos o introduzca de nuevo los ajustes
detail-mail-host-unknown = no se encontró el nombre del servidor de correo; compruebe cómo está escrito
detail-mail-host-forbidden = el servidor de correo tiene una dirección de enlace local, de multidifusión o no especificada; introduzca su dirección normal
detail-mail-unreachable = no se puede contactar con el servidor de correo; compruebe su nombre y su puerto, el cortafuegos y que esté en marcha
detail-mail-timeout = el servidor de correo no respondió a tiempo; compruebe el cortafuegos y que el cifrado corresponda al puerto
detail-mail-no-starttls = el servidor de correo no ofrece STARTTLS y no se envía nada sin cifrar; elija un puerto con cifrado
detail-mail-certificate-untrusted = el certificado del servidor de correo no es de una CA de confianza; introduzca el certificado de la CA que lo emitió
detail-mail-certificate-invalid = el certificado del servidor de correo ha caducado, es para otro nombre o no es adecuado; introduzca el nombre que figura en el certificado o pida que lo sustituyan
detail-mail-connection-failed = falló la conexión con el servidor de correo; compruebe que el cifrado corresponda al puerto
detail-mail-login-unsupported = el servidor de correo no ofrece inicio de sesión con contraseña; borre el nombre de usuario o elija otro puerto
detail-mail-login-refused = el servidor de correo rechazó el inicio de sesión (código { $code }); compruebe el nombre de usuario y la contraseña
detail-mail-connection-refused = el servidor de correo rechazó la conexión (código { $code }); pida a su administrador que admita esta máquina
detail-mail-message-refused = el servidor de correo rechazó el mensaje al destinatario { $number } (código { $code }); compruebe esa dirección, el remitente y si hace falta iniciar sesión
