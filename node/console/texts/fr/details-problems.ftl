# Model-translated.
detail-login-link-incomplete = le lien est incomplet ; copiez-le en entier
detail-login-needs-two-factors = il faut deux éléments parmi le mot de passe, le code et le code de récupération
detail-login-new-code-wrong = le code ne correspond pas à la nouvelle clé ; saisissez le code actuel de l’application et comparez l’heure du téléphone à celle du serveur
detail-login-no-provider = ce port n’a pas de fournisseur d’identité (login.issuer) ; connectez-vous avec un lien créé par `portcullis access link`
detail-login-not-encrypted = les identifiants ne doivent pas être envoyés en clair ; utilisez https:// au début de l’adresse
detail-login-provider-refused = la connexion par le fournisseur d’identité a été refusée ; réessayez, ou montrez ce message à votre administrateur
detail-login-provider-unavailable = le fournisseur d’identité est indisponible ; réessayez plus tard, ou montrez ce message à votre administrateur
detail-login-refused = le nom, le mot de passe ou le code est incorrect. Chaque code ne sert qu’une fois, attendez donc le suivant ; après plusieurs codes incorrects, utilisez votre mot de passe avec un code de récupération
detail-login-session-ended = la session a pris fin ; reconnectez-vous
detail-login-throttled = trop de tentatives ont échoué ; réessayez dans { $seconds } s, ou utilisez un code de récupération
detail-password-guessable = ce mot de passe est facile à deviner ; choisissez-en un autre, par exemple trois mots sans rapport entre eux
detail-password-length = un mot de passe doit compter de { $min } à { $max } caractères
