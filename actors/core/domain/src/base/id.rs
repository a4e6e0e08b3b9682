//! Newtypes for port and cluster identifiers.

use std::fmt;
use std::str::FromStr;

use thiserror::Error;

use crate::base::accents;
use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_text};
use crate::base::text::Text;

/// An error while parsing an identifier.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{value:?} is not a valid {what}: {why}")]
pub struct InvalidId {
    /// The kind of identifier that was expected.
    pub what: &'static str,
    /// The rejected input, truncated.
    pub value: String,
    /// The reason that the input is invalid.
    pub why: String,
}

impl InvalidId {
    pub(crate) fn new(id_kind: &'static str, value: &str, reason: impl Into<String>) -> Self {
        Self {
            what: id_kind,
            value: value.chars().take(40).collect(),
            why: reason.into(),
        }
    }
}

macro_rules! number_id {
    ($(#[$doc:meta])* $name:ident($int:ty), $prefix:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $int);

        canonical!(newtype $name);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($prefix, "{}"), self.0)
            }
        }

        /// Accepts the number with or without its prefix.
        impl FromStr for $name {
            type Err = InvalidId;

            fn from_str(text: &str) -> Result<Self, InvalidId> {
                let digits = text.strip_prefix($prefix).unwrap_or(text);
                digits.parse().map(Self).map_err(|_| {
                    InvalidId::new(stringify!($name), text, concat!("expected a number such as ", $prefix, "7"))
                })
            }
        }
    };
}

number_id! {
    /// A node of the cluster. Never reused.
    NodeId(u64), "node-"
}
number_id! {
    /// A random id for one start of a node's process. Never reused.
    BootId(u64), "boot-"
}
number_id! {
    /// A screening lane.
    LaneId(u32), "lane-"
}
number_id! {
    /// Identifies one visit of a container, from announcement to departure. Equals the number of the command that
    /// announced the container.
    InspectionNo(u64), "insp-"
}
number_id! {
    /// The ledger's sequence number for an applied command. Increases monotonically from 1.
    CommandNo(u64), "c"
}
number_id! {
    /// The version of an actor's placement (its assignment to a node), derived from the number of the command that
    /// placed the actor. Zero means "never placed".
    Epoch(u64), "e"
}
number_id! {
    /// The position of a leaf in the decision log, from 0.
    EntryNo(u64), ""
}
number_id! {
    /// Sequence number of an actor's commands within one epoch, from 1.
    Sequence(u64), ""
}
number_id! {
    /// A sample's number within a pass (one scan attempt), from 1. Sample 0 represents information available before the
    /// pass.
    SampleNo(u32), ""
}
number_id! {
    /// A scan attempt's number within an inspection, from 1. Pass 0 means "before any pass".
    PassNo(u32), ""
}

number_id! {
    /// Identifies a targeting rule by the number of the command that added it.
    RuleNo(u64), "rule-"
}

impl NodeId {
    /// A sentinel for "no node". Node ids start at 1.
    pub const NONE: Self = Self(0);
}

impl Default for CommandNo {
    /// Zero, meaning that no command has been applied.
    fn default() -> Self {
        Self(0)
    }
}

impl Epoch {
    /// Never placed.
    pub const NONE: Self = Self(0);
}

/// Milliseconds since 1970-01-01T00:00:00Z on the port's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Timestamp(pub u64);

canonical!(newtype Timestamp);

impl Timestamp {
    /// The Unix epoch.
    pub const ZERO: Self = Self(0);

    /// Returns the milliseconds elapsed since `earlier`, saturating at 0.
    pub fn millis_since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }

    /// Adds `millis`, saturating on overflow.
    pub fn plus_millis(self, millis: u64) -> Self {
        Self(self.0.saturating_add(millis))
    }
}

/// A cluster's id, generated randomly at bootstrap. Used to reject peers and files from other clusters.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub [u8; 16]);

canonical!(newtype ClusterId);

/// A random id generated when a node's data directory is created. A node id is permanently bound to one incarnation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Incarnation(pub [u8; 16]);

canonical!(newtype Incarnation);

/// A SHA-256 digest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Digest(pub [u8; 32]);

canonical!(newtype Digest);

impl Digest {
    /// Computes the SHA-256 digest of `bytes`.
    pub fn of(bytes: &[u8]) -> Self {
        use sha2::Digest as _;
        Self(sha2::Sha256::digest(bytes).into())
    }
}

macro_rules! hex_id {
    ($name:ident, $len:literal) => {
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self)
            }
        }

        impl FromStr for $name {
            type Err = InvalidId;

            fn from_str(text: &str) -> Result<Self, InvalidId> {
                let invalid_hex = || {
                    InvalidId::new(
                        stringify!($name),
                        text,
                        concat!("expected ", $len, " bytes in hex"),
                    )
                };
                if !text.is_ascii() || text.len() != 2 * $len {
                    return Err(invalid_hex());
                }
                let mut out = [0; $len];
                for (byte, pair) in out.iter_mut().zip(text.as_bytes().chunks_exact(2)) {
                    let pair = std::str::from_utf8(pair).map_err(|_| invalid_hex())?;
                    *byte = u8::from_str_radix(pair, 16).map_err(|_| invalid_hex())?;
                }
                Ok(Self(out))
            }
        }
    };
}
hex_id!(ClusterId, 16);
hex_id!(Incarnation, 16);
hex_id!(Digest, 32);

/// Maximum label length, in bytes.
pub const LABEL_MAX: usize = 64;

macro_rules! label_id {
    ($(#[$doc:meta])* $name:ident) => {
        label_id! { $(#[$doc])* $name, accents: false }
    };
    ($(#[$doc:meta])* $name:ident, accents: $allows_accents:literal) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(Text);

        impl $name {
            /// Validates and wraps a label of 1 to 64 visible ASCII characters, without spaces. A [`Principal`] may
            /// also have accented Latin letters, which count twice.
            pub fn new(text: impl Into<Text>) -> Result<Self, InvalidId> {
                let text = text.into();
                check_label(stringify!($name), &text, $allows_accents)?;
                Ok(Self(text))
            }

            /// Returns the label as a string.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({})"), self.0)
            }
        }

        impl FromStr for $name {
            type Err = InvalidId;

            fn from_str(text: &str) -> Result<Self, InvalidId> {
                Self::new(text)
            }
        }

        impl Canonical for $name {
            fn put(&self, out: &mut Vec<u8>) {
                put_text(&self.0, out);
            }
            fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
                let text = from.take_str()?;
                from.has_accented_name |= !text.is_ascii();
                Self::new(text).map_err(|error| CodecError::Invalid {
                    what: stringify!($name),
                    why: error.why,
                })
            }
        }
    };
}

fn check_label(id_kind: &'static str, text: &str, allows_accents: bool) -> Result<(), InvalidId> {
    if text.is_empty() {
        return Err(InvalidId::new(id_kind, text, "it is empty"));
    }
    if text.len() > LABEL_MAX {
        return Err(InvalidId::new(
            id_kind,
            text,
            format!("it is longer than {LABEL_MAX} characters"),
        ));
    }
    let is_allowed = |c: char| c.is_ascii_graphic() || (allows_accents && accents::ascii_spelling(c).is_some());
    match text.chars().find(|c| !is_allowed(*c)) {
        Some(bad) => Err(InvalidId::new(
            id_kind,
            text,
            format!("character {bad:?} is not visible ASCII"),
        )),
        None => Ok(()),
    }
}

label_id! {
    /// The sender of external commands, such as a terminal system, a customs system or an operator's tool.
    SourceId
}
label_id! {
    /// An idempotency key, chosen by the source and unique among its requests.
    RequestId
}
label_id! {
    /// The officer, operator or system that performs an action. An accented letter needs cluster version 7.
    Principal, accents: true
}
label_id! {
    /// A terminal of the port.
    TerminalId
}
label_id! {
    /// The name of a targeting rule.
    RuleName
}
label_id! {
    /// The name of a watch list.
    ListName
}
label_id! {
    /// The name of a webhook.
    WebhookName
}
label_id! {
    /// The name of the signing key of a witness, an external service that co-signs checkpoints of the decision log.
    WitnessName
}
label_id! {
    /// A detector or lane controller.
    DeviceId
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_print_with_their_prefix_and_parse_with_or_without_it() {
        assert_eq!(LaneId(3).to_string(), "lane-3");
        assert_eq!("lane-3".parse(), Ok(LaneId(3)));
        assert_eq!("3".parse(), Ok(LaneId(3)));
        assert!("lane-x".parse::<LaneId>().is_err());
    }

    #[test]
    fn rejects_invalid_labels() {
        assert!(SourceId::new("tos-1").is_ok());
        for bad in ["", "a b", "a\n", &"x".repeat(65)] {
            assert!(SourceId::new(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn digest_round_trips_through_hex() {
        let digest = Digest::of(b"abc");
        assert_eq!(digest.to_string().parse(), Ok(digest));
        assert!(digest.to_string().starts_with("ba7816bf"));
    }
}
