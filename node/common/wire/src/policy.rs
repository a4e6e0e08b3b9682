//! Conversions for policies and their ledger records.

mod image_review;

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::event::Actor;
use portcullis_domain::evidence::{Modality, ThreatFamily};
use portcullis_domain::exchange::{ExchangeRate, ExchangeRates, RATES_MAX};
use portcullis_domain::gas::GASES_MAX;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_domain::policy::{
    CALIBRATION_POINTS_MAX, CUSTOM_FAMILIES_MAX, CalibrationPoint, Coefficient, Difference, EarlyStopping, FamilyRule,
    FindingRule, ManifestModel, MaximumAge, NAME_MAX, Policy, RULES_MAX, Requirement, Response, SENSOR_KINDS_MAX,
    Scope,
};
use portcullis_domain::rescan::RescanPolicy;
use portcullis_domain::ruling::FourEyesRule;
use portcullis_ledger::{Activation, Ledger};
use portcullis_proto::v1 as pb;

use crate::announcement::encode_digest;
use crate::audience::Audience;
use crate::context::decode_context;
use crate::drift::{decode_drift_baseline, encode_drift_baseline};
use crate::invalid::{self, InvalidField, Within};
use crate::selection::{decode_selection_policy, encode_selection_policy};
use crate::sensor_kind::{decode_gas_rule, decode_kind, encode_gas_rule, encode_kind};
use crate::vocabulary::{
    decode_any_family, decode_any_modality, decode_family, decode_modality, decode_ruling, decode_tier,
    encode_custom_family, encode_family, encode_modality, encode_ruling, encode_sensor_kind, encode_tier,
};

/// Decodes a request to add and activate a policy.
///
/// # Errors
/// Returns the first invalid field with its path within the request, such as `policy.required[2].otherwise`. Semantic
/// validation of the policy is left to the ledger.
pub fn decode_activate_policy(request: pb::ActivatePolicyRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let policy = invalid::required("policy", request.policy)?;
    Ok(context.command(ExternalBody::AdoptPolicy {
        policy: decode_policy(policy).within("policy")?.into(),
        reason: invalid::bounded_text("reason", request.reason, TEXT_MAX)?,
    }))
}

/// Decodes a candidate policy and checks that it is valid for activation.
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_candidate_policy(policy: Option<pb::Policy>) -> Result<Policy, InvalidField> {
    let policy = decode_policy(invalid::required("policy", policy)?).within("policy")?;
    match policy.check() {
        Ok(()) => Ok(policy),
        Err(error) => Err(InvalidField::new(error.field, error.why)).within("policy"),
    }
}

/// Decodes the digest of the requested policy. Returns `None`, meaning the active policy, if the field is empty.
///
/// # Errors
/// Fails if `sha256` is neither empty nor a SHA-256 digest.
pub fn decode_policy_digest(sha256: &[u8]) -> Result<Option<Digest>, InvalidField> {
    match sha256 {
        [] => Ok(None),
        bytes => invalid::digest("sha256", bytes).map(Some),
    }
}

/// Decodes a policy and sorts its per-modality and per-family entries into canonical order.
///
/// # Errors
/// Returns the first invalid field, with a path relative to the policy.
pub fn decode_policy(policy: pb::Policy) -> Result<Policy, InvalidField> {
    // `differences` is the policy's table of responses to discrepancies between reports.
    if policy.differences_redacted() {
        let reason = "this copy lacks its table of differences; get the policy with a customs role";
        return Err(InvalidField::new("differences_redacted", reason));
    }
    let stopping = invalid::required("stopping", policy.stopping)?;
    let [modality_count, family_count] = [
        Modality::ALL.len() + policy.sensor_kinds.len().min(SENSOR_KINDS_MAX),
        ThreatFamily::ALL.len(),
    ];
    let rules = invalid::bounded_list(
        "families",
        policy.families,
        family_count + CUSTOM_FAMILIES_MAX,
        |entry| {
            Ok(FamilyRule {
                family: decode_any_family(entry.family, &entry.custom_family)?,
                prior: entry.prior_milli_decibans,
                review: entry.review_milli_decibans,
                exam: entry.exam_milli_decibans,
            })
        },
    )?;
    let (custom_families, built_in) = rules.into_iter().partition(|rule| rule.family.custom_name().is_some());
    let policy = Policy {
        name: invalid::bounded_text("name", policy.name, NAME_MAX)?,
        algorithm: u16::try_from(policy.algorithm)
            .map_err(|_| InvalidField::new("algorithm", format!("version {} is not known", policy.algorithm)))?,
        coefficients: invalid::bounded_list("coefficients", policy.coefficients, modality_count, |entry| {
            Ok(Coefficient {
                modality: decode_any_modality(entry.modality, &entry.sensor_kind)?,
                permille: entry.permille,
            })
        })?,
        families: built_in,
        custom_families,
        sensor_kinds: invalid::bounded_list("sensor_kinds", policy.sensor_kinds, SENSOR_KINDS_MAX, decode_kind)?,
        required: invalid::bounded_list("required", policy.required, RULES_MAX, decode_requirement)?,
        findings: invalid::bounded_list("findings", policy.findings, RULES_MAX, |entry| {
            Ok(FindingRule {
                code: invalid::parse("code", &entry.code)?,
                tier: decode_tier("tier", entry.tier)?,
            })
        })?,
        maximum_ages: invalid::bounded_list("maximum_ages", policy.maximum_ages, modality_count, |entry| {
            Ok(MaximumAge {
                modality: decode_any_modality(entry.modality, &entry.sensor_kind)?,
                seconds: entry.seconds,
            })
        })?,
        stopping: EarlyStopping {
            least_samples: stopping.least_samples,
            release_margin: stopping.release_margin_milli_decibans,
            exam_margin: stopping.exam_margin_milli_decibans,
        },
        passes_max: policy.passes_max,
        calibration: invalid::bounded_list("calibration", policy.calibration, CALIBRATION_POINTS_MAX, |point| {
            Ok(CalibrationPoint {
                score: point.score_milli_decibans,
                ppm: point.ppm,
            })
        })?,
        manifest_models: invalid::bounded_list("manifest_models", policy.manifest_models, family_count, |entry| {
            Ok(ManifestModel {
                family: decode_family("family", entry.family)?,
                model: invalid::digest("model_sha256", &entry.model_sha256)?,
            })
        })?,
        exchange_rates: policy
            .exchange_rates
            .map(decode_rates)
            .transpose()
            .within("exchange_rates")?,
        watch: policy.watch.map(decode_drift_baseline).transpose().within("watch")?,
        two_officers: invalid::bounded_list("two_officers", policy.two_officers, RULES_MAX, |entry| {
            Ok(FourEyesRule {
                concluded: decode_tier("concluded", entry.concluded)?,
                ruling: decode_ruling("ruling", entry.ruling)?,
            })
        })?,
        image_model: match policy.image_model_sha256.is_empty() {
            true => None,
            false => Some(invalid::digest("image_model_sha256", &policy.image_model_sha256)?),
        },
        look_again: policy
            .look_again
            .map(decode_rescan_policy)
            .transpose()
            .within("look_again")?,
        selection: policy
            .selection
            .map(decode_selection_policy)
            .transpose()
            .within("selection")?,
        differences: decode_differences(policy.differences)?,
        image_review: policy
            .image_review
            .map(image_review::decode)
            .transpose()
            .within("image_review")?,
        gases: invalid::bounded_list("gases", policy.gases, GASES_MAX, decode_gas_rule)?,
    };
    Ok(policy.normalized())
}

fn decode_differences(rows: Vec<pb::PolicyDifference>) -> Result<Vec<(Difference, Response)>, InvalidField> {
    let mut rows = invalid::bounded_list("differences", rows, Difference::ALL.len(), |row| {
        Ok((
            invalid::parse("kind", &row.kind)?,
            invalid::parse("response", &row.response)?,
        ))
    })?;
    rows.sort_unstable();
    Ok(rows)
}

fn decode_rescan_policy(rescan: pb::PolicyLookAgain) -> Result<RescanPolicy, InvalidField> {
    Ok(RescanPolicy {
        // The sensor that performs the rescan.
        with: decode_modality("with", rescan.with)?,
        // The lowest score that makes a rescan worthwhile.
        from: rescan.from_milli_decibans,
        // How much the review thresholds are lowered after a rescan.
        lowers: rescan.lowers_milli_decibans,
        // The required sensor that the rescan can replace if its evidence is missing or inconclusive.
        makes_up_for: decode_modality("makes_up_for", rescan.makes_up_for)?,
        wait_s: rescan.wait_s,
    })
}

fn decode_requirement(requirement: pb::PolicyRequirement) -> Result<Requirement, InvalidField> {
    use pb::policy_requirement::Scope as Wire;
    let only_true = |field: &str| InvalidField::new(field, "it can only be true");
    Ok(Requirement {
        modality: decode_any_modality(requirement.modality, &requirement.sensor_kind)?,
        scope: match invalid::required("scope", requirement.scope)? {
            Wire::Every(true) => Scope::Every,
            Wire::Laden(true) => Scope::Laden,
            Wire::Every(false) => return Err(only_true("every")),
            Wire::Laden(false) => return Err(only_true("laden")),
            Wire::CommodityCodePrefix(prefix) => Scope::Commodity(prefix),
        },
        degraded_is_enough: requirement.degraded_is_enough,
        // The minimum tier if the requirement is not met.
        otherwise: decode_tier("otherwise", requirement.otherwise)?,
    })
}

/// Encodes an unredacted policy for a request. For a response, use [`encode_policy_for`].
pub fn encode_policy(policy: &Policy) -> pb::Policy {
    encode_policy_for(Audience::Customs, policy)
}

/// Encodes the parts of a policy that `audience` may read.
pub fn encode_policy_for(audience: Audience, policy: &Policy) -> pb::Policy {
    let coefficient = |entry: &Coefficient| pb::PolicyCoefficient {
        modality: encode_modality(entry.modality).into(),
        sensor_kind: encode_sensor_kind(entry.modality),
        permille: entry.permille,
    };
    let family = |entry: &FamilyRule| pb::PolicyFamily {
        family: encode_family(entry.family).into(),
        custom_family: encode_custom_family(entry.family),
        prior_milli_decibans: entry.prior,
        review_milli_decibans: entry.review,
        exam_milli_decibans: entry.exam,
    };
    let finding = |entry: &FindingRule| pb::PolicyFinding {
        code: entry.code.as_str().to_owned(),
        tier: encode_tier(entry.tier).into(),
    };
    let maximum_age = |entry: &MaximumAge| pb::PolicyMaximumAge {
        modality: encode_modality(entry.modality).into(),
        sensor_kind: encode_sensor_kind(entry.modality),
        seconds: entry.seconds,
    };
    let point = |entry: &CalibrationPoint| pb::PolicyCalibrationPoint {
        score_milli_decibans: entry.score,
        ppm: entry.ppm,
    };
    pb::Policy {
        name: policy.name.clone(),
        algorithm: policy.algorithm.into(),
        coefficients: policy.coefficients.iter().map(coefficient).collect(),
        families: policy.family_rules().map(family).collect(),
        sensor_kinds: policy.sensor_kinds.iter().map(encode_kind).collect(),
        required: policy.required.iter().map(encode_requirement).collect(),
        findings: policy.findings.iter().map(finding).collect(),
        maximum_ages: policy.maximum_ages.iter().map(maximum_age).collect(),
        stopping: Some(pb::PolicyStopping {
            least_samples: policy.stopping.least_samples,
            release_margin_milli_decibans: policy.stopping.release_margin,
            exam_margin_milli_decibans: policy.stopping.exam_margin,
        }),
        passes_max: policy.passes_max,
        calibration: policy.calibration.iter().map(point).collect(),
        exchange_rates: policy.exchange_rates.as_ref().map(encode_rates),
        watch: policy.watch.as_ref().map(encode_drift_baseline),
        manifest_models: policy
            .manifest_models
            .iter()
            .map(|entry| pb::PolicyManifestModel {
                family: encode_family(entry.family).into(),
                model_sha256: encode_digest(&entry.model),
            })
            .collect(),
        two_officers: policy
            .two_officers
            .iter()
            .map(|entry| pb::PolicyTwoOfficers {
                concluded: encode_tier(entry.concluded).into(),
                ruling: encode_ruling(entry.ruling).into(),
            })
            .collect(),
        image_model_sha256: policy.image_model.as_ref().map(encode_digest).unwrap_or_default(),
        look_again: policy.look_again.map(|rescan| pb::PolicyLookAgain {
            with: encode_modality(rescan.with).into(),
            from_milli_decibans: rescan.from,
            lowers_milli_decibans: rescan.lowers,
            makes_up_for: encode_modality(rescan.makes_up_for).into(),
            wait_s: rescan.wait_s,
        }),
        selection: policy
            .selection
            .as_ref()
            .map(|section| encode_selection_policy(section, audience)),
        differences: policy
            .differences
            .iter()
            .filter(|_| audience == Audience::Customs)
            .map(|(kind, response)| pb::PolicyDifference {
                kind: kind.as_str().to_owned(),
                response: response.as_str().to_owned(),
            })
            .collect(),
        gases: policy.gases.iter().map(encode_gas_rule).collect(),
        image_review: policy
            .image_review
            .as_ref()
            .map(|section| image_review::encode(section, audience)),
        differences_redacted: (audience != Audience::Customs && !policy.differences.is_empty()).then_some(true),
    }
}

fn decode_rates(table: pb::PolicyExchangeRates) -> Result<ExchangeRates, InvalidField> {
    Ok(ExchangeRates {
        base: invalid::bounded_text("base", table.base, NAME_MAX)?,
        rates: invalid::bounded_list("rates", table.rates, RATES_MAX, |rate| {
            Ok(ExchangeRate {
                currency: invalid::bounded_text("currency", rate.currency, NAME_MAX)?,
                first_day: rate.first_day,
                last_day: rate.last_day,
                per_base: rate.per_base_billionths,
            })
        })?,
    })
}

fn encode_rates(table: &ExchangeRates) -> pb::PolicyExchangeRates {
    let rates = table.rates.iter().map(|rate| pb::PolicyExchangeRate {
        currency: rate.currency.clone(),
        first_day: rate.first_day,
        last_day: rate.last_day,
        per_base_billionths: rate.per_base,
    });
    pb::PolicyExchangeRates {
        base: table.base.clone(),
        rates: rates.collect(),
    }
}

fn encode_requirement(requirement: &Requirement) -> pb::PolicyRequirement {
    use pb::policy_requirement::Scope as Wire;
    pb::PolicyRequirement {
        modality: encode_modality(requirement.modality).into(),
        sensor_kind: encode_sensor_kind(requirement.modality),
        scope: Some(match &requirement.scope {
            Scope::Every => Wire::Every(true),
            Scope::Laden => Wire::Laden(true),
            Scope::Commodity(prefix) => Wire::CommodityCodePrefix(prefix.clone()),
        }),
        degraded_is_enough: requirement.degraded_is_enough,
        otherwise: encode_tier(requirement.otherwise).into(),
    }
}

/// Encodes the ledger's record of a policy, including its activation.
pub fn encode_policy_record(ledger: &Ledger, digest: &Digest, policy: &Policy) -> pb::PolicyRecord {
    pb::PolicyRecord {
        sha256: encode_digest(digest),
        name: policy.name.clone(),
        algorithm: policy.algorithm.into(),
        active: ledger.policy().is_some_and(|(active, _)| active == *digest),
        activation: ledger.activation(digest).map(encode_activation),
    }
}

pub(crate) fn encode_activation(activation: &Activation) -> pb::PolicyActivation {
    let (source, principal) = match &activation.by {
        Actor::External { source, principal, .. } => (source.to_string(), principal.to_string()),
        Actor::Placed { .. } | Actor::Cluster => Default::default(),
    };
    pb::PolicyActivation {
        at_ms: activation.at.0,
        entry: activation.entry.0,
        source,
        principal,
        reason: activation.reason.clone(),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{ClusterCommand, Command, CommandBody};
    use portcullis_domain::id::{ClusterId, Timestamp};
    use portcullis_domain::policy::Tier;

    use super::*;
    use crate::context::encode_context;
    use crate::samples;

    fn policy() -> Policy {
        let mut policy = Policy::initial();
        policy.required.push(Requirement {
            modality: Modality::Nqr,
            scope: Scope::Commodity("3602".to_owned()),
            degraded_is_enough: false,
            otherwise: Tier::Exam,
        });
        policy.manifest_models.push(ManifestModel {
            family: ThreatFamily::Narcotics,
            model: Digest([5; 32]),
        });
        policy.image_model = Some(Digest([6; 32]));
        policy.look_again = Some(RescanPolicy {
            with: Modality::RadiographyAbove,
            from: -20_000,
            lowers: 1_500,
            makes_up_for: Modality::Radiography,
            wait_s: 900,
        });
        policy.selection = samples::selective_policy().selection;
        policy
    }

    fn request() -> pb::ActivatePolicyRequest {
        pb::ActivatePolicyRequest {
            context: Some(encode_context(&samples::context())),
            policy: Some(encode_policy(&policy())),
            reason: "as learned in March".to_owned(),
        }
    }

    #[test]
    fn policy_round_trips_and_digest_ignores_list_order() {
        let mut sent = encode_policy(&policy());
        assert_eq!(decode_policy(sent.clone()), Ok(policy()));
        sent.coefficients.reverse();
        sent.families.reverse();
        sent.maximum_ages.reverse();
        assert_eq!(decode_policy(sent).map(|read| read.digest()), Ok(policy().digest()));
    }

    #[test]
    fn redacted_policy_shows_only_passive_sensors_and_is_rejected_as_input() {
        let redacted = encode_policy_for(Audience::default(), &policy());
        let expected = pb::PolicySelection {
            passive: vec![pb::Modality::Radiation.into()],
            redacted: true,
            ..pb::PolicySelection::default()
        };
        assert_eq!(redacted.selection, Some(expected));
        assert_eq!(decode_policy(redacted).unwrap_err().field, "selection.redacted");
    }

    #[test]
    fn activation_command_carries_the_callers_principal() {
        let command = decode_activate_policy(request()).unwrap();
        assert_eq!(command.principal, samples::context().principal);
        let expected = ExternalBody::AdoptPolicy {
            policy: policy().into(),
            reason: "as learned in March".to_owned(),
        };
        assert_eq!(command.body, expected);
    }

    #[test]
    fn errors_report_the_field_path() {
        type Corruption = fn(&mut pb::ActivatePolicyRequest, &mut pb::Policy);
        let field = |corrupt: Corruption| {
            let mut request = request();
            let mut policy = request.policy.take().unwrap();
            corrupt(&mut request, &mut policy);
            request.policy = Some(policy);
            decode_activate_policy(request).map_err(|invalid| invalid.field)
        };
        use pb::policy_requirement::Scope as Wire;
        let cases: [(Corruption, &str); 16] = [
            (|r, _| r.context = None, "context"),
            (|r, _| r.reason = "x".repeat(513), "reason"),
            (|_, p| p.name = "n".repeat(129), "policy.name"),
            (|_, p| p.algorithm = 65_536, "policy.algorithm"),
            (|_, p| p.coefficients[1].modality = 0, "policy.coefficients[1].modality"),
            (|_, p| p.coefficients.extend_from_within(..), "policy.coefficients"),
            (|_, p| p.families[2].family = 77, "policy.families[2].family"),
            (|_, p| p.required[0].scope = None, "policy.required[0].scope"),
            (
                |_, p| p.required[0].scope = Some(Wire::Every(false)),
                "policy.required[0].every",
            ),
            (
                |_, p| p.required[1].scope = Some(Wire::Laden(false)),
                "policy.required[1].laden",
            ),
            (|_, p| p.required[3].modality = -1, "policy.required[3].modality"),
            (|_, p| p.required[3].otherwise = 0, "policy.required[3].otherwise"),
            (
                |_, p| p.findings[0].code = "NEUTRON".to_owned(),
                "policy.findings[0].code",
            ),
            (|_, p| p.findings[1].tier = 0, "policy.findings[1].tier"),
            (|_, p| p.maximum_ages[0].modality = 0, "policy.maximum_ages[0].modality"),
            (|_, p| p.stopping = None, "policy.stopping"),
        ];
        for (corrupt, expected) in cases {
            assert_eq!(field(corrupt), Err(expected.to_owned()));
        }
        let without_policy = pb::ActivatePolicyRequest {
            policy: None,
            ..request()
        };
        assert_eq!(decode_activate_policy(without_policy).unwrap_err().field, "policy");
    }

    #[test]
    fn record_reports_activation_status_time_and_principal() {
        let mut ledger = Ledger::new();
        let mut apply = |at, body| {
            let application = ledger.apply(Command {
                at: Timestamp(at),
                traceparent: String::new(),
                body,
            });
            assert_eq!(application.outcome.refusal(), None);
        };
        let cluster = ClusterId([7; 16]);
        let bootstrap = ClusterCommand::Found {
            cluster,
            policy: Policy::initial().into(),
        };
        apply(1_000, CommandBody::Cluster(bootstrap));
        let mut other = Policy::initial();
        other.name = "other".to_owned();
        let body = ExternalBody::AdoptPolicy {
            policy: other.clone().into(),
            reason: "as learned in March".to_owned(),
        };
        apply(2_000, CommandBody::External(samples::context().command(body)));

        let record = |policy: &Policy| encode_policy_record(&ledger, &policy.digest(), policy);
        let adopted = record(&other);
        assert_eq!(
            (adopted.name.as_str(), adopted.algorithm, adopted.active),
            ("other", 1, true)
        );
        let expected = pb::PolicyActivation {
            at_ms: 2_000,
            entry: 1,
            source: samples::context().source.to_string(),
            principal: samples::context().principal.to_string(),
            reason: "as learned in March".to_owned(),
        };
        assert_eq!(adopted.activation, Some(expected));
        let initial = record(&Policy::initial());
        assert!(!initial.active);
        let expected = pb::PolicyActivation {
            at_ms: 1_000,
            ..pb::PolicyActivation::default()
        };
        assert_eq!(initial.activation, Some(expected));
    }

    #[test]
    fn digest_must_be_empty_or_32_bytes() {
        assert_eq!(decode_policy_digest(&[]), Ok(None));
        assert_eq!(decode_policy_digest(&[7; 32]), Ok(Some(Digest([7; 32]))));
        assert_eq!(decode_policy_digest(&[7; 31]).unwrap_err().field, "sha256");
    }

    #[test]
    fn differences_round_trip_in_any_order_and_are_customs_only() {
        let mut policy = Policy::initial().normalized();
        policy.differences = vec![(Difference::Seal, Response::Stop), (Difference::Load, Response::Note)];
        let mut sent = encode_policy(&policy);
        sent.differences.reverse();
        assert_eq!(decode_policy(sent.clone()).unwrap(), policy);
        sent.differences[1].response = "ignore".to_owned();
        assert_eq!(decode_policy(sent).unwrap_err().field, "differences[1].response");
        let public = encode_policy_for(Audience::Logistics, &policy);
        assert_eq!(public.differences, []);
        assert_eq!(decode_policy(public).unwrap_err().field, "differences_redacted");
    }
}
