goods-code-conflict = the commodity code is { $declared }, but the description gives { $written }; both count
goods-codes-in-text = read from the description: { $codes }
goods-contacts-unread = check the contact details in the goods description; read the original
goods-controlled-omitted = the manifest has controlled goods of HS chapter { $chapters }, which the other documents omit
goods-too-many-codes = the codes in the descriptions need more than { $limit } goods items, and some were not screened; read the original
