//! Prints what `setup` has started, and the next steps.

use serde_json::json;

use super::certificates::open_ca;
use crate::cli::{GlobalOptions, SetupArgs, print_document};
use crate::installation::{Installation, NODE_CONFIG, ROOT_IDENTITY, Settings};

pub(super) fn print(
    global: &GlobalOptions,
    args: &SetupArgs,
    installation: &Installation,
    settings: &Settings,
    link: Option<&str>,
) -> anyhow::Result<()> {
    let (console, authority) = (
        format!("https://{}", settings.public_endpoint()),
        open_ca(installation)?,
    );
    let (endpoint, identity) = (
        settings.command_endpoints().join(","),
        installation.config_path(ROOT_IDENTITY.file),
    );
    let user = settings.admin.trim_start_matches("person/");
    let mut paragraphs = vec![format!(
        "Portcullis is running at {console}\nScans are read from {}.\nBackups go to {} about a minute after any change.\n\
         They omit {}, which has the CA's key: keep a copy of it in a safe place.",
        settings.scanner_folder.display(),
        settings.backup_to,
        installation.config_dir.display()
    )];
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
    )
}
