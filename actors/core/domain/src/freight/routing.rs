//! A container's routing: direction, vessel calls, ports and bills of lading.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::id::{Digest, InvalidId, Timestamp};
use crate::base::text::Text;
pub use crate::freight::references::{REFERENCES_MAX, references_in};

/// Maximum number of bills of lading per container. A consolidated container has one house bill per consignment.
pub const BILLS_MAX: usize = 1000;
/// How long cargo that names only a bill waits for a container of that bill.
pub const BILL_WAIT_DAYS: u64 = 60;
/// Maximum length of a bill number, vessel name, voyage number or port code, in bytes.
pub const NAME_MAX: usize = 128;
/// Marks a reference as a consolidated bill. [`search_key`] strips this character, so no reference from a sender or
/// from an earlier Portcullis release can start with it.
const CONSOLIDATED_PREFIX: char = '*';
/// Two port calls of a vessel that cannot be compared by voyage number are distinct if their arrivals are more than 14
/// days apart.
const SAME_CALL_WINDOW_MS: u64 = 14 * 24 * 3600 * 1000;

/// Where a container's cargo goes, as seen from this port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Direction {
    /// Arrives by sea and leaves by land.
    Import,
    /// Arrives by land and leaves by sea.
    Export,
    /// Arrives and leaves by sea.
    Transhipment,
    /// Not discharged at this port.
    RemainingOnBoard,
}

canonical!(enum Direction { 1 => Import, 2 => Export, 3 => Transhipment, 4 => RemainingOnBoard });

impl Direction {
    /// Every direction.
    pub const ALL: [Self; 4] = [Self::Import, Self::Export, Self::Transhipment, Self::RemainingOnBoard];

    /// Returns the name used in the API and in rules.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl FromStr for Direction {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        match search_key(text).as_str() {
            "IMPORT" => Ok(Self::Import),
            "EXPORT" => Ok(Self::Export),
            "TRANSHIPMENT" | "TRANSSHIPMENT" => Ok(Self::Transhipment),
            "REMAININGONBOARD" | "ROB" | "FROB" => Ok(Self::RemainingOnBoard),
            _ => {
                let reason = "expected import, export, transhipment or remaining_on_board";
                Err(InvalidId::new("direction", text, reason))
            }
        }
    }
}

/// How a container reached a terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArrivalMode {
    /// From a vessel.
    Discharge,
    /// By road or rail.
    GateIn,
}

canonical!(enum ArrivalMode { 1 => Discharge, 2 => GateIn });

impl ArrivalMode {
    /// Returns the name used in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Discharge => "discharge",
            Self::GateIn => "gate_in",
        }
    }
}

/// Normalises a name or number for comparison by removing ASCII spaces and punctuation and converting to upper case.
pub fn search_key(text: &str) -> String {
    let kept = text.chars().filter(|c| !c.is_ascii() || c.is_ascii_alphanumeric());
    kept.map(|c| c.to_ascii_uppercase()).collect()
}

/// One call of a vessel at this port. Text fields are empty if unknown.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VesselCall {
    /// The IMO number, or else the call sign.
    pub vessel_id: Text,
    /// The vessel's name.
    pub vessel_name: Text,
    /// The voyage number.
    pub voyage: Text,
    /// The expected or actual arrival.
    pub arrives_at: Option<Timestamp>,
    /// The expected or actual departure.
    pub departs_at: Option<Timestamp>,
}

canonical!(struct VesselCall { vessel_id, vessel_name, voyage, arrives_at, departs_at });

impl VesselCall {
    /// Returns the voyage number normalised for comparison: `042-w` becomes `42W`.
    pub fn voyage_key(&self) -> String {
        search_key(&self.voyage).trim_start_matches('0').to_owned()
    }

    /// Returns whether both calls refer to the same vessel, or `None` if they have no comparable name or id.
    pub fn same_vessel(&self, other: &Self) -> Option<bool> {
        let [left, right] = [self, other].map(|call| search_key(&call.vessel_id).trim_start_matches("IMO").to_owned());
        let is_imo = |id: &str| id.bytes().all(|byte| byte.is_ascii_digit());
        if !left.is_empty() && !right.is_empty() && is_imo(&left) == is_imo(&right) {
            return Some(left == right);
        }
        // Match substrings, because name fields are short and some senders add an `MV` prefix.
        let [left, right] = [self, other].map(|call| search_key(&call.vessel_name));
        (!left.is_empty() && !right.is_empty()).then(|| left.contains(&right) || right.contains(&left))
    }

    /// Returns whether `self` and `other` could be the same call. A field is compared only if both have a value for it.
    pub fn is_compatible_with(&self, other: &Self) -> bool {
        let voyages = [self, other].map(Self::voyage_key);
        let same_voyage = match &voyages {
            [left, right] if !left.is_empty() && !right.is_empty() => left == right,
            _ => (self.arrives_at.zip(other.arrives_at))
                .is_none_or(|(left, right)| left.0.abs_diff(right.0) <= SAME_CALL_WINDOW_MS),
        };
        same_voyage && self.same_vessel(other) != Some(false)
    }

    /// Takes from `other` each value that this call lacks.
    pub fn fill_gaps(&mut self, other: &Self) {
        fill_if_empty(&mut self.vessel_id, &other.vessel_id);
        fill_if_empty(&mut self.vessel_name, &other.vessel_name);
        fill_if_empty(&mut self.voyage, &other.voyage);
        self.arrives_at = self.arrives_at.or(other.arrives_at);
        self.departs_at = self.departs_at.or(other.departs_at);
    }

    fn names(&self) -> [&Text; 3] {
        [&self.vessel_id, &self.vessel_name, &self.voyage]
    }
}

/// Formats the vessel's name (or its id if it has no name) and the voyage.
impl fmt::Display for VesselCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let vessel = [&self.vessel_name, &self.vessel_id]
            .into_iter()
            .find(|text| !text.is_empty());
        let parts = vessel.into_iter().chain([&self.voyage]).filter(|text| !text.is_empty());
        f.write_str(&Vec::from_iter(parts.map(Text::as_str)).join(" "))
    }
}

/// The number of a bill of lading, as its [`search_key`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BillNo(Text);

impl BillNo {
    /// Parses a bill number, dropping spaces and punctuation.
    ///
    /// # Errors
    /// Fails if the result is empty or exceeds [`NAME_MAX`] bytes.
    pub fn new(text: &str) -> Result<Self, InvalidId> {
        let key = search_key(text);
        match (1..=NAME_MAX).contains(&key.len()) {
            true => Ok(Self(key.into())),
            false => {
                let reason = format!("expected 1 to {NAME_MAX} letters and digits");
                Err(InvalidId::new("bill of lading", text, reason))
            }
        }
    }

    /// Returns the normalised number.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the number without its four-letter carrier code, if it appears to start with one.
    pub fn without_carrier_code(&self) -> Option<Self> {
        let (code, rest) = self.0.split_at_checked(4)?;
        let is_code = code.bytes().all(|byte| byte.is_ascii_alphabetic());
        (is_code && rest.len() >= 6 && rest.bytes().any(|byte| byte.is_ascii_digit())).then(|| Self(rest.into()))
    }

    /// Returns the number with and without its carrier code, because both forms are in use.
    pub fn spellings(&self) -> impl Iterator<Item = Self> + use<> {
        std::iter::once(self.clone()).chain(self.without_carrier_code())
    }

    /// Returns whether the numbers are equal, allowing either to omit the carrier code.
    pub fn is_compatible_with(&self, other: &Self) -> bool {
        self == other
            || self.without_carrier_code().as_ref() == Some(other)
            || other.without_carrier_code().as_ref() == Some(self)
    }
}

impl fmt::Display for BillNo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for BillNo {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        Self::new(text)
    }
}

impl Canonical for BillNo {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let text = from.take_str()?;
        let number = Self::new(text).ok().filter(|number| number.as_str() == text);
        number.ok_or_else(|| CodecError::Invalid {
            what: "bill of lading",
            why: "it is not in capitals and digits".to_owned(),
        })
    }
}

/// A bill of lading.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bill {
    /// The bill number.
    pub number: BillNo,
    /// True for a forwarder's house bill, false for the carrier's master bill.
    pub house: bool,
}

canonical!(struct Bill { number, house });

/// A container's route through the port, according to a document. Requires cluster version 4.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Routing {
    /// The direction, if it is known.
    pub direction: Option<Direction>,
    /// The vessel call on which the container arrives.
    pub inbound: Option<VesselCall>,
    /// The vessel call on which the container leaves.
    pub outbound: Option<VesselCall>,
    /// The UN/LOCODE of the port of loading; empty if unknown.
    pub loading_port: Text,
    /// The UN/LOCODE of the port of discharge; empty if unknown.
    pub discharge_port: Text,
    /// The bills of lading.
    pub bills: Vec<Bill>,
    /// How the container arrived, if the document reports an arrival.
    pub arrived: Option<ArrivalMode>,
    /// Whether the container is declared full, even if no goods or mass are given.
    pub full: bool,
    /// Fields that require cluster version 5.
    pub details: Details,
}

/// Routing data that is specific to one document. Merged routings omit it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Details {
    /// The document's [references](references_in), sorted and deduplicated. They are written to the log, so personal
    /// fields are excluded. Includes the markers added by [`Routing::await_house_bills`].
    pub references: Vec<Text>,
    /// Every IMO number, call sign and vessel name in the document, as written.
    pub vessels: Vec<Text>,
    /// For each goods item, the bill of its consignment: the house bill if it has one. Empty unless there are several
    /// bills.
    pub goods_bills: Vec<Option<BillNo>>,
    /// The time of the reported container move.
    pub moved_at: Option<Timestamp>,
    /// The masses that the document states only for several containers together. Requires cluster version 7.
    pub shared_masses: Vec<SharedMass>,
    /// Set if the document names a bill instead of a container. Requires cluster version 7.
    pub link: Option<Box<BillLink>>,
    /// The sequence numbers of the goods items that may be in another container instead. A visit's merged manifest has them
    /// too. Requires cluster version 7.
    pub possible_goods: Vec<u32>,
}

/// The gross mass of goods that are spread over several containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharedMass {
    /// The bill of the goods, or `None` for all goods of the document.
    pub bill: Option<BillNo>,
    /// The total, in grams.
    pub mass_g: u64,
}

canonical!(struct SharedMass { bill, mass_g });

/// How a document without container numbers reaches its containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BillLink {
    /// The bill whose containers could hold the goods.
    pub bill: BillNo,
    /// Whether the sender may only change containers at the terminal that the document was submitted for.
    pub terminal_only: bool,
    /// The record that lists the names in the original document. It must be kept as long as the original.
    pub names: Option<Digest>,
}

canonical!(struct BillLink { bill, terminal_only, names });

/// Tags of the optional fields before `moved_at`, whose encoding starts with 0 or 1.
const SHARED_MASSES_TAG: u8 = 2;
const LINK_TAG: u8 = 3;
const POSSIBLE_GOODS_TAG: u8 = 4;

impl Canonical for Details {
    fn put(&self, out: &mut Vec<u8>) {
        self.references.put(out);
        self.vessels.put(out);
        self.goods_bills.put(out);
        put_tagged(SHARED_MASSES_TAG, &self.shared_masses, out);
        put_tagged(LINK_TAG, &self.link, out);
        put_tagged(POSSIBLE_GOODS_TAG, &self.possible_goods, out);
        self.moved_at.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            references: Canonical::take(from)?,
            vessels: Canonical::take(from)?,
            goods_bills: Canonical::take(from)?,
            shared_masses: take_tagged(SHARED_MASSES_TAG, "shared masses", from)?,
            link: take_tagged(LINK_TAG, "link", from)?,
            possible_goods: take_tagged(POSSIBLE_GOODS_TAG, "possible goods", from)?,
            moved_at: Canonical::take(from)?,
        })
    }
}

/// Tag of the optional details, which are encoded before `full`. `full` is encoded as 0 or 1, so it cannot be mistaken
/// for this tag. A routing without details omits the tag, and so has the same encoding as in cluster version 4.
const DETAILS_TAG: u8 = 2;

impl Canonical for Routing {
    fn put(&self, out: &mut Vec<u8>) {
        self.direction.put(out);
        self.inbound.put(out);
        self.outbound.put(out);
        self.loading_port.put(out);
        self.discharge_port.put(out);
        self.bills.put(out);
        self.arrived.put(out);
        put_tagged(DETAILS_TAG, &self.details, out);
        self.full.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            direction: Canonical::take(from)?,
            inbound: Canonical::take(from)?,
            outbound: Canonical::take(from)?,
            loading_port: Canonical::take(from)?,
            discharge_port: Canonical::take(from)?,
            bills: Canonical::take(from)?,
            arrived: Canonical::take(from)?,
            details: take_tagged(DETAILS_TAG, "details", from)?,
            full: Canonical::take(from)?,
        })
    }
}

impl Routing {
    /// Returns whether no field is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the inbound call, falling back to the outbound call.
    pub fn call(&self) -> Option<&VesselCall> {
        self.inbound.as_ref().or(self.outbound.as_ref())
    }

    /// Returns whether the routing lists this bill.
    pub fn has_bill(&self, number: &BillNo) -> bool {
        self.bills.iter().any(|bill| bill.number == *number)
    }

    /// Marks a bill as consolidated, so that its container waits for the house bills. Requires cluster version 6.
    pub fn await_house_bills(&mut self, master: &BillNo) {
        let marker = Text::from(format!("{CONSOLIDATED_PREFIX}{master}"));
        if let Err(at) = self.details.references.binary_search(&marker) {
            self.details.references.insert(at, marker);
        }
    }

    /// Returns the bills marked by [`Self::await_house_bills`].
    pub fn consolidated_bills(&self) -> impl Iterator<Item = BillNo> {
        let references = self.details.references.iter();
        references.filter_map(|key| BillNo::new(key.strip_prefix(CONSOLIDATED_PREFIX)?).ok())
    }

    /// Whether both routings name a common bill of lading.
    pub fn shares_bill(&self, other: &Self) -> bool {
        other.bills.iter().any(|bill| self.has_bill(&bill.number))
    }

    /// Returns whether the inbound or outbound calls match, or `None` if the routings have no calls in the same
    /// direction.
    pub fn same_call(&self, other: &Self) -> Option<bool> {
        let legs = [(&self.inbound, &other.inbound), (&self.outbound, &other.outbound)];
        legs.into_iter()
            .filter_map(|(one, other)| Some(one.as_ref()?.is_compatible_with(other.as_ref()?)))
            .max()
    }

    /// Validates the size limits.
    ///
    /// # Errors
    /// Fails if there are too many bills, references or vessels, or a name is too long. The error identifies the first
    /// such field.
    pub fn check(&self) -> Result<(), InvalidId> {
        if self.bills.len().max(self.details.shared_masses.len()) > BILLS_MAX {
            let reason = format!("more than {BILLS_MAX} bills of lading");
            return Err(InvalidId::new("routing", "bills", reason));
        }
        let Details {
            references, vessels, ..
        } = &self.details;
        if references.len().max(vessels.len()) > REFERENCES_MAX {
            let reason = format!("more than {REFERENCES_MAX} references or vessels");
            return Err(InvalidId::new("routing", "references", reason));
        }
        let calls = self.inbound.iter().chain(&self.outbound).flat_map(VesselCall::names);
        let mut names = calls
            .chain([&self.loading_port, &self.discharge_port])
            .chain(references)
            .chain(vessels);
        names.find(|name| name.len() > NAME_MAX).map_or(Ok(()), |name| {
            let reason = format!("a vessel, voyage or port is longer than {NAME_MAX} bytes");
            Err(InvalidId::new("routing", name, reason))
        })
    }

    /// Fills missing fields from `other` and merges the bills.
    pub fn fill_gaps(&mut self, other: &Self) {
        self.direction = self.direction.or(other.direction);
        for (call, other) in [
            (&mut self.inbound, &other.inbound),
            (&mut self.outbound, &other.outbound),
        ] {
            match (call, other) {
                (Some(call), Some(other)) if call.is_compatible_with(other) => call.fill_gaps(other),
                (call @ None, other) => call.clone_from(other),
                _ => {}
            }
        }
        fill_if_empty(&mut self.loading_port, &other.loading_port);
        fill_if_empty(&mut self.discharge_port, &other.discharge_port);
        self.bills.extend(other.bills.iter().cloned());
        self.bills.sort_unstable();
        self.bills.dedup_by(|one, other| one.number == other.number);
        self.full |= other.full;
    }

    /// Returns whether the routings are equal, ignoring times and details.
    pub(crate) fn same_route(&self, other: &Self) -> bool {
        let [one, other] = [self, other].map(|routing| {
            let mut routing = routing.clone();
            routing.details = Details::default();
            for call in routing.inbound.iter_mut().chain(&mut routing.outbound) {
                (call.arrives_at, call.departs_at) = (None, None);
            }
            routing
        });
        one == other
    }

    /// Returns whether the routing has only an outbound call.
    pub fn is_outbound(&self) -> bool {
        self.inbound.is_none() && self.outbound.is_some()
    }
}

fn fill_if_empty(text: &mut Text, other: &Text) {
    if text.is_empty() {
        text.clone_from(other);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(id: &str, name: &str, voyage: &str) -> VesselCall {
        VesselCall {
            vessel_id: id.into(),
            vessel_name: name.into(),
            voyage: voyage.into(),
            ..VesselCall::default()
        }
    }

    #[test]
    fn calls_match_by_vessel_and_voyage_regardless_of_spelling() {
        let known = call("9000003", "Nordic Star", "042W");
        for same in [
            call("IMO 9000003", "Renamed", "42-w"),
            call("OXAB2", "MV NORDIC STAR", "042W"),
            call("", "", "042W"),
            call("9000003", "", ""),
        ] {
            assert!(known.is_compatible_with(&same), "{same}");
        }
        for other in [
            call("9000003", "Nordic Star", "043W"),
            call("9000015", "Nordic Star", "042W"),
            call("OXAB2", "Baltic Star", "042W"),
        ] {
            assert!(!known.is_compatible_with(&other), "{other}");
        }
    }

    #[test]
    fn a_bill_number_ignores_case_and_punctuation() {
        assert_eq!(BillNo::new("maeu 123-45/6").unwrap().as_str(), "MAEU123456");
        assert!(BillNo::new(" - ").is_err() && BillNo::new(&"1".repeat(NAME_MAX + 1)).is_err());
    }
}
