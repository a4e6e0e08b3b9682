//! Checks that `docs/reference/rule-language.md` matches the code.

use portcullis_domain::targeting::{DEPTH_MAX, MAX_ENCODED_BYTES, STEPS_MAX};
use portcullis_rules::{BRACKETS_MAX, SOURCE_MAX, compile};

const MANUAL: &str = include_str!("../../../../../docs/reference/rule-language.md");

pub(crate) fn examples() -> Vec<&'static str> {
    let blocks = MANUAL.split("```cel\n").skip(1);
    blocks.map(|block| block.split_once("```").unwrap().0).collect()
}

#[test]
fn every_example_compiles() {
    assert!(examples().len() >= 5);
    for example in examples() {
        compile(example).unwrap_or_else(|error| panic!("{example}{error}"));
    }
    assert!(MANUAL.contains(&compile("container.gros_kg > 1").unwrap_err().to_string()));
}

#[test]
fn every_limit_is_listed() {
    let manual = MANUAL.replace(',', "");
    for limit in [SOURCE_MAX, BRACKETS_MAX, DEPTH_MAX, MAX_ENCODED_BYTES, STEPS_MAX] {
        assert!(manual.contains(&format!("| {limit} ")), "the manual lacks {limit}");
    }
}
