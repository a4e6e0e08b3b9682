//! Authenticated identities and the roles granted to them.

use std::fmt;
use std::str::FromStr;

use crate::base::accents;
use crate::base::codec::canonical;
use crate::base::id::{InvalidId, LABEL_MAX, NodeId, Principal, TerminalId};
use crate::base::version::Version;

/// The kind of an identity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum NameKind {
    /// A cluster node, identified by its number.
    Node,
    /// A lane device, identified by its id.
    Device,
    /// An external system, such as a terminal or customs system.
    System,
    /// A human user.
    Person,
}

canonical!(enum NameKind { 1 => Node, 2 => Device, 3 => System, 4 => Person });

impl NameKind {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Node, Self::Device, Self::System, Self::Person];

    /// Returns the prefix used in names, such as `node` in `node/3`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// An authenticated identity, such as `node/3`, `device/l3-radiation`, `system/tos-1` or `person/ana`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name {
    /// The kind of identity.
    pub kind: NameKind,
    /// The identifier within that kind.
    pub id: Principal,
}

canonical!(struct Name { kind, id });

impl Name {
    /// Creates a name of at most 64 bytes, including the kind. A person's name may have accented Latin letters, and is
    /// normalised to their composed form.
    ///
    /// # Errors
    /// Fails if the name is too long, `id` is not a valid label or contains `/` or `*`, or a node's id is not a
    /// positive number.
    pub fn new(kind: NameKind, id: &str) -> Result<Self, InvalidId> {
        let invalid = |reason: &str| InvalidId::new("name", id, reason);
        let composed = (kind == NameKind::Person && !id.is_ascii()).then(|| accents::compose(id));
        let id = composed.as_deref().unwrap_or(id);
        let max = LABEL_MAX - kind.as_str().len() - 1;
        if !(1..=max).contains(&id.len()) {
            return Err(invalid(&format!(
                "use 1 to {max} characters; an accented letter counts twice"
            )));
        }
        if kind != NameKind::Person && !id.is_ascii() {
            return Err(invalid("use only ASCII characters"));
        }
        if kind == NameKind::Node && !id.parse::<u64>().is_ok_and(|node| node > 0 && node.to_string() == id) {
            return Err(invalid("expected the number of a node"));
        }
        let id = Principal::new(id).ok().filter(|_| !id.contains(['/', '*']));
        let id = id.ok_or_else(|| invalid("use Latin letters, digits and punctuation, without spaces, / or *"))?;
        Ok(Self { kind, id })
    }

    /// Returns the id in lower case and without accents. Logins ignore both.
    pub fn folded_id(&self) -> String {
        accents::fold(self.id.as_str())
    }

    /// Whether the ids are equal apart from case and accents.
    pub fn looks_like(&self, other: &Self) -> bool {
        match self.has_accents() || other.has_accents() {
            true => self.folded_id() == other.folded_id(),
            false => self.id.as_str().eq_ignore_ascii_case(other.id.as_str()),
        }
    }

    /// Whether the id has an accented letter.
    pub fn has_accents(&self) -> bool {
        !self.id.as_str().is_ascii()
    }

    /// Returns the node id if this is a node's name.
    pub fn node(&self) -> Option<NodeId> {
        let number = self.id.as_str().parse().ok()?;
        (self.kind == NameKind::Node).then_some(NodeId(number))
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.as_str(), self.id)
    }
}

impl FromStr for Name {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let parts = text.split_once('/').and_then(|(kind, id)| {
            let kind = NameKind::ALL.into_iter().find(|known| known.as_str() == kind)?;
            Some((kind, id))
        });
        let reason = "expected node/3, device/ID, system/ID or person/ID";
        let (kind, id) = parts.ok_or_else(|| InvalidId::new("name", text, reason))?;
        Self::new(kind, id)
    }
}

macro_rules! roles {
    ($($byte:literal $name:ident $word:literal $doc:literal),* $(,)?) => {
        /// A job function in the port, which determines the holder's permissions.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Role {
            $(#[doc = $doc] $name,)*
        }

        canonical!(enum Role { $($byte => $name),* });

        impl Role {
            /// All roles.
            pub const ALL: &'static [Self] = &[$(Self::$name),*];

            /// Returns the role's name in the API and the CLI.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$name => $word,)* }
            }

            /// Returns a short description of the role.
            pub fn meaning(self) -> &'static str {
                match self { $(Self::$name => $doc,)* }
            }
        }
    };
}

roles! {
    1 Viewer "viewer" "Reads containers, lanes, alarms, policies and the whole decision log, and changes nothing.",
    2 Officer "officer" "Decides cases.",
    3 SeniorOfficer "senior-officer" "Decides cases, and sets how long their readings are retained.",
    4 Operator "operator" "Runs lanes and nodes, and handles alarms.",
    5 System "system" "Announces containers and reports gate moves.",
    6 Device "device" "Acts for any device of a lane, as a lane controller with several attached devices does.",
    7 Auditor "auditor" "Reads the decision log and everything in it.",
    8 Analyst "analyst" "Develops policies and models, and monitors drift.",
    9 Administrator "administrator" "Grants and revokes roles, and bootstraps, upgrades and changes the cluster.",
    10 Monitor "monitor" "Reads metrics and the status of the cluster, and nothing about containers or people.",
    11 Observer "observer" "Reads containers with their findings, lanes, alarms and policies, but not the decision log.",
    12 PrivacyOfficer "privacy-officer" "Exports and erases personal data, and sets retention periods and legal holds.",
    13 FoodSafety "food-safety" "Places and lifts the holds of the food safety authority.",
    14 Police "police" "Places and lifts the holds of the police.",
    15 ImageAnalyst "image-analyst" "Reads the X-ray images that are allocated to them, and gives a verdict.",
    16 Clerk "clerk" "Uploads lists, manifests and scans, and reports gate-outs.",
    17 Worker "worker" "Runs backups and training, and proposes policies. It cannot activate one.",
    18 Guard "guard" "Looks up whether a container may leave, and records its exit. Sees no reasons.",
}

impl Role {
    /// Returns the first cluster version in which the role can be granted.
    pub fn min_version(self) -> Version {
        match self {
            Self::Guard => Version::V7,
            Self::Worker => Version::V6,
            Self::Monitor | Self::Observer | Self::PrivacyOfficer => Version::V3,
            Self::FoodSafety | Self::Police => Version::V4,
            Self::ImageAnalyst => Version::V5,
            Self::Clerk => Version::V6,
            _ => Version::V2,
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Role {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let known = Self::ALL.iter().copied().find(|role| role.as_str() == text);
        known.ok_or_else(|| {
            let names: Vec<_> = Self::ALL.iter().map(|role| role.as_str()).collect();
            InvalidId::new("role", text, format!("expected one of {}", names.join(", ")))
        })
    }
}

/// The assignment of a role to an identity.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Grant {
    /// The grantee.
    pub name: Name,
    /// The granted role.
    pub role: Role,
    /// The terminal that the grant is limited to. `None` covers all terminals, and resources that belong to no
    /// terminal.
    pub terminal: Option<TerminalId>,
}

canonical!(struct Grant { name, role, terminal });

impl Grant {
    /// Returns whether this is a port-wide administrator grant.
    pub fn is_port_wide_admin(&self) -> bool {
        self.role == Role::Administrator && self.terminal.is_none()
    }

    /// Returns whether this grant includes `other`: same name and role, and either the same terminal or all terminals.
    pub fn covers(&self, other: &Self) -> bool {
        let covers_terminal = self.terminal.is_none() || self.terminal == other.terminal;
        (&self.name, self.role) == (&other.name, other.role) && covers_terminal
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {}", self.name, self.role)?;
        match &self.terminal {
            Some(terminal) => write!(f, " at {terminal}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_valid_names_and_rejects_invalid_ones() {
        for text in ["node/3", "device/l3-radiation", "system/tos-1", "person/ana.lopez"] {
            assert_eq!(text.parse::<Name>().unwrap().to_string(), text);
        }
        assert_eq!("node/3".parse::<Name>().unwrap().node(), Some(NodeId(3)));
        assert_eq!("system/3".parse::<Name>().unwrap().node(), None);
        let long = format!("person/{}", "a".repeat(58));
        for invalid in [
            "ana",
            "king/ana",
            "node/x",
            "node/0",
            "node/03",
            "node/+3",
            "person/",
            "person/a b",
            "person/a/b",
            "system/hélène",
            // A Cyrillic letter, a zero-width space, and a mark that its letter cannot take.
            "person/\u{430}na",
            "person/a\u{200b}na",
            "person/x\u{301}",
            &long,
        ] {
            assert!(invalid.parse::<Name>().is_err(), "{invalid:?}");
        }
    }

    #[test]
    fn role_names_round_trip() {
        for role in Role::ALL {
            assert_eq!(role.as_str().parse(), Ok(*role));
        }
        assert!("king".parse::<Role>().is_err());
    }
}
