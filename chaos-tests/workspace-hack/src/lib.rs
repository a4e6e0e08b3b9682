//! No code. The manifest enables every third-party feature that any package of the workspace enables. Each package has this one
//! as a dev-dependency, so `cargo test -p` reuses what `cargo test --workspace` has compiled. Release builds do not include it.
