//! `portcullis node setup`: configures the packaged service as a cluster member, from a join token.

use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::Path;

use anyhow::{Context as _, bail};
use serde_json::json;

use crate::cli::{GlobalOptions, NodeSetupArgs, print_document};
use crate::invitation::Invitation;
use crate::ownership::Owner;

/// The default configuration installed by the package. An existing `node.toml` may be overwritten only if it still has
/// this content.
pub(super) const PACKAGED_CONFIG: &str = include_str!("../../../deploy/debian/node.toml");

pub(crate) fn run(global: &GlobalOptions, args: &NodeSetupArgs) -> anyhow::Result<()> {
    let invitation = Invitation::read(&args.token)?;
    let config = args.config_dir.join("node.toml");
    if std::fs::read(&config).is_ok_and(|existing| existing != PACKAGED_CONFIG.as_bytes()) {
        bail!(
            "{} already configures this machine; move it away to set the machine up as another node",
            config.display()
        );
    }
    let owner = Owner::service_user();
    if let Some(parent) = args
        .data_dir
        .parent()
        .filter(|parent| !parent.as_os_str().is_empty() && !parent.exists())
    {
        std::fs::create_dir_all(parent).with_context(|| format!("creating {}", parent.display()))?;
        owner.map(|owner| owner.chown_root_files(parent)).transpose()?;
    }
    let files = invitation.install(&args.config_dir, &args.data_dir)?;
    if let Some(owner) = owner {
        files.iter().try_for_each(|file| {
            grant_read_access(file, owner)
                .with_context(|| format!("granting the service read access to {}", file.display()))
        })?;
        if args.data_dir.exists() {
            owner.chown_root_files(&args.data_dir)?;
        }
    }
    print_document(
        global,
        || json!({ "node": invitation.node, "config": config, "data_dir": args.data_dir }),
        |_| {
            format!(
                "This machine is node {}. Delete the token, which contains its private key.\nNext: systemctl restart portcullis",
                invitation.node
            )
        },
    )
}

/// Makes a file readable by the service and writable only by root.
fn grant_read_access(file: &Path, owner: Owner) -> std::io::Result<()> {
    chown(file, None, Some(owner.group))?;
    std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o640))
}
