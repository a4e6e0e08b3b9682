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
use portcullis_ledger::{Activation, DeviceMark, Ledger};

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
    closed_count: u64,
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
    login_expiry_times: OrdMap<(String, String), Timestamp>,
    /// For each alarm, the people and accounts that may not acknowledge or shelve it.
    barred_alarm_closers: OrdMap<AlarmKey, Vec<String>>,
    authorized_removals: OrdMap<InspectionNo, EntryNo>,
    zones: OrdMap<NodeId, String>,
    replication_factor: Option<u8>,
    /// The undecoded remainder of the snapshot, which holds the targeting state.
    targeting: Vec<u8>,
}

/// The decoded fields of a ledger snapshot.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct SnapshotFields {
    pub(crate) last_command_no: CommandNo,
    pub(crate) now: Timestamp,
    /// The number of actor commands that were refused because the sender's placement was no longer current.
    pub(crate) fenced_count: u64,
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

    fn read(reader: &mut Reader<'_>) -> Result<Self, CodecError> {
        fn take<T: Canonical>(reader: &mut Reader<'_>) -> Result<T, CodecError> {
            T::take(reader)
        }
        /// Decodes a field that older snapshots lack. Callers pass `None` as `header_version` for such a snapshot, and
        /// get the field's default.
        fn take_or_default<T: Canonical + Default>(
            reader: &mut Reader<'_>,
            header_version: Option<Version>,
        ) -> Result<T, CodecError> {
            header_version.map_or_else(|| Ok(T::default()), |_| T::take(reader))
        }
        // The first byte is the snapshot format. Format 6, which cluster version 1 writes, has no version header. From
        // version 2 on, the cluster version comes next, and the record of its activation follows the fields that
        // version 2 added.
        let header_version: Option<Version> = match take(reader)? {
            6_u8 => None,
            _ => Some(take(reader)?),
        };
        let cluster = take(reader)?;
        let version = match header_version {
            None => take(reader)?,
            Some(version) => version.number(),
        };
        let last_command_no = take(reader)?;
        let now = take(reader)?;
        let log = take(reader)?;
        let fenced_count = take(reader)?;
        let policies = take(reader)?;
        let policy = take(reader)?;
        let models = take(reader)?;
        let activations = take(reader)?;
        let inspections = take(reader)?;
        let closed_count = take(reader)?;
        let personal = take(reader)?;
        let lanes = take(reader)?;
        let nodes = take(reader)?;
        let placements = take(reader)?;
        let sequences = take(reader)?;
        let devices = take(reader)?;
        let responses = take(reader)?;
        let response_expiry_queue = take(reader)?;
        let expired_requests = take(reader)?;
        let (roster, former_cluster, charts) = (take(reader)?, take(reader)?, take(reader)?);
        let declarations = take_or_default(reader, header_version)?;
        let (alarms, departures, departure_expiry_queue) = (
            take_or_default(reader, header_version)?,
            take_or_default(reader, header_version)?,
            take_or_default(reader, header_version)?,
        );
        let (retention, sweep_cursors) = (
            take_or_default(reader, header_version)?,
            take_or_default(reader, header_version)?,
        );
        let (grants, sessions) = (
            take_or_default(reader, header_version)?,
            take_or_default(reader, header_version)?,
        );
        let (ruling_states, sealed_rulings) = (
            take_or_default(reader, header_version)?,
            take_or_default(reader, header_version)?,
        );
        let (lane_switches, rescans) = (
            take_or_default(reader, header_version)?,
            take_or_default(reader, header_version)?,
        );
        let drills = take_or_default(reader, header_version)?;
        let version_activation = match header_version {
            None => None,
            Some(_) => take(reader)?,
        };
        let from_v3 = header_version.filter(|version| *version >= Version::V3);
        Ok(Self {
            last_command_no,
            now,
            fenced_count,
            replayable: ReplayableState {
                cluster,
                version,
                log,
                policies,
                policy,
                activations,
                inspections,
                closed_count,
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
                accounts: take_or_default(reader, from_v3)?,
                login_link_creators: take_or_default(reader, from_v3)?,
                login_expiry_times: take_or_default(reader, from_v3)?,
                barred_alarm_closers: take_or_default(reader, from_v3)?,
                authorized_removals: take_or_default(reader, from_v3)?,
                zones: take_or_default(reader, from_v3)?,
                replication_factor: take_or_default(reader, from_v3)?,
                targeting: reader.take(reader.remaining(), "targeting")?.to_vec(),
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
