//! Syncs holds and releases: compares each container's status with the last status sent to each partner, and sends the
//! changes.
//!
//! The instruction stream and events only identify which containers to re-read. The status always comes from a
//! linearizable read. A lagging node, or old events replayed after a restart, therefore cannot make the gateway send a
//! release that a later hold has revoked.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use portcullis_command::client::Cluster;
use portcullis_command::failure::{CallKind, Exit, Failure};
use portcullis_command::output::print_stderr;
use portcullis_command::time;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::FindingCode;
use portcullis_edifact::{Status, StatusReport, cusres_with_instructions};
use portcullis_proto::v1::get_inspection_request::Target;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::watch_response::Item;
use portcullis_proto::v1::{self, Stage};
use portcullis_wire::instruction::instruction_text;
use serde_json::json;
use tokio::time::timeout;

use super::instructions::InstructionWatch;
use super::outbox::{Attempt, Outbox, OutgoingFile, PermitState, SentStatus, StatusChanges};
use super::partners::StatusScope;
use super::recovery::StopReporter;
use super::stops::{ContainerState, ReadPoint, StopKind, Stops, required_sensors};
use super::{Gateway, request_context};
use crate::fence::Site;

/// Above this number of new log entries, listing all open inspections is cheaper than replaying events.
const MAX_BACKLOG_ENTRIES: u64 = 5_000;
/// Above this number of changed containers, listing all open inspections is cheaper than reading each one.
const MAX_INDIVIDUAL_READS: usize = 500;
const CONCURRENT_READS: usize = 8;
/// Interval between re-reads of detained containers while the log is growing.
const RECHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Events that can change the status code, the permit or the partner without changing `may_leave` or the instruction.
const STATUS_EVENTS: [&str; 16] = [
    "move_permitted",
    "permit_cancelled",
    "move_started",
    "enqueued",
    "aborted",
    "second_look_granted",
    "observed",
    "selected",
    "amended",
    "announced_again",
    "agency_hold_applied",
    "agency_hold_removed",
    "related_find",
    "visit_closed",
    "arrived",
    "routing_changed",
];

/// Each failed search for missed permits delays the next holds, so they are limited.
const PERMIT_SEARCHES_MAX: u32 = 3;
/// How long a partner can reject the stop that ended a visit.
const ENDED_STOP_KEPT_MS: u64 = 24 * 3_600_000;

/// The text of a status that follows the end of an unused permit.
const PERMIT_ENDED: &str = "NO PERMIT TO MOVE";

/// Maps each container to its latest inspection, or to `None` if it is unknown to the cluster, for example after a
/// restore.
type LatestInspections = BTreeMap<String, Option<v1::Inspection>>;

/// Follows the decision log and updates the outboxes.
#[derive(Default)]
pub(super) struct StatusSyncer {
    /// The cluster ID and log size reflected in the outboxes. `None` forces a full comparison.
    position: Option<(String, u64)>,
    /// Whether the cluster was frozen during the last sync.
    frozen: bool,
    reporter: StopReporter,
    /// The ID of the watched cluster, and the watch.
    instructions: Option<(String, InstructionWatch)>,
    /// The time and log size at which detained containers were last re-read.
    last_recheck: Option<(Instant, u64)>,
    /// Index of the endpoint to stream events from.
    endpoint_index: usize,
    /// Terminals for which delivery confirmation was denied. Retrying would raise a security alarm.
    denied_terminals: BTreeSet<String>,
    /// The containers with a radiation alarm.
    alarmed: BTreeSet<String>,
    /// Containers whose alarm or permit changed in the last sync. The next sync re-reads them.
    to_reread: BTreeSet<String>,
    /// How often the log may still be searched for the permits that a full comparison has missed.
    permit_searches_left: u32,
}

impl StatusSyncer {
    /// Returns the current cluster, after telling it which containers the cluster that it replaced had stopped.
    pub(super) async fn connect(
        &mut self,
        gateway: &Gateway<'_>,
    ) -> Result<(Rc<Site>, v1::GetRecoveryResponse), Failure> {
        let site = gateway.fence.current_site()?;
        let recovery = site.recovery_state().await?;
        self.reporter.report_all(gateway, &site, &recovery).await?;
        Ok((site, recovery))
    }

    /// Sends every status that has changed.
    pub(super) async fn sync(&mut self, gateway: &Gateway<'_>) -> Result<(), Failure> {
        // `self.position` stays `None` unless this sync succeeds, so a failure makes the next sync compare all
        // containers. The start or end of a release freeze also forces a full comparison.
        let position = self.position.take();
        // A failed sync also ends the watch, which would otherwise keep calling a cluster that has been replaced.
        self.instructions.take_if(|_| position.is_none());
        let (site, recovery) = Box::pin(self.connect(gateway)).await?;
        let (cluster, position) = (&site.cluster, position.filter(|_| self.frozen == recovery.frozen));
        self.frozen = recovery.frozen;
        let receives_statuses = |outbox: &&RefCell<Outbox>| outbox.borrow().partner.status_scope != StatusScope::None;
        let outboxes: Vec<_> = gateway.outboxes.iter().filter(receives_statuses).collect();
        if outboxes.is_empty() {
            return Ok(());
        }
        let consistency = v1::Consistency::Lease.into();
        let head = cluster.call(&v1::GetHeadRequest { consistency }).await?;
        let can_resume = |(id, size): &(String, u64)| {
            *id == head.cluster_id
                && head
                    .size
                    .checked_sub(*size)
                    .is_some_and(|new| new <= MAX_BACKLOG_ENTRIES)
        };
        let has_grown = position != Some((head.cluster_id.clone(), head.size));
        let mut changed = None;
        if let Some((_, from)) = position.filter(can_resume) {
            self.instructions.take_if(|(id, _)| *id != head.cluster_id);
            let start_watch = || (head.cluster_id.clone(), InstructionWatch::start(cluster));
            let instructed = self.instructions.get_or_insert_with(start_watch).1.take_changed();
            // Without the stream, as on nodes before 0.7, any event may have changed an instruction.
            let is_relevant = |event: &v1::Event| {
                instructed.is_none() || event.may_leave.is_some() || STATUS_EVENTS.contains(&event.kind.as_str())
            };
            let events = timeout(
                cluster.timeout(),
                containers_in_events(cluster, self.endpoint_index, from..head.size, &[], is_relevant),
            )
            .await;
            changed = events
                .ok()
                .and_then(Result::ok)
                .map(|named| &named | &instructed.unwrap_or_default());
            self.endpoint_index += usize::from(changed.is_none());
        }
        let (mut latest, mut failure) = (LatestInspections::new(), None);
        let to_read = match changed.filter(|changed| changed.len() <= MAX_INDIVIDUAL_READS) {
            Some(mut changed) => {
                changed.extend(
                    outboxes
                        .iter()
                        .flat_map(|outbox| outbox.borrow().rejected_containers(time::now())),
                );
                let lifted = self.no_longer_detained(cluster, &outboxes, head.size).await?;
                &(&changed | &lifted) | &self.to_reread
            }
            None => {
                latest = open_inspections(cluster).await?;
                let mut closed = BTreeSet::new();
                for outbox in &outboxes {
                    let mut outbox = outbox.borrow_mut();
                    failure = outbox.recover().err().or(failure);
                    let current = outbox
                        .sent_statuses()
                        .iter()
                        .filter(|(_, sent)| sent.ended_at_ms.is_none());
                    closed.extend(current.map(|(id, _)| id.clone()).filter(|id| !latest.contains_key(id)));
                }
                self.permit_searches_left = PERMIT_SEARCHES_MAX;
                closed
            }
        };
        let reads = stream::iter(to_read).map(|container| async move {
            let found = fetch_inspection(cluster, Target::EquipmentId(container.clone())).await?;
            Ok::<_, Failure>((container, found))
        });
        match reads.buffer_unordered(CONCURRENT_READS).try_collect::<Vec<_>>().await {
            Ok(read) => latest.extend(read),
            // A restored node takes many minutes to index closed inspections. Send the statuses of the open inspections
            // in the meantime.
            Err(error) if error.reason.as_deref() == Some("INDEX_NOT_READY") && !latest.is_empty() => {
                failure = Some(error)
            }
            Err(error) => return Err(error),
        }
        if let Some((_, watch)) = &self.instructions {
            latest.values().flatten().for_each(|read| watch.compare(read));
        }
        // Read alarms after inspections, so that a scan result is never processed without its alarm.
        if has_grown || !latest.is_empty() {
            let alarmed = radiation_alarms(cluster).await?;
            self.to_reread = &alarmed ^ &self.alarmed;
            self.alarmed = alarmed;
        }
        let log_size = if latest.is_empty() {
            head.size
        } else {
            site.log_size().await?
        };
        // A successor cluster may have appeared during the reads.
        if gateway.fence.current_site()?.id != site.id {
            return Ok(());
        }
        let read_point = ReadPoint {
            now_ms: time::now(),
            log_size,
            frozen: recovery.frozen,
        };
        // One partner's full disk must not block holds to the others.
        let (mut delivered, mut withheld) = (BTreeMap::new(), Vec::new());
        for &cell in &outboxes {
            let mut outbox = cell.borrow_mut();
            let sent = outbox.bind_to_cluster(&recovery).and_then(|()| {
                if self.permit_searches_left == 0 {
                    outbox.advance(head.size, &BTreeSet::new());
                }
                let differences = differences(&outbox, &latest, &self.alarmed, read_point);
                send_differences(gateway, &mut outbox, differences).map(|containers| withheld.push((cell, containers)))
            });
            // Only partners that receive all of a terminal's statuses count towards its delivery confirmation.
            if outbox.partner.status_scope == StatusScope::Terminal {
                *delivered.entry(outbox.partner.terminal.clone()).or_insert(true) &= sent.is_ok();
            }
            failure = sent.err().or(failure);
        }
        let mut has_reported = false;
        for (outbox, containers) in withheld {
            let is_due = |container: &str, _| containers.contains(container);
            has_reported |= self.reporter.report(gateway, &site, outbox, is_due).await?;
        }
        for (terminal, _) in delivered.into_iter().filter(|(_, complete)| *complete && has_grown) {
            failure = failure.or(self.confirm_delivery(cluster, terminal, head.size).await.err());
        }
        if let Some(failure) = failure {
            return Err(failure);
        }
        if self.permit_searches_left > 0 {
            self.search_missed_permits(cluster, &outboxes, &head).await?;
        }
        self.position = (!has_reported).then_some((head.cluster_id, head.size));
        Ok(())
    }

    /// Returns whether another sync has statuses to send, even if the log has not grown.
    pub(super) fn has_pending_reads(&self) -> bool {
        !self.to_reread.is_empty()
    }

    /// Finds the permits that were cancelled since each outbox was last written, which a container's state does not show.
    /// The next sync reports them.
    async fn search_missed_permits(
        &mut self,
        cluster: &Cluster,
        outboxes: &[&RefCell<Outbox>],
        head: &v1::GetHeadResponse,
    ) -> Result<(), Failure> {
        let searches = outboxes.iter().map(|outbox| {
            let entries = outbox.borrow().log_size(&head.cluster_id).unwrap_or(head.size)..head.size;
            containers_in_events(cluster, self.endpoint_index, entries, &["permit_cancelled"], |_| true)
        });
        let Ok(Ok(found)) = timeout(cluster.timeout(), try_join_all(searches)).await else {
            self.permit_searches_left -= 1;
            self.endpoint_index += 1;
            return Ok(());
        };
        self.permit_searches_left = 0;
        for (outbox, containers) in outboxes.iter().zip(found) {
            let mut outbox = outbox.borrow_mut();
            outbox.advance(head.size, &containers);
            outbox.send(Vec::new(), StatusChanges::new(), None)?;
            self.to_reread.extend(containers);
        }
        Ok(())
    }

    /// Returns the containers that are no longer detained. This needs polling, because terminal systems get no event
    /// when a hold ends without a release.
    async fn no_longer_detained(
        &mut self,
        cluster: &Cluster,
        outboxes: &[&RefCell<Outbox>],
        log_size: u64,
    ) -> Result<BTreeSet<String>, Failure> {
        let mut detained = BTreeSet::new();
        if self
            .last_recheck
            .is_none_or(|(at, size)| size != log_size && at.elapsed() >= RECHECK_INTERVAL)
        {
            self.last_recheck = Some((Instant::now(), log_size));
            for outbox in outboxes {
                detained.extend(outbox.borrow().stops().detained().cloned());
            }
        }
        let reads = stream::iter(detained).map(|container: String| async move {
            let found = fetch_inspection(cluster, Target::EquipmentId(container.clone())).await?;
            Ok::<_, Failure>(
                found
                    .filter(|case| status_of(case) != Status::Detained)
                    .map(|_| container),
            )
        });
        let lifted = reads.buffer_unordered(CONCURRENT_READS).try_collect::<Vec<_>>().await?;
        Ok(lifted.into_iter().flatten().collect())
    }

    /// Confirms to the cluster that a terminal's outboxes reflect the log up to `log_size`.
    async fn confirm_delivery(&mut self, cluster: &Cluster, terminal: String, log_size: u64) -> Result<(), Failure> {
        if self.denied_terminals.contains(&terminal) {
            return Ok(());
        }
        let request = v1::ConfirmDeliveryRequest {
            context: request_context("delivery"),
            terminal: terminal.clone(),
            log_size,
        };
        match cluster.call(&request).await {
            Err(failure) if failure.exit == Exit::Denied => {
                print_stderr(format!(
                    "Deliveries to {terminal} are not confirmed. Grant the gateway the role system there, and restart it."
                ));
                self.denied_terminals.insert(terminal);
                Ok(())
            }
            other => other.map(drop),
        }
    }
}

pub(super) async fn fetch_inspection(cluster: &Cluster, target: Target) -> Result<Option<v1::Inspection>, Failure> {
    let request = v1::GetInspectionRequest {
        target: Some(target),
        consistency: v1::Consistency::Lease.into(),
        view: v1::InspectionView::Basic.into(),
    };
    match cluster.call(&request).await {
        Ok(response) => Ok(response.inspection),
        Err(failure) if failure.exit == Exit::NotFound => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// Returns the containers with a raised radiation alarm, including shelved alarms.
async fn radiation_alarms(cluster: &Cluster) -> Result<BTreeSet<String>, Failure> {
    let request = v1::ListAlarmsRequest {
        consistency: v1::Consistency::Lease.into(),
        with_shelved: true,
    };
    let alarms = cluster.call(&request).await?.alarms;
    let containers = alarms.iter().filter_map(|alarm| alarm.name.strip_prefix("radiation:"));
    Ok(containers.map(str::to_owned).collect())
}

async fn open_inspections(cluster: &Cluster) -> Result<LatestInspections, Failure> {
    let mut request = v1::ListInspectionsRequest {
        page_size: 500,
        consistency: v1::Consistency::Lease.into(),
        view: v1::InspectionView::Basic.into(),
        ..Default::default()
    };
    let mut open = LatestInspections::new();
    loop {
        let page = cluster.call(&request).await?;
        open.extend(
            page.inspections
                .into_iter()
                .map(|case| (case.equipment_id.clone(), Some(case))),
        );
        if page.next_page_token.is_empty() {
            return Ok(open);
        }
        request.page_token = page.next_page_token;
    }
}

/// Returns the containers that are named by the relevant events among `entries`. Empty `kinds` stand for all.
async fn containers_in_events(
    cluster: &Cluster,
    node: usize,
    Range { start: from, end: to }: Range<u64>,
    kinds: &[&str],
    is_relevant: impl Fn(&v1::Event) -> bool,
) -> Result<BTreeSet<String>, Failure> {
    let (mut containers, mut inspections_to_resolve) = (BTreeSet::new(), BTreeSet::new());
    if from >= to {
        return Ok(containers);
    }
    let to_failure = |status: tonic::Status| Failure::from_status(&status, CallKind::Read);
    let request = v1::WatchRequest {
        from_entry: Some(from),
        kinds: kinds.iter().map(ToString::to_string).collect(),
        ..Default::default()
    };
    let (channel, _) = cluster.connect(node).await.map_err(to_failure)?;
    let mut client = InspectionServiceClient::new(channel);
    let mut events = client
        .watch(cluster.stream_request(request))
        .await
        .map_err(to_failure)?
        .into_inner();
    let mut next_entry = from;
    while next_entry < to {
        let response = events.message().await.map_err(to_failure)?;
        match response
            .ok_or_else(|| Failure::new(Exit::Unreachable, "the event stream ended"))?
            .item
        {
            Some(Item::Event(event)) => {
                next_entry = event.entry + 1;
                if is_relevant(&event) {
                    match event.equipment_id.is_empty() {
                        true => inspections_to_resolve.extend(event.inspections),
                        false => drop(containers.insert(event.equipment_id)),
                    }
                }
            }
            Some(Item::Bookmark(bookmark)) => next_entry = next_entry.max(bookmark.log_size),
            None => {}
        }
    }
    for number in inspections_to_resolve {
        containers.extend(
            fetch_inspection(cluster, Target::Inspection(number))
                .await?
                .map(|found| found.equipment_id),
        );
    }
    Ok(containers)
}

/// Maps an inspection to its EDI status. Uses only fields visible to terminal systems, regardless of the gateway's
/// role.
fn status_of(inspection: &v1::Inspection) -> Status {
    let seized = inspection
        .adjudications
        .last()
        .is_some_and(|last| last.ruling() == v1::Ruling::Seize);
    let closure = inspection.visit.as_ref().and_then(|visit| visit.closure.as_ref());
    let superseded = closure.is_some_and(|closure| closure.later_visit || closure.left_early);
    match (inspection.stage(), inspection.channel()) {
        (Stage::Closed, _) if seized || inspection.on_hold => Status::Detained,
        (Stage::Withdrawn | Stage::Closed, _) => Status::Withdrawn,
        // The visit ended without an exit that used the release. Withdraw the release, or the terminal could apply it
        // to the container's next load.
        (Stage::Departed, _) if superseded && !seized && !inspection.on_hold => Status::Withdrawn,
        (Stage::Departed, _) if !seized && !inspection.on_hold => Status::Released,
        (Stage::Seized | Stage::Departed, _) => Status::Detained,
        _ if inspection.on_hold => Status::Detained,
        (Stage::Released, _) if inspection.may_leave == Some(false) => Status::Review,
        (Stage::Released, _) => Status::Released,
        (Stage::Observed, _) => Status::Observed,
        (Stage::Held, v1::Channel::Examination) => Status::Examination,
        (Stage::Held, _) => Status::Detained,
        (Stage::UnderReview, _) => Status::Review,
        (Stage::Announced | Stage::Unspecified, _) => Status::Pending,
        (Stage::Profiled | Stage::Queued | Stage::Assigned | Stage::InPass, _) => Status::Scan,
    }
}

/// The differences between a partner's record and the cluster's state.
struct Differences {
    /// The status reports to send, each with the new value to record.
    reports: Vec<(StatusReport, Option<SentStatus>)>,
    /// The records to drop without a message.
    silent_changes: StatusChanges,
    stops: Stops,
    /// The containers whose release is not sent: the current cluster has cleared them, but a former cluster had stopped
    /// them.
    withheld: BTreeSet<String>,
}

fn differences(
    outbox: &Outbox,
    latest: &LatestInspections,
    alarmed: &BTreeSet<String>,
    read_point: ReadPoint,
) -> Differences {
    let (partner, mut stops) = (&outbox.partner, outbox.stops().clone());
    let (mut reports, mut silent_changes, mut withheld) = (Vec::new(), StatusChanges::new(), BTreeSet::new());
    stops.expire(read_point.now_ms);
    for (container, inspection) in latest {
        let Ok(equipment) = EquipmentId::new(container) else {
            continue;
        };
        let last_sent = outbox
            .sent_statuses()
            .get(container)
            .filter(|sent| sent.ended_at_ms.is_none());
        let is_in_scope = |case: &v1::Inspection| match partner.status_scope {
            StatusScope::Terminal => case.terminal == partner.terminal,
            StatusScope::Announced => case.source == partner.source || case.other_sources.contains(&partner.source),
            StatusScope::None => false,
        };
        let is_open =
            |case: &v1::Inspection| !matches!(case.stage(), Stage::Departed | Stage::Withdrawn | Stage::Closed);
        // A partner that received a status for a visit also receives its final status. The exception is a terminal
        // whose container has moved to another terminal.
        let is_relevant = |case: &&v1::Inspection| {
            let was_sent_for_visit = last_sent.is_some_and(|sent| sent.inspection == case.number);
            let is_tracked = was_sent_for_visit && (partner.status_scope != StatusScope::Terminal || is_in_scope(case));
            case.exercise.is_none()
                && (is_tracked || (is_in_scope(case) && is_open(case) && !is_known_only_from_scan(case)))
        };
        let (number, status, open) = match (inspection.as_ref().filter(is_relevant), last_sent) {
            (Some(case), _) => (case.number, status_of(case), is_open(case)),
            // The visit last reported to the partner has ended, so revoke any release.
            (None, Some(sent)) => (sent.inspection, Status::Withdrawn, false),
            (None, None) => continue,
        };
        // Only an officer's release overrides a radiation alarm.
        let released_by_officer =
            status == Status::Released && inspection.as_ref().is_some_and(|case| !case.adjudications.is_empty());
        let release_code = partner.codes.code(Status::Released);
        let is_alarmed =
            alarmed.contains(container) && !released_by_officer && partner.codes.code(status) == release_code;
        let state = match inspection {
            Some(_) if is_alarmed && open => ContainerState::Stopped(StopKind::Review),
            Some(case) => ContainerState::from_inspection(case, status, open),
            None => ContainerState::Unknown,
        };
        let sensors = inspection.as_ref().map(required_sensors).unwrap_or_default();
        if !stops.observe(container, state, sensors, read_point) {
            if matches!(state, ContainerState::Cleared { .. }) {
                withheld.insert(container.clone());
            }
            continue;
        }
        if status == Status::Examination {
            stops.mark_examination_due(container);
        }
        let status = if is_alarmed { Status::Review } else { status };
        if read_point.frozen && status.lifts_hold() {
            continue;
        }
        let code = partner.codes.code(status);
        let instruction = inspection
            .as_ref()
            .filter(|_| partner.send_instructions && open)
            .and_then(|case| case.instruction);
        // The status can be stricter than the cluster's instruction. Drop a "leave" instruction that would contradict
        // it.
        let instruction = instruction
            .filter(|instruction| instruction.action() != v1::instruction::Action::Leave || status == Status::Released);
        let last_for_visit = last_sent.filter(|sent| sent.inspection == number);
        let mut current = SentStatus {
            inspection: number,
            instruction: instruction.map(instruction_text).unwrap_or_default().to_uppercase(),
            code: code.to_string(),
            permit: permit_state(inspection.as_ref().filter(|_| !status.lifts_hold()), last_for_visit),
            ended_at_ms: (!open).then_some(read_point.now_ms),
            ..SentStatus::default()
        };
        let is_kept = open || code != release_code;
        let is_unchanged = |sent: &SentStatus| {
            (sent.inspection, &sent.code) == (number, &current.code)
                && (current.instruction.is_empty() || sent.instruction == current.instruction)
                && (sent.permit, current.permit) != (PermitState::Unused, PermitState::Ended)
        };
        let unchanged = last_sent.filter(|sent| is_unchanged(sent));
        match unchanged.filter(|sent| !sent.is_due_again(read_point.now_ms)) {
            None => {
                (current.attempt, current.repeats) =
                    unchanged.map_or((Attempt::First, 0), |sent| (Attempt::Repeated, sent.repeats + 1));
                let report = StatusReport {
                    equipment,
                    inspection: number,
                    code,
                };
                reports.push((report, is_kept.then_some(current)));
            }
            Some(sent) => {
                let updated = is_kept.then(|| SentStatus {
                    permit: current.permit,
                    ended_at_ms: current.ended_at_ms,
                    ..sent.clone()
                });
                silent_changes.extend((updated.as_ref() != Some(sent)).then(|| (container.clone(), updated)));
            }
        }
    }
    let replaced = BTreeSet::from_iter(reports.iter().map(|(report, _)| report.equipment.to_string()));
    for (container, sent) in outbox
        .sent_statuses()
        .iter()
        .filter(|(container, _)| !replaced.contains(*container))
    {
        match sent
            .ended_at_ms
            .map(|at_ms| at_ms + ENDED_STOP_KEPT_MS < read_point.now_ms)
        {
            Some(true) => silent_changes.push((container.clone(), None)),
            Some(false) if sent.is_due_again(read_point.now_ms) => reports.extend(repetition(outbox, container, sent)),
            _ => {}
        }
    }
    Differences {
        reports,
        silent_changes,
        stops,
        withheld,
    }
}

/// Returns the report that repeats the stop of an ended visit.
fn repetition(outbox: &Outbox, container: &str, sent: &SentStatus) -> Option<(StatusReport, Option<SentStatus>)> {
    let mut codes = Status::ALL.into_iter().map(|status| outbox.partner.codes.code(status));
    let report = StatusReport {
        equipment: EquipmentId::new(container).ok()?,
        inspection: sent.inspection,
        code: codes.find(|code| code.to_string() == sent.code)?,
    };
    let repeated = SentStatus {
        attempt: Attempt::Repeated,
        repeats: sent.repeats + 1,
        ..sent.clone()
    };
    Some((report, Some(repeated)))
}

/// Returns the state of the permit to move. `held` is `None` if the container needs none, because it may leave.
fn permit_state(held: Option<&v1::Inspection>, last_sent: Option<&SentStatus>) -> PermitState {
    match held.map(|case| case.visit.as_ref().and_then(|visit| visit.permit.as_ref())) {
        Some(Some(permit)) if permit.left_at_ms.is_none() => PermitState::Unused,
        Some(None) if last_sent.is_some_and(|sent| sent.permit != PermitState::Absent) => PermitState::Ended,
        _ => PermitState::Absent,
    }
}

fn build_status_file(outbox: &mut Outbox, reports: &[(StatusReport, Option<SentStatus>)]) -> OutgoingFile {
    let changes = reports
        .iter()
        .map(|(report, sent)| (report.equipment.to_string(), sent.clone()));
    let texts = Vec::from_iter(reports.iter().map(|(_, sent)| match sent {
        Some(SentStatus {
            ended_at_ms: Some(_), ..
        })
        | None => String::new(),
        Some(sent) if sent.permit != PermitState::Ended => sent.instruction.clone(),
        Some(sent) if sent.instruction.is_empty() => PERMIT_ENDED.to_owned(),
        Some(sent) => format!("{}, {PERMIT_ENDED}", sent.instruction),
    }));
    outbox.build_file("CUSRES", changes.collect(), |envelope, partner| {
        let reports = reports
            .iter()
            .zip(&texts)
            .map(|((report, _), text)| (report, text.as_str()));
        cusres_with_instructions(envelope, &partner.profile, reports)
    })
}

/// Returns whether the container is known only from a scan and should not be reported. A terminal must not block a
/// container merely because it was scanned, and cannot block a container that has no number.
fn is_known_only_from_scan(inspection: &v1::Inspection) -> bool {
    let has_finding = |code: FindingCode| inspection.findings.iter().any(|finding| finding.code == code.as_str());
    let is_waiting = matches!(inspection.stage(), Stage::Announced | Stage::Profiled);
    has_finding(FindingCode::Unannounced) && (is_waiting || has_finding(FindingCode::EquipmentIdShape))
}

/// Sends the status changes and returns the containers whose release is withheld.
fn send_differences(
    gateway: &Gateway<'_>,
    outbox: &mut Outbox,
    differences: Differences,
) -> Result<BTreeSet<String>, Failure> {
    let Differences {
        reports,
        silent_changes,
        stops,
        withheld,
    } = differences;
    if reports.is_empty() && silent_changes.is_empty() && stops == *outbox.stops() {
        return Ok(withheld);
    }
    outbox.set_stops(stops);
    let (mut outgoing, mut sent) = (Vec::new(), Vec::new());
    for chunk in reports.chunks(outbox.partner.messages_per_file) {
        let status_file = build_status_file(outbox, chunk);
        sent.push((status_file.name.clone(), chunk.len()));
        outgoing.push(status_file);
    }
    outbox.send_statuses(outgoing, silent_changes)?;
    for (file, statuses) in sent {
        let detail = format!("{statuses} {}", if statuses == 1 { "status" } else { "statuses" });
        gateway.report_result(
            &outbox.partner.name,
            &file,
            "sent",
            &detail,
            json!({ "statuses": statuses }),
        )?;
    }
    Ok(withheld)
}

#[cfg(test)]
mod tests {
    use super::super::outbox::tests::open_outbox;
    use super::*;

    const CONTAINER: &str = "CBHU6192031";

    fn inspection_at(number: u64, stage: Stage) -> v1::Inspection {
        v1::Inspection {
            number,
            equipment_id: CONTAINER.to_owned(),
            terminal: "T1".to_owned(),
            stage: stage.into(),
            ..Default::default()
        }
    }

    /// Steps the container through `states` and returns the code sent for each, or an empty string if nothing is sent.
    /// Code "4" releases the container, "5" blocks it, and "7" means that it is detained.
    fn sent_codes(scope: StatusScope, states: Vec<Option<v1::Inspection>>) -> Vec<String> {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = open_outbox(base.path());
        outbox.partner.status_scope = scope;
        let step = |state| {
            let Differences {
                reports,
                silent_changes: mut changes,
                stops,
                ..
            } = differences(
                &outbox,
                &LatestInspections::from([(CONTAINER.to_owned(), state)]),
                &BTreeSet::new(),
                ReadPoint::default(),
            );
            outbox.set_stops(stops);
            changes.extend(reports.iter().map(|(_, sent)| (CONTAINER.to_owned(), sent.clone())));
            outbox.send(Vec::new(), changes, None).unwrap();
            reports
                .first()
                .map(|(report, _)| report.code.to_string())
                .unwrap_or_default()
        };
        states.into_iter().map(step).collect()
    }

    /// Syncs `cases`, and returns the file that is sent.
    fn sync(outbox: &mut Outbox, cases: &[v1::Inspection]) -> String {
        sync_at(outbox, cases, 0)
    }

    fn sync_at(outbox: &mut Outbox, cases: &[v1::Inspection], now_ms: u64) -> String {
        let read_point = ReadPoint {
            now_ms,
            ..ReadPoint::default()
        };
        outbox.partner.status_scope = StatusScope::Terminal;
        let latest = cases.iter().map(|case| (case.equipment_id.clone(), Some(case.clone())));
        let found = differences(outbox, &latest.collect(), &BTreeSet::new(), read_point);
        let file = build_status_file(outbox, &found.reports);
        let text = String::from_utf8(file.bytes.clone()).unwrap();
        outbox.send(vec![file], found.silent_changes, None).unwrap();
        text
    }

    #[test]
    fn rejected_status_is_resolved_by_its_reference_and_repeated() {
        const OTHER: &str = "MSKU1234565";
        let mut cases = [1, 2].map(|number| inspection_at(number, Stage::Held));
        cases[1].equipment_id = OTHER.to_owned();
        for (message, expected) in [
            ("APERAK'BGM+313+1+9+RE'RFF+ACW:#000002", &[OTHER][..]),
            (
                "APERAK'BGM+312+1+9+AP'RFF+ACW:#000002'UNT+4+1'UNH+2+APERAK'RFF+ACW:#000001'ERC+1",
                &[CONTAINER],
            ),
            ("APERAK'BGM+313+1+9+RE'RFF+ACW:12345", &[]),
            ("CONTRL'UCI+#+A+B+7'UCM+1+CUSRES+7'UCM+2+CUSRES+4", &[OTHER]),
            ("CONTRL'UCI+0#+A+B+4'UCM+2+CUSRES+4", &[CONTAINER, OTHER]),
        ] {
            let base = tempfile::tempdir().unwrap();
            let mut outbox = open_outbox(base.path());
            sync(&mut outbox, &cases);
            let (interchange, _) = outbox.sent_statuses()[OTHER].message.unwrap();
            let receipt = format!("UNH+1+{message}'UNT+4+1'").replace('#', &interchange.to_string());
            let rejections = portcullis_edifact::read_rejections(receipt.as_bytes()).unwrap();
            let rejected = Vec::from_iter(outbox.mark_rejected(&rejections).unwrap());
            assert_eq!(rejected, expected, "{message}");

            let mut restarted = open_outbox(base.path());
            assert_eq!(Vec::from_iter(restarted.rejected_containers(0)), expected);
            assert_eq!(sync(&mut restarted, &cases).matches("GIS+7").count(), expected.len());
            assert_eq!(restarted.mark_rejected(&[rejected]).unwrap().len(), expected.len());
            assert!(!sync(&mut restarted, &cases).contains("GIS"));
        }
    }

    #[test]
    fn a_rejected_stop_is_repeated_with_growing_pauses_even_after_its_visit_and_a_release_only_once() {
        let rejection = [vec![CONTAINER.to_owned()]];
        for (last, is_stop) in [(Stage::Held, true), (Stage::Withdrawn, true), (Stage::Released, false)] {
            let base = tempfile::tempdir().unwrap();
            let (mut outbox, cases) = (open_outbox(base.path()), [inspection_at(1, last)]);
            sync(&mut outbox, &[inspection_at(1, Stage::Released)]);
            sync_at(&mut outbox, &cases, time::now());
            outbox.mark_rejected(&rejection).unwrap();
            assert!(sync_at(&mut outbox, &cases, time::now()).contains("GIS"), "{last:?}");
            for pause_s in [30, 60, 120] {
                let rejected_ms = time::now();
                outbox.mark_rejected(&rejection).unwrap();
                assert!(!sync_at(&mut outbox, &cases, rejected_ms + pause_s * 1000 - 1).contains("GIS"));
                let repeated = sync_at(&mut outbox, &cases, time::now() + pause_s * 1000);
                assert_eq!(repeated.contains("GIS"), is_stop, "{last:?} {pause_s}");
            }
            assert!(!sync_at(&mut outbox, &cases, time::now() + 3_600_000).contains("GIS"));
            sync_at(&mut outbox, &[], time::now() + 2 * ENDED_STOP_KEPT_MS);
            assert_eq!(outbox.sent_statuses().is_empty(), last == Stage::Withdrawn);
        }
    }

    #[test]
    fn a_permit_that_came_and_went_unseen_repeats_the_hold() {
        let base = tempfile::tempdir().unwrap();
        let (mut outbox, cases) = (open_outbox(base.path()), [inspection_at(1, Stage::Held)]);
        sync(&mut outbox, &cases);
        outbox.advance(9, &BTreeSet::from([CONTAINER.to_owned()]));
        assert!(sync(&mut outbox, &cases).contains(PERMIT_ENDED));
        assert!(!sync(&mut outbox, &cases).contains("GIS"));
    }

    #[test]
    fn end_of_an_unused_permit_repeats_the_hold() {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = open_outbox(base.path());
        let (unused, used) = (Some(None), Some(Some(1)));
        let sent = [None, unused, None, None, unused, used, None].map(|permit| {
            let mut case = inspection_at(1, Stage::Held);
            case.visit.get_or_insert_default().permit = permit.map(|left_at_ms| v1::Permit {
                left_at_ms,
                ..Default::default()
            });
            let file = sync(&mut outbox, &[case]);
            file.contains("GIS+7")
                .then(|| file.contains("FTX+HAN+++NO PERMIT TO MOVE'"))
        });
        assert_eq!(sent, [Some(false), None, Some(true), None, None, None, None]);
    }

    #[test]
    fn stop_records_whether_examination_is_due() {
        let base = tempfile::tempdir().unwrap();
        let mut outbox = open_outbox(base.path());
        outbox.partner.status_scope = StatusScope::Terminal;
        for (stage, is_due) in [(Stage::Held, true), (Stage::UnderReview, false)] {
            let mut case = inspection_at(1, stage);
            case.set_channel(v1::Channel::Examination);
            let latest = LatestInspections::from([(CONTAINER.to_owned(), Some(case))]);
            let stops = differences(&outbox, &latest, &BTreeSet::new(), ReadPoint::default()).stops;
            assert_eq!(stops.is_examination_due(CONTAINER), is_due);
            outbox.set_stops(stops);
        }
    }

    #[test]
    fn sends_each_change_once_and_starts_new_visit_with_hold() {
        use Stage::{Announced, Departed, Held, Queued, Released, Withdrawn};
        let visits = [
            (1, Announced),
            (1, Queued),
            (1, Released),
            (1, Held),
            (1, Departed),
            (1, Departed),
        ];
        let next = [(2, Announced), (2, Released), (2, Withdrawn), (2, Withdrawn)];
        let states = visits
            .into_iter()
            .chain(next)
            .map(|(number, stage)| Some(inspection_at(number, stage)));
        assert_eq!(
            sent_codes(StatusScope::Terminal, states.collect()),
            ["5", "", "4", "7", "4", "", "5", "4", "5", ""]
        );
    }

    #[test]
    fn revokes_release_of_unknown_container() {
        assert_eq!(
            sent_codes(
                StatusScope::Terminal,
                vec![Some(inspection_at(1, Stage::Released)), None, None]
            ),
            ["4", "5", ""]
        );
    }

    #[test]
    fn skips_exercises_and_out_of_scope_containers() {
        let released_with = |change: fn(&mut v1::Inspection)| {
            let mut inspection = inspection_at(1, Stage::Released);
            change(&mut inspection);
            Some(inspection)
        };
        let (elsewhere, exercise) = (
            released_with(|case| case.terminal = "T2".to_owned()),
            released_with(|case| case.exercise = Some(Default::default())),
        );
        assert_eq!(sent_codes(StatusScope::Terminal, vec![elsewhere, exercise]), ["", ""]);
        let in_scope = released_with(|case| case.other_sources = vec!["edi-north".to_owned()]);
        assert_eq!(
            sent_codes(StatusScope::Announced, vec![released_with(|_| ()), in_scope]),
            ["", "4"]
        );
    }

    #[test]
    fn unannounced_container_is_reported_only_once_stopped() {
        let scanned = |stage| {
            let code = FindingCode::Unannounced.as_str().to_owned();
            let findings = vec![v1::Finding {
                code,
                ..Default::default()
            }];
            Some(v1::Inspection {
                findings,
                ..inspection_at(1, stage)
            })
        };
        assert_eq!(
            sent_codes(
                StatusScope::Terminal,
                [Stage::Profiled, Stage::Held].map(scanned).to_vec()
            ),
            ["", "7"]
        );
    }

    #[test]
    fn radiation_alarm_blocks_release_in_observe_only_mode() {
        let base = tempfile::tempdir().unwrap();
        let outbox = open_outbox(base.path());
        let latest = LatestInspections::from([(CONTAINER.to_owned(), Some(inspection_at(1, Stage::Observed)))]);
        for (alarmed, code) in [(CONTAINER, "5"), ("MSKU1234565", "4")] {
            let alarmed = BTreeSet::from([alarmed.to_owned()]);
            let reports = differences(&outbox, &latest, &alarmed, ReadPoint::default()).reports;
            assert_eq!(reports[0].0.code.to_string(), code);
        }
    }

    #[test]
    fn sends_no_release_while_cluster_is_frozen() {
        let base = tempfile::tempdir().unwrap();
        let outbox = open_outbox(base.path());
        let frozen = ReadPoint {
            frozen: true,
            ..ReadPoint::default()
        };
        for (stage, sent) in [(Stage::Released, 0), (Stage::Observed, 0), (Stage::Seized, 1)] {
            let latest = LatestInspections::from([(CONTAINER.to_owned(), Some(inspection_at(1, stage)))]);
            assert_eq!(
                differences(&outbox, &latest, &BTreeSet::new(), frozen).reports.len(),
                sent
            );
        }
    }

    #[test]
    fn closing_visit_revokes_release_once() {
        let states = [Stage::Released, Stage::Closed, Stage::Closed].map(|stage| Some(inspection_at(1, stage)));
        assert_eq!(sent_codes(StatusScope::Terminal, states.to_vec()), ["4", "5", ""]);
    }

    #[test]
    fn move_to_other_terminal_revokes_release_and_stops_updates() {
        let moved = |stage| {
            Some(v1::Inspection {
                terminal: "T2".to_owned(),
                ..inspection_at(1, stage)
            })
        };
        let states = vec![
            Some(inspection_at(1, Stage::Released)),
            moved(Stage::Released),
            moved(Stage::Seized),
            Some(inspection_at(1, Stage::Released)),
        ];
        assert_eq!(sent_codes(StatusScope::Terminal, states), ["4", "5", "", "4"]);
    }

    #[test]
    fn hold_overrides_every_open_stage() {
        for stage in [Stage::Queued, Stage::Released, Stage::Observed] {
            let held = v1::Inspection {
                on_hold: true,
                ..inspection_at(1, stage)
            };
            assert_eq!(status_of(&held), Status::Detained);
        }
    }

    #[test]
    fn a_release_is_sent_only_while_the_container_may_leave() {
        let states = [None, Some(false), Some(true)].map(|may_leave| {
            Some(v1::Inspection {
                may_leave,
                ..inspection_at(1, Stage::Released)
            })
        });
        assert_eq!(sent_codes(StatusScope::Terminal, states.to_vec()), ["4", "5", "4"]);
    }

    #[test]
    fn sends_no_release_for_container_that_left_early() {
        let mut ended = inspection_at(1, Stage::Departed);
        ended
            .visit
            .get_or_insert_default()
            .closure
            .get_or_insert_default()
            .left_early = true;
        assert_eq!(
            sent_codes(
                StatusScope::Terminal,
                vec![Some(inspection_at(1, Stage::UnderReview)), Some(ended)]
            ),
            ["5", ""]
        );
    }

    #[test]
    fn revokes_release_of_superseded_visit() {
        let mut ended = inspection_at(1, Stage::Departed);
        ended
            .visit
            .get_or_insert_default()
            .closure
            .get_or_insert_default()
            .later_visit = true;
        assert_eq!(
            sent_codes(
                StatusScope::Terminal,
                vec![Some(inspection_at(1, Stage::Released)), Some(ended)]
            ),
            ["4", "5"]
        );
    }
}
