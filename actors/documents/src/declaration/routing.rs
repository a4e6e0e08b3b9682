//! Parses the direction, vessel and ports of a declaration.

use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Timestamp;
use portcullis_domain::routing::{Direction, NAME_MAX, Routing, VesselCall};
use portcullis_domain::text::Text;

use super::reader::Reader;
use crate::xml::Element;

impl Reader {
    /// Reads the routing. Bills of lading are omitted because they may differ between containers.
    pub(super) fn read_routing(&mut self, root: &Element<'_>) -> Routing {
        let kind = root.text_at(&["TypeCode"]).unwrap_or_default().to_ascii_uppercase();
        let direction = match kind.get(..2) {
            Some("IM") => Some(Direction::Import),
            Some("EX") => Some(Direction::Export),
            _ => None,
        };
        let is_export = direction == Some(Direction::Export);
        let transport_element = if is_export {
            "DepartureTransportMeans"
        } else {
            "ArrivalTransportMeans"
        };
        let mut routing = Routing {
            direction,
            ..Routing::default()
        };
        let mut call = VesselCall::default();
        for element in root.self_and_descendants() {
            let port = match element.name {
                "LoadingLocation" => &mut routing.loading_port,
                "UnloadingLocation" => &mut routing.discharge_port,
                name => {
                    if name == "BorderTransportMeans" || name == transport_element {
                        self.read_vessel(element, is_export, &mut call);
                    }
                    continue;
                }
            };
            let is_locode = |id: &&Element<'_>| {
                id.trimmed_text().len() == 5 && id.trimmed_text().bytes().all(|c| c.is_ascii_alphanumeric())
            };
            element
                .children("ID")
                .filter(is_locode)
                .for_each(|id| self.set_text_once(port, id, element.name));
            *port = port.to_ascii_uppercase().into();
        }
        let call = Some(call).filter(|call| !call.to_string().is_empty());
        *(if is_export {
            &mut routing.outbound
        } else {
            &mut routing.inbound
        }) = call;
        routing
    }

    /// Copies the details of a sea-going vessel into `call`. Identification type 10 is an IMO number, 11 is a vessel
    /// name, and mode 1 is sea transport.
    fn read_vessel(&mut self, transport: &Element<'_>, is_export: bool, call: &mut VesselCall) {
        let kind = transport.text_at(&["IdentificationTypeCode"]);
        if !(matches!(kind, Some("10" | "11")) || kind.is_none() && transport.text_at(&["ModeCode"]) == Some("1")) {
            return;
        }
        for child in &transport.children {
            let digits = child.trimmed_text().trim_start_matches("IMO").trim();
            let is_imo = digits.len() == 7 && digits.bytes().all(|c| c.is_ascii_digit());
            match child.name {
                "ID" if is_imo => self.set_text_once(&mut call.vessel_id, child, transport.name),
                "ID" if kind == Some("11") => self.set_text_once(&mut call.vessel_name, child, transport.name),
                "Name" => self.set_text_once(&mut call.vessel_name, child, transport.name),
                "JourneyID" => self.set_text_once(&mut call.voyage, child, transport.name),
                // An import's departure time and an export's arrival time refer to the other port, so skip them.
                name if name.ends_with("ArrivalDateTime") && !is_export => {
                    self.set_time_once(&mut call.arrives_at, child)
                }
                name if name.ends_with("DepartureDateTime") && is_export => {
                    self.set_time_once(&mut call.departs_at, child)
                }
                _ => {}
            }
        }
    }

    fn set_text_once(&mut self, target: &mut Text, element: &Element<'_>, parent: &str) {
        let Some(text) = self.consume_text(element) else { return };
        if target.is_empty() && text.len() <= NAME_MAX {
            *target = text.into();
        } else if !target.eq_ignore_ascii_case(text) {
            let detail = format!(
                "the element at byte {} is a second value or too long, and was not used",
                element.offset
            );
            self.add_finding(
                FindingCode::ElementUnused,
                &format!("{parent}/{}", element.name),
                detail,
            );
        }
    }

    /// Sets `target` from `element`. A conflicting or invalid time is left unused.
    fn set_time_once(&mut self, target: &mut Option<Timestamp>, element: &Element<'_>) {
        let value_element = element.children.first().unwrap_or(element);
        if let Some(parsed) =
            parse_timestamp(value_element.trimmed_text()).filter(|parsed| target.is_none_or(|target| target == *parsed))
        {
            *target = Some(parsed);
            self.mark_used(value_element);
        }
    }
}

/// Parses `CCYYMMDD[HHMM[SS]]` with an optional `Z` or UTC offset. Defaults to UTC.
fn parse_timestamp(text: &str) -> Option<Timestamp> {
    let (digits, zone) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let digits = format!(
        "{:0<14}",
        Some(digits).filter(|digits| matches!(digits.len(), 8 | 12 | 14))?
    );
    let parse_digits = |start: usize, length: usize, max: i64| {
        digits[start..start + length].parse().ok().filter(|value| *value <= max)
    };
    let (year, month, day): (i64, i64, i64) = (parse_digits(0, 4, 9_999)?, parse_digits(4, 2, 12)?, parse_digits(6, 2, 31)?);
    let offset_minutes = match (zone.len(), zone.parse::<i64>()) {
        _ if matches!(zone, "" | "Z") => 0,
        (3, Ok(hours)) => hours * 60,
        (5, Ok(hhmm)) => hhmm / 100 * 60 + hhmm % 100,
        _ => return None,
    };
    // Count years from March, so that the leap day comes last.
    let (years, months) = (year - i64::from(month <= 2), (month + 9) % 12);
    let days = years * 365 + years / 4 - years / 100 + years / 400 + (153 * months + 2) / 5 + day - 719_469;
    let minutes = (days * 24 + parse_digits(8, 2, 23)?) * 60 + parse_digits(10, 2, 59)? - offset_minutes;
    let ms = u64::try_from((minutes * 60 + parse_digits(12, 2, 59)?) * 1_000).ok();
    ms.filter(|_| month > 0 && day > 0).map(Timestamp)
}
