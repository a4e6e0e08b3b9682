# Model-translated.
# French for actors/core/domain/texts/en/tables.ftl.
detail-table-code-page = le fichier n’est pas en Unicode et a été lu en { $code_page } ; vérifiez les lettres des noms qu’il contient
