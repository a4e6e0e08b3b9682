//! Fuzz test: the reader never panics on a corrupted file, and every manifest that it returns is valid.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::RngSeed;

use super::*;

/// Fragments to splice into a file, separated by `|`.
const FRAGMENTS: &str = "'|+|:|?|?'|\n|\r|\0|é|\u{feff}|\u{1d}|-|,|99999999999999999999999|UNA|UNA>*.\\ ~|UNB+UNOY:4'|UNG'|UNH+2+CODECO'|\
    UNT+1+1'|UNZ'|BGM+36++1'|BGM+34++2'|EQD'|EQD+CN+A1++++4'|CNI'|GID'|SGP+A1'|SGP+?''|RFF+BM'|RFF+AAQ:B2'|NAD+CN+X'|DGS+++1'|\
    LOC+147'|LOC+11+éééé'|LOC+9+AéB'|MEA+WT++TNE:18446744073709'|MEA+AAE+T+KGM:1'|MOA+40:18446744073709:EUR'|SEL+1'|\
    DTM+7:19000101-32768'|DTM+137:260301-14:303'|FTX+TRA+++ABCU1234567'|CST++é'";

fn env_number(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().expect("a number of cases or a seed"))
}

fn config() -> ProptestConfig {
    ProptestConfig {
        cases: u32::try_from(env_number("PORTCULLIS_FUZZ_CASES", 10_000)).unwrap(),
        rng_seed: RngSeed::Fixed(env_number("PORTCULLIS_FUZZ_SEED", 1)),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// Generates an edit: a position, whether to advance to the next segment, the number of bytes to remove, and the bytes
/// to insert.
fn edit() -> impl Strategy<Value = (Index, bool, usize, Vec<u8>)> {
    let piece = select(
        FRAGMENTS
            .split('|')
            .map(|piece| piece.as_bytes().to_vec())
            .collect::<Vec<_>>(),
    );
    let inserted = prop_oneof![5 => piece, 1 => proptest::collection::vec(any::<u8>(), 0..4)];
    (
        any::<Index>(),
        any::<bool>(),
        prop_oneof![3 => Just(0_usize), 1 => 0..30_usize],
        inserted,
    )
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn a_corrupted_file_is_refused_or_yields_valid_manifests(
        (message_type, code) in select(vec![("CUSCAR", 85), ("IFCSUM", 785), ("IFTMCS", 705),
            ("COPRAR", 43), ("BAPLIE", 36), ("CODECO", 36), ("COARRI", 98)]),
        edits in proptest::collection::vec(edit(), 1..8),
    ) {
        let mut bytes = SAMPLE.replace("CUSCAR", message_type).replace("BGM+85", &format!("BGM+{code}")).into_bytes();
        for (position, at_next_segment, removed_len, inserted) in edits {
            let mut at = position.index(bytes.len());
            if at_next_segment {
                at += bytes[at..].iter().position(|byte| *byte == b'\n').map_or(0, |end| end + 1);
            }
            bytes.splice(at..(at + removed_len).min(bytes.len()), inserted);
        }
        let _ = (read_envelope(&bytes), read_receipt(&bytes));
        let options = ReadOptions { ports: vec!["NLRTM".parse().unwrap()] };
        let messages = read(&bytes, &options, || [0; 16]).map(|file| file.messages).unwrap_or_default();
        for item in messages.iter().flat_map(|message| &message.items) {
            if let Some(manifest) = item.action.manifest() {
                prop_assert!(manifest.check().is_ok());
            }
        }
    }
}
