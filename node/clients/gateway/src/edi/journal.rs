//! A JSON Lines journal of a partner's submitted files, used to find submissions lost in a cluster restore.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use portcullis_command::failure::Failure;
use portcullis_command::output::print_stderr;
use portcullis_proto::v1;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::HISTORY_RETENTION_MS;
use crate::fence::restored_log_size;
use crate::state::{io_context, read_if_present, replace_file};

const JOURNAL_FILE: &str = "submitted.jsonl";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Submission {
    /// The file's name in the inbox.
    pub(super) file: String,
    /// The name of the archived copy, if copies are retained.
    pub(super) copy: String,
    /// The interchange control reference, which identifies the file to the partner.
    pub(super) reference: String,
    pub(super) summary: String,
    /// The containers that this file reported as departed.
    pub(super) departed: Vec<String>,
    pub(super) at_ms: u64,
    pub(super) cluster: String,
    /// The size of `cluster`'s decision log after this submission. A restored log of at least this size contains all of
    /// the submission's effects.
    pub(super) log_size: u64,
    /// The ID of the latest restored cluster for which this submission needs no further action: the cluster either
    /// contains it, or was told that it is lost.
    pub(super) settled_in: String,
}

impl Submission {
    pub(super) fn is_lost(&self, recovery: &v1::GetRecoveryResponse) -> bool {
        let former = &recovery.former_cluster_ids;
        let is_settled = self.settled_in == recovery.cluster_id || former.contains(&self.settled_in);
        let is_restored = self.log_size <= restored_log_size(recovery, &self.cluster);
        self.cluster != recovery.cluster_id && !is_settled && !is_restored
    }

    /// Encodes the entry with a leading newline, so that a torn write does not corrupt the next entry.
    fn encode_line(&self) -> String {
        format!("\n{}", json!(self))
    }
}

pub(super) fn append(partner_dir: &Path, submission: &Submission) -> Result<(), Failure> {
    let path = partner_dir.join(JOURNAL_FILE);
    let file = File::options().append(true).create(true).mode(0o600).open(&path);
    let append = |mut file: File| {
        file.write_all(submission.encode_line().as_bytes())
            .and_then(|()| file.sync_data())
    };
    io_context(&path, "write the file", file.and_then(append))
}

/// Reads all entries, oldest first. A line that a crash left half-written is safe to skip. Its file had not been
/// acknowledged yet, so the gateway submitted it again after the restart.
pub(super) fn read(partner_dir: &Path) -> Result<Vec<Submission>, Failure> {
    let path = partner_dir.join(JOURNAL_FILE);
    let bytes = read_if_present(&path)?.unwrap_or_default();
    let lines = bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let submissions = Vec::from_iter(lines.clone().filter_map(|line| serde_json::from_slice(line).ok()));
    if let damaged @ 1.. = lines.count() - submissions.len() {
        print_stderr(format!("{}: {damaged} damaged lines are skipped.", path.display()));
    }
    Ok(submissions)
}

pub(super) fn write(partner_dir: &Path, submissions: &[Submission]) -> Result<(), Failure> {
    let text: String = submissions.iter().map(Submission::encode_line).collect();
    replace_file(&partner_dir.join(JOURNAL_FILE), text.as_bytes())
}

pub(super) fn prune(partner_dir: &Path, now_ms: u64) -> Result<(), Failure> {
    let entries = read(partner_dir)?;
    let is_old = |entry: &&Submission| now_ms.saturating_sub(entry.at_ms) >= HISTORY_RETENTION_MS;
    match entries.iter().take_while(is_old).count() {
        0 => Ok(()),
        expired_count => write(partner_dir, &entries[expired_count..]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn submission_is_lost_unless_restored_log_contains_it() {
        let is_lost = |settled_in: &str, lineage: &str, restored_size| {
            let mut former_cluster_ids = Vec::from_iter(lineage.chars().map(String::from));
            let submission = Submission {
                cluster: "A".to_owned(),
                log_size: 10,
                settled_in: settled_in.to_owned(),
                ..Default::default()
            };
            submission.is_lost(&v1::GetRecoveryResponse {
                cluster_id: former_cluster_ids.pop().unwrap(),
                former_cluster_ids,
                former_log_sizes: vec![restored_size, 50],
                ..Default::default()
            })
        };
        assert!(!is_lost("", "A", 0) && !is_lost("", "AB", 10) && is_lost("", "AB", 9));
        assert!(!is_lost("B", "AB", 9) && !is_lost("B", "ABC", 9), "reported only once");
        assert!(is_lost("B", "AC", 9) && !is_lost("B", "AC", 10), "a repeated restore");
        assert!(
            is_lost("", "ABC", 9) && !is_lost("", "ABC", 10),
            "the gateway missed a restore"
        );
    }

    #[test]
    fn skips_torn_lines_and_prunes_old_entries() {
        let dir = tempfile::tempdir().unwrap();
        let entries = [1, 2].map(|at_ms| Submission {
            file: "a\n\"ü.edi".to_owned(),
            at_ms,
            ..Default::default()
        });
        let line = entries[0].encode_line().into_bytes();
        for length in 0..line.len() {
            std::fs::write(dir.path().join(JOURNAL_FILE), [&line[..], &line[..length]].concat()).unwrap();
            append(dir.path(), &entries[1]).unwrap();
            assert_eq!(read(dir.path()).unwrap(), entries);
        }
        prune(dir.path(), HISTORY_RETENTION_MS + 1).unwrap();
        assert_eq!(read(dir.path()).unwrap(), entries[1..]);
    }
}
