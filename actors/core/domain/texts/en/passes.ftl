pass-not-started = { $inspection } has no such pass
