//! What an examiner needs to know before opening the doors: hazards, where to look, and what should be inside.

use std::collections::BTreeSet;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::api_client::ApiClient;
use crate::frame::Frame;
use crate::language::say;
use crate::words::{number, person};
use crate::{history, notes, targeting, verdict, viewer};

/// The declared UN numbers, each once.
pub(super) fn dangerous_goods(case: &pb::Inspection) -> Option<String> {
    let goods = case.manifest.iter().flat_map(|manifest| &manifest.goods);
    let numbers: BTreeSet<u32> = goods.filter_map(|item| item.dangerous_goods).collect();
    let numbers: Vec<_> = numbers.iter().map(|number| format!("UN {number:04}")).collect();
    (!numbers.is_empty()).then(|| numbers.join(", "))
}

/// The position of the most suspicious place in the images.
pub(super) fn first_place(case: &pb::Inspection) -> Option<String> {
    viewer::places(case).first().map(viewer::position)
}

/// `records` are the results so far, which follow the status and the hazards.
pub(super) async fn all(
    api: &ApiClient,
    frame: &Frame,
    case: &pb::Inspection,
    timeline: &[pb::Event],
    records: Markup,
) -> Markup {
    let casework = notes::of(api, frame, case.number).await;
    let written = casework
        .notes
        .iter()
        .filter(|note| !note.retracted && note.mark.is_none());
    let written: Vec<_> = written.collect();
    html! {
        p.gist { (verdict::sentence(case)) }
        (notes::radiation(&casework))
        @if let Some(numbers) = dangerous_goods(case) { p.caution { (say!("exams-dangerous", numbers = numbers)) } }
        (records)
        section.rule #where {
            header { h2 { (say!("exams-where")) } }
            (history::referrals(case, timeline))
            (targeting::grounds(api, frame, case.number).await)
            @if !written.is_empty() {
                ul.grounds { @for note in written { li { b { (person(&note.by)) ": " } span.typed { (note.text) } } } }
            }
            @if viewer::places(case).is_empty() { p.m { (say!("exams-no-place")) } }
            (viewer::still(api, case, &casework.notes).await)
        }
        @if let Some(manifest) = &case.manifest { (declared(case, manifest)) }
    }
}

fn declared(case: &pb::Inspection, manifest: &pb::Manifest) -> Markup {
    html! {
        section.rule #declared {
            header { h2 { (say!("declared")) } }
            dl.kv {
                dt { (say!("exams-terminal")) } dd { (case.terminal) }
                @if !manifest.size_type.is_empty() { dt { (say!("exams-size")) } dd { (manifest.size_type) } }
                dt { (say!("exams-seals")) }
                dd { @if manifest.seals.is_empty() { (say!("exams-no-seal")) } @else { (manifest.seals.join(", ")) } }
                @if manifest.empty { dt { (say!("find-goods")) } dd { (say!("exams-empty")) } }
            }
            ul.grounds {
                @for item in &manifest.goods {
                    @let facts = [
                        item.packages.map(|count| say!("exams-packages", count = count)),
                        item.gross_mass_g.map(|grams| format!("{} kg", number(grams / 1000))),
                        Some(item.origin.clone()).filter(|origin| !origin.is_empty()),
                    ];
                    li { (item.description) br; span.m { (facts.into_iter().flatten().collect::<Vec<_>>().join(", ")) } }
                }
            }
        }
    }
}
