//! Validates a policy before the ledger accepts it. Each error names the offending field.

use thiserror::Error;

use super::{CERTAIN_PPM, DriftBaseline, FUSION_ALGORITHM_VERSION, FamilyRule, ODDS_LIMIT, Policy, Scope, Tier};
use crate::base::detail::Detail;
use crate::freight::exchange::{DAY_MAX, RATES_MAX};
use crate::sensing::evidence::ThreatFamily;

/// The maximum length of a policy name, in bytes.
pub const NAME_MAX: usize = 128;
/// The maximum number of requirements in a policy. The same limit applies separately to its finding rules.
pub const RULES_MAX: usize = 64;
/// The maximum number of points in a calibration table.
pub const CALIBRATION_POINTS_MAX: usize = 1024;

/// The length of the longest Harmonised System code, including national digits.
const COMMODITY_PREFIX_MAX: usize = 12;
/// The maximum coefficient of a modality, in thousandths.
const COEFFICIENT_MAX_PERMILLE: i32 = 2000;
/// The longest time that a policy may wait for a rescan: one day.
const RESCAN_WAIT_MAX_S: u32 = 86_400;

/// A policy validation error.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{field}: {why}")]
pub struct InvalidPolicy {
    /// The path of the invalid field, such as `families.nuclear.review` or `required[2].otherwise`.
    pub field: String,
    /// A human-readable description of the problem.
    pub why: String,
    /// The typed form of `why`.
    pub facts: Option<Detail>,
}

pub(super) type CheckResult = Result<(), InvalidPolicy>;

pub(super) fn invalid_field(field: impl Into<String>, reason: Detail) -> CheckResult {
    let (why, facts) = reason.into_fields();
    Err(InvalidPolicy {
        field: field.into(),
        why,
        facts,
    })
}

impl Policy {
    /// Checks that the policy is consistent, supported by this binary and within the size limits.
    ///
    /// # Errors
    /// Fails with the first invalid field.
    pub fn check(&self) -> Result<(), InvalidPolicy> {
        self.check_name()?;
        if self.algorithm != FUSION_ALGORITHM_VERSION {
            let found = self.algorithm;
            return invalid_field(
                "algorithm",
                detail!(
                    "policy-algorithm-unsupported",
                    version = found,
                    supported = FUSION_ALGORITHM_VERSION
                ),
            );
        }
        for family in ThreatFamily::ALL {
            self.check_family(family)?;
        }
        // `differences` maps each kind of conflict between documents to the response to it.
        if !self.differences.is_sorted_by(|entry, next| entry.0 < next.0) {
            return invalid_field("differences", detail!("policy-differences-unordered"));
        }
        self.check_custom_families()?;
        self.check_sensor_kinds()?;
        self.check_gases()?;
        self.check_modalities()?;
        self.check_required()?;
        self.check_findings()?;
        for (name, margin) in [
            ("release_margin", self.stopping.release_margin),
            ("exam_margin", self.stopping.exam_margin),
        ] {
            if margin < 0 {
                return invalid_field(format!("stopping.{name}"), detail!("policy-margin-negative", margin));
            }
        }
        if self.passes_max == 0 {
            return invalid_field("passes_max", detail!("policy-no-passes"));
        }
        if self.algorithm > u16::from(u8::MAX) {
            return invalid_field(
                "algorithm",
                detail!("policy-algorithm-unknown", algorithm = self.algorithm),
            );
        }
        for (index, entry) in self.two_officers.iter().enumerate() {
            if self.two_officers[..index].contains(entry) {
                return invalid_field(format!("two_officers[{index}]"), detail!("value-repeated"));
            }
        }
        self.check_calibration()?;
        self.check_manifest_models()?;
        self.check_rescan()?;
        self.check_exchange_rates()?;
        self.selection.as_ref().map_or(Ok(()), super::SelectionPolicy::check)?;
        self.image_review
            .as_ref()
            .map_or(Ok(()), super::ImageReviewPolicy::check)?;
        let drift_baseline = self.watch.as_ref();
        drift_baseline.map_or(Ok(()), DriftBaseline::check)
    }

    fn check_exchange_rates(&self) -> CheckResult {
        let Some(table) = &self.exchange_rates else {
            return Ok(());
        };
        let is_currency_code = |code: &str| code.len() == 3 && code.bytes().all(|byte| byte.is_ascii_uppercase());
        if !is_currency_code(&table.base) {
            return invalid_field("exchange_rates.base", detail!("policy-base-currency-invalid"));
        }
        if table.rates.len() > RATES_MAX {
            return invalid_field("exchange_rates.rates", detail!("policy-rates-limit", max = RATES_MAX));
        }
        for (index, rate) in table.rates.iter().enumerate() {
            let previous = table.rates[..index].last();
            let reason = if !is_currency_code(&rate.currency) || rate.currency == table.base {
                detail!("policy-rate-currency-invalid")
            } else if rate.per_base == 0 {
                detail!("policy-rate-zero")
            } else if rate.first_day > rate.last_day || rate.last_day > DAY_MAX {
                detail!("policy-rate-period-invalid")
            } else if previous
                .is_some_and(|previous| (&previous.currency, previous.last_day) >= (&rate.currency, rate.first_day))
            {
                detail!("policy-rate-periods-overlap")
            } else {
                continue;
            };
            return invalid_field(
                "exchange_rates.rates",
                detail!("policy-rate-invalid", currency = format!("{:?}", rate.currency), reason),
            );
        }
        Ok(())
    }

    fn check_name(&self) -> CheckResult {
        if self.name.trim().is_empty() || self.name.len() > NAME_MAX {
            return invalid_field("name", detail!("name-length", max_bytes = NAME_MAX));
        }
        if self.name.chars().any(char::is_control) {
            return invalid_field("name", detail!("name-control-character"));
        }
        Ok(())
    }

    pub(super) fn check_family(&self, family: ThreatFamily) -> CheckResult {
        let mut rules = self.family_rules().filter(|rule| rule.family == family);
        let (Some(rule), None) = (rules.next(), rules.next()) else {
            return invalid_field(format!("families.{family}"), detail!("policy-family-rule-count"));
        };
        let FamilyRule {
            prior, review, exam, ..
        } = *rule;
        for (name, value) in [("prior", prior), ("review", review), ("exam", exam)] {
            if value.unsigned_abs() > ODDS_LIMIT {
                return invalid_field(
                    format!("families.{family}.{name}"),
                    detail!("policy-score-range", value, max = ODDS_LIMIT),
                );
            }
        }
        if review > exam {
            return invalid_field(
                format!("families.{family}.review"),
                detail!("policy-thresholds-unordered", review, exam),
            );
        }
        Ok(())
    }

    fn check_modalities(&self) -> CheckResult {
        for modality in self.modalities() {
            let mut matching = self.coefficients.iter().filter(|entry| entry.modality == modality);
            let first = matching.next();
            if matching.next().is_some() {
                return invalid_field(format!("coefficients.{modality}"), detail!("value-repeated"));
            }
            if let Some(found) = first.filter(|entry| !(0..=COEFFICIENT_MAX_PERMILLE).contains(&entry.permille)) {
                return invalid_field(
                    format!("coefficients.{modality}"),
                    detail!(
                        "policy-coefficient-range",
                        permille = found.permille,
                        max = COEFFICIENT_MAX_PERMILLE
                    ),
                );
            }
            if self
                .maximum_ages
                .iter()
                .filter(|entry| entry.modality == modality)
                .count()
                > 1
            {
                return invalid_field(format!("maximum_ages.{modality}"), detail!("value-repeated"));
            }
        }
        Ok(())
    }

    fn check_required(&self) -> CheckResult {
        if self.required.len() > RULES_MAX {
            return invalid_field("required", detail!("items-limit", max = RULES_MAX));
        }
        for (index, requirement) in self.required.iter().enumerate() {
            if requirement.otherwise == Tier::Release {
                return invalid_field(
                    format!("required[{index}].otherwise"),
                    detail!("policy-missing-evidence-releases"),
                );
            }
            if let Scope::Commodity(prefix) = &requirement.scope {
                let digits = prefix.bytes().all(|byte| byte.is_ascii_digit());
                if prefix.is_empty() || prefix.len() > COMMODITY_PREFIX_MAX || !digits {
                    return invalid_field(
                        format!("required[{index}].scope"),
                        detail!(
                            "policy-commodity-prefix-invalid",
                            prefix = format!("{prefix:?}"),
                            max = COMMODITY_PREFIX_MAX
                        ),
                    );
                }
            }
        }
        Ok(())
    }

    fn check_findings(&self) -> CheckResult {
        if self.findings.len() > RULES_MAX {
            return invalid_field("findings", detail!("items-limit", max = RULES_MAX));
        }
        match self.findings.iter().position(|rule| rule.tier == Tier::Release) {
            Some(index) => invalid_field(format!("findings[{index}].tier"), detail!("policy-finding-releases")),
            None => Ok(()),
        }
    }

    fn check_manifest_models(&self) -> CheckResult {
        for family in ThreatFamily::ALL {
            if self
                .manifest_models
                .iter()
                .filter(|entry| entry.family == family)
                .count()
                > 1
            {
                return invalid_field(format!("manifest_models.{family}"), detail!("value-repeated"));
            }
        }
        Ok(())
    }

    fn check_rescan(&self) -> CheckResult {
        let Some(rescan) = &self.look_again else { return Ok(()) };
        let (rescan_modality, replaced_modality) = (rescan.with, rescan.makes_up_for);
        let (trigger_score, threshold_reduction) = (rescan.from, rescan.lowers);
        if !rescan_modality.is_measured() {
            return invalid_field("look_again.with", detail!("policy-rescan-with-manifest"));
        }
        if replaced_modality == rescan_modality || !replaced_modality.is_measured() {
            return invalid_field(
                "look_again.makes_up_for",
                detail!(
                    "policy-rescan-cannot-replace",
                    replaced = replaced_modality,
                    sensor = rescan_modality
                ),
            );
        }
        if trigger_score.unsigned_abs() > ODDS_LIMIT {
            return invalid_field(
                "look_again.from",
                detail!("policy-score-range", value = trigger_score, max = ODDS_LIMIT),
            );
        }
        if !u32::try_from(threshold_reduction).is_ok_and(|reduction| reduction <= ODDS_LIMIT) {
            return invalid_field(
                "look_again.lowers",
                detail!(
                    "policy-rescan-reduction-range",
                    value = threshold_reduction,
                    max = ODDS_LIMIT
                ),
            );
        }
        if !(1..=RESCAN_WAIT_MAX_S).contains(&rescan.wait_s) {
            return invalid_field(
                "look_again.wait_s",
                detail!(
                    "policy-rescan-wait-range",
                    wait_s = rescan.wait_s,
                    max_s = RESCAN_WAIT_MAX_S
                ),
            );
        }
        Ok(())
    }

    fn check_calibration(&self) -> CheckResult {
        if self.calibration.len() > CALIBRATION_POINTS_MAX {
            return invalid_field(
                "calibration",
                detail!("policy-calibration-limit", max = CALIBRATION_POINTS_MAX),
            );
        }
        if let Some(index) = self.calibration.iter().position(|point| point.ppm > CERTAIN_PPM) {
            return invalid_field(
                format!("calibration[{index}].ppm"),
                detail!("policy-probability-range", max_ppm = CERTAIN_PPM),
            );
        }
        let unordered = self
            .calibration
            .windows(2)
            .position(|pair| pair[0].score >= pair[1].score || pair[0].ppm > pair[1].ppm);
        match unordered {
            Some(index) => invalid_field(
                format!("calibration[{}]", index + 1),
                detail!("policy-calibration-unordered"),
            ),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::Digest;
    use crate::screening::policy::{CalibrationPoint, ManifestModel};

    #[test]
    fn initial_policy_is_valid() {
        assert_eq!(Policy::initial().check(), Ok(()));
    }

    #[test]
    fn errors_name_the_invalid_field() {
        type Mutation = fn(&mut Policy);
        let check_after = |mutate: Mutation| {
            let mut policy = Policy::initial();
            mutate(&mut policy);
            policy.check().map_err(|invalid| invalid.field)
        };
        let cases: [(Mutation, &str); 21] = [
            (|p| p.name = " ".to_owned(), "name"),
            (|p| p.name = "n".repeat(129), "name"),
            (|p| p.name = "a\u{1b}[2J".to_owned(), "name"),
            (|p| p.algorithm = 2, "algorithm"),
            (
                |p| p.families[1].exam = p.families[1].review - 1,
                "families.explosives.review",
            ),
            (|p| p.families[0].prior = -1_000_001, "families.narcotics.prior"),
            (|p| p.families[0].exam = i32::MAX, "families.narcotics.exam"),
            (|p| p.families.truncate(5), "families.undeclared"),
            (|p| p.families.push(p.families[2]), "families.nuclear"),
            (|p| p.coefficients.push(p.coefficients[7]), "coefficients.ocr"),
            (|p| p.coefficients[0].permille = 2001, "coefficients.manifest"),
            (|p| p.coefficients[1].permille = -1, "coefficients.radiography"),
            (|p| p.maximum_ages.push(p.maximum_ages[0]), "maximum_ages.radiation"),
            (|p| p.required[1].otherwise = Tier::Release, "required[1].otherwise"),
            (
                |p| p.required[2].scope = Scope::Commodity(String::new()),
                "required[2].scope",
            ),
            (
                |p| p.required[2].scope = Scope::Commodity("87a".to_owned()),
                "required[2].scope",
            ),
            (|p| p.findings[0].tier = Tier::Release, "findings[0].tier"),
            (|p| p.stopping.release_margin = -1, "stopping.release_margin"),
            (|p| p.passes_max = 0, "passes_max"),
            (|p| p.calibration[3].score = -50_000, "calibration[3]"),
            (
                |p| {
                    let (family, model) = (ThreatFamily::People, Digest([1; 32]));
                    p.manifest_models = vec![ManifestModel { family, model }; 2];
                },
                "manifest_models.people",
            ),
        ];
        for (mutate, expected) in cases {
            assert_eq!(check_after(mutate), Err(expected.to_owned()));
        }
    }

    #[test]
    fn size_limits_are_enforced() {
        let mut policy = Policy::initial();
        policy.required = vec![policy.required[0].clone(); RULES_MAX + 1];
        assert_eq!(policy.check().unwrap_err().field, "required");
        let mut policy = Policy::initial();
        policy.findings = vec![policy.findings[0]; RULES_MAX + 1];
        assert_eq!(policy.check().unwrap_err().field, "findings");
        let mut policy = Policy::initial();
        policy.calibration = (0..=1024).map(|score| CalibrationPoint { score, ppm: 0 }).collect();
        assert_eq!(policy.check().unwrap_err().field, "calibration");
        policy.calibration = vec![CalibrationPoint {
            score: 0,
            ppm: 1_000_001,
        }];
        assert_eq!(policy.check().unwrap_err().field, "calibration[0].ppm");
    }
}
