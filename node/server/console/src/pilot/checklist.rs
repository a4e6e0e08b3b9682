//! The criteria for completing each week of the pilot in `docs/pilot.md`, evaluated on live data.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::job_service_client::JobServiceClient;
use portcullis_proto::v1::pilot_service_client::PilotServiceClient;
use portcullis_proto::v1::rollout_service_client::RolloutServiceClient;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::READ_AFTER_WRITE;
use crate::formatting::{format_duration, format_one_decimal};
use crate::frame::{Frame, kind_and_subject};
use crate::language::say;

const HOUR_MS: u64 = 3_600_000;
const SHIFT_MS: u64 = 8 * HOUR_MS;
const WEEK_MS: u64 = 7 * 24 * HOUR_MS;
/// The nightly backup interval, plus time for the backup to run.
const BACKUP_AGE_MAX_MS: u64 = 26 * HOUR_MS;
/// The minimum number of containers for training, and for estimating a rate.
const MIN_SAMPLE_SIZE: u64 = 20;
/// The minimum number of shipments for training.
const MIN_SHIPMENTS: u64 = 8;

/// The checklist's inputs. Optional fields are `None` if the user may not read them.
#[derive(Default)]
pub(super) struct ChecklistData {
    progress: pb::GetPilotProgressResponse,
    scans_last_day: u64,
    rollout: pb::GetRolloutResponse,
    reading_room: Option<pb::GetReadingRoomResponse>,
    jobs: Option<pb::ListJobsResponse>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Met,
    Unmet,
    /// The data does not contradict the criterion, but a person must confirm it.
    Manual,
}

impl State {
    fn met_if(condition: bool) -> Self {
        if condition { Self::Met } else { Self::Unmet }
    }

    fn manual_if(condition: bool) -> Self {
        if condition { Self::Manual } else { Self::Unmet }
    }
}

/// A criterion's state, and a description of the supporting data.
type Evaluation = (State, String);
/// The criterion's HTML id suffix, text and evaluation.
type Criterion = (&'static str, String, Evaluation);

pub(super) async fn load(api: &ApiClient, frame: &Frame) -> Result<ChecklistData, Status> {
    let request = pb::GetPilotProgressRequest {
        consistency: READ_AFTER_WRITE,
    };
    let progress = PilotServiceClient::new(api.clone()).get_pilot_progress(request).await?;
    let scanners = api.scans().list_scanners(pb::ListScannersRequest::default()).await?;
    let rollout = RolloutServiceClient::new(api.clone())
        .get_rollout(pb::GetRolloutRequest::default())
        .await?;
    let mut data = ChecklistData {
        progress: progress.into_inner(),
        scans_last_day: scanners
            .get_ref()
            .scanners
            .iter()
            .map(|scanner| scanner.scans_last_day)
            .sum(),
        rollout: rollout.into_inner(),
        reading_room: None,
        jobs: None,
    };
    if frame.may_call("ReadingRoomService/GetReadingRoom") {
        let request = pb::GetReadingRoomRequest::default();
        data.reading_room = Some(api.reading_room().get_reading_room(request).await?.into_inner());
    }
    if frame.may_call("JobService/ListJobs") {
        let request = pb::ListJobsRequest::default();
        data.jobs = Some(
            JobServiceClient::new(api.clone())
                .list_jobs(request)
                .await?
                .into_inner(),
        );
    }
    Ok(data)
}

pub(super) fn render(frame: &Frame, data: &ChecklistData) -> Markup {
    let weeks = [
        (say!("pilot-week-1"), connection_criteria(frame, data)),
        (say!("pilot-week-2"), observation_criteria(frame, data)),
        (say!("pilot-week-3"), commissioning_criteria(frame, data)),
        (say!("pilot-week-4"), enforcement_criteria(frame, data)),
    ];
    html! {
        @for (title, criteria) in weeks {
            section.rule {
                header { h2 { (title) } }
                table.checklist {
                    thead { tr { th { (say!("pilot-state")) } th { (say!("pilot-criterion")) } th { (say!("pilot-figures")) } } }
                    tbody {
                        @for (id, text, (state, details)) in criteria {
                            tr id=(format!("criterion-{id}")) {
                                @match state {
                                    State::Met => { td data-state="met" { b { "✓ " (say!("pilot-met")) } } }
                                    State::Unmet => { td.soon data-state="open" { (say!("pilot-open")) } }
                                    State::Manual => { td data-state="manual" { (say!("pilot-manual")) } }
                                }
                                td { (text) }
                                td { (details) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn no_permission() -> Evaluation {
    (State::Manual, say!("pilot-hidden"))
}

fn no_data_yet() -> Evaluation {
    (State::Unmet, say!("pilot-none-yet"))
}

fn unacknowledged_alarms(frame: &Frame, kind: &str) -> usize {
    frame
        .alarms()
        .iter()
        .filter(|alarm| kind_and_subject(alarm).0 == kind && alarm.acknowledged.is_none())
        .count()
}

/// Evaluates the last successful backup or test restore. Its backup must have begun after the first scan.
fn evaluate_job(frame: &Frame, data: &ChecklistData, job: Option<&pb::Job>, age_max_ms: u64) -> Evaluation {
    let Some(job) = job else { return no_data_yet() };
    // A test restore reads the newest backup. If that is no longer listed, the test's own time has to do.
    let mut listed = data.jobs.iter().flat_map(|listed| &listed.jobs);
    let backup = listed.find(|other| {
        (other.kind(), other.state()) == (pb::JobKind::Backup, pb::JobState::Succeeded)
            && other.finished_at_ms <= job.finished_at_ms
    });
    let backed_up_at_ms = backup.unwrap_or(job).requested_at_ms;
    let has_scans = data.progress.first_scan_at_ms.is_some_and(|at| at <= backed_up_at_ms);
    let age_ms = frame.now().saturating_sub(job.finished_at_ms);
    let mut sentences = vec![say!("pilot-last-success", time = format_duration(age_ms)) + "."];
    sentences.extend((!has_scans).then(|| say!("pilot-backup-without-scans")));
    sentences.push(match job.detail.strip_prefix("file://") {
        Some(folder) => say!("pilot-backup-folder", folder = folder),
        None if job.detail.is_empty() => say!("pilot-backup-store-unknown"),
        None => say!("pilot-backup-store", store = &job.detail),
    });
    (State::met_if(has_scans && age_ms <= age_max_ms), sentences.join(" "))
}

fn connection_criteria(frame: &Frame, data: &ChecklistData) -> Vec<Criterion> {
    let (scans, alarms, decided) = (
        data.scans_last_day,
        unacknowledged_alarms(frame, "record"),
        data.progress.decided,
    );
    let scans = (State::manual_if(scans > 0), say!("pilot-scans-now", count = scans));
    let alarms = (State::met_if(alarms == 0), say!("pilot-alarms-now", count = alarms));
    let decided = (State::met_if(decided > 0), say!("pilot-decided-now", count = decided));
    let jobs = data.jobs.as_ref();
    let backup = jobs.map_or_else(no_permission, |jobs| {
        evaluate_job(frame, data, jobs.last_good_backup.as_ref(), BACKUP_AGE_MAX_MS)
    });
    let restore = jobs.map_or_else(no_permission, |jobs| {
        evaluate_job(frame, data, jobs.last_good_test_restore.as_ref(), u64::MAX)
    });
    vec![
        ("scans", say!("pilot-scans"), scans),
        ("records", say!("pilot-records"), alarms),
        ("decided", say!("pilot-decided"), decided),
        ("backup", say!("pilot-backup"), backup),
        ("restore", say!("pilot-restore"), restore),
    ]
}

fn observation_criteria(frame: &Frame, data: &ChecklistData) -> Vec<Criterion> {
    let pb::GetPilotProgressResponse {
        compared,
        disagreements,
        compliant_scans,
        shipments,
        ..
    } = data.progress;
    let backlog = data
        .reading_room
        .as_ref()
        .map_or_else(no_permission, |room| match room.oldest_at_ms {
            Some(oldest) => {
                let age_ms = frame.now().saturating_sub(oldest);
                let details = say!(
                    "pilot-backlog-now",
                    count = room.waiting + room.disputed,
                    time = format_duration(age_ms)
                );
                (State::manual_if(age_ms <= SHIFT_MS), details)
            }
            None if room.enabled && compliant_scans > 0 => (State::Met, say!("pilot-backlog-empty")),
            None => no_data_yet(),
        });
    let agreement = match disagreements {
        0 => State::met_if(compared >= MIN_SAMPLE_SIZE),
        _ => State::manual_if(compared >= MIN_SAMPLE_SIZE),
    };
    let agreement = (
        agreement,
        say!("pilot-compared-now", count = compared, different = disagreements),
    );
    let cargo = (
        State::manual_if(compliant_scans >= MIN_SAMPLE_SIZE && shipments >= MIN_SHIPMENTS),
        say!("pilot-cargo-now", count = compliant_scans, shipments = shipments),
    );
    vec![
        ("backlog", say!("pilot-backlog"), backlog),
        ("agreement", say!("pilot-compared"), agreement),
        ("cargo", say!("pilot-cargo"), cargo),
    ]
}

fn commissioning_criteria(frame: &Frame, data: &ChecklistData) -> Vec<Criterion> {
    // Look for evaluations in the rollout candidates and in the training jobs. Neither list is complete: a policy
    // trained with the CLI has no job, and an activated policy is no longer a candidate.
    let proposed = data
        .rollout
        .candidates
        .iter()
        .map(|item| (&item.policy_sha256, &item.evaluation));
    let trained = data
        .jobs
        .iter()
        .flat_map(|listed| &listed.jobs)
        .filter_map(|job| job.result.as_ref());
    let all = proposed.chain(trained.map(|item| (&item.policy_sha256, &item.evaluation)));
    let evaluated = Vec::from_iter(all.filter_map(|(policy, evaluation)| Some((policy, evaluation.as_ref()?))));
    // `honest` is the number of compliant containers that the policy was tested on.
    let training = match evaluated.first() {
        Some((_, item)) => (
            State::Met,
            say!("pilot-trained-now", held = item.held, count = item.honest),
        ),
        None if frame.has_customs_role() => no_data_yet(),
        None => no_permission(),
    };
    let run = data.rollout.rollout.as_ref().filter(|run| run.containers > 0);
    let hold_rate = run.map_or_else(no_data_yet, |run| {
        let run_evaluation = evaluated.iter().find(|(policy, _)| **policy == run.policy_sha256);
        evaluate_hold_rate(run, run_evaluation.and_then(|(_, item)| item.interval))
    });
    let extra_releases = run.map_or_else(no_data_yet, |run| {
        let only_candidate_releases =
            |item: &&pb::RolloutCount| item.candidate() == pb::Tier::Release && item.active() != pb::Tier::Release;
        let count: u64 = run
            .counts
            .iter()
            .filter(only_candidate_releases)
            .map(|item| item.containers)
            .sum();
        let state = if count == 0 { State::Met } else { State::Manual };
        (state, say!("pilot-lenient-now", count = count))
    });
    vec![
        ("trained", say!("pilot-trained"), training),
        ("hold-rate", say!("pilot-rate"), hold_rate),
        ("lenient", say!("pilot-lenient"), extra_releases),
    ]
}

fn evaluate_hold_rate(run: &pb::Rollout, interval: Option<pb::HoldRateBand>) -> Evaluation {
    let rate = 100.0 * run.candidate_held as f64 / run.containers as f64;
    let details = say!(
        "pilot-rate-now",
        rate = format_one_decimal(rate),
        count = run.containers
    );
    let has_enough_containers = run.containers >= MIN_SAMPLE_SIZE;
    let Some(interval) = interval else {
        return (State::manual_if(has_enough_containers), details);
    };
    let [low, high] = [interval.low_ppm, interval.high_ppm].map(|ppm| f64::from(ppm) / 10_000.0);
    let expected = say!(
        "pilot-rate-expected",
        low = format_one_decimal(low),
        high = format_one_decimal(high)
    );
    (
        State::met_if(has_enough_containers && (low..=high).contains(&rate)),
        format!("{details} {expected}"),
    )
}

fn enforcement_criteria(frame: &Frame, data: &ChecklistData) -> Vec<Criterion> {
    let is_enforcing = frame.status.observe_only_lanes.is_empty();
    let alarms = unacknowledged_alarms(frame, "exit");
    let exits = match data.progress.enforced_at_ms {
        _ if !is_enforcing => (State::Unmet, say!("pilot-still-observing")),
        Some(at) => {
            let age_ms = frame.now().saturating_sub(at);
            (
                State::met_if(age_ms >= WEEK_MS && alarms == 0),
                say!("pilot-exits-now", time = format_duration(age_ms), count = alarms),
            )
        }
        None => (State::manual_if(alarms == 0), say!("pilot-alarms-now", count = alarms)),
    };
    let drill = match data.progress.passed_drill.as_str() {
        "" => no_data_yet(),
        // The criterion asks for a drill that stops a node. Only the drill's name is known, and operators choose it
        // freely, so a person must confirm what the drill did.
        name => (State::Manual, say!("pilot-drill-now", name = name)),
    };
    vec![
        (
            "gate",
            say!("pilot-gate"),
            (State::manual_if(is_enforcing), say!("pilot-ask-terminal")),
        ),
        ("exits", say!("pilot-exits"), exits),
        ("drill", say!("pilot-drill"), drill),
        (
            "outage",
            say!("pilot-outage"),
            (State::Manual, say!("pilot-ask-terminal")),
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::State::{Manual, Met, Unmet};
    use super::*;

    fn states(criteria: Vec<Criterion>) -> Vec<State> {
        criteria.into_iter().map(|(_, _, (state, _))| state).collect()
    }

    #[test]
    fn criteria_follow_the_data_and_an_old_backup_does_not_count() {
        let (mut frame, mut data) = (Frame::for_test("person/ana", &[]), ChecklistData::default());
        assert_eq!(
            states(connection_criteria(&frame, &data)),
            [Unmet, Met, Unmet, Manual, Manual]
        );
        (data.scans_last_day, data.progress.decided, data.progress.enforced_at_ms) = (40, 1, Some(0));
        data.progress.first_scan_at_ms = Some(0);
        data.jobs = Some(pb::ListJobsResponse {
            last_good_backup: Some(pb::Job::default()),
            last_good_test_restore: Some(pb::Job::default()),
            ..Default::default()
        });
        assert_eq!(states(connection_criteria(&frame, &data)), [Manual, Met, Met, Met, Met]);
        assert_eq!(states(enforcement_criteria(&frame, &data))[1], Unmet);
        frame.status.port_time_ms = WEEK_MS;
        assert_eq!(
            states(connection_criteria(&frame, &data)),
            [Manual, Met, Met, Unmet, Met]
        );
        assert_eq!(states(enforcement_criteria(&frame, &data))[1], Met);
    }

    #[test]
    fn many_scans_of_few_shipments_are_not_enough() {
        let (frame, mut data) = (Frame::for_test("person/ana", &[]), ChecklistData::default());
        for (scans, shipments, expected) in [(109, 2, Unmet), (19, 19, Unmet), (20, 8, Manual)] {
            (data.progress.compliant_scans, data.progress.shipments) = (scans, shipments);
            assert_eq!(states(observation_criteria(&frame, &data))[2], expected);
        }
    }

    #[test]
    fn the_hold_rate_needs_enough_containers_and_must_be_inside_the_interval() {
        let interval = Some(pb::HoldRateBand {
            low_ppm: 20_000,
            high_ppm: 120_000,
        });
        for (candidate_held, containers, expected) in [(5, 100, Met), (15, 100, Unmet), (1, 10, Unmet)] {
            let run = pb::Rollout {
                containers,
                candidate_held,
                ..Default::default()
            };
            assert_eq!(evaluate_hold_rate(&run, interval).0, expected);
        }
    }

    #[test]
    fn a_backup_from_before_the_first_scan_counts_for_neither_criterion() {
        let job = |kind: pb::JobKind, at_ms: u64| pb::Job {
            kind: kind.into(),
            state: pb::JobState::Succeeded.into(),
            requested_at_ms: at_ms,
            finished_at_ms: at_ms + 1,
            detail: "file:///mnt/backup".to_owned(),
            ..Default::default()
        };
        let (backup, restore) = (job(pb::JobKind::Backup, 10), job(pb::JobKind::TestRestore, 30));
        let (frame, mut data) = (Frame::for_test("person/ana", &[]), ChecklistData::default());
        data.jobs = Some(pb::ListJobsResponse {
            jobs: vec![restore.clone(), backup.clone()],
            last_good_backup: Some(backup),
            last_good_test_restore: Some(restore),
            ..Default::default()
        });
        for (first_scan_at_ms, expected) in [(None, Unmet), (Some(20), Unmet), (Some(5), Met)] {
            data.progress.first_scan_at_ms = first_scan_at_ms;
            for (_, _, (state, details)) in connection_criteria(&frame, &data).split_off(3) {
                assert_eq!(state, expected, "{details}");
                assert!(details.contains("/mnt/backup"), "{details}");
            }
        }
    }
}
