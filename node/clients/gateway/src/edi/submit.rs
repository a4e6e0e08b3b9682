//! Submits a partner's files. After a cluster restore, resubmits lost files or reports them as lost.

use std::path::Path;
use std::time::Duration;

use portcullis_command::failure::{Exit, Failure, sanitize_text};
use portcullis_command::output::print_stderr;
use portcullis_command::time;
use portcullis_domain::id::Digest;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_proto::v1::{self, Stage};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::journal::{self, Submission};
use super::outcome::FileOutcome;
use super::partners::Partner;
use super::statuses::fetch_inspection;
use super::{Gateway, POLL_INTERVAL, PROCESSED_DIR, REJECTED_DIR, folder, recovery};
use crate::fence::Site;
use crate::state::{read_if_present, replace_file};

/// Extends `--timeout` for large files: one extra second per this many bytes.
const TIMEOUT_BYTES_PER_SECOND: u64 = 20_000;
/// Before resubmitting a departure, the gateway waits for the cluster to decide whether that container needs a control
/// ("selection"). This limits the total wait per partner.
const SELECTION_WAIT: Duration = Duration::from_secs(30);

/// The cluster's response to a submitted file.
pub(super) enum SubmitOutcome {
    Parsed(Box<v1::SubmitDocumentResponse>),
    Refused(String),
    /// The file does not match its column mapping or layout. The cluster may not have raised an alarm.
    MappingMismatch(String),
}

pub(super) async fn submit(
    site: &Site,
    partner: &Partner,
    request_id: String,
    bytes: &[u8],
) -> Result<SubmitOutcome, Failure> {
    let request = v1::SubmitDocumentRequest {
        context: Some(v1::RequestContext {
            source: partner.source.clone(),
            request_id,
            principal: partner.source.clone(),
        }),
        content: bytes.to_vec().into(),
        column_mapping: partner.mapping_for(bytes).to_vec().into(),
        terminal: partner.terminal.clone(),
        ..Default::default()
    };
    let timeout = site.cluster.timeout() + Duration::from_secs(bytes.len() as u64 / TIMEOUT_BYTES_PER_SECOND);
    // Use a dedicated connection, so that a large file does not delay holds.
    let upload = Site::new(&site.id, &site.cluster.addresses(), timeout)?;
    match upload.cluster.call(&request).await {
        Ok(response) => Ok(SubmitOutcome::Parsed(Box::new(response))),
        Err(failure) if failure.exit == Exit::Error && failure.field.as_deref() == Some("content") => {
            Ok(SubmitOutcome::Refused(failure.what))
        }
        Err(failure) if failure.field.as_deref() == Some("column_mapping") => {
            Ok(SubmitOutcome::MappingMismatch(failure.what))
        }
        Err(mut failure) => {
            failure.next.retain(|hint| !hint.contains("--request-id"));
            Err(failure)
        }
    }
}

/// Resubmits lost files from their archived copies in the original order, and reports those without a copy. Idempotent.
pub(super) async fn resubmit_lost(
    gateway: &Gateway<'_>,
    site: &Site,
    partner: &Partner,
    partner_dir: &Path,
) -> Result<(), Failure> {
    let mut entries = journal::read(partner_dir)?;
    let is_unsettled = |entry: &Submission| entry.cluster != site.id && entry.settled_in != site.id;
    if !entries.iter().any(is_unsettled) {
        return Ok(());
    }
    let (recovery, mut missing, mut wait_budget) = (site.recovery_state().await?, Vec::new(), SELECTION_WAIT);
    for entry in entries.iter_mut().filter(|entry| is_unsettled(entry)) {
        if entry.is_lost(&recovery) {
            if let Some(summary) = resubmit(site, partner, partner_dir, entry, &mut wait_budget).await? {
                (entry.cluster, entry.log_size) = (site.id.clone(), site.log_size().await?);
                entry.settled_in.clear();
                gateway.report_result(&partner.name, &entry.file, "resubmitted", &summary, json!({}))?;
                continue;
            }
            missing.push(entry.clone());
        }
        entry.settled_in.clone_from(&site.id);
    }
    report_lost(gateway, site, partner, partner_dir, &missing).await?;
    journal::write(partner_dir, &entries)
}

/// Resubmits one file and returns a summary of the results, or `None` if there is no usable copy.
async fn resubmit(
    site: &Site,
    partner: &Partner,
    partner_dir: &Path,
    lost: &Submission,
    wait_budget: &mut Duration,
) -> Result<Option<String>, Failure> {
    let read_copy = |directory| read_if_present(&partner_dir.join(directory).join(&lost.copy));
    let Some(bytes) = read_copy(PROCESSED_DIR)?.or(read_copy(REJECTED_DIR)?) else {
        return Ok(None);
    };
    // Wait for selection, or a gate-out replayed right after its manifest would count as an exit without a release.
    let deadline = Instant::now() + *wait_budget;
    for container in &lost.departed {
        while Instant::now() < deadline && awaits_selection(site, container).await? {
            sleep(POLL_INTERVAL).await;
        }
    }
    *wait_budget = deadline.saturating_duration_since(Instant::now());
    let id = Digest::of(format!("{} {}", site.id, lost.copy).as_bytes()).to_string();
    Ok(match submit(site, partner, format!("edi-{id:.40}"), &bytes).await? {
        SubmitOutcome::Parsed(response) => Some(FileOutcome::from_response(&response).summary()),
        SubmitOutcome::Refused(_) | SubmitOutcome::MappingMismatch(_) => None,
    })
}

async fn awaits_selection(site: &Site, container: &str) -> Result<bool, Failure> {
    let found = fetch_inspection(&site.cluster, Target::EquipmentId(container.to_owned())).await?;
    Ok(found.is_none_or(|case| matches!(case.stage(), Stage::Announced | Stage::Profiled)))
}

/// Reports lost files in the gateway's output, in a text file for the partner, and in the cluster's recovery list.
async fn report_lost(
    gateway: &Gateway<'_>,
    site: &Site,
    partner: &Partner,
    partner_dir: &Path,
    missing: &[Submission],
) -> Result<(), Failure> {
    let Some(first) = missing.first() else {
        return Ok(());
    };
    let (name, mut text) = (format!("lost-{}.txt", site.id), String::new());
    for entry in missing {
        let at = time::format_date_time(entry.at_ms);
        let detail = match entry.reference.as_str() {
            "" => format!("submitted {at}: {}", entry.summary),
            reference => format!("interchange {reference}, submitted {at}: {}", entry.summary),
        };
        text += &(sanitize_text(&format!("{}: {detail}", entry.file)) + "\n");
        let extra_fields = json!({ "reference": entry.reference, "submitted_at_ms": entry.at_ms });
        gateway.report_result(&partner.name, &entry.file, "lost", &detail, extra_fields)?;
    }
    replace_file(&partner_dir.join(&name), text.as_bytes())?;
    let notice = format!("A restore has lost these files. Put them into the folder again, in this order.\n{text}");
    if let Err(failure) = folder::write_receipt(partner, &name, notice.as_bytes()) {
        print_stderr(failure.what);
    }
    let lost = format!(
        "Ask {} to resend its files since {} ({} lost). The gateway lists them in {0}/{name}.",
        partner.name,
        time::format_date_time(first.at_ms),
        missing.len(),
    );
    print_stderr(lost.clone());
    let request = v1::ReportStoppedRequest {
        terminal: partner.terminal.clone(),
        // This request does not complete the terminal's report of stopped containers.
        more: true,
        lost,
        ..Default::default()
    };
    if let Some(reason) = recovery::send_stop_report(site, request).await? {
        print_stderr(sanitize_text(&format!(
            "The cluster rejects the report of the lost files: {reason}"
        )));
    }
    Ok(())
}
