//! Parses version 1 and version 2 certificate revocation lists (RFC 5280, section 5).

use std::cmp::Ordering;
use std::collections::HashSet;
use std::time::SystemTime;

use x509_cert::der::asn1::AnyRef;
use x509_cert::der::{Decode as _, Encode as _, Tag, Tagged as _};
use x509_cert::name::Name;
use x509_cert::time::Time;

use super::fields;

/// DER-encoded extension OIDs under 2.5.29.
const CRL_NUMBER: &[u8] = &[0x55, 0x1d, 20];
const DELTA_INDICATOR: &[u8] = &[0x55, 0x1d, 27];
const DISTRIBUTION_POINT: &[u8] = &[0x55, 0x1d, 28];
/// `indirectCRL TRUE` in an issuing distribution point.
const INDIRECT_CRL_FLAG: [u8; 3] = [0x84, 1, 0xff];

/// An unsigned integer of any size, stored as its length in bytes and its big-endian bytes. The length comes first, so
/// that the derived order is numeric.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Number(usize, Vec<u8>);

impl Number {
    pub(super) fn new(big_endian: &[u8]) -> Self {
        let digits: Vec<u8> = big_endian.iter().copied().skip_while(|byte| *byte == 0).collect();
        Self(digits.len(), digits)
    }

    pub(super) fn to_u64(&self) -> Option<u64> {
        (self.0 <= 8).then(|| self.1.iter().fold(0_u64, |sum, byte| (sum << 8) | u64::from(*byte)))
    }
}

/// A parsed CRL. Parsing does not verify the signature.
#[derive(Debug)]
pub(super) struct Crl {
    pub(super) der: Vec<u8>,
    /// The DER-encoded issuer name.
    pub(super) issuer: Vec<u8>,
    /// The encoded issuing distribution point; empty if the list covers all certificates of its issuer.
    pub(super) scope: Vec<u8>,
    pub(super) number: Option<Number>,
    /// For a delta list, the number of the oldest complete list that it extends.
    pub(super) delta_base: Option<Number>,
    pub(super) this_update: SystemTime,
    pub(super) next_update: Option<SystemTime>,
    pub(super) serials: HashSet<Number>,
    /// Set if the CRL is indirect or has an unknown critical extension.
    pub(super) is_unsupported: bool,
}

impl Crl {
    pub(super) fn parse(der: &[u8]) -> Option<Self> {
        let signed_fields = fields(*fields(AnyRef::from_der(der).ok()?)?.first()?)?;
        // Skip the version (absent in version 1) and the signature algorithm to reach the issuer.
        let mut rest = signed_fields
            .into_iter()
            .skip_while(|field| field.tag() == Tag::Integer)
            .skip(1)
            .peekable();
        let parse_time = |field: AnyRef<'_>| Some(Time::from_der(&field.to_der().ok()?).ok()?.to_system_time());
        let mut list = Self {
            der: der.to_vec(),
            issuer: rest.next()?.to_der().ok()?,
            this_update: parse_time(rest.next()?)?,
            next_update: rest.next_if(|field| parse_time(*field).is_some()).and_then(parse_time),
            scope: Vec::new(),
            number: None,
            delta_base: None,
            serials: HashSet::new(),
            is_unsupported: false,
        };
        if let Some(entries) = rest.next_if(|field| field.tag() == Tag::Sequence) {
            for entry in fields(entries)? {
                list.serials.insert(Number::new(fields(entry)?.first()?.value()));
            }
        }
        if let Some(extensions) = rest.next() {
            for extension in fields(AnyRef::from_der(extensions.value()).ok()?)? {
                list.read_extension(&fields(extension)?)?;
            }
        }
        Some(list)
    }

    fn read_extension(&mut self, extension: &[AnyRef<'_>]) -> Option<()> {
        let [id, critical @ .., value] = extension else {
            return None;
        };
        let content = AnyRef::from_der(value.value()).ok();
        match id.value() {
            CRL_NUMBER => self.number = Some(Number::new(content?.value())),
            DELTA_INDICATOR => self.delta_base = Some(Number::new(content?.value())),
            DISTRIBUTION_POINT => {
                self.scope = value.value().to_vec();
                self.is_unsupported |= fields(content?)?
                    .iter()
                    .any(|field| field.to_der().is_ok_and(|der| der == INDIRECT_CRL_FLAG));
            }
            _ => self.is_unsupported |= critical.iter().any(|flag| flag.value() != [0_u8]),
        }
        Some(())
    }

    /// Returns whether this CRL may replace `other` from the same series. If the numbers and issue times are equal, it
    /// must contain all entries of `other`.
    pub(super) fn supersedes(&self, other: &Self) -> bool {
        let numbers = self.number.as_ref().zip(other.number.as_ref());
        let by_number = numbers.map_or(Ordering::Equal, |(own, other)| own.cmp(other));
        match by_number.then(self.this_update.cmp(&other.this_update)) {
            Ordering::Equal => self.serials.is_superset(&other.serials),
            order => order.is_gt(),
        }
    }

    pub(super) fn describe(&self) -> String {
        let kind = if self.delta_base.is_some() {
            "delta list"
        } else {
            "list"
        };
        let number = self.number.as_ref().and_then(Number::to_u64);
        let number = number.map(|number| format!(" number {number}")).unwrap_or_default();
        let issuer = Name::from_der(&self.issuer)
            .map(|name| name.to_string())
            .unwrap_or_default();
        format!("the {kind}{number} of \"{issuer:.80}\"")
    }
}
