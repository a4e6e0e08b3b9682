//! Weighing a manifest: by learned models for the families that a policy names one for, by rules for the others.
//!
//! A declaration is evidence like any other: what the models say is a log-likelihood ratio, how much more often such goods
//! items were declared for containers of the family than for others. Names of people and firms are not used: the decision
//! log holds them sealed, and a weight must follow from what the log holds.
//!
//! Unknown is not a value. An input that is missing, outside a model's training data, or in a currency without an exchange rate is
//! not weighed, and a finding says so. Where that leaves a model nothing to go by, the rules weigh.

mod currency;
mod inputs;
mod learned;
mod rules;
mod vague;

use std::sync::Arc;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Ability, ThreatFamily};
use portcullis_domain::exchange::ExchangeRates;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::manifest::Manifest;

use self::currency::Exchange;
use self::inputs::Screening;
use crate::interpretation::Interpretation;
use crate::risk::RiskModel;

pub use inputs::declared_item;
pub use learned::LEARNED_CAP;
pub use rules::{Applied, CAP, applied};
pub use vague::VagueGoods;

/// Name and version of weighing by rules alone.
const RULES_VERSION: &str = "manifest-rules/2";
/// Name and version of weighing with learned models; a digest of which models follows.
const LEARNED_VERSION: &str = "manifest-learned/2";

/// The learned models that weigh manifests, one for each of some families.
#[derive(Debug, Clone)]
pub struct ManifestModels {
    models: Vec<(ThreatFamily, Arc<RiskModel>)>,
    /// Families whose model is named and cannot be read here.
    unreadable: Vec<ThreatFamily>,
    rates: Option<Arc<ExchangeRates>>,
    version: String,
}

impl ManifestModels {
    /// No models: rules weigh everything.
    pub fn none() -> Self {
        Self {
            models: Vec::new(),
            unreadable: Vec::new(),
            rates: None,
            version: RULES_VERSION.to_owned(),
        }
    }

    /// Has a family weighed by a model, in place of one that it had. None: the model is named and cannot be read here.
    #[must_use]
    pub fn with(mut self, family: ThreatFamily, model: Option<Arc<RiskModel>>) -> Self {
        self.models.retain(|(known, _)| *known != family);
        self.unreadable.retain(|known| *known != family);
        match model {
            Some(model) => self.models.push((family, model)),
            None => self.unreadable.push(family),
        }
        self.models.sort_by_key(|(family, _)| *family);
        self.unreadable.sort_unstable();
        self.version = version_of(&self.models);
        self
    }

    /// Removes the models that were trained on simulated data, and returns their families.
    pub fn remove_simulated(&mut self) -> Vec<ThreatFamily> {
        let removed = self.models.extract_if(.., |(_, model)| model.is_simulated());
        let families = removed.map(|(family, _)| family).collect();
        self.version = version_of(&self.models);
        families
    }

    /// Has prices converted into the currency of each model by these rates.
    #[must_use]
    pub fn with_rates(mut self, rates: Option<ExchangeRates>) -> Self {
        self.rates = rates.map(Arc::new);
        self
    }

    /// Name and version of the interpreter that these models make: the same for the same models.
    pub fn version(&self) -> &str {
        &self.version
    }
}

fn version_of(models: &[(ThreatFamily, Arc<RiskModel>)]) -> String {
    if models.is_empty() {
        return RULES_VERSION.to_owned();
    }
    let mut names = Vec::new();
    for (family, model) in models {
        names.extend_from_slice(family.as_str().as_bytes());
        names.extend_from_slice(&model.digest().0);
    }
    let digest = Digest::of(&names).to_string();
    format!("{LEARNED_VERSION}:{}", digest.get(..16).unwrap_or(&digest))
}

/// Weighs what is declared about a container. A family with a model takes the model's weight, with one finding that says
/// what it consists of; all others take that of the rules.
///
/// Prices are converted by the exchange rates that are valid `at` that time.
pub fn interpret_at(
    manifest: &Manifest,
    equipment: &EquipmentId,
    models: &ManifestModels,
    at: Timestamp,
) -> Interpretation {
    weigh(manifest, equipment, models, Some(at))
}

/// Like [`interpret_at`] without a time, and so without exchange rates: only prices in a model's own currency are weighed.
pub fn interpret(manifest: &Manifest, equipment: &EquipmentId, models: &ManifestModels) -> Interpretation {
    weigh(manifest, equipment, models, None)
}

fn weigh(
    manifest: &Manifest,
    equipment: &EquipmentId,
    models: &ManifestModels,
    at: Option<Timestamp>,
) -> Interpretation {
    let mut known = rules::weigh(manifest, equipment);
    let table = models.rates.as_deref();
    let mut screening = Screening::new(manifest, Exchange { table, at });
    let mut sums = Vec::new();
    for (family, model) in &models.models {
        let Some(weighed) = learned::weigh(model, *family, manifest, &mut screening) else {
            continue;
        };
        // Familiar goods do not vouch for those that were left to the rules.
        if !weighed.partial || weighed.weight >= known.weights.of(*family) {
            known.weights = known.weights.with(*family, weighed.weight);
            sums.push(weighed.finding);
        }
    }
    known.findings.extend(screening.findings().chain(sums));
    for family in &models.unreadable {
        // The rules' weight is sound, but not what the policy counts on.
        known.ability = known.ability.max(Ability::Degraded);
        known.findings.push(Finding::new(
            FindingCode::ModelUnreadable,
            family.as_str(),
            "rules were used instead; upgrade all nodes to the same version, or retrain the model",
        ));
    }
    known
}
