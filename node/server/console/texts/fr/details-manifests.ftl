# Model-translated.
# French for actors/core/domain/texts/en/manifests.ftl.
detail-layout-key-incomplete = il manque { $element } au manifeste, qui a été identifié sans cet élément
detail-layout-size-unused = la taille n’est ni un code comme 22G1 ni une longueur en pieds, ou diffère d’une taille précédente ; elle n’a pas été utilisée
