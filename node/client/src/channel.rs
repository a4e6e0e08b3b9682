//! How a node is reached by whatever is none.

use std::fmt;
use std::time::Duration;

use tonic::Request;
use tonic::transport::{Channel, Endpoint};

use crate::identity::{connect_lazy, is_encrypted, request};

/// A node that does not take the connection by then is given up. Without encryption it is on this machine.
const CONNECT_WITHIN: Duration = Duration::from_millis(500);
/// The same with the TLS handshake, over a satellite link too.
const CONNECT_ENCRYPTED_WITHIN: Duration = Duration::from_secs(3);
/// An open connection is tried this often, so that streams go on elsewhere within seconds when a node hangs.
const PING_EVERY: Duration = Duration::from_secs(1);
/// A connection is dead that does not answer a ping by then.
const PONG_WITHIN: Duration = Duration::from_secs(2);

/// A text that is no address of a node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{address:?} cannot be reached: {why}")]
pub struct InvalidAddress {
    /// As it was written.
    pub address: String,
    /// What is wrong with it.
    pub why: String,
}

/// The settings of every connection to a node, for an address as people write it: `HOST:PORT`, with or without `http://`.
pub fn endpoint(address: &str) -> Result<Endpoint, InvalidAddress> {
    let address = address.trim();
    let invalid = |why: &str| InvalidAddress {
        address: address.to_owned(),
        why: why.to_owned(),
    };
    let url = match address.contains("://") {
        true => address.to_owned(),
        false => format!("http://{address}"),
    };
    // Encryption comes with the certificate, and tonic is not told of it.
    let url = match url.strip_prefix("https://") {
        Some(address) if is_encrypted() => format!("http://{address}"),
        Some(_) => {
            return Err(invalid(
                "a TLS connection requires a certificate or a session; pass --identity FILE",
            ));
        }
        None => url,
    };
    if !url.starts_with("http://") {
        return Err(invalid(
            "expected HOST:PORT, optionally prefixed with http:// or https://",
        ));
    }
    let endpoint = Endpoint::from_shared(url).map_err(|error| invalid(&chain(&error)))?;
    if endpoint.uri().port().is_none() {
        return Err(invalid("the port is missing"));
    }
    Ok(endpoint
        .connect_timeout(if is_encrypted() {
            CONNECT_ENCRYPTED_WITHIN
        } else {
            CONNECT_WITHIN
        })
        .tcp_nodelay(true)
        .http2_keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PONG_WITHIN)
        .keep_alive_while_idle(true))
}

/// A channel that connects when it is used, and again when the node is back. An address that is none is like one where nobody
/// listens: each call fails.
pub fn channel(address: impl fmt::Display) -> Channel {
    let nobody = |invalid| {
        tracing::error!("{invalid}");
        Endpoint::from_static("http://127.0.0.1:1")
    };
    connect_lazy(&endpoint(&address.to_string()).unwrap_or_else(nobody))
}

/// A request with a deadline that the node sees.
pub fn within<M>(message: M, limit: Duration) -> Request<M> {
    let mut request = request(message);
    request.set_timeout(limit);
    request
}

/// The error and its causes in one line.
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_may_be_written_with_and_without_scheme() {
        for address in ["127.0.0.1:7401", "http://localhost:7402", " [::1]:7403 "] {
            assert!(endpoint(address).is_ok(), "{address}");
        }
    }

    #[test]
    fn what_is_no_address_is_named() {
        for address in ["https://127.0.0.1:7401", "127.0.0.1", "a b:1", "", "http://"] {
            let invalid = endpoint(address).unwrap_err();
            assert_eq!(invalid.address, address);
            assert!(!invalid.why.is_empty());
        }
    }
}
