//! Reads the evaluation of a policy from its report.

use std::path::Path;

use portcullis_domain::id::Digest;
use portcullis_domain::text_file;
use portcullis_proto::v1;
use serde_json::Value;

use super::args::fraction_to_ppm;
use crate::cli::files;
use crate::failure::Failure;

/// Reads the evaluation from a report file. Fails if the report is for a different policy.
pub(super) fn read(file: &Path, policy: Digest) -> Result<v1::PolicyEvaluation, Failure> {
    parse(&files::read(file)?, policy).map_err(|message| {
        files::failure(file, message)
            .with_hint("give the report.json that `portcullis commission` wrote with this policy")
    })
}

fn parse(bytes: &[u8], policy: Digest) -> Result<v1::PolicyEvaluation, String> {
    let text = text_file::decode(bytes).map_err(|error| error.to_string())?;
    let report: Value = serde_json::from_str(&text).map_err(|error| format!("the report is not JSON: {error}"))?;
    match report["policy_digest"].as_str() {
        Some(digest) if digest.eq_ignore_ascii_case(&policy.to_string()) => {}
        Some(digest) => {
            return Err(format!(
                "the report is about policy {digest:.12}, not {:.12}",
                policy.to_string()
            ));
        }
        None => return Err("the report has no policy_digest".to_owned()),
    }
    let count = |rate: &Value, name: &str, key: &str| {
        let count = rate[key].as_u64().and_then(|count| u32::try_from(count).ok());
        count.ok_or_else(|| format!("{name}.{key} is missing or not a count"))
    };
    let rate = |key: &str| {
        let rate = report["hold_rate"][key].as_f64().and_then(fraction_to_ppm);
        rate.ok_or_else(|| format!("hold_rate.{key} is missing or not a fraction from 0 to 1"))
    };
    // Use the report's headline. `detection` is higher: it includes empty containers, and holds for no clear view.
    let mut loads = report["by_load"].as_array().into_iter().flatten();
    let laden = loads.find(|rates| rates["load"] == "laden");
    let found = laden.map(|rates| &rates["threats"]["found"]);
    let (detected, threats) = match found.filter(|found| !found.is_null()).unwrap_or(&report["detection"]) {
        Value::Null => (0, 0),
        found => (count(found, "detection", "count")?, count(found, "detection", "of")?),
    };
    Ok(v1::PolicyEvaluation {
        report_sha256: Digest::of(bytes).0.to_vec().into(),
        // The number of compliant containers. In the report, "of" is the denominator of a rate.
        honest: count(&report["hold_rate"], "hold_rate", "of")?,
        held: count(&report["hold_rate"], "hold_rate", "count")?,
        interval: Some(v1::HoldRateBand {
            low_ppm: rate("low")?,
            high_ppm: rate("high")?,
        }),
        threats,
        detected,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threats_are_counted_as_in_the_headline_of_the_report() {
        let policy = Digest([0xab; 32]);
        let mut report = serde_json::json!({
            "policy_digest": policy.to_string(),
            "hold_rate": {"count": 4, "of": 40, "low": 0.028, "high": 0.237},
            "detection": {"count": 45, "of": 60},
            "by_load": [
                {"load": "empty", "threats": {"found": {"count": 20, "of": 20}}},
                {"load": "laden", "threats": {"found": {"count": 25, "of": 40}}},
            ],
        });
        let counts = |report: &Value| {
            let evaluation = parse(report.to_string().as_bytes(), policy).unwrap();
            (evaluation.detected, evaluation.threats)
        };
        assert_eq!(counts(&report), (25, 40));
        report["by_load"] = Value::Null;
        assert_eq!(counts(&report), (45, 60));
    }

    #[test]
    fn parse_rejects_other_policies_and_names_invalid_fields() {
        let policy = Digest([0xab; 32]);
        let report =
            format!(r#"{{"policy_digest":"{policy}","hold_rate":{{"count":4,"of":40,"low":0.028,"high":0.237}}}}"#);
        let evaluation = parse(report.as_bytes(), policy).unwrap();
        assert_eq!(
            (
                evaluation.held,
                evaluation.honest,
                evaluation.interval.unwrap().high_ppm
            ),
            (4, 40, 237_000)
        );
        let error = |report: &str, policy| parse(report.as_bytes(), policy).unwrap_err();
        assert!(error(&report, Digest([1; 32])).contains("is about policy abababababab, not 010101010101"));
        assert!(error(&report.replace("0.237", "23.7"), policy).starts_with("hold_rate.high"));
        assert!(error(&report.replace("40", "-1"), policy).starts_with("hold_rate.of"));
        assert!(error("[1]", policy).contains("no policy_digest"));
        assert!(error("<html>", policy).contains("not JSON"));
    }
}
