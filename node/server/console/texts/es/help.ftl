# Model-translated.
# The built-in help. A task has its title on the first line, and a step on each further one.
help-title = Ayuda
help-scope = Estas tareas corresponden a sus roles. Si falta alguna, pida el rol a su administrador. Pulse ? en cualquier página para ver sus atajos.
help-reading = Leer un escaneo
    Pulse Iniciar servicio. Los escaneos se le asignan al azar.
    Compare la imagen con las mercancías declaradas. La rueda amplía, Espacio recorre el contenedor y b muestra carga similar.
    Si la imagen corresponde a las mercancías, pulse c. Si no puede valorarla, pulse r.
    Si algo no corresponde, pulse s. Trace un rectángulo a su alrededor, o pulse el número de una marca automática para adoptarla. Describa lo que ve y pulse Intro.
    Pulse Intro para enviar el dictamen. Pulse Terminar servicio antes de dejar su puesto.
help-deciding = Decidir un caso
    Tome el caso siguiente. Es suyo durante 15 minutos.
    Lea el encabezado, la imagen, las mercancías y las condiciones pendientes para el levante. Tras una alarma de radiación, siga primero la instrucción de seguridad.
    Elija una decisión y un motivo.
    Pulse Revisar y firmar, y luego Firmar. Algunas decisiones solo surten efecto cuando un segundo funcionario está de acuerdo.
help-examining = Hacer el reconocimiento de un contenedor
    Seleccione el contenedor en la lista. Lea las advertencias de seguridad y mida el aire antes de abrir las puertas.
    Revise los lugares marcados y añada fotos.
    Registre el resultado, aunque no haya encontrado nada. Después, un funcionario decide el caso.
help-holding = Bloquear o desbloquear
    Introduzca el número de contenedor y un motivo. No hace falta que el contenedor haya llegado.
    El desbloqueo requiere dos personas: una lo solicita y otra lo aprueba.
help-alarms = Atender una alarma
    Empiece por la prioridad 1 y siga la indicación que aparece bajo la alarma.
    Anote lo que hizo y dé por atendida la alarma. Posponerla solo la aparta unas horas.
help-searching = Buscar un caso
    Escriba en el cuadro de búsqueda parte de un número de contenedor, o un precinto, conocimiento de embarque, buque, operador comercial o mercancía.
    Acote los resultados con los filtros. También se encuentran los casos cerrados.
help-trouble = Si algo sale mal
help-not-done = No ha cambiado nada. Lea el motivo, vuelva atrás y corrija los datos.
help-manual = Si no puede iniciar sesión, consulte a su administrador. El paquete instala el manual completo en el servidor, en { $directory }.
