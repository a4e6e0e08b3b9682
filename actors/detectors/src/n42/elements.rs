//! Parses values that both N42 editions have under different names: durations, times, compression and flags.

use portcullis_domain::finding::FindingCode;

use super::notes::Notes;
use super::{N42Error, location_of, values};
use crate::xml::Element;

/// Parses a duration, in microseconds, from the child with one of `names`. An empty element counts as missing.
pub(super) fn duration(element: &Element<'_>, names: &[&str], notes: &mut Notes) -> Result<Option<u64>, N42Error> {
    let Some(found) = names.iter().find_map(|name| element.child(name)) else {
        return Ok(None);
    };
    if found.trimmed().is_empty() {
        return Ok(None);
    }
    let parsed = values::duration(found.trimmed()).map_err(|why| N42Error::Value {
        element: found.name.to_owned(),
        place: location_of(found, element.name),
        why,
    })?;
    if !parsed.is_standard {
        notes.add(FindingCode::ValueSpelling, found.name, || {
            let written = values::shortened(found.trimmed());
            format!("{written:?} was read as {} s", parsed.us as f64 / 1e6)
        });
    }
    Ok(Some(parsed.us))
}

/// Real and live time inherited from the elements that enclose the counts.
///
/// A parse error is deferred, and is fatal only for counts without a time of their own. Markers, which have no counts,
/// are unaffected.
#[derive(Debug, Clone, Default)]
pub(super) struct InheritedTimes {
    pub(super) real_us: Option<u64>,
    pub(super) live_us: Option<u64>,
    deferred_error: Option<Box<N42Error>>,
}

impl InheritedTimes {
    /// Reads the times of an enclosing element. They override those from outer elements.
    pub(super) fn update(&mut self, element: &Element<'_>, real: &[&str], live: &[&str], notes: &mut Notes) {
        for (names, time) in [(real, &mut self.real_us), (live, &mut self.live_us)] {
            match duration(element, names, notes) {
                Ok(None) => {}
                Ok(found) => *time = found,
                Err(error) => {
                    if let N42Error::Value { element, why, .. } = &error {
                        notes.add(FindingCode::ValueUnreadable, element, || why.clone());
                    }
                    *time = None;
                    self.deferred_error = Some(Box::new(error));
                }
            }
        }
    }

    /// Returns the real and live time of a counts element. The live time falls back to the inherited value.
    pub(super) fn times(
        &self,
        counts: &Element<'_>,
        real: &[&str],
        live: &[&str],
        notes: &mut Notes,
    ) -> Result<(Option<u64>, Option<u64>), N42Error> {
        let live_us = duration(counts, live, notes)?.or(self.live_us);
        let real_us = match duration(counts, real, notes) {
            Err(N42Error::Value { element, why, .. }) if live_us.is_some() => {
                notes.add(FindingCode::ValueUnreadable, &element, || why);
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
pub(super) fn start_time(element: &Element<'_>, names: &[&str], notes: &mut Notes) -> Option<i64> {
    let found = names.iter().find_map(|name| element.child(name))?;
    match values::time_ms(found.trimmed()) {
        Ok(Some(start)) => Some(start),
        Ok(None) => {
            notes.add(FindingCode::TimesMixed, found.name, || {
                format!(
                    "{:?} has no time zone, so the absolute time is unknown",
                    found.trimmed()
                )
            });
            None
        }
        Err(reason) => {
            notes.add(FindingCode::ValueUnreadable, found.name, || reason);
            None
        }
    }
}

/// Parses a start time that has no time zone as if it were UTC.
pub(super) fn local_start_time(element: &Element<'_>, names: &[&str]) -> Option<i64> {
    let text = names.iter().find_map(|name| element.child(name))?.trimmed();
    let is_local = values::time_ms(text) == Ok(None);
    is_local.then(|| values::time_ms(&format!("{text}Z")).ok()?)?
}

/// Returns whether `data` uses `CountedZeroes` compression. Also accepts the other edition's attribute name, with a
/// finding.
pub(super) fn compression(
    data: &Element<'_>,
    attribute_name: &str,
    fallback_name: &str,
    notes: &mut Notes,
) -> Result<bool, N42Error> {
    let value = data.attribute(attribute_name).or_else(|| {
        let value = data.attribute(fallback_name)?;
        notes.add(FindingCode::AttributeSpelling, fallback_name, || {
            format!("the attribute is called {attribute_name} in this edition")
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
                format!("{value} for CountedZeroes")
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
pub(super) fn flag_value(text: &str, field: &str, notes: &mut Notes) -> Option<bool> {
    match text {
        "1" | "true" | "True" | "TRUE" => Some(true),
        "0" | "false" | "False" | "FALSE" => Some(false),
        other => {
            notes.add(FindingCode::ValueUnreadable, field, || {
                format!("{other:?} is neither 0 nor 1")
            });
            None
        }
    }
}
