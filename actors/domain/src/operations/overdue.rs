//! Alarms for overdue work: missing manifests or house bills, storage deadlines, late transfers, unattended suspicious
//! scans, silent scanners, undelivered holds and unread images.

use std::collections::BTreeMap;

use crate::base::id::{InspectionNo, Timestamp};
use crate::base::version::Rule;
use crate::cluster::alarm::{ALARMS_MAX, AlarmKey, BackupAlarm};
use crate::freight::equipment::EquipmentId;
use crate::ledger::{Ledger, ScannerState};
use crate::log::command::ClusterCommand;
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::Tier;

/// Limit on unacknowledged alarms per kind, so that one vessel without a manifest cannot flood the alarm list. More are
/// raised as these are acknowledged or cleared.
const UNACKNOWLEDGED_MAX: usize = 20;
/// Limit on all alarms per kind. Leaves capacity for exit alarms.
const STANDING_MAX: usize = ALARMS_MAX / 4;

/// Limit on expiries per check. Applies separately to unannounced visits and to waits for house bills.
const LAPSES_MAX: usize = 256;

/// How long a record may wait in its lane's inbox before an alarm is raised.
const INBOX_WAIT_MS: u64 = 2 * 60 * 1000;

/// Time limits for a visit, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deadlines {
    /// The time allowed between a container's ready time and the declaration of its goods.
    pub manifest_ms: u64,
    /// The time allowed between announcement and departure.
    pub storage_ms: u64,
}

/// Returns the commands that raise and clear overdue alarms at `now`, and that expire unannounced visits and waits for
/// house bills.
pub fn alarm_changes(ledger: &Ledger, deadlines: Deadlines, now: Timestamp) -> Vec<ClusterCommand> {
    let causes = causes(ledger, deadlines, now);
    let over = ledger.alarms().iter().filter(|(key, _)| {
        use AlarmKey::{Backup, ImageReview, Manifest, Scan, Scanner, Storage, Transit, Undelivered};
        // A node that is still a member clears its own backup alarms.
        if let Backup(BackupAlarm::Node(node) | BackupAlarm::Erasure(node)) = key
            && ledger.roster().any(|(id, enrolment)| id == *node && !enrolment.removed)
        {
            return false;
        }
        let own = matches!(
            key,
            Manifest(_) | Storage(_) | Transit(_) | Scan(_) | Scanner(_) | Undelivered(_) | ImageReview(_) | Backup(_)
        );
        own && !key.is_incident() && ledger.alarms().stands(key) && !causes.contains_key(key)
    });
    let mut commands = Vec::from_iter(over.map(|(alarm, _)| ClusterCommand::ClearAlarm { alarm: alarm.clone() }));
    let new = causes.into_iter().filter(|(key, _)| !ledger.alarms().stands(key));
    commands.extend(new.map(|(alarm, detail)| ClusterCommand::RaiseAlarm { alarm, detail }));
    let lapsed = ledger
        .inspections_from(InspectionNo(0))
        .filter(|case| ledger.has_lapsed(case, now) && !ledger.may_still_be_joined(case, now));
    commands.extend(
        lapsed
            .map(|case| ClusterCommand::LapseVisit { inspection: case.no })
            .take(LAPSES_MAX),
    );
    let incomplete = ledger
        .inspections_from(InspectionNo(0))
        .filter(|case| is_manifest_due(case, deadlines, now) && ledger.awaits_house_bills(case));
    commands.extend(
        incomplete
            .map(|case| ClusterCommand::ExpireHouseBills { inspection: case.no })
            .take(LAPSES_MAX),
    );
    commands
}

fn is_manifest_due(case: &Inspection, deadlines: Deadlines, now: Timestamp) -> bool {
    now.millis_since(case.ready_at.max(case.announced_at)) > deadlines.manifest_ms
}

fn causes(ledger: &Ledger, deadlines: Deadlines, now: Timestamp) -> BTreeMap<AlarmKey, String> {
    let mut causes = BTreeMap::new();
    if !ledger.holds(Rule::ReleasesAreGated) {
        return causes;
    }
    causes.extend(ledger.jobs().alarm_causes(now));
    let (mut undeclared, mut stored) = (Vec::new(), Vec::new());
    for case in ledger.inspections_from(InspectionNo(0)) {
        if is_manifest_due(case, deadlines, now)
            && ledger.awaits_manifest(case)
            && !ledger.awaits_house_bills(case)
            && !case.is_unannounced()
        {
            undeclared.push(&**case);
        }
        let is_judged_next = || case.scan_to_reanalyse().is_some() || ledger.is_satisfied_by_scans(case);
        if case.is_before_pass()
            && case.suspicion() > Tier::Release
            && !case.has_only_clean_uploads_open()
            && !is_judged_next()
        {
            let (equipment, no) = (&case.equipment, case.no);
            let detail =
                format!("{equipment} ({no}) has a suspicious scan, and still waits for its manifest or another scan");
            causes.insert(AlarmKey::Scan(equipment.clone()), detail);
        }
        if case.suspicion() > Tier::Release && case.is_unidentified() && !case.has_only_clean_uploads_open() {
            let detail = format!(
                "{} has a suspicious scan without a valid number, so its container may be free to leave",
                case.no
            );
            causes.insert(AlarmKey::Scan(case.equipment.clone()), detail);
        }
        if case.rests_on_old_scan() {
            let (equipment, no) = (&case.equipment, case.no);
            let detail = format!(
                "{equipment} ({no}) was released on a scan from long before its arrival; hold it, or confirm the release"
            );
            causes.insert(AlarmKey::Scan(equipment.clone()), detail);
        }
        if let Some(permit) = &case.visit.permit
            && permit.due_at().is_some_and(|at| at < now)
        {
            let (equipment, no, from, to) = (&case.equipment, case.no, &case.terminal, &permit.destination);
            let detail = format!("{equipment} ({no}) left {from} under a permit and has not arrived at {to}");
            causes.insert(AlarmKey::Transit(equipment.clone()), detail);
        }
        let is_stored = || case.stage != Stage::Seized && !case.is_simulated();
        if now.millis_since(case.announced_at) > deadlines.storage_ms && is_stored() {
            stored.push(&**case);
        }
    }
    for scanner in ledger.scanners() {
        let (id, minutes) = (&scanner.spec.id, scanner.spec.quiet_ms.div_ceil(60_000));
        let detail = match ledger.scanner_state(scanner, now) {
            _ if ledger
                .oldest_in_inbox(id)
                .is_some_and(|at| now.millis_since(at) > INBOX_WAIT_MS) =>
            {
                format!(
                    "records of {id} are stored, but not interpreted; see the log of the node that runs its lane (`lane ls`)"
                )
            }
            ScannerState::Ok | ScannerState::Closed => continue,
            ScannerState::GatewaySilent => {
                format!("the gateway of {id} has stopped reporting; check that it runs and can reach the cluster")
            }
            ScannerState::FolderUnreadable => {
                format!(
                    "the gateway of {id} cannot read the scanner's folder; check the mount, and see the gateway's log"
                )
            }
            ScannerState::Quiet => format!(
                "{id} has delivered no scan for over {minutes} min; check the scanner, its folder and its gateway"
            ),
        };
        causes.insert(AlarmKey::Scanner(id.clone()), detail);
    }
    causes.extend(ledger.undelivered(now));
    causes.extend(ledger.review_alarms(now));
    causes.extend(alarms(ledger, &undeclared, AlarmKey::Manifest, "has no manifest"));
    causes.extend(alarms(
        ledger,
        &stored,
        AlarmKey::Storage,
        "is past its storage deadline",
    ));
    causes
}

fn alarms(
    ledger: &Ledger,
    overdue: &[&Inspection],
    key: fn(EquipmentId) -> AlarmKey,
    what: &str,
) -> Vec<(AlarmKey, String)> {
    let alarm = |case: &Inspection| ledger.alarms().get(&key(case.equipment.clone()));
    let (standing, new): (Vec<&Inspection>, Vec<&Inspection>) = overdue.iter().partition(|case| alarm(case).is_some());
    let open = standing.iter().filter_map(|case| alarm(case));
    let open = open.filter(|alarm| alarm.acknowledged.is_none()).count();
    let room = UNACKNOWLEDGED_MAX
        .saturating_sub(open)
        .min(STANDING_MAX.saturating_sub(standing.len()));
    let cases = standing.into_iter().chain(new.into_iter().take(room));
    let cause = |case: &Inspection| {
        let (equipment, no, terminal, all) = (&case.equipment, case.no, &case.terminal, overdue.len());
        let detail = format!("{equipment} ({no}) at {terminal} {what}; containers overdue for this reason: {all}");
        (key(equipment.clone()), detail)
    };
    cases.map(cause).collect()
}
