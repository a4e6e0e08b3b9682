//! Tests of the simulator, and of the planner on simulated days.

use std::path::PathBuf;
use std::process::Command;

use portcullis_domain::evidence::Modality::{self, Nqr, Radiation, Radiography, Trace};
use portcullis_test_support::Missing;

use super::*;
use portcullis_scans::noise::SeededRng;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: f64 = 3_600_000.0;
const NEEDS: [&[Modality]; 3] = [&[Radiography], &[Radiography, Radiation], &[Radiography, Nqr]];
const DISTURBED: Conditions = Conditions {
    random_cycles: true,
    breakdowns: Breakdowns::Once(120 * MINUTE_MS),
    absent_share: 0.03,
    ..Conditions::STEADY
};

/// Containers that become ready at uniformly random times.
struct Flow {
    count: usize,
    hours: (f64, f64),
    deadline_share: f64,
    /// The range of the time from ready to due.
    allowed_hours: (f64, f64),
    /// The shares that need only the first, and one of the first two, of [`NEEDS`].
    plain_shares: [f64; 2],
}

fn flow(count: usize, hours: (f64, f64), deadline_share: f64, allowed_hours: (f64, f64)) -> Flow {
    Flow {
        count,
        hours,
        deadline_share,
        allowed_hours,
        plain_shares: [0.8, 1.0],
    }
}

fn draw_day(flows: &[Flow], seed: u64) -> Vec<Arrival> {
    let mut rng = SeededRng::new(seed, 1);
    let within = |(from, to): (f64, f64), share: f64| ((from + (to - from) * share) * HOUR_MS) as u64;
    let mut arrivals = Vec::new();
    for flow in flows {
        for _ in 0..flow.count {
            let (ready_ms, kind) = (within(flow.hours, rng.unit()), rng.unit());
            arrivals.push(Arrival {
                ready_ms,
                due_ms: rng
                    .chance(flow.deadline_share)
                    .then(|| ready_ms + within(flow.allowed_hours, rng.unit())),
                needs: NEEDS[flow.plain_shares.partition_point(|share| *share <= kind)].to_vec(),
                priority: 0,
                effort: arrivals::sample_duration_factor(&mut rng),
            });
        }
    }
    arrivals.sort_by_key(|arrival| arrival.ready_ms);
    arrivals
}

fn lanes(rows: &str) -> Vec<LaneModel> {
    read_lanes(format!("sensors,cycle_s,closed_s\n{rows}").as_bytes()).unwrap()
}

fn plain_arrival(ready_ms: u64, due_ms: Option<u64>) -> Arrival {
    Arrival {
        ready_ms,
        due_ms,
        needs: vec![Radiography],
        priority: 0,
        effort: 1.0,
    }
}

/// The planner's results on one day.
#[derive(Debug)]
struct Score {
    points_above_bound: f64,
    /// The ratios to first come, first served.
    late: f64,
    mean_wait: f64,
    longest_wait: f64,
}

/// Also prints the figures for `docs/measurements.md`.
fn score(name: &str, runs: &[(u64, Vec<Arrival>)], lanes: &[LaneModel], conditions: Conditions) -> Score {
    let report = compare_strategies(runs, lanes, conditions);
    let [planner, first_come, earliest, ..] = report.by_sending.as_slice() else {
        panic!("{report:?}")
    };
    let [bound, late @ ..] =
        [report.late_bound, planner.late, first_come.late, earliest.late].map(|late| 100.0 * late.unwrap());
    let score = Score {
        points_above_bound: late[0] - bound,
        late: late[0] / late[1],
        mean_wait: planner.wait_minutes.mean / first_come.wait_minutes.mean,
        longest_wait: planner.wait_minutes.max / first_come.wait_minutes.max,
    };
    println!(
        "{name}, steady {}: bound {bound:.1}, late {late:.1?}, {score:.2?}",
        conditions == Conditions::STEADY
    );
    assert_eq!(planner.idle_minutes_a_day, 0.0, "{name}");
    if conditions == Conditions::STEADY {
        assert!(late.iter().all(|late| *late >= bound), "{name}: {report:#?}");
    }
    score
}

fn assert_keeps_deadlines(name: &str, runs: &[(u64, Vec<Arrival>)], lanes: &[LaneModel], points_allowed: f64) {
    let [steady, disturbed] = [Conditions::STEADY, DISTURBED].map(|conditions| score(name, runs, lanes, conditions));
    assert!(steady.points_above_bound <= points_allowed, "{name}: {steady:?}");
    assert!(disturbed.late <= 0.2, "{name}: {disturbed:?}");
    for score in [steady, disturbed] {
        assert!(
            score.mean_wait <= 1.05 && score.longest_wait <= 1.6,
            "{name}: {score:?}"
        );
    }
}

/// Returns a day of the script `peak.py`, which lies beside the outside data.
fn export_peak_day(name: &str, seed: u64) -> Option<(u64, Vec<Arrival>)> {
    // The export does not use scipy, which the script imports for its own bound.
    const WITHOUT_SCIPY: &str = "import runpy, sys, unittest.mock\n\
        sys.modules['scipy.sparse'] = sys.modules['scipy.sparse.csgraph'] = unittest.mock.Mock()\n\
        sys.argv.pop(0)\n\
        runpy.run_path(sys.argv[0])";
    let data = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let Some(script) = data
        .map(|data| data.join("../experiments/peak/peak.py"))
        .filter(|script| script.exists())
    else {
        Missing::OutsideData.skip("peak.py");
        return None;
    };
    let mut python = Command::new("python3");
    python
        .args(["-c", WITHOUT_SCIPY])
        .arg(script)
        .args(["--csv", name, &seed.to_string()]);
    let Ok(output) = python.output() else {
        Missing::Program("python3").skip("peak.py");
        return None;
    };
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Some((seed, read_arrivals(&output.stdout).unwrap()))
}

#[test]
#[ignore = "slow: statistics"]
fn planner_keeps_deadlines_on_the_peak_days() {
    for name in ["vessel", "at-once", "maintenance", "portal-peak", "too-many"] {
        let Some(runs) = (1..=3)
            .map(|seed| export_peak_day(name, seed))
            .collect::<Option<Vec<_>>>()
        else {
            return;
        };
        let closed = if matches!(name, "maintenance" | "too-many") {
            "14400-21600"
        } else {
            ""
        };
        let (plain, portal) = ("radiography,90,", "radiography radiation,120,");
        let lanes = lanes(&format!(
            "{plain}{closed}\n{plain}\n{plain}\n{plain}\n{portal}{closed}\n{portal}\n"
        ));
        assert_keeps_deadlines(name, &runs, &lanes, if name == "too-many" { 7.0 } else { 2.0 });
    }
}

#[test]
fn planner_keeps_deadlines_on_other_ports_days() {
    let with_nqr = |flow: Flow| Flow {
        plain_shares: [0.6, 0.9],
        ..flow
    };
    let days = [
        (
            "unequal lanes",
            "radiography radiation,45,28800-43200\nradiography,180,\nradiography nqr,300,\nradiography radiation nqr,240,\n",
            [
                flow(980, (0.0, 14.0), 0.3, (0.5, 4.0)),
                flow(480, (2.0, 6.0), 0.3, (1.0, 6.0)),
            ]
            .map(with_nqr),
        ),
        (
            "short notice",
            "radiography,90,\nradiography,90,\nradiography,90,\nradiography radiation,120,\n",
            [
                flow(600, (0.0, 6.0), 0.4, (0.12, 0.4)),
                flow(500, (1.0, 5.0), 0.2, (0.12, 0.4)),
            ],
        ),
        (
            "two vessels",
            "radiography,90,\nradiography,90,\nradiography radiation,120,\n",
            [
                flow(400, (0.0, 1.0), 0.5, (1.0, 5.0)),
                flow(250, (3.0, 4.0), 0.6, (0.5, 3.0)),
            ],
        ),
    ];
    for (name, rows, flows) in days {
        let runs = Vec::from_iter((1..=3).map(|seed| (seed, draw_day(&flows, seed))));
        assert_keeps_deadlines(name, &runs, &lanes(rows), 2.0);
    }
}

#[test]
fn overload_loses_few_more_deadlines_than_it_must() {
    let runs = Vec::from_iter((1..=3).map(|seed| (seed, draw_day(&[flow(1_040, (0.0, 4.0), 0.9, (0.3, 1.5))], seed))));
    let lanes = lanes("radiography,90,\nradiography,90,\nradiography,90,\nradiography radiation,120,\n");
    let steady = score("overload", &runs, &lanes, Conditions::STEADY);
    assert!(steady.points_above_bound <= 2.0, "{steady:?}");
    let disturbed = score("overload", &runs, &lanes, DISTURBED);
    assert!(disturbed.late <= 0.5, "{disturbed:?}");
}

/// The Pollaczek-Khinchine formula for one lane with Poisson arrivals: `wait = rate * E[pass^2] / (2 * (1 - load))`.
#[test]
fn waits_at_one_lane_match_the_formula() {
    const COUNT: usize = 40_000;
    for (load, random_cycles) in [(0.3, false), (0.6, false), (0.6, true)] {
        let arrivals = draw_day(&[flow(COUNT, (0.0, COUNT as f64 / load / 60.0), 0.0, (0.0, 0.0))], 1);
        // For the log-normal passes, `E[pass^2]` is `exp(sigma^2)` times the squared mean of one minute.
        let mean_square = if random_cycles { libm::exp(0.25 * 0.25) } else { 1.0 };
        let expected = load * mean_square / (2.0 * (1.0 - load));
        let conditions = Conditions {
            drive_ms: 0,
            random_cycles,
            ..Conditions::STEADY
        };
        let stats = DispatchStrategy::Planner.run(&arrivals, &lanes("radiography radiation,60,\n"), conditions, 1);
        let mean = stats.report(DispatchStrategy::Planner.as_str()).wait_minutes.mean;
        assert!(
            (mean / expected - 1.0).abs() < 0.04,
            "{mean} against {expected} at a load of {load}"
        );
    }
}

#[test]
fn closed_lane_scans_nothing_and_the_bound_knows_it() {
    let arrivals = Vec::from_iter((0..4).map(|_| plain_arrival(600 * MINUTE_MS, Some(663 * MINUTE_MS))));
    let report = compare_strategies(
        &[(1, arrivals)],
        &lanes("radiography,60,30000-39600\n"),
        Conditions::STEADY,
    );
    assert_eq!(report.late_bound, Some(0.25));
    for result in &report.by_sending {
        // The first truck takes 30 s to reach the lane.
        assert_eq!((result.wait_minutes.max, result.late), (63.5, Some(0.5)), "{result:?}");
    }
}

#[test]
fn absent_trucks_are_called_again_and_a_breakdown_stops_its_lane() {
    let runs = [(
        1,
        Vec::from_iter((0..2_000).map(|hour| plain_arrival(hour * 60 * MINUTE_MS, None))),
    )];
    let planner_under = |conditions| {
        compare_strategies(&runs, &lanes("radiography,60,\n"), conditions)
            .by_sending
            .remove(0)
    };
    let absent = planner_under(Conditions {
        absent_share: 0.03,
        ..Conditions::STEADY
    });
    assert!((0.02..0.04).contains(&absent.moves), "{absent:?}");
    // The timeout, the first pause and the drive.
    assert_eq!(absent.wait_minutes.p99, 10.5);
    let broken = planner_under(Conditions {
        breakdowns: DISTURBED.breakdowns,
        ..Conditions::STEADY
    });
    assert_eq!(broken.wait_minutes.max, 120.5);
}

#[test]
fn invalid_lanes_are_refused_with_their_place() {
    for (rows, expected) in [
        ("radiography,0,\n", "line 2, column cycle_s"),
        ("radiography,90,20-10\n", "line 2, column closed_s"),
        ("", "no lanes"),
    ] {
        let error = read_lanes(format!("sensors,cycle_s,closed_s\n{rows}").as_bytes()).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

fn simulate(per_minute: f64) -> ScheduleReport {
    let traffic = Traffic { per_minute, days: 5.0 };
    let runs: Vec<_> = (1..=3).map(|seed| (seed, traffic.arrivals(seed))).collect();
    compare_strategies(&runs, &LaneModel::mixed_lanes(8), Conditions::default())
}

#[test]
fn planner_matches_baseline_waits_and_misses_fewer_deadlines() {
    let report = simulate(1.2);
    let [planner, others @ ..] = report.by_sending.as_slice() else {
        panic!("{report:?}");
    };
    assert_eq!(planner.sending, "planner");
    assert_eq!(others.len(), 4);
    for other in others {
        assert!(
            planner.wait_minutes.mean <= 1.1 * other.wait_minutes.mean,
            "{report:#?}"
        );
        // At this load the queue is short, so the earliest deadline is as good a choice as any.
        let tolerance = if other.sending == "earliest deadline" {
            0.001
        } else {
            0.0
        };
        assert!(planner.late.unwrap() < other.late.unwrap() + tolerance, "{report:#?}");
    }
    // Plausible for passes of about 3 minutes and a 30 s drive at 80 % utilisation.
    assert!((0.3..8.0).contains(&planner.wait_minutes.mean), "{report:#?}");
    assert_eq!(report, simulate(1.2), "must be deterministic");
}

#[test]
fn reads_arrivals_from_spreadsheet_export() {
    let text = "ready_s;due_s;needs;priority\n0;600;radiography;0\n30,5;;radiography radiation;1\n";
    let arrivals = read_arrivals(text.as_bytes()).unwrap();
    assert_eq!(arrivals.len(), 2);
    assert_eq!((arrivals[0].ready_ms, arrivals[0].due_ms), (0, Some(600_000)));
    assert_eq!((arrivals[1].ready_ms, arrivals[1].due_ms), (30_500, None));
    assert_eq!((arrivals[1].needs.len(), arrivals[1].priority), (2, 1));
    for (text, expected) in [
        (
            "ready_s,due_s,needs,priority\n0,,sonar,0\n",
            "line 2, column needs: \"sonar\"",
        ),
        (
            "ready_s,due_s,needs,priority\nsoon,,ocr,0\n",
            "line 2, column ready_s: \"soon\"",
        ),
        ("ready_s,due_s,needs,priority\n", "no arrivals"),
        ("when,what\n1,2\n", "ready_s"),
    ] {
        let error = read_arrivals(text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn container_without_compatible_lane_counts_as_late() {
    let unscannable = Arrival {
        ready_ms: 0,
        due_ms: Some(60_000),
        needs: vec![Trace],
        priority: 0,
        effort: 1.0,
    };
    let report = compare_strategies(
        &[(1, vec![unscannable])],
        &LaneModel::mixed_lanes(2),
        Conditions::default(),
    );
    assert_eq!(report.late_bound, Some(1.0));
    for result in &report.by_sending {
        assert_eq!(result.late, Some(1.0), "{report:?}");
    }
}
