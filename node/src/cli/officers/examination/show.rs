//! `portcullis inspection examination`.

use std::path::{Path, PathBuf};

use portcullis_domain::examination::Subcategory;
use portcullis_proto::v1;
use portcullis_wire::examination::encode_subcategory;
use portcullis_wire::photo::photo_format;
use serde_json::json;

use super::{fetch_inspection_or_default, method_name};
use crate::cli::common::words;
use crate::cli::files;
use crate::cli::json::to_json;
use crate::cli::officers::{air, search};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::{Output, print_stderr};
use crate::time;

pub(super) async fn run(
    cluster: &Cluster,
    output: &mut Output,
    examination: &v1::GetExaminationResponse,
    photos_to: Option<&Path>,
) -> Result<Exit, Failure> {
    let saved_photos = match photos_to {
        Some(directory) => save_photos(cluster, examination, directory).await?,
        None => Vec::new(),
    };
    let saved_photos: Vec<String> = saved_photos.iter().map(|file| file.display().to_string()).collect();
    let case = fetch_inspection_or_default(cluster, examination.inspection).await;
    output.print_document(
        || {
            let mut json = to_json("GetExaminationResponse", examination);
            json["photo_files"] = json!(saved_photos);
            json
        },
        |layout| {
            render_examination(examination, layout)
                + &air::render_section(&case, layout)
                + &layout.section("Saved photos", |layout| layout.bullets(&saved_photos))
        },
    )?;
    Ok(Exit::Ok)
}

async fn save_photos(
    cluster: &Cluster,
    examination: &v1::GetExaminationResponse,
    directory: &Path,
) -> Result<Vec<PathBuf>, Failure> {
    std::fs::create_dir_all(directory)
        .map_err(|error| files::failure(directory, format!("cannot create the directory: {error}")))?;
    let (inspection, mut saved_photos) = (examination.inspection, Vec::new());
    for (photo, number) in examination.photos.iter().zip(1_u32..) {
        let request = v1::GetPhotoRequest {
            inspection,
            photo: photo.clone(),
            consistency: v1::Consistency::Quorum.into(),
        };
        let photo = cluster.call(&request).await?;
        if photo.erased {
            print_stderr(format!("Photo {number} was erased."));
            continue;
        }
        let extension = photo_format(&photo.content).map_or("bin", |format| format.extension);
        let file = directory.join(format!("insp-{inspection}-photo-{number}.{extension}"));
        files::write(&file, &photo.content)?;
        saved_photos.push(file);
    }
    Ok(saved_photos)
}

fn render_examination(examination: &v1::GetExaminationResponse, layout: Layout) -> String {
    let records = &examination.records;
    let state = match (examination.examination_due, records.is_empty()) {
        (true, _) => "due",
        (false, true) => "none recorded",
        (false, false) => "recorded",
    };
    let mut text = layout.key_values(&[
        ("inspection", format!("insp-{}", examination.inspection)),
        ("container", examination.equipment_id.clone()),
        ("outcome", search::outcome_label(examination.outcome())),
        ("examination", state.to_owned()),
        ("photos", examination.photos.len().to_string()),
    ]) + "\n";
    for (record, number) in records.iter().zip(1..) {
        // `number` counts from 1, so as an index it refers to the following record.
        let suffix = match records.get(number) {
            None => " (current)",
            Some(next) if next.correction.is_some() => " (corrected)",
            Some(_) => "",
        };
        text += &layout.section(&format!("Record {number}{suffix}"), |layout| {
            render_record(record, layout)
        });
    }
    text
}

fn render_record(record: &v1::ExaminationVersion, layout: Layout) -> String {
    let result = record.result.clone().unwrap_or_default();
    let recorded = format!(
        "{} by {}, log entry {}",
        time::format_date_time(record.recorded_at_ms),
        record.by,
        record.entry
    );
    let mut fields = vec![
        ("recorded", recorded),
        ("correction", record.correction.clone().unwrap_or_default()),
        ("method", method_name(result.method())),
        ("examined", time::format_date_time(result.examined_at_ms())),
        (
            "duration",
            result
                .minutes
                .map(|minutes| format!("{minutes} min"))
                .unwrap_or_default(),
        ),
    ];
    fields.extend(result.nothing_found.then(|| ("found", "nothing".to_owned())));
    fields.extend(result.finds.iter().map(|find| ("found", describe_find(find))));
    fields.extend([
        ("duty", result.duty.as_ref().map(format_amount).unwrap_or_default()),
        ("fines", result.fines.as_ref().map(format_amount).unwrap_or_default()),
        ("new seal", result.new_seal.unwrap_or_default()),
        ("notes", result.notes),
    ]);
    layout.key_values(&fields)
}

fn format_amount(v1::Amount { hundredths, currency }: &v1::Amount) -> String {
    format!("{}.{:02} {currency}", hundredths / 100, hundredths % 100)
}

fn describe_find(find: &v1::ExaminationFind) -> String {
    let mut subcategories = Subcategory::ALL.into_iter();
    let mut text = match subcategories.find(|known| encode_subcategory(Some(*known)) == find.subcategory()) {
        Some(subcategory) => format!("{}: {}", subcategory.as_str(), find.goods),
        None => format!(
            "{}: {}",
            words::family_or_custom(find.family, &find.custom_family),
            find.goods
        ),
    };
    if let Some(thousandths) = find.quantity_thousandths {
        let number = format!("{}.{:03}", thousandths / 1000, thousandths % 1000);
        text += &format!(", {} {}", number.trim_end_matches('0').trim_end_matches('.'), find.unit);
    }
    if let Some(value) = &find.value {
        text += &format!(", worth {}", format_amount(value));
    }
    if !find.hiding_place.is_empty() {
        text += &format!("; hiding place: {}", find.hiding_place);
    }
    text
}
