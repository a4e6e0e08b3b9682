//! The recorded results of a container's examinations.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::result::{method_label, subcategory_label};
use crate::formatting::{family_display_name, full_timestamp, person_name, summarize_finds};
use crate::input_format::localize_decimal;
use crate::language::say;

/// Renders all records, newest first.
pub(super) fn render(examination: &pb::GetExaminationResponse) -> Markup {
    let records = &examination.records;
    let is_replaced = |index: usize| records.get(index + 1).is_some_and(|next| next.correction.is_some());
    html! { @for (index, record) in records.iter().enumerate().rev() { (render_record(record, is_replaced(index))) } }
}

/// Summarizes the first finds of the latest record in one line.
pub(super) fn finds_summary(examination: &pb::GetExaminationResponse) -> String {
    let result = examination.records.last().and_then(|record| record.result.as_ref());
    let finds = result.map_or(&[][..], |result| &result.finds);
    summarize_finds(
        finds
            .iter()
            .map(|find| (&*find.goods, find.quantity_thousandths, &*find.unit)),
    )
}

fn render_record(record: &pb::ExaminationVersion, replaced: bool) -> Markup {
    let result = record.result.clone().unwrap_or_default();
    html! {
        article.examined.replaced[replaced] {
            h3 {
                @if result.nothing_found { (say!("exams-nothing-found")) } @else { (say!("exams-found")) }
                @if replaced { " " span.sim { (say!("exams-replaced")) } }
            }
            @if !result.finds.is_empty() { ul { @for find in &result.finds { li { (render_find(find)) } } } }
            dl.kv {
                dt { (say!("exams-method")) }
                dd { (method_label(result.method())) @if let Some(minutes) = result.minutes { ", " (minutes) " min" } }
                @if let Some(examined) = result.examined_at_ms { dt { (say!("exams-examined")) } dd { (full_timestamp(examined)) } }
                @if let Some(duty) = &result.duty { dt { (say!("exams-duty")) } dd { (render_amount(duty)) } }
                @if let Some(fines) = &result.fines { dt { (say!("exams-fines")) } dd { (render_amount(fines)) } }
                @if let Some(seal) = &result.new_seal { dt { (say!("exams-new-seal")) } dd { (seal) } }
                @if !result.notes.is_empty() { dt { (say!("exams-notes")) } dd.typed { (result.notes) } }
                @if let Some(reason) = &record.correction { dt { (say!("exams-correction")) } dd { (reason) } }
                dt { (say!("exams-recorded")) } dd { (full_timestamp(record.recorded_at_ms)) ", " (person_name(&record.by)) }
            }
        }
    }
}

fn render_amount(amount: &pb::Amount) -> Markup {
    html! { (localize_decimal(amount.hundredths.unsigned_abs(), 2)) " " (amount.currency) }
}

fn render_find(find: &pb::ExaminationFind) -> Markup {
    let category = subcategory_label(find.subcategory());
    let category = category.unwrap_or_else(|| family_display_name(find.family(), &find.custom_family));
    html! {
        b { (category) ": " } (find.goods)
        @if let Some(quantity) = find.quantity_thousandths { ", " (localize_decimal(quantity, 3)) " " (find.unit) }
        @if let Some(value) = &find.value { ", " (render_amount(value)) }
        @if !find.hiding_place.is_empty() { br; (say!("find-place")) ": " (find.hiding_place) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_only_corrected_records_as_replaced_and_escapes_notes() {
        let record = |notes: &str, correction: Option<&str>| pb::ExaminationVersion {
            result: Some(pb::ExaminationResult {
                notes: notes.to_owned(),
                ..Default::default()
            }),
            correction: correction.map(str::to_owned),
            ..Default::default()
        };
        let examination = pb::GetExaminationResponse {
            records: vec![
                record("first", None),
                record("<b>second", None),
                record("third", Some("flour")),
            ],
            ..Default::default()
        };
        let rendered = render(&examination).into_string();
        let replaced: Vec<_> = rendered
            .split("<article")
            .filter(|article| article.contains("Replaced"))
            .collect();
        assert!(
            replaced.len() == 1 && replaced[0].contains("&lt;b&gt;second"),
            "{rendered}"
        );
    }
}
