use proptest::prelude::*;

use super::*;
use crate::base::codec::{from_bytes, to_bytes};
use crate::base::finding::{DETAIL_MAX, Finding, FindingCode};

fn sample() -> Detail {
    let (count, part) = (3_u32, Detail::new("b"));
    detail!(
        "a",
        count,
        m = Value::signed(0.5, 2),
        t = 'x',
        f = true,
        l = Value::list("; ", [part])
    )
}

#[test]
fn encoding_is_pinned() {
    let golden = "ff016105 05636f756e74020133 016d02052b302e3530 0174010000000178 01660301 \
                  016c05000000023b200000000104ff016200";
    assert_eq!(hex::encode(to_bytes(&sample())), golden.replace(' ', ""));
    assert_eq!(from_bytes(&to_bytes(&sample())), Ok(sample()));
    assert_eq!(to_bytes(&Detail::verbatim("old")), to_bytes(&"old".to_owned()));
}

#[test]
fn renders_arguments_as_text_and_never_as_a_pattern() {
    let catalogue = Catalogue::new(&["# a = comment\na = {\" \"}{ $t } = { $n }{ $absent }"]);
    let detail = detail!("a", t = "{ $n }", n = 2, absent = None::<u8>);
    assert_eq!(catalogue.render(&detail), " { $n } = 2");
}

#[test]
fn a_brace_that_starts_no_placeable_is_text() {
    let catalogue = Catalogue::new(&["a = {x} {\"{\"}{ $n } { $n"]);
    assert_eq!(catalogue.render(&detail!("a", n = 2)), "{x} {2 { $n");
}

#[test]
fn changing_a_clone_leaves_the_original_unchanged() {
    let original = detail!("a", inner = Detail::verbatim("long"));
    let mut changed = original.clone().with("n", Value::Flag(true));
    changed.shorten_texts(1);
    assert_eq!(changed.to_string(), "a inner=l n=true");
    assert_eq!(original.to_string(), "a inner=long");
}

#[test]
fn an_unknown_message_shows_all_its_arguments() {
    assert_eq!(sample().to_string(), "a count=3 m=+0.50 t=x f=true l=b");
}

#[test]
fn any_nesting_that_can_be_built_can_be_decoded() {
    let mut inner = Detail::verbatim("core");
    for _ in 0..4 * DEPTH_MAX {
        inner = detail!("a", inner);
        assert_eq!(from_bytes(&to_bytes(&inner)), Ok(inner.clone()));
    }
    assert!(inner.to_string().ends_with("core"));
    assert!(from_bytes::<Detail>(&b"\xff\x01a\x01\x01a\x04".repeat(100_000)).is_err());
}

#[test]
fn a_sentence_grows_no_faster_than_its_detail() {
    let (separator, items) = ("-".repeat(256).into(), vec![Value::Flag(true); 200]);
    let mut x = detail!("a", x = Value::List { separator, items });
    for _ in 2..DEPTH_MAX {
        x = detail!("a", x);
    }
    let catalogue = Catalogue::new(&["a = { $x }{ $x }"]);
    assert!(catalogue.render(&x).len() < 10 * to_bytes(&x).len());
    assert_eq!(catalogue.render(&detail!("a", x = 1)), "11");
}

proptest! {
    #[test]
    fn damaged_bytes_are_rejected_or_canonical(at: prop::sample::Index, byte: u8) {
        let mut bytes = to_bytes(&sample());
        *at.get_mut(&mut bytes) = byte;
        if let Ok(detail) = from_bytes::<Detail>(&bytes) {
            prop_assert_eq!(to_bytes(&detail), bytes);
        }
    }

    #[test]
    fn a_downgraded_finding_has_the_old_bytes_and_equals_the_typed_one(text in "[aü字]{0,600}") {
        let typed = Finding::typed(FindingCode::ValueUnreadable, "field", detail!("a", text));
        let old = Finding::new(FindingCode::ValueUnreadable, "field", format!("a text={text}"));
        prop_assert!(typed.facts.is_some() && typed.detail.len() <= DETAIL_MAX);
        prop_assert_eq!(to_bytes(&legacy::downgraded(&typed)), to_bytes(&old));
        prop_assert_eq!(typed, old);
    }
}
