//! Seeded fuzzing: no source text and no encoded tree causes a panic.

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::targeting::Condition;
use portcullis_rules::{BRACKETS_MAX, SOURCE_MAX, compile};

use crate::encoding::RULE_WITH_EVERY_NODE;
use crate::manual::examples;
use crate::support::battery_shipment;

const FRAGMENTS: &str = "( ) [ ] () [] , . ! - + * / % && || == != < >= in ' \" \\ \\u \\ud800 // \n \r \t { ? ` ä 港 🚢 \0 0 1 0x 0xF 1u \
                      1e9 1.5 9223372036854775808 r b '' 'a' 'ä' true null if goods seals findings container g \
                      .exists(g, .all( .map(g,g) has( size( .size() .lowerAscii() .contains( g.origin container.gross_kg";

/// A xorshift generator, which produces the same sequence on every platform.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 % bound as u64) as usize
    }
}

/// Returns whether the source compiles.
fn compile_and_check(source: &str) -> bool {
    let result = std::panic::catch_unwind(|| compile(source)).unwrap_or_else(|_| panic!("panic on {source:?}"));
    match &result {
        Ok(condition) => {
            assert_eq!(from_bytes(&to_bytes(condition)).as_ref(), Ok(condition), "{source:?}");
            condition.evaluate(&battery_shipment());
        }
        Err(error) => {
            assert!(error.line <= source.split('\n').count(), "{source:?}: {error}");
            error.excerpt(source);
        }
    }
    result.is_ok()
}

#[test]
fn mutated_rules_never_panic() {
    let pieces: Vec<&str> = FRAGMENTS.split(' ').collect();
    let mut corpus = examples();
    corpus.extend([RULE_WITH_EVERY_NODE, "", "1", "(1)"]);
    let mut random = Random(1);
    let mut compiled = 0;
    for _ in 0..10_000 {
        let mut text: Vec<char> = corpus[random.below(corpus.len())].chars().collect();
        for _ in 0..=random.below(4) {
            let start = random.below(text.len() + 1);
            let end = text.len().min(start + random.below(3) * random.below(4));
            text.splice(start..end, pieces[random.below(pieces.len())].chars());
        }
        compiled += usize::from(compile_and_check(&String::from_iter(text)));
    }
    assert!(compiled > 100, "only {compiled} mutants reached the evaluator");
}

#[test]
fn the_longest_and_deepest_rules_fit_into_half_the_default_stack() {
    let run = || {
        for piece in FRAGMENTS
            .split(' ')
            .chain(["1+", "1<", ".a", "[0]", "-1", "!-", "1--", ".f()"])
        {
            let depth = BRACKETS_MAX - 1;
            let body = piece.repeat((SOURCE_MAX - 100) / piece.len());
            compile_and_check(&format!("a{body}1"));
            compile_and_check(&format!("{}{body}1{}", "size(".repeat(depth), ")".repeat(depth)));
        }
    };
    let thread = std::thread::Builder::new().stack_size(1 << 20).spawn(run);
    thread.unwrap().join().unwrap();
}

#[test]
fn mutated_bytes_are_rejected_or_round_trip() {
    let corpus = examples().into_iter().chain([RULE_WITH_EVERY_NODE]);
    let corpus: Vec<_> = corpus.map(|rule| to_bytes(&compile(rule).unwrap())).collect();
    let (mut random, case) = (Random(2), battery_shipment());
    let mut decoded = 0;
    for _ in 0..100_000 {
        let mut bytes = corpus[random.below(corpus.len())].clone();
        for _ in 0..=random.below(3) {
            let at = random.below(bytes.len());
            let bound = [16, 48, 256][random.below(3)];
            bytes[at] = random.below(bound) as u8;
        }
        if let Ok(condition) = from_bytes::<Condition>(&bytes) {
            assert_eq!(to_bytes(&condition), bytes);
            condition.evaluate(&case);
            decoded += 1;
        }
    }
    assert!(decoded > 1000, "only {decoded} mutants reached the evaluator");
}
