//! Manages the installation's CA, and issues and renews its certificates.

use std::collections::BTreeSet;
use std::os::unix::fs::DirBuilderExt as _;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, anyhow, ensure};
use portcullis_domain::access::Name;
use portcullis_identity::authority::replicas::Lists;
use portcullis_identity::authority::{Authority, CRL_FILE, ISSUED_FILE};
use portcullis_identity::web_certificate::WebCertificate;
use portcullis_identity::{Identity, IdentityFiles};

use super::configuration::{node_id, node_name};
use super::network;
use crate::cli::SetupArgs;
use crate::installation::{
    CA_DIRECTORY, CertificateHolder, DOCUMENTS_IDENTITY, GATEWAY_IDENTITY, Installation, NODE_IDENTITY, ROOT_IDENTITY,
    Settings, WEB_CERTIFICATE, WORKER_IDENTITY,
};
use crate::output::print_stderr;

pub(super) const HOLDERS: [CertificateHolder; 5] = [
    NODE_IDENTITY,
    GATEWAY_IDENTITY,
    DOCUMENTS_IDENTITY,
    WORKER_IDENTITY,
    ROOT_IDENTITY,
];
pub(super) const LIFETIME: Duration = Duration::from_secs(90 * 24 * 3600);
/// A third of the lifetime. The nodes raise an alarm a day later.
const RENEW_BEFORE: Duration = Duration::from_secs(30 * 24 * 3600);

pub(super) fn open_ca(installation: &Installation) -> anyhow::Result<Authority> {
    let dir = installation.config_path(CA_DIRECTORY);
    ensure!(
        dir.exists(),
        "the CA is missing from {}; get it from the cluster with `portcullis setup --recovery-key FILE`",
        dir.display()
    );
    Ok(Authority::open(&dir)?)
}

/// Refuses settings under which browsers or other machines would reject the node.
pub(super) fn check(installation: &Installation, settings: &Settings, args: &SetupArgs) -> anyhow::Result<()> {
    let (address, allowed) = (&settings.address, allowed_hosts(&args.allow)?);
    if let Some((certificate, key)) = &settings.certificate {
        let installed = installation.config_path(WEB_CERTIFICATE);
        let web = match args.certificate.is_none() && installed.exists() {
            true => WebCertificate::read(&installed, &installed)?,
            false => WebCertificate::read(certificate, key).context("--certificate")?,
        };
        ensure!(
            web.covers(address),
            "--certificate: it is not valid for {address}; correct --address, or give another certificate"
        );
        ensure!(
            args.certificate.is_none() || !web.validity().is_expired(),
            "--certificate: it has expired; give a current one"
        );
    } else if settings.provisioned && !settings.plain {
        let authority = open_ca(installation)?;
        let mut other_certificates = authority.records()?;
        let own_names = HOLDERS.map(|holder| certified_name(installation, holder));
        other_certificates.retain(|record| !record.revoked && !own_names.contains(&record.name));
        ensure!(
            !settings.joining || authority.permits(address),
            "--address: the CA's name constraints exclude {address}; run `portcullis setup --allow {address}` on a member \
             first, or join without --address"
        );
        ensure!(
            other_certificates.is_empty() || authority.permits(address) || !allowed.is_empty(),
            "--address: the CA's name constraints exclude {address}, so {} would reject this node; add --allow {address}, \
             and then renew the other certificates that `portcullis pki ls` lists",
            other_certificates[0].name
        );
    }
    Ok(())
}

fn allowed_hosts(allow: &[String]) -> anyhow::Result<Vec<String>> {
    allow
        .iter()
        .map(|host| network::parse_host(host).context("--allow"))
        .collect()
}

pub(super) fn create_ca(installation: &Installation, hosts: &[String]) -> anyhow::Result<()> {
    let dir = installation.config_path(CA_DIRECTORY);
    // Renamed when complete, so that an interruption leaves no partial CA.
    let staged = dir.with_extension("new");
    let _ = std::fs::remove_dir_all(&staged);
    std::fs::DirBuilder::new().mode(0o700).create(&staged)?;
    Authority::init_constrained(&staged, "port", hosts)?;
    Ok(std::fs::rename(&staged, &dir)?)
}

/// Creates the CA, or extends its name constraints. Issues the certificates that are missing
/// or due for renewal.
pub(super) fn install(
    installation: &Installation,
    settings: &Settings,
    allow: &[String],
    rejoins: bool,
) -> anyhow::Result<()> {
    if settings.plain {
        return copy_web_certificate(installation, settings);
    }
    let mut hosts = allowed_hosts(allow)?;
    hosts.extend(settings.certificate.is_none().then(|| settings.address.clone()));
    if !installation.config_path(CA_DIRECTORY).exists() && !settings.provisioned {
        hosts.push(settings.listen.ip().to_string());
        create_ca(installation, &hosts)?;
    }
    let authority = open_ca(installation)?;
    if !hosts.iter().all(|host| authority.permits(host)) {
        authority.permit_hosts(&hosts)?;
        print_stderr(
            "The CA now covers more hosts. Import it into the browsers again, and renew other machines' certificates.",
        );
    }
    // A machine that rejoins gets a certificate for its new node id instead.
    let holders = HOLDERS
        .into_iter()
        .filter(|holder| *holder != NODE_IDENTITY || !rejoins);
    issue_due(installation, settings, &Vec::from_iter(holders)).map(drop)
}

pub(super) fn certified_name(installation: &Installation, holder: CertificateHolder) -> String {
    match holder {
        NODE_IDENTITY => node_name(installation),
        _ => holder.name.to_owned(),
    }
}

/// Replaces the node's certificate with one for node `id`. The data directory must be empty.
pub(super) fn issue_for_new_node(installation: &Installation, settings: &Settings, id: u64) -> anyhow::Result<()> {
    let authority = open_ca(installation)?;
    let hosts = node_hosts(&authority, settings);
    let pem = issue(&authority, &format!("node/{id}"), &hosts, id, "")?;
    installation.write_config(NODE_IDENTITY.file, &pem)
}

fn issue(authority: &Authority, name: &str, hosts: &[String], member: u64, present: &str) -> anyhow::Result<String> {
    let name = name.parse::<Name>().map_err(|error| anyhow!("{error}"))?;
    Ok(authority.issue_to_member(&name, hosts, LIFETIME, member, present)?.pem)
}

/// Hands the CA's lists to this machine's node. It keeps lines that were copied from another member by hand.
pub(super) fn write_lists(installation: &Installation, lists: &Lists) -> anyhow::Result<()> {
    let present = std::fs::read_to_string(installation.config_path(ISSUED_FILE)).unwrap_or_default();
    let issued = BTreeSet::from_iter(present.lines().chain(lists.issued.iter().map(String::as_str)));
    let issued = issued.into_iter().flat_map(|line| [line, "\n"]);
    installation.write_config(ISSUED_FILE, String::from_iter(issued))?;
    installation.write_config(CRL_FILE, &lists.crl)
}

fn node_hosts(authority: &Authority, settings: &Settings) -> Vec<String> {
    let mut hosts = vec![settings.address.clone(), settings.listen.ip().to_string()];
    hosts.dedup();
    hosts.retain(|host| authority.permits(host));
    hosts
}

/// Renews those certificates of `holders` that are due, and returns their holders.
pub(super) fn issue_due(
    installation: &Installation,
    settings: &Settings,
    holders: &[CertificateHolder],
) -> anyhow::Result<Vec<CertificateHolder>> {
    issue_due_at(installation, settings, holders, SystemTime::now())
}

fn issue_due_at(
    installation: &Installation,
    settings: &Settings,
    holders: &[CertificateHolder],
    now: SystemTime,
) -> anyhow::Result<Vec<CertificateHolder>> {
    let authority = open_ca(installation)?;
    let _lock = installation.lock_ca()?;
    write_lists(installation, &authority.lists()?)?;
    let (member, mut renewed) = (node_id(installation).0, Vec::new());
    for &holder in holders {
        if holder == DOCUMENTS_IDENTITY && settings.document_folder.is_none() {
            continue;
        }
        let hosts = match holder {
            NODE_IDENTITY => node_hosts(&authority, settings),
            _ => Vec::new(),
        };
        let mut pem = std::fs::read_to_string(installation.config_path(holder.file)).unwrap_or_default();
        if !pem.ends_with(authority.certificate())
            || !authority.is_held_by(&pem, member)?
            || !is_current(installation, holder, holder.file, &hosts, now)
        {
            ensure!(
                holder != NODE_IDENTITY
                    || settings.peers.is_empty()
                    || !is_revoked(&authority, &node_name(installation))?,
                "{} was revoked, so it gets no certificate; delete its data directory, and join again with a token from \
                 `portcullis setup --invite`",
                node_name(installation)
            );
            pem = issue(&authority, &certified_name(installation, holder), &hosts, member, &pem)?;
            write_lists(installation, &authority.lists()?)?;
            renewed.push(holder);
        }
        installation.write_config(holder.file, &pem)?;
    }
    copy_web_certificate(installation, settings)?;
    Ok(renewed)
}

fn is_revoked(authority: &Authority, name: &str) -> anyhow::Result<bool> {
    let latest = authority.records()?.into_iter().rfind(|record| record.name == name);
    Ok(latest.is_some_and(|record| record.revoked))
}

/// Returns whether `file` has a valid certificate for `holder` and `hosts` that is not due for renewal.
pub(super) fn is_current(
    installation: &Installation,
    holder: CertificateHolder,
    file: &str,
    hosts: &[String],
    now: SystemTime,
) -> bool {
    let file = installation.config_path(file);
    let files = IdentityFiles {
        revoked: Some(installation.config_path(CRL_FILE)),
        ..IdentityFiles::from_bundle(&file)
    };
    let name = certified_name(installation, holder);
    Identity::read(files, Vec::new())
        .is_ok_and(|identity| !identity.is_invalid() && identity.name().to_string() == name)
        && WebCertificate::read(&file, &file).is_ok_and(|leaf| {
            let validity = leaf.validity();
            validity.starts <= now && now + RENEW_BEFORE < validity.ends && hosts.iter().all(|host| leaf.covers(host))
        })
}

/// Copies the user-supplied web certificate into the configuration directory, because the service user may be unable to
/// read the original files. Keeps the previous copy if the files are missing or invalid.
pub(super) fn copy_web_certificate(installation: &Installation, settings: &Settings) -> anyhow::Result<()> {
    let Some((certificate, key)) = settings.certificate.as_ref().filter(|(_, key)| key.exists()) else {
        return Ok(());
    };
    let problem = match WebCertificate::read(certificate, key) {
        Ok(web) if web.covers(&settings.address) => return installation.write_config(WEB_CERTIFICATE, web.to_pem()),
        Ok(_) => format!("{} is not valid for {}", certificate.display(), settings.address),
        Err(error) => error.to_string(),
    };
    print_stderr(format!("Browsers still get the previous certificate: {problem}"));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_are_reissued_when_they_are_old_revoked_or_for_another_address() {
        let dir = tempfile::tempdir().unwrap();
        let installation = &Installation::in_directory(dir.path());
        std::fs::create_dir(&installation.config_dir).unwrap();
        let settings = "address = '10.0.0.1'\nlisten = '10.0.0.1:7401'\ntime_zone = ''\nterminal = ''\nscanner_folder = ''\n\
                        document_folder = ''\n\
                        backup_to = ''\nadmin = ''\npending_roles = []\npeers = []\nprogram = ''\nprovisioned = false";
        let mut settings: Settings = toml::from_str(settings).unwrap();
        install(installation, &settings, &[], false).unwrap();
        let due = |settings: &Settings, days: u64| {
            let now = SystemTime::now() + Duration::from_secs(days * 24 * 3600);
            issue_due_at(installation, settings, &HOLDERS, now).unwrap()
        };
        assert!(due(&settings, 59).is_empty());
        assert_eq!(due(&settings, 61), HOLDERS);
        assert_eq!(due(&settings, 400), HOLDERS);

        open_ca(installation)
            .unwrap()
            .revoke(&WORKER_IDENTITY.name.parse().unwrap())
            .unwrap();
        assert_eq!(due(&settings, 0), [WORKER_IDENTITY]);
        settings.address = "192.168.1.9".to_owned();
        assert_eq!(due(&settings, 0), [NODE_IDENTITY]);

        issue_for_new_node(installation, &settings, 4).unwrap();
        assert_eq!(due(&settings, 0), HOLDERS[1..], "they now belong to node 4");
        assert_eq!(due(&settings, 61), HOLDERS);
        assert_eq!(node_name(installation), "node/4");

        settings.address = "scan.customs.example".to_owned();
        install(installation, &settings, &[], false).unwrap();
        assert!(is_current(
            installation,
            NODE_IDENTITY,
            NODE_IDENTITY.file,
            std::slice::from_ref(&settings.address),
            SystemTime::now()
        ));

        // The only member may change its key by revoking it. In a cluster, a revocation ends the membership.
        let revoke_node = || open_ca(installation).unwrap().revoke(&"node/4".parse().unwrap());
        revoke_node().unwrap();
        assert_eq!(due(&settings, 0), [NODE_IDENTITY]);
        revoke_node().unwrap();
        settings.peers.push("10.0.0.2:7401".to_owned());
        let refusal = issue_due(installation, &settings, &HOLDERS).unwrap_err();
        assert!(refusal.to_string().contains("node/4 was revoked"), "{refusal}");
    }
}
