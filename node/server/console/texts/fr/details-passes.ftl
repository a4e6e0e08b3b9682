# Model-translated.
# French for actors/core/domain/texts/en/passes.ftl.
detail-pass-not-started = { $inspection } n’a pas un tel passage
