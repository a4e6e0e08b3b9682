//! Converts scan waivers.

use portcullis_domain::id::Timestamp;
use portcullis_domain::scan_waiver::{CONTAINERS_MAX, WaiverChange, WaiverTerms};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use crate::invalid::{self, InvalidField};

/// Decodes the terms of a proposal, and drops repeated containers.
///
/// # Errors
/// Fails if a field is missing or invalid.
pub fn decode_terms(terms: Option<pb::ScanWaiverTerms>) -> Result<WaiverTerms, InvalidField> {
    let terms = invalid::required("terms", terms)?;
    if terms.whole_terminal != terms.equipment_ids.is_empty() {
        return Err(InvalidField::new(
            "terms.equipment_ids",
            "either list containers, or set whole_terminal",
        ));
    }
    let mut containers = invalid::bounded_list("terms.equipment_ids", terms.equipment_ids, CONTAINERS_MAX, |id| {
        invalid::parse("", &id)
    })?;
    containers.sort_unstable();
    containers.dedup();
    Ok(WaiverTerms {
        terminal: invalid::parse("terms.terminal", &terms.terminal)?,
        containers: (!terms.whole_terminal).then_some(containers),
        hours: terms.hours,
    })
}

fn encode_terms(terms: &WaiverTerms) -> pb::ScanWaiverTerms {
    pb::ScanWaiverTerms {
        terminal: terms.terminal.to_string(),
        equipment_ids: terms.containers.iter().flatten().map(ToString::to_string).collect(),
        whole_terminal: terms.containers.is_none(),
        hours: terms.hours,
    }
}

/// Encodes the proposed and active waivers, and the ended ones whose containers have not all left.
pub fn encode_waivers(ledger: &Ledger, now: Timestamp) -> Vec<pb::ScanWaiver> {
    // Counting reads every open visit, and the lane board polls this list.
    let counts = std::cell::LazyCell::new(|| ledger.waived_scan_counts());
    let listed = ledger
        .scan_waivers()
        .filter(|(id, waiver)| !waiver.has_ended(now) || counts.contains_key(id));
    Vec::from_iter(listed.map(|(id, waiver)| pb::ScanWaiver {
        id: id.0,
        terms: Some(encode_terms(&waiver.terms)),
        state: String::from(match waiver.confirmed_by {
            _ if waiver.has_ended(now) => "ended",
            Some(_) => "active",
            None => "proposed",
        }),
        proposed_by: waiver.proposed_by.to_string(),
        reason: waiver.reason.clone(),
        confirmed_by: waiver.confirmed_by.iter().map(ToString::to_string).collect(),
        ends_at_ms: waiver.ends.0,
        waived_in_port: counts.get(&id).copied().unwrap_or(0),
    }))
}

pub(crate) fn encode_proposals(ledger: &Ledger) -> impl Iterator<Item = pb::PendingApproval> {
    let proposals = ledger
        .scan_waivers()
        .filter(|(_, waiver)| waiver.confirmed_by.is_none() && !waiver.has_ended(ledger.now()));
    proposals.map(|(id, waiver)| pb::PendingApproval {
        action: "waive_scans".to_owned(),
        requested_by: waiver.proposed_by.to_string(),
        reason: waiver.reason.clone(),
        entry: id.0,
        expires_at_ms: waiver.ends.0,
        ..Default::default()
    })
}

pub(crate) fn encode_change(change: &WaiverChange, reason: &str) -> pb::event::ScanWaiverChanged {
    let (action, waiver, terms) = match change {
        WaiverChange::Propose(terms) => ("propose", None, Some(encode_terms(terms))),
        WaiverChange::Confirm(id) => ("confirm", Some(id.0), None),
        WaiverChange::End(id) => ("end", Some(id.0), None),
        WaiverChange::Revoke(id) => ("revoke", Some(id.0), None),
    };
    pb::event::ScanWaiverChanged {
        action: action.to_owned(),
        waiver,
        terms,
        reason: reason.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_list_never_means_the_whole_terminal() {
        let count = |ids: &[&str], whole_terminal| {
            let terms = pb::ScanWaiverTerms {
                terminal: "T1".to_owned(),
                equipment_ids: ids.iter().map(ToString::to_string).collect(),
                whole_terminal,
                hours: 8,
            };
            decode_terms(Some(terms)).map(|terms| terms.containers.map(|list| list.len()))
        };
        assert!(count(&[], false).is_err() && count(&["MSKU1234565"], true).is_err());
        assert_eq!(count(&[], true), Ok(None));
        assert_eq!(count(&["MSKU1234565", "msku 123456-5"], false), Ok(Some(1)));
    }
}
