//! `docs/targeting.md` agrees with the code.

use portcullis_domain::targeting::{DEPTH_MAX, ENCODED_MAX, STEPS_MAX, VISIBLE_FINDINGS};
use portcullis_rules::{BRACKETS_MAX, SOURCE_MAX, compile, fields};

const MANUAL: &str = include_str!("../../../../docs/targeting.md");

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
fn every_field_and_finding_is_listed() {
    for field in fields() {
        let optional = if field.optional { "yes" } else { "no" };
        let row = format!(
            "| `{}` | {} | {optional} | {} |",
            field.name, field.type_name, field.description
        );
        assert!(MANUAL.contains(&row), "the manual lacks {row}");
    }
    for code in VISIBLE_FINDINGS {
        assert!(MANUAL.contains(&format!("`{code}`")), "the manual lacks {code}");
    }
}

#[test]
fn every_limit_is_listed() {
    let manual = MANUAL.replace(',', "");
    for limit in [SOURCE_MAX, BRACKETS_MAX, DEPTH_MAX, ENCODED_MAX, STEPS_MAX] {
        assert!(manual.contains(&format!("| {limit} ")), "the manual lacks {limit}");
    }
}
