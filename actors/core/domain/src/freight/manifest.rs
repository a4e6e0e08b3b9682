//! A container's manifest and the announcement that carries it.

pub mod packed;

use self::packed::PackedManifest;
use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::finding::{self, Finding};
use crate::base::id::{Digest, InvalidId, TerminalId, Timestamp};
use crate::base::text::Text;
use crate::base::version::Version;
use crate::freight::equipment::EquipmentId;
use crate::freight::routing::Routing;

/// Maximum number of goods items per manifest.
pub const GOODS_ITEMS_MAX: usize = 999;
/// Maximum number of seals per manifest.
pub const SEALS_MAX: usize = 100;
/// Maximum number of parties per manifest.
pub const PARTIES_MAX: usize = 100;
/// Maximum number of findings per announcement.
pub const FINDINGS_MAX: usize = 200;
/// Maximum length of a manifest's text fields other than goods descriptions, in bytes.
pub const TEXT_MAX: usize = 512;
/// Maximum length of a goods description, in characters. Before cluster version 7, it is [`TEXT_MAX`] characters.
pub const DESCRIPTION_MAX: usize = 4096;

/// The document that a manifest was read from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Document {
    /// SHA-256 of the document.
    pub digest: Digest,
    /// The format, such as `wco-dm/3.6`.
    pub format: Text,
    /// The trader's or customs reference (LRN, MRN), if any.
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
    /// The trader's description of the goods.
    pub description: Text,
    /// Gross mass in grams.
    pub gross_mass_g: Option<u64>,
    /// Net mass in grams.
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

impl GoodsItem {
    /// Returns an item for a further commodity code or UN number of these goods. The whole mass stays with `self`.
    #[must_use]
    pub fn with_further_code(&self, commodity_code: &str, dangerous_goods: Option<u16>) -> Self {
        Self {
            commodity_code: commodity_code.into(),
            dangerous_goods,
            gross_mass_g: self.gross_mass_g.map(|_| 0),
            net_mass_g: self.net_mass_g.map(|_| 0),
            packages: self.packages.map(|_| 0),
            amount: None,
            ..self.clone()
        }
    }
}

/// A sum of money.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Amount {
    /// Hundredths of the currency's unit.
    pub hundredths: i64,
    /// ISO 4217 code.
    pub currency: Text,
}

canonical!(struct Amount { hundredths, currency });

/// A party's role in a declaration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartyRole {
    /// The importer.
    Importer,
    /// The exporter.
    Exporter,
    /// The party that lodges the declaration.
    Declarant,
    /// The declarant's representative.
    Agent,
    /// The carrier.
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
    /// The driver who collects the container.
    Driver,
    /// The licence plate of the collecting vehicle.
    Vehicle,
}

canonical!(enum PartyRole {
    1 => Importer, 2 => Exporter, 3 => Declarant, 4 => Agent, 5 => Carrier, 6 => Consignor, 7 => Consignee, 8 => Notify,
    9 => Manufacturer, 10 => Buyer, 11 => Seller, 12 => Other, 13 => Haulier, 14 => Driver, 15 => Vehicle
});

impl PartyRole {
    /// Returns the closest role that the given cluster version supports.
    #[must_use]
    pub fn for_version(self, version: Version) -> Self {
        match self {
            _ if version >= Version::V4 || self <= Self::Carrier => self,
            Self::Consignor => Self::Exporter,
            Self::Consignee => Self::Importer,
            _ => Self::Agent,
        }
    }
}

/// A party's details from a document. They are transmitted and erased as a single [`Personal`] value.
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

    /// Parses an encoded value. A value without a separator is just a name.
    pub fn parse(value: &'a str) -> Self {
        let mut parts = value.splitn(3, Self::SEPARATOR);
        let [name, address, country] = std::array::from_fn(|_| parts.next().unwrap_or_default());
        Self { name, address, country }
    }

    /// Encodes the details for [`Self::parse`]. Returns just the name if the other fields are empty.
    pub fn to_value(self) -> String {
        let parts = [self.name, self.address, self.country].map(|part| part.replace(Self::SEPARATOR, " "));
        let value = parts.join(&Self::SEPARATOR.to_string());
        value.trim_end_matches(Self::SEPARATOR).to_owned()
    }
}

/// A name or number that may be personal data. The decision log stores only a salted hash, which reveals nothing once
/// the value and salt are erased from the personal data store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Personal {
    /// The value and its salt.
    Open {
        /// Random salt, generated when the announcement is received.
        salt: [u8; 16],
        /// The name or number.
        value: String,
    },
    /// SHA-256 of the salt and the value.
    Sealed(Digest),
}

canonical!(enum Personal { 1 => Open { salt, value }, 2 => Sealed(digest) });

impl Personal {
    /// Returns the sealed form, a salted hash.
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

/// A person or company named in a declaration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Party {
    /// The party's role.
    pub role: PartyRole,
    /// The party's name or number.
    pub identity: Personal,
}

canonical!(struct Party { role, identity });

impl Party {
    /// Returns a copy with the identity replaced by its salted hash.
    pub fn sealed(&self) -> Self {
        Self {
            role: self.role,
            identity: self.identity.sealed(),
        }
    }
}

/// The declared data for one container.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Manifest {
    /// The source document.
    pub document: Option<Document>,
    /// The declared goods.
    pub goods: Vec<GoodsItem>,
    /// Declared gross mass of goods and packing, in grams. Taken from the items if the document has no total.
    pub gross_mass_g: Option<u64>,
    /// Declared mass of the empty container, in grams.
    pub tare_mass_g: Option<u64>,
    /// ISO 6346 size and type, such as `45G1`, empty if unknown. A single character is the code of the length.
    pub size_type: Text,
    /// Whether the container is declared empty.
    pub empty: bool,
    /// Country of dispatch, two letters, empty if unknown.
    pub dispatch_country: Text,
    /// Seal numbers.
    pub seals: Vec<Text>,
    /// The parties involved.
    pub parties: Vec<Party>,
    /// Direction, vessel calls, ports and bills.
    pub routing: Routing,
}

/// Tag of the optional routing, which is encoded before the other fields. Without a routing, the tag is omitted and the
/// encoding is the same as before cluster version 4. It then starts with the `Option` tag of `document`, which is 0 or
/// 1 and so cannot be mistaken for this tag.
const ROUTING_TAG: u8 = 2;

fn take_routing(from: &mut Reader<'_>) -> Result<Routing, CodecError> {
    take_tagged(ROUTING_TAG, "routing", from)
}

impl Canonical for Manifest {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(ROUTING_TAG, &self.routing, out);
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
    /// Returns whether a carrier's document or a list states only the container's length. These are stored from cluster
    /// version 7, whereas a declaration's code has always been stored as written.
    pub(crate) fn has_bare_length(&self) -> bool {
        use crate::freight::document::DocumentKind;
        self.size_type.len() == 1 && DocumentKind::of(self) != DocumentKind::Declaration
    }

    /// Returns the declared mass of the goods in grams: the stated total, or else the sum of the items if every item
    /// has a mass.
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

    /// Validates the routing and the manifest's size limits.
    pub fn check(&self) -> Result<(), InvalidId> {
        const ID_KIND: &str = "manifest";
        self.routing.check()?;
        if self.goods.len() > GOODS_ITEMS_MAX {
            return Err(InvalidId::new(
                ID_KIND,
                "goods",
                format!("more than {GOODS_ITEMS_MAX} goods items"),
            ));
        }
        if self.seals.len() > SEALS_MAX || self.parties.len() > PARTIES_MAX {
            return Err(InvalidId::new(ID_KIND, "seals, parties", "more than 100 of a kind"));
        }
        if self
            .goods
            .iter()
            .any(|item| item.description.chars().count() > DESCRIPTION_MAX)
        {
            let reason = format!("a description is longer than {DESCRIPTION_MAX} characters");
            return Err(InvalidId::new(ID_KIND, "goods", reason));
        }
        let goods_texts = self.goods.iter().flat_map(|item| [&item.commodity_code, &item.origin]);
        let others = [&self.size_type, &self.dispatch_country].into_iter().chain(&self.seals);
        for text in goods_texts.chain(others) {
            if text.len() > TEXT_MAX {
                return Err(InvalidId::new(
                    ID_KIND,
                    text,
                    format!("a text is longer than {TEXT_MAX} bytes"),
                ));
            }
        }
        Ok(())
    }
}

/// A notice from a source system that a container is coming.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Announcement {
    /// The container number.
    pub equipment: EquipmentId,
    /// The terminal that handles the container.
    pub terminal: TerminalId,
    /// The earliest time at which the container can be called to a scanning lane. `None` means immediately.
    pub ready_at: Option<Timestamp>,
    /// The departure cut-off, if known.
    pub due_at: Option<Timestamp>,
    /// Queue priority. 0 is normal, and higher values go first.
    pub priority: u8,
    /// The declared data.
    pub manifest: PackedManifest,
    /// Irregularities found in the document.
    pub findings: Vec<Finding>,
}

impl Announcement {
    /// Encodes everything except the parties. The output is only suitable for comparing announcements.
    pub fn put_without_parties(&self, out: &mut Vec<u8>) {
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
        // Convert the findings to their version 1 form, so that a request retried after an upgrade still matches.
        let findings = finding::downgrade_to_v1(findings);
        ready_at.put(out);
        due_at.put(out);
        priority.put(out);
        manifest.put_without_parties(out);
        findings.put(out);
    }
}

canonical!(struct Announcement { equipment, terminal, ready_at, due_at, priority, manifest, findings });
