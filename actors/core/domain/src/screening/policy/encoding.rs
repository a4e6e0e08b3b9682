//! The canonical encoding of a policy: fixed fields, three optional fields added in cluster version 2, then tagged
//! sections.
//!
//! Add new settings as a new section. Policies that do not use the section then retain their encoding and digest.

use super::Policy;
use crate::base::codec::{Canonical, CodecError, Reader, from_bytes, to_bytes};

// Flags in the high byte of the algorithm number. Each marks an optional part as present.
const TWO_OFFICERS_FLAG: u16 = 1 << 8;
const IMAGE_MODEL_FLAG: u16 = 1 << 9;
const RESCAN_FLAG: u16 = 1 << 10;
const SECTIONS_FLAG: u16 = 1 << 11;

// Section tags. A tag is never reused.
const EXCHANGE_RATES: u16 = 1;
const SELECTION: u16 = 2;
const SENSOR_KINDS: u16 = 3;
const CUSTOM_FAMILIES: u16 = 4;
/// The responses to conflicts between a container's documents.
const DIFFERENCES: u16 = 5;
const GASES: u16 = 6;
const IMAGE_REVIEW: u16 = 7;
/// An empty section whose presence sets `drive_on` in the image review section: released containers then need not wait
/// for an image review.
const DRIVE_ON: u16 = 8;

/// A tag and the canonical bytes of its content.
type Section = (u16, Vec<u8>);

impl Policy {
    /// Returns the encoded sections, sorted by tag.
    pub(super) fn sections(&self) -> Vec<Section> {
        let all = [
            (EXCHANGE_RATES, self.exchange_rates.as_ref().map(to_bytes)),
            (SELECTION, self.selection.as_ref().map(to_bytes)),
            (SENSOR_KINDS, list_bytes(&self.sensor_kinds)),
            (CUSTOM_FAMILIES, list_bytes(&self.custom_families)),
            (DIFFERENCES, list_bytes(&self.differences)),
            (GASES, list_bytes(&self.gases)),
            (IMAGE_REVIEW, self.image_review.as_ref().map(to_bytes)),
            (
                DRIVE_ON,
                self.image_review
                    .as_ref()
                    .filter(|review| review.drive_on)
                    .map(|_| Vec::new()),
            ),
        ];
        all.into_iter().filter_map(|(tag, bytes)| Some((tag, bytes?))).collect()
    }

    fn read_sections(&mut self, sections: Vec<Section>) -> Result<(), CodecError> {
        let invalid = |why: String| Err(CodecError::Invalid { what: "policy", why });
        // The encoding must be unique, because its digest identifies the policy.
        if sections.is_empty() || !sections.is_sorted_by(|a, b| a.0 < b.0) {
            return invalid("its sections are missing, repeated or out of order".to_owned());
        }
        for (tag, bytes) in sections {
            match tag {
                EXCHANGE_RATES => self.exchange_rates = Some(from_bytes(&bytes)?),
                SELECTION => self.selection = Some(from_bytes(&bytes)?),
                SENSOR_KINDS => self.sensor_kinds = read_list(&bytes)?,
                CUSTOM_FAMILIES => self.custom_families = read_list(&bytes)?,
                DIFFERENCES => self.differences = read_list(&bytes)?,
                GASES => self.gases = read_list(&bytes)?,
                IMAGE_REVIEW => self.image_review = Some(from_bytes(&bytes)?),
                DRIVE_ON => match &mut self.image_review {
                    Some(section) if bytes.is_empty() => section.drive_on = true,
                    _ => {
                        return invalid(format!(
                            "section {tag} must be empty and follow the image review section"
                        ));
                    }
                },
                // Skipping an unknown section would make this node diverge from the others.
                _ => return invalid(format!("section {tag} is unknown; install a newer portcullis")),
            }
        }
        Ok(())
    }
}

/// Encodes a list section, or returns `None` to omit an empty list.
fn list_bytes<T: Canonical>(list: &Vec<T>) -> Option<Vec<u8>> {
    (!list.is_empty()).then(|| to_bytes(list))
}

fn read_list<T: Canonical>(bytes: &[u8]) -> Result<Vec<T>, CodecError> {
    let list: Vec<T> = from_bytes(bytes)?;
    if list.is_empty() {
        let why = "a section holds an empty list".to_owned();
        return Err(CodecError::Invalid { what: "policy", why });
    }
    Ok(list)
}

impl Canonical for Policy {
    fn put(&self, out: &mut Vec<u8>) {
        let two_officers_flag = if self.two_officers.is_empty() {
            0
        } else {
            TWO_OFFICERS_FLAG
        };
        let image_model_flag = self.image_model.map_or(0, |_| IMAGE_MODEL_FLAG);
        let rescan_flag = self.look_again.map_or(0, |_| RESCAN_FLAG);
        let sections = self.sections();
        let sections_flag = if sections.is_empty() { 0 } else { SECTIONS_FLAG };
        self.name.put(out);
        (self.algorithm | two_officers_flag | image_model_flag | rescan_flag | sections_flag).put(out);
        self.coefficients.put(out);
        self.families.put(out);
        self.required.put(out);
        self.findings.put(out);
        self.maximum_ages.put(out);
        self.stopping.put(out);
        self.passes_max.put(out);
        self.calibration.put(out);
        let drift_baseline = &self.watch;
        drift_baseline.put(out);
        self.manifest_models.put(out);
        if two_officers_flag > 0 {
            self.two_officers.put(out);
        }
        if let Some(model) = &self.image_model {
            model.put(out);
        }
        if let Some(rescan) = &self.look_again {
            rescan.put(out);
        }
        if sections_flag > 0 {
            sections.put(out);
        }
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let name = Canonical::take(from)?;
        let algorithm_and_flags = u16::take(from)?;
        let mut policy = Self {
            name,
            algorithm: algorithm_and_flags & !(TWO_OFFICERS_FLAG | IMAGE_MODEL_FLAG | RESCAN_FLAG | SECTIONS_FLAG),
            coefficients: Canonical::take(from)?,
            families: Canonical::take(from)?,
            required: Canonical::take(from)?,
            findings: Canonical::take(from)?,
            maximum_ages: Canonical::take(from)?,
            stopping: Canonical::take(from)?,
            passes_max: Canonical::take(from)?,
            calibration: Canonical::take(from)?,
            watch: Canonical::take(from)?,
            manifest_models: Canonical::take(from)?,
            two_officers: Vec::new(),
            image_model: None,
            look_again: None,
            exchange_rates: None,
            selection: None,
            sensor_kinds: Vec::new(),
            custom_families: Vec::new(),
            differences: Vec::new(),
            image_review: None,
            gases: Vec::new(),
        };
        if algorithm_and_flags & TWO_OFFICERS_FLAG > 0 {
            policy.two_officers = Canonical::take(from)?;
            if policy.two_officers.is_empty() {
                let why = "a list that is said to be there is empty".to_owned();
                return Err(CodecError::Invalid { what: "policy", why });
            }
        }
        if algorithm_and_flags & IMAGE_MODEL_FLAG > 0 {
            policy.image_model = Some(Canonical::take(from)?);
        }
        if algorithm_and_flags & RESCAN_FLAG > 0 {
            policy.look_again = Some(Canonical::take(from)?);
        }
        if algorithm_and_flags & SECTIONS_FLAG > 0 {
            policy.read_sections(Canonical::take(from)?)?;
        }
        Ok(policy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::Digest;
    use crate::base::version::Version;
    use crate::freight::exchange::{ExchangeRate, ExchangeRates};
    use crate::screening::policy::rescan::RescanPolicy;
    use crate::sensing::evidence::Modality;

    fn policy_with_rates() -> Policy {
        let rate = ExchangeRate {
            currency: "USD".to_owned(),
            first_day: 1,
            last_day: 2,
            per_base: 3,
        };
        Policy {
            exchange_rates: Some(ExchangeRates {
                base: "EUR".to_owned(),
                rates: vec![rate],
            }),
            ..Policy::initial()
        }
    }

    #[test]
    fn sections_follow_fixed_fields_and_need_version_3() {
        let (plain, bytes) = (to_bytes(&Policy::initial()), to_bytes(&policy_with_rates()));
        let head = b"\0\0\0\x01\0\x01\0\0\0\x22".as_slice();
        let table = b"\0\0\0\x03EUR\0\0\0\x01\0\0\0\x03USD\0\0\0\x01\0\0\0\x02\0\0\0\0\0\0\0\x03";
        assert_eq!(bytes[plain.len()..], [head, table].concat());
        assert_eq!(from_bytes(&bytes), Ok(policy_with_rates()));
        assert_eq!(
            (Policy::initial().min_version(), policy_with_rates().min_version()),
            (Version::V1, Version::V3)
        );
    }

    #[test]
    fn every_combination_of_optional_parts_round_trips() {
        let rescan = RescanPolicy {
            with: Modality::RadiographyAbove,
            from: -1,
            lowers: 2,
            makes_up_for: Modality::Radiography,
            wait_s: 3,
        };
        for parts in 0..8 {
            let policy = Policy {
                image_model: (parts & 1 > 0).then_some(Digest([7; 32])),
                look_again: (parts & 2 > 0).then_some(rescan),
                exchange_rates: policy_with_rates().exchange_rates.filter(|_| parts & 4 > 0),
                ..Policy::initial()
            };
            assert_eq!(from_bytes(&to_bytes(&policy)), Ok(policy));
        }
    }

    #[test]
    fn unknown_repeated_and_missing_sections_are_refused() {
        let rates = policy_with_rates().sections().remove(0);
        for (sections, expected) in [
            (vec![(999, Vec::new())], "section 999 is unknown"),
            (vec![rates.clone(), rates], "repeated"),
            (Vec::new(), "missing"),
        ] {
            let mut bytes = to_bytes(&policy_with_rates());
            bytes.truncate(to_bytes(&Policy::initial()).len());
            sections.put(&mut bytes);
            let error = from_bytes::<Policy>(&bytes).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
