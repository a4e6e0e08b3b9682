# Model-translated.
section-overview = Synthèse
section-cases = Dossiers
section-cargo = Fret
section-office = Bureau
policies-stored = Politiques enregistrées
equipment-to-lanes = État et mode de la voie

first-steps-title = Premiers pas
first-steps-means = Cette page est votre page d’accueil jusqu’à ce qu’un agent ait tranché un dossier.
first-steps-done = Fait
first-steps-senior = Inviter un agent principal
    Il dirige la phase pilote, puis passe la voie en mode contraignant.
first-steps-officer = Inviter un second agent
    Certaines décisions exigent deux personnes.
first-steps-clerk = Choisir qui téléverse les listes
    Invitez un commis. Pour téléverser vous-même, choisissez « Modifier les rôles » sous votre compte, et cochez Commis.
first-steps-list = Envoyer une liste de conteneurs
    Le commis envoie un manifeste ou un tableur sous « Téléversements ».
first-steps-scan = Scanner l’un de ces conteneurs
    Faites enregistrer l’image, au nom du conteneur, dans le répertoire indiqué à l’installation. Un commis peut aussi l’envoyer sous « Téléversements ». La page « Équipements » indique quand elle est arrivée.
first-steps-decision = Faire trancher un dossier
    Un agent lit le scan sous « Lecture ». Si quelque chose ne concorde pas, il tranche le dossier dans la file d’attente.
first-steps-next = Continuer avec les quatre semaines de la phase pilote

people-jobs = Fonction (une ou plusieurs)
people-single-roles = Choisir des rôles un par un
people-needs-job = Choisissez au moins une fonction ou un rôle.
people-job-officer = Agent
    Lit les scans, visite les conteneurs et tranche les dossiers.
people-job-senior = Agent principal
    Travaille comme un agent, tient aussi les règles et les listes de surveillance, et tranche les désaccords.
people-job-clerk = Commis
    Téléverse les listes et les manifestes, et signale les sorties.
people-job-guard = Gardien
    Voit sur un téléphone si un conteneur peut sortir, mais jamais pourquoi.
people-job-administrator = Administrateur
    S’occupe des comptes, des sauvegardes et des politiques. Ne tranche aucun dossier.
people-may-viewer = Consulte les dossiers et le journal. Ne modifie rien.
people-may-observer = Consulte les dossiers, avec les constats et les remarques, mais pas le journal. Ne modifie rien.
people-may-officer = Tranche les dossiers, visite les conteneurs et pose des blocages.
people-may-senior-officer = Comme un agent. Tient aussi les règles et les listes de surveillance, et réattribue les dossiers.
people-may-operator = Exploite les voies, les scanners et les nœuds, et traite les alarmes.
people-may-auditor = Consulte les dossiers, les scans et le journal des accès, et exporte les données de contrôle.
people-may-analyst = L’analyste des risques : tient les règles, les listes de surveillance et les politiques.
people-may-image-analyst = Lit les radiographies qui lui sont attribuées.
people-may-administrator = Gère les comptes, les sauvegardes et les politiques.
people-may-privacy-officer = Exporte et efface les données personnelles.
people-may-agency = Pose et lève les blocages de cette autorité.
people-may-clerk = Téléverse les listes, les manifestes et les scans, et signale les sorties.
people-may-guard = Vérifie les conteneurs à la guérite et enregistre les sorties.

help-uploading = Envoyer une liste ou signaler des sorties
    Choisissez le fichier et ouvrez son aperçu. Rien n’est encore enregistré.
    Vérifiez les colonnes et les avertissements, puis confirmez.
    Signalez chaque jour les sorties, afin qu’un conteneur qui revient reçoive un nouveau dossier.
help-inviting = Inviter un collègue
    Indiquez un nom d’utilisateur, cochez la fonction et créez l’invitation.
    Ne remettez le lien qu’à cette personne. Il lui faut une application d’authentification sur son téléphone.
    Si le compte est indiqué comme non confirmé, demandez à un agent non impliqué de le confirmer.
help-resetting = Aider une personne qui ne peut pas se connecter
    Avec un code de récupération, elle peut remplacer son mot de passe ou son téléphone sur la page de connexion.
    Sinon, réinitialisez son compte et remettez-lui le nouveau lien.
help-backing-up = Vérifier le scanner et les sauvegardes
    Le scanner ne doit signaler aucun défaut, et la dernière sauvegarde réussie doit dater de la nuit passée.
    Sauvegardez avant de modifier la machine. Si un traitement échoue, lisez sa cause dans le tableau.
help-training = Faire l’apprentissage d’une politique et l’activer
    Indiquez la part des conteneurs conformes que vos agents ont le temps de contrôler, puis lancez l’apprentissage.
    Lisez le rapport. Essayez la candidate à blanc, sans effet sur les conteneurs, et examinez ses désaccords.
    Activez-la dès que l’agent principal donne son accord.
help-mailing = Faire envoyer les alarmes urgentes par courriel
    Indiquez le serveur de messagerie et les destinataires.
    Envoyez un message de test et vérifiez qu’il arrive.
