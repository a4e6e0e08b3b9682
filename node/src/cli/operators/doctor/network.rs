//! Checks the node's listen address and certificate, its peers' reachability and clock skew, and external services.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, SystemTime};

use portcullis_client::call::call;
use portcullis_client::channel::channel;
use portcullis_client::identity::{Credentials, set_credentials};
use portcullis_config::{NodeConfig, PortClock};
use portcullis_domain::id::Timestamp;
use portcullis_ledger::health_alarms::MAX_CLOCK_SKEW_MS;
use portcullis_proto::v1;
use portcullis_server::process;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, timeout};
use tonic::codegen::http::Uri;

use super::Finding;
use crate::duration::format_duration;
use crate::invitation::CONFIG_DIR;
use crate::ownership::{Owner, SERVICE_USER};
use crate::time;

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// Validates the certificates with the same code as node startup, and installs them as the client identity for later
/// requests to peers.
pub(super) fn check_certificate(config: &mut NodeConfig, config_file: &Path) -> Finding {
    let subject = "certificate";
    let identity = match process::load_identity(config) {
        Ok(Some(identity)) => identity,
        Ok(None) => return Finding::ok(subject, "none is configured"),
        Err(error) => {
            return Finding::error(
                subject,
                format!("{error:#}"),
                "fix [tls] or its files; the node cannot start until then",
            );
        }
    };
    set_credentials(Credentials::Certificate(identity.clone()));
    let files = config
        .tls
        .iter()
        .flat_map(|tls| {
            [
                Some(&tls.certificate),
                tls.key.as_ref(),
                tls.authorities.as_ref(),
                tls.revoked.as_ref(),
            ]
        })
        .flatten();
    let service_user = Owner::service_user()
        .filter(|_| std::path::absolute(config_file).is_ok_and(|file| file.starts_with(CONFIG_DIR)));
    if let Some(unreadable) =
        service_user.and_then(|service_user| files.into_iter().find(|file| !service_user.can_read(file)))
    {
        let unreadable = unreadable.display();
        return Finding::error(
            subject,
            format!("the user {SERVICE_USER} cannot read {unreadable}"),
            format!("chgrp {SERVICE_USER} {unreadable} && chmod 640 {unreadable}"),
        );
    }
    let (warnings, next_step) = (
        process::certificate_warnings(&identity).join("; "),
        "replace the file; the node reloads it automatically",
    );
    let remaining = identity
        .expires_at()
        .duration_since(SystemTime::now())
        .unwrap_or_default();
    match warnings.is_empty() {
        _ if identity.is_invalid() || identity.crl_problem().is_some() => Finding::error(subject, warnings, next_step),
        false => Finding::warning(subject, warnings, next_step),
        true => Finding::ok(
            subject,
            format!(
                "is for {} and expires in {}",
                identity.name(),
                describe_duration(remaining)
            ),
        ),
    }
}

fn describe_duration(time: Duration) -> String {
    format_duration(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

pub(super) async fn check(config: &NodeConfig) -> Vec<Finding> {
    let mut targets: BTreeMap<String, String> = BTreeMap::new();
    let peers = config.cluster.peers.iter().filter(|peer| peer.id != config.node.id);
    targets.extend(peers.map(|peer| {
        (
            peer.address.to_string(),
            format!("node {} at {}", peer.id.0, peer.address),
        )
    }));
    let join_addresses = config.cluster.join.iter().map(ToString::to_string);
    targets.extend(join_addresses.map(|address| (address.clone(), address)));
    let peer_checks = targets
        .iter()
        .map(|(address, name)| check_peer(address, name, config.clock));
    let mut findings = vec![check_listen_address(config).await];
    let mut clock_offsets = Vec::new();
    for (finding, clock_offset) in futures::future::join_all(peer_checks).await {
        findings.push(finding);
        clock_offsets.extend(clock_offset);
    }
    findings.push(check_clock_skew(&clock_offsets));
    let services = [
        (
            "archive",
            config.archive.as_ref().and_then(|archive| archive.endpoint.as_deref()),
        ),
        (
            "identity provider",
            config.login.provider.as_ref().map(|provider| provider.issuer.as_str()),
        ),
    ];
    for (subject, url) in services {
        if let Some(url) = url {
            findings.push(check_service(subject, url).await);
        }
    }
    findings
}

async fn check_listen_address(config: &NodeConfig) -> Finding {
    let subject = "own address";
    let listen = config.node.listen;
    match TcpListener::bind(listen).await {
        Ok(_) => Finding::ok(subject, format!("{listen} is free for the node")),
        Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {
            let address = config
                .address_of(config.node.id)
                .map_or_else(|| listen.to_string(), ToString::to_string);
            let response = call(&channel(&address), &v1::GetNodeStatusRequest {}, PROBE_TIMEOUT).await;
            let running_node = response
                .ok()
                .and_then(|status| Some((status.node?.id, status.program_version)));
            match running_node {
                Some((node, version)) if node == config.node.id.0 => {
                    Finding::ok(subject, format!("the node runs at {address}, version {version}"))
                }
                Some((node, _)) => Finding::error(
                    subject,
                    format!("node {node} runs at {listen}"),
                    "set another port in node.listen, or correct node.id",
                ),
                None => Finding::error(
                    subject,
                    format!("another process is listening on {listen}"),
                    "stop it, or set another port in node.listen",
                ),
            }
        }
        Err(error) => Finding::error(
            subject,
            format!("cannot listen on {listen}: {error}"),
            "set node.listen to an address of this machine; `ip address` lists them",
        ),
    }
}

/// Checks that a peer responds. Also returns the peer's name and how far its clock is ahead of the local clock, in
/// milliseconds.
async fn check_peer(address: &str, name: &str, clock: PortClock) -> (Finding, Option<(String, i64)>) {
    let subject = "other node";
    let (started, sent_at_ms) = (Instant::now(), time::now());
    match call(&channel(address), &v1::GetNodeStatusRequest {}, PROBE_TIMEOUT).await {
        Ok(status) => {
            let round_trip = started.elapsed();
            let remote_ms = clock.real_nanos(Timestamp(status.port_time_ms)) / 1_000_000;
            let local_ms = sent_at_ms + u64::try_from(round_trip.as_millis() / 2).unwrap_or(0);
            let offset_ms = i64::try_from(remote_ms)
                .unwrap_or(i64::MAX)
                .saturating_sub_unsigned(local_ms);
            let finding = Finding::ok(
                subject,
                format!("{name} responds within {}", describe_duration(round_trip)),
            );
            (finding, Some((name.to_owned(), offset_ms)))
        }
        Err(status) => {
            let next_step = "this is expected before the cluster is started; otherwise start that node and open its port in every firewall on the way";
            let message = format!("{name} does not respond: {}", status.message());
            (Finding::warning(subject, message, next_step), None)
        }
    }
}

fn check_clock_skew(offsets: &[(String, i64)]) -> Finding {
    let subject = "clock";
    let largest_offset = offsets.iter().max_by_key(|(_, offset_ms)| offset_ms.unsigned_abs());
    match largest_offset {
        None => Finding::ok(
            subject,
            "cannot measure clock skew because no other node responds; keep NTP running",
        ),
        Some((name, offset_ms)) => {
            let message = format!("{} from that of {name}", format_duration(offset_ms.unsigned_abs()));
            match offset_ms.unsigned_abs() > MAX_CLOCK_SKEW_MS {
                true => Finding::error(
                    subject,
                    message,
                    "synchronize the wrong clock, for example with NTP; a node with clock skew cannot become leader",
                ),
                false => Finding::ok(subject, message),
            }
        }
    }
}

async fn check_service(subject: &'static str, url: &str) -> Finding {
    let parsed = url.parse::<Uri>().ok();
    let default_port = if url.starts_with("http://") { 80 } else { 443 };
    let host_and_port = parsed
        .as_ref()
        .and_then(|uri| Some((uri.host()?, uri.port_u16().unwrap_or(default_port))));
    let Some((host, port)) = host_and_port else {
        return Finding::warning(subject, format!("{url} has no host"), "correct it in the configuration");
    };
    let reason = match timeout(PROBE_TIMEOUT, TcpStream::connect((host.trim_matches(['[', ']']), port))).await {
        Ok(Ok(_)) => return Finding::ok(subject, format!("{url} is reachable")),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "timed out".to_owned(),
    };
    Finding::warning(
        subject,
        format!("{url} is unreachable: {reason}"),
        "the node runs without it and retries; check the firewall and the address",
    )
}

#[cfg(test)]
mod tests {
    use super::super::Severity;
    use super::*;

    #[test]
    fn only_large_clock_skew_is_an_error() {
        let offsets = |offset_ms| [("node 2".to_owned(), 3), ("node 3".to_owned(), offset_ms)];
        assert_eq!(check_clock_skew(&offsets(-40)).severity, Severity::Ok);
        let skewed = check_clock_skew(&offsets(-5_000));
        assert_eq!(
            (skewed.severity, skewed.message.contains("node 3")),
            (Severity::Error, true)
        );
        assert_eq!(check_clock_skew(&[]).severity, Severity::Ok);
    }

    #[tokio::test]
    async fn unreachable_service_warning_includes_url() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        assert_eq!(check_service("collector", &url).await.severity, Severity::Ok);
        drop(listener);
        let missing = check_service("collector", &url).await;
        assert_eq!(
            (missing.severity, missing.message.contains(&url)),
            (Severity::Warning, true)
        );
    }
}
