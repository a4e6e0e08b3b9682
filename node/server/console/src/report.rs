//! Renders a case as a self-contained HTML file without scripts, for offline screening and for evidence packs.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;

use crate::formatting::{container_number, modality_label};
use crate::language::{language, say};
use crate::readings::XrayPicture;
use crate::{charts, declaration, evidence, history, score_breakdown, verdict, viewer, visit};

/// The report of `portcullis screen`.
#[derive(Debug, Clone, Copy)]
pub struct ScreeningReport<'a> {
    /// Evidence, conclusion and explanation.
    pub case: &'a pb::Inspection,
    /// The image strips and radiation samples that the evidence was made from.
    pub readings: &'a [Content],
    /// The modalities that the policy uses but that had no input.
    pub not_checked: &'a [pb::Modality],
    /// The input files, the policy and the assumptions, as pairs of label and value.
    pub inputs: &'a [(&'a str, String)],
}

/// The parts of the case page, for a [`standalone_page`].
#[derive(Clone, Copy)]
pub struct CaseRecord<'a> {
    /// The case, loaded with `InspectionView::Full`.
    pub case: &'a pb::Inspection,
    /// The case's events.
    pub timeline: &'a [pb::Event],
    /// Returns the raw readings for a piece of evidence, or an empty list if there are none.
    pub readings: &'a dyn Fn(&pb::Evidence) -> Vec<Content>,
}

impl ScreeningReport<'_> {
    /// Renders the page, with its image and styles embedded.
    pub fn html(&self) -> String {
        let case = self.case;
        let evidence_for =
            |modality: pb::Modality| case.evidence.iter().find(|evidence| evidence.modality() == modality);
        let not_checked: Vec<String> = self
            .not_checked
            .iter()
            .map(|modality| modality_label(*modality))
            .collect();
        let body = html! {
            header {
                h1 { (say!("screening-report")) @if !case.equipment_id.is_empty() { " " (container_number(&case.equipment_id)) } }
                p.verdict { (verdict::headline_sentence(case)) }
                (verdict::key_facts(case))
                (crate::checks::section(case, true))
                @if !not_checked.is_empty() { p { (say!("not-checked", sources = not_checked.join(", "))) } }
                dl.facts { @for (label, value) in self.inputs { div { dt { (label) } dd { (value) } } } }
            }
            @for scan in viewer::displayed_scans(case) { (scan_section(case, &scan, self.readings)) }
            @if let Some(radiation) = evidence_for(pb::Modality::Radiation) {
                section.rule {
                    (evidence::section(case, radiation, &charts::radiation(self.readings).unwrap_or_default()))
                }
            }
            @if evidence_for(pb::Modality::Manifest).is_some() { (declaration::goods(case)) (declaration::details(case)) }
            (score_breakdown::breakdown(case, true))
        };
        standalone_page(&format!("{} {}", say!("screening-report"), case.equipment_id), &body)
    }
}

impl CaseRecord<'_> {
    /// Renders the case's status, the reason for it, and its checks.
    pub fn headline(&self) -> Markup {
        html! {
            p.verdict { (verdict::headline_sentence(self.case)) }
            (verdict::key_facts(self.case))
            (crate::checks::section(self.case, true))
        }
    }

    /// Renders rulings, referrals, holds and approvals.
    pub fn decisions(&self) -> Markup {
        history::decisions(self.case, self.timeline)
    }

    /// Renders the visit, the declaration, the images, the other detectors and the score breakdown.
    pub fn evidence(&self) -> Markup {
        let case = self.case;
        html! {
            (visit::case_file_section(case))
            (crate::image_verdicts::render_reviews(&crate::frame::Frame::default(), case.number, &case.image_reviews))
            (declaration::goods(case))
            (declaration::details(case))
            @for scan in viewer::displayed_scans(case) { (scan_section(case, &scan, &(self.readings)(scan.evidence))) }
            @for item in viewer::headline_evidence(case).filter(|item| !viewer::is_image(item.modality())) {
                @let chart = evidence::chart_renderer(item).map_or_else(|| Some(evidence::render_raw_score(item)), |draw| draw(&(self.readings)(item)));
                // All charts except radiation are sized for a third of the page width.
                @let width = (item.modality() != pb::Modality::Radiation).then_some("max-width: 440px");
                section.rule { (evidence::section(case, item, &html! { div style=[width] { (chart.unwrap_or_default()) } })) }
            }
            (score_breakdown::breakdown(case, true))
        }
    }
}

/// Renders a page with the console's styles embedded. Its content security policy only allows loading images from
/// `data:` URLs.
pub fn standalone_page(title: &str, body: &Markup) -> String {
    let page = html! {
        (DOCTYPE)
        html lang=(language().code()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width";
                meta http-equiv="Content-Security-Policy" content="default-src 'none'; img-src data:; style-src 'unsafe-inline'";
                title { (title) }
                style { (PreEscaped(crate::frame::STYLE)) }
            }
            body { main.report { (body) } }
        }
    };
    page.into_string()
}

fn scan_section(case: &pb::Inspection, scan: &viewer::MarkedScan<'_>, readings: &[Content]) -> Markup {
    html! {
        section.rule {
            header { (viewer::heading(case, scan)) }
            @match image(scan, readings) { Some(image) => (image), None => p.s.m { (say!("no-drawing")) } }
            (viewer::marks_table(scan))
            (evidence::findings(&scan.evidence.findings))
        }
    }
}

fn image(scan: &viewer::MarkedScan<'_>, readings: &[Content]) -> Option<Markup> {
    let picture = XrayPicture::from_readings(readings)?;
    let data_url = format!("data:image/png;base64,{}", STANDARD.encode(picture.png(false).ok()?));
    let marked = viewer::marked_image(&picture, scan, &[], &data_url);
    Some(html! { figure.xray { div.film { (marked) } } })
}
