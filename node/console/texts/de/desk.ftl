# Deutsche Texte zu den Namen in en/desk.ftl.
