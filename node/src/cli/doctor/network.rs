//! Checks the node's listen address and certificate, its peers' reachability and clock skew, and external services.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, SystemTime};

use portcullis_client::call::call;
use portcullis_client::channel::channel;
use portcullis_client::identity::{Speaker, identify};
use portcullis_config::{NodeConfig, PortClock};
use portcullis_domain::health_alarms::CLOCK_OFF_MS;
use portcullis_domain::id::Timestamp;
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

const ANSWER: Duration = Duration::from_secs(2);
/// Validates the certificates with the same code as node startup, and installs them as the client identity for later
/// requests to peers.
pub(super) fn certificate(config: &mut NodeConfig, file: &Path) -> Finding {
    let about = "certificate";
    let identity = match process::identify(config) {
        Ok(Some(identity)) => identity,
        Ok(None) => return Finding::good(about, "none is configured"),
        Err(error) => {
            return Finding::bad(
                about,
                format!("{error:#}"),
                "fix [tls] or its files; the node cannot start until then",
            );
        }
    };
    identify(Speaker::Certificate(identity.clone()));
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
    let service = Owner::service().filter(|_| std::path::absolute(file).is_ok_and(|file| file.starts_with(CONFIG_DIR)));
    if let Some(closed) = service.and_then(|service| files.into_iter().find(|file| !service.can_read(file))) {
        let closed = closed.display();
        return Finding::bad(
            about,
            format!("the user {SERVICE_USER} cannot read {closed}"),
            format!("chgrp {SERVICE_USER} {closed} && chmod 640 {closed}"),
        );
    }
    let (warnings, replace) = (
        process::certificate_warnings(&identity).join("; "),
        "replace the file; the node reloads it automatically",
    );
    let left = identity.ends().duration_since(SystemTime::now()).unwrap_or_default();
    match warnings.is_empty() {
        _ if identity.is_invalid() || identity.list_problem().is_some() => Finding::bad(about, warnings, replace),
        false => Finding::doubtful(about, warnings, replace),
        true => Finding::good(
            about,
            format!("is for {} and expires in {}", identity.name(), span(left)),
        ),
    }
}

fn span(time: Duration) -> String {
    format_duration(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

pub(super) async fn look(config: &NodeConfig) -> Vec<Finding> {
    let mut others: BTreeMap<String, String> = BTreeMap::new();
    let peers = config.cluster.peers.iter().filter(|peer| peer.id != config.node.id);
    others.extend(peers.map(|peer| {
        (
            peer.address.to_string(),
            format!("node {} at {}", peer.id.0, peer.address),
        )
    }));
    let join = config.cluster.join.iter().map(ToString::to_string);
    others.extend(join.map(|address| (address.clone(), address)));
    let others = others.iter().map(|(address, name)| other(address, name, config.clock));
    let mut found = vec![own(config).await];
    let mut clocks = Vec::new();
    for (finding, clock) in futures::future::join_all(others).await {
        found.push(finding);
        clocks.extend(clock);
    }
    found.push(clock(&clocks));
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
    for (about, url) in services {
        if let Some(url) = url {
            found.push(service(about, url).await);
        }
    }
    found
}

async fn own(config: &NodeConfig) -> Finding {
    let about = "own address";
    let listen = config.node.listen;
    match TcpListener::bind(listen).await {
        Ok(_) => Finding::good(about, format!("{listen} is free for the node")),
        Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {
            let address = config
                .address_of(config.node.id)
                .map_or_else(|| listen.to_string(), ToString::to_string);
            let answer = call(&channel(&address), &v1::GetNodeStatusRequest {}, ANSWER).await;
            let there = answer
                .ok()
                .and_then(|status| Some((status.node?.id, status.program_version)));
            match there {
                Some((node, version)) if node == config.node.id.0 => {
                    Finding::good(about, format!("the node runs at {address}, version {version}"))
                }
                Some((node, _)) => Finding::bad(
                    about,
                    format!("node {node} runs at {listen}"),
                    "set another port in node.listen, or correct node.id",
                ),
                None => Finding::bad(
                    about,
                    format!("another process is listening on {listen}"),
                    "stop it, or set another port in node.listen",
                ),
            }
        }
        Err(error) => Finding::bad(
            about,
            format!("cannot listen on {listen}: {error}"),
            "set node.listen to an address of this machine; `ip address` lists them",
        ),
    }
}

/// Checks that a peer responds. Also returns the peer's name and how far its clock is ahead of the local clock, in
/// milliseconds.
async fn other(address: &str, name: &str, clock: PortClock) -> (Finding, Option<(String, i64)>) {
    let about = "other node";
    let (began, asked) = (Instant::now(), time::now());
    match call(&channel(address), &v1::GetNodeStatusRequest {}, ANSWER).await {
        Ok(status) => {
            let took = began.elapsed();
            let there = clock.real_nanos(Timestamp(status.port_time_ms)) / 1_000_000;
            let here = asked + u64::try_from(took.as_millis() / 2).unwrap_or(0);
            let ahead = i64::try_from(there).unwrap_or(i64::MAX).saturating_sub_unsigned(here);
            let finding = Finding::good(about, format!("{name} responds within {}", span(took)));
            (finding, Some((name.to_owned(), ahead)))
        }
        Err(status) => {
            let next = "this is expected before the cluster is started; otherwise start that node and open its port in every firewall on the way";
            let what = format!("{name} does not respond: {}", status.message());
            (Finding::doubtful(about, what, next), None)
        }
    }
}

fn clock(others: &[(String, i64)]) -> Finding {
    let about = "clock";
    let farthest = others.iter().max_by_key(|(_, ahead)| ahead.unsigned_abs());
    match farthest {
        None => Finding::good(
            about,
            "cannot measure clock skew because no other node responds; keep NTP running",
        ),
        Some((name, ahead)) => {
            let what = format!("{} from that of {name}", format_duration(ahead.unsigned_abs()));
            match ahead.unsigned_abs() > CLOCK_OFF_MS {
                true => Finding::bad(
                    about,
                    what,
                    "synchronize the wrong clock, for example with NTP; a node with clock skew cannot become leader",
                ),
                false => Finding::good(about, what),
            }
        }
    }
}

async fn service(about: &'static str, url: &str) -> Finding {
    let parsed = url.parse::<Uri>().ok();
    let usual = if url.starts_with("http://") { 80 } else { 443 };
    let place = parsed
        .as_ref()
        .and_then(|uri| Some((uri.host()?, uri.port_u16().unwrap_or(usual))));
    let Some((host, port)) = place else {
        return Finding::doubtful(about, format!("{url} has no host"), "correct it in the configuration");
    };
    let why = match timeout(ANSWER, TcpStream::connect((host.trim_matches(['[', ']']), port))).await {
        Ok(Ok(_)) => return Finding::good(about, format!("{url} is reachable")),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "timed out".to_owned(),
    };
    Finding::doubtful(
        about,
        format!("{url} is unreachable: {why}"),
        "the node runs without it and retries; check the firewall and the address",
    )
}

#[cfg(test)]
mod tests {
    use super::super::State;
    use super::*;

    #[test]
    fn a_clock_that_is_far_off_is_bad_and_a_near_one_good() {
        let others = |ahead| [("node 2".to_owned(), 3), ("node 3".to_owned(), ahead)];
        assert_eq!(clock(&others(-40)).state, State::Good);
        let off = clock(&others(-5_000));
        assert_eq!((off.state, off.what.contains("node 3")), (State::Bad, true));
        assert_eq!(clock(&[]).state, State::Good);
    }

    #[tokio::test]
    async fn what_listens_nowhere_is_told_with_its_address() {
        let free = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", free.local_addr().unwrap());
        assert_eq!(service("collector", &url).await.state, State::Good);
        drop(free);
        let missing = service("collector", &url).await;
        assert_eq!((missing.state, missing.what.contains(&url)), (State::Doubtful, true));
    }
}
