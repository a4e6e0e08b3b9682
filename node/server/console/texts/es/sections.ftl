# Model-translated.
section-overview = Resumen
section-cases = Casos
section-cargo = Carga
section-office = Oficina
policies-stored = Políticas guardadas
equipment-to-lanes = Estado y modo del carril

first-steps-title = Primeros pasos
first-steps-means = Esta es su página de inicio hasta que un funcionario haya decidido un caso.
first-steps-done = Hecho
first-steps-senior = Invitar a un funcionario superior
    Dirige el piloto y más adelante pasa el carril al modo vinculante.
first-steps-officer = Invitar a un segundo funcionario
    Algunas decisiones requieren dos personas.
first-steps-clerk = Elegir quién sube las listas
    Invite a un auxiliar. Para subir las listas usted mismo, elija «Cambiar roles» en su cuenta y marque Auxiliar.
first-steps-list = Enviar una lista de contenedores
    El auxiliar envía un manifiesto o una hoja de cálculo en «Subidas».
first-steps-scan = Escanear uno de esos contenedores
    Haga que el escáner guarde la imagen, con el número del contenedor como nombre, en la carpeta indicada en la instalación. Un auxiliar también puede enviarla en «Subidas». La página «Equipos» muestra cuándo llegó.
first-steps-decision = Hacer que se decida un caso
    Un funcionario lee el escaneo en «Lectura». Si algo no concuerda, decide el caso en la cola.
first-steps-next = Continuar con las cuatro semanas del piloto

people-jobs = Puesto (uno o varios)
people-single-roles = Elegir roles uno por uno
people-needs-job = Elija al menos un puesto o un rol.
people-job-officer = Funcionario
    Lee escaneos, hace reconocimientos y decide casos.
people-job-senior = Funcionario superior
    Trabaja como funcionario, y además mantiene las reglas y las listas de vigilancia y resuelve las discrepancias.
people-job-clerk = Auxiliar
    Sube listas y manifiestos, y comunica las salidas.
people-job-guard = Guardia de puerta
    Ve en un teléfono si un contenedor puede salir, pero nunca por qué.
people-job-administrator = Administrador
    Se ocupa de las cuentas, las copias de seguridad y las políticas. No decide casos.
people-may-viewer = Consulta los casos y el registro. No cambia nada.
people-may-observer = Consulta los casos, con sus constataciones y comentarios, pero no el registro. No cambia nada.
people-may-officer = Decide casos, hace reconocimientos y ordena bloqueos.
people-may-senior-officer = Como un funcionario. Además mantiene las reglas y las listas de vigilancia, y reasigna casos.
people-may-operator = Opera carriles, escáneres y nodos, y atiende las alarmas.
people-may-auditor = Consulta los casos, los escaneos y el registro de accesos, y exporta evidencia.
people-may-analyst = El analista de riesgos: mantiene las reglas, las listas de vigilancia y las políticas.
people-may-image-analyst = Lee las imágenes de rayos X que se le asignan.
people-may-administrator = Gestiona las cuentas, las copias de seguridad y las políticas.
people-may-privacy-officer = Exporta y borra datos personales.
people-may-agency = Bloquea y desbloquea en nombre de este organismo.
people-may-clerk = Sube listas, manifiestos y escaneos, y comunica las salidas.
people-may-guard = Consulta contenedores en la puerta y registra las salidas.

help-uploading = Enviar una lista o comunicar salidas
    Elija el archivo y abra su vista previa. Todavía no se guarda nada.
    Revise las columnas y las advertencias, y después confirme.
    Comunique cada día las salidas, para que un contenedor que regresa reciba un caso nuevo.
help-inviting = Invitar a un colega
    Introduzca un nombre de usuario, marque el puesto y cree la invitación.
    Entregue el enlace solo a esa persona. Necesita una aplicación de autenticación en su teléfono.
    Si la cuenta figura como no confirmada, pida a un funcionario no implicado que la confirme.
help-resetting = Ayudar a quien no puede iniciar sesión
    Con un código de recuperación, puede sustituir su contraseña o su teléfono en la página de inicio de sesión.
    Si no, restablezca su cuenta y entréguele el nuevo enlace.
help-backing-up = Comprobar el escáner y las copias de seguridad
    El escáner no debe mostrar ninguna avería, y la última copia correcta debe ser de anoche.
    Haga una copia antes de modificar la máquina. Si un trabajo falla, lea su causa en la tabla.
help-training = Entrenar y activar una política
    Introduzca la proporción de contenedores conformes que sus funcionarios tienen tiempo de controlar, e inicie el entrenamiento.
    Lea el informe. Ejecute la candidata en sombra, donde no tiene efecto, y revise sus discrepancias.
    Actívela cuando el funcionario superior esté de acuerdo.
help-mailing = Recibir las alarmas urgentes por correo electrónico
    Introduzca el servidor de correo y los destinatarios.
    Envíe un mensaje de prueba y compruebe que llega.
