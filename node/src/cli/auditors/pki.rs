//! `portcullis pki`: manages certificates for ports without their own certificate authority (CA). Works offline.

mod cluster;
mod list;
mod pkcs12;

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::{Subcommand, ValueEnum};
use portcullis_domain::access::{Name, NameKind, Role};
use portcullis_domain::replicas::check_zone;
use portcullis_identity::authority::{Authority, CRL_FILE, replace_secret, write_secret};
use portcullis_identity::read_name_and_expiry;
use serde_json::json;

use self::cluster::ClusterSpec;
use crate::failure::{Exit, Failure};
use crate::installation::{Installation, shared_config_for_ca};
use crate::invitation::{Invitation, parse_listen_address};
use crate::output::{Output, print_stderr};

/// Manage certificates for ports without their own CA.
#[derive(Debug, Clone, Subcommand)]
pub enum PkiCommand {
    /// Create a certificate authority (CA). Do not store its directory on the nodes.
    Init {
        /// Directory for the CA.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Name of the port in all certificates: lowercase letters, digits, hyphens and dots.
        #[arg(long, default_value = "port")]
        name: String,
    },
    /// Issue a certificate, in one file with its private key and the CA certificate.
    #[command(after_help = "\
Examples:
  portcullis pki issue --dir pki node 1 --address 10.0.0.1
  portcullis pki issue --dir pki device l3-radiation
  portcullis pki issue --dir pki system tos-1
  portcullis pki issue --dir pki person ana --role officer
  portcullis pki issue --dir pki person ana --pkcs12")]
    Issue {
        /// Directory of the CA.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Kind of certificate holder.
        kind: Kind,
        /// ID of the node, device, system or person.
        id: String,
        /// IP address or host name of a node, for clients that verify it. Repeatable.
        #[arg(long = "address", value_name = "HOST")]
        addresses: Vec<String>,
        /// Role for the holder; prints the command that grants it.
        #[arg(long)]
        role: Option<Role>,
        /// Validity in days.
        #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=3650))]
        days: u32,
        /// Write PKCS#12, which browsers import, and print its password. Implied by a file name that ends in .p12 or .pfx.
        #[arg(long)]
        pkcs12: bool,
        /// File to write; by default KIND-ID.pem or KIND-ID.p12 in the current directory.
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
    },
    /// Create the certificates of a new cluster: a CA, the nodes and an administrator.
    ///
    /// Existing files are kept, so the command is safe to run again.
    #[command(after_help = "\
Example:
  portcullis pki cluster --dir pki --nodes 10.0.0.1,10.0.0.2,10.0.0.3 --administrator ana --tokens")]
    Cluster {
        /// Directory of the CA.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Addresses or host names of the nodes, in order of node ID. Repeat or separate with commas.
        #[arg(long, value_name = "HOST", value_delimiter = ',', required = true)]
        nodes: Vec<String>,
        /// ID of the first administrator, as named by `access.administrator` in the nodes' configuration.
        #[arg(long, value_name = "ID")]
        administrator: Option<String>,
        /// Validity of the certificates in days.
        #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=3650))]
        days: u32,
        /// Write a token for each node instead of a certificate, for `node setup`. The nodes must be IP addresses.
        #[arg(long, requires = "administrator")]
        tokens: bool,
        /// The zone of each node, in the same order.
        #[arg(long, value_name = "ZONE", value_delimiter = ',', requires = "tokens", value_parser = parse_zone)]
        zones: Vec<String>,
        /// Additional address or host name for every node's certificate, such as that of a load balancer. Repeatable.
        #[arg(long = "address", value_name = "HOST")]
        addresses: Vec<String>,
        /// Directory for the certificates.
        #[arg(long, value_name = "DIR", default_value = ".")]
        to: PathBuf,
    },
    /// Create a token that lets a new machine join the cluster. Keep it secret: it contains the node's private key.
    #[command(after_help = "\
Example:
  portcullis pki invite --dir pki 4 --address 10.0.0.4 --join 10.0.0.1:7401,10.0.0.2:7401")]
    Invite {
        /// Directory of the CA.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// ID of the new node; it must never have been used before.
        node: u64,
        /// IP address that the node listens on; the default port is 7401.
        #[arg(long, value_name = "HOST")]
        address: String,
        /// Additional host name for the certificate, such as that of a load balancer. Repeatable.
        #[arg(long = "name", value_name = "HOST")]
        names: Vec<String>,
        /// Existing nodes to join through. Repeat or separate with commas.
        #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', required = true)]
        join: Vec<String>,
        /// Zone of the new node.
        #[arg(long, value_parser = parse_zone)]
        zone: Option<String>,
        /// Join as a standby at a second site, which receives all data and never votes.
        #[arg(long, requires = "zone")]
        standby: bool,
        /// Validity of the certificate in days.
        #[arg(long, default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=3650))]
        days: u32,
        /// File to write; by default node-NUMBER.token in the current directory.
        #[arg(long, value_name = "FILE")]
        to: Option<PathBuf>,
    },
    /// List the newest certificate that the CA issued for each name, earliest expiry first.
    Ls {
        /// Directory of the CA.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Also list certificates that have since been renewed.
        #[arg(long)]
        all: bool,
    },
    /// Show the subject and expiry date of a certificate.
    Show {
        /// PEM file.
        file: PathBuf,
    },
    /// Renew a certificate in place. Nodes reload it automatically.
    Renew {
        /// Directory of the CA.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Certificate file to renew.
        file: PathBuf,
        /// Validity in days; by default the same as the current certificate.
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..=3650))]
        days: Option<u32>,
    },
    /// Revoke all certificates of a name. Copy the revocation list to every node (`tls.revoked` in its configuration).
    Revoke {
        /// Directory of the CA.
        #[arg(long, value_name = "DIR")]
        dir: PathBuf,
        /// Name, such as system/tos-1.
        name: Name,
    },
}

/// The kind of certificate holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// A node, by its ID.
    Node,
    /// A device of a lane.
    Device,
    /// An external system.
    System,
    /// A person.
    Person,
}

impl Kind {
    fn name_kind(self) -> NameKind {
        match self {
            Self::Node => NameKind::Node,
            Self::Device => NameKind::Device,
            Self::System => NameKind::System,
            Self::Person => NameKind::Person,
        }
    }
}

pub(crate) fn run(output: &mut Output, command: PkiCommand) -> Result<Exit, Failure> {
    let installation = match &command {
        PkiCommand::Issue { dir, .. }
        | PkiCommand::Cluster { dir, .. }
        | PkiCommand::Invite { dir, .. }
        | PkiCommand::Renew { dir, .. }
        | PkiCommand::Revoke { dir, .. } => Installation::of_ca(dir),
        _ => None,
    };
    let Some(installation) = installation.filter(Installation::is_full_member) else {
        return execute(output, command, false);
    };
    let lock = installation.lock_ca();
    let lock = lock.map_err(|error| Failure::new(Exit::Error, format!("{error:#}")).with_field("--dir"))?;
    let exit = execute(output, command, true)?;
    drop(lock);
    if installation.renew_now()["stored"] != true {
        print_stderr("The cluster does not have this change yet; `portcullis setup --renew` tries again.");
    }
    Ok(exit)
}

/// `is_shared` is set for the CA of an installation, whose members exchange its lists.
fn execute(output: &mut Output, command: PkiCommand, is_shared: bool) -> Result<Exit, Failure> {
    match command {
        PkiCommand::Init { dir, name } => {
            Authority::init(&dir, &name)?;
            let next_step = format!("portcullis pki issue --dir {} node 1 --address HOST", dir.display());
            output.print_document(
                || json!({ "dir": dir, "name": name }),
                |_| {
                    format!(
                        "{} now contains the CA for {name}. Do not store it on the nodes.\nNext: {next_step}",
                        dir.display()
                    )
                },
            )?;
        }
        PkiCommand::Issue {
            dir,
            kind,
            id,
            addresses,
            role,
            days,
            pkcs12,
            to,
        } => {
            let name = Name::new(kind.name_kind(), &id).map_err(|error| Failure::usage("ID", error.to_string()))?;
            let grantable = matches!(kind, Kind::System | Kind::Person);
            if role.is_some() && !grantable {
                return Err(Failure::usage("--role", "nodes and devices need no role"));
            }
            let pkcs12 = pkcs12 || to.as_deref().is_some_and(pkcs12::has_extension);
            let extension = if pkcs12 { "p12" } else { "pem" };
            let to = to.unwrap_or_else(|| PathBuf::from(format!("{}-{id}.{extension}", kind.name_kind().as_str())));
            if to.exists() {
                let next_step = format!("portcullis pki renew --dir {} {}", dir.display(), to.display());
                let failure = Failure::new(Exit::Error, format!("{} already exists", to.display()));
                return Err(failure
                    .with_hint(if pkcs12 {
                        "delete it".to_owned()
                    } else {
                        format!("renew it: {next_step}")
                    })
                    .with_hint("or choose another file: --to FILE"));
            }
            if to
                .parent()
                .is_some_and(|folder| !folder.as_os_str().is_empty() && !folder.is_dir())
            {
                return Err(Failure::usage(
                    "--to",
                    format!("the directory for {} does not exist", to.display()),
                ));
            }
            let validity = days_to_duration(days);
            let authority = Authority::open(&dir)?;
            let issued = authority.issue(&name, &addresses, validity)?;
            let next_step = role.map(|role| format!("portcullis access grant {name} {role} --reason REASON"));
            if pkcs12 {
                // Importing this file can make browsers trust its CA, so the CA keeps its name constraints.
                pkcs12::write(output, &name, &to, &issued, next_step.as_deref())?;
            } else {
                write_secret(&to, &authority.pem_for_holder(&name, &issued)?)?;
                print_certificate(output, &name, &to, issued.ends, next_step)?;
            }
        }
        PkiCommand::Cluster {
            dir,
            nodes,
            administrator,
            days,
            tokens: write_tokens,
            zones,
            addresses,
            to,
        } => {
            let administrator = administrator.map(|id| Name::new(NameKind::Person, &id)).transpose();
            let administrator = administrator.map_err(|error| Failure::usage("--administrator", error.to_string()))?;
            let spec = ClusterSpec {
                nodes,
                administrator,
                validity: days_to_duration(days),
                write_tokens,
                zones,
                addresses,
            };
            cluster::create_credentials(output, &dir, &spec, &to)?;
        }
        PkiCommand::Ls { dir, all } => list::list(output, &dir, all)?,
        PkiCommand::Invite {
            dir,
            node,
            address,
            names,
            join,
            zone,
            standby,
            days,
            to,
        } => {
            let name = Name::new(NameKind::Node, &node.to_string());
            let name = name.map_err(|error| Failure::usage("NODE", error.to_string()))?;
            let listen =
                parse_listen_address(&address).map_err(|error| Failure::usage("--address", error.to_string()))?;
            let to = to.unwrap_or_else(|| PathBuf::from(format!("node-{node}.token")));
            let validity = days_to_duration(days);
            let authority = Authority::open(&dir)?;
            let shared_config =
                shared_config_for_ca(&dir).map_err(|error| Failure::new(Exit::Error, format!("{error:#}")))?;
            let issued = authority.issue(&name, &[vec![listen.ip().to_string()], names].concat(), validity)?;
            let invitation = Invitation {
                node,
                listen,
                join,
                certificate: issued.pem,
                revoked: crate::cli::files::read_text(&dir.join(CRL_FILE))?,
                zone,
                administrator: None,
                // Only the first node bootstraps a new cluster.
                first: false,
                standby,
                shared_config,
                full_member: false,
            };
            write_secret(&to, &invitation.encode())?;
            let token = to.display();
            let next_step = match is_shared {
                true => format!("copy it to the new machine and run there: portcullis setup --join {token}"),
                false => format!(
                    "copy it to the new machine and run there: portcullis node setup {token}, or without the package: portcullis node join {token}"
                ),
            };
            print_certificate(output, &name, &to, issued.ends, Some(next_step))?;
        }
        PkiCommand::Show { file } => {
            let (name, expires_at) = read_name_and_expiry(&file)?;
            print_certificate(output, &name, &file, expires_at, None)?;
        }
        PkiCommand::Renew { dir, file, days } => {
            let authority = Authority::open(&dir)?;
            let (name, issued) = authority.renew_file(&file, days.map(days_to_duration))?;
            replace_secret(&file, &authority.pem_for_holder(&name, &issued)?)?;
            print_certificate(output, &name, &file, issued.ends, None)?;
        }
        PkiCommand::Revoke { dir, name } => {
            let (count, revocation_list) = Authority::open(&dir)?.revoke(&name)?;
            output.print_document(
                || json!({ "name": name.to_string(), "certificates": count, "list": revocation_list }),
                |_| {
                    let revocation_list = revocation_list.display();
                    let nodes = if is_shared {
                        "any node that does not run setup"
                    } else {
                        "every node"
                    };
                    let noun = if count == 1 { "certificate" } else { "certificates" };
                    format!("Revoked {count} {noun} of {name}. Copy {revocation_list} to {nodes} (tls.revoked).")
                },
            )?;
        }
    }
    Ok(Exit::Ok)
}

fn days_to_duration(days: u32) -> Duration {
    Duration::from_secs(u64::from(days) * 24 * 3600)
}

fn parse_zone(zone: &str) -> Result<String, String> {
    check_zone(zone).map(|()| zone.to_owned())
}

fn print_certificate(
    output: &mut Output,
    name: &Name,
    file: &Path,
    expires_at: SystemTime,
    next_step: Option<String>,
) -> Result<(), Failure> {
    let expires_at_ms = expires_at.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    output.print_document(
        || json!({ "name": name.to_string(), "file": file, "ends_at_ms": expires_at_ms, "next": next_step }),
        |layout| {
            let mut text = format!(
                "{} identifies {name} until {}.",
                file.display(),
                layout.format_time(expires_at_ms)
            );
            if let Some(next_step) = &next_step {
                text.push_str(&format!("\nNext: {next_step}"));
            }
            text
        },
    )
}
