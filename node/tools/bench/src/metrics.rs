//! Reads a node's `/metrics`.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

const TIMEOUT: Duration = Duration::from_secs(600);

/// One scrape, in the OpenMetrics text format.
pub(super) struct Metrics(pub(super) String);

impl Metrics {
    pub(super) async fn scrape(address: &str) -> anyhow::Result<Self> {
        let mut response = String::new();
        let request = async {
            let mut stream = TcpStream::connect(address).await?;
            // An HTTP/1.0 response is not chunked, and ends with the connection.
            stream
                .write_all(format!("GET /metrics HTTP/1.0\r\nHost: {address}\r\n\r\n").as_bytes())
                .await?;
            stream.read_to_string(&mut response).await
        };
        timeout(TIMEOUT, request).await?.context("reading the node's metrics")?;
        let status = response.lines().next().unwrap_or_default();
        ensure!(status.contains(" 200 "), "reading the node's metrics: {status}");
        Ok(Self(response))
    }

    /// Returns the samples of a metric, summed by their first label. Empty if the binary lacks the metric.
    pub(super) fn by_label(&self, name: &str) -> BTreeMap<String, f64> {
        let samples = self.0.lines().filter_map(|line| {
            let (labels, value) = line.strip_prefix(name)?.strip_prefix('{')?.rsplit_once("} ")?;
            Some((labels.split('"').nth(1)?, value.parse::<f64>().ok()?))
        });
        let mut sums = BTreeMap::new();
        for (label, value) in samples {
            *sums.entry(label.to_owned()).or_default() += value;
        }
        sums
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_of_one_metric_are_summed_by_their_first_label() {
        let text = "# TYPE open gauge\nopen{a=\"x\",b=\"1\"} 2\nopen{a=\"x\",b=\"2\"} 3\nopened{a=\"y\"} 7\n";
        let metrics = Metrics(text.to_owned());
        assert_eq!(metrics.by_label("open"), [("x".to_owned(), 5.0)].into());
        assert!(metrics.by_label("closed").is_empty());
    }
}
