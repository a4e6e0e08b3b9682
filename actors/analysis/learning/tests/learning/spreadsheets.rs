//! Tests reading declarations from spreadsheet exports. The files are external test data, and a test reports a skip if
//! its file is absent.

use std::path::PathBuf;

use portcullis_learning::risk::{Record, TrainError, TrainOptions, read_records, train};

fn records(name: &str) -> Option<Vec<Record>> {
    let root = std::env::var_os("PORTCULLIS_TEST_DATA").map(PathBuf::from);
    let path = root.map(|root| root.join(name)).filter(|path| path.exists());
    let Some(path) = path else {
        portcullis_test_support::Missing::OutsideData.skip(name);
        return None;
    };
    Some(read_records(&path).unwrap_or_else(|error| panic!("{error}")))
}

#[test]
fn accepts_semicolons_decimal_commas_and_float_flags() {
    let Some(plain_csv) = records("faults/13-same-with-commas.csv") else {
        return;
    };
    assert_eq!(
        (
            plain_csv.len(),
            plain_csv[0].item.net_mass_g,
            plain_csv[0].item.tax_rate
        ),
        (4, 108_250, 6_500)
    );
    assert_eq!(plain_csv.iter().filter(|record| record.fraud).count(), 2);
    for name in ["faults/13-excel-semicolons.csv", "faults/14-flags-with-point.csv"] {
        let Some(exported) = records(name) else { continue };
        assert_eq!(exported, plain_csv, "{name}");
    }
    let error = train(&plain_csv, &TrainOptions::default(), &|_, _| {}).unwrap_err();
    assert!(
        matches!(error, TrainError::TooFew { .. }),
        "expected only a too-few-rows error: {error}"
    );
}

#[test]
fn excel_workbook_parses_like_csv() {
    let Some(workbook) = records("faults-0.2/26-table.xlsx") else {
        return;
    };
    assert_eq!(Some(workbook), records("faults/13-same-with-commas.csv"));
}
