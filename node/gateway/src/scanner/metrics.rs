//! The gateway's metrics, for Prometheus.

use std::cell::Cell;
use std::fmt::Write as _;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

/// Scrapes are answered one after the other, so one that stalls is cut off.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(2);

/// Of one scanner.
#[derive(Debug, Default)]
pub(super) struct Counts {
    pub(super) submitted: Cell<u64>,
    pub(super) errors: Cell<u64>,
    pub(super) pending: Cell<u64>,
    pub(super) last_listing_s: Cell<u64>,
    pub(super) failing: Cell<u64>,
    pub(super) refused_nodes: Cell<u64>,
    pub(super) last_submitted_s: Cell<u64>,
}

fn text(scanners: &[(String, Counts)]) -> String {
    let mut text = String::new();
    let mut metric = |name: &str, help: &str, value: fn(&Counts) -> u64| {
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        let name = format!("portcullis_gateway_{name}");
        let _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}");
        for (scanner, counts) in scanners {
            let label = scanner.replace('\\', "\\\\").replace('"', "\\\"");
            let _ = writeln!(text, "{name}{{scanner=\"{label}\"}} {}", value(counts));
        }
    };
    metric(
        "submissions_total",
        "Records and updates that the cluster accepted.",
        |one| one.submitted.get(),
    );
    metric(
        "submission_errors_total",
        "Submissions that failed and will be retried.",
        |one| one.errors.get(),
    );
    metric(
        "pending_scans",
        "Scans in the folder that the cluster does not have in full.",
        |one| one.pending.get(),
    );
    metric(
        "failing",
        "1 while the folder cannot be read or a scan cannot be submitted.",
        |one| one.failing.get(),
    );
    metric(
        "last_listing_timestamp_seconds",
        "The last completed poll of the mounted folder, as Unix time; 0 for none.",
        |one| one.last_listing_s.get(),
    );
    metric(
        "refused_nodes",
        "Endpoints that respond for a former or unrelated cluster.",
        |one| one.refused_nodes.get(),
    );
    metric(
        "last_submission_timestamp_seconds",
        "The last accepted submission, as Unix time; 0 for none.",
        |one| one.last_submitted_s.get(),
    );
    text
}

/// Responds to every request with the metrics.
pub(super) async fn serve(listener: TcpListener, scanners: &[(String, Counts)]) {
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(SCRAPE_TIMEOUT).await;
            continue;
        };
        let respond = async {
            let (mut head, mut request) = (Vec::new(), (&mut stream).take(16 << 10));
            while !head.ends_with(b"\r\n\r\n") && request.read_buf(&mut head).await? > 0 {}
            let body = text(scanners);
            let headers = "Content-Type: text/plain; version=0.0.4\r\nConnection: close";
            let response = format!(
                "HTTP/1.1 200 OK\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(response.as_bytes()).await
        };
        let _ = timeout(SCRAPE_TIMEOUT, respond).await;
    }
}
