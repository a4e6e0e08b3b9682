//! Tracks the installation that `portcullis setup` shares between machines, and the nodes' certificate requests. The
//! installation's content is a record of the personal data store.

use imbl::OrdMap;
use portcullis_domain::codec::canonical;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, NodeId};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};

use super::validation::refuse;
use super::{Decision, Ledger};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Installation {
    /// 0 until the first content is stored.
    pub(super) version: u64,
    /// The commitment to the current content.
    pub(super) record: Option<Digest>,
    /// The public key in each member's latest certificate request.
    pub(super) requests: OrdMap<NodeId, Vec<u8>>,
}

canonical!(struct Installation { version, record, requests });

impl Ledger {
    /// Returns the version of the installation, or 0 if none is stored.
    pub fn installation_version(&self) -> u64 {
        self.installation.version
    }

    /// Returns the commitment to the installation's current content.
    pub fn installation_record(&self) -> Option<Digest> {
        self.installation.record
    }

    /// Returns the public key in each member's latest certificate request, in id order.
    pub fn certificate_requests(&self) -> impl Iterator<Item = (NodeId, &[u8])> {
        let requests = self.installation.requests.iter();
        requests.map(|(node, public_key)| (*node, public_key.as_slice()))
    }

    pub(super) fn put_installation(&self, expected: u64, record: Digest) -> Result<Decision, Refusal> {
        let stored = self.installation.version;
        if expected != stored {
            let detail = detail!("installation-changed", expected, stored);
            return refuse(RefusalReason::InstallationChanged, "expected_version", detail);
        }
        let version = stored + 1;
        Decision::event(Event::InstallationStored { version, record })
    }

    pub(super) fn request_certificate(&self, node: NodeId, public_key: Vec<u8>) -> Result<Decision, Refusal> {
        self.check_enrolled(node)?;
        match self.installation.requests.get(&node) == Some(&public_key) {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::CertificateRequested { node, public_key }),
        }
    }
}
