//! Compiles etcd's protobuf file and records the compiler version.

use std::path::Path;
use std::process::Command;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Read at run time: with `env!`, a build script cached from another checkout would use that checkout's path.
    let manifest_dir = std::env::var_os("CARGO_MANIFEST_DIR").ok_or("CARGO_MANIFEST_DIR is not set")?;
    let root = Path::new(&manifest_dir).join("proto");
    println!("cargo:rerun-if-changed={}", root.display());
    println!("cargo:rerun-if-env-changed=RUSTC");
    let descriptors = protox::compile(["etcd.proto"], [root])?;
    tonic_prost_build::configure()
        .build_server(false)
        .bytes(".")
        .compile_fds(descriptors)?;

    let compiler = std::env::var_os("RUSTC").ok_or("RUSTC is not set")?;
    let version = Command::new(compiler).arg("--version").output()?;
    println!(
        "cargo:rustc-env=BUILT_WITH={}",
        String::from_utf8(version.stdout)?.trim()
    );
    Ok(())
}
