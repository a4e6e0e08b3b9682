# Model-translated.
detail-login-link-incomplete = el enlace está incompleto; cópielo entero
detail-login-needs-two-factors = se necesitan dos de estos datos: contraseña, código y código de recuperación
detail-login-new-code-wrong = el código no corresponde a la nueva clave; introduzca el código actual de la aplicación y compare la hora del teléfono con la del servidor
detail-login-no-provider = este puerto no tiene proveedor de identidad (login.issuer); inicie sesión con un enlace creado con `portcullis access link`
detail-login-not-encrypted = las credenciales no deben enviarse sin cifrar; use https:// al principio de la dirección
detail-login-provider-refused = se rechazó el inicio de sesión con el proveedor de identidad; inténtelo de nuevo o muestre este mensaje a su administrador
detail-login-provider-unavailable = el proveedor de identidad no está disponible; inténtelo más tarde o muestre este mensaje a su administrador
detail-login-refused = el nombre, la contraseña o el código son incorrectos. Cada código vale una sola vez, así que espere al siguiente; tras varios códigos incorrectos, use su contraseña con un código de recuperación
detail-login-session-ended = la sesión ha terminado; inicie sesión de nuevo
detail-login-throttled = demasiados intentos fallidos; inténtelo de nuevo en { $seconds } s o use un código de recuperación
detail-password-guessable = esta contraseña es fácil de adivinar; elija otra, por ejemplo tres palabras sin relación entre sí
detail-password-length = una contraseña debe tener de { $min } a { $max } caracteres
