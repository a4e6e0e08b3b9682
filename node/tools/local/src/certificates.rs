//! Issues the certificates of a local cluster: for each node, for this process and for the demo users.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use portcullis_client::call::call;
use portcullis_client::channel::endpoint;
use portcullis_client::identity::{Credentials, connect_as};
use portcullis_client::nodes::FailoverClient;
use portcullis_config::{NodeConfig, TlsSection};
use portcullis_domain::access::{Name, Role};
use portcullis_identity::authority::{Authority, replace_secret};
use portcullis_identity::{Identity, IdentityFiles};
use portcullis_proto::v1 as pb;
use portcullis_wire::access::encode_role;
use portcullis_wire::login::encode_secret;
use tokio::time::{Instant, sleep};

/// The identity of this process.
const OWN_NAME: &str = "system/demo";
/// The roles that this process needs to announce containers, send readings, decide cases and activate policies.
const OWN_ROLES: [Role; 5] = [Role::System, Role::Device, Role::Officer, Role::Operator, Role::Analyst];
/// The demo users. Each gets a separate certificate file.
const DEMO_USERS: [(&str, Role); 9] = [
    ("operator", Role::Operator),
    ("officer-1", Role::Officer),
    ("officer-2", Role::SeniorOfficer),
    // Resolves disagreements between the other two officers.
    ("officer-3", Role::Officer),
    ("analyst-1", Role::Analyst),
    ("image-analyst-1", Role::ImageAnalyst),
    ("image-analyst-2", Role::ImageAnalyst),
    ("auditor-1", Role::Auditor),
    ("administrator-1", Role::Administrator),
];
/// Long enough for a demo that is left running.
const LOGIN_LINK_TTL_MINUTES: u32 = 24 * 60;
const CERTIFICATE_LIFETIME: Duration = Duration::from_secs(30 * 24 * 3600);
/// How long to wait for a new cluster to apply role grants.
const GRANT_TIMEOUT: Duration = Duration::from_secs(20);

/// The certificates of one cluster.
#[derive(Debug, Clone)]
pub struct Certificates(PathBuf);

impl Certificates {
    /// Generates a CA and all certificates in `dir`, replacing its contents. Also sets the client identity of this
    /// process.
    pub fn make(dir: &Path, nodes: impl IntoIterator<Item = u64>) -> anyhow::Result<Self> {
        if dir.exists() {
            std::fs::remove_dir_all(dir).with_context(|| format!("removing {}", dir.display()))?;
        }
        let authority = Authority::init(&dir.join("authority"), "demo")?;
        let certificates = Self(dir.to_owned());
        let nodes = nodes.into_iter().map(|node| format!("node/{node}"));
        let people = DEMO_USERS
            .iter()
            .flat_map(|(id, _)| [format!("person/{id}"), link_creator(id)]);
        for name in nodes.chain(people).chain([OWN_NAME.to_owned()]) {
            let name: Name = name.parse()?;
            let issued = authority.issue(
                &name,
                &["127.0.0.1".to_owned(), "localhost".to_owned()],
                CERTIFICATE_LIFETIME,
            )?;
            replace_secret(&certificates.file(&name), &issued.pem)?;
        }
        let own = certificates.file(&OWN_NAME.parse()?);
        portcullis_client::identity::set_credentials(Credentials::read(&own)?);
        Ok(certificates)
    }

    fn file(&self, name: &Name) -> PathBuf {
        self.0.join(format!("{}-{}.pem", name.kind.as_str(), name.id))
    }

    /// Configures a node to use its certificate and to accept this process as an administrator.
    pub fn configure(&self, config: &mut NodeConfig) {
        config.tls = Some(TlsSection {
            certificate: self.0.join(format!("node-{}.pem", config.node.id.0)),
            key: None,
            authorities: None,
            revoked: None,
            web_certificate: None,
            plain_on_loopback: false,
            names: Vec::new(),
        });
        config.administrator = OWN_NAME.parse().ok();
        // Raise the per-client limits, because the whole simulated port, or all benchmark clients, share one identity.
        config.limits.calls_per_second = 1_000_000;
        config.limits.connections_each = 16_384;
    }

    /// Grants all identities their roles, retrying until the cluster accepts grants.
    pub async fn grant_roles(&self, addresses: &[String]) -> anyhow::Result<()> {
        let nodes = FailoverClient::new(addresses.iter().map(String::as_str), Duration::from_secs(3))?;
        let people = DEMO_USERS
            .iter()
            .flat_map(|(id, role)| [(format!("person/{id}"), *role), (link_creator(id), Role::Administrator)]);
        let own = OWN_ROLES.iter().map(|role| (OWN_NAME.to_owned(), *role));
        let deadline = Instant::now() + GRANT_TIMEOUT;
        for (name, role) in own.chain(people) {
            let request = pb::GrantRoleRequest {
                context: Some(context(&format!("grant-{}-{role}", name.replace('/', "-")))),
                grant: Some(pb::Grant {
                    name: name.clone(),
                    role: encode_role(role).into(),
                    terminal: String::new(),
                }),
                reason: "part of the demo".to_owned(),
            };
            while let Err(error) = nodes.call(&request).await {
                if Instant::now() > deadline {
                    return Err(error.status).with_context(|| format!("granting {name} the role {role}"));
                }
                sleep(Duration::from_millis(50)).await;
            }
        }
        Ok(())
    }

    /// Returns the path of the operator's certificate, which allows monitoring the whole cluster.
    pub fn operator_certificate(&self) -> PathBuf {
        self.0.join(format!("person-{}.pem", DEMO_USERS[0].0))
    }

    /// Returns one line per demo user, with a new login link for a local browser and a certificate path for the CLI.
    pub async fn login_instructions(&self, address: &str) -> anyhow::Result<Vec<String>> {
        let mut lines = Vec::new();
        for (id, role) in DEMO_USERS {
            let secret = encode_secret(rand::random());
            let request = pb::CreateLoginLinkRequest {
                context: Some(context(&format!("link-{id}"))),
                name: format!("person/{id}"),
                minutes: LOGIN_LINK_TTL_MINUTES,
                reason: "part of the demo".to_owned(),
                secret: secret.clone(),
            };
            let creator = Identity::read(
                IdentityFiles::from_bundle(self.file(&link_creator(id).parse()?)),
                Vec::new(),
            )?;
            let node = connect_as(&endpoint(address)?, creator).await?;
            // This node may not have applied the creator's grant yet.
            let deadline = Instant::now() + GRANT_TIMEOUT;
            while let Err(status) = call(&node, &request, Duration::from_secs(3)).await {
                if Instant::now() > deadline {
                    return Err(status).with_context(|| format!("creating a login link for {id}"));
                }
                sleep(Duration::from_millis(200)).await;
            }
            let file = self.0.join(format!("person-{id}.pem"));
            // Plain HTTP, because loopback needs no encryption and browsers do not trust the demo CA.
            lines.push(format!(
                "{role}: http://{address}/login?link={secret} or --identity {}",
                file.display()
            ));
        }
        Ok(lines)
    }
}

/// Returns the administrator that creates `person`'s login link. Each person has a different administrator. Otherwise
/// the demo users could not give approvals that need two people, because users whose links have the same creator count
/// as one person.
fn link_creator(person: &str) -> String {
    format!("system/admin-of-{person}")
}

fn context(request_id: &str) -> pb::RequestContext {
    pb::RequestContext {
        source: "demo".to_owned(),
        request_id: request_id.to_owned(),
        principal: "demo".to_owned(),
    }
}
