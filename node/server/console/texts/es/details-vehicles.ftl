# Model-translated.
# Spanish for actors/core/domain/texts/en/vehicles.ftl.

detail-image-flagged-elsewhere = el dictamen está en { $source }
detail-record-nearby = { $source } tiene un registro sospechoso, hecho a { $seconds } s de la pasada de este contenedor
detail-vehicle-needs-identification = revise las fotos y asigne a su contenedor el registro que tiene el número erróneo
detail-vehicle-numbers-conflict = los dispositivos de { $lane } leyeron { $numbers }
detail-weighing-fits-no-truck = el tique está en { $source }; pese de nuevo el contenedor para asegurarse
detail-scan-not-compared = un escaneo, aún sin comparar con ningún documento,
detail-image-captured-earlier = { $source } tiene la misma imagen con una hora anterior
detail-image-needs-rescan = ordene un nuevo escaneo para obtener una imagen que sea con certeza de este contenedor
detail-image-may-show-empty = la imagen está en { $source }; escanee de nuevo el contenedor para asegurarse
