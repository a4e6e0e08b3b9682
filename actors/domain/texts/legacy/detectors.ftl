# Stored by cluster versions 1 to 6. Never change or remove a line: old logs are re-derived with it.
