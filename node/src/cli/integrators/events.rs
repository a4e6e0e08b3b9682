//! `portcullis events tail`: follows the decision log's events, and fails over to another node if the stream breaks.

use std::time::Duration;

use clap::builder::ArgPredicate;
use clap::{Args, Subcommand};
use portcullis_client::channel::error_chain;
use portcullis_client::identity;
use portcullis_domain::id::{InspectionNo, LaneId};
use portcullis_proto::v1;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::watch_response::Item;
use portcullis_wire::status::ENTRY_BEYOND_HEAD;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Status, Streaming};

use crate::cli::auditors::log::get_head;
use crate::cli::json::to_json;
use crate::cli::officers::case_file::event_details;
use crate::cli::officers::inspection::parse_equipment_id;
use crate::client::{Cluster, is_stream_retryable};
use crate::failure::{CallKind, Exit, Failure, StatusDetails, sanitize_text};
use crate::layout::Layout;
use crate::output::{Output, print_stderr};
use crate::time;

/// `portcullis events`.
#[derive(Debug, Clone, Subcommand)]
pub enum EventsCommand {
    /// Follow events of the decision log. Fails over to another node if needed.
    #[command(after_help = "\
Examples:
  portcullis events tail --kind concluded
  portcullis events tail --from 0 --no-follow -o json > events.jsonl")]
    Tail(TailArgs),
}

/// `portcullis events tail`.
#[derive(Debug, Clone, Args)]
pub struct TailArgs {
    /// Start after a resume token, at a log entry, or at a time such as 2026-03-01T12:00Z; now by default.
    #[arg(long, value_name = "TOKEN|ENTRY|TIME")]
    pub from: Option<String>,
    /// Only events of this inspection. Repeatable.
    #[arg(long, value_name = "ID")]
    pub inspection: Vec<InspectionNo>,
    /// Only events of this container. Repeatable.
    #[arg(long, value_name = "ID")]
    pub equipment: Vec<String>,
    /// Only events of this lane. Repeatable.
    #[arg(long, value_name = "ID")]
    pub lane: Vec<LaneId>,
    /// Only events of this kind, such as concluded. Repeatable.
    #[arg(long)]
    pub kind: Vec<String>,
    /// Wait for new events. With false, read from the start of the log, or from --from, to its current end.
    #[arg(
        long,
        default_value_t = true,
        num_args = 0..=1,
        default_missing_value = "true",
        action = clap::ArgAction::Set,
        default_value_if("no_follow", ArgPredicate::IsPresent, "false")
    )]
    pub follow: bool,
    /// Same as --follow=false.
    #[arg(long, conflicts_with = "follow")]
    pub no_follow: bool,
    /// Stop after N events.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub max: Option<u64>,
}

/// A stream that delivers nothing for this long is considered dead. Even without events, a healthy stream delivers
/// bookmarks, which report its position in the log.
const IDLE_TIMEOUT: Duration = Duration::from_secs(45);
/// How long to keep trying to resume the stream on any node.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(200);

pub(crate) async fn tail(cluster: &Cluster, output: &mut Output, args: TailArgs) -> Result<Exit, Failure> {
    let request = v1::WatchRequest {
        resume_token: String::new(),
        from_entry: None,
        from_time_ms: None,
        inspections: args.inspection.iter().map(|inspection| inspection.0).collect(),
        equipment_ids: args
            .equipment
            .iter()
            .map(|text| Ok(parse_equipment_id(text)?.to_string()))
            .collect::<Result<_, Failure>>()?,
        kinds: args.kind.clone(),
        lanes: args.lane.iter().map(|lane| lane.0).collect(),
    };
    let follow = args.follow && !args.no_follow;
    // Read the log size once, so that "now" and "the end" do not depend on which node serves the stream.
    let log_size = get_head(cluster).await?.size;
    let mut cursor = Cursor::new(args.from.as_deref(), if follow { log_size } else { 0 }, request);
    if let Some(entry) = cursor.request.from_entry.filter(|entry| *entry > log_size) {
        return Err(Failure::new(
            Exit::NotFound,
            format!("entry {entry} does not exist: the log has {log_size} entries"),
        )
        .with_field("--from")
        .with_hint("omit --from to follow new events"));
    }
    let until = (!follow).then_some(log_size);
    tokio::select! {
        result = follow_log(cluster, output, &mut cursor, until, args.max) => {
            result.map_err(|failure| cursor.add_resume_hint(failure))
        }
        _ = tokio::signal::ctrl_c() => {
            cursor.print_resume_hint();
            Ok(Exit::Interrupted)
        }
    }
}

/// The position in the event stream. Lets a new stream resume without gaps or duplicates.
struct Cursor {
    request: v1::WatchRequest,
    /// The first entry not yet seen. Earlier entries were already printed or were not requested.
    next_entry: u64,
    /// Number of log entries that the server has scanned, according to events and bookmarks.
    scanned_entries: u64,
    /// Whether the server has sent a resume token.
    received_token: bool,
}

impl Cursor {
    /// `from` is a resume token, an entry number or a time. If it is `None`, the stream starts at `default_entry`.
    fn new(from: Option<&str>, default_entry: u64, mut request: v1::WatchRequest) -> Self {
        let mut next_entry = 0;
        match from.map(|from| (from, from.parse::<u64>(), time::parse(from))) {
            None => (request.from_entry, next_entry) = (Some(default_entry), default_entry),
            Some((_, Ok(entry), _)) => (request.from_entry, next_entry) = (Some(entry), entry),
            Some((_, Err(_), Some(at))) => request.from_time_ms = Some(at),
            Some((token, Err(_), None)) => token.clone_into(&mut request.resume_token),
        }
        Self {
            request,
            next_entry,
            scanned_entries: next_entry,
            received_token: false,
        }
    }

    /// Advances the cursor. Returns the response's event unless it is a duplicate.
    fn advance(&mut self, response: v1::WatchResponse) -> Option<v1::Event> {
        if !response.resume_token.is_empty() {
            self.received_token = true;
            self.request.from_entry = None;
            self.request.from_time_ms = None;
            self.request.resume_token = response.resume_token;
        }
        match response.item {
            // Delivery is at least once, so skip duplicates.
            Some(Item::Event(event)) if event.entry >= self.next_entry => {
                self.next_entry = event.entry + 1;
                self.scanned_entries = self.scanned_entries.max(self.next_entry);
                Some(event)
            }
            Some(Item::Bookmark(bookmark)) => {
                self.scanned_entries = self.scanned_entries.max(bookmark.log_size);
                None
            }
            Some(Item::Event(_)) | None => None,
        }
    }

    fn print_resume_hint(&self) {
        let from = match (self.request.resume_token.as_str(), self.request.from_time_ms) {
            ("", Some(at)) => time::format_rfc3339(at),
            ("", None) => self.next_entry.to_string(),
            (token, _) => token.to_owned(),
        };
        print_stderr(format!("To continue from here: --from {from}"));
    }

    /// Adds the resume token to `failure`, so that the user can continue from the same position.
    fn add_resume_hint(&self, failure: Failure) -> Failure {
        if !self.received_token || failure.what.is_empty() {
            return failure;
        }
        failure.with_hint(format!("continue later with --from {}", self.request.resume_token))
    }
}

/// Prints events until entry `until` is reached or `max` events are printed, reconnecting as needed.
async fn follow_log(
    cluster: &Cluster,
    output: &mut Output,
    cursor: &mut Cursor,
    until: Option<u64>,
    max: Option<u64>,
) -> Result<Exit, Failure> {
    let mut printed_count = 0;
    let mut last_day = String::new();
    let mut node_index = 0;
    let mut last_activity = Instant::now();
    loop {
        let stream_error = match open_stream(cluster, node_index, &cursor.request).await {
            Err(status) => status,
            Ok((mut stream, address)) => loop {
                if until.is_some_and(|until| cursor.scanned_entries >= until) {
                    return Ok(Exit::Ok);
                }
                let response = match timeout(IDLE_TIMEOUT, stream.message()).await {
                    Ok(Ok(Some(response))) => response,
                    Ok(Ok(None)) => break Status::unavailable(format!("{address} ended the stream")),
                    Ok(Err(status)) => break status,
                    Err(_) => {
                        last_activity = Instant::now();
                        break Status::deadline_exceeded(format!("the stream from {address} timed out"));
                    }
                };
                last_activity = Instant::now();
                let Some(event) = cursor.advance(response) else {
                    continue;
                };
                if until.is_some_and(|until| event.entry >= until) {
                    return Ok(Exit::Ok);
                }
                print_event(output, &event, &cursor.request.resume_token, &mut last_day)?;
                printed_count += 1;
                if max.is_some_and(|max| printed_count >= max) {
                    return Ok(Exit::Ok);
                }
            },
        };
        let is_lagging = StatusDetails::from_status(&stream_error, CallKind::Read)
            .reason
            .as_deref()
            == Some(ENTRY_BEYOND_HEAD);
        // A lagging replica will catch up. Try another node in the meantime.
        if !(is_lagging || is_stream_retryable(&stream_error)) || last_activity.elapsed() > RECONNECT_TIMEOUT {
            return Err(Failure::from_status(&stream_error, CallKind::Read));
        }
        // Warn only each time that all nodes have been tried, so that a rolling restart does not flood the output.
        if node_index % cluster.endpoint_count() == cluster.endpoint_count() - 1 {
            let cause =
                std::error::Error::source(&stream_error).map_or_else(|| stream_error.message().to_owned(), error_chain);
            print_stderr(format!(
                "The event stream is unavailable on all nodes ({}). Retrying ...",
                sanitize_text(&cause)
            ));
        }
        node_index += 1;
        sleep(RETRY_DELAY).await;
    }
}

async fn open_stream(
    cluster: &Cluster,
    node_index: usize,
    request: &v1::WatchRequest,
) -> Result<(Streaming<v1::WatchResponse>, String), Status> {
    let (channel, address) = cluster.connect(node_index).await?;
    // A gRPC deadline would end the whole stream, so use a local timeout that covers only opening it.
    let mut client = InspectionServiceClient::new(channel);
    match timeout(
        cluster.timeout(),
        client.watch(identity::authenticated_request(request.clone())),
    )
    .await
    {
        Ok(response) => Ok((response?.into_inner(), address)),
        Err(_) => Err(Status::deadline_exceeded(format!(
            "{address} did not open the stream in time"
        ))),
    }
}

/// Prints an event. Text output starts with a date heading if the event's date differs from `last_day`.
fn print_event(output: &mut Output, event: &v1::Event, token: &str, last_day: &mut String) -> Result<(), Failure> {
    output.print_stream_item(
        || {
            let mut json = to_json("Event", event);
            json["resume_token"] = json!(token);
            json
        },
        |layout| {
            let line = format_event(event, layout);
            let event_day = time::format_date(event.at_ms);
            if *last_day == event_day {
                return line;
            }
            *last_day = event_day;
            format!("{last_day}\n{line}")
        },
    )
}

/// Formats an event on one line. The least important fields come last, because the line may be truncated.
fn format_event(event: &v1::Event, layout: Layout) -> String {
    let inspections = event.inspections.iter().map(|number| format!("insp-{number}"));
    let by = event.actor.as_ref().map(|actor| format!("by {}", actor.text));
    let details = inspections.chain([event.equipment_id.clone(), event_details(event), by.unwrap_or_default()]);
    let details: Vec<String> = details.filter(|part| !part.is_empty()).collect();
    let text = format!(
        "{:>6}  {}  {:<17}  {}",
        event.entry,
        time::format_time_of_day(event.at_ms),
        event.kind,
        details.join("  ")
    );
    layout.truncate_line(sanitize_text(&text).trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(entry: u64, token: &str) -> v1::WatchResponse {
        let event = v1::Event {
            entry,
            ..Default::default()
        };
        v1::WatchResponse {
            resume_token: token.to_owned(),
            item: Some(Item::Event(event)),
        }
    }

    fn delivered_entries(cursor: &mut Cursor, responses: impl IntoIterator<Item = v1::WatchResponse>) -> Vec<u64> {
        let events = responses.into_iter().filter_map(|response| cursor.advance(response));
        events.map(|event| event.entry).collect()
    }

    #[test]
    fn cursor_starts_from_entry_time_token_or_default() {
        let cursor = |from| Cursor::new(from, 77, v1::WatchRequest::default());
        assert_eq!(cursor(None).request.from_entry, Some(77));
        assert_eq!(cursor(Some("12")).request.from_entry, Some(12));
        let mut time_cursor = cursor(Some("2026-03-01T12:00Z"));
        assert_eq!(
            (time_cursor.request.from_entry, time_cursor.request.from_time_ms),
            (None, Some(1_772_366_400_000))
        );
        assert_eq!(delivered_entries(&mut time_cursor, [event(7, "a")]), [7]);
        assert_eq!(
            (time_cursor.request.from_time_ms, &time_cursor.request.resume_token[..]),
            (None, "a")
        );
        let token = cursor(Some("AQEx"));
        assert_eq!(
            (token.request.from_entry, token.request.resume_token.as_str()),
            (None, "AQEx")
        );
    }

    #[test]
    fn cursor_skips_duplicates_and_keeps_latest_token() {
        let mut cursor = Cursor::new(None, 10, v1::WatchRequest::default());
        assert_eq!(
            delivered_entries(&mut cursor, [event(10, "a"), event(12, "b")]),
            [10, 12]
        );
        assert_eq!(
            (cursor.request.from_entry, cursor.request.resume_token.as_str()),
            (None, "b")
        );
        assert_eq!(
            delivered_entries(&mut cursor, [event(10, "a2"), event(12, "b2"), event(13, "c2")]),
            [13]
        );
        assert_eq!(cursor.request.resume_token, "c2");
    }

    #[test]
    fn a_stream_that_breaks_before_its_first_token_starts_at_the_same_entry() {
        let mut cursor = Cursor::new(None, 10, v1::WatchRequest::default());
        assert!(delivered_entries(&mut cursor, []).is_empty());
        assert_eq!(cursor.request.from_entry, Some(10));
    }

    #[test]
    fn a_bookmark_moves_the_position_without_showing_anything() {
        let mut cursor = Cursor::new(None, 0, v1::WatchRequest::default());
        let bookmark = v1::Bookmark {
            log_size: 50,
            port_time_ms: 0,
        };
        let response = v1::WatchResponse {
            resume_token: "m".to_owned(),
            item: Some(Item::Bookmark(bookmark)),
        };
        assert!(delivered_entries(&mut cursor, [response]).is_empty());
        assert_eq!(
            (cursor.scanned_entries, cursor.request.resume_token.as_str()),
            (50, "m")
        );
    }

    #[test]
    fn event_line_is_truncated_at_a_word_boundary() {
        let event = v1::Event {
            entry: 41,
            at_ms: 1_772_366_400_000,
            kind: "concluded".to_owned(),
            inspections: vec![7],
            equipment_id: "DM1234".to_owned(),
            actor: Some(v1::Actor {
                text: "fusion/7 e3".to_owned(),
                actor: None,
            }),
            detail_json: r#"{"tier":"release","inspection":7}"#.to_owned(),
            ..Default::default()
        };
        let full = "    41  12:00:00Z  concluded          insp-7  DM1234  tier=release  by fusion/7 e3";
        assert_eq!(format_event(&event, Layout::unbounded()), full);
        let short = "    41  12:00:00Z  concluded          insp-7  DM1234  tier=release  by ...";
        assert_eq!(format_event(&event, Layout::terminal(80)), short);
    }
}
