//! `portcullis lane hours`, `cancel` and `standard`, and `open` and `close` for a period.

use clap::{Args, Subcommand};
use portcullis_domain::calendar::WeeklyHours;
use portcullis_domain::id::{LaneId, TerminalId};
use portcullis_proto::v1;
use portcullis_proto::v1::calendar_change::Change;
use serde_json::{Value, json};

use super::list_lanes;
use super::outlook::get_outlook;
use super::port_time::{PortZone, format_minutes};
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::duration::parse_offset_ms;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout};
use crate::output::Output;

/// The subcommands that plan ahead.
#[derive(Debug, Clone, Subcommand)]
pub enum CalendarCommand {
    /// Show a lane's weekly hours and planned periods, or set its weekly hours.
    #[command(after_help = "\
Example:
  portcullis lane hours 3 \"Mo-Fr 06:00-22:00; Sa 08:00-12:00\"")]
    Hours {
        /// Lane ID, such as 3.
        lane: LaneId,
        /// New weekly hours in the port's time zone, or 24/7.
        hours: Option<String>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Cancel the closures and openings that are planned for a period, so that the weekly hours apply.
    #[command(mut_arg("until", |until| until.required(true)))]
    Cancel {
        /// Lane ID, such as 3.
        lane: LaneId,
        /// The period.
        #[command(flatten)]
        period: PeriodArgs,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
    /// Show or set a terminal's service standard: the longest wait for a lane that it accepts.
    Standard {
        /// Terminal, such as T1.
        terminal: TerminalId,
        /// New standard, such as 90m, 36h or 2d.
        #[arg(value_parser = parse_standard)]
        wait: Option<u64>,
        /// Request options.
        #[command(flatten)]
        options: RequestOptions,
    },
}

/// A period of a lane's calendar.
#[derive(Debug, Clone, Args)]
pub struct PeriodArgs {
    /// Start of the period, in the same format as --until; by default now.
    #[arg(long, value_name = "TIME", requires = "until")]
    from: Option<String>,
    /// End of the period: 16:00 or 2026-03-01T16:00 in the port's time zone, 2026-03-01T15:00Z, or +90m from now.
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
}

/// A period on the port's clock.
pub(super) struct ResolvedPeriod {
    from_ms: u64,
    until_ms: u64,
    description: String,
}

impl PeriodArgs {
    /// Returns `None` if no period was given.
    pub(super) async fn resolve(&self, cluster: &Cluster) -> Result<Option<ResolvedPeriod>, Failure> {
        let Some(until) = &self.until else { return Ok(None) };
        let status = cluster.status().await?;
        let zone = PortZone::named(&status.time_zone)?;
        let (from_ms, until_ms) = zone.period(self.from.as_deref(), until, status.port_time_ms)?;
        Ok(Some(ResolvedPeriod {
            from_ms,
            until_ms,
            description: format!("from {} until {}", zone.long(from_ms), zone.long(until_ms)),
        }))
    }
}

impl ResolvedPeriod {
    fn encode(&self, open: bool, reason: String) -> v1::LanePeriod {
        v1::LanePeriod {
            from_ms: self.from_ms,
            until_ms: self.until_ms,
            open,
            reason,
        }
    }
}

/// A bare number would be seconds, which nobody means.
fn parse_standard(text: &str) -> Result<u64, String> {
    let ms = parse_offset_ms(text).filter(|_| text.ends_with(char::is_alphabetic));
    ms.ok_or_else(|| "expected a time such as 90m, 36h or 2d".to_owned())
}

pub(super) async fn run(cluster: &Cluster, output: &mut Output, command: CalendarCommand) -> Result<Exit, Failure> {
    match command {
        CalendarCommand::Hours { lane, hours: None, .. } => show(cluster, output, lane).await,
        CalendarCommand::Hours {
            lane,
            hours: Some(hours),
            options,
        } => {
            let hours = hours.parse::<WeeklyHours>();
            let hours = hours
                .map_err(|error| Failure::usage("HOURS", error.to_string()))?
                .to_string();
            let message = format!("{lane} is open {hours} in {}", PortZone::fetch(cluster).await?.name());
            change(cluster, output, lane, (Change::Hours(hours), message), &options).await
        }
        CalendarCommand::Cancel { lane, period, options } => {
            let period = period.resolve(cluster).await?;
            let period = period.ok_or_else(|| Failure::usage("--until", "give the end of the period"))?;
            let message = format!("Nothing is planned for {lane} {}", period.description);
            let cancel = Change::Cancel(period.encode(false, String::new()));
            change(cluster, output, lane, (cancel, message), &options).await
        }
        CalendarCommand::Standard {
            terminal,
            wait,
            options,
        } => match wait {
            Some(standard_ms) => set_standard(cluster, output, &terminal, standard_ms, &options).await,
            None => show_standard(cluster, output, &terminal).await,
        },
    }
}

/// Plans a closure or an extra opening.
pub(super) async fn plan(
    cluster: &Cluster,
    output: &mut Output,
    (lane, period): (LaneId, ResolvedPeriod),
    (open, reason): (bool, String),
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let message = format!("{lane} is {} {}", state_label(open), period.description);
    let add = Change::Add(period.encode(open, reason));
    change(cluster, output, lane, (add, message), options).await
}

async fn change(
    cluster: &Cluster,
    output: &mut Output,
    lane: LaneId,
    (change, message): (Change, String),
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let (context, change) = (
        build_context(options, None)?,
        v1::CalendarChange { change: Some(change) },
    );
    let fields = json!({ "lane": lane.0, "change": to_json("CalendarChange", &change) });
    let request = v1::ChangeLaneCalendarRequest {
        context: to_proto_context(&context),
        lane: lane.0,
        change: Some(change),
    };
    let applied = cluster.call(&request).await?.applied;
    print_receipt(output, applied, &context, fields, &message)
}

async fn show(cluster: &Cluster, output: &mut Output, id: LaneId) -> Result<Exit, Failure> {
    let lanes = list_lanes(cluster, String::new()).await?.lanes;
    let has_id = |lane: &v1::Lane| lane.definition.as_ref().is_some_and(|known| known.lane == id.0);
    let lane = lanes.into_iter().find(has_id).ok_or_else(|| {
        Failure::new(Exit::NotFound, format!("{id} does not exist")).with_hint("`portcullis lane ls` lists the lanes")
    })?;
    let calendar = lane.calendar.unwrap_or_else(|| v1::LaneCalendar {
        hours: "24/7".to_owned(),
        switched_off: !lane.open,
        ..Default::default()
    });
    let zone = PortZone::fetch(cluster).await?;
    output.print_document(
        || json!({ "lane": id.0, "open": lane.open, "time_zone": zone.name(), "calendar": to_json("LaneCalendar", &calendar) }),
        |layout| render(lane.open, &calendar, &zone, layout),
    )?;
    Ok(Exit::Ok)
}

fn render(open: bool, calendar: &v1::LaneCalendar, zone: &PortZone, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("FROM"),
        Column::key("UNTIL"),
        Column::key("STATE"),
        Column::main("REASON").wrapping(),
    ];
    let state = match calendar.next_change_at_ms {
        Some(at) => format!("{} until {}", state_label(open), zone.long(at)),
        None if calendar.switched_off && !open => "closed until further notice".to_owned(),
        None => state_label(open).to_owned(),
    };
    let hours = format!("{} in {}", calendar.hours, zone.name());
    let summary = layout.key_values(&[("Now", state), ("Weekly hours", hours)]);
    let rows = Vec::from_iter(calendar.periods.iter().map(|period| {
        let [from, until] = [period.from_ms, period.until_ms].map(|ms| zone.long(ms));
        vec![from, until, state_label(period.open).to_owned(), period.reason.clone()]
    }));
    match rows.is_empty() {
        true => summary,
        false => format!("{summary}\n\n{}", layout.table(&COLUMNS, rows)),
    }
}

pub(super) fn state_label(open: bool) -> &'static str {
    if open { "open" } else { "closed" }
}

async fn set_standard(
    cluster: &Cluster,
    output: &mut Output,
    terminal: &TerminalId,
    standard_ms: u64,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let request = v1::SetServiceStandardRequest {
        context: to_proto_context(&context),
        terminal: terminal.to_string(),
        standard_ms,
    };
    let applied = cluster.call(&request).await?.applied;
    let (fields, message) = describe_standard(terminal, standard_ms);
    print_receipt(output, applied, &context, fields, &message)
}

async fn show_standard(cluster: &Cluster, output: &mut Output, terminal: &TerminalId) -> Result<Exit, Failure> {
    let request = v1::GetOutlookRequest {
        terminal: terminal.to_string(),
        consistency: v1::Consistency::Quorum.into(),
        brief: true,
        ..Default::default()
    };
    let terminals = get_outlook(cluster, &request).await?.terminals;
    let standard_ms = terminals.first().map_or(0, |outlook| outlook.service_standard_ms);
    let (fields, message) = describe_standard(terminal, standard_ms);
    output.print_document(|| fields.clone(), |layout| layout.paragraph(&message))?;
    Ok(Exit::Ok)
}

fn describe_standard(terminal: &TerminalId, standard_ms: u64) -> (Value, String) {
    (
        json!({ "terminal": terminal.as_str(), "standard_ms": standard_ms }),
        format!("The service standard of {terminal} is {}", format_minutes(standard_ms)),
    )
}
