# Model-translated.
# French for actors/core/domain/texts/en/indicators.ftl.

detail-indicator-controlled-undeclared = Une désignation mentionne { $goods }, mais aucun code de marchandise correspondant n’est déclaré.
detail-indicator-dangerous-undeclared = Une désignation mentionne { $goods }, mais aucun numéro ONU correspondant n’est déclaré.
detail-indicator-goods-unusual = Aucun des { $count } derniers chargements { $group } ne contenait de telles marchandises.
detail-indicator-goods-vague = Une désignation est trop vague pour identifier les marchandises.
detail-indicator-group-route = sur cet itinéraire
detail-indicator-group-trader = de cet opérateur
detail-indicator-mass-impossible = Un document a déclaré une masse supérieure à ce qu’un conteneur peut contenir.
detail-indicator-mass-unusual = La masse déclarée est de { $mass_kg } kg, alors que des chargements similaires { $group } pesaient de { $min_kg } à { $max_kg } kg.
detail-indicator-named-arms = des armes ou des munitions
detail-indicator-named-charcoal = du charbon de bois
detail-indicator-named-fireworks = des artifices de divertissement
detail-indicator-named-fishmeal = de la farine de poisson ou de krill
detail-indicator-named-hypochlorite = de l’hypochlorite de calcium
detail-indicator-named-lithium = des piles ou batteries au lithium
detail-indicator-named-nitrate = du nitrate d’ammonium, de potassium ou de sodium
detail-indicator-named-seed-cake = des tourteaux
detail-indicator-named-spirits = des spiritueux
detail-indicator-named-tobacco = des produits du tabac
detail-indicator-party-placeholder = Une mention générique remplace le nom de l’expéditeur ou du destinataire des marchandises.
detail-indicator-receiver-placeholder = Une mention générique remplace le nom du destinataire des marchandises.
detail-indicator-sender-placeholder = Une mention générique remplace le nom de l’expéditeur des marchandises.
detail-indicator-source-cargo-integrity = Cargo Integrity Group, Cargoes of Concern (2024)
detail-indicator-source-ics2 = termes non admis par l’ICS2 de l’UE
detail-indicator-source-imdg = Code IMDG
detail-indicator-source-practice = articles professionnels sur le ciblage douanier
detail-indicator-source-wco = domaines de risque du Rapport de l’OMD sur les trafics illicites
detail-indicator-trader-new = Ce port n’a enregistré aucun envoi antérieur de cet opérateur.
