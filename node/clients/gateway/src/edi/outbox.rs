//! A partner's outbox, with a durable record of the statuses sent.
//!
//! Sending has three steps: write the files to a staging directory, save the record, and rename the files into the
//! outbox. After a crash, a recorded file is therefore undelivered if and only if it is still staged.
//!
//! A gateway that fails over also keeps the record in the staging directory, where the next holder of the lease finds it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_command::time;
use portcullis_edifact::{OutgoingEnvelope, Status};
use portcullis_proto::v1;
use serde::{Deserialize, Serialize};

use super::partners::Partner;
use super::stops::{StopKind, Stops};
use crate::lease::Lease;
use crate::state::{create_private_dir, io_context, read_if_present, sync_dir, write_durably};

/// Located inside the outbox, because renames are atomic only within one file system.
const STAGING_DIR: &str = ".staging";
const RECORD_FILE: &str = "state.json";
/// The lease is not renewed while files are written. A batch that outlasts it is discarded, and would never be delivered.
const STATUS_FILES_PER_BATCH: usize = 50;
/// The range of the pause before a stop that was rejected more than once is repeated.
const FIRST_PAUSE_MS: u64 = 30_000;
const PAUSE_MAX_MS: u64 = 3_600_000;

/// The last status sent to a partner for a container.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SentStatus {
    pub(super) inspection: u64,
    pub(super) code: String,
    /// Empty unless the partner gets instructions.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) instruction: String,
    /// The interchange reference, and the message's number in that interchange.
    #[serde(default)]
    pub(super) message: Option<(u64, usize)>,
    #[serde(default)]
    pub(super) attempt: Attempt,
    /// How often the status has been repeated.
    #[serde(default)]
    pub(super) repeats: u32,
    /// When a rejected status is due again.
    #[serde(default)]
    pub(super) repeat_at_ms: u64,
    /// When the status was sent, if it is the stop that ended a visit. It is kept for a day, in case it is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) ended_at_ms: Option<u64>,
    #[serde(default)]
    pub(super) permit: PermitState,
}

impl SentStatus {
    pub(super) fn is_due_again(&self, now_ms: u64) -> bool {
        self.attempt == Attempt::Rejected && now_ms >= self.repeat_at_ms
    }

    /// Schedules the repetition: the first at once, and further ones after pauses that double.
    fn reject(&mut self, now_ms: u64) {
        let doubled_ms = self
            .repeats
            .checked_sub(1)
            .map(|doublings| FIRST_PAUSE_MS << doublings.min(16));
        self.repeat_at_ms = doubled_ms.map_or(0, |pause_ms| now_ms + pause_ms.min(PAUSE_MAX_MS));
        self.attempt = Attempt::Rejected;
    }
}

/// A rejected stop is repeated until it is accepted, and a rejected release once.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Attempt {
    #[default]
    First,
    Rejected,
    Repeated,
}

/// The state of a container's permit to move.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum PermitState {
    #[default]
    Absent,
    Unused,
    /// The message says that the permit has ended.
    Ended,
}

/// Updates to the sent statuses, by container. `None` removes the entry.
pub(super) type StatusChanges = Vec<(String, Option<SentStatus>)>;

pub(super) struct OutgoingFile {
    pub(super) name: String,
    pub(super) bytes: Vec<u8>,
    /// The status updates in this file. Empty for an acknowledgement.
    pub(super) changes: StatusChanges,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Record {
    /// The last interchange control reference.
    reference: u64,
    sent: BTreeMap<String, SentStatus>,
    /// Delivery ID of the last acknowledged file, which a crash may have left in the inbox.
    answered: Option<String>,
    /// When that file was acknowledged.
    #[serde(default)]
    answered_at_ms: u64,
    /// Files that were acknowledged until then may be in another member's journal only.
    #[serde(default)]
    other_journal_until_ms: u64,
    /// The file names of the last batch, in order, each with the changes that roll back its statuses.
    staged: Vec<(String, StatusChanges)>,
    /// The containers that the partner was told to block.
    #[serde(default)]
    stops: Stops,
    /// The size of the log when the statuses were read.
    #[serde(default)]
    log_size: Option<u64>,
    /// The staging directory had the original, which another member may have changed since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_shared: bool,
}

pub(super) struct Outbox {
    pub(super) partner: Partner,
    /// The partner's subdirectory of the state directory.
    pub(super) partner_dir: PathBuf,
    /// ID of the cluster for which all lost files have been resubmitted or reported.
    pub(super) resubmitted_to: String,
    record: Record,
    /// Whether the in-memory record matches the files on disk.
    recovered: bool,
    lease: Rc<Lease>,
}

pub(super) fn has_shared_record(partner: &Partner) -> bool {
    fs::File::open(partner.outbox.join(STAGING_DIR).join(RECORD_FILE)).is_ok()
}

impl Record {
    fn read(directory: &Path) -> Result<Option<Self>, Failure> {
        let path = directory.join(RECORD_FILE);
        let parse = |bytes: Vec<u8>| {
            serde_json::from_slice(&bytes).map_err(|error| {
                files::failure(&path, format!("the record of sent statuses is damaged: {error}"))
                    .with_hint("delete the file; the status of every open container is then sent again")
            })
        };
        read_if_present(&path)?.map(parse).transpose()
    }

    /// Applies `changes` and returns the inverse changes.
    fn apply(&mut self, changes: StatusChanges) -> StatusChanges {
        let apply = |(container, sent): (String, Option<SentStatus>)| {
            let before = match sent {
                Some(sent) => self.sent.insert(container.clone(), sent),
                None => self.sent.remove(&container),
            };
            (container, before)
        };
        changes.into_iter().map(apply).collect()
    }
}

impl Outbox {
    pub(super) fn new(partner: Partner, state_dir: &Path, lease: Rc<Lease>) -> Self {
        Self {
            partner_dir: state_dir.join(&partner.name),
            partner,
            resubmitted_to: String::new(),
            record: Record::default(),
            recovered: false,
            lease,
        }
    }

    /// Loads the record again, because another member may have continued the outbox.
    pub(super) fn reload(&mut self) -> Result<(), Failure> {
        self.recovered = false;
        self.recover()
    }

    /// Loads the record at startup and after a failure. Delivers staged acknowledgements but discards staged statuses,
    /// since a release may have been revoked in the meantime. The next sync sends the current statuses.
    pub(super) fn recover(&mut self) -> Result<(), Failure> {
        if self.recovered {
            return Ok(());
        }
        self.lease.check()?;
        let (staging, is_shared) = (
            self.staging_dir(),
            self.lease.is_enabled() && !self.partner.text_receipts,
        );
        // Holds that were written to an empty mount point would count as delivered.
        if is_shared && self.lease.has_other_members() && !staging.is_dir() {
            let hint = format!("mount it; if it is a new outbox, create the directory {STAGING_DIR} in it");
            return Err(files::failure(&self.partner.outbox, "no gateway has used this outbox").with_hint(hint));
        }
        create_private_dir(&self.partner_dir)?;
        io_context(
            &self.partner.outbox,
            "create the directory",
            fs::create_dir_all(&self.partner.outbox),
        )?;
        create_private_dir(&staging)?;
        let local = Record::read(&self.partner_dir);
        let shared = match is_shared || matches!(&local, Ok(Some(record)) if record.is_shared) {
            true => Record::read(&staging)?,
            false => None,
        };
        let is_local_copy = shared.is_none();
        self.record = match shared {
            Some(mut record) => {
                if !matches!(&local, Ok(Some(own)) if own.answered == record.answered) {
                    record.other_journal_until_ms = record.answered_at_ms;
                }
                record
            }
            None => local?.unwrap_or_default(),
        };
        // The record may come from a shared folder, so a name in it must not lead to another directory.
        self.record.staged.retain(|(name, _)| !name.contains('/'));
        for (name, undo) in std::mem::take(&mut self.record.staged) {
            let staged = staging.join(&name);
            match (
                io_context(&staged, "look for the file", staged.try_exists())?,
                undo.is_empty(),
            ) {
                (false, _) => {}
                (true, true) => self.deliver(&name)?,
                (true, false) => drop(self.record.apply(undo)),
            }
        }
        if is_local_copy && self.record.is_shared {
            // The partner may have been sent other statuses since. No status has an empty code, so all are sent again.
            self.record.sent.values_mut().for_each(|sent| sent.code.clear());
        }
        self.record.is_shared = is_shared;
        self.save()?;
        for entry in io_context(&staging, "list the directory", fs::read_dir(&staging))? {
            let path = io_context(&staging, "list the directory", entry)?.path();
            if !(is_shared && path.ends_with(RECORD_FILE)) {
                self.lease.check()?;
                io_context(&path, "remove the file", fs::remove_file(&path))?;
            }
        }
        self.recovered = true;
        Ok(())
    }

    pub(super) fn sent_statuses(&self) -> &BTreeMap<String, SentStatus> {
        &self.record.sent
    }

    pub(super) fn stops(&self) -> &Stops {
        &self.record.stops
    }

    /// Replaces the stop records. The next [`send`](Self::send) persists them.
    pub(super) fn set_stops(&mut self, stops: Stops) {
        self.record.stops = stops;
    }

    /// Binds the record to `cluster`. If the record belonged to another cluster, each stopped container that the new
    /// cluster's log may lack is marked as still to be reported.
    pub(super) fn bind_to_cluster(&mut self, cluster: &v1::GetRecoveryResponse) -> Result<(), Failure> {
        self.recover()?;
        let Record {
            stops, sent, reference, ..
        } = &mut self.record;
        if stops.cluster == cluster.cluster_id {
            return Ok(());
        }
        if !stops.cluster.is_empty() {
            stops.carry_over(cluster);
        } else if *reference > 0 && (cluster.frozen || *reference < cluster.restored_at_ms) {
            // This record is from before 0.5.0, and the cluster may have been restored since it was written:
            // `reference` is the time at which the last file was sent. Such records have no stops, so derive them from
            // the status codes.
            for (container, sent) in sent {
                let has_status = |status| self.partner.codes.code(status).to_string() == sent.code;
                if has_status(Status::Detained) {
                    stops.insert(container, StopKind::Detained);
                } else if [Status::Review, Status::Examination, Status::Scan]
                    .into_iter()
                    .any(has_status)
                {
                    stops.insert(container, StopKind::Review);
                }
            }
            stops.carry_over(cluster);
        } else {
            stops.cluster.clone_from(&cluster.cluster_id);
        }
        self.send(Vec::new(), StatusChanges::new(), None)
    }

    pub(super) fn mark_reported(&mut self, containers: &[&str]) -> Result<(), Failure> {
        self.recover()?;
        for container in containers {
            self.record.stops.mark_reported(container);
        }
        self.send(Vec::new(), StatusChanges::new(), None)
    }

    /// Marks the current statuses that the partner has rejected, so that a later sync repeats them, and returns their
    /// containers. A rejection concerns a whole interchange only if it names none of its messages.
    pub(super) fn mark_rejected(&mut self, rejections: &[Vec<String>]) -> Result<BTreeSet<String>, Failure> {
        self.recover()?;
        let (mut by_message, mut by_interchange) = (BTreeMap::new(), BTreeMap::<String, Vec<&String>>::new());
        for (container, sent) in &self.record.sent {
            by_message.insert(container.clone(), container);
            by_message.insert(format!("INSP-{}", sent.inspection), container);
            if let Some((interchange, number)) = sent.message {
                by_message.insert(format!("{interchange}{number:06}"), container);
                by_interchange
                    .entry(interchange.to_string())
                    .or_default()
                    .push(container);
            }
        }
        let mut rejected = BTreeSet::<String>::new();
        for references in rejections {
            let references = references.iter().map(|reference| reference.trim_start_matches('0'));
            let mut named = Vec::from_iter(
                references
                    .clone()
                    .filter_map(|reference| by_message.get(reference).copied()),
            );
            if named.is_empty() {
                named.extend(
                    references
                        .filter_map(|reference| by_interchange.remove(reference))
                        .flatten(),
                );
            }
            rejected.extend(named.into_iter().cloned());
        }
        let release_code = self.partner.codes.code(Status::Released).to_string();
        for (container, sent) in &mut self.record.sent {
            let is_repeated_stop = sent.attempt == Attempt::Repeated && sent.code != release_code;
            if (sent.attempt == Attempt::First || is_repeated_stop) && rejected.contains(container) {
                sent.reject(time::now());
            }
        }
        self.send(Vec::new(), StatusChanges::new(), None).map(|()| rejected)
    }

    /// Returns the containers whose status has to be repeated now.
    pub(super) fn rejected_containers(&self, now_ms: u64) -> BTreeSet<String> {
        let rejected = self.record.sent.iter().filter(|(_, sent)| sent.is_due_again(now_ms));
        rejected.map(|(container, _)| container.clone()).collect()
    }

    /// Returns the log size that the statuses reflect, if it is known for `cluster`.
    pub(super) fn log_size(&self, cluster: &str) -> Option<u64> {
        self.record.log_size.filter(|_| self.record.stops.cluster == cluster)
    }

    /// Advances to `log_size`. The containers in `had_permit` had one that ended unseen, so their end is still to be sent.
    /// The next [`send`](Self::send) persists both.
    pub(super) fn advance(&mut self, log_size: u64, had_permit: &BTreeSet<String>) {
        self.record.log_size = Some(log_size);
        for container in had_permit {
            if let Some(sent) = self.record.sent.get_mut(container) {
                sent.permit = PermitState::Unused;
            }
        }
    }

    pub(super) fn has_acknowledged(&self, delivery_id: &str) -> bool {
        self.record.answered.as_deref() == Some(delivery_id)
    }

    /// Returns whether another member may have acknowledged a file after `at_ms`, which this one cannot resubmit.
    pub(super) fn lacks_files_after(&self, at_ms: u64) -> bool {
        self.record.other_journal_until_ms > at_ms
    }

    /// Builds a file with the next interchange reference. References are time-based, so they stay unique even if the
    /// record is lost.
    pub(super) fn build_file(
        &mut self,
        message_type: &str,
        mut changes: StatusChanges,
        write: impl FnOnce(&OutgoingEnvelope, &Partner) -> Vec<u8>,
    ) -> OutgoingFile {
        let at_ms = time::now();
        self.record.reference = at_ms.max(self.record.reference + 1);
        for (number, (_, sent)) in (1..).zip(&mut changes) {
            if let Some(sent) = sent {
                sent.message = Some((self.record.reference, number));
            }
        }
        let envelope = OutgoingEnvelope {
            syntax: self.partner.syntax,
            sender: self.partner.port_address.clone(),
            recipient: self.partner.address.clone(),
            reference: self.record.reference,
            at_ms,
            test: self.partner.is_test,
        };
        OutgoingFile {
            name: format!("{:014}-{message_type}.edi", envelope.reference),
            bytes: write(&envelope, &self.partner),
            changes,
        }
    }

    /// Sends `outgoing` in order. `silent_changes` are recorded without a message. `acknowledged` is the delivery ID of
    /// the inbox file being acknowledged.
    pub(super) fn send(
        &mut self,
        outgoing: Vec<OutgoingFile>,
        silent_changes: StatusChanges,
        acknowledged: Option<&str>,
    ) -> Result<(), Failure> {
        self.stage(outgoing, silent_changes, acknowledged)?;
        for (name, _) in &self.record.staged {
            self.deliver(name)?;
        }
        self.recovered = true;
        Ok(())
    }

    /// Sends status files in order and in batches, so that an interrupted attempt leaves fewer for the next.
    pub(super) fn send_statuses(
        &mut self,
        mut outgoing: Vec<OutgoingFile>,
        silent_changes: StatusChanges,
    ) -> Result<(), Failure> {
        while outgoing.len() > STATUS_FILES_PER_BATCH {
            let batch = Vec::from_iter(outgoing.drain(..STATUS_FILES_PER_BATCH));
            self.send(batch, StatusChanges::new(), None)?;
        }
        self.send(outgoing, silent_changes, None)
    }

    fn stage(
        &mut self,
        outgoing: Vec<OutgoingFile>,
        silent_changes: StatusChanges,
        acknowledged: Option<&str>,
    ) -> Result<(), Failure> {
        self.recovered = false;
        self.record.staged.clear();
        for outgoing_file in outgoing {
            self.lease.check()?;
            write_durably(
                &self.staging_dir().join(&outgoing_file.name),
                &outgoing_file.bytes,
                0o666,
            )?;
            let undo = self.record.apply(outgoing_file.changes);
            self.record.staged.push((outgoing_file.name, undo));
        }
        sync_dir(&self.staging_dir())?;
        self.record.apply(silent_changes);
        if let Some(file) = acknowledged {
            self.record.answered = Some(file.to_owned());
            self.record.answered_at_ms = time::now();
        }
        self.save()
    }

    fn staging_dir(&self) -> PathBuf {
        self.partner.outbox.join(STAGING_DIR)
    }

    fn deliver(&self, name: &str) -> Result<(), Failure> {
        self.lease.check()?;
        let path = self.partner.outbox.join(name);
        io_context(
            &path,
            "move the file into the outbox",
            fs::rename(self.staging_dir().join(name), &path),
        )?;
        sync_dir(&self.partner.outbox)
    }

    fn save(&self) -> Result<(), Failure> {
        if self.record.is_shared {
            self.save_in(&self.staging_dir())?;
        }
        self.save_in(&self.partner_dir)
    }

    fn save_in(&self, directory: &Path) -> Result<(), Failure> {
        let (temp_path, path) = (directory.join("state.next"), directory.join(RECORD_FILE));
        let bytes = io_context(
            &path,
            "encode the record",
            serde_json::to_vec(&self.record).map_err(io::Error::other),
        )?;
        self.lease.check()?;
        write_durably(&temp_path, &bytes, 0o600)?;
        self.lease.check()?;
        io_context(&path, "replace the file", fs::rename(&temp_path, &path))?;
        sync_dir(directory)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::partners::{Settings, tests::PARTNERS_TOML};
    use super::*;

    pub(in crate::edi) fn open_outbox(base: &Path) -> Outbox {
        let mut settings = Settings::parse(PARTNERS_TOML, base).unwrap();
        let lease = Rc::new(Lease::new(v1::LeasedService::EdiGateway, None));
        let mut outbox = Outbox::new(settings.partners.remove(0), &settings.state_dir, lease);
        outbox.recover().unwrap();
        outbox
    }

    /// Returns the outbox as a member with its own state directory sees it, before it has loaded the record.
    fn outbox_of_member(base: &Path, member: &str) -> Outbox {
        let partner = Settings::parse(PARTNERS_TOML, base).unwrap().partners.remove(0);
        let lease = Lease::granted(v1::LeasedService::EdiGateway, 600_000);
        Outbox::new(partner, &base.join(member), Rc::new(lease))
    }

    fn send_status(outbox: &mut Outbox, code: &str) -> Result<(), Failure> {
        let file = status_file(outbox, "A", code);
        outbox.send(vec![file], Vec::new(), None)
    }

    #[test]
    fn members_continue_one_record_and_drop_the_staged_release_of_a_lost_one() {
        let base = tempfile::tempdir().unwrap();
        let [mut first, mut second] = ["first", "second"].map(|member| outbox_of_member(base.path(), member));
        assert!(first.reload().is_err() && !first.partner.outbox.exists());
        send_status(&mut open_outbox(base.path()), "5").unwrap();
        first.reload().unwrap();
        // The first member's clock is ahead.
        first.record.reference = time::now() + 3_600_000;
        send_status(&mut first, "7").unwrap();
        let release = status_file(&mut first, "A", "4");
        first.stage(vec![release], Vec::new(), None).unwrap();

        second.reload().unwrap();
        assert_eq!(second.sent_statuses()["A"].code, "7");
        send_status(&mut second, "5").unwrap();
        first.reload().unwrap();
        assert_eq!(first.sent_statuses()["A"].code, "5");
        assert_eq!(delivered(&first), ["A 5", "A 7", "A 5"]);

        fs::remove_file(first.staging_dir().join(RECORD_FILE)).unwrap();
        first.reload().unwrap();
        assert_eq!(first.sent_statuses()["A"].code, "", "a local copy may be outdated");
    }

    #[test]
    fn only_a_member_that_took_over_lacks_the_files_acknowledged_before() {
        let base = tempfile::tempdir().unwrap();
        open_outbox(base.path());
        let [mut first, mut second] = ["first", "second"].map(|member| outbox_of_member(base.path(), member));
        let before_ms = time::now() - 1;
        first.reload().unwrap();
        first.send(Vec::new(), Vec::new(), Some("file-1")).unwrap();
        first.reload().unwrap();
        assert!(!first.lacks_files_after(before_ms));
        for _ in 0..2 {
            second.reload().unwrap();
            assert!(second.lacks_files_after(before_ms) && !second.lacks_files_after(time::now()));
        }
    }

    #[test]
    fn an_interrupted_series_of_statuses_keeps_its_earlier_batches() {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = open_outbox(base.path());
        let holds = (0..=STATUS_FILES_PER_BATCH).map(|number| status_file(&mut outbox, &number.to_string(), "7"));
        let holds = Vec::from_iter(holds);
        let obstacle = outbox.staging_dir().join(&holds[STATUS_FILES_PER_BATCH].name);
        fs::create_dir(&obstacle).unwrap();
        assert!(outbox.send_statuses(holds, Vec::new()).is_err());
        fs::remove_dir(&obstacle).unwrap();
        outbox.recover().unwrap();
        assert_eq!(delivered(&outbox).len(), STATUS_FILES_PER_BATCH);
        assert_eq!(outbox.sent_statuses().len(), STATUS_FILES_PER_BATCH);
    }

    #[test]
    fn nothing_is_written_after_the_lease_has_lapsed() {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = open_outbox(base.path());
        let release = status_file(&mut outbox, "A", "4");
        let name = release.name.clone();
        outbox.stage(vec![release], Vec::new(), None).unwrap();
        outbox.lease = Rc::new(Lease::granted(v1::LeasedService::EdiGateway, 0));
        assert!(outbox.deliver(&name).is_err() && outbox.reload().is_err() && send_status(&mut outbox, "4").is_err());
        assert!(delivered(&outbox).is_empty());
        assert_eq!(fs::read_dir(outbox.staging_dir()).unwrap().count(), 1);
    }

    fn status_file(outbox: &mut Outbox, container: &str, code: &str) -> OutgoingFile {
        let sent = SentStatus {
            inspection: 1,
            code: code.to_owned(),
            ..SentStatus::default()
        };
        outbox.build_file("CUSRES", vec![(container.to_owned(), Some(sent))], |_, _| {
            format!("{container} {code}").into()
        })
    }

    fn delivered(outbox: &Outbox) -> Vec<String> {
        let entries = fs::read_dir(&outbox.partner.outbox)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let mut paths: Vec<PathBuf> = entries.filter(|path| path.is_file()).collect();
        paths.sort();
        paths.iter().map(|path| fs::read_to_string(path).unwrap()).collect()
    }

    #[test]
    fn recovery_keeps_only_delivered_statuses() {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = open_outbox(base.path());
        let holds = vec![status_file(&mut outbox, "A", "5"), status_file(&mut outbox, "B", "5")];
        outbox.send(holds, Vec::new(), None).unwrap();
        let releases = vec![
            status_file(&mut outbox, "A", "4"),
            status_file(&mut outbox, "B", "4"),
            status_file(&mut outbox, "C", "4"),
        ];
        let (first, last) = (releases[0].name.clone(), releases[2].name.clone());
        outbox.stage(releases, Vec::new(), None).unwrap();
        outbox.deliver(&first).unwrap();

        for _ in 0..2 {
            outbox = open_outbox(base.path());
            let codes: Vec<_> = outbox
                .sent_statuses()
                .iter()
                .map(|(container, sent)| format!("{container} {}", sent.code))
                .collect();
            assert_eq!(codes, ["A 4", "B 5"]);
            assert_eq!(delivered(&outbox), ["A 5", "B 5", "A 4"]);
            assert_eq!(fs::read_dir(outbox.staging_dir()).unwrap().count(), 0);
        }
        assert!(
            status_file(&mut outbox, "B", "7").name > last,
            "references do not repeat"
        );
    }

    #[test]
    fn v0_4_0_record_reports_stops_if_restore_is_newer_than_last_file() {
        let record = r#"{"reference":1000,"sent":{"A":{"inspection":1,"code":"4"},"B":{"inspection":2,"code":"5"},
            "C":{"inspection":3,"code":"7"}},"answered":null,"staged":[["00000000001000-CUSRES.edi",[["C",null]]]]}"#;
        let lost = [("B", StopKind::Review), ("C", StopKind::Detained)];
        for (restored_at_ms, expected) in [(0, &[][..]), (999, &[]), (1001, &lost)] {
            let base = tempfile::tempdir().unwrap();
            fs::write(open_outbox(base.path()).partner_dir.join(RECORD_FILE), record).unwrap();
            let cluster = v1::GetRecoveryResponse {
                cluster_id: "new".to_owned(),
                restored_at_ms,
                ..Default::default()
            };
            open_outbox(base.path()).bind_to_cluster(&cluster).unwrap();
            let outbox = open_outbox(base.path());
            let unreported = outbox.stops().unreported().map(|(id, kind)| (id.as_str(), kind));
            assert_eq!(Vec::from_iter(unreported), expected);
            assert_eq!(outbox.sent_statuses().len(), 3);
        }
    }

    #[test]
    fn recovery_delivers_recorded_acknowledgement_once_and_drops_unrecorded() {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = open_outbox(base.path());
        let file = outbox.build_file("APERAK", Vec::new(), |_, _| b"accepted".to_vec());
        outbox.stage(vec![file], Vec::new(), Some("file-1")).unwrap();
        fs::write(outbox.staging_dir().join("9-APERAK.edi"), "half").unwrap();
        for _ in 0..2 {
            outbox = open_outbox(base.path());
            assert_eq!(delivered(&outbox), ["accepted"]);
            assert!(outbox.has_acknowledged("file-1"));
        }
    }
}
