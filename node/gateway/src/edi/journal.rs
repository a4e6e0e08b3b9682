//! A JSON Lines journal of a partner's submitted files, used to find submissions lost in a cluster restore.

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use portcullis_command::failure::Failure;
use portcullis_command::output::remark;
use portcullis_proto::v1;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::HISTORY_MS;
use crate::fence::kept_entries;
use crate::state::{at, read_if_present, replace};

const FILE: &str = "submitted.jsonl";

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
    /// A log size at which `cluster` contained all effects of this submission.
    pub(super) log_size: u64,
    /// The latest successor cluster that either contains this submission or was notified of its loss.
    pub(super) settled_in: String,
}

impl Submission {
    pub(super) fn is_lost(&self, now: &v1::GetRecoveryResponse) -> bool {
        let former = &now.former_cluster_ids;
        let is_settled = self.settled_in == now.cluster_id || former.contains(&self.settled_in);
        let is_restored = self.log_size <= kept_entries(now, &self.cluster);
        self.cluster != now.cluster_id && !is_settled && !is_restored
    }

    /// Encodes the entry with a leading newline, so that a torn write does not corrupt the next entry.
    fn line(&self) -> String {
        format!("\n{}", json!(self))
    }
}

pub(super) fn append(home: &Path, submission: &Submission) -> Result<(), Failure> {
    let path = home.join(FILE);
    let file = File::options().append(true).create(true).mode(0o600).open(&path);
    let append = |mut file: File| {
        file.write_all(submission.line().as_bytes())
            .and_then(|()| file.sync_data())
    };
    at(&path, "write the file", file.and_then(append))
}

/// Reads all entries, oldest first. Torn lines are safe to skip: their files were never acknowledged, so they were
/// resubmitted.
pub(super) fn read(home: &Path) -> Result<Vec<Submission>, Failure> {
    let path = home.join(FILE);
    let bytes = read_if_present(&path)?.unwrap_or_default();
    let lines = bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let submissions = Vec::from_iter(lines.clone().filter_map(|line| serde_json::from_slice(line).ok()));
    if let damaged @ 1.. = lines.count() - submissions.len() {
        remark(format!("{}: {damaged} damaged lines are skipped.", path.display()));
    }
    Ok(submissions)
}

pub(super) fn write(home: &Path, submissions: &[Submission]) -> Result<(), Failure> {
    let text: String = submissions.iter().map(Submission::line).collect();
    replace(&home.join(FILE), text.as_bytes())
}

pub(super) fn prune(home: &Path, now_ms: u64) -> Result<(), Failure> {
    let all = read(home)?;
    let is_old = |one: &&Submission| now_ms.saturating_sub(one.at_ms) >= HISTORY_MS;
    match all.iter().take_while(is_old).count() {
        0 => Ok(()),
        old => write(home, &all[old..]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_lost_unless_the_restored_log_is_known_to_have_it() {
        let is_lost = |settled_in: &str, lineage: &str, kept| {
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
                former_log_sizes: vec![kept, 50],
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
    fn a_line_torn_anywhere_costs_no_other_line_and_old_lines_expire() {
        let home = tempfile::tempdir().unwrap();
        let both = [1, 2].map(|at_ms| Submission {
            file: "a\n\"ü.edi".to_owned(),
            at_ms,
            ..Default::default()
        });
        let line = both[0].line().into_bytes();
        for length in 0..line.len() {
            std::fs::write(home.path().join(FILE), [&line[..], &line[..length]].concat()).unwrap();
            append(home.path(), &both[1]).unwrap();
            assert_eq!(read(home.path()).unwrap(), both);
        }
        prune(home.path(), HISTORY_MS + 1).unwrap();
        assert_eq!(read(home.path()).unwrap(), both[1..]);
    }
}
