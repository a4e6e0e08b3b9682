//! Integrators' commands: announcements, events, gateways and devices.

pub(super) mod algorithm;
pub(super) mod announce;
pub(super) mod device;
pub(super) mod edi;
pub(super) mod events;
pub(super) mod scanner;
pub(super) mod webhook;
