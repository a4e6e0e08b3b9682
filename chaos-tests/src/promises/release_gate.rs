//! P19: a container is released only if its release gate has no open entry. The domain's audit judges this from the leaves.

use portcullis_domain::audit::Promise;

use super::{Found, Record};

pub(super) fn check(record: &Record) -> Found {
    Found::by_audit("P19", record, Promise::ReleaseGate)
}
