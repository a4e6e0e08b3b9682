//! Filters, paginates and encodes vessel calls and their containers.

use portcullis_domain::id::{ClusterId, InspectionNo, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::routing::{NAME_MAX, search_key};
use portcullis_ledger::Ledger;
use portcullis_ledger::calls::{Call, CallContainer, ClearanceProgress};
use portcullis_proto::v1 as pb;

use crate::case_list::{encode_waiting_case, goods_summary};
use crate::inspection::InspectionView;
use crate::invalid::{self, InvalidField};
use crate::reader::Reader;
use crate::routing::encode_vessel_call;
use crate::search::page_size;
use crate::token::{FilterHash, decode_page_token};
use crate::watch::InvalidQuery;

const DAY_MS: u64 = 24 * 3600 * 1000;

/// A filter for vessel calls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallFilter {
    vessel: String,
    /// If set, limits the results to this terminal.
    pub terminal: Option<TerminalId>,
}

impl CallFilter {
    /// Decodes the request fields `vessel` and `terminal`, which may be empty.
    ///
    /// # Errors
    /// Fails if either field is invalid.
    pub fn decode(vessel: &str, terminal: &str) -> Result<Self, InvalidField> {
        if !vessel.is_empty() && search_key(vessel).is_empty() {
            return Err(InvalidField::new(
                "vessel",
                "give letters or digits of a vessel or voyage",
            ));
        }
        let terminal = (!terminal.is_empty()).then(|| invalid::parse("terminal", terminal));
        Ok(Self {
            vessel: invalid::bounded_text("vessel", vessel.to_owned(), 4 * NAME_MAX)?,
            terminal: terminal.transpose()?,
        })
    }

    /// Returns the call whose ID equals the `vessel` text or, if there is none, all calls that match the text.
    pub fn select(&self, mut calls: Vec<Call>) -> Vec<Call> {
        match calls.iter().position(|call| call_id(call) == self.vessel) {
            Some(at) => vec![calls.swap_remove(at)],
            None => calls.into_iter().filter(|call| call.matches(&self.vessel)).collect(),
        }
    }
}

/// A validated request for one page of a vessel call's containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallPage {
    /// Selects the call.
    pub filter: CallFilter,
    /// The pagination cursor: the last inspection of the previous page or, if `order_by` is set, the number of
    /// containers on all previous pages.
    pub after: Option<InspectionNo>,
    /// Maximum number of containers on the page.
    pub size: usize,
    /// The query conditions that page tokens are bound to.
    pub conditions: FilterHash,
    /// If set, selects only containers in this progress state.
    pub progress: Option<pb::CallProgress>,
    /// Selects only containers with this search key in their number, goods or bills.
    pub text: String,
    /// The sort key: `status`, `container` or `goods`. If empty, containers are sorted by inspection number.
    pub order_by: String,
}

impl CallPage {
    /// The containers that pass the filters, in order, and the position at which the page starts.
    pub fn select<'a>(&self, ledger: &'a Ledger, call: &Call) -> (Vec<(CallContainer, &'a Inspection)>, usize) {
        let mut matching: Vec<(CallContainer, &Inspection)> = Vec::new();
        for container in &call.containers {
            let Some(case) = ledger.inspection(container.inspection) else {
                continue;
            };
            if self
                .progress
                .is_none_or(|wanted| wanted == encode_progress(container.progress))
                && self.matches(case)
            {
                matching.push((*container, case));
            }
        }
        match self.order_by.as_str() {
            "status" => matching.sort_by_key(|(container, case)| {
                (
                    case.stage != Stage::Seized,
                    container.progress != ClearanceProgress::Held,
                    encode_progress(container.progress),
                )
            }),
            "container" => matching
                .sort_by(|(_, container), (_, other)| container.equipment.as_str().cmp(other.equipment.as_str())),
            "goods" => matching.sort_by_cached_key(|(_, case)| goods_summary(case).to_lowercase()),
            _ => {}
        }
        let start = match self.order_by.is_empty() {
            true => matching.partition_point(|(container, _)| Some(container.inspection) <= self.after),
            false => self.after.map_or(0, |before| matching.len().min(before.0 as usize)),
        };
        (matching, start)
    }

    /// Returns the `after` cursor for the next page, given all containers up to the end of this page.
    pub fn next_cursor(&self, listed: &[(CallContainer, &Inspection)]) -> Option<InspectionNo> {
        match self.order_by.is_empty() {
            true => listed.last().map(|(container, _)| container.inspection),
            false => Some(InspectionNo(listed.len() as u64)),
        }
    }

    fn matches(&self, case: &Inspection) -> bool {
        let matches_text = |text: &str| search_key(text).contains(&self.text);
        matches_text(case.equipment.as_str())
            || case.manifest.goods.iter().any(|item| matches_text(&item.description))
            || case
                .routing()
                .bills
                .iter()
                .any(|bill| matches_text(bill.number.as_str()))
    }
}

/// Validates a request for one call.
///
/// # Errors
/// Fails if a field or the page token is invalid.
pub fn decode_call_page(request: &pb::GetVesselCallRequest, cluster: ClusterId) -> Result<CallPage, InvalidQuery> {
    if request.vessel.is_empty() {
        return Err(InvalidField::missing("vessel").into());
    }
    if !["", "status", "container", "goods"].contains(&request.order_by.as_str()) {
        return Err(InvalidField::new("order_by", "expected status, container or goods").into());
    }
    let progress = pb::CallProgress::try_from(request.progress)
        .map_err(|_| InvalidField::new("progress", "expected a value of CallProgress"))?;
    let progress = (progress != pb::CallProgress::Unspecified).then_some(progress);
    let text = search_key(&invalid::bounded_text::<String>(
        "text",
        request.text.clone(),
        NAME_MAX,
    )?);
    if text.is_empty() && !request.text.is_empty() {
        return Err(InvalidField::new("text", "give at least one letter or digit").into());
    }
    let mut conditions = vec!["call".to_owned(), request.vessel.clone(), request.terminal.clone()];
    // The previous release must compute the same hash, so that page tokens stay valid during an upgrade.
    if progress.is_some() || !text.is_empty() || !request.order_by.is_empty() {
        conditions.extend([request.progress.to_string(), text.clone(), request.order_by.clone()]);
    }
    let conditions = FilterHash::of(&[conditions]);
    let after = (!request.page_token.is_empty()).then(|| decode_page_token(&request.page_token, cluster, conditions));
    Ok(CallPage {
        filter: CallFilter::decode(&request.vessel, &request.terminal)?,
        after: after.transpose()?,
        size: page_size(request.page_size),
        conditions,
        progress,
        text,
        order_by: request.order_by.clone(),
    })
}

/// Returns a call's unique ID. Calls without a voyage number are distinguished by their day of arrival.
fn call_id(terminal_call: &Call) -> String {
    let call = &terminal_call.call;
    let voyage = match (call.voyage_key(), call.arrives_at) {
        (key, Some(at)) if key.is_empty() => format!("day{}", at.0 / DAY_MS),
        (key, _) => key,
    };
    let [name, number] = [&call.vessel_name, &call.vessel_id].map(|text| search_key(text));
    format!("{name}.{number}.{voyage}.{}", terminal_call.terminal)
}

/// Encodes a call with its container counts.
pub fn encode_summary(call: &Call) -> pb::VesselCallSummary {
    let mut summary = pb::VesselCallSummary {
        call: Some(encode_vessel_call(&call.call)),
        terminal: call.terminal.to_string(),
        id: call_id(call),
        ..Default::default()
    };
    for container in &call.containers {
        summary.containers += 1;
        summary.expected += u32::from(container.expected);
        // Shortlanded: missing from the discharge report. Overlanded: discharged, but unannounced or undeclared.
        summary.shortlanded += u32::from(container.shortlanded);
        summary.overlanded += u32::from(container.overlanded);
        *match container.progress {
            ClearanceProgress::WithoutManifest => &mut summary.without_manifest,
            ClearanceProgress::Screening => &mut summary.screening,
            ClearanceProgress::Selected => &mut summary.selected,
            ClearanceProgress::Held => &mut summary.held,
            ClearanceProgress::Released => &mut summary.released,
        } += 1;
    }
    summary
}

/// Encodes one of a call's containers with its goods and, if it is held, the reason.
pub fn encode_row(
    reader: &Reader,
    ledger: &Ledger,
    now: Timestamp,
    container: &CallContainer,
    case: &Inspection,
) -> pb::CallContainer {
    let inspection = match case.stage {
        Stage::UnderReview | Stage::Held | Stage::Seized => {
            let row = encode_waiting_case(ledger, now, None, case, reader.audience());
            reader.redact_case(case, row).inspection.unwrap_or_default()
        }
        _ => reader.encode_inspection(ledger, now, case, InspectionView::Basic),
    };
    pb::CallContainer {
        goods: goods_summary(case),
        ..encode_container(container, inspection)
    }
}

fn encode_progress(progress: ClearanceProgress) -> pb::CallProgress {
    match progress {
        ClearanceProgress::WithoutManifest => pb::CallProgress::WithoutManifest,
        ClearanceProgress::Screening => pb::CallProgress::Screening,
        ClearanceProgress::Selected => pb::CallProgress::Selected,
        ClearanceProgress::Held => pb::CallProgress::Held,
        ClearanceProgress::Released => pb::CallProgress::Released,
    }
}

/// Encodes one of a call's containers. `inspection` must already be redacted for the reader.
pub(crate) fn encode_container(container: &CallContainer, inspection: pb::Inspection) -> pb::CallContainer {
    pb::CallContainer {
        goods: String::new(),
        inspection: Some(inspection),
        outbound: container.outbound,
        expected: container.expected,
        shortlanded: container.shortlanded,
        overlanded: container.overlanded,
        progress: encode_progress(container.progress).into(),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::routing::VesselCall;

    use super::*;

    fn call(voyage: &str, terminal: &str) -> Call {
        let container = |(no, progress)| CallContainer {
            inspection: InspectionNo(no),
            outbound: false,
            expected: no == 1,
            shortlanded: no == 1,
            overlanded: no > 1,
            progress,
        };
        let progress = [
            ClearanceProgress::WithoutManifest,
            ClearanceProgress::Held,
            ClearanceProgress::Held,
        ];
        Call {
            call: VesselCall {
                vessel_name: "Nordic Star".into(),
                voyage: voyage.into(),
                ..VesselCall::default()
            },
            terminal: terminal.parse().unwrap(),
            containers: (1..).zip(progress).map(container).collect(),
        }
    }

    #[test]
    fn id_selects_one_call_and_name_selects_all_calls_of_vessel() {
        let calls = vec![call("1W", "T1"), call("1W", "T2"), call("2W", "T1")];
        let select = |text: &str| CallFilter::decode(text, "").unwrap().select(calls.clone());
        assert_eq!(
            (select("").len(), select("nordic").len(), select("2w").len()),
            (3, 3, 1)
        );
        let summary = encode_summary(&calls[1]);
        assert_eq!(select(&summary.id), [calls[1].clone()]);
        let counts = (
            summary.containers,
            summary.expected,
            summary.without_manifest,
            summary.held,
        );
        assert_eq!(counts, (3, 1, 1, 2));
        assert_eq!((summary.shortlanded, summary.overlanded), (1, 2));
        assert_eq!(CallFilter::decode("--", "").unwrap_err().field, "vessel");
    }
}
