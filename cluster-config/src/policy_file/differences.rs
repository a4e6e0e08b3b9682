//! The `[differences]` table of a policy file, which sets the response to each kind of discrepancy between reports.

use std::collections::BTreeMap;

use portcullis_domain::policy::{Difference, Response};

use super::{PolicyFileError, unknown_value};

/// Parses the table into rows sorted by kind.
pub(super) fn read(table: &BTreeMap<String, String>) -> Result<Vec<(Difference, Response)>, PolicyFileError> {
    let responses = [Response::Note, Response::SelectAgain, Response::Stop].map(Response::as_str);
    let mut rows = Vec::new();
    for (kind, response) in table {
        let key = format!("differences.{kind}");
        let kind = kind
            .parse::<Difference>()
            .map_err(|error| PolicyFileError::Shape(format!("{key}: {error}")))?;
        rows.push((
            kind,
            response.parse().map_err(|_| unknown_value(&key, response, responses))?,
        ));
    }
    rows.sort_unstable();
    Ok(rows)
}

pub(super) fn write(rows: &[(Difference, Response)]) -> BTreeMap<String, String> {
    rows.iter()
        .map(|(kind, response)| (kind.as_str().to_owned(), response.as_str().to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::{SELECTIVE, policy_from_toml, policy_to_toml};
    use super::*;

    #[test]
    fn rows_round_trip_in_any_order_and_errors_report_the_key() {
        let parse_rows = |rows: &str| policy_from_toml(&format!("{SELECTIVE}\n[differences]\n{rows}"));
        let policy = parse_rows("load = 'note'\nseal = 'stop'").unwrap();
        assert_eq!(
            policy.differences,
            [(Difference::Seal, Response::Stop), (Difference::Load, Response::Note)]
        );
        assert_eq!(policy_from_toml(&policy_to_toml(&policy).unwrap()), Ok(policy));
        for (rows, key, expected) in [
            ("seals = 'stop'", "differences.seals", "diversion"),
            ("seal = 'halt'", "differences.seal", "select_again"),
        ] {
            let error = parse_rows(rows).unwrap_err().to_string();
            assert!(error.contains(key) && error.contains(expected), "{error}");
        }
    }
}
