# Model-translated.

## E-mail about urgent alarms

event-mail_configured = Ajustes de correo modificados
event-mail_sent = Alarmas urgentes enviadas por correo
remedy-mail = Avise a un administrador y vigile aquí las alarmas hasta que el correo vuelva a funcionar.
mail-title = Alarmas urgentes por correo electrónico
mail-about = Los mensajes indican el tipo, la cantidad y la hora de las alarmas de prioridad 1. No mencionan contenedores, personas ni motivos.
mail-is-on = El correo está activado
mail-is-off = El correo está desactivado
mail-recipient = Destinatario
mail-pending = Alarmas por enviar
mail-last-sent = Última alarma enviada
mail-test = Enviar un mensaje de prueba
mail-tested = El servidor de correo aceptó un mensaje de prueba para cada destinatario. Compruebe que llega.
mail-test-failed = La prueba falló. { $causes }
mail-turn-off = Desactivar el correo
mail-turn-off-means = Esto elimina los ajustes. Las alarmas pendientes no se enviarán.
mail-turn-off-confirm = Desactivar ahora
mail-settings = Ajustes
mail-recipients = Destinatarios (hasta 20 direcciones, una por línea)
mail-sender = Dirección del remitente
mail-sender-name = Nombre del remitente (opcional)
mail-host = Servidor de correo
mail-port = Puerto
mail-encryption = Cifrado
mail-starttls = STARTTLS (normalmente, puerto 587)
mail-tls = TLS (normalmente, puerto 465)
mail-user = Nombre de usuario (opcional)
mail-password = Contraseña
mail-password-kept = Deje la contraseña en blanco para conservar la guardada. Introdúzcala de nuevo si cambia el servidor, el puerto, el cifrado, la CA o el usuario.
mail-authorities = Certificado de la CA como texto PEM (solo si el servidor usa una CA privada)
mail-console-url = Dirección de la consola, para el enlace de los mensajes
mail-save = Guardar
mail-saved = Guardado. Ahora envíe un mensaje de prueba.
