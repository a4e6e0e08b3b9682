//! Renders the measurements and findings of all detectors except the X-ray scanners.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;

use crate::api_client::ApiClient;
use crate::formatting::source_display_name;
use crate::language::say;
use crate::score_breakdown::contribution_label;
use crate::verdict::finding;
use crate::viewer::{device, headline_evidence, is_image, unavailable_notice};
use crate::{charts, readings};

type ChartRenderer = fn(&[Content]) -> Option<Markup>;

/// Renders one section per detector, with a chart if its modality has one.
pub(crate) async fn detector_sections(api: &ApiClient, case: &pb::Inspection) -> Markup {
    let is_wide = |item: &pb::Evidence| matches!(item.modality(), pb::Modality::Radiation | pb::Modality::Trace);
    let mut non_image_evidence: Vec<_> = headline_evidence(case)
        .filter(|item| !is_image(item.modality()))
        .collect();
    non_image_evidence.sort_by_key(|item| !is_wide(item));
    html! {
        @if !non_image_evidence.is_empty() {
            div.tri {
                @for evidence in non_image_evidence {
                    section.rule.w3[is_wide(evidence)] { (section(case, evidence, &chart(api, case, evidence).await)) }
                }
            }
        }
    }
}

/// Returns the chart renderer for the evidence's modality, if any.
pub(crate) fn chart_renderer(evidence: &pb::Evidence) -> Option<ChartRenderer> {
    let draw: ChartRenderer = match evidence.modality() {
        pb::Modality::Radiation => charts::radiation,
        pb::Modality::Trace => charts::trace,
        pb::Modality::Weighbridge => charts::weighbridge,
        pb::Modality::Magnetometer => charts::magnetometers,
        pb::Modality::Ocr => charts::camera,
        _ => return None,
    };
    Some(draw)
}

/// Renders the raw score of a custom sensor kind.
pub(crate) fn render_raw_score(evidence: &pb::Evidence) -> Markup {
    let score = evidence.score_millionths.map(|score| (score as f64 / 1e6).to_string());
    html! { @if let Some(score) = score { p.s { (say!("raw-score", score = score)) } } }
}

async fn chart(api: &ApiClient, case: &pb::Inspection, evidence: &pb::Evidence) -> Markup {
    let Some(draw) = chart_renderer(evidence) else {
        return render_raw_score(evidence);
    };
    match readings::load_for_device(api, case.number, device(evidence), evidence.pass).await {
        Ok(contents) => draw(&contents).unwrap_or_default(),
        Err(status) => unavailable_notice(&status),
    }
}

pub(crate) fn section(case: &pb::Inspection, evidence: &pb::Evidence, chart: &Markup) -> Markup {
    html! {
        header { h2 { (source_display_name(evidence.modality(), &evidence.sensor_kind)) } (contribution_label(case, evidence)) }
        (chart)
        (findings(&evidence.findings))
    }
}

/// Renders the findings about the container. Details of model scoring (codes ending in `_WEIGHED`) and notes on data
/// quality are collapsed. Anomalies marked on the image are omitted, because they have their own table.
pub(crate) fn findings(noted: &[pb::NotedFinding]) -> Markup {
    let list = |items: &[&pb::Finding]| html! { ul.notes.s { @for item in items { li { (finding(item)) } } } };
    let items = noted.iter().filter_map(|item| item.finding.as_ref());
    let is_marked_on_image = |item: &pb::Finding| item.code == "DENSITY_ANOMALY" && item.place.is_some();
    let items = items.filter(|item| item.code != "LOAD_SIGNATURE" && !is_marked_on_image(item));
    let (visible, collapsed): (Vec<_>, Vec<_>) = items.partition(|item| {
        (item.about_container && !item.code.ends_with("_WEIGHED")) || item.code == "ALGORITHM_FAILED"
    });
    html! {
        @if !visible.is_empty() { (list(&visible)) }
        @if !collapsed.is_empty() { details.s { summary { (say!("technical-findings", count = collapsed.len())) } (list(&collapsed)) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_nuclides_and_hides_load_signatures() {
        let noted = |code: &str| pb::NotedFinding {
            finding: Some(pb::Finding {
                code: code.to_owned(),
                detail: format!("<{code}>"),
                about_container: code == "NUCLIDE_FOUND",
                ..pb::Finding::default()
            }),
            ..pb::NotedFinding::default()
        };
        let codes = [
            "SAMPLE_GAP",
            "TIMES_MIXED",
            "LOAD_SIGNATURE",
            "CLOCK_OFF",
            "NUCLIDE_FOUND",
        ];
        let rendered = findings(&codes.map(noted)).into_string();
        let (open, collapsed) = rendered.split_once("<details").unwrap();
        assert!(open.contains("&lt;NUCLIDE_FOUND&gt;") && collapsed.contains("SAMPLE_GAP"));
        assert!(!rendered.contains("LOAD_SIGNATURE"));
    }
}
