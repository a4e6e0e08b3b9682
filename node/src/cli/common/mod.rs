//! Helpers that commands of several groups share.

pub(super) mod digest;
pub(super) mod model_server;
pub(super) mod recordings;
pub(super) mod request;
pub(super) mod this_node;
pub(super) mod time_bound;
pub(super) mod words;
