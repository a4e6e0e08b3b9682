use portcullis_domain::id::Digest;
use proptest::prelude::*;
use rand_core_06::{CryptoRng, RngCore};
use voprf::VoprfServer;

use crate::{BATCH_MAX, Edition, EditionKey, Error, Query, Secret, TAG_BYTES, VerifiedEdition};

const SECRET: Secret = Secret([7; 32]);
const VERSION: Digest = Digest([1; 32]);

fn publish(key: &EditionKey, listed: &[String]) -> Edition {
    let tags = listed.iter().map(|id| key.tag(id.as_bytes()).unwrap());
    key.publish(tags.collect()).unwrap()
}

fn verified(edition: &Edition) -> Result<VerifiedEdition, Error> {
    VerifiedEdition::new(&SECRET.public_key(), &edition.public, &edition.tags, &edition.signature)
}

fn containers(numbers: std::ops::Range<u32>) -> Vec<String> {
    numbers.map(|number| format!("MSKU{number:07}")).collect()
}

/// Yields the given 32-byte scalars, each padded with zeros. The library reduces 64 random bytes modulo the group
/// order, and the padding makes that reduction return the scalar unchanged.
struct FixedScalarRng(Vec<&'static str>);

impl RngCore for FixedScalarRng {
    fn next_u32(&mut self) -> u32 {
        rand_core_06::impls::next_u32_via_fill(self)
    }

    fn next_u64(&mut self) -> u64 {
        rand_core_06::impls::next_u64_via_fill(self)
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        bytes.fill(0);
        hex::decode_to_slice(self.0.remove(0), &mut bytes[..32]).unwrap();
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand_core_06::Error> {
        self.fill_bytes(bytes);
        Ok(())
    }
}

impl CryptoRng for FixedScalarRng {}

/// RFC 9497, appendix A.1.2: ristretto255-SHA512 in verifiable mode.
#[test]
fn messages_match_rfc_test_vectors() {
    const BLIND: &str = "64d37aed22a27f5191de1c1d69fadb899d8862b58eb4220029e036ec4c1f6706";
    const SCALAR: &str = "222a5e897cf59db8145db8d16e597e8facb80ae7d4e26d9881aa6f61d645fc0e";
    const OUTPUTS: [&str; 2] = [
        "b58cfbe118e0cb94d79b5fd6a6dafb98764dff49c14e1770b566e42402da1a7d\
         a4d8527693914139caee5bd03903af43a491351d23b430948dd50cde10d32b3c",
        "8a9a2f3c7f085b65933594309041fc1898d42d0858e59f90814ae90571a6df60\
         356f4610bf816f27afdd84f47719e480906d27ecd994985890e5f539e7ea74b6",
    ];
    let inputs: [&[u8]; 2] = [&[0], &[0x5a; 17]];
    let mut key = SECRET.edition_key(VERSION, 0);
    key.oprf = VoprfServer::new_from_seed(&[0xa3; 32], b"test key").unwrap();
    let public = "c803e2cc6b05fc15064549b5920659ca4a77b2cca6f04f6b357009335476ad4e";
    assert_eq!(hex::encode(key.public_key()), public);
    for (range, random, blinded, evaluated, proof) in [
        (
            0..1,
            vec![BLIND, SCALAR],
            "863f330cc1a1259ed5a5998a23acfd37fb4351a793a5b3c090b642ddc439b945",
            "aa8fa048764d5623868679402ff6108d2521884fa138cd7f9c7669a9a014267e",
            "ddef93772692e535d1a53903db24367355cc2cc78de93b3be5a8ffcc6985dd06\
             6d4346421d17bf5117a2a1ff0fcb2a759f58a539dfbe857a40bce4cf49ec600d",
        ),
        (
            1..2,
            vec![BLIND, SCALAR],
            "cc0b2a350101881d8a4cba4c80241d74fb7dcbfde4a61fde2f91443c2bf9ef0c",
            "60a59a57208d48aca71e9e850d22674b611f752bed48b36f7a91b372bd7ad468",
            "401a0da6264f8cf45bb2f5264bc31e109155600babb3cd4e5af7d181a2c9dc0a\
             67154fabf031fd936051dec80b0b6ae29c9503493dde7393b722eafdf5a50b02",
        ),
        (
            0..2,
            vec![
                BLIND,
                SCALAR,
                "419c4f4f5052c53c45f3da494d2b67b220d02118e0857cdbcf037f9ea84bbe0c",
            ],
            "863f330cc1a1259ed5a5998a23acfd37fb4351a793a5b3c090b642ddc439b945\
             90a0145ea9da29254c3a56be4fe185465ebb3bf2a1801f7124bbbadac751e654",
            "aa8fa048764d5623868679402ff6108d2521884fa138cd7f9c7669a9a014267e\
             cc5ac221950a49ceaa73c8db41b82c20372a4c8d63e5dded2db920b7eee36a2a",
            "cc203910175d786927eeb44ea847328047892ddf8590e723c37205cb74600b0a\
             5ab5337c8eb4ceae0494c2cf89529dcf94572ed267473d567aeed6ab873dee08",
        ),
    ] {
        let rng = &mut FixedScalarRng(random);
        let query = Query::with_rng(&inputs[range.clone()], rng).unwrap();
        assert_eq!(hex::encode(query.blinded()), blinded);
        let response = key.evaluate_with_rng(query.blinded(), rng).unwrap();
        assert_eq!(hex::encode(&response.elements), evaluated);
        assert_eq!(hex::encode(&response.proof), proof);
        let outputs = query.outputs(key.oprf.get_public_key(), &response.elements, &response.proof);
        assert_eq!(Vec::from_iter(outputs.unwrap().iter().map(hex::encode)), OUTPUTS[range]);
    }
    assert_eq!(hex::encode(key.tag(inputs[1]).unwrap()), OUTPUTS[1][..2 * TAG_BYTES]);
}

#[test]
fn only_listed_identifiers_match_and_repeated_queries_differ() {
    let key = SECRET.edition_key(VERSION, 0);
    let edition = verified(&publish(&key, &containers(20..60))).unwrap();
    let [query, repeated_query] = [(); 2].map(|()| Query::new(&containers(0..30)).unwrap());
    assert_ne!(query.blinded()[..32], repeated_query.blinded()[..32]);
    let response = key.evaluate(query.blinded()).unwrap();
    let hits = query.finish(&edition, &response.elements, &response.proof).unwrap();
    assert_eq!(hits, Vec::from_iter((0..30).map(|number| number >= 20)));
}

#[test]
fn editions_are_padded_and_share_no_tags() {
    let key = SECRET.edition_key(VERSION, 0);
    for (listed, padded) in [(0, 1024), (3, 1024), (1025, 2048)] {
        assert_eq!(publish(&key, &containers(0..listed)).tags.len(), padded * TAG_BYTES);
    }
    let first = publish(&key, &containers(0..9));
    assert_eq!(first, publish(&SECRET.edition_key(VERSION, 0), &containers(0..9)));
    for next in [SECRET.edition_key(VERSION, 1), SECRET.edition_key(Digest([2; 32]), 0)] {
        let next = publish(&next, &containers(0..9));
        assert!(verified(&next).is_ok());
        let old: Vec<_> = first.tags.chunks(TAG_BYTES).collect();
        assert!(next.tags.chunks(TAG_BYTES).all(|tag| old.binary_search(&tag).is_err()));
    }
}

#[test]
fn wrong_signer_tampered_list_and_wrong_oprf_key_are_rejected() {
    let mut edition = publish(&SECRET.edition_key(VERSION, 0), &containers(0..3));
    let foreign = publish(&Secret([8; 32]).edition_key(VERSION, 0), &containers(0..3));
    assert_eq!(verified(&foreign).err(), Some(Error::Signature));
    let query = Query::new(&containers(0..3)).unwrap();
    let response = SECRET.edition_key(VERSION, 1).evaluate(query.blinded()).unwrap();
    let result = query.finish(&verified(&edition).unwrap(), &response.elements, &response.proof);
    assert_eq!(result, Err(Error::Proof));
    edition.tags.truncate(1023 * TAG_BYTES);
    assert_eq!(verified(&edition).err(), Some(Error::Signature));
}

#[test]
fn empty_oversized_and_malformed_queries_are_rejected() {
    let element = Query::new(&["MSKU1234565"]).unwrap().blinded().to_vec();
    assert_eq!(EditionKey::count_identifiers(&element.repeat(BATCH_MAX)), Ok(1024));
    assert_eq!(
        EditionKey::count_identifiers(&element.repeat(BATCH_MAX + 1)),
        Err(Error::BatchSize)
    );
    assert_eq!(EditionKey::count_identifiers(&[]), Err(Error::BatchSize));
    for malformed in [&element.repeat(2)[..40], &[0; 32]] {
        assert_eq!(
            EditionKey::count_identifiers(malformed),
            Err(Error::Malformed("blinded"))
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn corrupt_response_is_always_rejected(at in 0..128usize, flip in 1..=255u8, length in 0..140usize) {
        let key = SECRET.edition_key(VERSION, 0);
        let edition = verified(&publish(&key, &containers(0..2))).unwrap();
        let query = Query::new(&containers(0..2)).unwrap();
        let response = key.evaluate(query.blinded()).unwrap();
        let original = [response.elements, response.proof].concat();
        let (mut flipped, mut resized) = (original.clone(), original.clone());
        flipped[at] ^= flip;
        resized.resize(length, 0);
        for damaged in [flipped, resized].iter().filter(|damaged| **damaged != original) {
            let (elements, proof) = damaged.split_at(damaged.len().min(64));
            prop_assert!(query.finish(&edition, elements, proof).is_err());
        }
    }
}
