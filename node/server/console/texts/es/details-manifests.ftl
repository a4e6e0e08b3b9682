# Model-translated.
# Spanish for actors/core/domain/texts/en/manifests.ftl.

detail-layout-key-incomplete = al manifiesto le falta { $element } y se identificó sin ese dato
detail-layout-size-unused = el tamaño no es un código como 22G1 ni una longitud en pies, o difiere de uno anterior; no se usó
