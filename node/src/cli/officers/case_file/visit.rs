//! Renders a container's visit: routing, permit to move, agency holds and collectors (the parties that pick up the
//! container).

use portcullis_proto::v1;

use crate::cli::common::words;
use crate::duration::format_duration;
use crate::layout::Layout;

/// Returns an empty string if the inspection has no visit data.
pub(super) fn render(inspection: &v1::Inspection, layout: Layout) -> String {
    let Some(visit) = &inspection.visit else {
        return String::new();
    };
    let routing = visit.routing.clone().unwrap_or_default();
    let bills = |house: bool| {
        let bills = routing.bills.iter().filter(|bill| bill.house == house);
        Vec::from_iter(bills.map(|bill| bill.number.as_str())).join(", ")
    };
    let direction = (routing.direction != 0).then(|| words::direction(routing.direction));
    let arrival = |at| format!("{} by {}", layout.format_time(at), words::arrival(visit.arrival));
    let mut fields = vec![
        ("direction", direction),
        (
            "inbound call",
            routing.inbound.as_ref().map(|item| describe_call(item, layout)),
        ),
        (
            "outbound call",
            routing.outbound.as_ref().map(|item| describe_call(item, layout)),
        ),
        ("port of loading", Some(routing.loading_port.clone())),
        ("port of discharge", Some(routing.discharge_port.clone())),
        ("master bills", Some(bills(false))),
        ("house bills", Some(bills(true))),
        ("arrived", visit.arrived_at_ms.map(arrival)),
        (
            "permit to move",
            visit.permit.as_ref().map(|item| describe_permit(item, layout)),
        ),
    ];
    fields.extend(
        visit
            .holds
            .iter()
            .map(|item| ("hold", Some(describe_hold(item, layout)))),
    );
    fields.push(("related find", visit.related_find.as_ref().map(describe_related_find)));
    fields.extend(
        visit
            .collectors
            .iter()
            .map(|item| ("collector", Some(describe_collector(item)))),
    );
    fields.push((
        "closed",
        visit.closure.as_ref().map(|item| describe_closure(item, inspection)),
    ));
    layout.key_values(&Vec::from_iter(
        fields.into_iter().filter_map(|(name, value)| Some((name, value?))),
    ))
}

fn describe_call(call: &v1::VesselCall, layout: Layout) -> String {
    let id =
        (!call.vessel_id.is_empty() && !call.vessel_name.is_empty()).then(|| format!("vessel ID {}", call.vessel_id));
    let arrives = call
        .arrives_at_ms
        .map(|at| format!("arrives {}", layout.format_time(at)));
    let departs = call
        .departs_at_ms
        .map(|at| format!("departs {}", layout.format_time(at)));
    Vec::from_iter(
        [Some(words::vessel_call(call)), id, arrives, departs]
            .into_iter()
            .flatten(),
    )
    .join(", ")
}

fn describe_permit(permit: &v1::Permit, layout: Layout) -> String {
    let return_suffix = if permit.returns { " and back" } else { "" };
    let issuer_prefix = if permit.by.is_empty() { "" } else { ", by " };
    let state = match permit.left_at_ms.zip(permit.due_at_ms) {
        Some((gate_out_ms, due)) => format!(
            "left {}, due {}",
            layout.format_time(gate_out_ms),
            layout.format_time(due)
        ),
        None => format!("not used, valid until {}", layout.format_time(permit.expires_at_ms)),
    };
    let time_limit = format_duration(permit.within_ms);
    format!(
        "to {}{return_suffix} within {time_limit}{issuer_prefix}{}; {state}",
        permit.destination, permit.by
    )
}

fn describe_hold(hold: &v1::AgencyHold, layout: Layout) -> String {
    let target = match hold.bill.as_str() {
        "" => "the container".to_owned(),
        bill => format!("bill {bill}"),
    };
    let (agency, at) = (words::agency(hold.agency), layout.format_time(hold.placed_at_ms));
    format!("{agency} on {target}, placed {at} by {}", hold.placed_by)
}

fn describe_related_find(find: &v1::RelatedFind) -> String {
    let reviewed = if find.reviewed {
        "; an officer has reviewed it"
    } else {
        ""
    };
    format!("insp-{} on bill {}{reviewed}", find.inspection, find.bill)
}

fn describe_collector(collector: &v1::Collector) -> String {
    let roles = Vec::from_iter(collector.parties.iter().map(|party| words::party_role(party.role))).join(", ");
    let check = match collector.identity_check() {
        v1::IdentityCheck::Passed => "identity check passed",
        v1::IdentityCheck::Failed => "identity check FAILED",
        v1::IdentityCheck::Unspecified => "no identity check reported",
    };
    let parts = [
        (!roles.is_empty()).then(|| format!("{roles} reported")),
        Some(check.to_owned()),
        (!collector.listed_on.is_empty()).then(|| format!("on watch list {}", collector.listed_on.join(", "))),
        collector
            .unscreened
            .then(|| "not checked against every watch list".to_owned()),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join("; ")
}

fn describe_closure(closure: &v1::Closure, inspection: &v1::Inspection) -> String {
    let state = match inspection.stage() {
        v1::Stage::Closed => "without a release",
        _ => "without a reported departure",
    };
    match (closure.later_visit, closure.reason.as_str()) {
        _ if closure.left_early => {
            "at its release, in a recovery or while observing, because the container had left already".to_owned()
        }
        _ if closure.unannounced => format!("{state}, because no document announced the container"),
        _ if closure.identified => format!("{state}, because its scan was assigned to another container"),
        (true, _) => format!("{state}, because the container arrived again"),
        (false, "") => format!("{state}, by an officer"),
        (false, reason) => format!("{state}, by an officer: {reason}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closed_visit_shows_holds_and_missing_release() {
        let inspection = v1::Inspection {
            stage: v1::Stage::Closed.into(),
            visit: Some(v1::Visit {
                holds: vec![v1::AgencyHold {
                    agency: v1::Agency::FoodSafety.into(),
                    bill: "B1".to_owned(),
                    ..Default::default()
                }],
                collectors: vec![v1::Collector {
                    identity_check: v1::IdentityCheck::Failed.into(),
                    ..Default::default()
                }],
                closure: Some(v1::Closure::default()),
                ..Default::default()
            }),
            ..Default::default()
        };
        let output = render(&inspection, Layout::unbounded());
        for part in [
            "food-safety on bill B1",
            "identity check FAILED",
            "without a release, by an officer",
        ] {
            assert!(output.contains(part), "{part}: {output}");
        }
        assert!(!output.contains("direction"), "{output}");
        assert_eq!(words::inspection_status(&inspection), "closed, not released");
    }

    #[test]
    fn automatic_closure_states_its_cause_instead_of_an_officer() {
        for (unannounced, cause) in [
            (true, "because no document announced the container"),
            (false, "because its scan was assigned to another container"),
        ] {
            let closure = v1::Closure {
                unannounced,
                identified: !unannounced,
                ..Default::default()
            };
            let description = describe_closure(&closure, &v1::Inspection::default());
            assert!(description.ends_with(cause), "{description}");
        }
    }
}
