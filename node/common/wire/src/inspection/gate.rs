//! Encodes an inspection's release gate: the unmet conditions that block the container's release.

use portcullis_domain::gate::Blocker;
use portcullis_proto::v1 as pb;

use crate::audience::Audience;

/// Encodes the unmet release conditions. Their kinds and number are hidden from clients without a customs role.
pub(super) fn encode_gate(audience: Audience, blockers: &[Blocker]) -> Vec<pb::GateEntry> {
    match audience {
        Audience::Customs => blockers.iter().map(encode_entry).collect(),
        // The port-wide freeze on releases that follows a restore is not confidential.
        Audience::Logistics if blockers == [Blocker::Frozen] => vec![encode_entry(&Blocker::Frozen)],
        Audience::Logistics => Vec::from_iter(blockers.first().map(|_| pb::GateEntry {
            kind: "customs".to_owned(),
            description: "Customs has not released the container.".to_owned(),
            next_step: "Keep the container at the terminal and follow lane call-ups.".to_owned(),
            ..pb::GateEntry::default()
        })),
    }
}

fn encode_entry(blocker: &Blocker) -> pb::GateEntry {
    pb::GateEntry {
        kind: blocker.as_str().to_owned(),
        description: blocker.description().to_owned(),
        // The party that can resolve this condition.
        closed_by: blocker.closed_by().as_str().to_owned(),
        next_step: blocker.next_step().to_owned(),
        emergency_overrides: blocker.is_overridable_in_emergency(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customs_sees_all_blockers_and_logistics_sees_a_generic_entry() {
        let blockers = [Blocker::Hold, Blocker::WatchlistHit];
        let all = encode_gate(Audience::Customs, &blockers);
        let summary = Vec::from_iter(all.iter().map(|entry| (entry.kind.as_str(), entry.emergency_overrides)));
        assert_eq!(summary, [("hold", false), ("watchlist_hit", true)]);

        let public = encode_gate(Audience::Logistics, &blockers);
        assert_eq!((public.len(), public[0].kind.as_str()), (1, "customs"));
        assert_eq!(public, encode_gate(Audience::Logistics, &[Blocker::Scan]));
        assert_eq!(encode_gate(Audience::Logistics, &[]), []);
    }
}
