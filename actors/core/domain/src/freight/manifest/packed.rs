//! A manifest stored as canonical bytes and decoded lazily.
//!
//! Every node receives every announcement, but most never read the declared data. The bytes are therefore validated and
//! stored, and the ledger reads the few fields it needs directly from them.

use std::fmt;
use std::ops::{Deref, DerefMut, Range};
use std::sync::{Arc, OnceLock};

use super::{Document, GOODS_ITEMS_MAX, GoodsItem, Manifest, PARTIES_MAX, Party, SEALS_MAX, TEXT_MAX, take_routing};
use crate::base::codec::{Canonical, CodecError, Reader, from_bytes, skip_list, to_bytes};
use crate::base::id::{Digest, InvalidId};
use crate::base::text::Text;
use crate::freight::document::MANIFEST_FORMAT_PREFIX;
use crate::freight::routing::{Details, Routing};

/// A [`Manifest`] and its canonical bytes, each computed lazily from the other. Clones are cheap and share both.
#[derive(Clone, Default)]
pub struct PackedManifest {
    /// If neither `packed` nor `decoded` is set, this is the default manifest.
    packed: OnceLock<Packed>,
    decoded: OnceLock<Arc<Manifest>>,
}

#[derive(Clone)]
struct Packed {
    bytes: Arc<[u8]>,
    outline: Outline,
}

/// Offsets and flags that the ledger needs, extracted from the encoded manifest.
#[derive(Clone, Copy)]
struct Outline {
    /// Byte range of all fields except the routing, the document and the parties.
    cargo_offsets: (u32, u32),
    /// True if the manifest is definitely within all size limits. Otherwise it needs a full check.
    within_limits: bool,
    has_document: bool,
    /// Whether the source document's format starts with [`MANIFEST_FORMAT_PREFIX`].
    has_manifest_format: bool,
    /// Whether a bill of lading is marked as covering several house bills.
    consolidated: bool,
    /// Whether the container is declared empty.
    empty: bool,
}

impl Outline {
    /// Advances `reader` past one manifest and returns its outline. Must follow the order in which the fields are
    /// encoded.
    fn parse(reader: &mut Reader<'_>) -> Result<Self, CodecError> {
        let total_len = reader.remaining();
        let mut cursor = Reader::new(reader.rest());
        let offset = |cursor: &Reader<'_>| u32::try_from(total_len - cursor.remaining()).unwrap_or(u32::MAX);
        let routing = take_routing(&mut cursor)?;
        let has_document = cursor.rest().first() == Some(&1);
        let has_manifest_format = has_document && {
            let mut document = Reader::new(&cursor.rest()[1..]);
            Digest::skip(&mut document)?;
            document.take_str()?.starts_with(MANIFEST_FORMAT_PREFIX)
        };
        let consolidated = routing.consolidated_bills().next().is_some();
        Option::<Document>::skip(&mut cursor)?;
        let start = offset(&cursor);
        let goods_count = skip_list::<GoodsItem>(&mut cursor)?;
        Option::<u64>::skip(&mut cursor)?;
        Option::<u64>::skip(&mut cursor)?;
        Text::skip(&mut cursor)?;
        let empty = bool::take(&mut cursor)?;
        Text::skip(&mut cursor)?;
        let seal_count = skip_list::<Text>(&mut cursor)?;
        let end = offset(&cursor);
        let party_count = skip_list::<Party>(&mut cursor)?;
        reader.take(total_len - cursor.remaining(), "manifest")?;
        Ok(Self {
            cargo_offsets: (start, end),
            has_document,
            has_manifest_format,
            consolidated,
            empty,
            within_limits: routing.check().is_ok()
                && goods_count <= GOODS_ITEMS_MAX
                && seal_count <= SEALS_MAX
                && party_count <= PARTIES_MAX
                && cursor.max_text_len() <= TEXT_MAX,
        })
    }

    fn cargo_range(self) -> Range<usize> {
        self.cargo_offsets.0 as usize..self.cargo_offsets.1 as usize
    }
}

impl PackedManifest {
    fn packed(&self) -> &Packed {
        self.packed.get_or_init(|| {
            let bytes = to_bytes(&**self);
            let outline = Outline::parse(&mut Reader::new(&bytes)).expect("the manifest was just encoded");
            Packed {
                bytes: bytes.into(),
                outline,
            }
        })
    }

    /// Validates the routing and the manifest's size limits.
    pub(crate) fn check(&self) -> Result<(), InvalidId> {
        match self.packed().outline.within_limits {
            true => Ok(()),
            false => Manifest::check(self),
        }
    }

    /// Returns whether the manifest is valid and has a goods description of more than [`TEXT_MAX`] bytes. Such a
    /// description is allowed because its limit is counted in characters.
    pub(crate) fn has_long_description(&self) -> bool {
        !self.packed().outline.within_limits
            && self.check().is_ok()
            && self.goods.iter().any(|item| item.description.len() > TEXT_MAX)
    }

    /// Returns whether the container is declared empty, without decoding the manifest.
    pub fn is_empty_container(&self) -> bool {
        self.packed().outline.empty
    }

    /// Returns whether the manifest has a source document.
    pub fn has_document(&self) -> bool {
        self.packed().outline.has_document
    }

    /// Returns whether the format starts with [`MANIFEST_FORMAT_PREFIX`], without decoding the manifest.
    pub fn has_manifest_format(&self) -> bool {
        self.packed().outline.has_manifest_format
    }

    /// Returns whether any bill is marked as consolidated, without decoding the manifest.
    pub fn is_consolidated(&self) -> bool {
        self.packed().outline.consolidated
    }

    /// Returns the routing without its details. Does not decode the other fields.
    pub fn routing(&self) -> Routing {
        Routing {
            details: Details::default(),
            ..self.routing_with_details()
        }
    }

    /// Returns whether the routing has details, which require cluster version 5.
    pub fn has_details(&self) -> bool {
        match self.decoded.get() {
            Some(manifest) => manifest.routing.details != Details::default(),
            None => self.routing_with_details().details != Details::default(),
        }
    }

    fn routing_with_details(&self) -> Routing {
        match (self.decoded.get(), self.packed.get()) {
            (None, Some(packed)) => take_routing(&mut Reader::new(&packed.bytes)).expect("the bytes were validated"),
            _ => self.routing.clone(),
        }
    }

    /// Decodes only the parties.
    pub fn parties(&self) -> Vec<Party> {
        let Packed { bytes, outline } = self.packed();
        from_bytes(&bytes[outline.cargo_range().end..]).expect("the bytes were validated")
    }

    /// Replaces every personal field with its salted hash.
    #[must_use]
    pub fn sealed(self) -> Self {
        let parties = self.parties();
        if parties.is_empty() {
            return self;
        }
        let Packed { bytes, outline } = self.packed();
        let mut sealed = bytes[..outline.cargo_range().end].to_vec();
        parties.iter().map(Party::sealed).collect::<Vec<_>>().put(&mut sealed);
        let packed = Packed {
            bytes: sealed.into(),
            outline: *outline,
        };
        Self {
            packed: packed.into(),
            decoded: OnceLock::new(),
        }
    }

    /// Encodes everything except the parties. The output is only suitable for comparisons.
    pub fn put_without_parties(&self, out: &mut Vec<u8>) {
        let Packed { bytes, outline } = self.packed();
        out.extend_from_slice(&bytes[..outline.cargo_range().end]);
    }

    /// Returns whether both manifests declare the same cargo, ignoring the parties, routing and source document.
    pub fn same_cargo(&self, other: &Self) -> bool {
        let (one, other) = (self.packed(), other.packed());
        one.bytes[one.outline.cargo_range()] == other.bytes[other.outline.cargo_range()]
    }
}

impl From<Manifest> for PackedManifest {
    fn from(manifest: Manifest) -> Self {
        Self {
            packed: OnceLock::new(),
            decoded: Arc::new(manifest).into(),
        }
    }
}

impl Deref for PackedManifest {
    type Target = Manifest;

    fn deref(&self) -> &Manifest {
        self.decoded.get_or_init(|| match self.packed.get() {
            Some(packed) => from_bytes(&packed.bytes).expect("the bytes were validated"),
            None => Arc::default(),
        })
    }
}

impl DerefMut for PackedManifest {
    fn deref_mut(&mut self) -> &mut Manifest {
        // Force decoding before the bytes are discarded.
        let _: &Manifest = self;
        self.packed.take();
        Arc::make_mut(self.decoded.get_mut().expect("decoded by the deref above"))
    }
}

impl PartialEq for PackedManifest {
    fn eq(&self, other: &Self) -> bool {
        self.packed().bytes == other.packed().bytes
    }
}

impl Eq for PackedManifest {}

impl fmt::Debug for PackedManifest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

/// Uses the same encoding as `Manifest`.
impl Canonical for PackedManifest {
    fn put(&self, out: &mut Vec<u8>) {
        match self.packed.get() {
            Some(packed) => out.extend_from_slice(&packed.bytes),
            // The sender of an announcement encodes it only once, so the bytes are not cached.
            None => (**self).put(out),
        }
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let bytes = from.rest();
        let outline = Outline::parse(from)?;
        let packed = Packed {
            bytes: bytes[..bytes.len() - from.remaining()].into(),
            outline,
        };
        Ok(Self {
            packed: packed.into(),
            decoded: OnceLock::new(),
        })
    }

    fn skip(from: &mut Reader<'_>) -> Result<(), CodecError> {
        Outline::parse(from).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::freight::manifest::{Amount, PartyRole, Personal};

    fn goods() -> impl Strategy<Value = GoodsItem> {
        (
            any::<u32>(),
            "[0-9]{0,10}",
            "\\PC{0,40}",
            any::<Option<u64>>(),
            any::<Option<i64>>(),
        )
            .prop_map(|(sequence, code, description, gross_mass_g, hundredths)| GoodsItem {
                sequence,
                commodity_code: code.into(),
                description: description.into(),
                gross_mass_g,
                amount: hundredths.map(|hundredths| Amount {
                    hundredths,
                    currency: "EUR".into(),
                }),
                ..GoodsItem::default()
            })
    }

    fn party() -> impl Strategy<Value = Party> {
        ("[a-z]{0,30}", any::<Option<[u8; 16]>>()).prop_map(|(value, salt)| Party {
            role: PartyRole::Carrier,
            identity: match salt {
                Some(salt) => Personal::Open { salt, value },
                None => Personal::Sealed(Digest::of(value.as_bytes())),
            },
        })
    }

    prop_compose! {
        fn manifest()(
            documented in any::<bool>(),
            goods in prop::collection::vec(goods(), 0..4),
            gross_mass_g in any::<Option<u64>>(),
            empty in any::<bool>(),
            seals in prop::collection::vec("[A-Z0-9]{0,12}", 0..3),
            parties in prop::collection::vec(party(), 0..3),
            port in "[A-Z]{0,2}",
        ) -> Manifest {
            Manifest {
                document: documented.then(|| Document {
                    digest: Digest::of(b"document"),
                    format: "wco-dm/3.6".into(),
                    reference: None,
                }),
                goods,
                gross_mass_g,
                size_type: "45G1".into(),
                empty,
                seals: seals.iter().map(Text::from).collect(),
                parties,
                routing: Routing { loading_port: port.into(), ..Routing::default() },
                ..Manifest::default()
            }
        }
    }

    /// Returns the manifest in packed form, as if read from a command.
    fn round_trip(manifest: &Manifest) -> PackedManifest {
        from_bytes(&to_bytes(manifest)).unwrap()
    }

    proptest! {
        #[test]
        fn packed_accessors_match_the_decoded_manifest(one in manifest(), other in manifest()) {
            let packed = round_trip(&one);
            prop_assert_eq!(to_bytes(&packed), to_bytes(&one));
            prop_assert_eq!(packed.has_document(), one.document.is_some());
            prop_assert_eq!(&packed.parties(), &one.parties);
            prop_assert_eq!(&packed.routing(), &one.routing);
            prop_assert_eq!(packed.check(), Ok(()));
            let same = Manifest { document: None, parties: vec![], routing: Routing::default(), ..one.clone() }
                == Manifest { document: None, parties: vec![], routing: Routing::default(), ..other.clone() };
            prop_assert_eq!(packed.same_cargo(&other.into()), same);
            let sealed = packed.clone().sealed();
            prop_assert_eq!(&sealed, &round_trip(&sealed), "the outline must survive sealing");
            let parties = one.parties.iter().map(Party::sealed).collect();
            prop_assert_eq!(&*sealed, &Manifest { parties, ..one.clone() });
            prop_assert_eq!(&*packed, &one);
        }

        #[test]
        fn packed_and_full_decoding_reject_the_same_corrupt_bytes(one in manifest(), at in any::<prop::sample::Index>(), to in any::<u8>()) {
            let mut bytes = to_bytes(&one);
            let at = at.index(bytes.len());
            bytes[at] = to;
            let (packed, decoded) = (from_bytes::<PackedManifest>(&bytes), from_bytes::<Manifest>(&bytes));
            prop_assert_eq!(packed.is_ok(), decoded.is_ok());
            if let (Ok(packed), Ok(decoded)) = (packed, decoded) {
                prop_assert_eq!(&*packed, &decoded);
            }
        }
    }

    #[test]
    fn rejects_oversized_manifests_and_names_the_field() {
        let long_text = Manifest {
            size_type: "x".repeat(TEXT_MAX + 1).into(),
            ..Manifest::default()
        };
        let too_many_goods = Manifest {
            goods: vec![GoodsItem::default(); GOODS_ITEMS_MAX + 1],
            ..Manifest::default()
        };
        for large in [long_text, too_many_goods] {
            assert_eq!(round_trip(&large).check(), large.check());
            assert!(large.check().is_err());
        }
        // The length limit does not apply to the document's format.
        let long_format = Manifest {
            document: Some(Document {
                digest: Digest::of(b""),
                format: "x".repeat(TEXT_MAX + 1).into(),
                reference: None,
            }),
            ..Manifest::default()
        };
        assert_eq!(round_trip(&long_format).check(), Ok(()));
    }

    #[test]
    fn mutation_updates_the_bytes_and_does_not_affect_clones() {
        let mut packed = round_trip(&Manifest::default());
        let before = packed.clone();
        packed.empty = true;
        assert_ne!(packed, before);
        assert!(round_trip(&packed).empty && !before.empty);
    }
}
