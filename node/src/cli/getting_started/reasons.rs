//! `portcullis errors`: explains error reasons and finding codes.

use clap::Args;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::message::DeviceReason;
use portcullis_domain::outcome::RefusalReason;
use serde_json::{Value, json};

use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

/// Arguments of `portcullis errors`.
#[derive(Debug, Clone, Args)]
pub struct ErrorsArgs {
    /// Only this reason or finding, such as WRONG_STAGE.
    pub code: Option<String>,
}

/// Error reasons that come from the API layer rather than the ledger.
const API_REASONS: &[(&str, &str)] = &[
    (
        "OUTCOME_UNKNOWN",
        "The write may still take effect; retry with the same request ID.",
    ),
    (
        "LOG_KEY_LOST",
        "No node has the secret of the log's signing key; replace it with `portcullis log rotate-key --lost`.",
    ),
    (
        "CLUSTER_SUPERSEDED",
        "A standby of this cluster was promoted; join the new cluster with an empty data directory.",
    ),
    ("NO_LEADER", "The cluster has no leader; retry shortly."),
    (
        "NO_QUORUM",
        "The node cannot reach a quorum, so it rejects writes and consistent reads; retry, or use another node.",
    ),
    ("NODE_STOPPED", "The node is shutting down; use another node."),
    (
        "DEADLINE_BEFORE_SUBMIT",
        "The request timed out while queued and had no effect; retry with a longer timeout.",
    ),
    ("OVERLOADED", "The node is overloaded; retry shortly."),
    (
        "DISK_FULL",
        "The node's disk is almost full, so it accepts no scans or photos; free space, or use another node.",
    ),
    (
        "CROSS_ORIGIN",
        "The HTTP API refuses web pages of other origins, and DNS names without TLS.",
    ),
    (
        "UNKNOWN_METHOD",
        "The HTTP API has no such method; /openapi.json lists them.",
    ),
    (
        "METHOD_NOT_ALLOWED",
        "Methods of the HTTP API take POST; /events and /openapi.json take GET.",
    ),
    (
        "UNSUPPORTED_MEDIA_TYPE",
        "The HTTP API takes application/json in UTF-8, optionally with gzip.",
    ),
    (
        "REQUEST_TOO_LARGE",
        "The HTTP request exceeds the size limit of its method.",
    ),
    (
        "COMMAND_TOO_LARGE",
        "The request exceeds the maximum size of a log entry.",
    ),
    (
        "COMMAND_UNREADABLE",
        "The leader runs a version that cannot read the request; retry after the upgrade.",
    ),
    (
        "ENTRY_NOT_HERE",
        "This part of the log is not available on the node; use another node.",
    ),
    ("NODE_NOT_READY", "The node is starting or lags; retry shortly."),
    (
        "INDEX_NOT_READY",
        "The node is opening or rebuilding its index; retry shortly, or use another node.",
    ),
    (
        "READING_MISSING",
        "No node has the readings, or the node that was queried for its local copy has none.",
    ),
    (
        "READING_AWAY",
        "The readings are on an unreachable node; retry when it is back.",
    ),
    (
        "TOO_MANY_READERS",
        "The node has reached its limit of concurrent downloads of readings, searches or reports; retry, or use another node.",
    ),
    (
        "REPORT_TIMEOUT",
        "The report did not finish in time; choose a shorter period, or raise both --timeout and the node's limits.call_ms.",
    ),
    (
        "ARCHIVE_UNAVAILABLE",
        "The readings are in the port's archive, which is unavailable; retry later.",
    ),
    (
        "NOT_PERMITTED",
        "The caller lacks the required role; see `access explain`, and contact an administrator.",
    ),
    (
        "OTHER_CLUSTER",
        "The call is for a different cluster, for example after a restore; try a node of the current cluster.",
    ),
    (
        "UPGRADING",
        "The cluster's data is being upgraded from an older release; `cluster status` says what it waits for.",
    ),
    (
        "CERTIFICATE_REFUSED",
        "The node rejected the certificate: it has expired, is revoked, or was issued by another CA.",
    ),
    (
        "NO_CERTIFICATE",
        "The node requires authentication; connect with a certificate, or log in.",
    ),
    ("SESSION_ENDED", "The session has expired or was ended; log in again."),
    (
        "NOT_ENCRYPTED",
        "A session was sent over an unencrypted connection; use https:// and log in again.",
    ),
    ("NO_PROVIDER", "The port has no identity provider; log in with a link."),
    (
        "PROVIDER_UNAVAILABLE",
        "The port's identity provider is unreachable, or is not configured for this cluster.",
    ),
    (
        "LOGIN_REFUSED",
        "The name, password or code is wrong, or the identity provider did not confirm the login; try again.",
    ),
    (
        "LOGIN_THROTTLED",
        "Too many logins from this address have failed; wait, or use a recovery code.",
    ),
    (
        "WEAK_PASSWORD",
        "The new password is too short, too long or easy to guess.",
    ),
    (
        "LOOK_NOT_RECORDED",
        "The node cannot write to the access log, so it withholds the data; use another node.",
    ),
    ("ENTRY_BEYOND_HEAD", "The log does not have that many entries yet."),
    ("TOKEN_MALFORMED", "The token is invalid or incomplete."),
    ("TOKEN_VERSION_UNKNOWN", "The token was issued by a newer version."),
    (
        "TOKEN_OF_OTHER_CALL",
        "A page token was passed to a watch, or a resume token to a list call.",
    ),
    ("TOKEN_OF_OTHER_CLUSTER", "The token was issued by another cluster."),
    (
        "TOKEN_OF_OTHER_CONDITIONS",
        "The token was issued for different filters.",
    ),
    ("TOKEN_TOO_OLD", "The data after this token is no longer kept."),
    (
        "LANE_NOT_RUNNING",
        "The lane is not running on any node, or this node is partitioned from the others; attach again shortly at the next node.",
    ),
    (
        "LANE_ELSEWHERE",
        "Another node runs the lane; attach there, or without home_only.",
    ),
    (
        "TOO_MANY_WATCHERS",
        "The node has reached its limit of watch streams; use another node.",
    ),
    (
        "TOO_MANY_DEVICES",
        "The node has reached its limit of attached devices; attach to another node.",
    ),
    ("INTERNAL", "Internal error; see the node's log."),
];

/// A code with its kind and meaning.
struct CodeMeaning {
    kind: &'static str,
    code: &'static str,
    meaning: &'static str,
}

pub(crate) fn list(output: &mut Output, code: Option<&str>) -> Result<Exit, Failure> {
    let rows = code_meanings(code)?;
    output.print_document(
        || {
            let rows: Vec<Value> = rows
                .iter()
                .map(|row| json!({ "kind": row.kind, "code": row.code, "meaning": row.meaning }))
                .collect();
            json!({ "reasons": rows })
        },
        |layout| {
            const COLUMNS: [Column<'_>; 3] = [
                Column::key("CODE"),
                Column::key("MEANING").wrapping(),
                Column::main("KIND"),
            ];
            let rows = rows
                .iter()
                .map(|row| vec![row.code.to_owned(), row.meaning.to_owned(), row.kind.to_owned()])
                .collect();
            layout.table(&COLUMNS, rows)
        },
    )?;
    Ok(Exit::Ok)
}

fn code_meanings(code: Option<&str>) -> Result<Vec<CodeMeaning>, Failure> {
    let refusals = RefusalReason::ALL.iter().map(|reason| CodeMeaning {
        kind: "refusal",
        code: reason.as_str(),
        meaning: reason.meaning(),
    });
    let api_reasons = API_REASONS.iter().map(|(code, meaning)| CodeMeaning {
        kind: "api",
        code,
        meaning,
    });
    // Skip device reasons that are already listed as refusals or API errors.
    let device_only = DeviceReason::ALL.iter().filter(|reason| {
        let listed_codes = RefusalReason::ALL.iter().map(|other| other.as_str());
        let mut listed_codes = listed_codes.chain(API_REASONS.iter().map(|(code, _)| *code));
        listed_codes.all(|code| code != reason.as_str())
    });
    let devices = device_only.map(|reason| CodeMeaning {
        kind: "device",
        code: reason.as_str(),
        meaning: reason.meaning(),
    });
    let findings = FindingCode::ALL.iter().map(|code| CodeMeaning {
        kind: "finding",
        code: code.as_str(),
        meaning: code.meaning().trim(),
    });
    let all = refusals.chain(api_reasons).chain(devices).chain(findings);
    let Some(code) = code else { return Ok(all.collect()) };
    let wanted = code.trim().to_ascii_uppercase();
    let found: Vec<CodeMeaning> = all.filter(|row| row.code == wanted).collect();
    if found.is_empty() {
        return Err(
            Failure::new(Exit::NotFound, format!("unknown reason or finding {code:?}"))
                .with_hint("list all known codes: portcullis errors"),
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
        let rows = code_meanings(None).unwrap();
        assert!(rows.len() >= RefusalReason::ALL.len() + FindingCode::ALL.len());
        assert!(rows.iter().all(|row| row.meaning.ends_with('.')));
        let reasons = rows.iter().filter(|row| row.kind != "finding");
        let unique_codes: BTreeSet<_> = reasons.clone().map(|row| row.code).collect();
        assert_eq!(unique_codes.len(), reasons.count());
        assert!(
            DeviceReason::ALL
                .iter()
                .all(|reason| unique_codes.contains(reason.as_str()))
        );
    }

    #[test]
    fn german_console_translates_every_refusal_and_finding() {
        let german = concat!(
            include_str!("../../../server/console/texts/de/shift.ftl"),
            include_str!("../../../server/console/texts/de/case.ftl")
        );
        for row in code_meanings(None).unwrap() {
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
    fn lookup_ignores_case_and_rejects_unknown_codes() {
        let found = code_meanings(Some("wrong_stage")).unwrap();
        assert_eq!((found.len(), found[0].kind), (1, "refusal"));
        assert_eq!(code_meanings(Some("NO_SUCH")).err().unwrap().exit, Exit::NotFound);
    }
}
