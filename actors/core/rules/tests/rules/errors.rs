//! Positions and messages of compile errors.

use portcullis_rules::{BRACKETS_MAX, SOURCE_MAX, compile};

#[test]
fn errors_have_correct_position_and_hint() {
    // `^` marks the expected position and is removed before compiling.
    let cases = [
        ("^ // nothing", "empty"),
        ("^container.gros_kg > 1", "did you mean `container.gross_kg`?"),
        (
            "^dispatch_country == 'CO'",
            "did you mean `container.dispatch_country`?",
        ),
        ("^contaner.empty", "did you mean `container.empty`?"),
        ("^container.hs_code == '1'", "`goods.exists(g, g.hs_code ...)`"),
        ("goods.all(x, ^x.gross > 1)", "did you mean `x.gross_kg`?"),
        ("goods.all(x, ^g.origin == 'CO')", "did you mean `x.origin`?"),
        ("^container.importer == 'A'", "`container` has number, owner"),
        ("container.dispatch_country == ^CO", "strings need quotes"),
        (
            "container.gross_kg ^> '5'",
            "int and string; write the number without quotes",
        ),
        (
            "goods.all(g, g.hs_code ^== 901)",
            "string and int; put the number in quotes",
        ),
        ("goods.all(g, g.hs_code in ['1', ^2])", "put the number in quotes"),
        ("goods.all(g, g.hs_code.startsWith(^'85.07'))", "has only digits"),
        ("container.dispatch_country in ['CO', ^'ec']", "only capital letters"),
        ("container.terminal.lowerAscii() == ^'North'", "can never match"),
        ("container.direction == ^'transshipment'", "\"transhipment\" or"),
        ("container.direction in ['import', ^'port']", "can never match"),
        ("container.direction.contains(^'IMP')", "can never match"),
        ("container.vessel.contains(^'Star')", "capital letters"),
        ("container.voyage != ^'042-W'", "capital letters and digits"),
        ("^'IMO 9000003' == container.vessel_id", "capital letters and digits"),
        ("container.loading_port == ^'EC'", "test a country with `startsWith`"),
        ("container.discharge_port.startsWith(^'de')", "UN/LOCODE"),
        ("^' - ' in bills", "can never match"),
        ("^7 in bills", "`in bills` needs a value of type string"),
        ("size(^bills) > 1", "use `\"NUMBER\" in bills`"),
        ("container.gross_kg > ^1.5", "floating-point"),
        ("container.gross_kg > ^9223372036854775808", "64 bits"),
        ("container.gross_kg == ^null", "has(...)"),
        ("^container.gross_kg", "a rule needs a value of type bool, not int"),
        ("'a' ^+ 'b' == 'ab'", "`+` cannot be applied to string and string"),
        ("'a' in ^{'a': 1}", "maps"),
        ("1 in ^[]", "empty"),
        ("1 in [^size(goods)]", "literals"),
        ("goods.all(a, ^goods.all(b, true))", "nested"),
        ("^seals.exists(s, true)", "in seals"),
        ("goods.exists_one^(g, true)", "only supported loops"),
        ("goods.all^(container, true)", "loop variable"),
        ("container.number.^matches('A.*')", "regular expressions"),
        ("container.number.^startswith('A')", "did you mean `startsWith`?"),
        ("^contains('a', 'b')", "wrong arguments"),
        ("'ää' == 'ö' || has(^goods)", "has() takes a field"),
        ("^'MASS_MISING' in findings", "did you mean \"MASS_MISSING\"?"),
        ("^'SIMULATED' in findings", "cannot test"),
        ("^'HIDDEN_IN_EXERCISE' in findings", "cannot test"),
        ("^'LEFT_UNRELEASED' in findings", "cannot test"),
        ("size(^findings) > 0", "in findings"),
        ("container.gross_kg ^= 1", "`==`"),
        ("true ^AND false", "`&&`"),
        ("container.owner == ^“MSKU”", "straight quotes"),
        ("container.owner == ^'MSKU", "not closed"),
        ("'^\\d' == ''", "escape"),
        ("^(true", "not closed"),
        ("true &&^", "ends in the middle"),
        ("'ää' == 'ö' ^true", "syntax error at `true`"),
        ("true && // ä\n 'ää' == 'ö' && ^container.emty", "did you mean"),
    ];
    let mut failures = Vec::new();
    for (marked, expected) in cases {
        let (before, _) = marked.split_once('^').unwrap();
        let position = (
            before.split('\n').count(),
            before.rsplit('\n').next().unwrap().chars().count() + 1,
        );
        match compile(&marked.replace('^', "")) {
            Err(error) if (error.line, error.column) == position && error.message.contains(expected) => {}
            other => failures.push(format!("{marked}: {other:?}")),
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn an_excerpt_puts_a_caret_under_the_position() {
    let source = "true &&\n\t1 = 1";
    assert_eq!(compile(source).unwrap_err().excerpt(source), " 1 = 1\n   ^");
}

#[test]
fn limits_are_exact() {
    let message = |source: String| compile(&source).unwrap_err().message;
    let padded = |len: usize| format!("{:len$}", "true");
    compile(&padded(SOURCE_MAX)).unwrap();
    assert!(message(padded(SOURCE_MAX + 1)).contains("split it"));

    let nested = |depth| format!("{}true{}", "(".repeat(depth), ")".repeat(depth));
    compile(&nested(BRACKETS_MAX)).unwrap();
    assert!(message(nested(BRACKETS_MAX + 1)).contains("brackets are nested"));

    let sum = |additions| format!("1{} > 0", "+1".repeat(additions));
    compile(&sum(30)).unwrap();
    for additions in [31, 40, 2000] {
        assert!(message(sum(additions)).contains("32 levels"));
    }
    compile(&vec!["true"; 600].join("&&")).unwrap();
}
