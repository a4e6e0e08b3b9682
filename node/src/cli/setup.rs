//! Arguments of `portcullis setup`, which [`crate::program`] runs.

use std::net::IpAddr;
use std::path::PathBuf;

use portcullis_domain::access::Role;
use portcullis_domain::id::TerminalId;

/// Arguments of `portcullis setup`.
#[derive(Debug, Clone, clap::Args)]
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
    /// Only renew the certificates that are due. This also happens automatically.
    #[arg(long, conflicts_with_all = [
        "address", "port", "listen", "scanner_folder", "terminal", "time_zone", "admin", "roles", "backup_to",
        "certificate", "key", "no_certificate", "allow", "foreground", "document_folder", "scan", "office", "rejoin",
    ])]
    pub(crate) renew: bool,
}
