//! `portcullis lane outlook`.

use clap::Args;
use portcullis_client::nodes::TimeoutSplit;
use portcullis_proto::v1;
use portcullis_proto::v1::Estimate;
use portcullis_proto::v1::remedy::Kind;

use super::port_time::{PortZone, format_minutes};
use super::rehearsal::RehearsalArgs;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout, or_dash};
use crate::output::Output;
use crate::time::DAY_MS;

const HOUR_MS: u64 = 3_600_000;
const REMEDIES_MAX: usize = 3;

/// Arguments of `portcullis lane outlook`.
#[derive(Debug, Clone, Args)]
pub struct OutlookArgs {
    /// Only this terminal.
    #[arg(long)]
    terminal: Option<String>,
    /// Number of containers to list from the queue, and from those that will be late.
    #[arg(long, value_name = "COUNT", default_value_t = 10, value_parser = clap::value_parser!(u32).range(..=10_000))]
    queue: u32,
    /// Port files, and the changes to try on them.
    #[command(flatten)]
    rehearsal: Box<RehearsalArgs>,
}

/// Renders one terminal's outlook.
struct Page<'a> {
    outlook: &'a v1::TerminalOutlook,
    now_ms: u64,
    zone: &'a PortZone,
}

impl OutlookArgs {
    /// Returns whether port files take the place of the cluster.
    pub(crate) fn has_files(&self) -> bool {
        !self.rehearsal.files.is_empty()
    }

    pub(crate) fn play_files(&self, output: &mut Output) -> Result<Exit, Failure> {
        self.rehearsal.play_files(output, self.terminal.as_deref())
    }
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, args: OutlookArgs) -> Result<Exit, Failure> {
    let terminal = args.terminal.unwrap_or_default();
    if args.rehearsal.tries_or_saves() {
        return args.rehearsal.run_live(cluster, output, terminal).await;
    }
    let request = v1::GetOutlookRequest {
        terminal,
        containers_max: args.queue,
        ..Default::default()
    };
    let (response, zone) = (get_outlook(cluster, &request).await?, PortZone::fetch(cluster).await?);
    output.print_document(
        || to_json("GetOutlookResponse", &response),
        |layout| render(&response, &zone, layout),
    )?;
    Ok(Exit::Ok)
}

/// Fetches the outlook. If the request names a terminal, the response has it.
pub(super) async fn get_outlook(
    cluster: &Cluster,
    request: &v1::GetOutlookRequest,
) -> Result<v1::GetOutlookResponse, Failure> {
    let response = cluster.call_with_split(request, TimeoutSplit::Whole).await?;
    if response.terminals.is_empty() && !request.terminal.is_empty() {
        let message = format!("terminal {:?} has no scheduled lane and no queue", request.terminal);
        return Err(Failure::new(Exit::NotFound, message).with_hint("`portcullis lane ls` shows each lane's terminal"));
    }
    Ok(response)
}

fn render(response: &v1::GetOutlookResponse, zone: &PortZone, layout: Layout) -> String {
    let now_ms = response.now_ms;
    if response.terminals.is_empty() {
        return "No outlook yet: it needs an active policy, and a terminal with a lane or a queue.".to_owned();
    }
    let pages = Vec::from_iter(response.terminals.iter().map(|outlook| Page { outlook, now_ms, zone }));
    let mut parts = vec![format!("The next 24 hours from {}", zone.long(now_ms))];
    for page in &pages {
        parts.push(layout.section(&sanitize_text(&page.outlook.terminal), |layout| page.verdict(layout)));
    }
    for page in &pages {
        let (outlook, terminal) = (page.outlook, sanitize_text(&page.outlook.terminal));
        parts.extend([
            layout.section(&format!("{terminal}: will be late"), |layout| {
                page.containers(&outlook.missed, layout)
            }),
            layout.section(&format!("{terminal}: by hour"), |layout| page.hours(layout)),
            layout.section(&format!("{terminal}: calling order"), |layout| {
                page.containers(&outlook.queue, layout)
            }),
        ]);
    }
    let parts = parts.iter().map(|part| part.trim_matches('\n'));
    Vec::from_iter(parts.filter(|part| !part.is_empty())).join("\n\n")
}

impl Page<'_> {
    /// Commands are not wrapped, so that they can be copied.
    fn verdict(&self, layout: Layout) -> String {
        let mut lines = vec![
            layout.paragraph(&self.queue_verdict()),
            layout.paragraph(&self.deadline_verdict()),
        ];
        for (rank, remedy) in self.outlook.remedies.iter().take(REMEDIES_MAX).enumerate() {
            let (lead, action) = (if rank == 0 { "Helps most" } else { "Or" }, self.action(remedy));
            let saved = format_count(remedy.saved.unwrap_or_default());
            lines.push(layout.paragraph(&format!("{lead}: {action}. Deadlines saved: {saved}.")));
            lines.extend(self.command(remedy).map(|command| format!("  {command}")));
        }
        let notes = self.notes();
        lines.extend((!notes.is_empty()).then(|| layout.bullets(&notes)));
        lines.join("\n")
    }

    fn queue_verdict(&self) -> String {
        let outlook = self.outlook;
        let mut text = format!("{} waiting", outlook.waiting);
        if outlook.waiting > 0 {
            text += &format!(", the longest for {}", format_minutes(outlook.longest_wait_ms));
        }
        let left_over = outlook.left_over.unwrap_or_default();
        let end = match outlook.clears_at_ms {
            Some(clears) => format!("The queue clears at {}.", self.time_range(clears)),
            None if left_over.likely > 0 => {
                format!("The queue does not clear. Left over: {}.", format_count(left_over))
            }
            None => "No queue forms.".to_owned(),
        };
        format!("{text}; {} expected. {end}", outlook.expected)
    }

    fn deadline_verdict(&self) -> String {
        let (outlook, missed) = (self.outlook, self.outlook.missed_count.unwrap_or_default());
        let mut text = match outlook.first_miss_at_ms {
            Some(at) => format!(
                "Deadlines that will be missed: {}, from {}.",
                format_count(missed),
                self.zone.short(at)
            ),
            None if missed.high > 0 => format!("Deadlines at risk: up to {}.", missed.high),
            None if outlook.overdue > 0 => "No further deadline will be missed.".to_owned(),
            None => "No deadline will be missed.".to_owned(),
        };
        if outlook.overdue > 0 {
            text += &format!(" Already overdue: {}.", outlook.overdue);
        }
        format!(
            "{text} The service standard is {}.",
            format_minutes(outlook.service_standard_ms)
        )
    }

    fn time_range(&self, Estimate { low, likely, high }: Estimate) -> String {
        let [low_text, likely_text, high_text] = [low, likely, high].map(|ms| self.zone.short(ms));
        if high >= self.now_ms + DAY_MS {
            format!("{likely_text} (from {low_text}; possibly not within 24 hours)")
        } else if low_text == high_text {
            likely_text
        } else {
            format!("{likely_text} ({low_text} to {high_text})")
        }
    }

    fn period(&self, period: &v1::LanePeriod) -> String {
        let until = self.zone.short(period.until_ms);
        match period.from_ms > self.now_ms {
            true => format!("from {} until {until}", self.zone.short(period.from_ms)),
            false => format!("until {until}"),
        }
    }

    fn action(&self, remedy: &v1::Remedy) -> String {
        let lane = remedy.lane;
        let period = remedy
            .period
            .as_ref()
            .map(|period| self.period(period))
            .unwrap_or_default();
        match remedy.kind() {
            Kind::OpenLane | Kind::Unspecified => format!("open lane-{lane} {period}"),
            Kind::LongerHours => format!("keep lane-{lane} open outside its hours {period}"),
            Kind::PostponeClosure => format!("postpone the closure of lane-{lane}, so that it works {period}"),
            Kind::Repair => format!("repair lane-{lane}"),
        }
    }

    fn command(&self, remedy: &v1::Remedy) -> Option<String> {
        let period = remedy.period.as_ref().filter(|_| remedy.kind() != Kind::Repair)?;
        Some(self.zone.period_command(remedy.lane, period, self.now_ms))
    }

    fn notes(&self) -> Vec<String> {
        let (outlook, mut notes) = (self.outlook, Vec::new());
        for lane in outlook.lanes.iter().filter(|lane| !lane.obstacle.is_empty()) {
            notes.push(lane.obstacle.clone());
        }
        if outlook.unservable > 0 {
            notes.push(format!(
                "No working lane can scan {} of those waiting",
                outlook.unservable
            ));
        }
        for lane in &outlook.lanes {
            let closures = Vec::from_iter(lane.closures.iter().map(|closure| self.closure(closure)));
            notes.extend(
                (!closures.is_empty()).then(|| format!("lane-{} is closed {}", lane.lane, closures.join(", "))),
            );
        }
        notes.extend(outlook.vessels.iter().map(|vessel| {
            let (name, at) = (
                format!("{} {}", vessel.name, vessel.voyage),
                self.zone.short(vessel.arrives_at_ms),
            );
            format!("{}: {} to scan, from {at}", name.trim(), vessel.containers)
        }));
        notes
    }

    fn closure(&self, closure: &v1::LanePeriod) -> String {
        let period = match closure.until_ms >= self.now_ms + DAY_MS {
            true if closure.from_ms <= self.now_ms => "throughout".to_owned(),
            true => format!("from {}", self.zone.short(closure.from_ms)),
            false => self.period(closure),
        };
        match closure.reason.as_str() {
            "" => period,
            reason => format!("{period} ({reason})"),
        }
    }

    /// Leaves out the hours in which nothing happens.
    fn hours(&self, layout: Layout) -> String {
        const COLUMNS: [Column<'_>; 6] = [
            Column::key("HOUR"),
            Column::main("ARRIVING").numeric(),
            Column::main("SCANS").numeric(),
            Column::main("CAPACITY").numeric(),
            Column::main("LONGEST QUEUE").numeric(),
            Column::main("ANALYSTS").numeric(),
        ];
        let rows = Vec::from_iter(self.outlook.hours.iter().filter_map(|hour| {
            let is_in_hour = |point: &&v1::QueuePoint| (hour.from_ms..hour.from_ms + HOUR_MS).contains(&point.at_ms);
            let points = Vec::from_iter(self.outlook.forecast.iter().filter(is_in_hour));
            let queue = points
                .iter()
                .filter_map(|point| Some(point.waiting?.likely))
                .max()
                .unwrap_or(0);
            let capacity = points
                .iter()
                .map(|point| u64::from(point.capacity_per_hour))
                .sum::<u64>();
            let capacity = capacity / points.len().max(1) as u64;
            let counts = [
                hour.arriving.into(),
                hour.scans.into(),
                capacity,
                queue,
                hour.analysts.into(),
            ];
            let cells = std::iter::once(self.zone.short(hour.from_ms)).chain(counts.map(|count| count.to_string()));
            (hour.arriving > 0 || hour.scans > 0 || queue > 0).then(|| cells.collect())
        }));
        if rows.is_empty() {
            String::new()
        } else {
            layout.table(&COLUMNS, rows)
        }
    }

    fn containers(&self, containers: &[v1::QueuedContainer], layout: Layout) -> String {
        const COLUMNS: [Column<'_>; 8] = [
            Column::key("CONTAINER"),
            Column::main("CALL-UP"),
            Column::main("LANE"),
            Column::main("DUE"),
            Column::extra("READY"),
            Column::extra("PRIORITY").numeric(),
            Column::extra("CASE"),
            Column::main("NOTE"),
        ];
        let rows = Vec::from_iter(containers.iter().map(|container| {
            let absences =
                (container.missed_call_ups > 0).then(|| format!("missed call-ups: {}", container.missed_call_ups));
            let notes = container.late.then(|| "LATE".to_owned()).into_iter().chain(absences);
            vec![
                container.equipment_id.clone(),
                or_dash(container.called_at_ms.map(|at| self.zone.short(at))),
                or_dash(container.lane.map(|lane| format!("lane-{lane}"))),
                or_dash(container.due_at_ms.map(|at| self.near_time(at))),
                self.near_time(container.ready_at_ms),
                container.priority.to_string(),
                format!("insp-{}", container.inspection),
                Vec::from_iter(notes).join(", "),
            ]
        }));
        if rows.is_empty() {
            String::new()
        } else {
            layout.table(&COLUMNS, rows)
        }
    }

    /// A weekday identifies a day only within half a week.
    fn near_time(&self, ms: u64) -> String {
        if ms.abs_diff(self.now_ms) < 3 * DAY_MS {
            self.zone.short(ms)
        } else {
            self.zone.long(ms)
        }
    }
}

fn format_count(Estimate { low, likely, high }: Estimate) -> String {
    if low == high {
        likely.to_string()
    } else {
        format!("{likely} ({low} to {high})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sunday, 1 March 2026, 13:00 in Berlin.
    const NOW_MS: u64 = 1_772_366_400_000;

    fn estimate(low: u64, likely: u64, high: u64) -> Option<Estimate> {
        Some(Estimate { low, likely, high })
    }

    fn text(outlook: v1::TerminalOutlook) -> String {
        let response = v1::GetOutlookResponse {
            terminals: vec![v1::TerminalOutlook {
                terminal: "T1".to_owned(),
                service_standard_ms: 36 * HOUR_MS,
                ..outlook
            }],
            now_ms: NOW_MS,
            read_point: None,
        };
        render(
            &response,
            &PortZone::named("Europe/Berlin").unwrap(),
            Layout::unbounded(),
        )
    }

    #[test]
    fn an_idle_terminal_has_only_a_verdict() {
        let expected = "\
The next 24 hours from Sun 2026-03-01 13:00 CET

T1
  0 waiting; 0 expected. No queue forms.
  No deadline will be missed. The service standard is 36 h.";
        assert_eq!(text(v1::TerminalOutlook::default()), expected);
    }

    #[test]
    fn a_peak_starts_with_the_verdict_and_the_command_that_helps_most() {
        let hour = |hours: u64| NOW_MS + hours * HOUR_MS;
        let maintenance = v1::LanePeriod {
            from_ms: hour(1),
            until_ms: hour(3),
            open: false,
            reason: "new tube".to_owned(),
        };
        let peak = v1::TerminalOutlook {
            waiting: 500,
            longest_wait_ms: 150 * 60_000,
            clears_at_ms: estimate(hour(5), hour(6), hour(7)),
            missed_count: estimate(30, 40, 55),
            first_miss_at_ms: Some(hour(2)),
            remedies: vec![v1::Remedy {
                kind: Kind::PostponeClosure.into(),
                lane: 3,
                period: Some(v1::LanePeriod {
                    open: true,
                    ..maintenance.clone()
                }),
                saved: estimate(40, 40, 40),
            }],
            lanes: vec![v1::OutlookLane {
                lane: 3,
                closures: vec![maintenance],
                ..Default::default()
            }],
            ..Default::default()
        };
        let expected = "
  500 waiting, the longest for 2 h 30 min; 0 expected. The queue clears at Sun 19:00 (Sun 18:00 to Sun 20:00).
  Deadlines that will be missed: 40 (30 to 55), from Sun 15:00. The service standard is 36 h.
  Helps most: postpone the closure of lane-3, so that it works from Sun 14:00 until Sun 16:00. Deadlines saved: 40.
    portcullis lane open 3 --from 2026-03-01T14:00+01:00 --until 2026-03-01T16:00+01:00
  - lane-3 is closed from Sun 14:00 until Sun 16:00 (new tube)";
        let text = text(peak);
        assert!(text.ends_with(expected), "{text}");
    }
}
