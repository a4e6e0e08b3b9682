//! What is declared about a container: its manifest, and the announcement that brings it.

pub mod packed;

use self::packed::PackedManifest;
use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::finding::{self, Finding};
use crate::base::id::{Digest, InvalidId, TerminalId, Timestamp};
use crate::base::text::Text;
use crate::base::version::Version;
use crate::freight::equipment::EquipmentId;
use crate::freight::routing::Routing;

/// The most goods items one manifest may have.
pub const GOODS_ITEMS_MAX: usize = 999;
/// The most seals one manifest may name.
pub const SEALS_MAX: usize = 100;
/// The most parties one manifest may name.
pub const PARTIES_MAX: usize = 100;
/// The most findings an announcement may bring.
pub const FINDINGS_MAX: usize = 200;
/// The longest text field of a manifest: characters of a goods description, bytes of any other.
pub const TEXT_MAX: usize = 512;

/// The document that a manifest was read from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Document {
    /// SHA-256 of its bytes.
    pub digest: Digest,
    /// Its format, such as `wco-dm/3.6`.
    pub format: Text,
    /// The trader's or customs' reference in it (LRN, MRN), if any.
    pub reference: Option<Text>,
}

canonical!(struct Document { digest, format, reference });

/// One kind of goods in a container.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GoodsItem {
    /// Position in the declaration, from 1.
    pub sequence: u32,
    /// Harmonised System or longer commodity code, digits only, empty if unknown.
    pub commodity_code: Text,
    /// The trader's words.
    pub description: Text,
    /// Gross mass, grams.
    pub gross_mass_g: Option<u64>,
    /// Net mass, grams.
    pub net_mass_g: Option<u64>,
    /// Number of packages.
    pub packages: Option<u32>,
    /// Country of origin, two letters, empty if unknown.
    pub origin: Text,
    /// Invoice amount in hundredths of the currency's unit.
    pub amount: Option<Amount>,
    /// UN number of dangerous goods.
    pub dangerous_goods: Option<u16>,
}

canonical!(struct GoodsItem {
    sequence, commodity_code, description, gross_mass_g, net_mass_g, packages, origin, amount, dangerous_goods
});

/// A sum of money.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Amount {
    /// Hundredths of the currency's unit.
    pub hundredths: i64,
    /// ISO 4217 code.
    pub currency: Text,
}

canonical!(struct Amount { hundredths, currency });

/// What a party does in the declaration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartyRole {
    /// Who imports.
    Importer,
    /// Who exports.
    Exporter,
    /// Who declares.
    Declarant,
    /// Who represents the declarant.
    Agent,
    /// Who carries.
    Carrier,
    /// The shipper.
    Consignor,
    /// The receiver of the goods.
    Consignee,
    /// The party that the carrier notifies of the arrival.
    Notify,
    /// The maker of the goods.
    Manufacturer,
    /// The buyer.
    Buyer,
    /// The seller.
    Seller,
    /// Any other party that a document names.
    Other,
    /// The company that collects the container.
    Haulier,
    /// The person who collects it.
    Driver,
    /// The plate of the vehicle that collects it.
    Vehicle,
}

canonical!(enum PartyRole {
    1 => Importer, 2 => Exporter, 3 => Declarant, 4 => Agent, 5 => Carrier, 6 => Consignor, 7 => Consignee, 8 => Notify,
    9 => Manufacturer, 10 => Buyer, 11 => Seller, 12 => Other, 13 => Haulier, 14 => Driver, 15 => Vehicle
});

impl PartyRole {
    /// The nearest role that programs of this cluster version know.
    #[must_use]
    pub fn in_words_of(self, version: Version) -> Self {
        match self {
            _ if version >= Version::V4 || self <= Self::Carrier => self,
            Self::Consignor => Self::Exporter,
            Self::Consignee => Self::Importer,
            _ => Self::Agent,
        }
    }
}

/// A party as a document states it. It travels and is erased as one value of [`Personal`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PartyDetails<'a> {
    /// The name or number.
    pub name: &'a str,
    /// The address on one line; may be empty.
    pub address: &'a str,
    /// The country's two-letter code; may be empty.
    pub country: &'a str,
}

impl<'a> PartyDetails<'a> {
    /// Separates the parts of a value: the ASCII unit separator.
    const SEPARATOR: char = '\u{1f}';

    /// Splits a value. One without a separator is a name.
    pub fn of(value: &'a str) -> Self {
        let mut parts = value.splitn(3, Self::SEPARATOR);
        let [name, address, country] = std::array::from_fn(|_| parts.next().unwrap_or_default());
        Self { name, address, country }
    }

    /// The value that [`Self::of`] splits: the name alone if there is nothing else.
    pub fn to_value(self) -> String {
        let parts = [self.name, self.address, self.country].map(|part| part.replace(Self::SEPARATOR, " "));
        let value = parts.join(&Self::SEPARATOR.to_string());
        value.trim_end_matches(Self::SEPARATOR).to_owned()
    }
}

/// A name or number that may belong to a person. The decision log holds it sealed only: a salted hash, worthless once
/// value and salt are erased from the side store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Personal {
    /// The value and its salt.
    Open {
        /// Random, from whoever took the announcement in.
        salt: [u8; 16],
        /// The name or number.
        value: String,
    },
    /// SHA-256 of the salt and the value.
    Sealed(Digest),
}

canonical!(enum Personal { 1 => Open { salt, value }, 2 => Sealed(digest) });

impl Personal {
    /// The salted hash.
    pub fn sealed(&self) -> Self {
        match self {
            Self::Open { salt, value } => {
                let mut bytes = salt.to_vec();
                bytes.extend_from_slice(value.as_bytes());
                Self::Sealed(Digest::of(&bytes))
            }
            Self::Sealed(digest) => Self::Sealed(*digest),
        }
    }
}

/// Somebody named in a declaration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Party {
    /// What they do.
    pub role: PartyRole,
    /// Who they are.
    pub identity: Personal,
}

canonical!(struct Party { role, identity });

impl Party {
    /// The same without its value: only the salted hash.
    pub(crate) fn sealed(&self) -> Self {
        Self {
            role: self.role,
            identity: self.identity.sealed(),
        }
    }
}

/// What is declared about one container.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Manifest {
    /// Where it was read from.
    pub document: Option<Document>,
    /// What is said to be inside.
    pub goods: Vec<GoodsItem>,
    /// Declared gross mass of goods and packing together, grams. Taken from the items when the document states none.
    pub gross_mass_g: Option<u64>,
    /// Declared mass of the empty container, grams.
    pub tare_mass_g: Option<u64>,
    /// ISO 6346 size and type, such as `45G1`, empty if unknown.
    pub size_type: Text,
    /// Said to be empty.
    pub empty: bool,
    /// Country of dispatch, two letters, empty if unknown.
    pub dispatch_country: Text,
    /// Seal numbers.
    pub seals: Vec<Text>,
    /// Who is involved.
    pub parties: Vec<Party>,
    /// How the container comes and goes.
    pub routing: Routing,
}

/// Precedes a routing, which stands in front of the other fields. Without one they begin with 0 or 1, as before cluster version 4.
const ROUTED: u8 = 2;

fn take_routing(from: &mut Reader<'_>) -> Result<Routing, CodecError> {
    take_tagged(ROUTED, "routing", from)
}

impl Canonical for Manifest {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(ROUTED, &self.routing, out);
        self.document.put(out);
        self.goods.put(out);
        self.gross_mass_g.put(out);
        self.tare_mass_g.put(out);
        self.size_type.put(out);
        self.empty.put(out);
        self.dispatch_country.put(out);
        self.seals.put(out);
        self.parties.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            routing: take_routing(from)?,
            document: Canonical::take(from)?,
            goods: Canonical::take(from)?,
            gross_mass_g: Canonical::take(from)?,
            tare_mass_g: Canonical::take(from)?,
            size_type: Canonical::take(from)?,
            empty: Canonical::take(from)?,
            dispatch_country: Canonical::take(from)?,
            seals: Canonical::take(from)?,
            parties: Canonical::take(from)?,
        })
    }
}

impl Manifest {
    /// Declared mass of the goods: the stated total, else the sum of the items if every item states one. Grams.
    pub fn declared_mass_g(&self) -> Option<u64> {
        self.gross_mass_g.or_else(|| {
            let sum = self
                .goods
                .iter()
                .map(|item| item.gross_mass_g)
                .try_fold(0_u64, |sum, mass| mass.and_then(|mass| sum.checked_add(mass)))?;
            (!self.goods.is_empty()).then_some(sum)
        })
    }

    /// Refuses what is too large to be a manifest.
    pub fn check(&self) -> Result<(), InvalidId> {
        const WHAT: &str = "manifest";
        self.routing.check()?;
        if self.goods.len() > GOODS_ITEMS_MAX {
            return Err(InvalidId::new(
                WHAT,
                "goods",
                format!("more than {GOODS_ITEMS_MAX} goods items"),
            ));
        }
        if self.seals.len() > SEALS_MAX || self.parties.len() > PARTIES_MAX {
            return Err(InvalidId::new(WHAT, "seals, parties", "more than 100 of a kind"));
        }
        let of_goods = self.goods.iter().flat_map(|item| {
            [
                (&item.commodity_code, item.commodity_code.len()),
                (&item.description, item.description.chars().count()),
                (&item.origin, item.origin.len()),
            ]
        });
        let others = [&self.size_type, &self.dispatch_country].into_iter().chain(&self.seals);
        for (text, length) in of_goods.chain(others.map(|text| (text, text.len()))) {
            if length > TEXT_MAX {
                return Err(InvalidId::new(
                    WHAT,
                    text,
                    format!("a text is longer than {TEXT_MAX} bytes"),
                ));
            }
        }
        Ok(())
    }
}

/// A source tells the port that a container is coming.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Announcement {
    /// Which container.
    pub equipment: EquipmentId,
    /// At which terminal.
    pub terminal: TerminalId,
    /// From when on it can be called up; at once if absent.
    pub ready_at: Option<Timestamp>,
    /// When it must leave (cut-off), if that is known.
    pub due_at: Option<Timestamp>,
    /// 0 is ordinary; higher goes first.
    pub priority: u8,
    /// What is declared.
    pub manifest: PackedManifest,
    /// What was odd about the document.
    pub findings: Vec<Finding>,
}

impl Announcement {
    /// Everything but the parties, in a form that is only good for comparing two announcements.
    pub(crate) fn put_without_parties(&self, out: &mut Vec<u8>) {
        let Self {
            equipment,
            terminal,
            ready_at,
            due_at,
            priority,
            manifest,
            findings,
        } = self;
        equipment.put(out);
        terminal.put(out);
        // A request that is repeated after an upgrade is still the same.
        let findings = finding::in_first_words(findings);
        ready_at.put(out);
        due_at.put(out);
        priority.put(out);
        manifest.put_without_parties(out);
        findings.put(out);
    }
}

canonical!(struct Announcement { equipment, terminal, ready_at, due_at, priority, manifest, findings });
