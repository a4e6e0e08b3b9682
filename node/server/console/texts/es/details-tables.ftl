# Model-translated.
# Spanish for actors/core/domain/texts/en/tables.ftl.

detail-table-code-page = el archivo no es Unicode y se leyó como { $code_page }; compruebe las letras de sus nombres
