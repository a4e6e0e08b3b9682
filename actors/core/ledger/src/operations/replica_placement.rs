//! Replica placement of raw readings: the nodes with the highest rendezvous hash for the inspection, spread across
//! zones, regardless of which node ran the lane.
//!
//! Every node computes the placement from the ledger alone, so there is no location table. Removing or adding a node
//! moves only the replicas that it held or takes over.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use portcullis_domain::codec::{Canonical, CodecError, Reader, canonical};
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{Digest, InspectionNo, NodeId, Timestamp};
use portcullis_domain::placement::rendezvous_score;

use crate::ledger::Ledger;

pub use portcullis_domain::replicas::{DEFAULT_REPLICAS, MAX_REPLICAS, check_zone};

/// A node that is down for longer than this, in milliseconds of the port's clock, loses its replicas to other nodes.
/// The limit is longer than a reboot, but short enough to restore the replicas before a second disk is likely to fail.
pub(crate) const MAX_DOWNTIME_MS: u64 = 10 * 60 * 1000;

/// Returns the nodes eligible for replicas, sorted by id: members that have not been down for long.
/// Standbys are excluded because they copy every reading asynchronously.
pub(crate) fn eligible_nodes(ledger: &Ledger, now: Timestamp) -> Vec<NodeId> {
    let is_eligible = |node: NodeId| {
        ledger.node(node).is_some_and(|record| {
            // Clock skew may have put the timestamp in the future.
            record.up || now.0.abs_diff(record.since.0) <= MAX_DOWNTIME_MS
        })
    };
    let members = ledger.voting_members();
    members
        .map(|(node, _)| node)
        .filter(|node| is_eligible(*node))
        .collect()
}

/// Sorts nodes by their rendezvous hash for an inspection, highest first. [`Layout::preference_list`] also considers
/// zones.
pub(crate) fn rank_nodes(inspection: InspectionNo, nodes: &[NodeId]) -> Vec<NodeId> {
    let mut ranked = nodes.to_vec();
    ranked.sort_by_cached_key(|node| Reverse((rendezvous_score(&inspection, *node), *node)));
    ranked
}

/// The inputs of replica placement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    /// The eligible nodes, by id, each with its zone. A node without a zone is its own failure domain.
    nodes: Vec<(NodeId, String)>,
    copies: u64,
}

canonical!(struct Layout { nodes, copies });

impl Default for Layout {
    fn default() -> Self {
        Self::without_zones(Vec::new())
    }
}

impl Layout {
    /// Returns the cluster's layout at `now`.
    pub fn of(ledger: &Ledger, now: Timestamp) -> Self {
        let with_zone = |node| (node, ledger.zone(node).to_owned());
        Self {
            nodes: eligible_nodes(ledger, now).into_iter().map(with_zone).collect(),
            copies: ledger.replication_factor() as u64,
        }
    }

    /// Creates a layout with no zones and the default replication factor.
    pub fn without_zones(nodes: Vec<NodeId>) -> Self {
        Self {
            nodes: nodes.into_iter().map(|node| (node, String::new())).collect(),
            copies: DEFAULT_REPLICAS as u64,
        }
    }

    /// Restricts the layout to a subset of its nodes.
    #[must_use]
    pub fn filter_nodes(mut self, keep: impl Fn(NodeId) -> bool) -> Self {
        self.nodes.retain(|(node, _)| keep(*node));
        self
    }

    /// Returns the nodes, sorted by id.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.nodes.iter().map(|(node, _)| *node).collect()
    }

    /// The effective replication factor.
    pub fn copies(&self) -> usize {
        self.nodes
            .len()
            .min(usize::try_from(self.copies).unwrap_or(MAX_REPLICAS))
    }

    /// The node's zone, or the node itself if it has none.
    fn failure_domain(&self, node: NodeId) -> (&str, NodeId) {
        match self.nodes.iter().find(|(known, _)| *known == node) {
            Some((_, zone)) if !zone.is_empty() => (zone, NodeId::NONE),
            _ => ("", node),
        }
    }

    fn count_zones(&self, nodes: &[NodeId]) -> usize {
        let mut zones: Vec<_> = nodes.iter().map(|node| self.failure_domain(*node)).collect();
        zones.sort_unstable();
        zones.dedup();
        zones.len()
    }

    /// The preference list for an inspection's readings: the best node of each zone, then the second best of each, and
    /// so on. The first [`copies`](Self::copies) hold the replicas; the others are fallbacks.
    pub fn preference_list(&self, inspection: InspectionNo) -> Vec<NodeId> {
        let mut last_rank_by_zone = BTreeMap::new();
        let with_rank_in_zone = |node: NodeId| {
            (
                *last_rank_by_zone
                    .entry(self.failure_domain(node))
                    .and_modify(|count| *count += 1)
                    .or_insert(0_u32),
                node,
            )
        };
        let mut ranked: Vec<(u32, NodeId)> = rank_nodes(inspection, &self.nodes())
            .into_iter()
            .map(with_rank_in_zone)
            .collect();
        ranked.sort_by_key(|(rank_in_zone, _)| *rank_in_zone);
        ranked.into_iter().map(|(_, node)| node).collect()
    }

    /// Returns whether `nodes` could hold all replicas of a reading, given their number and zones. If so, a reading may
    /// be unavailable while all of them are down.
    pub fn can_hold_all_copies(&self, nodes: &[NodeId]) -> bool {
        nodes.len() >= self.copies() && self.count_zones(nodes) >= self.copies().min(self.count_zones(&self.nodes()))
    }
}

/// The effect of a log entry on raw readings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadingEvent {
    /// The entry references these readings of an inspection.
    Recorded(InspectionNo, Vec<Digest>),
    /// Readings were deleted from the nodes' disks.
    Deleted {
        /// The inspections that they belong to.
        inspections: Vec<InspectionNo>,
        /// Whether the readings are in the port's archive.
        archived: bool,
    },
    /// An inspection was closed at this time; from then on the port's retention rules apply to its readings.
    Closed(InspectionNo, Timestamp),
}

/// Returns a log entry's effect on raw readings, if any. Skips unrelated events without decoding them.
///
/// # Errors
/// Fails if the bytes are not a valid leaf.
pub fn decode_reading_event(leaf: &[u8]) -> Result<Option<ReadingEvent>, CodecError> {
    let reader = &mut Reader::new(leaf);
    let at = Leaf::skip_to_event(reader)?;
    if !reader
        .rest()
        .first()
        .is_some_and(|tag| Event::READING_EVENT_TAGS.contains(tag))
    {
        return Ok(None);
    }
    Ok(Some(match Event::take(reader)? {
        ref event @ (Event::EvidenceRecorded { inspection, .. }
        | Event::EvidenceAfterConclusion { inspection, .. }
        | Event::RecordReceived { inspection, .. }
        | Event::ScanRecorded { inspection, .. }) => ReadingEvent::Recorded(inspection, event.readings()),
        Event::ReadingsDeleted {
            inspections, archived, ..
        } => ReadingEvent::Deleted { inspections, archived },
        Event::Departed { inspection, .. }
        | Event::Withdrawn { inspection, .. }
        | Event::VisitClosed { inspection, .. } => ReadingEvent::Closed(inspection, at),
        _ => return Ok(None),
    }))
}

/// The readings that a log entry references, with their inspection; `None` if it references none.
///
/// # Errors
/// Fails if the bytes are not a valid leaf.
pub fn readings_of(leaf: &[u8]) -> Result<Option<(InspectionNo, Vec<Digest>)>, CodecError> {
    Ok(match decode_reading_event(leaf)? {
        Some(ReadingEvent::Recorded(inspection, digests)) => Some((inspection, digests)),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::event::Actor;
    use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality, ReadingRange, Step, Weights};
    use portcullis_domain::id::{
        BootId, ClusterId, CommandNo, DeviceId, EntryNo, Incarnation, PassNo, Principal, RequestId, SampleNo, SourceId,
    };
    use portcullis_domain::policy::Policy;
    use portcullis_domain::retention::{DeletionRule, Fate};
    use portcullis_domain::version::Version;

    use super::*;

    fn nodes(ids: &[u64]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn replicas(inspection: u64, node_ids: &[u64]) -> Vec<NodeId> {
        rank_nodes(InspectionNo(inspection), &nodes(node_ids))[..DEFAULT_REPLICAS].to_vec()
    }

    #[test]
    fn placement_is_balanced_and_node_loss_moves_only_its_replicas() {
        let mut replica_count = [0; 4];
        for inspection in 0..3000 {
            let before = replicas(inspection, &[1, 2, 3, 4]);
            let after = replicas(inspection, &[1, 2, 3]);
            for node in &before {
                replica_count[node.0 as usize - 1] += 1;
                assert!(*node == NodeId(4) || after.contains(node), "{before:?} {after:?}");
            }
        }
        assert!(
            replica_count
                .iter()
                .all(|replica_count| (1350..1650).contains(replica_count)),
            "{replica_count:?}"
        );
    }

    fn zoned_layout(zones: &[&str], copies: u64) -> Layout {
        let nodes = (1..)
            .map(NodeId)
            .zip(zones.iter().map(|zone| (*zone).to_owned()))
            .collect();
        Layout { nodes, copies }
    }

    #[test]
    fn ranking_spreads_across_zones_and_is_unchanged_without_them() {
        let layout = zoned_layout(&["a", "a", "a", "b", "b", "c"], 4);
        let plain = Layout::without_zones(nodes(&[1, 2, 3, 4]));
        for inspection in (0..500).map(InspectionNo) {
            let order = layout.preference_list(inspection);
            assert_eq!([2, 3].map(|copies| layout.count_zones(&order[..copies])), [2, 3]);
            assert!(layout.can_hold_all_copies(&order[..4]));
            assert_eq!(
                plain.preference_list(inspection),
                rank_nodes(inspection, &plain.nodes())
            );
        }
    }

    #[test]
    fn holding_all_copies_requires_enough_nodes_and_zones() {
        let layout = zoned_layout(&["a", "a", "a", "b", "c"], 2);
        assert!(!layout.can_hold_all_copies(&nodes(&[1, 2, 3])));
        assert!(layout.can_hold_all_copies(&nodes(&[1, 4])));
        assert!(!zoned_layout(&["a", "b", "c", "d", "e"], 3).can_hold_all_copies(&nodes(&[1, 4])));
        assert!(zoned_layout(&["a", "a", "a"], 2).can_hold_all_copies(&nodes(&[1, 2])));
    }

    fn apply(ledger: &mut Ledger, at: u64, body: CommandBody) {
        let command = Command {
            at: Timestamp(at),
            traceparent: String::new(),
            body,
        };
        assert_eq!(ledger.apply(command).outcome.refusal(), None);
    }

    #[test]
    fn node_is_eligible_from_first_start_until_removal_or_long_downtime() {
        let mut ledger = Ledger::new();
        let bootstrap = ClusterCommand::Found {
            cluster: ClusterId([1; 16]),
            policy: Policy::initial().into(),
        };
        apply(&mut ledger, 1, CommandBody::Cluster(bootstrap));
        for node in 1..=3_u8 {
            let enrol = ClusterCommand::Enrol {
                node: NodeId(node.into()),
                incarnation: Incarnation([node; 16]),
                address: format!("127.0.0.1:740{node}"),
            };
            apply(&mut ledger, 1, CommandBody::Cluster(enrol));
        }
        let start_node = |ledger: &mut Ledger, node: u64| {
            let command = ClusterCommand::NodeUp {
                node: NodeId(node),
                boot: BootId(node),
                expect: None,
                capacity: 100,
                version: Version::NEWEST.number(),
            };
            apply(ledger, 1, CommandBody::Cluster(command));
        };
        start_node(&mut ledger, 1);
        start_node(&mut ledger, 2);
        assert_eq!(eligible_nodes(&ledger, Timestamp(1)), nodes(&[1, 2]), "3 never came up");
        start_node(&mut ledger, 3);
        let down = ClusterCommand::NodeDown {
            node: NodeId(2),
            boot: BootId(2),
        };
        apply(&mut ledger, 1000, CommandBody::Cluster(down));
        assert_eq!(
            eligible_nodes(&ledger, Timestamp(1000 + MAX_DOWNTIME_MS)),
            nodes(&[1, 2, 3])
        );
        assert_eq!(
            eligible_nodes(&ledger, Timestamp(1001 + MAX_DOWNTIME_MS)),
            nodes(&[1, 3])
        );
        let remove = ExternalCommand {
            source: SourceId::new("ops").unwrap(),
            request: RequestId::new("1").unwrap(),
            principal: Principal::new("ana").unwrap(),
            body: ExternalBody::RemoveNode { node: NodeId(3) },
        };
        apply(&mut ledger, 1000, CommandBody::External(remove));
        assert_eq!(eligible_nodes(&ledger, Timestamp(1000)), nodes(&[1, 2]));
    }

    #[test]
    fn decodes_recorded_closed_and_deleted_reading_events() {
        let evidence = |digest: u8, measured: bool| Evidence {
            modality: if measured {
                Modality::Radiation
            } else {
                Modality::Manifest
            },
            readings: measured.then(|| ReadingRange {
                device: DeviceId::new("portal-1").unwrap(),
                boot: 1,
                first: 1,
                last: 9,
            }),
            digest: Digest([digest; 32]),
            interpreter: "x/1".to_owned(),
            score: None,
            gases: Vec::new(),
            captured_at: Timestamp(5),
            findings: Vec::new(),
            steps: vec![Step {
                sample: SampleNo(1),
                ability: DetectionCapability::Clear,
                weights: Weights::ZERO,
            }],
        };
        let round_trip = |event| {
            let entry = Leaf {
                number: CommandNo(3),
                at: Timestamp(9),
                actor: Actor::External {
                    source: SourceId::new("tos").unwrap(),
                    request: RequestId::new("7").unwrap(),
                    principal: Principal::new("ana").unwrap(),
                },
                event,
                salt: None,
            };
            let decoded = decode_reading_event(&entry.bytes());
            let salt = Some([7; 16]);
            assert_eq!(decode_reading_event(&Leaf { salt, ..entry }.bytes()), decoded);
            decoded
        };
        let inspection = InspectionNo(4);
        let recorded = Event::EvidenceRecorded {
            inspection,
            pass: PassNo(1),
            evidence: vec![evidence(1, true), evidence(2, false), evidence(3, true)],
            fingerprints: Default::default(),
            completes_pass: true,
        };
        let digests = vec![Digest([1; 32]), Digest([3; 32])];
        assert_eq!(
            round_trip(recorded),
            Ok(Some(ReadingEvent::Recorded(inspection, digests)))
        );
        let late = Event::EvidenceAfterConclusion {
            inspection,
            evidence: vec![evidence(6, true)],
            reopened: false,
        };
        assert_eq!(
            round_trip(late),
            Ok(Some(ReadingEvent::Recorded(inspection, vec![Digest([6; 32])])))
        );
        let departed = Event::Departed {
            inspection,
            equipment: "MSKU1234565".parse().unwrap(),
        };
        assert_eq!(
            round_trip(departed),
            Ok(Some(ReadingEvent::Closed(inspection, Timestamp(9))))
        );
        let deleted = Event::ReadingsDeleted {
            fate: Fate::Released,
            rule: DeletionRule::Age { days: 30 },
            until: EntryNo(2),
            inspections: vec![inspection],
            archived: false,
        };
        let expected = ReadingEvent::Deleted {
            inspections: vec![inspection],
            archived: false,
        };
        assert_eq!(round_trip(deleted), Ok(Some(expected)));
        assert_eq!(round_trip(Event::Enqueued { inspection }), Ok(None));
        assert!(decode_reading_event(&[1, 2, 3]).is_err());
    }
}
