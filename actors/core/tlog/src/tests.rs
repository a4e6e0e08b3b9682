//! Tests the formats against published test vectors, their specifications, and corrupted input.

use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::str::FromStr;

use portcullis_domain::id::Digest;
use portcullis_domain::merkle::{leaf_hash, root_of};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::proof::{prove_consistency, prove_inclusion, verify_consistency, verify_inclusion};
use crate::tile::{Tile, Tiler, bundle_entries};
use crate::*;

const ORIGIN: &str = "portcullis/test";

fn hashes(count: u64) -> Vec<Digest> {
    (0..count).map(|index| leaf_hash(&index.to_be_bytes())).collect()
}

fn checkpoint_of(hashes: &[Digest]) -> Checkpoint {
    Checkpoint {
        origin: ORIGIN.to_owned(),
        size: hashes.len() as u64,
        root: root_of(hashes.iter().copied()),
    }
}

fn signer(seed: u8) -> Signer {
    Signer::new(ORIGIN, [seed; 32])
}

fn trust_for_signer(seed: u8) -> TrustedKeys {
    TrustedKeys {
        keys: vec![signer(seed).verifier()],
        ..TrustedKeys::default()
    }
}

fn chain() -> KeyChain {
    let endorse = |old| Endorsement::sign(&signer(old), signer(old + 1).verifier());
    KeyChain(vec![endorse(1), endorse(2)])
}

fn receipt() -> Receipt {
    Receipt {
        extra: Some(5_u64.to_be_bytes().to_vec()),
        index: 5,
        proof: prove_inclusion(&hashes(13), 5),
        checkpoint: checkpoint_of(&hashes(13)).sign(&signer(3)),
    }
}

fn consistency_proof() -> ConsistencyProof {
    ConsistencyProof {
        old: 6,
        proof: prove_consistency(&hashes(13), 6),
        checkpoint: checkpoint_of(&hashes(13)).sign(&signer(3)),
    }
}

/// The example in the documentation of Go's `sumdb/note`.
#[test]
fn published_signed_note_example_verifies() {
    let key = "PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW";
    let note_text = "If you think cryptography is the answer to your problem,\nthen you don't know what your problem is.\n\n\
                   \u{2014} PeterNeumann x08go/ZJkuBS9UG/SffcvIAQxVBtiFupLLr8pAcElZInNIuGUgYN1FFYC2pZSNXgKvqfqdngotpRZb6KE6RyyBwJnAM=\n";
    let (verifier, note): (VerifierKey, Note) = (key.parse().unwrap(), note_text.parse().unwrap());
    assert_eq!(
        (verifier.to_string(), note.to_string()),
        (key.to_owned(), note_text.to_owned())
    );
    assert_eq!(note.is_signed_by(&verifier), Ok(true));
    let changed: Note = note_text.replace("don't", "do").parse().unwrap();
    assert!(matches!(
        changed.is_signed_by(&verifier),
        Err(Error::BadSignature { .. })
    ));
}

#[test]
fn inclusion_proof_verifies_only_for_its_leaf_and_index() {
    let all = hashes(34);
    for size in 1..all.len() {
        let tree = checkpoint_of(&all[..size]);
        for index in 0..size as u64 {
            let (leaf, proof) = (all[index as usize], prove_inclusion(&all[..size], index));
            for claimed in 0..=size as u64 {
                assert_eq!(verify_inclusion(leaf, claimed, &proof, &tree).is_ok(), claimed == index);
            }
            assert!(verify_inclusion(all[33], index, &proof, &tree).is_err());
            assert!(verify_inclusion(leaf, index, &[&proof[..], &[leaf]].concat(), &tree).is_err());
        }
    }
}

#[test]
fn consistency_check_accepts_prefixes_and_rejects_forks() {
    let all = hashes(20);
    for new in 0..=all.len() {
        for old in 0..=new {
            let (earlier, later) = (checkpoint_of(&all[..old]), checkpoint_of(&all[..new]));
            let proof = prove_consistency(&all[..new], old as u64);
            assert_eq!(verify_consistency(&earlier, &later, &proof), Ok(()), "{old} to {new}");
            assert_eq!(verify_consistency(&later, &earlier, &proof).is_ok(), old == new);
            for changed in 0..old {
                let mut fork = all[..new].to_vec();
                fork[changed] = Digest::of(b"forged");
                for proof in [&proof, &prove_consistency(&fork, old as u64)] {
                    assert!(
                        verify_consistency(&earlier, &checkpoint_of(&fork), proof).is_err(),
                        "{old} to {new}"
                    );
                }
            }
        }
    }
}

#[test]
fn trust_follows_endorsements_forwards_only() {
    let signed = |seed| checkpoint_of(&hashes(3)).sign(&signer(seed));
    let verify = |trusted, signed_by, chain: &KeyChain| {
        trust_for_signer(trusted)
            .verify(&signed(signed_by), chain)
            .map(|verified| verified.key)
    };
    assert_eq!(verify(1, 3, &chain()), Ok(signer(3).verifier()));
    for (trusted, signed_by, chain) in [(1, 3, KeyChain::default()), (3, 1, chain()), (1, 9, chain())] {
        assert!(matches!(
            verify(trusted, signed_by, &chain),
            Err(Error::UntrustedKey { .. })
        ));
    }
    let mut forged = chain();
    forged.0[1].new = signer(9).verifier();
    assert!(matches!(verify(1, 9, &forged), Err(Error::BadSignature { .. })));
    assert!(TrustedKeys::default().verify(&signed(1), &chain()).is_err());
}

#[test]
fn key_is_trusted_only_for_its_own_origin() {
    let other = Checkpoint {
        origin: "portcullis/other".to_owned(),
        ..checkpoint_of(&hashes(3))
    };
    assert!(trust_for_signer(1).verify(&other.sign(&signer(1)), &chain()).is_err());
}

#[test]
fn quorum_counts_each_witness_once() {
    let (first, second) = (Signer::new("first", [7; 32]), Signer::new("second", [8; 32]));
    let mut signed = checkpoint_of(&hashes(3)).sign(&signer(1));
    for time in [100, 101] {
        signed.add_cosignature(first.cosign(&signed.note().text, time));
    }
    let verify = |quorum| {
        let trust = TrustedKeys {
            witnesses: [&first, &first, &second].map(Signer::witness_verifier).into(),
            quorum,
            ..trust_for_signer(1)
        };
        trust.verify(&signed, &chain()).map(|verified| verified.cosignatures)
    };
    assert_eq!(verify(Some(1)), Ok(vec![(first.witness_verifier(), 101)]));
    for quorum in [None, Some(2)] {
        assert!(verify(quorum).unwrap_err().to_string().ends_with("missing: second"));
    }
}

#[test]
fn tile_paths_match_the_specification() {
    let path = |level, index, width| Tile { level, index, width }.path();
    assert_eq!(path(Some(0), 1_234_067, 256), "tile/0/x001/x234/067");
    assert_eq!(path(Some(1), 1000, 8), "tile/1/x001/000.p/8");
    assert_eq!(path(None, 0, 256), "tile/entries/000");
    let partial: Vec<String> = Tile::partial_tiles(70_000).iter().map(Tile::path).collect();
    let expected = ["entries/273.p/112", "0/273.p/112", "1/001.p/17", "2/000.p/1"];
    assert_eq!(partial, expected.map(|path| format!("tile/{path}")));
}

#[test]
fn resumed_tiler_preserves_root_and_writes_each_tile_once() {
    let (all, mut tiler, mut files) = (hashes(65_800), Tiler::default(), BTreeMap::new());
    for size in [0, 1, 255, 256, 257, 700, 65_535, 65_536, 65_537, 65_800] {
        for index in tiler.size()..size {
            for (tile, content) in tiler.push(&index.to_be_bytes()).unwrap() {
                assert_eq!(files.insert(tile.path(), content), None);
            }
        }
        let mut partial: Vec<_> = tiler.partial_tiles().into_iter().map(|(_, content)| content).collect();
        tiler = Tiler::resume(size, &partial).unwrap();
        assert_eq!(tiler.root(), checkpoint_of(&all[..size as usize]).root, "{size}");
        if let Some(last) = partial.first_mut().and_then(|content| content.last_mut()) {
            *last ^= 1;
            assert!(Tiler::resume(size, &partial).map_or(true, |damaged| damaged.root() != tiler.root()));
        }
    }
    assert_eq!(files.len(), 2 * 257 + 1);
    assert_eq!(files["tile/1/000"][32..64], checkpoint_of(&all[256..512]).root.0);
    assert_eq!(
        bundle_entries(&files["tile/entries/001"]).unwrap()[3],
        259_u64.to_be_bytes()
    );
    assert!(tiler.push(&vec![0; 65_536]).is_err());
}

/// Parses `text` and, on success, asserts that formatting and reparsing yields an equal value.
fn round_trip<T: FromStr<Err = Error> + Display + PartialEq + Debug>(text: &str) -> Option<T> {
    let value: T = text.parse().ok()?;
    assert_eq!(value.to_string().parse::<T>().as_ref(), Ok(&value));
    Some(value)
}

#[test]
fn all_formats_round_trip() {
    assert_eq!(round_trip(&receipt().to_string()), Some(receipt()));
    assert_eq!(round_trip(&consistency_proof().to_string()), Some(consistency_proof()));
    assert_eq!(round_trip(&chain().to_string()), Some(chain()));
    assert_eq!(round_trip("\n"), Some(KeyChain::default()));
    let endorsement = KeyChain(chain().0[..1].to_vec()).to_string();
    assert!(endorsement.parse::<Note>().is_ok() && endorsement.parse::<SignedCheckpoint>().is_err());
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 4000,
        rng_seed: RngSeed::Fixed(std::env::var("PROPTEST_RNG_SEED").map_or(1, |seed| seed.parse().unwrap())),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn corrupted_input_never_panics_or_verifies_altered_content(
        sample in 0..5_usize,
        edits in prop::collection::vec((any::<prop::sample::Index>(), 0..50_usize, 0..12_usize), 1..4),
    ) {
        const PIECES: [&str; 12] = ["", "\n", "\n\n", "+", "A", "0", "=", " ", "\u{2014} ", "\r", "\0", "18446744073709551615"];
        let original = receipt();
        let text = match sample {
            0 => original.to_string(),
            1 => consistency_proof().to_string(),
            2 => chain().to_string(),
            3 => original.checkpoint.to_string(),
            _ => signer(1).verifier().to_string(),
        };
        let mut bytes = text.into_bytes();
        for (at, length, piece) in edits {
            let at = at.index(bytes.len() + 1);
            let length = if length > 40 { length } else { length % 2 };
            bytes.splice(at..(at + length).min(bytes.len()), PIECES[piece].bytes());
        }
        let _ = (bundle_entries(&bytes), Tiler::resume(1, &[bytes.clone(), bytes.clone()]));
        let text = String::from_utf8_lossy(&bytes);
        let trusted = |signed: &SignedCheckpoint| trust_for_signer(1).verify(signed, &chain()).is_ok();
        round_trip::<VerifierKey>(&text);
        if let Some(signed) = round_trip::<SignedCheckpoint>(&text).filter(trusted) {
            prop_assert_eq!(signed.checkpoint(), original.checkpoint.checkpoint());
        }
        if let Some(parsed) = round_trip::<Receipt>(&text)
            && parsed.verify(parsed.extra.as_deref().unwrap_or_default()).is_ok()
            && trusted(&parsed.checkpoint)
        {
            prop_assert_eq!((parsed.index, parsed.extra), (original.index, original.extra));
        }
        if let Some(parsed) = round_trip::<ConsistencyProof>(&text) {
            let old = Checkpoint { size: parsed.old, ..checkpoint_of(&hashes(6)) };
            if verify_consistency(&old, parsed.checkpoint.checkpoint(), &parsed.proof).is_ok() && trusted(&parsed.checkpoint) {
                prop_assert_eq!(parsed.proof, consistency_proof().proof);
            }
        }
        if let Some(Ok(keys)) = round_trip::<KeyChain>(&text).map(|parsed| parsed.keys_trusted_from(&signer(1).verifier())) {
            prop_assert!(keys.iter().zip(1..).all(|(key, seed)| *key == signer(seed).verifier()));
        }
    }
}
