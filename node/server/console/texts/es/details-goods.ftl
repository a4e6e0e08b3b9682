# Model-translated.
# Spanish for actors/core/domain/texts/en/goods.ftl.

detail-goods-code-conflict = el código de mercancía es { $declared }, pero la descripción indica { $written }; cuentan ambos
detail-goods-codes-in-text = leído en la descripción: { $codes }
detail-goods-contacts-unread = compruebe los datos de contacto de la descripción de las mercancías; lea el original
detail-goods-controlled-omitted = el manifiesto tiene mercancías controladas del capítulo { $chapters } del SA, que los demás documentos omiten
detail-goods-too-many-codes = los códigos de las descripciones requieren más de { $limit } artículos, y algunos no se cotejaron; lea el original
