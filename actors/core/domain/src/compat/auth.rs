//! Former method names of the types in `auth`.

use crate::auth::access::{Grant, Role};
use crate::auth::session::Session;
use crate::auth::webhook::Webhook;
use crate::base::id::{Digest, Timestamp};
use crate::base::version::Version;

#[doc(hidden)]
impl Role {
    pub fn since(self) -> Version {
        self.min_version()
    }
}

#[doc(hidden)]
impl Grant {
    pub fn administers(&self) -> bool {
        self.is_port_wide_admin()
    }
}

#[doc(hidden)]
impl Session {
    pub fn holds(&self, now: Timestamp) -> bool {
        self.is_valid(now)
    }
    pub fn wants_record(&self, now: Timestamp) -> bool {
        self.needs_refresh(now)
    }
}

#[doc(hidden)]
impl Webhook {
    pub fn overlap(&self, now: Timestamp) -> Option<(Digest, Timestamp)> {
        self.unexpired_previous_secret(now)
    }
}
