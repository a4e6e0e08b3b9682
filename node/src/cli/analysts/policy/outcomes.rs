//! `portcullis policy outcomes`: joins examination results with the evidence in the decision log.
//!
//! Results and sampling probabilities come from the cluster's examination records, or from an `--exams` file for
//! examinations that the cluster did not record. The output file is the input of `policy learn --outcomes`.

use std::io::Write as _;
use std::path::Path;

use portcullis_domain::finding::FindingCode;
use portcullis_learning::policy::outcomes::{RANDOM_SAMPLES_MIN, check_line};
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::{Map, Value, json};
use tempfile::NamedTempFile;

use crate::cli::common::words;
use crate::cli::files;
use crate::cli::json::to_json;
use crate::cli::officers::examination::outcomes::{
    for_each, found_families, ppm_to_probability, selection_label, table,
};
use crate::cli::officers::inspection::fetch_inspection;
use crate::cli::officers::search::Period;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// Fields allowed in a line of the `--exams` file. The other output fields come from the log.
const EXAM_FIELDS: [&str; 4] = ["inspection", "selection", "sampling_probability", "content"];

/// Lists the outcomes of a period, without manifests and evidence.
pub(super) async fn ls(cluster: &Cluster, output: &mut Output, period: Period) -> Result<Exit, Failure> {
    let mut outcomes = Vec::new();
    for_each(cluster, period, |mut outcome| {
        if let Some(inspection) = &mut outcome.inspection {
            (inspection.manifest, inspection.declarations, inspection.evidence) = (None, Vec::new(), Vec::new());
        }
        outcomes.push(outcome);
        Ok(())
    })
    .await?;
    output.print_document(
        || json!({ "outcomes": Vec::from_iter(outcomes.iter().map(|item| to_json("ExaminationOutcome", item))) }),
        |layout| table(&outcomes, layout),
    )?;
    Ok(Exit::Ok)
}

/// Writes one line for each container of a period that was scanned and examined.
pub(super) async fn write(cluster: &Cluster, output: &mut Output, period: Period, to: &Path) -> Result<Exit, Failure> {
    let mut file = temp_file_for(to)?;
    let (mut written, mut random, mut not_scanned) = (0_u64, 0_u64, 0_u64);
    for_each(cluster, period, |outcome| {
        let Some(inspection) = outcome.inspection.as_ref().filter(|_| outcome.scanned) else {
            not_scanned += 1;
            return Ok(());
        };
        let to_failure = |message| Failure::new(Exit::Error, message).with_field(format!("insp-{}", inspection.number));
        let line = build_outcome_line(exam_fields(&outcome), inspection).map_err(to_failure)?;
        written += 1;
        random += u64::from(outcome.random);
        writeln!(file, "{line}").map_err(|error| write_failure(to, &error))
    })
    .await?;
    if written == 0 {
        let message = format!(
            "no container of this period was both scanned and examined ({not_scanned} examined without a scan)"
        );
        return Err(Failure::new(Exit::Error, message)
            .with_hint("choose a longer period, or record examinations: portcullis inspection examine"));
    }
    file.persist(to).map_err(|error| write_failure(to, &error.error))?;
    output.print_document(
        || json!({ "outcomes": to, "containers": written, "random": random, "not_scanned": not_scanned }),
        |layout| {
            layout.key_values(&[
                ("outcomes", to.display().to_string()),
                ("containers", format!("{written}, {random} of them drawn at random")),
                ("left out", format!("{not_scanned} examined without a scan")),
            ])
        },
    )?;
    if random < RANDOM_SAMPLES_MIN {
        print_stderr(format!(
            "`policy learn --outcomes` needs at least {RANDOM_SAMPLES_MIN} random examinations, and this period has {random}."
        ));
    }
    Ok(Exit::Ok)
}

/// Converts an examination record to the fields used by the `--exams` file.
fn exam_fields(outcome: &v1::ExaminationOutcome) -> Map<String, Value> {
    let fields = [
        ("selection", json!(selection_label(outcome))),
        (
            "sampling_probability",
            json!(ppm_to_probability(outcome.examination_ppm)),
        ),
        ("content", json!(built_in_finds(outcome))),
    ];
    fields
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// Creates a temporary file next to `to`, so that `to` is replaced only by complete output.
fn temp_file_for(to: &Path) -> Result<NamedTempFile, Failure> {
    let directory = to.parent().filter(|directory| !directory.as_os_str().is_empty());
    NamedTempFile::new_in(directory.unwrap_or(Path::new("."))).map_err(|error| write_failure(to, &error))
}

fn write_failure(to: &Path, error: &std::io::Error) -> Failure {
    files::failure(to, format!("cannot write the file: {error}"))
}

fn build_outcome_line(result: Map<String, Value>, inspection: &v1::Inspection) -> Result<String, String> {
    let line = join_evidence(result, inspection)?.to_string();
    check_line(line.as_bytes()).map_err(|(field, reason)| format!("field {field}: {reason}"))?;
    Ok(line)
}

/// Writes one outcome for each line of the `--exams` file.
pub(super) async fn write_from_exams_file(
    cluster: &Cluster,
    output: &mut Output,
    exams: &Path,
    to: &Path,
) -> Result<Exit, Failure> {
    let text = files::read_text(exams)?;
    let mut file = temp_file_for(to)?;
    let mut written = 0_usize;
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        let to_failure = |message: String| files::failure(exams, format!("line {number}: {message}"));
        let (inspection, fields) = parse_exam_line(line).map_err(to_failure)?;
        let response = fetch_inspection(cluster, Target::Inspection(inspection), v1::InspectionView::Full).await?;
        let joined = build_outcome_line(fields, &response.inspection.unwrap_or_default()).map_err(to_failure)?;
        writeln!(file, "{joined}").map_err(|error| write_failure(to, &error))?;
        written += 1;
    }
    file.persist(to).map_err(|error| write_failure(to, &error.error))?;
    output.print_document(
        || json!({ "outcomes": to, "containers": written }),
        |_| format!("Wrote the outcomes of {written} containers to {}", to.display()),
    )?;
    Ok(Exit::Ok)
}

/// Parses a line of the `--exams` file into the inspection number and the remaining fields.
fn parse_exam_line(line: &str) -> Result<(u64, Map<String, Value>), String> {
    let value: Value = serde_json::from_str(line).map_err(|error| error.to_string())?;
    let Value::Object(mut fields) = value else {
        return Err(format!("expected an object with {}", EXAM_FIELDS.join(", ")));
    };
    if let Some(unknown) = fields.keys().find(|key| !EXAM_FIELDS.contains(&key.as_str())) {
        return Err(format!(
            "field {unknown}: unknown; valid fields are {}",
            EXAM_FIELDS.join(", ")
        ));
    }
    let inspection = fields.remove("inspection").and_then(|number| number.as_u64());
    let inspection = inspection.ok_or("field inspection: expected an inspection number, such as 41")?;
    Ok((inspection, fields))
}

/// Returns the built-in threat families that were found. Custom families are excluded, because they are not trained.
fn built_in_finds(outcome: &v1::ExaminationOutcome) -> Vec<String> {
    let mut families = found_families(outcome);
    families.retain(|family| !outcome.custom_found.contains(family));
    families
}

/// Adds the container's details to an examination result, including the evidence from the manifest and the last pass.
fn join_evidence(mut line: Map<String, Value>, inspection: &v1::Inspection) -> Result<Value, String> {
    let Some(conclusion) = &inspection.conclusion else {
        return Err(format!(
            "insp-{} has no recommendation yet, so its evidence is not complete",
            inspection.number
        ));
    };
    let exercise_code = FindingCode::Simulated.as_str();
    if inspection.findings.iter().any(|finding| finding.code == exercise_code) {
        return Err(format!(
            "insp-{} was an exercise: there was no container",
            inspection.number
        ));
    }
    let manifest = inspection.manifest.clone().unwrap_or_default();
    let codes: Vec<String> = manifest.goods.into_iter().map(|item| item.commodity_code).collect();
    let last_pass = inspection.evidence.iter().map(|entry| entry.pass).max().unwrap_or(0);
    let evidence: Vec<Value> = inspection
        .evidence
        .iter()
        // Pass 0 is the evidence from the manifest.
        .filter(|entry| entry.pass == 0 || entry.pass == last_pass)
        // Training fits only the built-in modalities and leaves custom modalities unchanged.
        .filter(|entry| entry.sensor_kind.is_empty())
        .filter_map(evidence_json)
        .collect();
    line.insert("container".to_owned(), json!(inspection.equipment_id));
    line.insert("at_ms".to_owned(), json!(conclusion.concluded_at_ms));
    line.insert("empty".to_owned(), json!(manifest.empty));
    line.insert("commodity_codes".to_owned(), json!(codes));
    line.insert("evidence".to_owned(), json!(evidence));
    Ok(Value::Object(line))
}

fn evidence_json(evidence: &v1::Evidence) -> Option<Value> {
    let cumulative_evidence = evidence.total.as_ref()?;
    let weights = cumulative_evidence.weights.unwrap_or_default();
    let findings: Vec<&str> = evidence
        .findings
        .iter()
        .filter_map(|noted| Some(noted.finding.as_ref()?.code.as_str()))
        .collect();
    Some(json!({
        "modality": words::modality(evidence.modality),
        // How well the source could see the load.
        "ability": words::ability(cumulative_evidence.ability),
        "sample": cumulative_evidence.sample,
        "weights": {
            "narcotics": weights.narcotics, "explosives": weights.explosives, "nuclear": weights.nuclear,
            "weapons": weights.weapons, "people": weights.people, "undeclared": weights.undeclared,
        },
        "findings": findings,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_inspection() -> v1::Inspection {
        let make_evidence = |modality: v1::Modality, pass, narcotics| v1::Evidence {
            pass,
            modality: modality as i32,
            total: Some(v1::EvidenceStep {
                sample: pass * 7,
                ability: v1::Ability::Clear as i32,
                weights: Some(v1::MilliDecibans {
                    narcotics,
                    ..v1::MilliDecibans::default()
                }),
            }),
            findings: vec![v1::NotedFinding {
                sample: 0,
                finding: Some(v1::Finding {
                    code: "OCR_UNCERTAIN".to_owned(),
                    ..v1::Finding::default()
                }),
            }],
            ..v1::Evidence::default()
        };
        v1::Inspection {
            number: 41,
            equipment_id: "CBHU6192031".to_owned(),
            conclusion: Some(v1::Conclusion {
                concluded_at_ms: 5,
                ..v1::Conclusion::default()
            }),
            evidence: vec![
                make_evidence(v1::Modality::Manifest, 0, 100),
                make_evidence(v1::Modality::Ocr, 1, 200),
                make_evidence(v1::Modality::Ocr, 2, 300),
            ],
            ..v1::Inspection::default()
        }
    }

    const LINE: &str = r#"{"inspection":41,"selection":"random","sampling_probability":0.01,"content":["narcotics"]}"#;

    #[test]
    fn outcome_uses_evidence_from_manifest_and_last_pass() {
        let (number, fields) = parse_exam_line(LINE).unwrap();
        assert_eq!(number, 41);
        let line = join_evidence(fields, &sample_inspection()).unwrap();
        check_line(line.to_string().as_bytes()).unwrap();
        assert_eq!(line["container"], "CBHU6192031");
        assert_eq!(line["evidence"].as_array().unwrap().len(), 2);
        assert_eq!(line["evidence"][1]["weights"]["narcotics"], 300);
        assert_eq!(line["evidence"][1]["sample"], 14);
        assert_eq!(line["evidence"][0]["modality"], "manifest");
    }

    #[test]
    fn examination_record_and_exams_file_give_the_same_line() {
        let outcome = v1::ExaminationOutcome {
            found: vec![v1::ThreatFamily::Narcotics.into()],
            scan_ppm: 50_000,
            examination_ppm: 10_000,
            random: true,
            ..Default::default()
        };
        let line = build_outcome_line(exam_fields(&outcome), &sample_inspection()).unwrap();
        assert_eq!(
            line,
            build_outcome_line(parse_exam_line(LINE).unwrap().1, &sample_inspection()).unwrap()
        );
    }

    #[test]
    fn errors_name_the_missing_or_unknown_field() {
        for (line, word) in [
            ("[]", "object"),
            ("{", "EOF"),
            (r#"{"selection":"random"}"#, "inspection"),
            (r#"{"inspection":"insp-41"}"#, "inspection"),
            (r#"{"inspection":41,"verdict":"guilty"}"#, "verdict"),
        ] {
            assert!(parse_exam_line(line).unwrap_err().contains(word), "{line}");
        }
        let (_, fields) = parse_exam_line(r#"{"inspection":41,"content":[]}"#).unwrap();
        let line = join_evidence(fields, &sample_inspection()).unwrap();
        assert!(
            check_line(line.to_string().as_bytes())
                .unwrap_err()
                .1
                .contains("selection")
        );
        let unfinished = v1::Inspection {
            conclusion: None,
            ..sample_inspection()
        };
        assert!(
            join_evidence(Map::new(), &unfinished)
                .unwrap_err()
                .contains("no recommendation")
        );
    }
}
