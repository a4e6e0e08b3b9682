//! Tests the canonical binary encoding of conditions.

use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::targeting::{Condition, Expr, InvalidCondition, MAX_ENCODED_BYTES};
use portcullis_rules::compile;

pub(crate) const RULE_WITH_EVERY_NODE: &str = "goods.all(g, !has(g.origin) || g.origin in ['B', 'A']) && size(goods) in [2] \
                                     && size(seals) < 3 && 'S' in seals && 'MASS_ZERO' in findings && true";

#[test]
fn the_encoding_is_stable() {
    let tree: &[&[u8]] = &[
        &[13, 0, 0, 0, 6],
        &[15, 2, 14, 0, 0, 0, 2, 9, 1, 5, 34],
        &[12, 4, 34, 0, 0, 0, 2, 0, 0, 0, 1, b'A', 0, 0, 0, 1, b'B'],
        &[11, 7, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 2],
        &[10, 3, 8, 2, 0, 0, 0, 0, 0, 0, 0, 3],
        &[9, 5, 3, 0, 0, 0, 1, b'S'],
        &[6, 42, 1, 1],
    ];
    let (condition, bytes) = (compile(RULE_WITH_EVERY_NODE).unwrap(), to_bytes(&tree.concat()));
    assert_eq!(to_bytes(&condition), bytes);
    assert_eq!(from_bytes(&bytes), Ok(condition));
}

#[test]
fn decoding_rejects_invalid_trees() {
    let negations = |count| [[9, 1].repeat(count), vec![1, 1]].concat();
    from_bytes::<Condition>(&to_bytes(&negations(31))).unwrap();
    for (tree, expected) in [
        (negations(32), "levels deep"),
        (negations(8000), "levels deep"),
        (vec![1; MAX_ENCODED_BYTES + 1], "larger than"),
        (vec![7], "wrong type"),
        (vec![10, 1, 7, 1, 1], "wrong type"),
        (vec![10, 3, 1, 1, 1, 1], "wrong type"),
        (vec![5, 34], "outside a loop"),
        (vec![15, 1, 15, 1, 1, 1], "nested"),
        (vec![6, 143], "SIMULATED"),
        (vec![12, 4, 1, 0, 0, 0, 2, 0, 0, 0, 1, b'A', 0, 0, 0, 0], "ascending"),
        (vec![13, 0, 0, 0, 0], "too short"),
        (vec![13, 255, 255, 255, 255], "end of input"),
        (vec![1, 1, 0], "trailing"),
        (vec![16], "unknown tag"),
    ] {
        let error = from_bytes::<Condition>(&to_bytes(&tree)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error} lacks {expected}");
    }
}

#[test]
fn constructor_rejects_condition_too_large_to_decode() {
    let large = Expr::And(vec![Expr::Bool(true); MAX_ENCODED_BYTES]);
    assert_eq!(Condition::new(large), Err(InvalidCondition::TooLarge));
}
