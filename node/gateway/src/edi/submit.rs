//! Submits a partner's files. After a cluster restore, resubmits lost files or reports them as lost.

use std::path::Path;
use std::time::Duration;

use portcullis_command::failure::{Exit, Failure, plain};
use portcullis_command::output::remark;
use portcullis_command::time;
use portcullis_domain::id::Digest;
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_proto::v1::{self, Stage};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::answer::Answer;
use super::journal::{self, Submission};
use super::partners::Partner;
use super::statuses::inspection;
use super::{Gateway, POLL, PROCESSED, REJECTED, folder, recovery};
use crate::fence::Site;
use crate::state::{read_if_present, replace};

/// Extends `--timeout` for large files: one extra second per this many bytes.
const BYTES_PER_SECOND: u64 = 20_000;
/// Total time per partner to wait for containers to pass selection before resubmitting their departures.
const SELECTION_WAIT: Duration = Duration::from_secs(30);

/// The cluster's response to a submitted file.
pub(super) enum Submitted {
    Read(Box<v1::SubmitDocumentResponse>),
    Refused(String),
    /// The file does not match its column mapping or layout. The cluster may not have raised an alarm.
    Unsuitable(String),
}

pub(super) async fn submit(
    site: &Site,
    partner: &Partner,
    request_id: String,
    bytes: &[u8],
) -> Result<Submitted, Failure> {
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
    let timeout = site.cluster.timeout() + Duration::from_secs(bytes.len() as u64 / BYTES_PER_SECOND);
    // Use a dedicated connection, so that a large file does not delay holds.
    let upload = Site::new(&site.id, &site.cluster.addresses(), timeout)?;
    match upload.cluster.ask(&request).await {
        Ok(response) => Ok(Submitted::Read(Box::new(response))),
        Err(failure) if failure.exit == Exit::Error && failure.field.as_deref() == Some("content") => {
            Ok(Submitted::Refused(failure.what))
        }
        Err(failure) if failure.field.as_deref() == Some("column_mapping") => Ok(Submitted::Unsuitable(failure.what)),
        Err(mut failure) => {
            failure.next.retain(|next| !next.contains("--request-id"));
            Err(failure)
        }
    }
}

/// Resubmits lost files from their archived copies in the original order, and reports those without a copy. Idempotent.
pub(super) async fn resubmit_lost(
    gateway: &Gateway<'_>,
    site: &Site,
    partner: &Partner,
    home: &Path,
) -> Result<(), Failure> {
    let mut all = journal::read(home)?;
    let is_unsettled = |one: &Submission| one.cluster != site.id && one.settled_in != site.id;
    if !all.iter().any(is_unsettled) {
        return Ok(());
    }
    let (recovery, mut missing, mut wait) = (site.recovery().await?, Vec::new(), SELECTION_WAIT);
    for one in all.iter_mut().filter(|one| is_unsettled(one)) {
        if one.is_lost(&recovery) {
            if let Some(summary) = resubmit(site, partner, home, one, &mut wait).await? {
                (one.cluster, one.log_size) = (site.id.clone(), site.log_size().await?);
                one.settled_in.clear();
                gateway.report(&partner.name, &one.file, "resubmitted", &summary, json!({}))?;
                continue;
            }
            missing.push(one.clone());
        }
        one.settled_in.clone_from(&site.id);
    }
    name_lost(gateway, site, partner, home, &missing).await?;
    journal::write(home, &all)
}

/// Resubmits one file and returns a summary of the results, or `None` if there is no usable copy.
async fn resubmit(
    site: &Site,
    partner: &Partner,
    home: &Path,
    lost: &Submission,
    wait: &mut Duration,
) -> Result<Option<String>, Failure> {
    let copy = |directory| read_if_present(&home.join(directory).join(&lost.copy));
    let Some(bytes) = copy(PROCESSED)?.or(copy(REJECTED)?) else {
        return Ok(None);
    };
    // Wait for selection, or a gate-out replayed right after its manifest would count as an exit without a release.
    let deadline = Instant::now() + *wait;
    for container in &lost.departed {
        while Instant::now() < deadline && awaits_selection(site, container).await? {
            sleep(POLL).await;
        }
    }
    *wait = deadline.saturating_duration_since(Instant::now());
    let id = Digest::of(format!("{} {}", site.id, lost.copy).as_bytes()).to_string();
    Ok(match submit(site, partner, format!("edi-{id:.40}"), &bytes).await? {
        Submitted::Read(response) => Some(Answer::of(&response).summary()),
        Submitted::Refused(_) | Submitted::Unsuitable(_) => None,
    })
}

async fn awaits_selection(site: &Site, container: &str) -> Result<bool, Failure> {
    let found = inspection(&site.cluster, Target::EquipmentId(container.to_owned())).await?;
    Ok(found.is_none_or(|one| matches!(one.stage(), Stage::Announced | Stage::Profiled)))
}

/// Reports lost files in the gateway's output, in a text file for the partner, and in the cluster's recovery list.
async fn name_lost(
    gateway: &Gateway<'_>,
    site: &Site,
    partner: &Partner,
    home: &Path,
    missing: &[Submission],
) -> Result<(), Failure> {
    let Some(first) = missing.first() else {
        return Ok(());
    };
    let (name, mut text) = (format!("lost-{}.txt", site.id), String::new());
    for one in missing {
        let at = time::with_day(one.at_ms);
        let detail = match one.reference.as_str() {
            "" => format!("submitted {at}: {}", one.summary),
            reference => format!("interchange {reference}, submitted {at}: {}", one.summary),
        };
        text += &(plain(&format!("{}: {detail}", one.file)) + "\n");
        let more = json!({ "reference": one.reference, "submitted_at_ms": one.at_ms });
        gateway.report(&partner.name, &one.file, "lost", &detail, more)?;
    }
    replace(&home.join(&name), text.as_bytes())?;
    let notice = format!("A restore has lost these files. Put them into the folder again, in this order.\n{text}");
    if let Err(failure) = folder::answer(partner, &name, notice.as_bytes()) {
        remark(failure.what);
    }
    let lost = format!(
        "Ask {} to resend its files since {} ({} lost). The gateway lists them in {0}/{name}.",
        partner.name,
        time::with_day(first.at_ms),
        missing.len(),
    );
    remark(lost.clone());
    let request = v1::ReportStoppedRequest {
        terminal: partner.terminal.clone(),
        more: true,
        lost,
        ..Default::default()
    };
    if let Some(why) = recovery::send(site, request).await? {
        remark(plain(&format!(
            "The cluster rejects the report of the lost files: {why}"
        )));
    }
    Ok(())
}
