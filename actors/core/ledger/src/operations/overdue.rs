//! Alarms for overdue work: missing manifests or house bills, storage deadlines, late transfers, unattended suspicious
//! scans, silent scanners, holds that have not reached their terminal, and images that no analyst has reviewed.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::alarm::{ALARMS_MAX, AlarmKey, BackupAlarm};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::routing::VesselCall;

use crate::ledger::{Ledger, ScannerState};

/// Limit on unacknowledged alarms per kind, so that one vessel without a manifest cannot flood the alarm list. More are
/// raised as these are acknowledged or cleared.
const UNACKNOWLEDGED_MAX: usize = 20;
/// Limit on all alarms per kind. Leaves room in the alarm list for alarms about containers that left without a release.
const ALARMS_PER_KIND_MAX: usize = ALARMS_MAX / 4;

/// The maximum number of unannounced visits that one check expires. The same limit applies separately to the containers
/// that have waited too long for their house bills of lading or other input.
const EXPIRIES_PER_CHECK_MAX: usize = 256;

/// How long a record may wait in its lane's inbox before an alarm is raised.
const INBOX_WAIT_MS: u64 = 2 * 60 * 1000;

/// How long a bill may follow the first containers of its vessel, whose manifest can come in several files.
const BILL_GRACE_MS: u64 = 3600 * 1000;

/// Time limits for a visit, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deadlines {
    /// The time allowed between a container's ready time and the declaration of its goods.
    pub manifest_ms: u64,
    /// The time allowed between announcement and departure.
    pub storage_ms: u64,
}

/// Returns the commands that raise and clear overdue alarms at `now`, and that expire unannounced visits and waits for
/// house bills and other input.
pub fn alarm_changes(ledger: &Ledger, deadlines: Deadlines, now: Timestamp) -> Vec<ClusterCommand> {
    let causes = alarm_causes(ledger, deadlines, now);
    let resolved = ledger.alarms().iter().filter(|(key, _)| {
        use AlarmKey::{Backup, ImageReview, Manifest, Scan, Scanner, Storage, Transit, Undelivered};
        // A node that is still a member clears its own backup alarms.
        if let Backup(
            BackupAlarm::Node(node) | BackupAlarm::Erasure(node) | BackupAlarm::Key(node) | BackupAlarm::Device(node),
        ) = key
            && ledger.roster().any(|(id, enrolment)| id == *node && !enrolment.removed)
        {
            return false;
        }
        let is_managed_here = matches!(
            key,
            Manifest(_) | Storage(_) | Transit(_) | Scan(_) | Scanner(_) | Undelivered(_) | ImageReview(_) | Backup(_)
        );
        is_managed_here && !key.is_incident() && ledger.alarms().is_raised(key) && !causes.contains_key(key)
    });
    let mut commands = Vec::from_iter(resolved.map(|(alarm, _)| ClusterCommand::ClearAlarm { alarm: alarm.clone() }));
    let new_causes = causes.into_iter().filter(|(key, _)| !ledger.alarms().is_raised(key));
    commands.extend(new_causes.map(|(alarm, detail)| ClusterCommand::raise_alarm(alarm, detail)));
    let lapsed = ledger
        .inspections_from(InspectionNo(0))
        .filter(|case| ledger.has_lapsed(case, now) && !ledger.may_still_be_joined(case, now));
    commands.extend(
        lapsed
            .map(|case| ClusterCommand::LapseVisit { inspection: case.no })
            .take(EXPIRIES_PER_CHECK_MAX),
    );
    let has_overdue_input = |case: &Inspection| {
        let mut starts = case.open_waits().filter_map(|wait| wait.since);
        case.stage != Stage::Released && starts.any(|at| now.millis_since(at) > deadlines.manifest_ms)
    };
    let overdue = ledger.inspections_from(InspectionNo(0)).filter(|case| {
        is_manifest_deadline_past(case, deadlines, now) && (ledger.awaits_house_bills(case) || has_overdue_input(case))
    });
    commands.extend(
        overdue
            .map(|case| ClusterCommand::ExpireWaits { inspection: case.no })
            .take(EXPIRIES_PER_CHECK_MAX),
    );
    commands
}

fn is_manifest_deadline_past(case: &Inspection, deadlines: Deadlines, now: Timestamp) -> bool {
    now.millis_since(case.ready_at.max(case.announced_at)) > deadlines.manifest_ms
}

fn alarm_causes(ledger: &Ledger, deadlines: Deadlines, now: Timestamp) -> BTreeMap<AlarmKey, Detail> {
    let mut causes = BTreeMap::new();
    causes.extend(ledger.jobs().alarm_causes(now));
    let (mut undeclared, mut overstayed) = (Vec::new(), Vec::new());
    for case in ledger.inspections_from(InspectionNo(0)) {
        if is_manifest_deadline_past(case, deadlines, now)
            && ledger.awaits_manifest(case)
            && !ledger.awaits_house_bills(case)
            && !case.is_unannounced()
        {
            undeclared.push(&**case);
        }
        let is_assessment_due = || case.scan_to_reanalyse().is_some() || ledger.is_satisfied_by_scans(case);
        if case.is_before_pass()
            && case.suspicion() > Tier::Release
            && !case.has_only_clean_uploads_open()
            && !is_assessment_due()
        {
            let (equipment, no) = (&case.equipment, case.no);
            let detail = detail!("suspicious-scan-waiting", container = equipment, inspection = no);
            causes.insert(AlarmKey::Scan(equipment.clone()), detail);
        }
        if case.suspicion() > Tier::Release && case.is_unidentified() && !case.has_only_clean_uploads_open() {
            let detail = detail!("suspicious-scan-unidentified", inspection = case.no);
            causes.insert(AlarmKey::Scan(case.equipment.clone()), detail);
        }
        if case.is_released_on_outdated_scan() {
            let (equipment, no) = (&case.equipment, case.no);
            let detail = detail!("release-on-outdated-scan", container = equipment, inspection = no);
            causes.insert(AlarmKey::Scan(equipment.clone()), detail);
        }
        if let Some(permit) = &case.visit.permit
            && permit.due_at().is_some_and(|at| at < now)
        {
            let (equipment, no, from, to) = (&case.equipment, case.no, &case.terminal, &permit.destination);
            let detail = detail!(
                "transit-overdue",
                container = equipment,
                inspection = no,
                terminal = from,
                destination = to
            );
            causes.insert(AlarmKey::Transit(equipment.clone()), detail);
        }
        let has_storage_deadline = || case.stage != Stage::Seized && !case.is_exercise();
        if now.millis_since(case.announced_at) > deadlines.storage_ms && has_storage_deadline() {
            overstayed.push(&**case);
        }
    }
    for scanner in ledger.scanners() {
        let (id, minutes) = (&scanner.spec.id, scanner.spec.quiet_ms.div_ceil(60_000));
        let detail = match ledger.scanner_state(scanner, now) {
            _ if ledger
                .oldest_in_inbox(id)
                .is_some_and(|at| now.millis_since(at) > INBOX_WAIT_MS) =>
            {
                detail!("scanner-records-waiting", scanner = id)
            }
            ScannerState::Closed => continue,
            ScannerState::Ok => match scanner.fault().map(|fault| fault.code) {
                None => continue,
                Some(FindingCode::ClockOff) => detail!("scanner-clock-off", scanner = id),
                Some(_) => detail!("scanner-faulty", scanner = id),
            },
            ScannerState::GatewaySilent => {
                detail!("scanner-gateway-silent", scanner = id)
            }
            ScannerState::FolderUnreadable => {
                detail!("scanner-folder-unreadable", scanner = id)
            }
            ScannerState::Quiet => detail!("scanner-quiet", scanner = id, quiet_min = minutes),
        };
        causes.insert(AlarmKey::Scanner(id.clone()), detail);
    }
    causes.extend(ledger.delivery_alarms(now).chain(ledger.review_alarms(now)));
    causes.extend(container_alarms(
        ledger,
        &undeclared,
        AlarmKey::Manifest,
        &detail!("overdue-manifest"),
    ));
    causes.extend(container_alarms(
        ledger,
        &overstayed,
        AlarmKey::Storage,
        &detail!("overdue-storage"),
    ));
    causes.extend(bill_alarms(ledger, deadlines, now));
    causes
}

/// Returns the overdue subjects that have an alarm, and as many others as may get one.
fn capped<'a, T>(ledger: &Ledger, overdue: &'a [T], key: impl Fn(&T) -> AlarmKey) -> Vec<&'a T> {
    let alarm = |subject: &T| ledger.alarms().get(&key(subject));
    let (existing, new): (Vec<&T>, Vec<&T>) = overdue.iter().partition(|subject| alarm(subject).is_some());
    let unacknowledged = existing.iter().filter_map(|subject| alarm(subject));
    let unacknowledged = unacknowledged.filter(|alarm| alarm.acknowledged.is_none()).count();
    let capacity = UNACKNOWLEDGED_MAX
        .saturating_sub(unacknowledged)
        .min(ALARMS_PER_KIND_MAX.saturating_sub(existing.len()));
    existing.into_iter().chain(new.into_iter().take(capacity)).collect()
}

fn container_alarms(
    ledger: &Ledger,
    overdue: &[&Inspection],
    alarm_key: fn(EquipmentId) -> AlarmKey,
    problem: &Detail,
) -> Vec<(AlarmKey, Detail)> {
    let cases = capped(ledger, overdue, |case| alarm_key(case.equipment.clone()));
    let cause = |case: &Inspection| {
        let (equipment, no, terminal, total) = (&case.equipment, case.no, &case.terminal, overdue.len());
        let detail = detail!(
            "container-overdue",
            container = equipment,
            inspection = no,
            terminal,
            problem,
            total
        );
        (alarm_key(equipment.clone()), detail)
    };
    cases.into_iter().copied().map(cause).collect()
}

/// Returns one alarm for each bill that documents wait for, if it is late or missing from its vessel's manifest.
fn bill_alarms(ledger: &Ledger, deadlines: Deadlines, now: Timestamp) -> Vec<(AlarmKey, Detail)> {
    let manifested_calls = LazyCell::new(|| {
        let cases = ledger.inspections_from(InspectionNo(0));
        let settled = cases.filter(|case| now.millis_since(case.announced_at) > BILL_GRACE_MS);
        let routings = settled
            .map(|case| case.routing())
            .filter(|routing| !routing.bills.is_empty());
        let calls = routings.filter_map(|routing| routing.call().cloned());
        BTreeMap::from_iter(calls.map(|call| (to_bytes(&call), call)))
    });
    let mut seen = BTreeSet::new();
    let overdue = Vec::from_iter(ledger.cargo_without_bill().filter_map(|(cargo, received_at)| {
        let key = AlarmKey::Manifest(cargo.equipment.clone());
        let is_manifested = |call: &VesselCall| manifested_calls.values().any(|known| known.is_compatible_with(call));
        let is_overdue = ledger.alarms().is_raised(&key)
            || now.millis_since(cargo.ready_at.map_or(received_at, |at| at.max(received_at))) > deadlines.manifest_ms
            || (now.millis_since(received_at) > BILL_GRACE_MS
                && cargo.manifest.routing.call().is_some_and(is_manifested));
        (is_overdue && seen.insert(key.clone())).then_some((key, cargo))
    }));
    let alarms = capped(ledger, &overdue, |(key, _)| key.clone()).into_iter();
    Vec::from_iter(alarms.filter_map(|(key, cargo)| {
        let (bill, terminal, total) = (cargo.manifest.joined_bill()?, &cargo.terminal, overdue.len());
        let reference = cargo.manifest.document.as_ref()?.reference.as_deref().unwrap_or("-");
        Some((key.clone(), detail!("bill-overdue", reference, terminal, bill, total)))
    }))
}
