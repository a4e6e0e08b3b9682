//! The state of a container's visit besides its screening: arrival, permit to move, stops (holds on a bill or by
//! another agency), collector (haulier, driver and vehicle) and closure.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::finding::FindingCode;
use crate::base::id::{Digest, EntryNo, InspectionNo, InvalidId, ListName, Principal, TerminalId, Timestamp};
use crate::freight::document::DocumentKind;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::Party;
use crate::freight::routing::{ArrivalMode, BillNo, Direction, Routing, search_key};
use crate::screening::air::AirChecks;
use crate::screening::inspection::Inspection;
use crate::screening::lane_work::LaneWork;

/// A permit expires if the container has not left within this time, in milliseconds: 7 days.
pub const PERMIT_VALID_MS: u64 = 7 * 24 * 3600 * 1000;
/// The longest transit time that a permit may allow, in milliseconds: 3 days.
pub const TRANSIT_MAX_MS: u64 = 3 * 24 * 3600 * 1000;

/// An authority that can stop a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Agency {
    /// Customs.
    Customs,
    /// The food safety, veterinary or plant health authority.
    FoodSafety,
    /// The police.
    Police,
}

canonical!(enum Agency { 1 => Customs, 2 => FoodSafety, 3 => Police });

impl Agency {
    /// Every agency.
    pub const ALL: [Self; 3] = [Self::Customs, Self::FoodSafety, Self::Police];

    /// Returns the name used on the command line.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl FromStr for Agency {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let known = Self::ALL
            .into_iter()
            .find(|agency| search_key(agency.as_str()) == search_key(text));
        known.ok_or_else(|| InvalidId::new("agency", text, "expected customs, food-safety or police"))
    }
}

/// The container or bill that a stop applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum StopTarget {
    /// One container, announced or not.
    Container(EquipmentId),
    /// Every container on a bill of lading, including those that are announced later.
    Bill(BillNo),
}

canonical!(enum StopTarget { 1 => Container(equipment), 2 => Bill(number) });

/// Identifies a stop: each agency has at most one on a target.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StopKey {
    /// The stopped container or bill.
    pub target: StopTarget,
    /// The only agency that can lift the stop.
    pub agency: Agency,
}

canonical!(struct StopKey { target, agency });

impl fmt::Display for StopKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.target {
            StopTarget::Container(equipment) => write!(f, "{} hold on {equipment}", self.agency),
            StopTarget::Bill(number) => write!(f, "{} hold on bill {number}", self.agency),
        }
    }
}

/// A hold on a bill, or another agency's hold on a container. Unlike customs' [hold on a container](crate::selection::Hold), it
/// orders no scan and no examination: it only prevents the release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stop {
    /// Its target and agency.
    pub key: StopKey,
    /// The principal who placed the stop.
    pub by: Principal,
    /// When the stop was placed.
    pub at: Timestamp,
    /// The salted hash that refers to the stored reason.
    pub note: Digest,
}

canonical!(struct Stop { key, by, at, note });

/// A find or seizure in another container on the same bill.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelatedFind {
    /// The other inspection.
    pub inspection: InspectionNo,
    /// The bill that both containers share.
    pub bill: BillNo,
    /// The log entry of the officer's release that resolved this related find.
    pub reviewed: Option<EntryNo>,
}

canonical!(struct RelatedFind { inspection, bill, reviewed });

/// A shared cause that stops many containers at once. It can be withdrawn if it was a mistake.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The find or seizure in this inspection.
    Find(InspectionNo),
    /// A watch list.
    List(ListName),
    /// A notice, given by its id, that an unidentified scan may show the container. Only the ledger itself withdraws
    /// this cause, from cluster version 6.
    Scan(Digest),
    /// The alarm of this name, which suspends releases until it is acknowledged. From cluster version 7.
    Alarm(String),
}

canonical!(enum Cause { 1 => Find(inspection), 2 => List(name), 3 => Scan(notice), 4 => Alarm(name) });

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Find(no) => write!(f, "the find in {no}"),
            Self::List(name) => write!(f, "the watch list {name}"),
            Self::Scan(_) => f.write_str("an unassigned scan"),
            Self::Alarm(name) => write!(f, "the alarm {name}"),
        }
    }
}

/// A permit to move under customs control. It is not a release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Permit {
    /// The terminal or scanner site that must report the container's arrival.
    pub destination: TerminalId,
    /// The transit time that is allowed, in milliseconds.
    pub within_ms: u64,
    /// Whether the permit also covers the return trip.
    pub returns: bool,
    /// The issuing officer.
    pub by: Principal,
    /// When the permit was issued, or became valid for the return trip.
    pub at: Timestamp,
    /// The gate-out time; `None` until the container leaves.
    pub left_at: Option<Timestamp>,
}

canonical!(struct Permit { destination, within_ms, returns, by, at, left_at });

impl Permit {
    /// Returns the arrival deadline, or `None` if the container has not left yet.
    pub fn due_at(&self) -> Option<Timestamp> {
        self.left_at.map(|at| at.plus_millis(self.within_ms))
    }
}

/// The result of a gate's own check of the driver's identity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum IdentityCheck {
    /// The gate reported no check.
    #[default]
    NotReported,
    /// The check passed.
    Passed,
    /// The check failed.
    Failed,
}

canonical!(enum IdentityCheck { 1 => NotReported, 2 => Passed, 3 => Failed });

/// The status of the nuclear quadrupole resonance (NQR) check of unloaded goods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NqrStatus {
    /// An officer ordered the check.
    Ordered,
    /// A package showed no spectral line of any threat substance, and the measurement established a detection limit for
    /// at least one of them.
    NoAlarm,
    /// No threat was found, but none could be ruled out.
    Inconclusive,
    /// A package showed a threat's spectral line that the declared goods do not explain.
    Alarm,
}

canonical!(enum NqrStatus { 1 => Ordered, 2 => NoAlarm, 3 => Inconclusive, 4 => Alarm });

impl NqrStatus {
    /// Returns whether this status blocks the container's release.
    pub fn stops_container(self) -> bool {
        matches!(self, Self::Ordered | Self::Alarm)
    }

    /// Returns the status after the result `next`. Later results never clear an alarm, and an inconclusive result does
    /// not fulfil an order.
    pub(crate) fn followed_by(self, next: Self) -> Self {
        match (self, next) {
            (Self::Alarm, _) | (Self::Ordered, Self::Inconclusive) => self,
            _ => next,
        }
    }
}

/// The parties that took a container through the gate.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Collector {
    /// The haulier, driver and vehicle plate. The log has only salted hashes of them.
    pub parties: Vec<Party>,
    /// The gate's identity check.
    pub identity_check: IdentityCheck,
    /// The watch lists that match a party, as checked by the node that received the report.
    pub listed_on: Vec<ListName>,
    /// The receiving node could not check every watch list.
    pub unscreened: bool,
}

canonical!(struct Collector { parties, identity_check, listed_on, unscreened });

/// The latest reported arrival at a terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Arrival {
    /// The mode of arrival.
    pub mode: ArrivalMode,
    /// When it was recorded.
    pub at: Timestamp,
}

canonical!(struct Arrival { mode, at });

/// Why a visit ended other than by the reported departure of a released container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Closure {
    /// An officer closed the visit for this reason.
    Officer(String),
    /// The container arrived again.
    LaterVisit,
    /// A scan opened the visit without an announcement, and the container left or no document arrived.
    Unannounced,
    /// A scan opened the visit without an announcement, and was later reassigned to another container.
    Identified,
    /// The container left before its release, and that exit counts as its departure. Either the container was cleared
    /// afterwards, or it left unsuspected while all lanes only observed, or two officers settled the exit during a
    /// cluster recovery. Requires cluster version 6.
    LeftEarly,
}

canonical!(enum Closure { 1 => Officer(reason), 2 => LaterVisit, 3 => Unannounced, 4 => Identified, 5 => LeftEarly });

/// The movements, stops and closure of a container's stay. Empty before cluster version 4.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Visit {
    /// Routing from reports and plans outside the stored declarations; newer values take precedence.
    /// [`Inspection::routing`] combines both sources.
    pub(crate) reported: Option<Arc<Routing>>,
    /// The mass in the latest plan or report, in grams, unless that document is among the stored declarations.
    pub planned_mass_g: Option<u64>,
    /// The latest arrival; `None` before arrival, and in ports that do not report arrivals.
    pub arrival: Option<Arrival>,
    /// The time and origin of the last arrival under a permit.
    pub transferred: Option<(Timestamp, TerminalId)>,
    /// The permit to move, until the container arrives.
    pub permit: Option<Arc<Permit>>,
    /// The stops that apply to the container.
    pub stops: Vec<Arc<Stop>>,
    /// The latest find in another container on the same bill.
    pub related_find: Option<Arc<RelatedFind>>,
    /// The parties that took the container through a gate, oldest first.
    pub collectors: Vec<Arc<Collector>>,
    /// The reason the visit ended, if no departure was reported.
    pub closure: Option<Arc<Closure>>,
    /// The status of the NQR check of the goods.
    pub nqr: Option<NqrStatus>,
    /// Officers' measurements of the air in the container.
    pub air: AirChecks,
    /// The advised lane, requested rescan and late evidence. Opaque, and not part of the canonical encoding.
    pub lane_work: LaneWork,
}

canonical!(struct Visit {
    air, reported, planned_mass_g, arrival, transferred, permit, stops, related_find, collectors, closure, nqr
} besides { lane_work });

/// The field of the finding that marks [`Inspection::has_carried_checks`].
pub(crate) const CARRIED_CHECKS_FIELD: &str = "checks";
/// The field of the finding that says that the release before a retracted exit took two officers.
pub const TWO_OFFICERS_FIELD: &str = "officers";
/// The field of the doubt that an alarm about a retracted exit raises.
pub const RETRACTION_DOUBT_FIELD: &str = "exit";

impl Inspection {
    /// Returns whether a release by an officer needs a second one, because the visit before a retracted exit has
    /// evidence that this visit's gate cannot read.
    pub fn takes_two_after_retraction(&self) -> bool {
        self.findings.iter().any(|item| match item.code {
            FindingCode::ExitRetracted => item.field == TWO_OFFICERS_FIELD,
            FindingCode::ReleaseInDoubt => item.field == RETRACTION_DOUBT_FIELD,
            _ => false,
        })
    }

    /// Returns whether the visit follows a retracted exit, and relies on the controls of the visit that the exit ended.
    pub fn has_carried_checks(&self) -> bool {
        let mut findings = self.findings.iter();
        findings.any(|item| item.code == FindingCode::ExitRetracted && item.field == CARRIED_CHECKS_FIELD)
    }
}

impl Visit {
    /// Returns the permit if it is in use or has not expired at `now`.
    pub fn valid_permit(&self, now: Timestamp) -> Option<&Permit> {
        let permit = self.permit.as_deref();
        permit.filter(|permit| permit.left_at.is_some() || now.millis_since(permit.at) <= PERMIT_VALID_MS)
    }

    /// Returns whether the container has left under a permit and not yet arrived.
    pub fn is_in_transit(&self) -> bool {
        self.permit.as_ref().is_some_and(|permit| permit.left_at.is_some())
    }
}

impl Inspection {
    /// Returns the direction, vessel calls, ports and bills, merged from all documents.
    pub fn routing(&self) -> Routing {
        let mut routing = self.visit.reported.as_deref().cloned().unwrap_or_default();
        routing.fill_gaps(&self.manifest.routing());
        if let (Some(inbound), Some(outbound)) = (&routing.inbound, &routing.outbound)
            && !inbound.is_compatible_with(outbound)
            && routing.direction != Some(Direction::RemainingOnBoard)
        {
            routing.direction = Some(Direction::Transhipment);
        }
        routing
    }

    /// Returns the mass in the latest plan or report, in grams.
    pub fn planned_mass_g(&self) -> Option<u64> {
        let mut plans = self
            .individual_declarations()
            .iter()
            .filter(|document| DocumentKind::of(document) == DocumentKind::Plan);
        self.visit.planned_mass_g.or_else(|| plans.next()?.declared_mass_g())
    }

    /// Returns whether the container was physically present at a terminal, gate, lane or examination.
    pub fn was_physically_present(&self) -> bool {
        self.was_handled() || self.usable_scans().next().is_some()
    }

    /// Like `was_physically_present`, but ignores scans, because a scanner may be outside the gate.
    pub fn was_handled(&self) -> bool {
        let moved = self.visit.arrival.is_some() || self.visit.is_in_transit();
        let examined = self.targeting.examination_has_finds().is_some()
            || self.visit.nqr.is_some()
            || !self.visit.air.0.is_empty();
        moved || self.passes.0 > 0 || examined || self.left_unreleased()
    }
}
