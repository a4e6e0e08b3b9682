# Model-translated.
# Spanish for actors/core/domain/texts/en/releases.ftl.

detail-scan-flaw-trial = Se hizo en un carril de prueba.
detail-lane-on-trial = { $lane } es un carril de prueba, y una pasada por él no contaría para { $inspection }
detail-condition-doubt = Un reporte o un escaneo pone en duda su levante.
detail-remedy-doubt = Revise la constatación RELEASE_IN_DOUBT. Luego dé por atendida la alarma que indica, o pida que decida un funcionario.
detail-doubt-exit-elsewhere = otra terminal comunicó su salida; se queda hasta que { $alarm } se dé por atendida
detail-doubt-message-refused = no se pudo guardar un documento o un escaneo que lo afecta; se queda hasta que { $alarm } se dé por atendida
detail-doubt-previous-visit = un escaneo de su estancia anterior ({ $inspection }) llegó o se leyó demasiado tarde y necesita una decisión
detail-condition-awaited-input = Se sabe que falta un documento o una respuesta.
detail-remedy-awaited-input = La constatación INPUT_AWAITED indica qué falta, y su llegada pone fin a la espera; vencido el plazo, decida sin ello.
detail-awaited-input = { $input }
detail-awaited-manifest = un manifiesto corregido, porque uno fue rechazado o no pudo anularse
detail-awaited-declaration = una declaración corregida, porque una fue rechazada
detail-awaited-file = un documento corregido, porque se rechazó un archivo que menciona el contenedor
detail-awaited-omitted-goods = una declaración de las mercancías del manifiesto que las declaraciones actuales omiten
detail-awaited-house-bill = el conocimiento madre de un conocimiento hijo de este buque, cuyo número es casi el del conocimiento de este contenedor
detail-awaited-partner-answer = la respuesta de un organismo asociado
detail-check-awaits-input = Falta: { $input }.
detail-load-may-differ = { $change }; los escaneos anteriores ya no cuentan
detail-load-changed-after-release = su carga puede haber cambiado desde que un funcionario concedió el levante sin escaneo
detail-customs-seal-replaced = se sustituyó el precinto aduanero: { $change }
detail-seal-reported-damaged = un reporte indica que su precinto está dañado, roto o ausente ({ $seals })
detail-bill-new = ningún manifiesto anterior tiene el conocimiento { $bill }
detail-edifact-seal-damaged = se reporta un precinto dañado, roto o ausente
detail-image-empty-but-declared-full = el contenedor parece vacío en la imagen, pero se declararon { $declared_kg } kg
detail-image-other-length = la imagen muestra un contenedor de { $imaged_ft } pies, pero se declaró uno de { $declared_ft } pies
detail-personal-store-refused-change = no se pudo guardar un documento o un escaneo sobre { $containers } ({ $total } en total, hasta { $inspection }), por el motivo que indica una alarma disk: o store:; dar por atendida esta alarma pone fin a su suspensión, así que compruebe antes que un reintento haya funcionado
detail-scans-wait-for-disk = los escaneos de { $scanner } se rechazan porque el disco de { $node } está casi lleno, así que un contenedor podría obtener el levante sin su escaneo; pida a un operador del sistema que libere espacio o amplíe el disco, y dé por atendida la alarma cuando hayan llegado los escaneos
