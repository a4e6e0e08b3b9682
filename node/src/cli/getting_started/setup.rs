//! Arguments of `portcullis setup`, which [`crate::program`] runs.

use std::net::IpAddr;
use std::path::PathBuf;

use portcullis_domain::access::Role;
use portcullis_domain::id::TerminalId;

/// Arguments of `portcullis setup`.
#[derive(Debug, Clone, clap::Args)]
#[command(
    group = clap::ArgGroup::new("shared").multiple(true).args([
        "scanner_folder", "document_folder", "terminal", "time_zone", "office", "scan", "admin", "roles", "backup_to", "allow",
    ]),
    group = clap::ArgGroup::new("machine").multiple(true).args([
        "address", "port", "listen", "certificate", "key", "no_certificate", "foreground",
    ]),
)]
pub struct SetupArgs {
    /// IP address or host name at which browsers reach this machine; by default its address, if it has only one.
    #[arg(long, value_name = "HOST")]
    pub(crate) address: Option<String>,
    /// TCP port of the console and the API; by default 7401.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) port: Option<u16>,
    /// IP address to listen on, if --address does not resolve to a local address, for example behind NAT.
    #[arg(long, value_name = "IP")]
    pub(crate) listen: Option<IpAddr>,
    /// Folder in which the scanner saves its scans; by default /srv/scans.
    #[arg(long, value_name = "DIR")]
    pub(crate) scanner_folder: Option<String>,
    /// Folder from which manifests, declarations and lists are read; by default none.
    #[arg(long, value_name = "DIR|none")]
    pub(crate) document_folder: Option<String>,
    /// Terminal or site where the scanner is installed; by default T1.
    #[arg(long)]
    pub(crate) terminal: Option<TerminalId>,
    /// The port's time zone, such as Europe/Berlin; by default this machine's.
    #[arg(long, value_name = "ZONE")]
    pub(crate) time_zone: Option<String>,
    /// The office's name, which is printed on slips.
    #[arg(long, value_name = "NAME")]
    pub(crate) office: Option<String>,
    /// Whether the office receives manifests or lists that name the goods; by default yes, and containers wait for them.
    #[arg(long, value_name = "yes|no")]
    pub(crate) manifests: Option<String>,
    /// Whether the office scans all containers, or only those on its lists of scan orders; by default all.
    #[arg(long, value_name = "all|listed")]
    pub(crate) scan: Option<String>,
    /// User name of the first administrator; by default admin.
    #[arg(long, value_name = "NAME")]
    pub(crate) admin: Option<String>,
    /// Additional role for the administrator, such as clerk to upload lists and report gate-outs. Repeat or separate
    /// with commas.
    #[arg(long = "role", value_name = "ROLE", value_delimiter = ',')]
    pub(crate) roles: Vec<Role>,
    /// Directory or object store for the backups; by default /var/lib/portcullis-backup.
    #[arg(long, value_name = "DIR|URL")]
    pub(crate) backup_to: Option<String>,
    /// Your own certificate for --address, followed by its intermediates. Browsers then need no additional CA.
    #[arg(long, value_name = "FILE")]
    pub(crate) certificate: Option<PathBuf>,
    /// Private key for --certificate, if it is in a separate file.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub(crate) key: Option<PathBuf>,
    /// Stop using your own certificate.
    #[arg(long, conflicts_with = "certificate")]
    pub(crate) no_certificate: bool,
    /// Additional domain or public IP address for which the CA may issue certificates. Repeatable.
    #[arg(long, value_name = "HOST")]
    pub(crate) allow: Vec<String>,
    /// Store all files in this directory, and run in the foreground. Does not require root.
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Run until Ctrl-C, instead of installing systemd services.
    #[arg(long)]
    pub(crate) foreground: bool,
    /// Return to the cluster as a new node, after this machine has lost its data. Name a node if setup knows of none.
    #[arg(long, value_name = "HOST:PORT", num_args = 0.., value_delimiter = ',')]
    pub(crate) rejoin: Option<Vec<String>>,
    /// Only write a token with which the machine at this IP address joins, and can take over everything.
    #[arg(long, value_name = "IP[:PORT]", conflicts_with_all = ["shared", "machine", "rejoin", "renew"])]
    pub(crate) invite: Option<String>,
    /// The lost node that the invited machine replaces; by default the one with that address, if any.
    #[arg(long, value_name = "ID", requires = "invite")]
    pub(crate) replace: Option<u64>,
    /// Join an installation with a token from `setup --invite`, or as a node alone with one from `pki invite`.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["shared", "port", "listen", "rejoin", "invite", "renew"])]
    pub(crate) join: Option<PathBuf>,
    /// Rebuild a lost office from its backups.
    #[arg(long, value_name = "DIR|URL", conflicts_with_all = ["rejoin", "invite", "join", "renew"])]
    pub(crate) restore: Option<String>,
    /// ID of the backup to restore; by default the newest. Required if the store holds several clusters.
    #[arg(long, value_name = "ID", requires = "restore")]
    pub(crate) backup: Option<String>,
    /// Restore a test copy, even if the office still runs.
    #[arg(long, requires = "restore")]
    pub(crate) rehearsal: bool,
    /// Replace the CA and the recovery key, because a machine was stolen.
    #[arg(long, requires = "restore")]
    pub(crate) new_ca: bool,
    /// File with the recovery key, or - for standard input. A restore needs it, and a member gets the CA with it.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["rejoin", "invite", "renew"])]
    pub(crate) recovery_key: Option<PathBuf>,
    /// Only exchange settings with the other members, and renew the certificates that are due. This also happens automatically.
    #[arg(long, conflicts_with_all = ["shared", "machine", "rejoin"])]
    pub(crate) renew: bool,
}

impl SetupArgs {
    /// Returns whether an option is given that only a machine with the CA can apply.
    pub(crate) fn needs_full_member(&self) -> bool {
        let texts = [
            &self.scanner_folder,
            &self.document_folder,
            &self.time_zone,
            &self.office,
            &self.scan,
            &self.admin,
            &self.backup_to,
        ];
        texts.into_iter().any(Option::is_some)
            || (self.address.is_some() && self.certificate.is_none())
            || self.listen.is_some()
            || self.terminal.is_some()
            || self.rejoin.is_some()
            || !(self.roles.is_empty() && self.allow.is_empty())
    }
}
