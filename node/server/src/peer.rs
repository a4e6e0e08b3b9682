//! The address and identity of a connection's peer.

use std::net::SocketAddr;

use portcullis_domain::access::Name;

/// The remote end of a connection.
#[derive(Debug, Clone, Default)]
pub struct Peer {
    /// The remote address.
    pub address: Option<SocketAddr>,
    /// The peer's authentication state.
    pub proof: Authentication,
    /// Whether the connection is encrypted.
    pub encrypted: bool,
    /// Whether its certificate names a node of another cluster, and may be forged.
    pub is_stranger: bool,
}

impl Peer {
    /// Whether the connection is safe for secrets: it is encrypted, on loopback, or has no network address.
    pub(crate) fn is_secure(&self) -> bool {
        let is_loopback = |address: SocketAddr| address.ip().to_canonical().is_loopback();
        self.encrypted || self.address.is_none_or(is_loopback)
    }
}

/// The authentication state of a peer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Authentication {
    /// No authentication: the name that the caller claims is trusted.
    #[default]
    Claimed,
    /// Anonymous: the peer presented no certificate.
    Nobody,
    /// Authenticated by a certificate or a session.
    Proved(Name),
}
