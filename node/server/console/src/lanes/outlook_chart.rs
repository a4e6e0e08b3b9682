//! The chart of a terminal's outlook: its queue against its capacity, with vessels above and closures below.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::formatting::{time_of_day, whole_hours};
use crate::language::say;
use crate::reports::chart::{Axis, LineChart, Point, legend_key, percent};

const HOUR_MS: u64 = 3_600_000;
pub(super) const HORIZON_MS: u64 = 24 * HOUR_MS;
/// The chart starts this long ago, even if the node has fewer samples.
const HISTORY_MS: u64 = 6 * HOUR_MS;
const HOURS_PER_LABEL: i8 = 3;
/// The width of the label "Now", and of a vessel's, in percent of the chart.
const NOW_LABEL_WIDTH: f64 = 6.0;
const VESSEL_LABEL_WIDTH: f64 = 28.0;
/// Lanes with the same closures share a row, as long as their numbers fit.
const MAX_LANES_PER_ROW: usize = 5;
const MAX_LABEL_CHARS: usize = 22;

/// Maps a time to its position on the chart, from 0 to 100.
#[derive(Clone, Copy)]
struct Timeline {
    now: u64,
}

impl Timeline {
    fn start(self) -> u64 {
        self.now.saturating_sub(HISTORY_MS)
    }

    fn position(self, at: u64) -> f64 {
        (100.0 * at.saturating_sub(self.start()) as f64 / (HISTORY_MS + HORIZON_MS) as f64).min(100.0)
    }

    fn labels(self) -> Vec<(f64, String)> {
        let now = self.position(self.now);
        let hours = whole_hours(self.start()..self.now + HORIZON_MS, HOURS_PER_LABEL).into_iter();
        let mut labels = Vec::from_iter(hours.map(|at| (self.position(at), time_of_day(at))));
        labels.retain(|(position, _)| (position - now).abs() > NOW_LABEL_WIDTH && (3.0..97.0).contains(position));
        labels.insert(0, (now, say!("outlook-now")));
        labels
    }
}

/// Returns `None` if the terminal has neither a queue nor capacity.
pub(super) fn figure(outlook: &pb::TerminalOutlook, now: u64) -> Option<Markup> {
    let timeline = Timeline { now };
    let history = outlook.history.iter().filter(|point| point.at_ms < now);
    let (mut positions, mut queue, mut capacity) = (Vec::new(), Vec::new(), Vec::<Option<Point>>::new());
    for point in history.chain(&outlook.forecast) {
        let waiting = point.waiting.unwrap_or_default();
        let range = (point.at_ms >= now).then_some((waiting.low as f64, waiting.high as f64));
        let level = Some((f64::from(point.capacity_per_hour), None));
        // Capacity changes in steps, so a change has a point at each level.
        let previous = capacity.last().copied().filter(|previous| *previous != level);
        for level in previous.into_iter().chain([level]) {
            positions.push(timeline.position(point.at_ms));
            queue.push(Some((waiting.likely as f64, range)));
            capacity.push(level);
        }
    }
    let curves = vec![&queue[..], &capacity[..]];
    let axis = Axis::fit(&curves, pb::ReportUnit::Unspecified)?;
    let chart = LineChart {
        positions,
        labels: timeline.labels(),
        curves,
        has_dots: false,
        background: markers(outlook, timeline),
    };
    Some(html! {
        figure.plot {
            figcaption.s {
                (legend_key(0, &html! { (say!("outlook-key-queue")) }))
                (legend_key(1, &html! { (say!("outlook-key-capacity")) }))
                @if outlook.first_miss_at_ms.is_some() {
                    span.key { svg width="4" height="12" aria-hidden="true" { line.kx x1="2" x2="2" y2="12" {} } (say!("outlook-key-first-miss")) }
                }
            }
            div role="img" aria-label=(say!("outlook-chart-shows", terminal = &outlook.terminal)) { (chart.render(&axis)) }
            div.closures { @for (lanes, lane) in closure_rows(&outlook.lanes) { (closure_row(&lanes, lane, timeline)) } }
        }
    })
}

/// Draws the queue with and without a tried change, in steps from `now`. Returns `None` if neither has a queue.
pub(super) fn comparison(
    unchanged: &[pb::Estimate],
    changed: &[pb::Estimate],
    now: u64,
    step_ms: u64,
) -> Option<Markup> {
    let position = |at: u64| 100.0 * (at - now) as f64 / HORIZON_MS as f64;
    let point = |step: &pb::Estimate| Some((step.likely as f64, Some((step.low as f64, step.high as f64))));
    let [unchanged, changed] = [unchanged, changed].map(|queue| Vec::from_iter(queue.iter().map(point)));
    let curves = vec![&unchanged[..], &changed[..]];
    let axis = Axis::fit(&curves, pb::ReportUnit::Unspecified)?;
    let hours = whole_hours(now + HOUR_MS..now + HORIZON_MS, HOURS_PER_LABEL).into_iter();
    let chart = LineChart {
        positions: Vec::from_iter((0..unchanged.len() as u64).map(|step| position(now + step * step_ms))),
        labels: Vec::from_iter(hours.map(|at| (position(at.max(now)), time_of_day(at)))),
        curves,
        has_dots: false,
        background: Markup::default(),
    };
    Some(html! {
        figure.plot {
            figcaption.s {
                span { (say!("outlook-key-queue")) }
                (legend_key(0, &html! { (say!("what-if-unchanged")) })) (legend_key(1, &html! { (say!("what-if-changed")) }))
            }
            div role="img" aria-label=(say!("outlook-key-queue")) { (chart.render(&axis)) }
        }
    })
}

/// Marks the past, the vessels' arrivals and the first missed deadline.
fn markers(outlook: &pb::TerminalOutlook, timeline: Timeline) -> Markup {
    // If labels would overlap, the larger vessel gets its own.
    let mut largest_first = Vec::from_iter(&outlook.vessels);
    largest_first.sort_by_key(|vessel| std::cmp::Reverse(vessel.containers));
    let (mut vessels, mut label_starts) = (Vec::new(), Vec::<f64>::new());
    for vessel in largest_first {
        let position = timeline.position(vessel.arrives_at_ms);
        let label_start = position.min(100.0 - VESSEL_LABEL_WIDTH);
        let mut distances = label_starts.iter().map(|other| (other - label_start).abs());
        let has_room = distances.all(|distance| distance >= VESSEL_LABEL_WIDTH);
        if has_room {
            label_starts.push(label_start);
        }
        vessels.push((vessel, percent(position), has_room.then_some(position > label_start)));
    }
    html! {
        rect.f0 width=(percent(timeline.position(timeline.now))) height="100%" {}
        text.roomy x="6" y="15" { (say!("outlook-past")) }
        @for (vessel, x, label_is_left) in vessels {
            g {
                title { (vessel.name) " " (vessel.voyage) ", " (time_of_day(vessel.arrives_at_ms)) ": " (vessel.containers) }
                line.k3 x1=(x) x2=(x) y1="-8" y2="100%" {}
                circle.f3 cx=(x) cy="-10" r="3" {}
                @if let Some(is_left) = label_is_left {
                    text.i.roomy x=(x) y="-6" dx=(if is_left { -7 } else { 7 }) text-anchor=[is_left.then_some("end")] {
                        (say!("outlook-vessel", name = shorten(&vessel.name), count = vessel.containers))
                    }
                }
            }
        }
        @if let Some(at) = outlook.first_miss_at_ms {
            @let x = percent(timeline.position(at));
            line.kx x1=(x) x2=(x) y2="100%" {}
        }
    }
}

/// Returns the lanes that are closed at some time or cannot work: their numbers, and one lane of each row.
fn closure_rows(lanes: &[pb::OutlookLane]) -> Vec<(Vec<String>, &pb::OutlookLane)> {
    let mut rows: Vec<(Vec<String>, &pb::OutlookLane)> = Vec::new();
    for lane in lanes {
        if lane.closures.is_empty() && lane.obstacle.is_empty() {
            continue;
        }
        let shared = rows.iter_mut().find(|(numbers, other)| {
            numbers.len() < MAX_LANES_PER_ROW
                && other.closures == lane.closures
                && other.obstacle.is_empty() == lane.obstacle.is_empty()
        });
        match shared {
            Some((numbers, _)) => numbers.push(lane.lane.to_string()),
            None => rows.push((vec![lane.lane.to_string()], lane)),
        }
    }
    rows
}

fn closure_row(numbers: &[String], lane: &pb::OutlookLane, timeline: Timeline) -> Markup {
    let now = timeline.position(timeline.now);
    let mut free_from = 0.0;
    let mut bars = Vec::new();
    for closure in lane.closures.iter().filter(|_| lane.obstacle.is_empty()) {
        let (start, end) = (timeline.position(closure.from_ms), timeline.position(closure.until_ms));
        let start = start.max(now);
        let has_room = (free_from..100.0 - VESSEL_LABEL_WIDTH).contains(&start);
        if has_room {
            free_from = start + VESSEL_LABEL_WIDTH;
        }
        let label = match closure.reason.as_str() {
            "" => say!("closed"),
            reason => reason.to_owned(),
        };
        bars.push((closure, start, (end - start).max(0.0), label, has_room));
    }
    html! {
        svg width="100%" height="16" {
            text x=(percent(now)) dx="-6" y="11" text-anchor="end" { (say!("board-lanes", count = numbers.len(), lanes = numbers.join(", "))) }
            line.k0 x1=(percent(now)) x2="100%" y1="7" y2="7" {}
            @if !lane.obstacle.is_empty() {
                rect.fw x=(percent(now)) width=(percent(100.0 - now)) height="14" {}
                text.on x=(percent(now)) dx="4" y="11" { (say!("board-unable")) }
            }
            @for (closure, start, width, label, _) in &bars {
                rect.closure x=(percent(*start)) width=(percent(*width)) height="14" {
                    title { (time_of_day(closure.from_ms)) " – " (time_of_day(closure.until_ms)) " " (label) }
                }
            }
            @for (_, start, _, label, _) in bars.iter().filter(|(.., has_room)| *has_room) {
                text.i x=(percent(*start)) dx="4" y="11" { (shorten(label)) }
            }
        }
    }
}

fn shorten(text: &str) -> String {
    match text.char_indices().nth(MAX_LABEL_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::outlook::tests::{NOW, terminal_with};
    use super::*;
    use crate::language::in_german;

    #[test]
    fn closures_and_vessels_are_drawn_at_their_times_and_capacity_changes_in_steps() {
        let mut outlook = terminal_with(&[40, 40]);
        outlook.forecast[1].capacity_per_hour = 0;
        let lane = |lane| pb::OutlookLane {
            lane,
            closures: vec![pb::LanePeriod {
                from_ms: NOW + 3 * HOUR_MS,
                until_ms: NOW + 6 * HOUR_MS,
                reason: "<i>belt</i>".to_owned(),
                open: false,
            }],
            ..Default::default()
        };
        outlook.lanes.extend([lane(1), lane(2)]);
        outlook.vessels.push(pb::OutlookVessel {
            name: "SMALL AND EARLIER".to_owned(),
            arrives_at_ms: NOW + 8 * HOUR_MS,
            containers: 6,
            ..Default::default()
        });
        outlook.vessels.push(pb::OutlookVessel {
            name: "CORAL TERN".to_owned(),
            arrives_at_ms: NOW + 9 * HOUR_MS,
            containers: 800,
            ..Default::default()
        });
        let chart = figure(&outlook, NOW).unwrap().into_string();
        for expected in [
            r#"d="M20.00,50.00L23.33,50.00L23.33,100.00""#,
            r#"x="30.00%" width="10.00%""#,
            r#"cx="50.00%""#,
            "CORAL TERN: 800",
            "Lanes 1, 2",
            "&lt;i&gt;belt",
            "Cannot take work",
        ] {
            assert!(chart.contains(expected), "{expected}: {chart}");
        }
    }

    #[test]
    fn the_time_axis_follows_the_ports_clock_across_daylight_saving() {
        // 28 March 2026, 21:00 in Berlin. The clocks skip from 02:00 to 03:00, so 03:00 is five hours later.
        let labels = in_german(|| Timeline { now: 1_774_728_000_000 }.labels());
        let position = |text: &str| labels.iter().find(|(_, label)| label == text).unwrap().0.round();
        assert_eq!(["00:00", "03:00", "06:00"].map(position), [30.0, 37.0, 47.0]);
    }
}
