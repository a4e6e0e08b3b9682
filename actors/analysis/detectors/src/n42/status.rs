//! Reads the alarms and faults that an instrument states in its record.

use crate::xml::Element;

/// What the instrument itself concluded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct InstrumentStatus {
    /// It raised a gamma alarm.
    pub has_gamma_alarm: bool,
    /// It raised a radiation alarm of another or an unstated kind.
    pub has_other_alarm: bool,
    /// It reported a fault that is more than a warning.
    pub has_fault: bool,
}

impl InstrumentStatus {
    pub(super) fn read<'a>(roots: impl Iterator<Item = &'a Element<'a>>) -> Self {
        let mut status = Self::default();
        for element in roots.flat_map(|root| root.self_and_descendants()) {
            let has_code = |name, code| {
                element
                    .text_at(&[name])
                    .is_some_and(|text| text.eq_ignore_ascii_case(code))
            };
            // The 2012 edition describes each event in child elements. Vendors' extensions use flags.
            let is_set = || {
                ["true", "1", "yes"]
                    .iter()
                    .any(|word| element.trimmed_text().eq_ignore_ascii_case(word))
            };
            let is_stated = || !element.children.is_empty() || is_set();
            match element.name {
                "RadAlarm" if has_code("RadAlarmCategoryCode", "Gamma") => status.has_gamma_alarm = true,
                "RadAlarm" => status.has_other_alarm |= is_stated() && !has_code("RadAlarmCategoryCode", "None"),
                "GammaAlarm" => status.has_gamma_alarm |= is_set(),
                "NeutronAlarm" => status.has_other_alarm |= is_set(),
                "Fault" => status.has_fault |= is_stated() && !has_code("FaultSeverityCode", "Warning"),
                _ => {}
            }
        }
        status
    }
}
