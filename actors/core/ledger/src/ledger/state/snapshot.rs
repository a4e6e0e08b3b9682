//! Encodes and decodes ledger snapshots. The format depends on the active cluster version, not on the binary. For
//! example, while version 1 is active, even the first release can read the snapshots.
//!
//! Each `Rule` is a feature gate that is active from some cluster version. A feature's state is encoded only if its
//! gate is active. `put_parts` (encode) and `take` (decode) must handle the sections in the same order.

use std::collections::BTreeMap;
use std::sync::Arc;

use portcullis_domain::codec::{Canonical, CodecError, Reader};
use portcullis_domain::version::{Rule, Version, version_decode_error};

use super::Ledger;

/// The format tag at cluster version 1 and before bootstrap.
const FORMAT_V1: u8 = 6;
/// The format tag from cluster version 2. The cluster version is encoded first, so that a binary that does not support
/// it can fail early. Later versions append their fields at the end.
const FORMAT_VERSIONED: u8 = 7;

/// A snapshot's output, which records the part of the ledger that each byte belongs to.
struct PartWriter<'a> {
    bytes: &'a mut Vec<u8>,
    starts: Vec<(&'static str, usize)>,
}

impl PartWriter<'_> {
    fn part(&mut self, name: &'static str) -> &mut Vec<u8> {
        self.starts.push((name, self.bytes.len()));
        self.bytes
    }
}

impl Ledger {
    /// Returns the number of items in each part that depends on the traffic, in O(1).
    pub fn memory_parts(&self) -> Vec<(&'static str, usize)> {
        vec![
            ("bills", self.reconciliation.bills.entry_count()),
            ("ended_visits", self.history.record_count()),
            ("open_visits", self.cases.len()),
            ("request_ids", self.responses.tombstones.len()),
            ("responses", self.responses.cache.len()),
            ("scans", self.scans.slot_count()),
            ("shipment_loads", self.reconciliation.shipment_loads.entry_count()),
        ]
    }

    /// Returns the snapshot's bytes by part, sorted by name. Costs as much as encoding the ledger.
    pub fn snapshot_sizes(&self) -> Vec<(&'static str, usize)> {
        let mut out = PartWriter {
            bytes: &mut Vec::new(),
            starts: Vec::new(),
        };
        self.put_parts(&mut out);
        let (mut sizes, mut end) = (BTreeMap::new(), out.bytes.len());
        for (name, start) in out.starts.into_iter().rev() {
            *sizes.entry(name).or_default() += end - start;
            end = start;
        }
        Vec::from_iter(sizes)
    }

    fn put_parts(&self, out: &mut PartWriter<'_>) {
        let version = Version::from_number(self.version).filter(|version| *version > Version::V1);
        match version {
            None => out.part("other").push(FORMAT_V1),
            Some(version) => {
                out.part("other").push(FORMAT_VERSIONED);
                version.put(out.part("other"));
            }
        }
        self.cluster.put(out.part("other"));
        if version.is_none() {
            self.version.put(out.part("other"));
        }
        self.command_no.put(out.part("other"));
        self.now.put(out.part("other"));
        self.log.put(out.part("other"));
        self.fenced_command_count.put(out.part("other"));
        self.policies.by_digest.put(out.part("policies"));
        self.policies.active.put(out.part("policies"));
        self.policies.models.put(out.part("policies"));
        self.policies.activations.put(out.part("policies"));
        self.cases.put(out.part("open_visits"));
        self.closed_count.put(out.part("other"));
        self.legacy_parties.put(out.part("open_visits"));
        self.lanes.by_id.put(out.part("other"));
        self.membership.nodes.put(out.part("other"));
        self.membership.placements.put(out.part("other"));
        self.sequences.put(out.part("actor_outcomes"));
        self.lanes.device_marks.put(out.part("other"));
        self.responses.cache.put(out.part("responses"));
        self.responses.expiry_queue.put(out.part("responses"));
        self.responses.tombstones.put(out.part("request_ids"));
        self.membership.roster.put(out.part("other"));
        self.former_cluster.put(out.part("other"));
        self.drift_charts.put(out.part("other"));
        if self.is_rule_active(Rule::DeclarationsAreJudged) {
            self.cases.put_declarations(out.part("open_visits"));
        }
        if self.is_rule_active(Rule::AlarmsStand) {
            self.alarms.put(out.part("alarms"));
            self.departures.put(out.part("ended_visits"));
        }
        if self.is_rule_active(Rule::ReadingsHaveRules) {
            self.reading_storage.retention.put(out.part("other"));
            self.reading_storage.deletion_cursors.put(out.part("other"));
        }
        if self.is_rule_active(Rule::AccessIsGranted) {
            self.identities.grants.put(out.part("other"));
        }
        if self.is_rule_active(Rule::PeopleLogIn) {
            self.sessions.put(out.part("other"));
        }
        if self.is_rule_active(Rule::OfficersConfirm) {
            self.cases.put_ruling_states(out.part("open_visits"));
            self.sealed_rulings.put(out.part("open_visits"));
        }
        if self.is_rule_active(Rule::LanesChange) {
            self.lanes.switch_entries.put(out.part("other"));
        }
        if self.is_rule_active(Rule::LooksAgain) {
            self.cases.put_rescans(out.part("open_visits"));
        }
        if self.is_rule_active(Rule::PortsPractise) {
            self.drills.put(out.part("other"));
        }
        if self.is_rule_active(Rule::VersionOnRecord) {
            self.version_activation.put(out.part("other"));
        }
        if self.is_rule_active(Rule::AccountsAreBound) {
            self.identities.accounts.put(out.part("other"));
        }
        if self.is_rule_active(Rule::FourEyesAreIndependent) {
            self.origins.put(out.part("other"));
        }
        if self.is_rule_active(Rule::RemovalsAreAuthorized) {
            self.authorized_removals.put(out.part("open_visits"));
        }
        if self.is_rule_active(Rule::CopiesSpanZones) {
            self.membership.zones.put(out.part("other"));
            self.reading_storage.replication_factor.put(out.part("other"));
        }
        if self.is_rule_active(Rule::ContainersAreSelected) {
            self.cases.put_targeting(out.part("open_visits"));
            self.targeting.put(out.part("targeting"));
            self.safety_instruction.put(out.part("other"));
            self.sharing.put(out.part("targeting"));
        }
        if self.is_rule_active(Rule::PoliciesAreRolledOut) {
            self.cases.put_rollout(out.part("open_visits"));
            self.rollout.put(out.part("policies"));
        }
        if self.is_rule_active(Rule::CheckpointsAreSigned) {
            self.log_keys.put(out.part("other"));
        }
        if self.is_rule_active(Rule::WebhooksAreDelivered) {
            self.webhooks.put(out.part("other"));
        }
        if self.is_rule_active(Rule::VisitsAreTracked) {
            self.cases.put_visits(out.part("open_visits"));
            self.agency_holds.put(out.part("holds"));
            self.history.put(out.part("ended_visits"));
        }
        if self.is_rule_active(Rule::StandbysNeverVote) {
            self.membership.standbys.put(out.part("other"));
        }
        if self.is_rule_active(Rule::ScansAreRecorded) {
            self.cases.put_scans(out.part("open_visits"));
            self.scans.put(out.part("scans"));
        }
        if self.is_rule_active(Rule::ReportsAreReconciled) {
            self.cases.put_reports(out.part("open_visits"));
            self.reconciliation.put(out.part("reports"));
            self.agency_holds.earlier_finds.put(out.part("holds"));
        }
        if self.is_rule_active(Rule::RestoresFreeze) {
            self.recovery.put(out.part("other"));
            if let Some(recovery) = self
                .recovery()
                .filter(|_| self.is_rule_active(Rule::RecoveryCoversScans))
            {
                recovery.checks.put(out.part("other"));
            }
        }
        if self.is_rule_active(Rule::ImagesAreReviewed) {
            self.cases.put_image_reviews(out.part("open_visits"));
            self.image_reviews.put(out.part("image_reviews"));
        }
        if self.is_rule_active(Rule::AccountsAreLocal) {
            self.users.put(out.part("other"));
        }
        if self.is_rule_active(Rule::ReleasesCoverOneLoad) {
            self.reconciliation.releases.put(out.part("open_visits"));
        }
        if self.is_rule_active(Rule::WorkersRunJobs) {
            self.jobs.put(out.part("other"));
        }
        if self.is_rule_active(Rule::ScannersBelongToLanes) {
            self.scans.put_installations(out.part("scans"));
            self.cases.put_lane_work(out.part("open_visits"));
        }
        if self.is_rule_active(Rule::ReleasesListChecks) {
            self.missed_checks.put(out.part("other"));
        }
        if self.is_rule_active(Rule::PassesFollowVehicles) {
            self.scans.traffic.put_vehicles(out.part("scans"));
        }
        if self.is_rule_active(Rule::CopiesSurviveCropping) {
            self.scans.put_sketches(out.part("scans"));
        }
        if self.is_rule_active(Rule::ScansAreWaived) {
            self.scan_waivers.put(out.part("targeting"));
        }
        if self.is_rule_active(Rule::ColumnsAreRemembered) {
            self.column_choices.put(out.part("other"));
        }
        if self.is_rule_active(Rule::ListsOrderScans) {
            self.scan_orders.put(out.part("targeting"));
            self.undeclared_exits.put(out.part("ended_visits"));
        }
        if self.is_rule_active(Rule::UrgentAlarmsAreMailed) {
            self.mail.put(out.part("other"));
        }
        if self.is_rule_active(Rule::InstallationIsStored) {
            self.installation.put(out.part("other"));
        }
        if self.is_rule_active(Rule::OfficesHaveNames) {
            self.office_name.put(out.part("other"));
        }
        if self.is_rule_active(Rule::BillsSpanContainers) {
            self.reconciliation.bills.put(out.part("bills"));
            self.reconciliation.shipment_loads.put(out.part("shipment_loads"));
        }
        if self.is_rule_active(Rule::HistoryIsCompressed) {
            self.history.dictionaries.put(out.part("ended_visits"));
        }
        if self.is_rule_active(Rule::PortalsProveSensitivity) {
            self.scans.backgrounds.put(out.part("scans"));
        }
        if self.aligns_records() {
            self.scans.traffic.put_alignments(out.part("scans"));
        }
        if self.is_rule_active(Rule::GoodsAreDue) {
            self.manifest_setting.put(out.part("other"));
        }
        if self.is_rule_active(Rule::ReleasesHaveWayOut) {
            self.reconciliation.last_standing_permit_change.put(out.part("other"));
        }
        if self.is_rule_active(Rule::ExitsAreRetracted) {
            self.departures.retractable.put(out.part("ended_visits"));
        }
        if self.is_rule_active(Rule::WaiversCoverOneDevice) {
            self.scan_waivers.interruptions.put(out.part("targeting"));
        }
        if self.is_rule_active(Rule::DevicesAreDue) {
            self.device_duties.put(out.part("other"));
        }
        if self.is_rule_active(Rule::LanesArePlanned) {
            self.planning.put(out.part("other"));
        }
    }
}

impl Canonical for Ledger {
    fn put(&self, bytes: &mut Vec<u8>) {
        self.put_parts(&mut PartWriter {
            bytes,
            starts: Vec::new(),
        });
    }

    fn take(reader: &mut Reader<'_>) -> Result<Self, CodecError> {
        let version = match u8::take(reader)? {
            FORMAT_V1 => None,
            FORMAT_VERSIONED => Some(Version::take(reader)?),
            tag => {
                return Err(CodecError::UnknownTag {
                    what: "ledger snapshot version",
                    tag,
                });
            }
        };
        let mut ledger = Self::new();
        ledger.cluster = Canonical::take(reader)?;
        ledger.version = match version {
            None => Canonical::take(reader)?,
            Some(version) => version.number(),
        };
        ledger.command_no = Canonical::take(reader)?;
        ledger.now = Canonical::take(reader)?;
        ledger.log = Canonical::take(reader)?;
        ledger.fenced_command_count = Canonical::take(reader)?;
        ledger.policies.by_digest = Canonical::take(reader)?;
        ledger.policies.active = Canonical::take(reader)?;
        ledger.policies.models = Canonical::take(reader)?;
        ledger.policies.activations = Canonical::take(reader)?;
        ledger.cases = Canonical::take(reader)?;
        ledger.closed_count = Canonical::take(reader)?;
        ledger.legacy_parties = Canonical::take(reader)?;
        ledger.lanes.by_id = Canonical::take(reader)?;
        ledger.membership.nodes = Canonical::take(reader)?;
        ledger.membership.placements = Canonical::take(reader)?;
        ledger.sequences = Canonical::take(reader)?;
        ledger.lanes.device_marks = Canonical::take(reader)?;
        // `mutant!` injects a deliberate bug for mutation tests. Production builds evaluate only its last argument.
        ledger.responses.cache = mutant!(
            AnswersNotInSnapshot,
            super::responses::ResponseCache::take(reader).map(|_| Default::default())?,
            Canonical::take(reader)?,
        );
        ledger.responses.expiry_queue = Canonical::take(reader)?;
        ledger.responses.tombstones = Canonical::take(reader)?;
        ledger.membership.roster = Canonical::take(reader)?;
        ledger.former_cluster = Canonical::take(reader)?;
        ledger.drift_charts = Canonical::take(reader)?;
        if version.is_some() != (ledger.version > Version::V1.number()) {
            let detail = format!("a snapshot of version {} does not have this format", ledger.version);
            return Err(version_decode_error(detail));
        }
        if ledger.is_rule_active(Rule::DeclarationsAreJudged) {
            ledger.cases.take_declarations(reader)?;
        }
        if ledger.is_rule_active(Rule::AlarmsStand) {
            ledger.alarms = Canonical::take(reader)?;
            ledger.departures = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ReadingsHaveRules) {
            ledger.reading_storage.retention = Canonical::take(reader)?;
            ledger.reading_storage.deletion_cursors = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::AccessIsGranted) {
            ledger.identities.grants = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::PeopleLogIn) {
            ledger.sessions = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::OfficersConfirm) {
            ledger.cases.take_ruling_states(reader)?;
            ledger.sealed_rulings = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::LanesChange) {
            ledger.lanes.switch_entries = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::LooksAgain) {
            ledger.cases.take_rescans(reader)?;
        }
        if ledger.is_rule_active(Rule::PortsPractise) {
            ledger.drills = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::VersionOnRecord) {
            ledger.version_activation = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::AccountsAreBound) {
            ledger.identities.accounts = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::FourEyesAreIndependent) {
            ledger.origins = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::RemovalsAreAuthorized) {
            ledger.authorized_removals = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::CopiesSpanZones) {
            ledger.membership.zones = Canonical::take(reader)?;
            ledger.reading_storage.replication_factor = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ContainersAreSelected) {
            ledger.cases.take_targeting(reader)?;
            ledger.targeting = Canonical::take(reader)?;
            ledger.safety_instruction = Canonical::take(reader)?;
            ledger.sharing = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::PoliciesAreRolledOut) {
            ledger.cases.take_rollout(reader)?;
            ledger.rollout = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::CheckpointsAreSigned) {
            ledger.log_keys = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::WebhooksAreDelivered) {
            ledger.webhooks = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::VisitsAreTracked) {
            ledger.cases.take_visits(reader)?;
            ledger.agency_holds = Canonical::take(reader)?;
            ledger.history = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::StandbysNeverVote) {
            ledger.membership.standbys = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ScansAreRecorded) {
            ledger.cases.take_scans(reader)?;
            ledger.scans = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ReportsAreReconciled) {
            ledger.cases.take_reports(reader)?;
            ledger.reconciliation = Canonical::take(reader)?;
            ledger.agency_holds.earlier_finds = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::RestoresFreeze) {
            ledger.recovery = Canonical::take(reader)?;
            if ledger.is_rule_active(Rule::RecoveryCoversScans)
                && let Some(recovery) = &mut ledger.recovery
            {
                Arc::make_mut(recovery).checks = Canonical::take(reader)?;
            }
        }
        if ledger.is_rule_active(Rule::ImagesAreReviewed) {
            ledger.cases.take_image_reviews(reader)?;
            ledger.image_reviews = Canonical::take(reader)?;
            ledger.image_reviews.reindex();
        }
        if ledger.is_rule_active(Rule::AccountsAreLocal) {
            ledger.users = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ReleasesCoverOneLoad) {
            ledger.reconciliation.releases = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::WorkersRunJobs) {
            ledger.jobs = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ScannersBelongToLanes) {
            ledger.scans.take_installations(reader)?;
            ledger.cases.take_lane_work(reader)?;
        }
        if ledger.is_rule_active(Rule::ReleasesListChecks) {
            ledger.missed_checks = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::PassesFollowVehicles) {
            ledger.scans.traffic.take_vehicles(reader)?;
        }
        if ledger.is_rule_active(Rule::CopiesSurviveCropping) {
            ledger.scans.take_sketches(reader)?;
        }
        if ledger.is_rule_active(Rule::ScansAreWaived) {
            ledger.scan_waivers = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ColumnsAreRemembered) {
            ledger.column_choices = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ListsOrderScans) {
            ledger.scan_orders = Canonical::take(reader)?;
            ledger.undeclared_exits = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::UrgentAlarmsAreMailed) {
            ledger.mail = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::InstallationIsStored) {
            ledger.installation = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::OfficesHaveNames) {
            ledger.office_name = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::BillsSpanContainers) {
            ledger.reconciliation.bills = Canonical::take(reader)?;
            ledger.reconciliation.bills.rebuild_visit_index();
            ledger.reconciliation.shipment_loads = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::HistoryIsCompressed) {
            ledger.history.dictionaries = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::PortalsProveSensitivity) {
            ledger.scans.backgrounds = Canonical::take(reader)?;
        }
        if ledger.aligns_records() {
            ledger.scans.traffic.take_alignments(reader)?;
        }
        if ledger.is_rule_active(Rule::GoodsAreDue) {
            ledger.manifest_setting = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ReleasesHaveWayOut) {
            ledger.reconciliation.last_standing_permit_change = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::ExitsAreRetracted) {
            ledger.departures.retractable = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::WaiversCoverOneDevice) {
            ledger.scan_waivers.interruptions = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::DevicesAreDue) {
            ledger.device_duties = Canonical::take(reader)?;
        }
        if ledger.is_rule_active(Rule::LanesArePlanned) {
            ledger.planning = Canonical::take(reader)?;
        }
        ledger.agency_holds.rebuild_bill_index();
        ledger.restore_pinned_responses();
        Ok(ledger)
    }
}
