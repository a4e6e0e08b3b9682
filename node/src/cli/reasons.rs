//! `portcullis errors`: what each reason of a refusal, and each finding, means.

use portcullis_domain::finding::FindingCode;
use portcullis_domain::message::DeviceReason;
use portcullis_domain::outcome::RefusalReason;
use serde_json::{Value, json};

use crate::failure::{Exit, Failure};
use crate::output::Output;
use crate::screen::Column;

/// Reasons that a node gives on the way to the ledger.
const OTHERS: &[(&str, &str)] = &[
    (
        "OUTCOME_UNKNOWN",
        "The write may still take effect; ask again with the same request id.",
    ),
    (
        "NO_LEADER",
        "The cluster has no leader right now; ask again in a moment.",
    ),
    (
        "NO_QUORUM",
        "The node cannot reach a majority, so it neither takes writes nor vouches for reads; ask again or ask another one.",
    ),
    ("NODE_STOPPED", "The node is stopping; ask another one."),
    (
        "DEADLINE_BEFORE_SUBMIT",
        "The request waited until its deadline and certainly had no effect; ask again with more time.",
    ),
    ("OVERLOADED", "Too much is waiting; ask again in a moment."),
    (
        "COMMAND_TOO_LARGE",
        "The request is larger than one entry of the log may be.",
    ),
    (
        "COMMAND_UNREADABLE",
        "The leader runs a version of the program that cannot read the request; ask again after the upgrade.",
    ),
    (
        "ENTRY_NOT_HERE",
        "The node does not have this part of the log at hand; ask another one.",
    ),
    (
        "INDEX_NOT_READY",
        "The node opens its index or makes it again from the log; ask again in a moment, or ask another one.",
    ),
    (
        "READING_MISSING",
        "The readings are not on any node, or not on the one that was asked for its own.",
    ),
    (
        "READING_AWAY",
        "The readings are on a node that does not answer; ask again when it is back.",
    ),
    (
        "TOO_MANY_READERS",
        "The node gives readings to as many callers as it may; ask again or ask another one.",
    ),
    (
        "ARCHIVE_UNAVAILABLE",
        "The readings are in the port's archive, and that does not give them now; ask again later.",
    ),
    (
        "NOT_PERMITTED",
        "The caller has none of the roles that this takes; see `access explain`, and ask an administrator.",
    ),
    (
        "CERTIFICATE_REFUSED",
        "The node does not take the certificate: it has ended, is revoked, or is of another authority.",
    ),
    (
        "NO_CERTIFICATE",
        "The node wants to know who calls; connect with a certificate, or log in.",
    ),
    ("SESSION_ENDED", "The session has ended or was ended; log in again."),
    (
        "NOT_ENCRYPTED",
        "A session was shown where others can read it; use https:// and log in again.",
    ),
    ("NO_PROVIDER", "The port has no identity provider; log in with a link."),
    (
        "PROVIDER_UNAVAILABLE",
        "The port's identity provider does not answer, or is not set up for this cluster.",
    ),
    (
        "LOGIN_REFUSED",
        "The identity provider does not say who has logged in; begin again.",
    ),
    (
        "LOOK_NOT_RECORDED",
        "The node cannot put on record who looks, and so shows nothing; ask another one.",
    ),
    ("ENTRY_BEYOND_HEAD", "The log does not have that many entries yet."),
    (
        "TOKEN_MALFORMED",
        "The text is not a token that was given out, or not all of it.",
    ),
    (
        "TOKEN_VERSION_UNKNOWN",
        "A newer version of the program gave the token out.",
    ),
    (
        "TOKEN_OF_OTHER_CALL",
        "The token is for listing and was given to a watch, or the other way round.",
    ),
    ("TOKEN_OF_OTHER_CLUSTER", "Another cluster gave the token out."),
    (
        "TOKEN_OF_OTHER_CONDITIONS",
        "The token was given out for other conditions.",
    ),
    ("TOKEN_TOO_OLD", "What follows the token is not kept any more."),
    (
        "LANE_NOT_RUNNING",
        "The lane has no home right now, or this node is cut off; attach again in a moment, at the next node.",
    ),
    (
        "LANE_ELSEWHERE",
        "Another node runs the lane; attach there, or without home_only.",
    ),
    (
        "TOO_MANY_WATCHERS",
        "The node follows the log for as many clients as it may; ask another one.",
    ),
    (
        "TOO_MANY_DEVICES",
        "The node has as many devices attached as it may; attach to another one.",
    ),
    ("INTERNAL", "A fault of the node; its log tells more."),
];

/// A code with its kind and meaning.
struct CodeMeaning {
    kind: &'static str,
    code: &'static str,
    meaning: &'static str,
}

pub(super) fn list(output: &mut Output, code: Option<&str>) -> Result<Exit, Failure> {
    let rows = rows(code)?;
    output.document(
        || {
            let rows: Vec<Value> = rows
                .iter()
                .map(|row| json!({ "kind": row.kind, "code": row.code, "meaning": row.meaning }))
                .collect();
            json!({ "reasons": rows })
        },
        |screen| {
            const COLUMNS: [Column<'_>; 3] = [
                Column::key("CODE"),
                Column::key("MEANING").prose(),
                Column::main("KIND"),
            ];
            let rows = rows
                .iter()
                .map(|row| vec![row.code.to_owned(), row.meaning.to_owned(), row.kind.to_owned()])
                .collect();
            screen.table(&COLUMNS, rows)
        },
    )?;
    Ok(Exit::Ok)
}

fn rows(code: Option<&str>) -> Result<Vec<CodeMeaning>, Failure> {
    let refusals = RefusalReason::ALL.iter().map(|reason| CodeMeaning {
        kind: "refusal",
        code: reason.as_str(),
        meaning: reason.meaning(),
    });
    let others = OTHERS.iter().map(|(code, meaning)| CodeMeaning {
        kind: "api",
        code,
        meaning,
    });
    // Some reasons are given to devices and to others alike.
    let devices_alone = DeviceReason::ALL.iter().filter(|reason| {
        let shared = RefusalReason::ALL.iter().map(|other| other.as_str());
        let mut shared = shared.chain(OTHERS.iter().map(|(code, _)| *code));
        shared.all(|code| code != reason.as_str())
    });
    let devices = devices_alone.map(|reason| CodeMeaning {
        kind: "device",
        code: reason.as_str(),
        meaning: reason.meaning(),
    });
    let findings = FindingCode::ALL.iter().map(|code| CodeMeaning {
        kind: "finding",
        code: code.as_str(),
        meaning: code.meaning().trim(),
    });
    let all = refusals.chain(others).chain(devices).chain(findings);
    let Some(code) = code else { return Ok(all.collect()) };
    let wanted = code.trim().to_ascii_uppercase();
    let found: Vec<CodeMeaning> = all.filter(|row| row.code == wanted).collect();
    if found.is_empty() {
        return Err(
            Failure::new(Exit::NotFound, format!("unknown reason or finding {code:?}"))
                .next("list all that this version knows: portcullis errors"),
        );
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_reason_is_listed_once_with_a_sentence() {
        let rows = rows(None).unwrap();
        assert!(rows.len() >= RefusalReason::ALL.len() + FindingCode::ALL.len());
        assert!(rows.iter().all(|row| row.meaning.ends_with('.')));
        let reasons = rows.iter().filter(|row| row.kind != "finding");
        let different: BTreeSet<_> = reasons.clone().map(|row| row.code).collect();
        assert_eq!(different.len(), reasons.count());
        assert!(
            DeviceReason::ALL
                .iter()
                .all(|reason| different.contains(reason.as_str()))
        );
    }

    #[test]
    fn pages_in_other_languages_have_a_sentence_for_every_refusal_and_finding() {
        let german = include_str!("../../console/texts/de.ftl");
        for row in rows(None).unwrap() {
            let kind = match row.kind {
                "refusal" => "refusal",
                "finding" => "finding",
                _ => continue,
            };
            assert!(
                german.contains(&format!("\n{kind}-{} = ", row.code)),
                "{kind} {}",
                row.code
            );
        }
    }

    #[test]
    fn one_code_is_found_in_any_case_and_an_unknown_one_is_not() {
        let found = rows(Some("wrong_stage")).unwrap();
        assert_eq!((found.len(), found[0].kind), (1, "refusal"));
        assert_eq!(rows(Some("NO_SUCH")).err().unwrap().exit, Exit::NotFound);
    }
}
