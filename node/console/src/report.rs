//! A case that was screened without a cluster, as one HTML file that needs no server and runs no script.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;

use crate::language::say;
use crate::readings::Picture;
use crate::words::{container, source};
use crate::{charts, declaration, evidence, sums, verdict, viewer};

/// The report of `portcullis screen`.
#[derive(Debug, Clone, Copy)]
pub struct Report<'a> {
    /// Evidence, conclusion and explanation.
    pub case: &'a pb::Inspection,
    /// The image strips and radiation samples that the evidence was made from.
    pub readings: &'a [Content],
    /// The sources that the policy weighs and that were not given.
    pub not_checked: &'a [pb::Modality],
    /// Files, policy and assumptions, each with a label.
    pub inputs: &'a [(&'a str, String)],
}

impl Report<'_> {
    /// The page, with its image and styles embedded.
    pub fn html(&self) -> String {
        let case = self.case;
        let of = |modality: pb::Modality| case.evidence.iter().find(|one| one.modality() == modality);
        let not_checked: Vec<String> = self.not_checked.iter().map(|modality| source(*modality)).collect();
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width";
                    meta http-equiv="Content-Security-Policy" content="default-src 'none'; img-src data:; style-src 'unsafe-inline'";
                    title { (say!("screening-report")) " " (case.equipment_id) }
                    style { (PreEscaped(crate::frame::STYLE)) }
                }
                body {
                    main.report {
                        header {
                            h1 { (say!("screening-report")) @if !case.equipment_id.is_empty() { " " (container(&case.equipment_id)) } }
                            p.verdict { (verdict::sentence(case)) }
                            @if !not_checked.is_empty() { p { (say!("not-checked", sources = not_checked.join(", "))) } }
                            dl.facts { @for (label, value) in self.inputs { div { dt { (label) } dd { (value) } } } }
                        }
                        @for scan in viewer::scans(case) {
                            section.rule {
                                header { (viewer::heading(case, &scan)) }
                                @match self.image(&scan) { Some(image) => (image), None => p.s.m { (say!("no-drawing")) } }
                                (viewer::table(&scan))
                                (evidence::findings(&scan.evidence.findings))
                            }
                        }
                        @if let Some(portal) = of(pb::Modality::Radiation) {
                            section.rule { (evidence::section(case, portal, &charts::radiation(self.readings).unwrap_or_default())) }
                        }
                        @if of(pb::Modality::Manifest).is_some() { (declaration::goods(case)) (declaration::details(case)) }
                        (sums::breakdown(case, true))
                    }
                }
            }
        };
        page.into_string()
    }

    fn image(&self, scan: &viewer::Scan<'_>) -> Option<Markup> {
        let picture = Picture::of(self.readings)?;
        let address = format!("data:image/png;base64,{}", STANDARD.encode(picture.png(false).ok()?));
        let marked = viewer::marked_image(&picture, scan, &[], &address);
        Some(html! { figure.xray { div.film { (marked) } } })
    }
}
