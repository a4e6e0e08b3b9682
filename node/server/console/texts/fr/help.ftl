# Model-translated.

help-title = Aide
help-scope = Ces tâches relèvent de vos rôles. S’il en manque une, demandez le rôle à votre administrateur. Sur toute page, appuyez sur ? pour voir ses raccourcis.
help-reading = Lire un scan
    Appuyez sur Prendre le service. Les scans vous sont attribués au hasard.
    Comparez l’image aux marchandises déclarées. La molette zoome, Espace parcourt le conteneur, et b affiche des cargaisons similaires.
    Si l’image concorde avec les marchandises, appuyez sur c. Si vous ne pouvez pas en juger, appuyez sur r.
    Si quelque chose n’est pas à sa place, appuyez sur s. Tracez un rectangle autour, ou appuyez sur le numéro d’un repère automatique pour le reprendre. Décrivez ce que vous voyez, et appuyez sur Entrée.
    Appuyez sur Entrée pour envoyer le verdict. Appuyez sur Quitter le service avant de quitter votre poste.
help-deciding = Trancher un dossier
    Prenez le dossier suivant. Il est à vous pendant 15 minutes.
    Lisez l’en-tête, l’image, les marchandises et les conditions de mainlevée non remplies. Après une alarme radiologique, suivez d’abord la consigne de radioprotection.
    Choisissez une décision et un motif.
    Appuyez sur Vérifier et signer, puis sur Signer. Certaines décisions ne prennent effet qu’avec l’accord d’un second agent.
help-examining = Visiter un conteneur
    Ouvrez la page du conteneur dans la liste. Lisez les avertissements de sécurité, et mesurez l’air avant d’ouvrir les portes.
    Fouillez les endroits repérés, et ajoutez des photos.
    Enregistrez le résultat, même si vous n’avez rien découvert. Un agent tranche ensuite le dossier.
help-holding = Poser ou lever un blocage
    Indiquez le numéro du conteneur et un motif. Il n’est pas nécessaire que le conteneur soit arrivé.
    Il faut deux personnes pour lever un blocage : l’une le demande, l’autre l’approuve.
help-alarms = Traiter une alarme
    Commencez par la priorité 1, et suivez le conseil affiché sous l’alarme.
    Notez ce que vous avez fait, et acquittez l’alarme. La mise en veille ne fait que la mettre de côté quelques heures.
help-searching = Trouver un dossier
    Tapez dans le champ de recherche une partie d’un numéro de conteneur, un scellé, un connaissement, un navire, un opérateur ou des marchandises.
    Affinez les résultats avec les filtres. La recherche couvre aussi les dossiers clos.
help-trouble = En cas de problème
help-not-done = Rien n’a changé. Lisez le motif, revenez en arrière et corrigez ce que vous avez indiqué.
help-manual = Si vous ne pouvez pas vous connecter, adressez-vous à votre administrateur. Le paquet installe le manuel complet sur le serveur, dans { $directory }.
