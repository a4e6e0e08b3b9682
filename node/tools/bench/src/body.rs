//! Pre-encoded request bodies. The fields that vary between requests are fixed-width placeholders, overwritten in
//! place.

use std::ops::Range;

use bytes::Bytes;
use portcullis_domain::equipment::Iso6346;
use portcullis_domain::id::Digest;
use portcullis_proto::v1 as pb;
use prost::Message;

use super::document::company_name;
use super::etcd::pb::PutRequest;

/// Payload size of one write: the encoded manifest of an announcement, or the value of an etcd put.
const PAYLOAD_BYTES: usize = 256;
/// Replaced by an ISO 6346 container number. This sequence occurs nowhere else in a body.
const CONTAINER_PLACEHOLDER: &str = "@@@@@@@@@@@";
/// Replaced by the request number, in decimal.
const NUMBER_PLACEHOLDER: &str = "############";
/// Replaced by the start of a company's name. No name is shorter.
const NAME_PLACEHOLDER: &str = "%%%%%%%%%%%%%%%%%%%%%%%%%";
/// Number of distinct names in each role.
const TRADERS: u64 = 20_000;
const SERIALS_PER_OWNER: u64 = 1_000_000;
/// Number of three-letter owner codes.
const OWNER_CODES: u64 = 26 * 26 * 26;

/// A namespace for container numbers and request IDs. It is random, so that two runs against the same cluster do not
/// collide.
#[derive(Debug, Clone, Copy)]
pub(super) struct IdNamespace(u32);

impl IdNamespace {
    pub(super) fn random() -> Self {
        Self(rand::random())
    }

    /// Returns the source name for the requests in this namespace.
    pub(super) fn source(self) -> String {
        format!("bench-{:08x}", self.0)
    }

    /// Returns the container number, with check digit, for request `number`. Unique for the first 17 billion requests.
    pub(super) fn container(self, number: u64) -> [u8; CONTAINER_PLACEHOLDER.len()] {
        let mut id = *b"AAAU0000000";
        let mut owner = (u64::from(self.0) + number / SERIALS_PER_OWNER) % OWNER_CODES;
        for letter in id[..3].iter_mut().rev() {
            *letter += u8::try_from(owner % 26).unwrap_or_default();
            owner /= 26;
        }
        write_digits(&mut id[4..10], number % SERIALS_PER_OWNER);
        if let Ok(text) = std::str::from_utf8(&id[..10])
            && let Iso6346::Number { expected, .. } = Iso6346::parse(text)
        {
            id[10] += expected;
        }
        id
    }

    /// Returns the name of a party of request `number`. Names recur at random, as a port's traders do.
    fn party_name(self, number: u64, role: u64) -> Vec<u8> {
        let Digest([a, b, c, d, ..]) = Digest::of([self.0.into(), number, role].map(u64::to_be_bytes).as_flattened());
        let trader = role * TRADERS + u64::from(u32::from_be_bytes([a, b, c, d])) % TRADERS;
        let mut name = company_name(trader as u32).into_bytes();
        name.truncate(NAME_PLACEHOLDER.len());
        name
    }

    /// Returns an announcement template with a 256-byte manifest. `parties` adds an importer and an exporter.
    pub(super) fn announce_request(self, parties: bool) -> pb::AnnounceRequest {
        let mut manifest = manifest();
        if parties {
            manifest.parties = Vec::from(
                [pb::PartyRole::Importer, pb::PartyRole::Exporter].map(|role| pb::Party {
                    role: role.into(),
                    identity: Some(pb::party::Identity::Value(NAME_PLACEHOLDER.to_owned())),
                    ..Default::default()
                }),
            );
        }
        pb::AnnounceRequest {
            context: Some(pb::RequestContext {
                source: self.source(),
                request_id: NUMBER_PLACEHOLDER.to_owned(),
                principal: "bench".to_owned(),
            }),
            announcement: Some(pb::Announcement {
                equipment_id: CONTAINER_PLACEHOLDER.to_owned(),
                terminal: "T1".to_owned(),
                manifest: Some(manifest),
                ..pb::Announcement::default()
            }),
        }
    }

    /// Formats a request number as a fixed-width request ID.
    pub(super) fn request_id(number: u64) -> String {
        format!("{number:0width$}", width = NUMBER_PLACEHOLDER.len())
    }

    /// Returns an etcd put template with a 256-byte value and a per-request key.
    pub(super) fn put_request(self) -> PutRequest {
        PutRequest {
            key: self.etcd_key(NUMBER_PLACEHOLDER).into(),
            value: vec![b'v'; PAYLOAD_BYTES].into(),
        }
    }

    /// Returns the etcd key for a request number.
    pub(super) fn etcd_key(self, number: &str) -> String {
        format!("{}/{number}", self.source())
    }
}

/// Returns a manifest that encodes to exactly [`PAYLOAD_BYTES`] bytes.
fn manifest() -> pb::Manifest {
    let mut manifest = pb::Manifest {
        document: Some(pb::Document {
            sha256: vec![7; 32].into(),
            format: "wco-dm/3.6".to_owned(),
            reference: Some("26BE00000000000001".to_owned()),
        }),
        goods: vec![pb::GoodsItem {
            sequence: 1,
            commodity_code: "847130".to_owned(),
            gross_mass_g: Some(18_250_000),
            packages: Some(1200),
            origin: "BE".to_owned(),
            ..pb::GoodsItem::default()
        }],
        gross_mass_g: Some(21_950_000),
        tare_mass_g: Some(3_700_000),
        size_type: "45G1".to_owned(),
        dispatch_country: "BE".to_owned(),
        ..pb::Manifest::default()
    };
    while manifest.encoded_len() < PAYLOAD_BYTES {
        manifest.goods[0].description.push('x');
    }
    manifest
}

/// An encoded message and the offsets of its placeholders.
#[derive(Debug, Clone)]
pub(super) struct RequestTemplate {
    bytes: Vec<u8>,
    number_offsets: Vec<usize>,
    container_offsets: Vec<usize>,
    name_offsets: Vec<usize>,
    namespace: IdNamespace,
}

impl RequestTemplate {
    /// Encodes `message` and locates its placeholders.
    pub(super) fn new(message: &impl Message, namespace: IdNamespace) -> Self {
        let bytes = message.encode_to_vec();
        Self {
            number_offsets: find_offsets(&bytes, NUMBER_PLACEHOLDER),
            container_offsets: find_offsets(&bytes, CONTAINER_PLACEHOLDER),
            name_offsets: find_offsets(&bytes, NAME_PLACEHOLDER),
            bytes,
            namespace,
        }
    }

    /// Appends the message for request `number` to `out`.
    pub(super) fn append(&self, number: u64, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(&self.bytes);
        for offset in &self.number_offsets {
            write_digits(
                &mut out[start + offset..start + offset + NUMBER_PLACEHOLDER.len()],
                number,
            );
        }
        for offset in &self.container_offsets {
            out[start + offset..start + offset + CONTAINER_PLACEHOLDER.len()]
                .copy_from_slice(&self.namespace.container(number));
        }
        for (role, offset) in (0..).zip(&self.name_offsets) {
            out[start + offset..start + offset + NAME_PLACEHOLDER.len()]
                .copy_from_slice(&self.namespace.party_name(number, role));
        }
    }

    /// Concatenates the messages for these requests. Protobuf merges them into one, whose repeated fields have the
    /// elements of all.
    pub(super) fn body(&self, numbers: Range<u64>) -> Bytes {
        let mut body = Vec::with_capacity(self.bytes.len() * (numbers.end - numbers.start) as usize);
        numbers.for_each(|number| self.append(number, &mut body));
        body.into()
    }

    /// Returns the size of each message, in bytes.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }
}

fn find_offsets(bytes: &[u8], placeholder: &str) -> Vec<usize> {
    bytes
        .windows(placeholder.len())
        .enumerate()
        .filter(|(_, window)| *window == placeholder.as_bytes())
        .map(|(at, _)| at)
        .collect()
}

fn write_digits(out: &mut [u8], mut number: u64) {
    for digit in out.iter_mut().rev() {
        *digit = b'0' + u8::try_from(number % 10).unwrap_or_default();
        number /= 10;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use portcullis_domain::equipment::EquipmentId;

    use super::*;

    #[test]
    fn each_request_has_a_unique_valid_container_number() {
        let namespace = IdNamespace(17_575);
        let template = RequestTemplate::new(&namespace.announce_request(false), namespace);
        let mut seen = BTreeSet::new();
        for number in [0, 1, 9, 10, 999_999, 1_000_000, 1_000_001, 123_456_789] {
            let request = pb::AnnounceRequest::decode(template.body(number..number + 1)).unwrap();
            let announcement = request.announcement.unwrap();
            let container = EquipmentId::new(&announcement.equipment_id).unwrap();
            assert_eq!(container.findings(), [], "{container}");
            assert_eq!(request.context.unwrap().request_id, IdNamespace::request_id(number));
            assert!(seen.insert(container), "{number}");
        }
    }

    #[test]
    fn payload_is_256_bytes_for_both_systems() {
        let namespace = IdNamespace::random();
        assert_eq!(manifest().encoded_len(), PAYLOAD_BYTES);
        let put = PutRequest::decode(RequestTemplate::new(&namespace.put_request(), namespace).body(42..43)).unwrap();
        assert_eq!(put.value.len(), PAYLOAD_BYTES);
        assert_eq!(put.key, namespace.etcd_key(&IdNamespace::request_id(42)));
    }

    #[test]
    fn names_vary_and_some_recur() {
        let namespace = IdNamespace(0);
        let template = RequestTemplate::new(&namespace.announce_request(true), namespace);
        let mut names = BTreeSet::new();
        for number in 0..5_000 {
            let request = pb::AnnounceRequest::decode(template.body(number..number + 1)).unwrap();
            for party in request.announcement.unwrap().manifest.unwrap().parties {
                let Some(pb::party::Identity::Value(name)) = party.identity else {
                    panic!("{party:?}");
                };
                names.insert(name);
            }
        }
        assert!((8_000..9_500).contains(&names.len()), "{}", names.len());
    }
}
