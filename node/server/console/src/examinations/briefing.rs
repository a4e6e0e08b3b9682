//! The briefing shown to an examiner before opening a container: hazards, where to search, and the declared contents.

use std::collections::BTreeSet;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::api_client::ApiClient;
use crate::formatting::{format_number, person_name, size_label};
use crate::frame::Frame;
use crate::language::say;
use crate::{air, history, notes, targeting, verdict, viewer};

/// Returns the distinct declared UN numbers, comma-separated.
pub(super) fn dangerous_goods(case: &pb::Inspection) -> Option<String> {
    let goods = case.manifest.iter().flat_map(|manifest| &manifest.goods);
    let numbers: BTreeSet<u32> = goods.filter_map(|item| item.dangerous_goods).collect();
    let numbers: Vec<_> = numbers.iter().map(|number| format!("UN {number:04}")).collect();
    (!numbers.is_empty()).then(|| numbers.join(", "))
}

/// Returns whether the decisive evidence concerns the load's mass, value or type of goods.
fn is_about_whole_load(case: &pb::Inspection) -> bool {
    let decisive = case.headline.as_ref().and_then(|item| item.decisive.as_ref());
    decisive.is_some_and(|item| {
        let mismatch = item
            .finding
            .as_ref()
            .is_some_and(|finding| finding.code == "GOODS_MISMATCH");
        mismatch || item.excess_kg.is_some() || !item.unit_price.is_empty()
    })
}

/// Describes where to search first: the whole load, the analysts' marks, or the most suspicious anomaly in the images.
pub(super) fn search_hint(case: &pb::Inspection) -> Option<String> {
    let mut readings = case.image_reviews.iter().flat_map(|review| &review.readings);
    let is_marked = readings.any(|reading| !reading.marks.is_empty());
    match is_about_whole_load(case) {
        true => Some(say!("exams-whole-load")),
        false if is_marked => Some(say!("exams-analyst-marks")),
        false => viewer::contributing_mark_positions(case)
            .first()
            .map(viewer::describe_position),
    }
}

/// Renders the briefing. `records` holds the earlier results, which appear after the status and the hazards.
pub(super) async fn render(
    api: &ApiClient,
    frame: &Frame,
    case: &pb::Inspection,
    timeline: &[pb::Event],
    records: Markup,
) -> Markup {
    let casework = notes::load_or_default(api, frame, case.number).await;
    let text_notes = casework
        .notes
        .iter()
        .filter(|note| !note.retracted && note.mark.is_none());
    let text_notes: Vec<_> = text_notes.collect();
    html! {
        (crate::changes::notice(&format!("/examinations/{}", case.number), case, timeline, frame.query_param("since")))
        div data-live="head" { p.gist { (verdict::headline_sentence(case)) } (verdict::key_facts(case)) }
        div data-live="radiation" { (notes::radiation_section(&casework)) }
        div data-live="dangerous" { @if let Some(numbers) = dangerous_goods(case) { p.caution { (say!("exams-dangerous", numbers = numbers)) } } }
        div data-live="air-warning" { (air::warning(case)) }
        div data-live="air" { (air::section(case)) }
        (records)
        div data-live="verdicts" { (Box::pin(crate::image_verdicts::section(api, frame, case)).await) }
        section.rule #where {
            header { h2 { (say!("exams-where")) } }
            div data-live="grounds" { (history::referrals(case, timeline)) (targeting::grounds(api, frame, case.number).await) }
            @if !text_notes.is_empty() {
                ul.grounds { @for note in text_notes { li { b { (person_name(&note.by)) ": " } span.typed { (note.text) } } } }
            }
            @if is_about_whole_load(case) { p { b { (say!("exams-whole-load")) } } }
            @else if !viewer::is_marked(case, &casework.notes) { p.m { (say!("exams-no-place")) } }
            (viewer::read_only_images(api, case, &casework.notes).await)
        }
        @if let Some(manifest) = &case.manifest { (declaration_section(case, manifest)) }
    }
}

fn declaration_section(case: &pb::Inspection, manifest: &pb::Manifest) -> Markup {
    html! {
        section.rule #declared data-live="declared" {
            header { h2 { (say!("declared")) } }
            dl.kv {
                dt { (say!("exams-terminal")) } dd { (case.terminal) }
                @if !manifest.size_type.is_empty() {
                    dt { (say!("exams-size")) } dd { (size_label(&manifest.size_type)) }
                }
                dt { (say!("exams-seals")) }
                dd { @if manifest.seals.is_empty() { (say!("exams-no-seal")) } @else { (manifest.seals.join(", ")) } }
                @if manifest.empty { dt { (say!("find-goods")) } dd { (say!("exams-empty")) } }
            }
            ul.grounds {
                @for item in &manifest.goods {
                    @let facts = [
                        item.packages.map(|count| say!("exams-packages", count = count)),
                        item.gross_mass_g.map(|grams| format!("{} kg", format_number(grams / 1000))),
                        Some(item.origin.clone()).filter(|origin| !origin.is_empty()),
                    ];
                    li { (item.description) br; span.m { (facts.into_iter().flatten().collect::<Vec<_>>().join(", ")) } }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn search_hint_points_to_analyst_marks() {
        let mut case = pb::Inspection::default();
        case.image_reviews.resize_with(1, Default::default);
        case.image_reviews[0].readings.resize_with(1, Default::default);
        assert_eq!(search_hint(&case), None);
        case.image_reviews[0].readings[0].marks.resize_with(1, Default::default);
        assert!(search_hint(&case).unwrap().contains("analyst marked"));
    }

    #[test]
    fn an_overweight_container_sends_the_examiner_to_the_whole_load() {
        let mut case = pb::Inspection::default();
        assert_eq!(search_hint(&case), None);
        case.headline
            .get_or_insert_default()
            .decisive
            .get_or_insert_default()
            .excess_kg = Some(7_298);
        assert!(search_hint(&case).unwrap().starts_with("The whole load"));
    }
}
