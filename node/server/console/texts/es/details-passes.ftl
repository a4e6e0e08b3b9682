# Model-translated.
# Spanish for actors/core/domain/texts/en/passes.ftl.

detail-pass-not-started = { $inspection } no tiene esa pasada
