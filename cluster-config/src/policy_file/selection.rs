//! The selection section of a policy file.

use portcullis_domain::selection::{CERTAIN_PPM, SelectionPolicy};
use serde::{Deserialize, Serialize};

use super::{PolicyFileError, parse_modality};

const PPM_PER_PERCENT: f64 = CERTAIN_PPM as f64 / 100.0;

/// The `[selection]` table. Omitted keys take their values from [`SelectionPolicy::with_budget`].
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SelectionEntry {
    /// The scan budget, in percent of all containers. It includes the two random samples below.
    budget: f64,
    random_scan: Option<f64>,
    random_examination: Option<f64>,
    /// Sensors that measure every container regardless of selection, such as a radiation portal.
    #[serde(default)]
    passive: Vec<String>,
    /// The risk at or above which a document check is mandatory.
    #[serde(skip_serializing_if = "Option::is_none")]
    check_from: Option<i32>,
    /// The risk at or above which a scan is mandatory.
    #[serde(skip_serializing_if = "Option::is_none")]
    scan_from: Option<i32>,
    /// The risk at or above which an examination is mandatory.
    #[serde(skip_serializing_if = "Option::is_none")]
    examine_from: Option<i32>,
    /// The assumed percentage of examinations that find something. A trader's record is compared with it.
    find_rate: Option<f64>,
    /// The scale factor for the weight of a trader's history, in thousandths.
    history: Option<u32>,
}

impl SelectionEntry {
    pub(super) fn read(&self) -> Result<SelectionPolicy, PolicyFileError> {
        let defaults = SelectionPolicy::with_budget(parse_selection_percent("budget", self.budget)?);
        let ppm_or = |key, percent: Option<f64>, default| {
            percent.map_or(Ok(default), |percent| parse_selection_percent(key, percent))
        };
        let sensors = self.passive.iter().enumerate();
        let sensors = sensors.map(|(index, word)| parse_modality(&format!("selection.passive[{index}]"), word));
        let mut passive = sensors.collect::<Result<Vec<_>, _>>()?;
        passive.sort_unstable();
        Ok(SelectionPolicy {
            budget_ppm: defaults.budget_ppm,
            random_scan_ppm: ppm_or("random_scan", self.random_scan, defaults.random_scan_ppm)?,
            random_examination_ppm: ppm_or(
                "random_examination",
                self.random_examination,
                defaults.random_examination_ppm,
            )?,
            passive,
            check_from: self.check_from,
            scan_from: self.scan_from,
            examine_from: self.examine_from,
            find_rate_ppm: ppm_or("find_rate", self.find_rate, defaults.find_rate_ppm)?,
            history_permille: self.history.unwrap_or(defaults.history_permille),
        })
    }
}

impl From<&SelectionPolicy> for SelectionEntry {
    fn from(section: &SelectionPolicy) -> Self {
        Self {
            budget: ppm_to_percent(section.budget_ppm),
            random_scan: Some(ppm_to_percent(section.random_scan_ppm)),
            random_examination: Some(ppm_to_percent(section.random_examination_ppm)),
            passive: section.passive.iter().map(ToString::to_string).collect(),
            check_from: section.check_from,
            scan_from: section.scan_from,
            examine_from: section.examine_from,
            find_rate: Some(ppm_to_percent(section.find_rate_ppm)),
            history: Some(section.history_permille),
        }
    }
}

/// Converts a percentage to parts per million. Returns `None` if it is outside 0 to 100 or has more than four decimals.
pub fn percent_to_ppm(percent: f64) -> Option<u32> {
    let ppm = (percent * PPM_PER_PERCENT).round();
    ((0.0..=100.0).contains(&percent) && ppm / PPM_PER_PERCENT == percent).then_some(ppm as u32)
}

pub(super) fn ppm_to_percent(ppm: u32) -> f64 {
    f64::from(ppm) / PPM_PER_PERCENT
}

fn parse_selection_percent(key: &str, percent: f64) -> Result<u32, PolicyFileError> {
    parse_percent(&format!("selection.{key}"), percent)
}

pub(super) fn parse_percent(path: &str, percent: f64) -> Result<u32, PolicyFileError> {
    percent_to_ppm(percent).ok_or_else(|| PolicyFileError::Word {
        key: path.to_owned(),
        value: percent.to_string(),
        expected: "a percentage from 0 to 100 with at most four decimals".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::Modality;
    use portcullis_domain::policy::Policy;
    use portcullis_domain::ruling::FourEyesRule;

    use super::super::{SELECTIVE, all_detectors_policy, policy_from_toml, policy_to_toml, selective_policy};
    use super::*;

    fn read(section: &str) -> Result<Policy, PolicyFileError> {
        let initial_policy = policy_to_toml(&Policy::initial()).unwrap();
        policy_from_toml(&format!("{initial_policy}\n[selection]\n{section}"))
    }

    #[test]
    fn a_budget_alone_is_a_complete_section() {
        let section = read("budget = 5").unwrap().selection;
        assert_eq!(section, Some(SelectionPolicy::with_budget(50_000)));
    }

    #[test]
    fn section_round_trips_with_the_same_digest() {
        let policy = Policy {
            selection: Some(SelectionPolicy {
                budget_ppm: 70_001,
                random_scan_ppm: 1,
                random_examination_ppm: 0,
                passive: vec![Modality::Radiation],
                check_from: Some(-3_000),
                scan_from: Some(9_000),
                examine_from: Some(20_000),
                find_rate_ppm: 333_333,
                history_permille: 0,
            }),
            ..Policy::initial()
        };
        let text = policy_to_toml(&policy).unwrap();
        assert!(text.contains("budget = 7.0001\n"), "{text}");
        assert_eq!(policy_from_toml(&text).unwrap().digest(), policy.digest());
        for ppm in 0..=CERTAIN_PPM {
            assert_eq!(percent_to_ppm(f64::from(ppm) / PPM_PER_PERCENT), Some(ppm));
        }
    }

    #[test]
    fn an_error_names_its_key() {
        for (section, expected) in [
            ("", "missing field `budget`"),
            ("budget = 101", "selection.budget"),
            ("budget = -1", "selection.budget"),
            ("budget = nan", "selection.budget"),
            ("budget = 0.00001", "four decimals"),
            ("budget = 5\nrandom_scan = 6", "selection.random_scan"),
            ("budget = 5\nrandom_examination = inf", "selection.random_examination"),
            ("budget = 5\npassive = [\"radar\"]", "selection.passive[0]"),
            ("budget = 5\npassive = [\"manifest\"]", "selection.passive"),
            ("budget = 5\npassive = [\"ocr\", \"ocr\"]", "selection.passive"),
            ("budget = 5\nscan_from = 2000000", "selection.scan_from"),
            ("budget = 5\nfind_rate = 0", "selection.find_rate"),
            ("budget = 5\nhistory = 2001", "selection.history"),
            ("budget = 5\nrandom = 1", "unknown field `random`"),
        ] {
            let error = read(section).unwrap_err().to_string();
            assert!(error.contains(expected), "{section}: {error}");
        }
    }

    #[test]
    fn selective_policy_is_all_detectors_plus_a_budget() {
        let selective = selective_policy().unwrap();
        let expected = Policy {
            name: "selective".to_owned(),
            selection: Some(SelectionPolicy::with_budget(50_000)),
            ..all_detectors_policy().unwrap()
        };
        assert_eq!(selective, expected);
        assert_eq!(selective.two_officers, [FourEyesRule::RELEASE_DESPITE_EXAM]);

        let with_options = SELECTIVE
            .replace("# passive", "passive")
            .replace("# check_from", "check_from");
        let section = policy_from_toml(&with_options).unwrap().selection.unwrap();
        assert_eq!(section.passive, [Modality::Radiation]);
        assert!(section.check_from.is_some());
    }

    #[test]
    fn real_port_policies_omit_simulated_manifest_models_and_baselines() {
        for text in [SELECTIVE, include_str!("../../policies/x-ray-only.toml")] {
            let policy = policy_from_toml(text).unwrap();
            let drift_baseline = &policy.watch;
            assert!(policy.manifest_models.is_empty() && drift_baseline.is_none() && policy.image_model.is_some());
        }
        for bytes in crate::shipped_models() {
            assert!(portcullis_domain::model::Model::new(bytes).unwrap().is_simulated());
        }
    }
}
