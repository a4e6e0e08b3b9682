//! Prints what `setup` has started, and the next steps.

use serde_json::json;

use super::certificates::open_ca;
use super::configuration::node_id;
use crate::cli::{GlobalOptions, SetupArgs, print_document};
use crate::installation::{Installation, NODE_CONFIG, Settings};
use crate::member_keys::MemberKeys;

/// The recovery key is included until that has succeeded once. `is_stored` is whether the cluster has the installation.
pub(super) fn print(
    global: &GlobalOptions,
    args: &SetupArgs,
    installation: &Installation,
    settings: &Settings,
    link: Option<&str>,
    is_stored: bool,
) -> anyhow::Result<()> {
    let (console, node) = (
        format!("https://{}", settings.public_endpoint()),
        node_id(installation).0,
    );
    let (endpoint, identity) = (
        settings.command_endpoints().join(","),
        installation.config_path(settings.root_identity().file),
    );
    if settings.plain {
        return print_document(
            global,
            || json!({ "console": console, "node": node, "endpoint": endpoint, "identity": identity }),
            |_| {
                format!(
                    "Node {node} is running at {console}\nIt has no CA, gateways or worker. To add them: portcullis setup --recovery-key FILE"
                )
            },
        );
    }
    let authority = open_ca(installation)?;
    let keys = MemberKeys::load(installation)?.filter(|_| !settings.recovery_key_shown);
    let key = keys.and_then(|keys| keys.recovery).map(|key| key.to_string());
    let user = settings.admin.trim_start_matches("person/");
    let mut paragraphs = vec![format!(
        "Portcullis is running at {console}\nScans are read from {}.\nBackups go to {} about a minute after any change.",
        settings.scanner_folder.display(),
        settings.backup_to,
    )];
    if !is_stored {
        paragraphs.push(format!(
            "They do not hold the CA and the settings yet; `portcullis setup --renew` says why. Until then, keep a copy of {}.",
            installation.config_dir.display()
        ));
    }
    paragraphs.extend(key.iter().map(|key| {
        format!(
            "Write down this recovery key, and keep it away from the backups. It is shown only once:\n  {key}\n\
             No backup can be restored without it. Whoever has both can act under any name.\n\
             Then run `portcullis cluster backup-key`, and type the key from your copy. An alarm stands until you do."
        )
    }));
    if let Some(folder) = &settings.document_folder {
        paragraphs.push(format!(
            "Put manifests, declarations and lists into {}. The results appear in its folder \"answers\".\n\
             Containers for other ports are announced too, unless cluster.locodes in {} names your port.",
            folder.display(),
            installation.config_path(NODE_CONFIG).display()
        ));
    }
    if args.dir.is_some() {
        let quoted = identity.display().to_string().replace('\'', r"'\''");
        paragraphs.push(format!(
            "For commands in another shell:\n  export PORTCULLIS_ENDPOINT='{endpoint}' PORTCULLIS_IDENTITY='{quoted}'"
        ));
    }
    if settings.certificate.is_none() {
        paragraphs.push(format!(
            "On each computer, download this CA certificate past the browser's warning:\n  {console}/authority.crt\n\
             Import it as a trusted root authority if its SHA-256 fingerprint is\n  {}",
            authority.fingerprint()
        ));
    }
    paragraphs.push(match link {
        Some(link) => format!(
            "Open this single-use link to create the account {user}, then invite the others under People:\n  {link}"
        ),
        None => format!("Accounts are unchanged. If {user} cannot log in, run `portcullis user reset {user}`."),
    });
    print_document(
        global,
        || {
            json!({
                "console": console,
                "node": node,
                "recovery_key": key,
                "stored": is_stored,
                "name": settings.admin,
                "url": link,
                "endpoint": endpoint,
                "identity": identity,
                "authority": installation.config_path("pki/authority.pem"),
                "authority_sha256": authority.fingerprint(),
                "scanner_folder": settings.scanner_folder,
                "document_folder": settings.document_folder,
                "backup_to": settings.backup_to,
            })
        },
        |_| paragraphs.join("\n\n"),
    )?;
    // Reloaded, because an exchange may have changed the settings.
    let _lock = installation.lock_settings()?;
    let Some(mut saved) = installation.load_settings()? else {
        return Ok(());
    };
    saved.recovery_key_shown = true;
    installation.save_settings(&saved)
}
