//! Decodes a ledger snapshot into its private fields, so that tests can assert which fields changed.

use imbl::OrdMap;
use portcullis_domain::access::{Grant, Name};
use portcullis_domain::alarm::{AlarmKey, Alarms};
use portcullis_domain::codec::{Canonical, CodecError, Reader, to_bytes};
use portcullis_domain::drift::Charts;
use portcullis_domain::drill::Drills;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{
    ClusterId, CommandNo, DeviceId, Digest, EntryNo, Epoch, InspectionNo, LaneId, NodeId, Sequence, Timestamp,
};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::lane::Lane;
use portcullis_domain::ledger::{Activation, DeviceMark, Ledger};
use portcullis_domain::manifest::{Manifest, Party};
use portcullis_domain::merkle::Frontier;
use portcullis_domain::model::Model;
use portcullis_domain::outcome::Outcome;
use portcullis_domain::placement::{ActorKey, NodeRecord, Placement};
use portcullis_domain::policy::Policy;
use portcullis_domain::rescan::GrantedRescan;
use portcullis_domain::retention::{Retention, SweepCursors};
use portcullis_domain::roster::Enrolment;
use portcullis_domain::ruling::{FirstRuling, RulingState};
use portcullis_domain::session::Sessions;
use portcullis_domain::version::Version;

/// The deduplication key of an external request.
pub(crate) type RequestKey = [u8; 16];
/// An actor's epoch and highest sequence number, and its cached outcomes.
type DedupWindow = ((Epoch, Sequence), OrdMap<Sequence, Outcome>);

/// The state that only logged events may change, and that replaying the log rebuilds.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ReplayableState {
    cluster: Option<ClusterId>,
    version: u32,
    log: Frontier,
    policies: OrdMap<Digest, Policy>,
    policy: Option<Digest>,
    activations: OrdMap<Digest, Activation>,
    inspections: OrdMap<InspectionNo, Inspection>,
    closed: u64,
    lanes: OrdMap<LaneId, Lane>,
    nodes: OrdMap<NodeId, NodeRecord>,
    placements: OrdMap<ActorKey, Placement>,
    devices: OrdMap<DeviceId, DeviceMark>,
    roster: OrdMap<NodeId, Enrolment>,
    former_cluster: Option<ClusterId>,
    charts: Charts,
    declarations: Vec<(InspectionNo, Vec<Manifest>)>,
    alarms: Alarms,
    departures: OrdMap<EquipmentId, (InspectionNo, Timestamp)>,
    departure_expiry_queue: Vec<(Timestamp, EquipmentId)>,
    retention: Option<(Retention, Activation)>,
    sweep_cursors: SweepCursors,
    grants: OrdMap<Grant, Activation>,
    version_activation: Option<Activation>,
    sessions: Sessions,
    ruling_states: Vec<(InspectionNo, RulingState)>,
    lane_switches: OrdMap<LaneId, EntryNo>,
    rescans: Vec<(InspectionNo, Option<GrantedRescan>)>,
    drills: Drills,
    accounts: OrdMap<Name, Digest>,
    login_link_creators: OrdMap<Digest, Vec<String>>,
    logins: OrdMap<(String, String), Timestamp>,
    barred_alarm_closers: OrdMap<AlarmKey, Vec<String>>,
    removals: OrdMap<InspectionNo, EntryNo>,
    zones: OrdMap<NodeId, String>,
    copies: Option<u8>,
    /// The undecoded remainder of the snapshot, which holds the targeting state.
    targeting: Vec<u8>,
}

/// The decoded fields of a ledger snapshot.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SnapshotFields {
    pub(crate) number: CommandNo,
    pub(crate) now: Timestamp,
    pub(crate) fenced: u64,
    pub(crate) replayable: ReplayableState,
    pub(crate) personal: OrdMap<InspectionNo, Vec<Party>>,
    pub(crate) sealed_rulings: OrdMap<InspectionNo, FirstRuling>,
    pub(crate) models: OrdMap<Digest, Model>,
    pub(crate) sequences: OrdMap<ActorKey, DedupWindow>,
    /// Cached responses, each with half the digest of its request.
    pub(crate) responses: OrdMap<RequestKey, ([u8; 16], Outcome)>,
    pub(crate) response_expiry_queue: Vec<(Timestamp, RequestKey)>,
    pub(crate) expired_requests: OrdMap<RequestKey, ()>,
}

impl SnapshotFields {
    /// Snapshots `ledger` and decodes the fields.
    pub(crate) fn from_ledger(ledger: &Ledger) -> Self {
        let bytes = to_bytes(ledger);
        let mut reader = Reader::new(&bytes);
        let parts = Self::read(&mut reader).expect("snapshot layout should match `SnapshotFields::read`");
        assert_eq!(reader.remaining(), 0, "trailing bytes in snapshot");
        parts
    }

    fn read(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        fn take<T: Canonical>(from: &mut Reader<'_>) -> Result<T, CodecError> {
            T::take(from)
        }
        /// Decodes a field added in version 2 or later, or returns its default if `versioned` is `None`.
        fn take_or_default<T: Canonical + Default>(
            from: &mut Reader<'_>,
            versioned: Option<Version>,
        ) -> Result<T, CodecError> {
            versioned.map_or_else(|| Ok(T::default()), |_| T::take(from))
        }
        // From version 2, the snapshot starts with the cluster version. Its activation record follows the version 2
        // fields.
        let versioned: Option<Version> = match take(from)? {
            6_u8 => None,
            _ => Some(take(from)?),
        };
        let cluster = take(from)?;
        let version = match versioned {
            None => take(from)?,
            Some(version) => version.number(),
        };
        let number = take(from)?;
        let now = take(from)?;
        let log = take(from)?;
        let fenced = take(from)?;
        let policies = take(from)?;
        let policy = take(from)?;
        let models = take(from)?;
        let activations = take(from)?;
        let inspections = take(from)?;
        let closed = take(from)?;
        let personal = take(from)?;
        let lanes = take(from)?;
        let nodes = take(from)?;
        let placements = take(from)?;
        let sequences = take(from)?;
        let devices = take(from)?;
        let responses = take(from)?;
        let response_expiry_queue = take(from)?;
        let expired_requests = take(from)?;
        let (roster, former_cluster, charts) = (take(from)?, take(from)?, take(from)?);
        let declarations = take_or_default(from, versioned)?;
        let (alarms, departures, departure_expiry_queue) = (
            take_or_default(from, versioned)?,
            take_or_default(from, versioned)?,
            take_or_default(from, versioned)?,
        );
        let (retention, sweep_cursors) = (take_or_default(from, versioned)?, take_or_default(from, versioned)?);
        let (grants, sessions) = (take_or_default(from, versioned)?, take_or_default(from, versioned)?);
        let (ruling_states, sealed_rulings) = (take_or_default(from, versioned)?, take_or_default(from, versioned)?);
        let (lane_switches, rescans) = (take_or_default(from, versioned)?, take_or_default(from, versioned)?);
        let drills = take_or_default(from, versioned)?;
        let version_activation = match versioned {
            None => None,
            Some(_) => take(from)?,
        };
        let from_v3 = versioned.filter(|version| *version >= Version::V3);
        Ok(Self {
            number,
            now,
            fenced,
            replayable: ReplayableState {
                cluster,
                version,
                log,
                policies,
                policy,
                activations,
                inspections,
                closed,
                lanes,
                nodes,
                placements,
                devices,
                roster,
                former_cluster,
                charts,
                declarations,
                alarms,
                departures,
                departure_expiry_queue,
                retention,
                sweep_cursors,
                grants,
                version_activation,
                sessions,
                ruling_states,
                lane_switches,
                rescans,
                drills,
                accounts: take_or_default(from, from_v3)?,
                login_link_creators: take_or_default(from, from_v3)?,
                logins: take_or_default(from, from_v3)?,
                barred_alarm_closers: take_or_default(from, from_v3)?,
                removals: take_or_default(from, from_v3)?,
                zones: take_or_default(from, from_v3)?,
                copies: take_or_default(from, from_v3)?,
                targeting: from.take(from.remaining(), "targeting")?.to_vec(),
            },
            sealed_rulings,
            personal,
            models,
            sequences,
            responses,
            response_expiry_queue,
            expired_requests,
        })
    }
}
