//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::future::Future;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::time::{Duration, SystemTime};

use portcullis_domain::access::Name;
use tokio::net::TcpStream;
use tokio_rustls::server;

use crate::authority::Authority;
use crate::tls::ClientStream;
use crate::web::WebTlsClient;
use crate::{AnonymousClient, ExpectedPeer, FileError, Identity, IdentityFiles, NameRule, Validity};

#[doc(hidden)]
pub use crate::{
    AnonymousClient as Visitor, ExpectedPeer as Expected, IdentityFiles as Files, read_name_and_expiry as describe,
};

#[doc(hidden)]
impl AnonymousClient {
    pub fn believing(authorities: &Path) -> Result<Self, FileError> {
        Self::from_ca_file(authorities)
    }
    pub fn presenting(files: &IdentityFiles) -> Result<Self, FileError> {
        Self::with_certificate(files)
    }
    pub fn presenting_with_saved_lists(files: &IdentityFiles, saved: Option<&Path>) -> Result<Self, FileError> {
        Self::with_certificate_and_saved_crls(files, saved)
    }
}

#[doc(hidden)]
impl Authority {
    pub fn found(folder: &Path, domain: &str) -> Result<Self, FileError> {
        Self::init(folder, domain)
    }
}

#[doc(hidden)]
impl IdentityFiles {
    pub fn one(path: impl Into<PathBuf>) -> Self {
        Self::from_bundle(path)
    }
}

#[doc(hidden)]
impl Identity {
    pub fn read_with_saved_lists(
        files: IdentityFiles,
        rules: Vec<NameRule>,
        saved_crls: Option<&Path>,
    ) -> Result<Self, FileError> {
        Self::read_with_saved_crls(files, rules, saved_crls)
    }
    pub fn reread(&self) -> Result<bool, FileError> {
        self.reload()
    }
    pub fn authority(&self) -> Vec<u8> {
        self.ca_certificate()
    }
    pub fn save_lists(&self, path: &Path) -> Result<(), FileError> {
        self.save_crls(path)
    }
    pub fn list_problem(&self) -> Option<FileError> {
        self.crl_problem()
    }
    pub fn lists_issued(&self) -> Option<SystemTime> {
        self.crl_issued_at()
    }
    pub fn ends(&self) -> SystemTime {
        self.expires_at()
    }
    pub fn ends_soon(&self) -> Option<Duration> {
        self.expires_soon()
    }
    pub fn lists_due(&self) -> Option<SystemTime> {
        self.crl_next_update()
    }
    pub fn clients(&self) -> Vec<(Name, Validity)> {
        self.client_validities()
    }
    pub fn revocation<S>(&self, stream: &server::TlsStream<S>) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        self.wait_for_revocation(stream)
    }
    pub async fn dial_too_late(
        &self,
        host: &str,
        port: u16,
        expected: ExpectedPeer,
    ) -> io::Result<ClientStream<TcpStream>> {
        self.dial_after_expiry(host, port, expected).await
    }
}

#[doc(hidden)]
impl Validity {
    pub fn ends_soon(&self) -> Option<Duration> {
        self.expires_soon()
    }
}

#[doc(hidden)]
impl WebTlsClient {
    pub fn believing(authorities: Option<&Path>) -> Result<Self, FileError> {
        Self::with_trust_roots(authorities)
    }
    pub fn speaking_http2(self) -> Self {
        self.with_http2_alpn()
    }
}
