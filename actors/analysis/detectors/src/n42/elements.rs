//! Parses values that both N42 editions have under different names: durations, times, compression and flags.

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;

use super::notes::{FindingCollector, escaped};
use super::{N42Error, location_of, values};
use crate::xml::Element;

/// Parses a duration, in microseconds, from the child with one of `names`. An empty element counts as missing.
pub(super) fn parse_duration(
    element: &Element<'_>,
    names: &[&str],
    notes: &mut FindingCollector,
) -> Result<Option<u64>, N42Error> {
    let Some(child) = names.iter().find_map(|name| element.child(name)) else {
        return Ok(None);
    };
    if child.trimmed_text().is_empty() {
        return Ok(None);
    }
    let parsed = values::parse_duration(child.trimmed_text()).map_err(|why| N42Error::Value {
        element: child.name.to_owned(),
        place: location_of(child, element.name),
        why,
    })?;
    if !parsed.is_standard {
        notes.add(FindingCode::ValueSpelling, child.name, || {
            let written = values::shortened(child.trimmed_text());
            detail!(
                "n42-duration-nonstandard",
                text = escaped(&written),
                duration_s = detail::Value::number(parsed.us as f64 / 1e6)
            )
        });
    }
    Ok(Some(parsed.us))
}

/// Real time (the elapsed time) and live time (real time minus the detector's dead time), inherited from the elements
/// that enclose the counts.
///
/// An invalid inherited time is not an error at once. It becomes one only if counts inside the element have no time of
/// their own. A measurement that merely marks an event has no counts, so it never fails.
#[derive(Debug, Clone, Default)]
pub(super) struct InheritedTimes {
    pub(super) real_us: Option<u64>,
    pub(super) live_us: Option<u64>,
    deferred_error: Option<Box<N42Error>>,
}

impl InheritedTimes {
    /// Reads the times of an enclosing element. They override those from outer elements.
    pub(super) fn update(
        &mut self,
        element: &Element<'_>,
        real_time_names: &[&str],
        live_time_names: &[&str],
        notes: &mut FindingCollector,
    ) {
        for (names, time) in [
            (real_time_names, &mut self.real_us),
            (live_time_names, &mut self.live_us),
        ] {
            match parse_duration(element, names, notes) {
                Ok(None) => {}
                Ok(found) => *time = found,
                Err(error) => {
                    if let N42Error::Value { element, why, .. } = &error {
                        notes.add(FindingCode::ValueUnreadable, element, || {
                            detail!("n42-value-unreadable", cause = why)
                        });
                    }
                    *time = None;
                    self.deferred_error = Some(Box::new(error));
                }
            }
        }
    }

    /// Returns the real and live time of a counts element. The live time falls back to the inherited value.
    pub(super) fn resolve(
        &self,
        counts: &Element<'_>,
        real_time_names: &[&str],
        live_time_names: &[&str],
        notes: &mut FindingCollector,
    ) -> Result<(Option<u64>, Option<u64>), N42Error> {
        let live_us = parse_duration(counts, live_time_names, notes)?.or(self.live_us);
        let real_us = match parse_duration(counts, real_time_names, notes) {
            Err(N42Error::Value { element, why, .. }) if live_us.is_some() => {
                notes.add(FindingCode::ValueUnreadable, &element, || {
                    detail!("n42-value-unreadable", cause = why)
                });
                None
            }
            result => result?,
        };
        match &self.deferred_error {
            Some(error) if live_us.is_none() && real_us.is_none() => Err(N42Error::clone(error)),
            _ => Ok((real_us, live_us)),
        }
    }
}

/// Parses a start time from the child with one of `names`. An invalid time is only a finding, because the counts are
/// still usable.
pub(super) fn parse_start_time(element: &Element<'_>, names: &[&str], notes: &mut FindingCollector) -> Option<i64> {
    let child = names.iter().find_map(|name| element.child(name))?;
    match values::parse_time_ms(child.trimmed_text()) {
        Ok(Some(start)) => Some(start),
        Ok(None) => {
            notes.add(FindingCode::TimesMixed, child.name, || {
                detail!("n42-time-zone-missing", text = escaped(&child.trimmed_text()))
            });
            None
        }
        Err(reason) => {
            notes.add(FindingCode::ValueUnreadable, child.name, || {
                detail!("n42-value-unreadable", cause = reason)
            });
            None
        }
    }
}

/// Parses a start time that has no time zone as if it were UTC.
pub(super) fn parse_local_start_time(element: &Element<'_>, names: &[&str]) -> Option<i64> {
    let text = names.iter().find_map(|name| element.child(name))?.trimmed_text();
    let is_local = values::parse_time_ms(text) == Ok(None);
    is_local.then(|| values::parse_time_ms(&format!("{text}Z")).ok()?)?
}

/// Returns whether `data` uses `CountedZeroes` compression. Also accepts the other edition's attribute name, with a
/// finding.
pub(super) fn uses_counted_zeros(
    data: &Element<'_>,
    attribute_name: &str,
    fallback_name: &str,
    notes: &mut FindingCollector,
) -> Result<bool, N42Error> {
    let value = data.attribute(attribute_name).or_else(|| {
        let value = data.attribute(fallback_name)?;
        notes.add(FindingCode::AttributeSpelling, fallback_name, || {
            detail!("n42-attribute-of-other-edition", expected = attribute_name)
        });
        Some(value)
    });
    match value {
        None | Some("") => Ok(false),
        Some(value) if value.eq_ignore_ascii_case("None") => Ok(false),
        Some("CountedZeroes") => Ok(true),
        Some(value)
            if ["CountedZeroes", "CountedZeros"]
                .iter()
                .any(|known| value.eq_ignore_ascii_case(known)) =>
        {
            notes.add(FindingCode::AttributeSpelling, attribute_name, || {
                detail!("n42-compression-misspelled", text = value)
            });
            Ok(true)
        }
        Some(unknown) => Err(N42Error::Value {
            element: data.name.to_owned(),
            place: location_of(data, "Spectrum"),
            why: format!(
                "compression {:?} is neither CountedZeroes nor None",
                unknown.chars().take(40).collect::<String>()
            ),
        }),
    }
}

/// Parses a boolean. Reports a finding if the text is invalid.
pub(super) fn parse_flag(text: &str, field: &str, notes: &mut FindingCollector) -> Option<bool> {
    match text {
        "1" | "true" | "True" | "TRUE" => Some(true),
        "0" | "false" | "False" | "FALSE" => Some(false),
        other => {
            notes.add(FindingCode::ValueUnreadable, field, || {
                detail!("n42-flag-invalid", text = escaped(&other))
            });
            None
        }
    }
}
