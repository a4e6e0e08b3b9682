# Model-translated.
# Spanish for actors/core/domain/texts/en/releases.ftl.

detail-scan-flaw-trial = Se hizo en un carril de prueba.
detail-lane-on-trial = { $lane } es un carril de prueba, y una pasada por él no contaría para { $inspection }
detail-condition-doubt = Un reporte o un escaneo pone en duda su levante.
detail-remedy-doubt = Revise la constatación RELEASE_IN_DOUBT. Luego dé por atendida la alarma que indica, o pida que decida un funcionario.
detail-doubt-exit-elsewhere = otra terminal comunicó su salida; se queda hasta que { $alarm } se dé por atendida
detail-doubt-message-refused = no se pudo guardar un documento o un escaneo que lo afecta; se queda hasta que { $alarm } se dé por atendida
detail-doubt-previous-visit = un escaneo de su estancia anterior ({ $inspection }) llegó o se leyó demasiado tarde y necesita una decisión
detail-personal-store-refused-change = no se pudo guardar un documento o un escaneo sobre { $containers } ({ $total } en total, hasta { $inspection }), por el motivo que indica una alarma disk: o store:; dar por atendida esta alarma pone fin a su suspensión, así que compruebe antes que un reintento haya funcionado
detail-scans-wait-for-disk = los escaneos de { $scanner } se rechazan porque el disco de { $node } está casi lleno, así que un contenedor podría obtener el levante sin su escaneo; pida a un operador del sistema que libere espacio o amplíe el disco, y dé por atendida la alarma cuando hayan llegado los escaneos
