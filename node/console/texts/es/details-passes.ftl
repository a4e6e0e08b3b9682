# Model-translated.
# Spanish for actors/domain/texts/en/passes.ftl.

detail-pass-not-started = { $inspection } no tiene esa pasada
