//! How people log in: the port's identity provider, and how long their sessions last.
//!
//! | file | idea |
//! |---|---|
//! | `provider` | what is said to an identity provider, by OpenID Connect |
//! | `claims` | who somebody is, by what it answers |
//! | `request` | one request over the web |

mod claims;
mod provider;
mod request;

use std::sync::Arc;
use std::time::Duration;

use portcullis_config::{LoginSection, PortClock};

pub use self::provider::{Account, Begun, Failed, Finished, Provider};

/// How people log in at this node. Clones are the same.
#[derive(Debug, Clone)]
pub struct Logins(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    provider: Option<Provider>,
    longest: Duration,
    idle: Duration,
    clock: PortClock,
}

impl Logins {
    /// As configured.
    pub fn new(section: &LoginSection, clock: PortClock) -> anyhow::Result<Self> {
        let provider = section.provider.clone().map(Provider::new).transpose()?;
        Ok(Self(Arc::new(Inner {
            provider,
            longest: section.longest,
            idle: section.idle,
            clock,
        })))
    }

    /// The port's identity provider, if it has one.
    pub fn provider(&self) -> Option<&Provider> {
        self.0.provider.as_ref()
    }

    /// How long a session lasts in any case, and how long without being used: milliseconds of the port's clock.
    pub fn lasts(&self) -> (u64, u64) {
        (self.port_ms(self.0.longest), self.port_ms(self.0.idle))
    }

    /// How long a real time is on the port's clock, milliseconds.
    pub fn port_ms(&self, real: Duration) -> u64 {
        self.0.clock.port_ms(real)
    }
}
