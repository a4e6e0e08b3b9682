//! What an interchange says: its envelope, its messages, and what each asks for its containers.

use std::fmt;
use std::str::FromStr;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::Finding;
use portcullis_domain::id::{Digest, InvalidId};
use portcullis_domain::manifest::{Manifest, Party, PartyRole};
use portcullis_domain::routing::BillNo;
use portcullis_domain::visit::Collector;

/// A UN/LOCODE, such as `NLRTM`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Locode(String);

/// What the reader has to know about this port.
#[derive(Debug, Clone, Default)]
pub struct ReadOptions {
    /// The codes of this port. A BAPLIE or CUSCAR skips the containers for other ports, and only an arrival here counts.
    /// Empty: every port is taken for this one.
    pub ports: Vec<Locode>,
}

/// An interchange that was read to its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interchange {
    /// SHA-256 of the file.
    pub digest: Digest,
    /// Its header; none for messages without an envelope. Of several interchanges in one file, the first.
    pub envelope: Option<Envelope>,
    /// At least one, in file order.
    pub messages: Vec<Message>,
    /// Every identifier and name in its NAD and CTA segments and among its parties, each once, sorted. They may belong to persons.
    pub names: Vec<String>,
    /// Deviations of the encoding and the envelope.
    pub findings: Vec<Finding>,
}

/// The interchange header, UNB.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Envelope {
    /// Who sent it, by their own account.
    pub sender: Address,
    /// Whom it is for.
    pub recipient: Address,
    /// The interchange control reference; empty if it is missing.
    pub reference: String,
    /// The sender asks for a CONTRL.
    pub acknowledgement_requested: bool,
    /// The test indicator is set.
    pub test: bool,
}

/// A sender or recipient of interchanges.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Address {
    /// The identification.
    pub id: String,
    /// Its code qualifier, such as `ZZZ`; often empty.
    pub qualifier: String,
    /// The routing address (data element 0008 or 0014), which a response returns; often empty.
    pub routing: String,
}

/// The message types that are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageType {
    /// Cargo manifest.
    Cuscar,
    /// Discharge or loading order.
    Coprar,
    /// Stowage plan.
    Baplie,
    /// Gate-in or gate-out report.
    Codeco,
    /// Discharge or loading report.
    Coarri,
    /// Any other type. Such a message is [refused](Message::refusal).
    Other,
}

/// What a message does to the document with its number (code list 1225).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Function {
    /// The first version, or a copy of it.
    Original,
    /// The whole document again: containers that it no longer lists are cancelled. Some systems send first versions so, too.
    Replace,
    /// New data for the listed containers; the others stay.
    Change,
    /// More containers or consignments; all earlier ones stay.
    Add,
    /// The listed containers are taken out; the others stay.
    Delete,
    /// The whole document is cancelled, whether or not the message lists its containers.
    Cancel,
}

/// One message, UNH to UNT.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// Position of its UNH in the file, from 1. UNA does not count.
    pub segment: usize,
    /// The message reference of UNH.
    pub reference: String,
    /// Its type.
    pub message_type: MessageType,
    /// Such as `edifact/cuscar/d95b`; also the `format` in the `document` of its manifests.
    pub format: String,
    /// The sender in the UNB that encloses it; empty without one.
    pub sender: String,
    /// The recipient in that UNB; empty without one.
    pub recipient: String,
    /// The document number of BGM; the message reference if there is none.
    pub document_number: String,
    /// The number of the earlier document that a later message names (RFF+ACW). Without it, `document_number` is meant.
    pub previous_number: Option<String>,
    /// What it does.
    pub function: Function,
    /// When the sender wrote it (DTM+137).
    pub issued: Option<DateTime>,
    /// Vessel and voyage as `CALLSIGN/VOYAGE`, if both are stated. Successive stowage plans share this, not their number.
    pub voyage: Option<String>,
    /// The containers in file order, each once; a CODECO may report one several times.
    pub items: Vec<Item>,
    /// Equipment that is named but is no item.
    pub skipped: Vec<Skipped>,
    /// Deviations that concern no single container. Unread text among them concerns all.
    pub findings: Vec<Finding>,
    /// Those that concern all its containers.
    pub asides: Vec<Aside>,
    /// Why it cannot be understood, and what to do. It is then an original without items, and its containers are skipped as invalid.
    pub refusal: Option<String>,
}

/// What a message says about one container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    /// Position of the segment that names it.
    pub segment: usize,
    /// The container.
    pub equipment: EquipmentId,
    /// What to do.
    pub action: Action,
    /// When the vessel that brings it arrives at this port (DTM+178, or else 132). None for a container that is loaded here.
    pub arrival: Option<DateTime>,
    /// The time of the gate move, discharge or loading that is reported.
    pub moved: Option<DateTime>,
    /// Of a deletion: the own bills of the consignments to take out, house bills where there are any. Empty: the whole container.
    pub bills: Vec<BillNo>,
    /// Deviations that concern this container. Those of its number (`EquipmentId::findings`) are not among them.
    pub findings: Vec<Finding>,
    /// Those that concern this container.
    pub asides: Vec<Aside>,
}

/// Routine text that is left out of the manifests, and that the caller should check against its watch lists.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Aside {
    /// The role of a party, such as the carrier in a plan. None for other text, such as a handling instruction.
    pub role: Option<PartyRole>,
    /// In the form of a party's value.
    pub value: String,
}

/// What to do about a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// CUSCAR: announce it with goods and parties.
    Declare(Manifest),
    /// COPRAR, BAPLIE: announce it with size, mass, seals and dangerous goods. This must never overwrite a manifest.
    Plan(Manifest),
    /// CODECO: it entered the terminal.
    GateIn(GateMove),
    /// CODECO: it left the terminal.
    GateOut(GateMove),
    /// The function is [`Function::Delete`] or [`Function::Cancel`]: retract what the earlier message of this type said.
    Cancel,
    /// COARRI: it was loaded onto the vessel.
    Loaded(GateMove),
    /// COARRI: it was discharged. The manifest is that of a plan.
    Discharged(Manifest),
    /// CODECO: its status has changed, and it has not moved.
    StatusChanged(Manifest),
}

/// A move through a terminal's gate, or onto a vessel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GateMove {
    /// When (DTM+7; in a COARRI also DTM+203).
    pub at: Option<DateTime>,
    /// The container was empty.
    pub empty: bool,
    /// What the report says about the container. The parties of a gate-out are in `collector`.
    pub plan: Option<Box<Manifest>>,
    /// Of a gate-out: who collected it, and the other parties that the report names.
    pub collector: Collector,
}

/// A date and time as a message states it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DateTime {
    /// The sender's wall clock, as milliseconds since 1970-01-01 00:00 on that clock.
    pub local_ms: u64,
    /// Minutes ahead of UTC. Most messages do not say.
    pub offset_minutes: Option<i16>,
}

/// Equipment that yields no item.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Skipped {
    /// Position of the segment that names it.
    pub segment: usize,
    /// Its number as written, up to 35 characters; may be empty.
    pub written: String,
    /// Why.
    pub reason: SkipReason,
}

/// Why equipment yields no item. Only [`SkipReason::Invalid`] is the sender's fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SkipReason {
    /// It stays on board for this port of discharge.
    OtherPort(String),
    /// It is break bulk, a chassis or the like, by this equipment qualifier.
    NotAContainer(String),
    /// Its number or its data cannot be used; the text says why and what to do.
    Invalid(String),
    /// COARRI: it remains on board, is shifted, or is discharged only to be reloaded.
    Restow,
    /// COARRI: it was expected, but was not moved.
    Shortlanded,
    /// Its message or interchange is marked as a test.
    Test,
    /// Its move is reported from this other port.
    Elsewhere(String),
}

impl Locode {
    /// In capitals, without a space.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Locode {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        let code = text.trim().replace(' ', "").to_ascii_uppercase();
        match code.as_bytes() {
            [b'A'..=b'Z', b'A'..=b'Z', place @ ..]
                if place.len() == 3 && place.iter().all(u8::is_ascii_alphanumeric) =>
            {
                Ok(Self(code))
            }
            _ => Err(InvalidId {
                what: "UN/LOCODE",
                value: text.chars().take(40).collect(),
                why: "it is not a country code and three letters or digits, such as NLRTM".to_owned(),
            }),
        }
    }
}

impl MessageType {
    /// As in UNH, such as `CUSCAR`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Cuscar => "CUSCAR",
            Self::Coprar => "COPRAR",
            Self::Baplie => "BAPLIE",
            Self::Codeco => "CODECO",
            Self::Coarri => "COARRI",
            Self::Other => "OTHER",
        }
    }
}

impl Action {
    pub(crate) fn manifest(&self) -> Option<&Manifest> {
        match self {
            Self::Declare(manifest)
            | Self::Plan(manifest)
            | Self::Discharged(manifest)
            | Self::StatusChanged(manifest) => Some(manifest),
            Self::GateIn(moved) | Self::GateOut(moved) | Self::Loaded(moved) => moved.plan.as_deref(),
            Self::Cancel => None,
        }
    }

    pub(crate) fn parties(&self) -> &[Party] {
        match self {
            Self::GateOut(moved) => &moved.collector.parties,
            _ => self.manifest().map_or(&[], |manifest| &manifest.parties),
        }
    }
}

/// Further types that have the groups of CUSCAR, and are read as [`MessageType::Cuscar`].
pub(crate) const FORWARDING_TYPES: [&str; 2] = ["IFCSUM", "IFTMCS"];

impl Message {
    /// Its type as in UNH, which tells IFCSUM and IFTMCS from CUSCAR.
    pub fn type_name(&self) -> &'static str {
        let written = self.format.split('/').nth(1).unwrap_or_default();
        let forwarding = FORWARDING_TYPES
            .into_iter()
            .find(|name| name.eq_ignore_ascii_case(written));
        forwarding.unwrap_or(self.message_type.as_str())
    }

    /// The number of the document that this message creates or acts on; the `reference` in the `document` of its manifests.
    pub fn subject(&self) -> &str {
        self.previous_number.as_deref().unwrap_or(&self.document_number)
    }
}

impl DateTime {
    /// Milliseconds since 1970 in UTC, if the message states its offset.
    pub fn utc_ms(self) -> Option<u64> {
        self.local_ms
            .checked_add_signed(-i64::from(self.offset_minutes?) * 60_000)
    }
}

impl fmt::Display for SkipReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OtherPort(port) => write!(f, "its port of discharge is {port}"),
            Self::NotAContainer(qualifier) => write!(f, "equipment of type {qualifier} is not a container"),
            Self::Invalid(why) => f.write_str(why),
            Self::Restow => f.write_str("it is reported as restowed or remaining on board"),
            Self::Shortlanded => f.write_str("it is reported as shortlanded"),
            Self::Test => {
                f.write_str("the message is a test; to apply it, send it without function 53 and the test indicator")
            }
            Self::Elsewhere(port) => write!(
                f,
                "the report is from {port}; if that is this port, add it to cluster.locodes"
            ),
        }
    }
}
