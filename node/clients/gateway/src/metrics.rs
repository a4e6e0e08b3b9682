//! The Prometheus endpoint of both gateways.

use std::fmt::Write as _;
use std::future::pending;
use std::net::SocketAddr;
use std::time::Duration;

use portcullis_command::failure::{Exit, Failure};
use portcullis_command::output::print_stderr;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};

use crate::lease::Lease;

/// The environment variable with the default listen address. The systemd units can set a fixed address, because they
/// run only one gateway of each kind on a machine.
const DEFAULT_ADDRESS_ENV: &str = "DEFAULT_METRICS_ADDRESS";
/// Scrapes are served sequentially, so a stalled client must not block the rest.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(2);
const WAITING_METRIC: &str = "# HELP portcullis_gateway_waiting 1 while the gateway waits for the lease.\n\
    # TYPE portcullis_gateway_waiting gauge\nportcullis_gateway_waiting 1\n";

/// Formats a label set with a single label.
pub(crate) fn label(name: &str, value: &str) -> String {
    format!("{{{name}=\"{}\"}}", value.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Appends a metric with the labels and value of each series. Names ending in `_total` are counters; all others are
/// gauges.
pub(crate) fn write_metric(text: &mut String, name: &str, help: &str, series: impl IntoIterator<Item = (String, u64)>) {
    let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
    let _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}");
    for (labels, value) in series {
        let _ = writeln!(text, "{name}{labels} {value}");
    }
}

/// Listens on the configured `metrics` address, falling back to the default from the environment, if set.
pub(crate) async fn listen(address: Option<SocketAddr>) -> Result<Option<TcpListener>, Failure> {
    let Some(address) = address else {
        return Ok(match std::env::var(DEFAULT_ADDRESS_ENV).unwrap_or_default().as_str() {
            "" => None,
            default => listen_or_warn(default).await,
        });
    };
    TcpListener::bind(address).await.map(Some).map_err(|error| {
        Failure::new(Exit::Error, format!("cannot listen on {address}: {error}"))
            .with_field("metrics")
            .with_hint("choose a free port on an address of this machine")
    })
}

/// Only warns on failure, because an unavailable default port must not block the delivery of scans and holds.
async fn listen_or_warn(address: &str) -> Option<TcpListener> {
    let listener = TcpListener::bind(address).await;
    if let Err(error) = &listener {
        print_stderr(format!(
            "warning: cannot serve metrics on {address} ({DEFAULT_ADDRESS_ENV}): {error}; set `metrics` to a free address"
        ));
    }
    listener.ok()
}

/// Responds to every request with the metrics. Never returns. A gateway that waits for the lease reports only that, so
/// that it does not look stalled.
pub(crate) async fn serve(listener: Option<TcpListener>, lease: &Lease, render: impl Fn() -> String) {
    let Some(listener) = listener else {
        return pending().await;
    };
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(SCRAPE_TIMEOUT).await;
            continue;
        };
        let respond = async {
            let (mut head, mut request) = (Vec::new(), (&mut stream).take(16 << 10));
            while !head.ends_with(b"\r\n\r\n") && request.read_buf(&mut head).await? > 0 {}
            let body = match lease.is_active() {
                true => render(),
                false => WAITING_METRIC.to_owned(),
            };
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_in_use_is_an_error_only_if_it_was_configured() {
        let listener = listen_or_warn("127.0.0.1:0").await.unwrap();
        let taken = listener.local_addr().unwrap();
        assert!(listen_or_warn(&taken.to_string()).await.is_none());
        assert!(listen(Some(taken)).await.is_err());
    }
}
