# Model-translated.
# Spanish for actors/core/domain/texts/en/indicators.ftl.

detail-indicator-controlled-undeclared = Una descripción menciona { $goods }, pero no se declara ningún código para esas mercancías.
detail-indicator-dangerous-undeclared = Una descripción menciona { $goods }, pero no se declara ningún número ONU para esas mercancías.
detail-indicator-goods-unusual = Ninguna de las últimas { $count } cargas { $group } llevaba esas mercancías.
detail-indicator-goods-vague = Una descripción es demasiado vaga para saber qué son las mercancías.
detail-indicator-group-route = de esta ruta
detail-indicator-group-trader = de este operador comercial
detail-indicator-mass-impossible = Un documento declaró más peso del que admite un contenedor.
detail-indicator-mass-unusual = El peso declarado es de { $mass_kg } kg, mientras que cargas similares { $group } pesaban de { $min_kg } a { $max_kg } kg.
detail-indicator-named-arms = armas o municiones
detail-indicator-named-charcoal = carbón vegetal
detail-indicator-named-fireworks = fuegos artificiales
detail-indicator-named-fishmeal = harina de pescado o de kril
detail-indicator-named-hypochlorite = hipoclorito de calcio
detail-indicator-named-lithium = baterías de litio
detail-indicator-named-nitrate = nitrato de amonio, de potasio o de sodio
detail-indicator-named-seed-cake = torta de semillas oleaginosas
detail-indicator-named-spirits = bebidas espirituosas
detail-indicator-named-tobacco = productos de tabaco
detail-indicator-party-placeholder = Un texto de relleno sustituye al nombre del remitente o del destinatario de las mercancías.
detail-indicator-receiver-placeholder = Un texto de relleno sustituye al nombre del destinatario de las mercancías.
detail-indicator-sender-placeholder = Un texto de relleno sustituye al nombre del remitente de las mercancías.
detail-indicator-source-cargo-integrity = Cargo Integrity Group, Cargoes of Concern (2024)
detail-indicator-source-ics2 = términos no admitidos del ICS2 de la UE
detail-indicator-source-imdg = Código IMDG
detail-indicator-source-practice = artículos especializados sobre selectividad aduanera
detail-indicator-source-wco = áreas de riesgo del Informe sobre el comercio ilícito de la OMA
detail-indicator-trader-new = En este puerto no consta ningún envío anterior de este operador comercial.
