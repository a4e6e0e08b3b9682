//! Tests the evaluation of compiled rules.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::{GOODS_ITEMS_MAX, GoodsItem, Manifest, TEXT_MAX};
use portcullis_domain::targeting::Evaluation::{self, Match, NoMatch};
use portcullis_domain::targeting::{Field, Unknown};
use portcullis_rules::compile;

use crate::support::{battery_shipment, inspection};

#[track_caller]
fn check(inspection: &Inspection, rule: &str, expected: Evaluation) {
    let condition = compile(rule).unwrap_or_else(|error| panic!("{rule}: {error}"));
    assert_eq!(condition.evaluate(inspection), expected, "{rule}");
}

fn missing(field: Field) -> Evaluation {
    Evaluation::Unknown(Unknown::Missing(field))
}

#[test]
fn fields_and_operators_give_the_declared_values() {
    for rule in [
        "container.number == 'MSKU1234565' && container.owner == 'MSKU' && container.terminal == 'north'",
        "container.size_type.endsWith('G1') && !container.empty && container.dispatch_country in ['SG', 'MY', 'SG']",
        "container.gross_kg == 12000 && container.tare_kg == 3800",
        "goods.exists(g, g.hs_code == '850760' && g.origin == 'CN' && g.gross_kg == 9900 && g.net_kg == 9000)",
        "goods.exists(x, x.packages == 40 && x.value == 12345 && x.currency == 'EUR' && x.un_number in [3481, 3480])",
        "goods.exists(g, g.description.lowerAscii() == 'akkus fÜr räder' && size(g.description) == 15)",
        "size(goods) == 2 && seals.size() == 1 && 'SL1' in seals && !('SL' in seals)",
        "container.direction == 'import' && container.direction.endsWith('port') && container.vessel == 'NORDIC STAR'",
        "container.vessel_id == '9000003' && container.voyage == '042W'",
        "container.loading_port.startsWith('SG') && container.discharge_port in ['DEHAM', 'DEBRV']",
        "'maeu-123' in bills && 'H7' in bills && !('MAEU12' in bills)",
        "'MASS_MISSING' in findings && !('MASS_ZERO' in findings)",
        "-7 / 2 == -3 && -7 % 2 == -1 && 1 + 2 * 3 - -1 == 8 && -container.tare_kg < 0",
        "1 <= 1 && 1 >= 1 && !(1 < 1) && !(1 > 1) && 1 != 2 && 'Z' < 'a' && true != false",
        "'abc'.contains('b') && !'abc'.startsWith('b') && !'abc'.endsWith('b') && '\\u00e4' == 'ä'",
    ] {
        check(&battery_shipment(), rule, Match);
        check(&battery_shipment(), &format!("!({rule})"), NoMatch);
    }
}

#[test]
fn missing_optional_field_is_unknown_and_fails_presence_test() {
    let mut undeclared_case = inspection(Manifest {
        goods: vec![GoodsItem::default()],
        ..Manifest::default()
    });
    undeclared_case.equipment = EquipmentId::new("12345").unwrap();
    for field in Field::ALL {
        let name = field.name();
        let (expected_equality, expected_presence) = match field.is_optional() {
            true => (missing(*field), NoMatch),
            false => (Match, Match),
        };
        check(
            &undeclared_case,
            &format!("goods.all(item, {name} == {name})"),
            expected_equality,
        );
        check(
            &undeclared_case,
            &format!("goods.all(item, has({name}))"),
            expected_presence,
        );
        check(&battery_shipment(), &format!("goods.exists(item, has({name}))"), Match);
    }
}

#[test]
fn decisive_operand_overrides_unknown_in_either_order() {
    let undeclared_case = inspection(Manifest::default());
    let (test, unknown) = ("container.tare_kg > 0", missing(Field::TareKg));
    for (other, expected) in [
        (["false", "&&"], NoMatch),
        (["true", "&&"], unknown),
        (["true", "||"], Match),
        (["false", "||"], unknown),
    ] {
        let [value, op] = other;
        check(&undeclared_case, &format!("{value} {op} {test}"), expected);
        check(&undeclared_case, &format!("{test} {op} {value}"), expected);
    }
    check(&undeclared_case, &format!("!({test})"), unknown);
}

#[test]
fn decisive_goods_item_overrides_unknown_in_either_order() {
    let mut case = battery_shipment();
    for _ in 0..2 {
        check(&case, "goods.exists(g, g.origin == 'CN')", Match);
        check(&case, "goods.exists(g, g.origin == 'CO')", missing(Field::Origin));
        check(&case, "goods.all(g, g.origin == 'CO')", NoMatch);
        check(&case, "goods.all(g, g.origin == 'CN')", missing(Field::Origin));
        case.manifest.goods.reverse();
    }
}

#[test]
fn undeclared_goods_are_unknown_unless_the_container_is_declared_empty() {
    let mut case = inspection(Manifest::default());
    for rule in ["goods.exists(g, true)", "goods.all(g, false)"] {
        check(&case, rule, Evaluation::Unknown(Unknown::GoodsMissing));
    }
    check(&case, "size(goods) > 0 && goods.all(g, false)", NoMatch);
    case.manifest.empty = true;
    check(&case, "goods.exists(g, true)", NoMatch);
    check(&case, "goods.all(g, false)", Match);
}

#[test]
fn overflow_and_division_by_zero_are_unknown() {
    for (expr, reason) in [
        ("9223372036854775807 + 1", Unknown::Overflow),
        ("-9223372036854775808 - 1", Unknown::Overflow),
        ("9223372036854775807 * 2", Unknown::Overflow),
        ("-9223372036854775808 / -1", Unknown::Overflow),
        ("-9223372036854775808 % -1", Unknown::Overflow),
        ("-(-9223372036854775808)", Unknown::Overflow),
        ("1 / 0", Unknown::DivisionByZero),
        ("1 % 0", Unknown::DivisionByZero),
    ] {
        check(
            &battery_shipment(),
            &format!("{expr} == 0"),
            Evaluation::Unknown(reason),
        );
    }
}

#[test]
fn step_budget_allows_20_keywords_but_not_80_on_largest_manifest() {
    let item = GoodsItem {
        description: "x".repeat(TEXT_MAX).into(),
        ..GoodsItem::default()
    };
    let largest = inspection(Manifest {
        goods: vec![item; GOODS_ITEMS_MAX],
        ..Manifest::default()
    });
    let rule_with_keywords = |count| {
        let tests = vec!["g.description.lowerAscii().contains('y')"; count];
        format!("goods.exists(g, {})", tests.join(" || "))
    };
    check(&largest, &rule_with_keywords(20), NoMatch);
    let exceeded = Evaluation::Unknown(Unknown::BudgetExceeded);
    check(&largest, &rule_with_keywords(80), exceeded);
    check(&largest, &format!("{} || true", rule_with_keywords(80)), exceeded);
}
