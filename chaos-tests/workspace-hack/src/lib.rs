//! Unifies third-party features across the workspace. This crate has no code; see its `Cargo.toml`, which enables every
//! feature that any package uses.
//!
//! Every package has this crate as a dev-dependency, so `cargo test -p` reuses the artifacts of
//! `cargo test --workspace`. Release builds do not include it.
