//! Encodes and decodes ledger snapshots. The format depends on the active cluster version, so every binary can read
//! snapshots while version 1 is active.

use std::sync::Arc;

use imbl::OrdMap;

use super::Ledger;
use super::exits::Departures;
use super::four_eyes::Origins;
use super::image_review::ReadingRoom;
use super::reports::Reconciliation;
use super::rollout::Rollout;
use super::scans::Registry;
use super::targeting::{Sharing, Targets};
use super::users::Users;
use super::visits::{AgencyHolds, History};
use crate::auth::session::Sessions;
use crate::auth::webhook::Webhooks;
use crate::base::codec::{Canonical, CodecError, Reader};
use crate::base::version::{Rule, Version, unreadable};
use crate::cluster::alarm::Alarms;
use crate::cluster::drill::Drills;
use crate::cluster::job::Jobs;
use crate::screening::retention::Swept;

/// The format tag at cluster version 1 and before bootstrap.
const FIRST: u8 = 6;
/// The format tag from cluster version 2. The cluster version is encoded first, so that a binary that does not support
/// it can fail early. Later versions append their fields at the end.
const VERSIONED: u8 = 7;

impl Canonical for Ledger {
    fn put(&self, out: &mut Vec<u8>) {
        let version = Version::of(self.version).filter(|version| *version > Version::V1);
        match version {
            None => out.push(FIRST),
            Some(version) => {
                out.push(VERSIONED);
                version.put(out);
            }
        }
        self.cluster.put(out);
        if version.is_none() {
            self.version.put(out);
        }
        self.number.put(out);
        self.now.put(out);
        self.log.put(out);
        self.fenced.put(out);
        self.policies.put(out);
        self.policy.put(out);
        self.models.put(out);
        self.activations.put(out);
        self.cases.put(out);
        self.closed.put(out);
        self.personal.put(out);
        self.lanes.put(out);
        self.nodes.put(out);
        self.placements.put(out);
        self.sequences.put(out);
        self.devices.put(out);
        self.answers.put(out);
        self.expiring.put(out);
        self.spent.put(out);
        self.roster.put(out);
        self.former.put(out);
        self.charts.put(out);
        if self.holds(Rule::DeclarationsAreJudged) {
            self.cases.put_declarations(out);
        }
        if self.holds(Rule::AlarmsStand) {
            self.alarms.put(out);
            self.departures.put(out);
        }
        if self.holds(Rule::ReadingsHaveRules) {
            self.retention.put(out);
            self.swept.put(out);
        }
        if self.holds(Rule::AccessIsGranted) {
            self.grants.put(out);
        }
        if self.holds(Rule::PeopleLogIn) {
            self.sessions.put(out);
        }
        if self.holds(Rule::OfficersConfirm) {
            self.cases.put_attention(out);
            self.sealed.put(out);
        }
        if self.holds(Rule::LanesChange) {
            self.switched.put(out);
        }
        if self.holds(Rule::LooksAgain) {
            self.cases.put_second_looks(out);
        }
        if self.holds(Rule::PortsPractise) {
            self.drills.put(out);
        }
        if self.holds(Rule::VersionOnRecord) {
            self.version_active.put(out);
        }
        if self.holds(Rule::AccountsAreBound) {
            self.accounts.put(out);
        }
        if self.holds(Rule::FourEyesAreIndependent) {
            self.origins.put(out);
        }
        if self.holds(Rule::RemovalsAreAuthorized) {
            self.removals.put(out);
        }
        if self.holds(Rule::CopiesSpanZones) {
            self.zones.put(out);
            self.copies.put(out);
        }
        if self.holds(Rule::ContainersAreSelected) {
            self.cases.put_targeting(out);
            self.targets.put(out);
            self.safety_instruction.put(out);
            self.sharing.put(out);
        }
        if self.holds(Rule::PoliciesAreRolledOut) {
            self.cases.put_rollout(out);
            self.rollout.put(out);
        }
        if self.holds(Rule::CheckpointsAreSigned) {
            self.log_keys.put(out);
        }
        if self.holds(Rule::WebhooksAreDelivered) {
            self.webhooks.put(out);
        }
        if self.holds(Rule::VisitsAreTracked) {
            self.cases.put_visits(out);
            self.stops.put(out);
            self.history.put(out);
        }
        if self.holds(Rule::StandbysNeverVote) {
            self.standbys.put(out);
        }
        if self.holds(Rule::ScansAreRecorded) {
            self.cases.put_scans(out);
            self.scans.put(out);
        }
        if self.reconciles() {
            self.cases.put_reports(out);
            self.reconciliation.put(out);
            self.stops.earlier_finds.put(out);
        }
        if self.holds(Rule::RestoresFreeze) {
            self.recovery.put(out);
            if let Some(recovery) = self.recovery().filter(|_| self.holds(Rule::RecoveryCoversScans)) {
                recovery.checks.put(out);
            }
        }
        if self.holds(Rule::ImagesAreReviewed) {
            self.cases.put_image_reviews(out);
            self.room.put(out);
        }
        if self.holds(Rule::AccountsAreLocal) {
            self.users.put(out);
        }
        if self.holds(Rule::ReleasesCoverOneLoad) {
            self.reconciliation.releases.put(out);
        }
        if self.holds(Rule::WorkersRunJobs) {
            self.jobs.put(out);
        }
        if self.holds(Rule::ScannersBelongToLanes) {
            self.scans.put_installations(out);
            self.cases.put_lane_work(out);
        }
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let version = match u8::take(from)? {
            FIRST => None,
            VERSIONED => Some(Version::take(from)?),
            tag => {
                return Err(CodecError::UnknownTag {
                    what: "ledger snapshot version",
                    tag,
                });
            }
        };
        let mut ledger = Self {
            cluster: Canonical::take(from)?,
            version: match version {
                None => Canonical::take(from)?,
                Some(version) => version.number(),
            },
            number: Canonical::take(from)?,
            now: Canonical::take(from)?,
            log: Canonical::take(from)?,
            fenced: Canonical::take(from)?,
            policies: Canonical::take(from)?,
            policy: Canonical::take(from)?,
            models: Canonical::take(from)?,
            activations: Canonical::take(from)?,
            cases: Canonical::take(from)?,
            closed: Canonical::take(from)?,
            personal: Canonical::take(from)?,
            lanes: Canonical::take(from)?,
            nodes: Canonical::take(from)?,
            placements: Canonical::take(from)?,
            sequences: Canonical::take(from)?,
            devices: Canonical::take(from)?,
            answers: mutant!(
                AnswersNotInSnapshot,
                super::idempotency::ResponseCache::take(from).map(|_| Default::default())?,
                Canonical::take(from)?,
            ),
            expiring: Canonical::take(from)?,
            spent: Canonical::take(from)?,
            roster: Canonical::take(from)?,
            former: Canonical::take(from)?,
            charts: Canonical::take(from)?,
            version_active: None,
            alarms: Alarms::default(),
            departures: Departures::default(),
            retention: None,
            swept: Swept::default(),
            grants: OrdMap::new(),
            sessions: Sessions::default(),
            sealed: OrdMap::new(),
            switched: OrdMap::new(),
            drills: Drills::default(),
            accounts: OrdMap::new(),
            origins: Origins::default(),
            users: Users::default(),
            removals: OrdMap::new(),
            zones: OrdMap::new(),
            standbys: OrdMap::new(),
            copies: None,
            targets: Targets::default(),
            safety_instruction: String::new(),
            sharing: Sharing::default(),
            rollout: Rollout::default(),
            log_keys: imbl::Vector::new(),
            jobs: Jobs::default(),
            webhooks: Webhooks::default(),
            stops: AgencyHolds::default(),
            history: History::default(),
            scans: Registry::default(),
            reconciliation: Reconciliation::default(),
            recovery: None,
            room: ReadingRoom::default(),
            untold: imbl::OrdSet::new(),
        };
        if version.is_some() != (ledger.version > Version::V1.number()) {
            let why = format!("a snapshot of version {} does not have this format", ledger.version);
            return Err(unreadable(why));
        }
        if ledger.holds(Rule::DeclarationsAreJudged) {
            ledger.cases.take_declarations(from)?;
        }
        if ledger.holds(Rule::AlarmsStand) {
            ledger.alarms = Canonical::take(from)?;
            ledger.departures = Canonical::take(from)?;
        }
        if ledger.holds(Rule::ReadingsHaveRules) {
            ledger.retention = Canonical::take(from)?;
            ledger.swept = Canonical::take(from)?;
        }
        if ledger.holds(Rule::AccessIsGranted) {
            ledger.grants = Canonical::take(from)?;
        }
        if ledger.holds(Rule::PeopleLogIn) {
            ledger.sessions = Canonical::take(from)?;
        }
        if ledger.holds(Rule::OfficersConfirm) {
            ledger.cases.take_attention(from)?;
            ledger.sealed = Canonical::take(from)?;
        }
        if ledger.holds(Rule::LanesChange) {
            ledger.switched = Canonical::take(from)?;
        }
        if ledger.holds(Rule::LooksAgain) {
            ledger.cases.take_second_looks(from)?;
        }
        if ledger.holds(Rule::PortsPractise) {
            ledger.drills = Canonical::take(from)?;
        }
        if ledger.holds(Rule::VersionOnRecord) {
            ledger.version_active = Canonical::take(from)?;
        }
        if ledger.holds(Rule::AccountsAreBound) {
            ledger.accounts = Canonical::take(from)?;
        }
        if ledger.holds(Rule::FourEyesAreIndependent) {
            ledger.origins = Canonical::take(from)?;
        }
        if ledger.holds(Rule::RemovalsAreAuthorized) {
            ledger.removals = Canonical::take(from)?;
        }
        if ledger.holds(Rule::CopiesSpanZones) {
            ledger.zones = Canonical::take(from)?;
            ledger.copies = Canonical::take(from)?;
        }
        if ledger.holds(Rule::ContainersAreSelected) {
            ledger.cases.take_targeting(from)?;
            ledger.targets = Canonical::take(from)?;
            ledger.safety_instruction = Canonical::take(from)?;
            ledger.sharing = Canonical::take(from)?;
        }
        if ledger.holds(Rule::PoliciesAreRolledOut) {
            ledger.cases.take_rollout(from)?;
            ledger.rollout = Canonical::take(from)?;
        }
        if ledger.holds(Rule::CheckpointsAreSigned) {
            ledger.log_keys = Canonical::take(from)?;
        }
        if ledger.holds(Rule::WebhooksAreDelivered) {
            ledger.webhooks = Canonical::take(from)?;
        }
        if ledger.holds(Rule::VisitsAreTracked) {
            ledger.cases.take_visits(from)?;
            ledger.stops = Canonical::take(from)?;
            ledger.history = Canonical::take(from)?;
        }
        if ledger.holds(Rule::StandbysNeverVote) {
            ledger.standbys = Canonical::take(from)?;
        }
        if ledger.holds(Rule::ScansAreRecorded) {
            ledger.cases.take_scans(from)?;
            ledger.scans = Canonical::take(from)?;
        }
        if ledger.reconciles() {
            ledger.cases.take_reports(from)?;
            ledger.reconciliation = Canonical::take(from)?;
            ledger.stops.earlier_finds = Canonical::take(from)?;
        }
        if ledger.holds(Rule::RestoresFreeze) {
            ledger.recovery = Canonical::take(from)?;
            if ledger.holds(Rule::RecoveryCoversScans)
                && let Some(recovery) = &mut ledger.recovery
            {
                Arc::make_mut(recovery).checks = Canonical::take(from)?;
            }
        }
        if ledger.holds(Rule::ImagesAreReviewed) {
            ledger.cases.take_image_reviews(from)?;
            ledger.room = Canonical::take(from)?;
            ledger.room.reindex();
        }
        if ledger.holds(Rule::AccountsAreLocal) {
            ledger.users = Canonical::take(from)?;
        }
        if ledger.holds(Rule::ReleasesCoverOneLoad) {
            ledger.reconciliation.releases = Canonical::take(from)?;
        }
        if ledger.holds(Rule::WorkersRunJobs) {
            ledger.jobs = Canonical::take(from)?;
        }
        if ledger.holds(Rule::ScannersBelongToLanes) {
            ledger.scans.take_installations(from)?;
            ledger.cases.take_lane_work(from)?;
        }
        ledger.stops.index_stems();
        ledger.restore_pinned_responses();
        Ok(ledger)
    }
}
