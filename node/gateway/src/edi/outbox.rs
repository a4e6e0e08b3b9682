//! A partner's outbox, with a durable record of the statuses sent.
//!
//! Sending has three steps: write the files to a staging directory, save the record, and rename the files into the
//! outbox. After a crash, a recorded file is therefore undelivered if and only if it is still staged.

use std::collections::BTreeMap;
use std::fs::{self};
use std::io;
use std::path::{Path, PathBuf};

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_command::time;
use portcullis_edifact::{Outgoing, Status};
use portcullis_proto::v1;
use serde::{Deserialize, Serialize};

use super::partners::Partner;
use super::stops::{Kind, Stops};
use crate::state::{at, create_private, sync, write_durably};

/// Located inside the outbox, because renames are atomic only within one file system.
const STAGING: &str = ".staging";
const RECORD: &str = "state.json";

/// The last status sent to a partner for a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sent {
    pub(super) inspection: u64,
    pub(super) code: String,
    /// Empty unless the partner gets instructions.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) instruction: String,
}

/// Updates to the sent statuses, by container. `None` removes the entry.
pub(super) type Changes = Vec<(String, Option<Sent>)>;

pub(super) struct Letter {
    pub(super) name: String,
    pub(super) bytes: Vec<u8>,
    /// The status updates in this file. Empty for an acknowledgement.
    pub(super) changes: Changes,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Record {
    /// The last interchange control reference.
    reference: u64,
    sent: BTreeMap<String, Sent>,
    /// Delivery ID of the last acknowledged file, which a crash may have left in the inbox.
    answered: Option<String>,
    /// The file names of the last batch, in order, each with the changes that roll back its statuses.
    staged: Vec<(String, Changes)>,
    #[serde(default)]
    stops: Stops,
}

pub(super) struct Outbox {
    pub(super) partner: Partner,
    /// The partner's subdirectory of the state directory.
    pub(super) home: PathBuf,
    /// ID of the cluster for which all lost files have been resubmitted or reported.
    pub(super) resubmitted_to: String,
    record: Record,
    /// Whether the in-memory record matches the files on disk.
    recovered: bool,
}

impl Record {
    /// Applies `changes` and returns the inverse changes.
    fn apply(&mut self, changes: Changes) -> Changes {
        let apply = |(container, sent): (String, Option<Sent>)| {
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
    pub(super) fn new(partner: Partner, state_dir: &Path) -> Self {
        Self {
            home: state_dir.join(&partner.name),
            partner,
            resubmitted_to: String::new(),
            record: Record::default(),
            recovered: false,
        }
    }

    /// Loads the record at startup and after a failure. Delivers staged acknowledgements but discards staged statuses,
    /// since a release may have been revoked in the meantime. The next sync sends the current statuses.
    pub(super) fn recover(&mut self) -> Result<(), Failure> {
        if self.recovered {
            return Ok(());
        }
        let (staging, path) = (self.staging(), self.home.join(RECORD));
        create_private(&self.home)?;
        at(
            &self.partner.outbox,
            "create the directory",
            fs::create_dir_all(&self.partner.outbox),
        )?;
        create_private(&staging)?;
        self.record = match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Record::default(),
            read => serde_json::from_slice(&at(&path, "read the file", read)?).map_err(|error| {
                files::failure(&path, format!("the record of sent statuses is damaged: {error}"))
                    .next("delete the file; the status of every open container is then sent again")
            })?,
        };
        for (name, undo) in std::mem::take(&mut self.record.staged) {
            let staged = staging.join(&name);
            match (at(&staged, "look for the file", staged.try_exists())?, undo.is_empty()) {
                (false, _) => {}
                (true, true) => self.deliver(&name)?,
                (true, false) => drop(self.record.apply(undo)),
            }
        }
        self.save()?;
        for entry in at(&staging, "list the directory", fs::read_dir(&staging))? {
            let path = at(&staging, "list the directory", entry)?.path();
            at(&path, "remove the file", fs::remove_file(&path))?;
        }
        self.recovered = true;
        Ok(())
    }

    pub(super) fn sent(&self) -> &BTreeMap<String, Sent> {
        &self.record.sent
    }

    pub(super) fn stops(&self) -> &Stops {
        &self.record.stops
    }

    /// Replaces the stop records. The next [`send`](Self::send) persists them.
    pub(super) fn set_stops(&mut self, stops: Stops) {
        self.record.stops = stops;
    }

    /// Binds the record to `cluster`. Stops from a previous cluster are marked unreported if the new log may lack them.
    pub(super) fn follow(&mut self, cluster: &v1::GetRecoveryResponse) -> Result<(), Failure> {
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
            // Records from before 0.5.0 store only status codes. Their `reference` is the timestamp of the last file
            // sent.
            for (container, sent) in sent {
                let is = |status| self.partner.codes.code(status).to_string() == sent.code;
                if is(Status::Detained) {
                    stops.insert(container, Kind::Detained);
                } else if [Status::Review, Status::Examination, Status::Scan].into_iter().any(is) {
                    stops.insert(container, Kind::Review);
                }
            }
            stops.carry_over(cluster);
        } else {
            stops.cluster.clone_from(&cluster.cluster_id);
        }
        self.send(Vec::new(), Changes::new(), None)
    }

    pub(super) fn mark_reported(&mut self, containers: &[&str]) -> Result<(), Failure> {
        self.recover()?;
        for container in containers {
            self.record.stops.mark_reported(container);
        }
        self.send(Vec::new(), Changes::new(), None)
    }

    pub(super) fn has_answered(&self, file: &str) -> bool {
        self.record.answered.as_deref() == Some(file)
    }

    /// Builds a file with the next interchange reference. References are time-based, so they stay unique even if the
    /// record is lost.
    pub(super) fn letter(
        &mut self,
        message_type: &str,
        changes: Changes,
        write: impl FnOnce(&Outgoing, &Partner) -> Vec<u8>,
    ) -> Letter {
        let at_ms = time::now();
        self.record.reference = at_ms.max(self.record.reference + 1);
        let envelope = Outgoing {
            syntax: self.partner.syntax,
            sender: self.partner.ours.clone(),
            recipient: self.partner.address.clone(),
            reference: self.record.reference,
            at_ms,
            test: self.partner.test,
        };
        Letter {
            name: format!("{:014}-{message_type}.edi", envelope.reference),
            bytes: write(&envelope, &self.partner),
            changes,
        }
    }

    /// Sends `outgoing` in order. `silent_changes` are recorded without a message. `acknowledged` is the delivery ID of
    /// the inbox file being acknowledged.
    pub(super) fn send(
        &mut self,
        letters: Vec<Letter>,
        unsent: Changes,
        answered: Option<&str>,
    ) -> Result<(), Failure> {
        self.stage(letters, unsent, answered)?;
        for (name, _) in &self.record.staged {
            self.deliver(name)?;
        }
        self.recovered = true;
        Ok(())
    }

    fn stage(&mut self, letters: Vec<Letter>, unsent: Changes, answered: Option<&str>) -> Result<(), Failure> {
        self.recovered = false;
        self.record.staged.clear();
        for letter in letters {
            write_durably(&self.staging().join(&letter.name), &letter.bytes, 0o666)?;
            let undo = self.record.apply(letter.changes);
            self.record.staged.push((letter.name, undo));
        }
        sync(&self.staging())?;
        self.record.apply(unsent);
        if let Some(file) = answered {
            self.record.answered = Some(file.to_owned());
        }
        self.save()
    }

    fn staging(&self) -> PathBuf {
        self.partner.outbox.join(STAGING)
    }

    fn deliver(&self, name: &str) -> Result<(), Failure> {
        let path = self.partner.outbox.join(name);
        at(
            &path,
            "move the file into the outbox",
            fs::rename(self.staging().join(name), &path),
        )?;
        sync(&self.partner.outbox)
    }

    fn save(&self) -> Result<(), Failure> {
        let (next, path) = (self.home.join("state.next"), self.home.join(RECORD));
        let bytes = at(
            &path,
            "encode the record",
            serde_json::to_vec(&self.record).map_err(io::Error::other),
        )?;
        write_durably(&next, &bytes, 0o600)?;
        at(&path, "replace the file", fs::rename(&next, &path))?;
        sync(&self.home)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::partners::{Settings, tests::FILE};
    use super::*;

    pub(in crate::edi) fn started(base: &Path) -> Outbox {
        let mut settings = Settings::parse(FILE, base).unwrap();
        let mut outbox = Outbox::new(settings.partners.remove(0), &settings.state_dir);
        outbox.recover().unwrap();
        outbox
    }

    fn status(outbox: &mut Outbox, container: &str, code: &str) -> Letter {
        let sent = Sent {
            instruction: String::new(),
            inspection: 1,
            code: code.to_owned(),
        };
        outbox.letter("CUSRES", vec![(container.to_owned(), Some(sent))], |_, _| {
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
    fn after_a_crash_the_record_has_exactly_the_statuses_that_reached_the_outbox() {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = started(base.path());
        let holds = vec![status(&mut outbox, "A", "5"), status(&mut outbox, "B", "5")];
        outbox.send(holds, Vec::new(), None).unwrap();
        let releases = vec![
            status(&mut outbox, "A", "4"),
            status(&mut outbox, "B", "4"),
            status(&mut outbox, "C", "4"),
        ];
        let (first, last) = (releases[0].name.clone(), releases[2].name.clone());
        outbox.stage(releases, Vec::new(), None).unwrap();
        outbox.deliver(&first).unwrap();

        for _ in 0..2 {
            outbox = started(base.path());
            let codes: Vec<_> = outbox
                .sent()
                .iter()
                .map(|(container, sent)| format!("{container} {}", sent.code))
                .collect();
            assert_eq!(codes, ["A 4", "B 5"]);
            assert_eq!(delivered(&outbox), ["A 5", "B 5", "A 4"]);
            assert_eq!(fs::read_dir(outbox.staging()).unwrap().count(), 0);
        }
        assert!(status(&mut outbox, "B", "7").name > last, "references do not repeat");
    }

    #[test]
    fn a_record_of_0_4_0_yields_its_stops_to_a_cluster_that_was_restored_after_its_last_file() {
        let record = r#"{"reference":1000,"sent":{"A":{"inspection":1,"code":"4"},"B":{"inspection":2,"code":"5"},
            "C":{"inspection":3,"code":"7"}},"answered":null,"staged":[["00000000001000-CUSRES.edi",[["C",null]]]]}"#;
        let lost = [("B", Kind::Review), ("C", Kind::Detained)];
        for (restored_at_ms, expected) in [(0, &[][..]), (999, &[]), (1001, &lost)] {
            let base = tempfile::tempdir().unwrap();
            fs::write(started(base.path()).home.join(RECORD), record).unwrap();
            let cluster = v1::GetRecoveryResponse {
                cluster_id: "new".to_owned(),
                restored_at_ms,
                ..Default::default()
            };
            started(base.path()).follow(&cluster).unwrap();
            let outbox = started(base.path());
            let unreported = outbox.stops().unreported().map(|(id, kind)| (id.as_str(), kind));
            assert_eq!(Vec::from_iter(unreported), expected);
            assert_eq!(outbox.sent().len(), 3);
        }
    }

    #[test]
    fn a_recorded_acknowledgement_is_sent_once_after_a_crash_and_an_unrecorded_one_never() {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = started(base.path());
        let letter = outbox.letter("APERAK", Vec::new(), |_, _| b"accepted".to_vec());
        outbox.stage(vec![letter], Vec::new(), Some("file-1")).unwrap();
        fs::write(outbox.staging().join("9-APERAK.edi"), "half").unwrap();
        for _ in 0..2 {
            outbox = started(base.path());
            assert_eq!(delivered(&outbox), ["accepted"]);
            assert!(outbox.has_answered("file-1"));
        }
    }
}
