//! `portcullis policy outcomes`: joins examination results with the evidence in the decision log.
//!
//! Results and sampling probabilities come from the cluster's examination records, or from an `--exams` file for
//! examinations that the cluster did not record. The output file is the input of `policy learn --outcomes`.

use std::io::Write as _;
use std::path::Path;

use portcullis_domain::finding::FindingCode;
use portcullis_learning::policy::outcomes::{RANDOM_MIN, check_line};
use portcullis_proto::v1;
use portcullis_proto::v1::get_inspection_request::Target;
use serde_json::{Map, Value, json};
use tempfile::NamedTempFile;

use crate::cli::examination::outcomes::{each, found, probability, selection, table};
use crate::cli::files;
use crate::cli::inspection::get;
use crate::cli::json::to_json;
use crate::cli::search::Period;
use crate::cli::words;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, remark};

/// Fields allowed in a line of the `--exams` file. The other output fields come from the log.
const LISTED: [&str; 4] = ["inspection", "selection", "sampling_probability", "content"];

/// Lists the outcomes of a period, without manifests and evidence.
pub(super) async fn ls(cluster: &Cluster, output: &mut Output, period: Period) -> Result<Exit, Failure> {
    let mut outcomes = Vec::new();
    each(cluster, period, |mut outcome| {
        if let Some(inspection) = &mut outcome.inspection {
            (inspection.manifest, inspection.declarations, inspection.evidence) = (None, Vec::new(), Vec::new());
        }
        outcomes.push(outcome);
        Ok(())
    })
    .await?;
    output.document(
        || json!({ "outcomes": Vec::from_iter(outcomes.iter().map(|one| to_json("ExaminationOutcome", one))) }),
        |layout| table(&outcomes, layout),
    )?;
    Ok(Exit::Ok)
}

/// Writes one line for each container of a period that was scanned and examined.
pub(super) async fn write(cluster: &Cluster, output: &mut Output, period: Period, to: &Path) -> Result<Exit, Failure> {
    let mut file = draft(to)?;
    let (mut written, mut random, mut not_scanned) = (0_u64, 0_u64, 0_u64);
    each(cluster, period, |outcome| {
        let Some(inspection) = outcome.inspection.as_ref().filter(|_| outcome.scanned) else {
            not_scanned += 1;
            return Ok(());
        };
        let refused = |what| Failure::new(Exit::Error, what).field(format!("insp-{}", inspection.number));
        let line = checked_line(recorded(&outcome), inspection).map_err(refused)?;
        written += 1;
        random += u64::from(outcome.random);
        writeln!(file, "{line}").map_err(|error| unwritable(to, &error))
    })
    .await?;
    if written == 0 {
        let what = format!(
            "no container of this period was both scanned and examined ({not_scanned} examined without a scan)"
        );
        return Err(Failure::new(Exit::Error, what)
            .next("choose a longer period, or record examinations: portcullis inspection examine"));
    }
    file.persist(to).map_err(|error| unwritable(to, &error.error))?;
    output.document(
        || json!({ "outcomes": to, "containers": written, "random": random, "not_scanned": not_scanned }),
        |layout| {
            layout.facts(&[
                ("outcomes", to.display().to_string()),
                ("containers", format!("{written}, {random} of them drawn at random")),
                ("left out", format!("{not_scanned} examined without a scan")),
            ])
        },
    )?;
    if random < RANDOM_MIN {
        remark(format!(
            "`policy learn --outcomes` needs at least {RANDOM_MIN} random examinations, and this period has {random}."
        ));
    }
    Ok(Exit::Ok)
}

/// Converts an examination record to the fields used by the `--exams` file.
fn recorded(outcome: &v1::ExaminationOutcome) -> Map<String, Value> {
    let fields = [
        ("selection", json!(selection(outcome))),
        ("sampling_probability", json!(probability(outcome.examination_ppm))),
        ("content", json!(built_in_finds(outcome))),
    ];
    fields
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

/// Creates a temporary file next to `to`, so that `to` is replaced only by complete output.
fn draft(to: &Path) -> Result<NamedTempFile, Failure> {
    let directory = to.parent().filter(|directory| !directory.as_os_str().is_empty());
    NamedTempFile::new_in(directory.unwrap_or(Path::new("."))).map_err(|error| unwritable(to, &error))
}

fn unwritable(to: &Path, error: &std::io::Error) -> Failure {
    files::failure(to, format!("cannot write the file: {error}"))
}

fn checked_line(result: Map<String, Value>, inspection: &v1::Inspection) -> Result<String, String> {
    let line = join(result, inspection)?.to_string();
    check_line(line.as_bytes()).map_err(|(field, why)| format!("field {field}: {why}"))?;
    Ok(line)
}

/// Writes one outcome for each line of the `--exams` file.
pub(super) async fn write_listed(
    cluster: &Cluster,
    output: &mut Output,
    exams: &Path,
    to: &Path,
) -> Result<Exit, Failure> {
    let text = files::read_text(exams)?;
    let mut file = draft(to)?;
    let mut written = 0_usize;
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        let refused = |what: String| files::failure(exams, format!("line {number}: {what}"));
        let (inspection, listed) = listed(line).map_err(refused)?;
        let answer = get(cluster, Target::Inspection(inspection), v1::InspectionView::Full).await?;
        let joined = checked_line(listed, &answer.inspection.unwrap_or_default()).map_err(refused)?;
        writeln!(file, "{joined}").map_err(|error| unwritable(to, &error))?;
        written += 1;
    }
    file.persist(to).map_err(|error| unwritable(to, &error.error))?;
    output.document(
        || json!({ "outcomes": to, "containers": written }),
        |_| format!("Wrote the outcomes of {written} containers to {}", to.display()),
    )?;
    Ok(Exit::Ok)
}

/// Parses a line of the `--exams` file into the inspection number and the remaining fields.
fn listed(line: &str) -> Result<(u64, Map<String, Value>), String> {
    let value: Value = serde_json::from_str(line).map_err(|error| error.to_string())?;
    let Value::Object(mut fields) = value else {
        return Err(format!("expected an object with {}", LISTED.join(", ")));
    };
    if let Some(unknown) = fields.keys().find(|key| !LISTED.contains(&key.as_str())) {
        return Err(format!(
            "field {unknown}: unknown; valid fields are {}",
            LISTED.join(", ")
        ));
    }
    let inspection = fields.remove("inspection").and_then(|number| number.as_u64());
    let inspection = inspection.ok_or("field inspection: expected an inspection number, such as 41")?;
    Ok((inspection, fields))
}

/// Returns the threat families found, excluding custom families, which training does not fit.
fn built_in_finds(outcome: &v1::ExaminationOutcome) -> Vec<String> {
    let mut families = found(outcome);
    families.retain(|family| !outcome.custom_found.contains(family));
    families
}

/// Adds the container's details to an examination result, including the evidence from the manifest and the last pass.
fn join(mut line: Map<String, Value>, inspection: &v1::Inspection) -> Result<Value, String> {
    let Some(conclusion) = &inspection.conclusion else {
        return Err(format!(
            "insp-{} has no recommendation yet, so its evidence is not complete",
            inspection.number
        ));
    };
    let exercise = FindingCode::Simulated.as_str();
    if inspection.findings.iter().any(|finding| finding.code == exercise) {
        return Err(format!(
            "insp-{} was an exercise: there was no container",
            inspection.number
        ));
    }
    let manifest = inspection.manifest.clone().unwrap_or_default();
    let codes: Vec<String> = manifest.goods.into_iter().map(|item| item.commodity_code).collect();
    let last = inspection.evidence.iter().map(|one| one.pass).max().unwrap_or(0);
    let evidence: Vec<Value> = inspection
        .evidence
        .iter()
        .filter(|one| one.pass == 0 || one.pass == last)
        // Training fits only the built-in modalities and leaves custom modalities unchanged.
        .filter(|one| one.sensor_kind.is_empty())
        .filter_map(piece)
        .collect();
    line.insert("container".to_owned(), json!(inspection.equipment_id));
    line.insert("at_ms".to_owned(), json!(conclusion.concluded_at_ms));
    line.insert("empty".to_owned(), json!(manifest.empty));
    line.insert("commodity_codes".to_owned(), json!(codes));
    line.insert("evidence".to_owned(), json!(evidence));
    Ok(Value::Object(line))
}

fn piece(evidence: &v1::Evidence) -> Option<Value> {
    let total = evidence.total.as_ref()?;
    let weights = total.weights.unwrap_or_default();
    let findings: Vec<&str> = evidence
        .findings
        .iter()
        .filter_map(|noted| Some(noted.finding.as_ref()?.code.as_str()))
        .collect();
    Some(json!({
        "modality": words::modality(evidence.modality),
        "ability": words::ability(total.ability),
        "sample": total.sample,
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

    fn inspected() -> v1::Inspection {
        let piece = |modality: v1::Modality, pass, narcotics| v1::Evidence {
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
                piece(v1::Modality::Manifest, 0, 100),
                piece(v1::Modality::Ocr, 1, 200),
                piece(v1::Modality::Ocr, 2, 300),
            ],
            ..v1::Inspection::default()
        }
    }

    const LINE: &str = r#"{"inspection":41,"selection":"random","sampling_probability":0.01,"content":["narcotics"]}"#;

    #[test]
    fn a_line_and_the_log_make_an_outcome_of_the_last_pass() {
        let (number, fields) = listed(LINE).unwrap();
        assert_eq!(number, 41);
        let line = join(fields, &inspected()).unwrap();
        check_line(line.to_string().as_bytes()).unwrap();
        assert_eq!(line["container"], "CBHU6192031");
        assert_eq!(line["evidence"].as_array().unwrap().len(), 2);
        assert_eq!(line["evidence"][1]["weights"]["narcotics"], 300);
        assert_eq!(line["evidence"][1]["sample"], 14);
        assert_eq!(line["evidence"][0]["modality"], "manifest");
    }

    #[test]
    fn an_examination_record_gives_the_same_line_as_a_list_of_exams() {
        let outcome = v1::ExaminationOutcome {
            found: vec![v1::ThreatFamily::Narcotics.into()],
            scan_ppm: 50_000,
            examination_ppm: 10_000,
            random: true,
            ..Default::default()
        };
        let line = checked_line(recorded(&outcome), &inspected()).unwrap();
        assert_eq!(line, checked_line(listed(LINE).unwrap().1, &inspected()).unwrap());
    }

    #[test]
    fn a_list_that_says_too_little_or_too_much_is_refused_with_its_field() {
        for (line, word) in [
            ("[]", "object"),
            ("{", "EOF"),
            (r#"{"selection":"random"}"#, "inspection"),
            (r#"{"inspection":"insp-41"}"#, "inspection"),
            (r#"{"inspection":41,"verdict":"guilty"}"#, "verdict"),
        ] {
            assert!(listed(line).unwrap_err().contains(word), "{line}");
        }
        let (_, fields) = listed(r#"{"inspection":41,"content":[]}"#).unwrap();
        let line = join(fields, &inspected()).unwrap();
        assert!(
            check_line(line.to_string().as_bytes())
                .unwrap_err()
                .1
                .contains("selection")
        );
        let unfinished = v1::Inspection {
            conclusion: None,
            ..inspected()
        };
        assert!(join(Map::new(), &unfinished).unwrap_err().contains("no recommendation"));
    }
}
