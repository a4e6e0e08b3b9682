//! Finds and checks this machine's addresses.

use std::collections::BTreeSet;
use std::net::{IpAddr, TcpListener, ToSocketAddrs as _};

use anyhow::{Context as _, ensure};

/// Normalises an IP address or host name.
pub(super) fn parse_host(text: &str) -> anyhow::Result<String> {
    if let Ok(address) = text.trim_matches(['[', ']']).parse::<IpAddr>() {
        ensure!(
            !address.is_unspecified() && !address.is_multicast(),
            "{address} is not the address of one machine"
        );
        return Ok(address.to_string());
    }
    let name = text.trim_end_matches('.').to_ascii_lowercase();
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.trim_matches('-') == label
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    let top_level = name.rsplit('.').next().unwrap_or_default();
    ensure!(
        name.len() <= 253 && name.split('.').all(is_label) && top_level.contains(char::is_alphabetic),
        "{text:?} is not an IP address or host name; omit https:// and the port"
    );
    Ok(name)
}

/// This machine's IPv4 addresses, without loopback.
pub(super) fn local_addresses() -> Vec<IpAddr> {
    parse_local_addresses(&std::fs::read_to_string("/proc/net/fib_trie").unwrap_or_default())
}

fn parse_local_addresses(routes: &str) -> Vec<IpAddr> {
    let (mut found, mut leaf) = (BTreeSet::new(), None::<IpAddr>);
    for line in routes.lines().map(str::trim) {
        if let Some(address) = line.strip_prefix("|-- ") {
            leaf = address.parse().ok();
        } else if line == "/32 host LOCAL" {
            found.extend(leaf.filter(|address| !address.is_loopback()));
        }
    }
    found.into_iter().collect()
}

/// Returns this machine's address if it has exactly one.
pub(super) fn only_address() -> Option<IpAddr> {
    let addresses = local_addresses();
    addresses.first().copied().filter(|_| addresses.len() == 1)
}

pub(super) fn is_local(address: IpAddr) -> bool {
    !address.is_unspecified() && TcpListener::bind((address, 0_u16)).is_ok()
}

/// Returns the local address to listen on in order to receive connections to `host`.
pub(super) fn listen_address(host: &str) -> anyhow::Result<IpAddr> {
    let found = match host.parse::<IpAddr>() {
        Ok(address) => Some(address).filter(|address| is_local(*address)),
        Err(_) if host == "localhost" => Some(IpAddr::from([127_u8, 0, 0, 1])),
        Err(_) => {
            let resolved = (host, 0_u16)
                .to_socket_addrs()
                .into_iter()
                .flatten()
                .map(|address| address.ip());
            // Skip loopback, to which Debian resolves a machine's own name. `min` prefers IPv4 over IPv6.
            resolved
                .filter(|address| !address.is_loopback() && is_local(*address))
                .min()
                .or_else(only_address)
        }
    };
    found.with_context(|| {
        format!(
            "{host} is none of this machine's addresses {:?}; correct it, or add --listen IP",
            local_addresses()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_normalised_and_urls_are_refused() {
        assert_eq!(parse_host("Scan.Customs.Example.").unwrap(), "scan.customs.example");
        assert_eq!(parse_host("[FD00::1]").unwrap(), "fd00::1");
        for text in [
            "",
            "https://scan",
            "10.0.0.1:7401",
            "10.0.0.256",
            "0.0.0.0",
            "a..b",
            "-a",
            "a\nb",
        ] {
            assert!(parse_host(text).is_err(), "{text}");
        }
    }

    #[test]
    fn only_host_routes_count_as_own_addresses() {
        let routes =
            " |-- 10.0.0.0\n /24 link UNICAST\n |-- 10.0.0.5\n /32 host LOCAL\n |-- 127.0.0.1\n /32 host LOCAL\n";
        assert_eq!(
            parse_local_addresses(&routes.repeat(2)),
            [IpAddr::from([10_u8, 0, 0, 5])]
        );
    }
}
