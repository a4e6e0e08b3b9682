//! Simulates vessel calls and a month of inspections with known ground truth.

use libm::{cos, exp, log, sqrt};
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::inspection::Stage;
use portcullis_domain::policy::Tier;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::arrivals::Arrival;
use crate::facts::{Country, ExaminationSummary, Facts};
use crate::period::{DAY_MS, HOUR_MS, Period};

/// Monday, 5 January 2026.
pub(super) const START: Timestamp = Timestamp(20_458 * DAY_MS);
/// The period simulated by [`inspections`].
pub(super) const MONTH: Period = Period {
    from: START,
    until: Timestamp(START.0 + 30 * DAY_MS),
};
/// The route to which the simulation adds smuggling, as `(HS heading, country of origin)`.
pub(super) const INJECTED_ROUTE: (u16, &str) = (803, "EC");

const COUNTRIES: [&str; 20] = [
    "CN", "US", "IN", "BR", "EC", "VN", "TR", "CO", "KR", "TH", "MA", "PE", "ZA", "MX", "ID", "EG", "CL", "NG", "AE",
    "PA",
];

struct Sampler(ChaCha8Rng);

impl Sampler {
    fn uniform(&mut self) -> f64 {
        self.0.random()
    }

    fn between(&mut self, low: f64, high: f64) -> f64 {
        low + (high - low) * self.uniform()
    }

    fn chance(&mut self, probability: f64) -> bool {
        self.uniform() < probability
    }

    fn exponential(&mut self, mean: f64) -> f64 {
        -mean * log(1.0 - self.uniform())
    }

    /// Samples a log-normal value with median 1, using the Box-Muller transform.
    fn log_normal(&mut self, sigma: f64) -> f64 {
        exp(sigma * sqrt(self.exponential(2.0)) * cos(std::f64::consts::TAU * self.uniform()))
    }

    /// Samples a rank below `count` from an approximate Zipf distribution.
    fn zipf_rank(&mut self, count: usize) -> usize {
        (exp(self.uniform() * log(count as f64 + 1.0)) as usize - 1).min(count - 1)
    }
}

impl Arrival {
    /// Returns the arrival as it was known at `now`, ignoring any later amendment.
    pub(super) fn as_of(self, now: Timestamp) -> Self {
        match self.rescheduled {
            Some((ready_at, amended_at)) if amended_at >= now => Self {
                ready_at,
                rescheduled: None,
                ..self
            },
            _ => self,
        }
    }
}

fn hours_after_start(hours: f64) -> Timestamp {
    Timestamp((START.0 as f64 + hours * HOUR_MS as f64) as u64)
}

/// Simulates arrivals from eight weekly liner services and a truck gate, sorted by announcement time. See
/// docs/contributing/evaluation.md for the assumptions.
pub(super) fn vessel_calls(seed: u64, weeks: u32) -> Vec<Arrival> {
    let (mut rng, mut arrivals) = (Sampler(ChaCha8Rng::seed_from_u64(seed)), Vec::new());
    let services = [(); 8].map(|()| (rng.between(0.0, 168.0), rng.between(100.0, 400.0)));
    let mut demand = 1.0;
    for week in (0..weeks).map(|week| 168.0 * f64::from(week)) {
        demand *= rng.log_normal(0.04);
        for (hour_of_week, size) in services {
            if rng.chance(0.08) {
                continue;
            }
            // A vessel can be delayed twice. The delay in `expected_hour` is known when the manifest is filed. The
            // further delay in `berth_hour` is announced only six hours before berthing.
            let expected_hour = week + hour_of_week + rng.exponential(6.0);
            let berth_hour = expected_hour + if rng.chance(0.4) { rng.exponential(6.0) } else { 0.0 };
            let filing_hour = expected_hour - rng.between(24.0, 96.0);
            for position in 0..(size * demand * rng.log_normal(0.25)) as u32 {
                let hours_to_discharge = f64::from(position) / 40.0;
                let announced_late = rng.chance(0.1);
                arrivals.push(Arrival {
                    announced_at: hours_after_start(if announced_late {
                        berth_hour - rng.between(0.0, 6.0)
                    } else {
                        filing_hour
                    }),
                    ready_at: hours_after_start(berth_hour + hours_to_discharge),
                    rescheduled: (!announced_late && berth_hour > expected_hour).then(|| {
                        (
                            hours_after_start(expected_hour + hours_to_discharge),
                            hours_after_start(berth_hour - 6.0),
                        )
                    }),
                });
            }
        }
        // Trucks arrive unannounced from 06:00 to 22:00, six days a week.
        for day in (0..6).map(|day| week + 24.0 * f64::from(day)) {
            let (mean_gap_hours, mut hour) = (0.1 / (demand * rng.log_normal(0.1)), 6.0);
            while hour < 22.0 {
                arrivals.push(Arrival {
                    announced_at: hours_after_start(day + hour),
                    ready_at: hours_after_start(day + hour),
                    rescheduled: None,
                });
                hour += rng.exponential(mean_gap_hours);
            }
        }
    }
    arrivals.sort_by_key(|arrival| arrival.announced_at);
    arrivals
}

/// Simulates 12,000 scanned containers over [`MONTH`]. Baseline find rates vary by goods and country, but not over
/// time.
///
/// Two things change on day 20. The volume of one high-risk combination triples while its find rate stays constant, and
/// an additional share `injected_share` of the containers on [`INJECTED_ROUTE`] starts to carry narcotics.
pub(super) fn inspections(seed: u64, injected_share: f64) -> Vec<Facts> {
    const COUNT: u64 = 12_000;
    let mut rng = Sampler(ChaCha8Rng::seed_from_u64(seed));
    let goods: Vec<(u16, f64)> = (0..150)
        .map(|rank| (1001 + rank % 40 * 200 + rank / 40, rng.log_normal(0.8)))
        .collect();
    let country_risks = COUNTRIES.map(|_| rng.log_normal(0.6));
    let (Ok(terminal), Ok(source)) = ("north".parse(), "simulation".parse()) else {
        unreachable!("both IDs are valid")
    };
    let template = Facts::new(InspectionNo(0), START, terminal, source);
    let rows = (0..COUNT).map(|no| {
        let announced_at = START.plus_millis(MONTH.millis() / COUNT * no);
        let is_after_change = announced_at.millis_since(START) >= 20 * DAY_MS;
        let ((heading, risk), country) = (goods[rng.zipf_rank(goods.len())], rng.zipf_rank(COUNTRIES.len()));
        let (heading, origin, threat_probability) = match rng.uniform() {
            share if share < 0.01 => (
                INJECTED_ROUTE.0,
                INJECTED_ROUTE.1,
                0.01 + if is_after_change { injected_share } else { 0.0 },
            ),
            share if share < if is_after_change { 0.04 } else { 0.02 } => (2402, "AE", 0.15),
            _ => (
                heading,
                COUNTRIES[country],
                (0.01 * risk * country_risks[country]).min(0.5),
            ),
        };
        let dispatch = if rng.chance(0.2) {
            COUNTRIES[rng.zipf_rank(COUNTRIES.len())]
        } else {
            origin
        };
        let threat = rng.chance(threat_probability);
        let held = rng.chance(if threat { 0.85 } else { 0.03 });
        let mut row = Facts {
            no: InspectionNo(no),
            announced_at,
            stage: Stage::Departed,
            heading: Some(heading),
            origin: Country::new(origin),
            dispatch: Country::new(dispatch),
            tier: Some(if held { Tier::Exam } else { Tier::Release }),
            examination: held.then(|| ExaminationSummary {
                at: announced_at,
                minutes: None,
                families: Vec::from_iter(threat.then_some(ThreatFamily::Narcotics)),
            }),
            ..template.clone()
        };
        let timeline = &mut row.timeline;
        (timeline.ready_at, timeline.passes, timeline.seized) = (announced_at, 1, held && threat);
        timeline.stopped_at = held.then_some(announced_at);
        timeline.released_at = (!timeline.seized).then_some(announced_at);
        row
    });
    rows.collect()
}
