//! A client of model servers that speak the Open Inference Protocol v2 over gRPC, such as KServe, Triton and MLServer.
//!
//! What is sent, and what a result means as evidence, is in [`portcullis_detectors::algorithm`].
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod blocking;
mod client;
mod protocol;
mod tensors;
#[cfg(test)]
mod tests;
mod version;

pub use blocking::Blocking;
pub use client::{Client, Settings, SettingsError};
pub use tensors::{Tensor, tensors};
