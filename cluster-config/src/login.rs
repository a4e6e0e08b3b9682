//! How people log in: the port's identity provider, and how long a session lasts.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

const HOURS: u64 = 12;
const IDLE_MINUTES: u64 = 30;

/// How people log in.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginSection {
    /// The port's identity provider; people log in by links alone without one.
    pub provider: Option<ProviderSection>,
    /// A session ends after so long.
    pub longest: Duration,
    /// And earlier if it is not used for so long.
    pub idle: Duration,
    /// Reverse proxies whose forwarded headers count.
    pub trusted_proxies: Vec<IpAddr>,
}

impl Default for LoginSection {
    fn default() -> Self {
        Self {
            provider: None,
            longest: Duration::from_secs(HOURS * 3600),
            idle: Duration::from_secs(IDLE_MINUTES * 60),
            trusted_proxies: Vec::new(),
        }
    }
}

/// An identity provider that speaks OpenID Connect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderSection {
    /// Its URL, under which it describes itself.
    pub issuer: String,
    /// What the cluster is called there.
    pub client: String,
    /// File with the secret of that client.
    pub secret: Option<PathBuf>,
    /// The claim with the user name.
    pub claim: String,
    /// Whom to believe that it is the provider; by default whom this machine believes.
    pub authorities: Option<PathBuf>,
    /// Where logins of other devices begin, if it does not say so itself.
    pub device_endpoint: Option<String>,
    /// A public client for logins of other devices.
    pub device_client: Option<String>,
    /// HTTP proxy through which it is reached.
    pub proxy: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LoginShape {
    #[serde(skip_serializing_if = "Option::is_none")]
    issuer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    client: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    secret: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    claim: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    authorities: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    device_endpoint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    device_client: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    proxy: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    trusted_proxies: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hours: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    idle_minutes: Option<u64>,
}

impl LoginShape {
    pub(crate) fn is_empty(&self) -> bool {
        self.issuer.is_none() && self.hours.is_none() && self.idle_minutes.is_none() && self.trusted_proxies.is_empty()
    }

    /// What it says; else the key that is wrong, and why.
    pub(crate) fn check(self) -> Result<LoginSection, (&'static str, &'static str)> {
        let proxies: Result<Vec<IpAddr>, _> = self.trusted_proxies.iter().map(|text| text.parse()).collect();
        let section = LoginSection {
            trusted_proxies: proxies.map_err(|_| {
                (
                    "login.trusted_proxies",
                    "expected IP addresses without a port, such as [\"127.0.0.1\"]",
                )
            })?,
            provider: None,
            longest: Duration::from_secs(self.hours.unwrap_or(HOURS) * 3600),
            idle: Duration::from_secs(self.idle_minutes.unwrap_or(IDLE_MINUTES) * 60),
        };
        let Some(issuer) = self.issuer else {
            let more = [
                ("login.client", self.client.is_some()),
                ("login.secret", self.secret.is_some()),
                ("login.authorities", self.authorities.is_some()),
                ("login.device_endpoint", self.device_endpoint.is_some()),
                ("login.device_client", self.device_client.is_some()),
                ("login.proxy", self.proxy.is_some()),
            ];
            return match more.into_iter().find(|(_, given)| *given) {
                Some((key, _)) => Err((key, "needs login.issuer: the identity provider's URL")),
                None => Ok(section),
            };
        };
        for (key, url) in [
            ("login.issuer", Some(&issuer)),
            ("login.device_endpoint", self.device_endpoint.as_ref()),
        ] {
            if !url.is_none_or(|url| is_safe(url)) {
                return Err((key, "expected https://HOST/PATH, or http:// on loopback (127.0.0.1)"));
            }
        }
        let client = self.client.ok_or((
            "login.issuer",
            "needs login.client: the cluster's client id at the provider",
        ))?;
        Ok(LoginSection {
            provider: Some(ProviderSection {
                issuer,
                client,
                secret: self.secret.map(PathBuf::from),
                claim: self.claim.unwrap_or_else(|| "preferred_username".to_owned()),
                authorities: self.authorities.map(PathBuf::from),
                device_endpoint: self.device_endpoint,
                device_client: self.device_client,
                proxy: self.proxy,
            }),
            ..section
        })
    }
}

/// Secrets go there, so nobody on the way may read them.
fn is_safe(url: &str) -> bool {
    let local = url.strip_prefix("http://").map(|rest| rest.split(['/', ':']).next());
    (url.starts_with("https://") && url.len() > "https://".len())
        || matches!(local, Some(Some("127.0.0.1" | "localhost")))
}

impl From<&LoginSection> for LoginShape {
    fn from(section: &LoginSection) -> Self {
        let provider = section.provider.as_ref();
        let path = |path: &PathBuf| path.to_string_lossy().into_owned();
        Self {
            issuer: provider.map(|provider| provider.issuer.clone()),
            client: provider.map(|provider| provider.client.clone()),
            secret: provider.and_then(|provider| provider.secret.as_ref()).map(path),
            claim: provider.map(|provider| provider.claim.clone()),
            authorities: provider.and_then(|provider| provider.authorities.as_ref()).map(path),
            device_endpoint: provider.and_then(|provider| provider.device_endpoint.clone()),
            device_client: provider.and_then(|provider| provider.device_client.clone()),
            proxy: provider.and_then(|provider| provider.proxy.clone()),
            trusted_proxies: section.trusted_proxies.iter().map(ToString::to_string).collect(),
            hours: Some(section.longest.as_secs() / 3600),
            idle_minutes: Some(section.idle.as_secs() / 60),
        }
    }
}
