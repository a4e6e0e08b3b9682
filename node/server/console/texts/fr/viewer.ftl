# Model-translated.

## The viewer

film-keys = Radiographie. Plus et moins zooment, les flèches déplacent l’image et, avec Maj, règlent le contraste. Le point d’interrogation liste toutes les touches.
film-loading = Chargement de l’image…
film-failed = L’image n’a pas pu être chargée.
film-blocked = La protection de ce navigateur contre le pistage par empreinte la fausserait. Autorisez les données de canevas pour ce site, ou désactivez privacy.resistFingerprinting.
probe-from-front = à { $metres } m de l’avant, transmission de { $through } %
place-in-image = à { $left } m du bord gauche de l’image, { $top } m de son bord supérieur
minor-marks = { $count ->
    [one] { $count } repère mineur
   *[other] { $count } repères mineurs
    }
shading-legend = Zone ombrée : non traversée
mark-saved = Le repère est enregistré.
mark-comments-missing = Les commentaires des repères des analystes n’ont pas pu être chargés. Rechargez la page.
request-failed = Le nœud n’a pas répondu. Ce que vous avez indiqué est conservé ; réessayez.
tool-start = La molette zoome, les flèches et Espace déplacent l’image. La touche ? liste toutes les touches.
tool-window = Contraste
tool-window-how = Glissez horizontalement pour le contraste, verticalement pour la luminosité. Le bouton droit déplace l’image.
tool-pan = Déplacer
tool-pan-how = Glissez pour déplacer l’image. Le bouton droit règle le contraste.
tool-region = Contraste de zone
tool-draw-how = Glissez sur l’image. Ou : les flèches déplacent, Maj+flèches redimensionnent, Entrée valide, Échap annule.
tool-undo = Annuler
tool-sharpen = Netteté
tool-false-colour = Fausses couleurs
tool-reset = Réinitialiser
tool-view = Vue suivante
tool-automatic = Automatique
tool-linear = Linéaire
tool-white-point = Point blanc
tool-black-point = Point noir
key-image = aller à la radiographie
key-pan = déplacer, aussi avec Espace ; avec Maj, régler le contraste
key-to-mark = zoomer sur un repère
key-comparable = scan de comparaison suivant, précédent
key-verdict = non suspecte, suspecte, illisible ; Entrée envoie le verdict
key-adopt = reprendre un repère automatique
key-remark = écrire une remarque ; Échap revient à l’image
compare-same-container = Même conteneur
compare-same-bill = Même connaissement
compare-same-shipper = Même chargeur
compare-shipper-unavailable = La recherche des autres chargements du chargeur est indisponible pour l’instant. Rechargez la page pour réessayer.
compare-empty = Conteneur vide non suspect
compare-left-out = Les scans dont les images sont supprimées ou indisponibles sont omis.
compare-chosen = Dossier choisi

## The workstation

station-view = Vue { $number } sur { $count } : { $name }
station-original = fichier du scanner. Posez les repères sur la vue 1.
station-left = Deux conteneurs ont été scannés ensemble. Celui-ci est à gauche.
station-right = Deux conteneurs ont été scannés ensemble. Celui-ci est à droite.
station-either = Plusieurs conteneurs figurent sur cette image, dans un ordre inconnu. Lisez-les tous.
station-analysis = Analyse automatique
station-verdict = Verdict
station-clear = Non suspecte
station-suspicious = Suspecte
station-unreadable = Illisible
station-comment = Que voyez-vous ?
station-remark = Remarque (facultative)
station-send = Envoyer le verdict
station-unseen = Ce scan a une autre vue. Lisez-la aussi avant de le déclarer non suspect.
station-unloaded = Une image qui n’est pas affichée ne peut pas être déclarée non suspecte.
station-marked = Une image non suspecte ne porte aucun repère. Supprimez-les, ou choisissez Suspecte.
station-unmarked = Repérez d’abord l’endroit suspect : « Reprendre » à côté d’un repère automatique, ou « Ajouter un repère » puis glissez. Touches : s, puis les flèches ou le numéro d’un repère.
station-adopt = Reprendre
station-both = Même verdict pour les deux conteneurs
station-unchosen = Choisissez d’abord un verdict.
station-needs-scripts = La lecture des images exige JavaScript.

## The reading room

view-reading = Lecture
room-title = Salle de lecture
room-read = Lire
room-overview = Synthèse
room-waiting = { $count ->
    [one] { $count } scan en attente
   *[other] { $count } scans en attente
    }
room-expires = Ce scan vous sera retiré dans { $time }.
room-start-duty = Prendre le service
room-end-duty = Quitter le service
room-off-duty = Vous n’êtes pas en service
room-off-duty-means = En service, les scans vous sont attribués au hasard. En laisser un non lu trop longtemps met fin à votre service.
room-empty = Aucun scan ne vous attend
room-empty-means = Vous êtes en service. Le prochain scan apparaîtra ici automatiquement.
room-taken-back = Ce scan ne vous est plus attribué. Vos repères et votre remarque sont conservés, et vous pouvez les envoyer tant qu’un autre analyste ne l’a pas.
room-go-on = Quitter ce scan
room-goods-changed = Les marchandises déclarées ont changé. Vérifiez-les avant d’envoyer votre verdict.
room-text-lost = Le verdict et les repères sont enregistrés, mais pas leur texte. Transmettez-le à un agent :
room-disabled = La politique active n’envoie aucun scan aux analystes.
room-unstaffed = Des scans attendent, et personne n’est en service.
room-backlog = Scans en attente
room-oldest = Attente la plus longue
room-disputes = Désaccords
room-disagree = Les analystes sont en désaccord
room-not-disputed = Ce désaccord n’est pas en cours. Un autre agent principal l’a peut-être tranché.
room-settled = Le désaccord est tranché.
room-on-duty = En service
room-nobody = Personne n’est en service.
room-report = Volume, durée et concordance par analyste
room-all-terminals = Tous les terminaux
room-allocated = attribués : { $count }
room-since = depuis { $time }

## Practice by threat image projection

tip-none = Rien pour s’entraîner pour l’instant
tip-none-means = L’entraînement utilise les scans de conteneurs qui ont obtenu la mainlevée et quitté le port.
tip-task = Un objet a peut-être été projeté dans ce scan jugé non suspect. Repérez-le, ou déclarez le scan non suspect. Votre réponse n’affecte aucun dossier.
tip-score = Bonnes réponses : { $right } sur { $all }
tip-hit = Trouvé
tip-miss = Manqué
tip-correct = Correct
tip-false-alarm = Fausse alarme
tip-no-object = Rien n’a été projeté dans ce scan.
tip-object = Le cadre rouge montre { $shape ->
    [bags] les sacs projetés
    [body] la personne projetée
    [dense-block] le bloc dense projeté
    [rods] les barres projetées
   *[other] l’objet projeté
    }. L’image du bas est le scan d’origine.
tip-stray = Repères mal placés ou trop grands : { $count }
tip-original = Scan d’origine
tip-next = Exercice suivant
