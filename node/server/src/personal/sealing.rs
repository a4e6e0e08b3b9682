//! Seals commands before they are proposed: replaces party names and reasons with commitments (salted hashes), and
//! stores their texts separately.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use portcullis_consensus::Consistency;
use portcullis_domain::command::{
    DocumentCommand, ExternalBody, ExternalCommand, ReportCommand, Revision, VisitCommand,
};
use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::{Inspection, Ruling};
use portcullis_domain::manifest::{Party, PartyDetails, Personal};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::packed::PackedManifest;
use portcullis_domain::version::Rule;
use portcullis_domain::visit::Collector;
use portcullis_personal::{Kind, Record};
use portcullis_proto::v1::WriteWarning;
use portcullis_wire::status;
use tokio::time::{Instant, timeout_at};
use tonic::Status;

use super::commitments::KnownParties;
use super::parties::redact_names;
use super::reasons::seal_reason;
use super::{PersonalData, no_quorum, not_stored, read_error_to_write_error};
use crate::closed;

/// The result of sealing a batch of commands.
#[must_use]
pub(crate) struct SealedBatch<'a> {
    personal: &'a PersonalData,
    /// The records stored for the commands.
    pinned: Vec<Digest>,
    /// The containers registered in `InFlightParties`. Released on drop.
    containers: Vec<EquipmentId>,
    /// The sealing error, and the indices of the commands that needed sealing.
    failure: Option<(Status, Vec<usize>)>,
    /// By a command's index, the warning that its text was withheld or is not stored yet.
    warnings: BTreeMap<usize, Option<WriteWarning>>,
}

impl SealedBatch<'_> {
    /// Returns the error for the command at `index`, if it must not be proposed.
    pub(crate) fn refusal(&self, index: usize) -> Option<Status> {
        let (status, affected) = self.failure.as_ref()?;
        affected.binary_search(&index).is_ok().then(|| status.clone())
    }

    /// Returns the warning for the command at `index`, if its text was withheld or is not stored yet.
    pub(crate) fn warning(&self, index: usize) -> Option<WriteWarning> {
        self.warnings.get(&index).copied().flatten()
    }

    /// Unpins the records so that unreferenced ones can be deleted. Call this once every command was applied or
    /// refused.
    pub(crate) fn unpin(self) {
        for id in &self.pinned {
            self.personal
                .0
                .pins
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .remove(id);
        }
    }
}

impl Drop for SealedBatch<'_> {
    fn drop(&mut self) {
        if !self.containers.is_empty() {
            self.personal.0.requests_with_parties.fetch_sub(1, Ordering::Relaxed);
            let mut in_flight = self.personal.0.in_flight.lock().unwrap_or_else(PoisonError::into_inner);
            self.containers
                .iter()
                .for_each(|equipment| in_flight.release(equipment));
        }
    }
}

/// Identifies the inspection that a command applies to.
pub(crate) enum InspectionRef<'a> {
    Number(InspectionNo),
    Container(&'a EquipmentId),
}

/// The part of a command that can hold a name.
enum SensitivePart<'a> {
    Parties {
        equipment: &'a EquipmentId,
        manifest: &'a mut PackedManifest,
        /// Whether this is an amendment, which never counts as a duplicate declaration.
        is_amendment: bool,
        /// The visit's parties, if the command refers to a visit that has ended.
        past_parties: Vec<Party>,
    },
    /// The haulier, driver and vehicle that pick up the container.
    Collector(&'a mut Collector),
    Reason(InspectionRef<'a>, &'a mut String),
}

fn sensitive_parts(body: &mut ExternalBody, past_parties: Vec<Party>) -> [Option<SensitivePart<'_>>; 2] {
    let ExternalBody::Document(DocumentCommand::Report(command)) = body else {
        return [single_sensitive_part(body, past_parties), None];
    };
    let ReportCommand {
        equipment,
        report,
        collector,
        ..
    } = &mut **command;
    let (manifest, is_amendment) = (&mut report.content, false);
    [
        (!manifest.parties.is_empty()).then_some(SensitivePart::Parties {
            equipment,
            manifest,
            is_amendment,
            past_parties,
        }),
        (!collector.parties.is_empty()).then_some(SensitivePart::Collector(collector)),
    ]
}

fn single_sensitive_part(body: &mut ExternalBody, past_parties: Vec<Party>) -> Option<SensitivePart<'_>> {
    let is_amendment = match &*body {
        ExternalBody::Document(DocumentCommand::Declare { revision, .. }) => *revision != Revision::Original,
        other => matches!(other, ExternalBody::Amend { .. }),
    };
    let (equipment, manifest) = match body {
        ExternalBody::Announce(announcement)
        | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => {
            (&announcement.equipment, &mut announcement.manifest)
        }
        ExternalBody::Amend {
            equipment, declaration, ..
        } => (&*equipment, declaration.as_mut()?),
        ExternalBody::Withdraw { equipment, reason } => {
            return Some(SensitivePart::Reason(InspectionRef::Container(equipment), reason));
        }
        ExternalBody::Adjudicate { inspection, reason, .. }
        | ExternalBody::Decide { inspection, reason, .. }
        | ExternalBody::AuthorizeRemoval { inspection, reason }
        | ExternalBody::Visit(
            VisitCommand::PermitMove { inspection, reason, .. }
            | VisitCommand::CancelPermit { inspection, reason }
            | VisitCommand::RetractExit { inspection, reason }
            | VisitCommand::Close { inspection, reason },
        ) => {
            return Some(SensitivePart::Reason(InspectionRef::Number(*inspection), reason));
        }
        ExternalBody::Visit(VisitCommand::RecordExit { collector, .. })
        | ExternalBody::Document(DocumentCommand::GateOut { collector, .. }) => {
            return (!collector.parties.is_empty()).then_some(SensitivePart::Collector(collector));
        }
        _ => return None,
    };
    (!manifest.parties.is_empty()).then_some(SensitivePart::Parties {
        equipment,
        manifest,
        is_amendment,
        past_parties,
    })
}

/// The inspection and the reason of a command that stops a container.
pub(super) fn stop_reason_mut(body: &mut ExternalBody) -> Option<(InspectionNo, &mut String)> {
    match body {
        ExternalBody::Adjudicate {
            inspection,
            ruling,
            reason,
        }
        | ExternalBody::Decide {
            inspection,
            ruling,
            reason,
            ..
        } => (*ruling != Ruling::Release).then_some((*inspection, reason)),
        ExternalBody::Visit(VisitCommand::CancelPermit { inspection, reason }) => Some((*inspection, reason)),
        _ => None,
    }
}

/// The container whose parties or collector a command names.
fn container_of(body: &ExternalBody) -> Option<&EquipmentId> {
    match body {
        ExternalBody::Announce(announcement)
        | ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) => Some(&announcement.equipment),
        ExternalBody::Amend { equipment, .. }
        | ExternalBody::Visit(VisitCommand::RecordExit { equipment, .. })
        | ExternalBody::Document(DocumentCommand::GateOut { equipment, .. }) => Some(equipment),
        ExternalBody::Document(DocumentCommand::Report(report)) => Some(&report.equipment),
        _ => None,
    }
}

fn is_exit(body: &ExternalBody) -> bool {
    match body {
        ExternalBody::Document(command) => command.is_exit(),
        other => matches!(other, ExternalBody::Visit(VisitCommand::RecordExit { .. })),
    }
}

/// Builds the record for an unsealed party. Its id equals the ledger's commitment.
fn unsealed_record(party: &Party) -> Option<Arc<Record>> {
    match &party.identity {
        Personal::Open { salt, value } => Some(Arc::new(Record::new(Kind::Party(party.role), *salt, value.as_bytes()))),
        Personal::Sealed(_) => None,
    }
}

impl PersonalData {
    /// Replaces parties and reasons with commitments, and stores their records on a quorum. All external commands pass
    /// through this method.
    pub(crate) async fn seal(&self, commands: &mut [&mut ExternalCommand], time_limit: Duration) -> SealedBatch<'_> {
        let deadline = Instant::now() + time_limit;
        let mut sealed = self.seal_names(commands, deadline).await;
        if (self.0.consensus).with_ledger(|ledger| ledger.is_rule_active(Rule::ReasonsAreErasable)) {
            self.seal_reasons(commands, &mut sealed, deadline).await;
        }
        sealed
    }

    /// Never fails: if the store does, the reasons wait like the note of a hold.
    async fn seal_reasons(
        &self,
        commands: &mut [&mut ExternalCommand],
        sealed: &mut SealedBatch<'_>,
        deadline: Instant,
    ) {
        let (mut indices, mut notes) = (Vec::new(), Vec::new());
        for (index, command) in commands.iter_mut().enumerate() {
            let reason = command
                .body
                .erasable_reason_mut()
                .filter(|_| sealed.refusal(index).is_none());
            if let Some(note) = reason.and_then(seal_reason) {
                sealed.pinned.push(note.id());
                indices.push(index);
                notes.push(note);
            }
        }
        if notes.is_empty() {
            return;
        }
        let remaining = deadline.saturating_duration_since(Instant::now());
        let warning = Box::pin(self.store_or_defer(notes, remaining)).await;
        sealed
            .warnings
            .extend(indices.into_iter().map(|index| (index, warning)));
    }

    /// Seals parties in one round trip, and redacts their names from reasons. Goods descriptions are read, and
    /// collectors screened, first.
    async fn seal_names(&self, commands: &mut [&mut ExternalCommand], deadline: Instant) -> SealedBatch<'_> {
        self.read_goods_text(commands);
        for command in commands.iter_mut() {
            crate::vague_goods::add_findings(&self.0.vague_goods, &mut command.body);
        }
        self.0.consensus.with_ledger(|ledger| {
            for command in commands.iter_mut() {
                ledger.discard_impossible_mass(&mut command.body);
            }
        });
        let mut stop_warnings = BTreeMap::new();
        for (index, command) in commands.iter_mut().enumerate() {
            if let Some((no, reason)) = stop_reason_mut(&mut command.body)
                && let Some(case) = self.0.consensus.with_ledger(|ledger| ledger.inspection(no).cloned())
            {
                let remaining = deadline.saturating_duration_since(Instant::now());
                stop_warnings.insert(index, self.redact_or_withhold(&case, vec![reason], remaining).await);
            }
        }
        let commands_to_seal = commands
            .iter_mut()
            .enumerate()
            .filter(|(index, _)| !stop_warnings.contains_key(index));
        let indexed_parts = commands_to_seal.flat_map(|(index, command)| {
            let past_parties = self
                .0
                .consensus
                .with_ledger(|ledger| ledger.parties_of_ended_visit(&command.body));
            sensitive_parts(&mut command.body, past_parties)
                .into_iter()
                .flatten()
                .map(move |part| (index, part))
        });
        let (affected, parts): (Vec<usize>, Vec<SensitivePart<'_>>) = indexed_parts.unzip();
        let mut sealed = SealedBatch {
            personal: self,
            pinned: Vec::new(),
            containers: Vec::new(),
            failure: None,
            warnings: stop_warnings,
        };
        if parts.is_empty() {
            return sealed;
        }
        let result = timeout_at(deadline, Box::pin(self.seal_parts(parts, &mut sealed))).await;
        let result = result.unwrap_or_else(|_| Err(no_quorum("the personal data was not stored in time")));
        if let Err(status) = result {
            let containers = Vec::from_iter(
                affected
                    .iter()
                    .map(|index| &commands[*index].body)
                    .filter_map(|body| Some((container_of(body)?.clone(), is_exit(body)))),
            );
            Box::pin(self.report_refused_items(&containers, &status)).await;
            sealed.failure = Some((status, affected));
        }
        sealed
    }

    /// Reads descriptions against a view of the ledger, so that long texts do not block the state machine.
    fn read_goods_text(&self, commands: &mut [&mut ExternalCommand]) {
        let view = std::cell::LazyCell::new(|| self.0.consensus.view());
        for command in commands {
            if command.body.has_goods_text_to_read() {
                view.ledger.read_goods_text(&mut command.body, rand::random);
            }
        }
    }

    async fn seal_parts(&self, parts: Vec<SensitivePart<'_>>, sealed: &mut SealedBatch<'_>) -> Result<(), Status> {
        if parts.iter().any(|part| !matches!(part, SensitivePart::Reason(..))) {
            self.check_founded().await?;
            // A lagging node would miss the commitments of a container that was just announced.
            self.catch_up_with_leader().await?;
        }
        let mut records = Vec::new();
        // The parties of each container, including those from earlier commands in this batch.
        let mut known: BTreeMap<&EquipmentId, KnownParties> = BTreeMap::new();
        for part in parts {
            match part {
                SensitivePart::Parties {
                    manifest,
                    is_amendment,
                    past_parties,
                    ..
                } if !past_parties.is_empty() => {
                    let (parties, _) = self
                        .resolve_names(&past_parties, &[])
                        .await
                        .map_err(read_error_to_write_error)?;
                    let mut known = KnownParties {
                        parties,
                        ..KnownParties::default()
                    };
                    known.seal(manifest, is_amendment, &mut Vec::new(), &mut records);
                }
                SensitivePart::Parties {
                    equipment,
                    manifest,
                    is_amendment,
                    ..
                } => {
                    let is_first_in_batch = !known.contains_key(equipment);
                    if is_first_in_batch {
                        known.insert(equipment, self.reusable_parties(equipment, &mut records).await?);
                    }
                    let mut in_flight = self.0.in_flight.lock().unwrap_or_else(PoisonError::into_inner);
                    if is_first_in_batch {
                        if sealed.containers.is_empty() {
                            self.0.requests_with_parties.fetch_add(1, Ordering::Relaxed);
                        }
                        in_flight.acquire(equipment);
                        sealed.containers.push(equipment.clone());
                    }
                    let known = known.entry(equipment).or_default();
                    known.seal(manifest, is_amendment, in_flight.records(equipment), &mut records);
                }
                SensitivePart::Collector(collector) => self.seal_collector(collector, &mut records).await?,
                SensitivePart::Reason(target, reason) => {
                    let mut parties = match &target {
                        InspectionRef::Container(equipment) => known
                            .get(*equipment)
                            .map(|entry| entry.parties.clone())
                            .unwrap_or_default(),
                        InspectionRef::Number(_) => Vec::new(),
                    };
                    if let Some(case) = self.find_inspection(&target).await? {
                        parties.extend(self.names_to_redact(&case).await?);
                    }
                    *reason = redact_names(&parties, reason);
                }
            }
        }
        // Containers from the same document can share party records, so store each record only once.
        let mut seen = BTreeSet::new();
        records.retain(|record| seen.insert(record.id()));
        if !records.is_empty() {
            sealed.pinned.extend(records.iter().map(|record| record.id()));
            self.store(records).await?;
        }
        Ok(())
    }

    async fn seal_collector(&self, collector: &mut Collector, records: &mut Vec<Arc<Record>>) -> Result<(), Status> {
        let names = Vec::from_iter(collector.parties.iter().filter_map(|party| match &party.identity {
            Personal::Open { value, .. } => Some(PartyDetails::parse(value).name.to_owned()),
            Personal::Sealed(_) => None,
        }));
        if names.is_empty() {
            return Ok(());
        }
        (collector.listed_on, collector.unscreened) = match self.0.screen_collectors.get() {
            Some(screen) => self.0.consensus.with_ledger(|ledger| screen(ledger, names)).await?,
            None => (Vec::new(), true),
        };
        for party in &mut collector.parties {
            if let Personal::Open { value, .. } = &party.identity {
                // Ignore the caller's salt, so that equal names never share a record.
                let record = Record::new(Kind::Party(party.role), rand::random(), value.as_bytes());
                party.identity = Personal::Sealed(record.id());
                records.push(Arc::new(record));
            }
        }
        Ok(())
    }

    /// Waits until this node has applied every write that was acknowledged before the call. Concurrent calls share a read.
    async fn catch_up_with_leader(&self) -> Result<(), Status> {
        let personal = self.clone();
        let read = move |_| {
            let consensus = personal.0.consensus.clone();
            async move {
                let view = consensus.read(Consistency::Lease).await;
                view.map(drop).map_err(|error| no_quorum(&error.to_string()))
            }
        };
        self.0.lease_reads.join((), 1, read).await
    }

    /// Fails unless the cluster has been founded. Catches up with the leader if this node has not seen that yet.
    pub(super) async fn check_founded(&self) -> Result<(), Status> {
        let consensus = &self.0.consensus;
        if consensus.with_ledger(|ledger| ledger.cluster().is_some()) {
            return Ok(());
        }
        if !consensus.members().is_empty() {
            self.catch_up_with_leader().await?;
        }
        if consensus.with_ledger(|ledger| ledger.cluster().is_none()) {
            let reason = detail!("cluster-still-starting");
            return Err(status::refused(&Refusal::typed(RefusalReason::NotFounded, "", reason)));
        }
        Ok(())
    }

    /// Returns the parties of a container's open inspection, and creates records for those that predate cluster
    /// version 3.
    async fn reusable_parties(
        &self,
        equipment: &EquipmentId,
        records: &mut Vec<Arc<Record>>,
    ) -> Result<KnownParties, Status> {
        let consensus = &self.0.consensus;
        let Some(open) = consensus.with_ledger(|ledger| ledger.open_inspection(equipment).cloned()) else {
            return Ok(KnownParties::default());
        };
        let parties = consensus.with_ledger(|ledger| ledger.legacy_parties(open.no).to_vec());
        records.extend(parties.iter().filter_map(unsealed_record));
        let upgraded_at = consensus.with_ledger(|ledger| ledger.version_activation().map(|activation| activation.at));
        let predates_upgrade = upgraded_at.is_some_and(|at| open.announced_at < at);
        Ok(KnownParties {
            parties: self.parties(&open).await.map_err(read_error_to_write_error)?,
            declarations: Vec::from_iter(
                open.individual_declarations()
                    .iter()
                    .filter(|_| predates_upgrade)
                    .cloned(),
            ),
        })
    }

    /// Like [`Self::redact`], for an inspection that may be closed or unknown.
    pub(crate) async fn redact_for_inspection(&self, target: InspectionRef<'_>, text: &str) -> Result<String, Status> {
        match self.find_inspection(&target).await? {
            Some(case) => self.redact(&case, text).await,
            None => Ok(text.to_owned()),
        }
    }

    /// Finds an open or closed inspection. Closed ones matter because refused commands also enter the Raft log, and a
    /// retry must be redacted like the original.
    async fn find_inspection(&self, target: &InspectionRef<'_>) -> Result<Option<Arc<Inspection>>, Status> {
        let consensus = &self.0.consensus;
        let open = || {
            consensus.with_ledger(|ledger| match target {
                InspectionRef::Number(no) => ledger.inspection(*no).cloned(),
                InspectionRef::Container(equipment) => ledger.open_inspection(equipment).cloned(),
            })
        };
        if let Some(open) = open() {
            return Ok(Some(open));
        }
        let view = consensus
            .read(Consistency::Lease)
            .await
            .map_err(|error| no_quorum(&error.to_string()))?;
        if let Some(open) = open() {
            return Ok(Some(open));
        }
        let newest = view.ledger.last_command_no().0;
        let no = match target {
            InspectionRef::Number(no) => Some(no.0).filter(|no| *no <= newest),
            InspectionRef::Container(equipment) => consensus
                .last_inspection_of_container(equipment, newest)
                .await
                .map_err(not_stored)?,
        };
        let Some(no) = no else { return Ok(None) };
        let closed = closed::load_inspection(consensus, InspectionNo(no))
            .await
            .map_err(not_stored)?;
        Ok(closed.map(|(case, _)| Arc::new(case)))
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::manifest::PartyRole;
    use portcullis_domain::report::{Report, ReportKind};

    use super::*;

    #[test]
    fn both_the_parties_and_the_collector_of_a_report_are_sealed() {
        let party = |role| Party {
            role,
            identity: Personal::Open {
                salt: [1; 16],
                value: "Tolvane".to_owned(),
            },
        };
        let (mut content, mut collector) = (PackedManifest::default(), Collector::default());
        content.parties.push(party(PartyRole::Consignee));
        collector.parties.push(party(PartyRole::Driver));
        let mut body = ExternalBody::Document(DocumentCommand::Report(Box::new(ReportCommand {
            equipment: "ABCU1".parse().unwrap(),
            report: Report {
                kind: ReportKind::GateOut,
                terminal: "T1".parse().unwrap(),
                content,
                remark: String::new(),
            },
            collector,
            findings: Vec::new(),
        })));
        assert!(matches!(
            sensitive_parts(&mut body, Vec::new()),
            [Some(SensitivePart::Parties { .. }), Some(SensitivePart::Collector(_))]
        ));
    }
}
