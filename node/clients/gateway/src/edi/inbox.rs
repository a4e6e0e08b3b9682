//! Processes a partner's inbox: submits each complete file, acknowledges it, and then removes or archives it.

use std::cell::RefCell;
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_command::failure::{Failure, sanitize_text};
use portcullis_command::json::to_json;
use portcullis_command::time;
use portcullis_domain::id::Digest;
use portcullis_edifact::{
    self as edifact, BYTES_MAX, Envelope, Format, GatewayFault, OutgoingEnvelope, ReadError, ReadOptions, SyntaxFault,
    Verdict,
};
use portcullis_proto::v1;
use rustix::fs::OFlags;
use serde_json::json;

use super::completeness::{Completeness, check_completeness, is_text_table};
use super::journal::{self, Submission};
use super::outbox::Outbox;
use super::outcome::FileOutcome;
use super::partners::Partner;
use super::submit::{SubmitOutcome, resubmit_lost, submit};
use super::{Gateway, PROCESSED_DIR, REJECTED_DIR, consumed, folder};
use crate::fence::Site;
use crate::state::{create_private_dir, io_context, sync_dir, write_durably};

/// A file is normally read once it has been unchanged for the settle time. A table without a final line break may still
/// be incomplete, so it must be unchanged for this many times as long.
pub(super) const AMBIGUOUS_SETTLE_FACTOR: u32 = 5;

/// Transfers write multiples of this size, so a table of such a length has probably stalled, even at the end of a row.
const TRANSFER_BLOCK_BYTES: usize = 4096;

/// Interval between repeated alarms for a blocked inbox.
const BLOCKED_ALARM_INTERVAL_MS: u64 = 3_600_000;

/// A file with its metadata at the time the directory was listed.
struct ListedFile {
    path: PathBuf,
    metadata: Metadata,
}

/// The result of the checks that precede submission.
enum PrecheckOutcome {
    Submit,
    /// The file is truncated but may still be growing.
    Wait(String),
    Reject(SyntaxFault, String),
}

/// The result of one poll of an inbox.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct PollOutcome {
    /// The poll stopped at a file that changed too recently.
    pub(super) has_unsettled_file: bool,
}

impl ListedFile {
    fn name(&self) -> String {
        self.path.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// Returns an ID that is unique per delivery, even for the same content under the same name.
    fn delivery_id(&self) -> String {
        let file = &self.metadata;
        let fingerprint = format!(
            "{:?} {} {} {} {}",
            self.path.file_name(),
            file.ino(),
            file.len(),
            file.ctime(),
            file.ctime_nsec()
        );
        format!("edi-{:.40}", Digest::of(fingerprint.as_bytes()).to_string())
    }

    /// Returns the name of the archived copy. It is stable across crashes but differs for the next file of the same
    /// name.
    fn archive_name(&self) -> String {
        let file = &self.metadata;
        format!("{}.{:09}-{:.50}", file.ctime(), file.ctime_nsec(), self.name())
    }

    /// Prefixes the name with the ctime and `label`. Long names are truncated at the start, so that a rejected file's
    /// copy keeps its extension.
    fn labelled_name(&self, label: &str) -> String {
        let name = self.name();
        let start = name.char_indices().nth_back(49).map_or(0, |(offset, _)| offset);
        format!("{}-{}-{}", self.metadata.ctime(), label.to_uppercase(), &name[start..])
    }

    fn remove(&self, content: &[u8]) -> Result<(), Failure> {
        if is_text_table(content) {
            let name = self.labelled_name(&self.metadata.ino().to_string());
            return consumed::hide(&self.path, self.metadata.len(), &name);
        }
        io_context(&self.path, "remove the file", fs::remove_file(&self.path))
    }

    fn is_unchanged(&self) -> bool {
        let fingerprint = |file: &Metadata| (file.ino(), file.len(), file.ctime(), file.ctime_nsec());
        fs::symlink_metadata(&self.path).is_ok_and(|current| fingerprint(&current) == fingerprint(&self.metadata))
    }

    /// Reads up to one byte past the parser's size limit. Does not follow symlinks, which would let a partner submit
    /// other files on this host.
    fn read(&self) -> io::Result<Vec<u8>> {
        let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
        let mut bytes = Vec::new();
        let file = File::options().read(true).custom_flags(flags).open(&self.path)?;
        file.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

/// Returns the time since the last change. Uses ctime, because uploads often preserve the sender's mtime.
pub(super) fn age(file: &Metadata) -> Duration {
    let changed_ms = file
        .ctime()
        .saturating_mul(1_000)
        .saturating_add(file.ctime_nsec() / 1_000_000);
    Duration::from_millis(time::now().saturating_sub(u64::try_from(changed_ms).unwrap_or(0)))
}

/// Lists the regular, non-hidden files in `directory`, oldest first.
fn list(directory: &Path) -> Result<Vec<ListedFile>, Failure> {
    let mut files = Vec::new();
    for entry in io_context(directory, "list the directory", fs::read_dir(directory))? {
        let entry = io_context(directory, "list the directory", entry)?;
        // The file may have been renamed since it was listed.
        if let Some(metadata) = entry.metadata().ok().filter(Metadata::is_file) {
            files.push(ListedFile {
                path: entry.path(),
                metadata,
            });
        }
    }
    files.retain(|file| !file.name().starts_with('.'));
    files.sort_by_cached_key(|file| (file.metadata.mtime(), file.metadata.mtime_nsec(), file.path.clone()));
    Ok(files)
}

/// Deletes expired copies, journal entries and receipts. The copies contain personal names.
pub(super) fn prune(gateway: &Gateway<'_>, outbox: &Outbox) -> Result<(), Failure> {
    let partner_dir = &outbox.partner_dir;
    for (name, retention) in [
        (PROCESSED_DIR, gateway.settings.processed_retention),
        (REJECTED_DIR, gateway.settings.rejected_retention),
    ] {
        let directory = partner_dir.join(name);
        create_private_dir(&directory)?;
        for file in list(&directory)?.iter().filter(|file| age(&file.metadata) >= retention) {
            io_context(&file.path, "remove the file", fs::remove_file(&file.path))?;
        }
    }
    journal::prune(partner_dir, time::now())?;
    if gateway.lease.check().is_err() {
        return Ok(());
    }
    let receipts = folder::receipts_directory(&outbox.partner).map(|directory| list(&directory));
    for file in receipts.transpose()?.unwrap_or_default() {
        let is_receipt = ["ACCEPTED-", "REJECTED-"]
            .iter()
            .any(|result| file.name().contains(result));
        if is_receipt && age(&file.metadata) >= gateway.settings.rejected_retention {
            io_context(&file.path, "remove the file", fs::remove_file(&file.path))?;
        }
    }
    Ok(())
}

/// Processes the inbox files in order. Stops at the first file that cannot be processed yet, so that a cancellation
/// never overtakes the document that it cancels. The exceptions are locked and truncated files, which later files may
/// overtake.
pub(super) async fn poll(gateway: &Gateway<'_>, outbox: &RefCell<Outbox>) -> Result<PollOutcome, Failure> {
    let partner = outbox.borrow().partner.clone();
    // The status sync loop reports why a lease has lapsed.
    let Some(inbox) = partner.inbox.as_ref().filter(|_| gateway.lease.check().is_ok()) else {
        return Ok(PollOutcome::default());
    };
    let prepared = folder::prepare_inbox(&partner, inbox, &outbox.borrow().partner_dir, &gateway.lease);
    // A cluster is ready once it has been told which containers its predecessor had stopped. Errors are ignored here,
    // because the status sync loop reports them.
    let ready_site = || {
        gateway
            .fence
            .current_site()
            .ok()
            .filter(|site| site.id == *gateway.stops_reported_to.borrow())
    };
    let Some(site) = ready_site() else {
        return prepared.map(|()| PollOutcome::default());
    };
    if outbox.borrow().resubmitted_to != site.id {
        let partner_dir = outbox.borrow().partner_dir.clone();
        Box::pin(resubmit_lost(gateway, &site, &partner, &partner_dir)).await?;
        outbox.borrow_mut().resubmitted_to.clone_from(&site.id);
    }
    gateway.lease.check()?;
    let swept = prepared.and_then(|()| consumed::sweep(inbox, consumed::RETENTION));
    let files = match swept.and_then(|()| list(inbox)) {
        Ok(files) => files,
        Err(failure) => return Err(Box::pin(report_blocked(&site, &partner, failure)).await),
    };
    for file in files {
        if ready_site().is_none_or(|current| current.id != site.id) {
            break;
        }
        if folder::is_ignored(&file.name()) {
            continue;
        }
        if age(&file.metadata) < gateway.settings.settle_time {
            return Ok(PollOutcome {
                has_unsettled_file: true,
            });
        }
        let may_grow = age(&file.metadata) < gateway.settings.incomplete_timeout;
        // Locks are honoured only for a limited time, so that a stale lock file cannot block a document forever.
        if may_grow && folder::is_locked(inbox, &file.name()) {
            continue;
        }
        if may_grow && gateway.truncated_deliveries.borrow().contains(&file.delivery_id()) {
            continue;
        }
        let bytes = file.read();
        if !file.is_unchanged() {
            return Ok(PollOutcome {
                has_unsettled_file: true,
            });
        }
        let bytes = match io_context(&file.path, "read the file", bytes) {
            Ok(bytes) => bytes,
            Err(failure) => return Err(Box::pin(report_blocked(&site, &partner, failure)).await),
        };
        let is_recent = age(&file.metadata) < gateway.settings.settle_time * AMBIGUOUS_SETTLE_FACTOR;
        if is_recent && is_text_table(&bytes) && check_completeness(&bytes) == Completeness::Ambiguous {
            return Ok(PollOutcome {
                has_unsettled_file: true,
            });
        }
        outbox.borrow_mut().recover()?;
        let acknowledged = outbox.borrow().has_acknowledged(&file.delivery_id());
        if !acknowledged && !process_file(gateway, &site, outbox, &partner, &file, &bytes, may_grow).await? {
            continue;
        }
        // If a new file has replaced this one, leave it for the next poll.
        if file.is_unchanged() {
            gateway.lease.check()?;
            if let Err(failure) = file.remove(&bytes) {
                return Err(Box::pin(report_blocked(&site, &partner, failure)).await);
            }
            sync_dir(inbox)?;
        }
        gateway.truncated_deliveries.borrow_mut().remove(&file.delivery_id());
    }
    Ok(PollOutcome::default())
}

/// Raises an alarm about the failure that blocks an inbox, and returns that failure. The alarm is raised by submitting
/// a generated file that is marked as rejected.
async fn report_blocked(site: &Site, partner: &Partner, mut failure: Failure) -> Failure {
    let notice =
        GatewayFault::InboxBlocked.to_rejected_file(time::now() / BLOCKED_ALARM_INTERVAL_MS, failure.what.as_bytes());
    let request_id = format!("edi-{:.40}", Digest::of(&notice).to_string());
    if let Err(submit_error) = submit(site, partner, request_id, &notice).await {
        failure.what = format!("{}; customs was not notified: {}", failure.what, submit_error.what);
    }
    failure
}

fn precheck(partner: &Partner, bytes: &[u8], may_grow: bool) -> PrecheckOutcome {
    if Format::detect(bytes, &[]) == Format::Edifact {
        return check_interchange(partner, bytes, may_grow);
    }
    let reason = match check_completeness(bytes) {
        _ if bytes.len() > BYTES_MAX => format!("the file has more than {} MiB; split it", BYTES_MAX >> 20),
        Completeness::Truncated(fault) if may_grow => return PrecheckOutcome::Wait(fault.to_owned()),
        Completeness::Truncated(fault) => format!("{fault}; save or copy the whole file again"),
        _ if partner.is_test => {
            "a test partner's files must be EDIFACT, since other formats cannot be marked as tests".to_owned()
        }
        _ if may_grow && bytes.len().is_multiple_of(TRANSFER_BLOCK_BYTES) && is_text_table(bytes) => {
            return PrecheckOutcome::Wait("the table ends at a block boundary, as a stalled transfer does".to_owned());
        }
        Completeness::Complete | Completeness::Ambiguous => return PrecheckOutcome::Submit,
    };
    PrecheckOutcome::Reject(SyntaxFault::Unspecified, reason)
}

fn check_interchange(partner: &Partner, bytes: &[u8], may_grow: bool) -> PrecheckOutcome {
    let interchange = match edifact::read(bytes, &ReadOptions::default(), || [0; 16]) {
        Ok(interchange) => interchange,
        // A partial upload can end in the middle of a multi-byte character.
        Err(error @ (ReadError::Truncated { .. } | ReadError::Encoding(_))) if may_grow => {
            return PrecheckOutcome::Wait(error.to_string());
        }
        Err(error) => return PrecheckOutcome::Reject((&error).into(), error.to_string()),
    };
    let accepts_any_sender = partner.address.id.is_empty() && partner.other_senders.is_empty();
    let accepts_any_recipient = partner.port_address.id.is_empty() && partner.other_port_ids.is_empty();
    let is_known = |sender: &String| {
        accepts_any_sender
            || sender.is_empty()
            || *sender == partner.address.id
            || partner.other_senders.contains(sender)
    };
    if let Some(sender) = interchange
        .messages
        .iter()
        .map(|message| &message.sender)
        .find(|sender| !is_known(sender))
    {
        let reason = format!(
            "the sender in UNB is {sender}, not {}; correct it, or have it added to other_senders",
            partner.address.id
        );
        return PrecheckOutcome::Reject(SyntaxFault::UnknownSender, reason);
    }
    let is_ours = |id: &&String| {
        accepts_any_recipient
            || id.is_empty()
            || [&partner.port_address.id]
                .into_iter()
                .chain(&partner.other_port_ids)
                .any(|ours| ours.eq_ignore_ascii_case(id))
    };
    if let Some(recipient) = interchange
        .messages
        .iter()
        .map(|message| &message.recipient)
        .find(|id| !is_ours(id))
    {
        let reason = format!(
            "the recipient in UNB is {recipient}, not {}; correct it, or have it added to other_ids",
            partner.port_address.id
        );
        return PrecheckOutcome::Reject(SyntaxFault::OtherRecipient, reason);
    }
    if !partner.is_test && edifact::is_test(bytes) {
        let reason = "the file is a test; send it without the test indicator in UNB and function 53 in BGM".to_owned();
        return PrecheckOutcome::Reject(SyntaxFault::Test, reason);
    }
    PrecheckOutcome::Submit
}

/// Submits and acknowledges one file. Returns `false` if the file is incomplete and must stay in the inbox.
async fn process_file(
    gateway: &Gateway<'_>,
    site: &Site,
    outbox: &RefCell<Outbox>,
    partner: &Partner,
    file: &ListedFile,
    bytes: &[u8],
    may_grow: bool,
) -> Result<bool, Failure> {
    let (name, partner_dir) = (file.name(), outbox.borrow().partner_dir.clone());
    let add_context = |mut failure: Failure| {
        failure.what = format!("{} stays in the inbox: {}", file.path.display(), failure.what);
        failure
    };
    // Never acknowledge an acknowledgement, which would loop forever.
    if let Some(rejections) = edifact::read_rejections(bytes) {
        let is_rejection = !rejections.is_empty();
        if is_rejection && !(partner.is_test && edifact::is_test(bytes)) {
            // The alarm lists the container numbers in the notice, and a rejection often has only our reference.
            let containers = outbox.borrow_mut().mark_rejected(&rejections)?;
            let named = String::from_iter(containers.iter().map(|container| format!("\nRFF+EQ:{container}'")));
            let mut notice =
                GatewayFault::PartnerRejected.to_rejected_file(file.metadata.ctime().cast_unsigned(), bytes);
            notice.extend(named.bytes().take(BYTES_MAX.saturating_sub(notice.len())));
            // A retry may resolve other containers, so the request ID depends on them.
            let request_id = Digest::of(format!("{}{named}", file.delivery_id()).as_bytes()).to_string();
            submit(site, partner, format!("edi-{request_id:.40}"), &notice)
                .await
                .map_err(add_context)?;
        }
        let (result, detail) = match is_rejection {
            true => (
                "partner_error",
                "the partner reports an error in a file that it was sent",
            ),
            false => ("acknowledgement", "the partner acknowledges a file that it was sent"),
        };
        let reasons = Vec::from_iter(is_rejection.then(|| detail.to_owned()));
        archive(gateway, &partner_dir, file, bytes, &reasons)?;
        gateway.report_result(&partner.name, &name, result, detail, json!({}))?;
        return Ok(true);
    }
    let envelope = edifact::read_envelope(bytes);
    let reference = envelope.as_ref().map_or("", |envelope| envelope.reference.as_str());
    let reject = async |fault: SyntaxFault, reason: String| {
        // Submit the file marked as rejected, so that the cluster also refuses it and customs is notified.
        if !edifact::is_test(bytes) {
            let notice = edifact::mark_rejected(bytes, &reason);
            Box::pin(submit(site, partner, file.delivery_id(), &notice))
                .await
                .map_err(add_context)?;
        }
        Ok::<FileOutcome, Failure>(FileOutcome::rejection(reference, fault, reason))
    };
    let mut outcome = match precheck(partner, bytes, may_grow) {
        PrecheckOutcome::Wait(error) => {
            gateway.truncated_deliveries.borrow_mut().insert(file.delivery_id());
            let detail = format!(
                "waiting up to {} s for the rest: {error}",
                gateway.settings.incomplete_timeout.as_secs()
            );
            gateway.report_result(&partner.name, &name, "incomplete", &detail, json!({}))?;
            return Ok(false);
        }
        PrecheckOutcome::Reject(fault, reason) => reject(fault, reason).await?,
        PrecheckOutcome::Submit => match submit(site, partner, file.delivery_id(), bytes)
            .await
            .map_err(add_context)?
        {
            SubmitOutcome::Parsed(response) => {
                let outcome = FileOutcome::from_response(&response);
                let submission = Submission {
                    file: name.clone(),
                    copy: file.archive_name(),
                    reference: reference.to_owned(),
                    summary: outcome.summary(),
                    departed: departed_containers(&response),
                    at_ms: time::now(),
                    cluster: site.id.clone(),
                    log_size: site.log_size().await.map_err(add_context)?,
                    settled_in: String::new(),
                };
                journal::append(&partner_dir, &submission)?;
                outcome
            }
            SubmitOutcome::MappingMismatch(reason) => reject(SyntaxFault::Unspecified, reason).await?,
            SubmitOutcome::Refused(reason) => FileOutcome::rejection(reference, SyntaxFault::Unspecified, reason),
        },
    };
    if Format::detect(bytes, &[]) != Format::Edifact {
        for message in outcome.messages.iter_mut().filter(|ack| ack.reference.is_empty()) {
            message.reference = format!("{name:.35}");
        }
    }
    let reasons = outcome.reasons();
    archive(gateway, &partner_dir, file, bytes, &reasons)?;
    let (result, detail) = match (outcome.verdict(), reasons.first()) {
        (Verdict::Rejected, Some(reason)) => ("rejected", reason.clone()),
        (Verdict::Accepted, _) => ("accepted", outcome.summary()),
        _ => ("partly_accepted", outcome.summary()),
    };
    gateway.lease.check()?;
    let receipt_name = file.labelled_name(result);
    let copied = if reasons.is_empty() {
        Ok(())
    } else {
        folder::write_receipt(partner, &receipt_name, bytes)
    };
    let write_text = |()| {
        folder::write_receipt(
            partner,
            &format!("{receipt_name}.txt"),
            outcome.receipt_text(&name).as_bytes(),
        )
    };
    if let Err(failure) = copied.and_then(write_text) {
        return Err(Box::pin(report_blocked(site, partner, add_context(failure))).await);
    }
    acknowledge(&mut outbox.borrow_mut(), file, envelope.as_ref(), &outcome)?;
    let extra_fields = json!({ "counts": to_json("DocumentCounts", &outcome.counts) });
    gateway.report_result(&partner.name, &name, result, &detail, extra_fields)?;
    Ok(true)
}

fn departed_containers(response: &v1::SubmitDocumentResponse) -> Vec<String> {
    let containers = response.messages.iter().flat_map(|message| &message.containers);
    let departed = containers.filter(|result| result.outcome() == v1::ContainerOutcome::Departed);
    departed.map(|result| result.equipment_id.clone()).collect()
}

/// Archives a copy of the file. If `reasons` is not empty, all or part of the file was rejected, and the reasons are
/// stored beside it. Any other file is archived only if a retention period for processed files is configured.
fn archive(
    gateway: &Gateway<'_>,
    partner_dir: &Path,
    file: &ListedFile,
    bytes: &[u8],
    reasons: &[String],
) -> Result<(), Failure> {
    if reasons.is_empty() && gateway.settings.processed_retention.is_zero() {
        return Ok(());
    }
    let directory = partner_dir.join(if reasons.is_empty() {
        PROCESSED_DIR
    } else {
        REJECTED_DIR
    });
    create_private_dir(&directory)?;
    let name = file.archive_name();
    write_durably(&directory.join(&name), bytes, 0o600)?;
    if !reasons.is_empty() {
        let text: String = reasons.iter().map(|reason| sanitize_text(reason) + "\n").collect();
        write_durably(&directory.join(format!("{name}.reason.txt")), text.as_bytes(), 0o600)?;
    }
    sync_dir(&directory)
}

/// Builds a response envelope that echoes the routing addresses of the partner's interchange.
fn reply_envelope(envelope: &OutgoingEnvelope, received: Option<&Envelope>) -> OutgoingEnvelope {
    let mut reply = envelope.clone();
    if let Some(received) = received.filter(|received| received.sender.id == envelope.recipient.id) {
        reply.recipient.routing.clone_from(&received.sender.routing);
        reply.sender.routing.clone_from(&received.recipient.routing);
    }
    reply
}

/// Sends the EDIFACT acknowledgements for a file: CONTRL for its syntax, and APERAK for the result of each message.
fn acknowledge(
    outbox: &mut Outbox,
    file: &ListedFile,
    received: Option<&Envelope>,
    outcome: &FileOutcome,
) -> Result<(), Failure> {
    outbox.recover()?;
    let mut outgoing = Vec::new();
    let received = received.filter(|_| !outbox.partner.text_receipts);
    let always_send_contrl = outbox.partner.always_send_contrl;
    if let Some(received) = received
        .filter(|header| (always_send_contrl || header.acknowledgement_requested) && !header.reference.is_empty())
    {
        outgoing.push(outbox.build_file("CONTRL", Vec::new(), |envelope, _| {
            edifact::contrl(&reply_envelope(envelope, Some(received)), received, outcome.fault)
        }));
    }
    if outbox.partner.send_aperak {
        for messages in outcome.messages.chunks(outbox.partner.messages_per_file) {
            outgoing.push(outbox.build_file("APERAK", Vec::new(), |envelope, _| {
                edifact::aperak(&reply_envelope(envelope, received), messages)
            }));
        }
    }
    outbox.send(outgoing, Vec::new(), Some(&file.delivery_id()))
}

#[cfg(test)]
mod tests {
    use super::super::outbox::tests::open_outbox;
    use super::*;

    const FILE: &str =
        "UNB+UNOA:2+NORTH+CUSTOMS+260301:1200+7'UNH+1+COPRAR:D:95B:UN'BGM+43+A+9'EQD+CN+CBHU6192031'UNT+4+1'UNZ+1+7'";

    #[test]
    fn truncated_file_waits_and_is_rejected_after_timeout() {
        let base = tempfile::tempdir().unwrap();
        let partner = open_outbox(base.path()).partner;
        for length in 0..FILE.len() - 1 {
            let bytes = &FILE.as_bytes()[..length];
            assert!(
                matches!(precheck(&partner, bytes, true), PrecheckOutcome::Wait(_)),
                "{length}"
            );
            assert!(
                matches!(precheck(&partner, bytes, false), PrecheckOutcome::Reject(..)),
                "{length}"
            );
        }
        assert!(matches!(
            precheck(&partner, FILE.as_bytes(), true),
            PrecheckOutcome::Submit
        ));
    }

    #[test]
    fn table_that_ends_at_a_block_boundary_waits_and_is_then_submitted() {
        let base = tempfile::tempdir().unwrap();
        let partner = open_outbox(base.path()).partner;
        let table = format!("Container,Goods\n{}", "MSKU1234565,Tea\n".repeat(300));
        let stalled = &table.as_bytes()[..TRANSFER_BLOCK_BYTES];
        assert_eq!(check_completeness(stalled), Completeness::Complete);
        assert!(matches!(precheck(&partner, stalled, true), PrecheckOutcome::Wait(_)));
        assert!(matches!(precheck(&partner, stalled, false), PrecheckOutcome::Submit));
        assert!(matches!(
            precheck(&partner, table.as_bytes(), true),
            PrecheckOutcome::Submit
        ));
    }

    #[test]
    fn rejects_other_recipient_unless_configured_as_alias() {
        let base = tempfile::tempdir().unwrap();
        let mut partner = open_outbox(base.path()).partner;
        let appended = format!("{FILE}{}", FILE.replace("CUSTOMS", "OTHERPORT"));
        assert!(matches!(
            precheck(&partner, appended.as_bytes(), true),
            PrecheckOutcome::Reject(SyntaxFault::OtherRecipient, _)
        ));
        partner.other_port_ids = vec!["OTHERPORT".to_owned()];
        assert!(matches!(
            precheck(&partner, appended.as_bytes(), true),
            PrecheckOutcome::Submit
        ));
    }

    #[test]
    fn rejects_other_senders_and_test_files_unless_allowed() {
        let base = tempfile::tempdir().unwrap();
        let mut partner = open_outbox(base.path()).partner;
        let appended = format!("{FILE}{}", FILE.replace("NORTH", "SOUTH"));
        let test = FILE.replace("1200+7'", "1200+7++++++1'");
        assert!(matches!(
            precheck(&partner, appended.as_bytes(), true),
            PrecheckOutcome::Reject(SyntaxFault::UnknownSender, _)
        ));
        assert!(matches!(
            precheck(&partner, test.as_bytes(), true),
            PrecheckOutcome::Reject(SyntaxFault::Test, _)
        ));
        assert!(matches!(
            precheck(&partner, FILE.replace("A+9", "A+53").as_bytes(), true),
            PrecheckOutcome::Reject(SyntaxFault::Test, _)
        ));
        assert!(matches!(
            precheck(&partner, format!("{test}{FILE}").as_bytes(), true),
            PrecheckOutcome::Submit
        ));
        (partner.other_senders, partner.is_test) = (vec!["SOUTH".to_owned()], true);
        assert!(
            [appended, test]
                .iter()
                .all(|file| matches!(precheck(&partner, file.as_bytes(), true), PrecheckOutcome::Submit))
        );
    }
}
