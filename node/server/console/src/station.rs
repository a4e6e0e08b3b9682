//! The analyst's workstation: a full-window scan next to the declared goods and the verdict form.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::form::Fields;
use crate::formatting::{container_number, format_number, full_timestamp, hex, modality_label, size_label};
use crate::language::say;
use crate::viewer::image_pane::ViewerImage;
use crate::viewer::location::shared_image_message;
use crate::viewer::tools::error_placeholder;
use crate::viewer::{self, MarkedScan, images};
use crate::{declaration, notes, verdict};

/// Finding codes for parts of the load that the image does not show.
const IMAGE_LIMITATION_CODES: [&str; 3] = ["NOT_PENETRATED", "COLUMNS_MISSING", "IMAGE_UNUSABLE"];

fn unavailable_image(status: &Status) -> ViewerImage {
    ViewerImage {
        caption: viewer::unavailable_notice(status),
        ..ViewerImage::default()
    }
}

/// Returns one viewer image per scan. If a scanner's record has several images, the evidence contains only one of them,
/// so all the originals of that record are appended.
pub(crate) async fn load_viewer_images(
    api: &ApiClient,
    case: &pb::Inspection,
    scans: &[MarkedScan<'_>],
) -> Vec<ViewerImage> {
    let mut named_images = Vec::new();
    for scan in scans {
        let picture = images::fetch_by_digest(api, &scan.evidence.digest).await;
        let image = picture
            .map(|picture| viewer::viewer_image_with_marks(&picture, scan, &[], images::digest_url(scan.evidence)));
        named_images.push((modality_label(scan.evidence.modality()), image));
    }
    for record in &case.scans {
        let files = (0_u32..).zip(&record.files);
        let files = Vec::from_iter(files.filter(|(_, file)| file.kind() == pb::scan_file::Kind::Image));
        if files.len() < 2 || scans.iter().all(|scan| scan.evidence.pass != record.pass) {
            continue;
        }
        for (file, _) in files {
            let url = format!("/image?inspection={}&pass={}&file={file}", case.number, record.pass);
            let picture = images::fetch_original(api, case.number, record.pass, file).await;
            named_images.push((
                say!("station-original"),
                picture.map(|picture| ViewerImage::new(&picture, "", url)),
            ));
        }
    }
    if named_images.is_empty() {
        named_images.push((String::new(), Err(Status::data_loss(say!("no-scan")))));
    }
    let count = named_images.len();
    let captioned = (1_usize..).zip(named_images).map(|(position, (name, image))| {
        let image = image.unwrap_or_else(|status| unavailable_image(&status));
        let caption =
            html! { @if count > 1 { (say!("station-view", number = position, count = count, name = name)) } (image.caption) };
        ViewerImage { caption, ..image }
    });
    captioned.collect()
}

/// For an image of two containers, returns a hint about which one belongs to this case.
fn shared_image_hint(evidence: &pb::Evidence) -> Option<String> {
    Some(match shared_image_message(evidence)? {
        "image-shared-left" => say!("station-left"),
        "image-shared-right" => say!("station-right"),
        _ => say!("station-either"),
    })
}

/// Renders a checkbox that applies the verdict to both containers in an image. It is offered if it is unknown which
/// container is which, so that the analyst has to read the whole image. A script enables it once the other container's
/// goods are shown.
pub(crate) fn both_containers_checkbox(case: &pb::Inspection) -> Markup {
    let is_read_as_whole = |item: &&pb::Evidence| shared_image_hint(item) == Some(say!("station-either"));
    let pass = case.evidence.iter().find(is_read_as_whole).map(|item| item.pass);
    html! {
        @if let Some(record) = case.scans.iter().find(|item| Some(item.pass) == pass) {
            label.both {
                input type="checkbox" name="both" value=(hex(&record.id)) disabled aria-keyshortcuts="h";
                (say!("station-both")) kbd aria-hidden="true" { "h" }
            }
        }
    }
}

/// Renders the container number and the context needed to read its image.
pub(crate) fn heading(case: &pb::Inspection, scans: &[MarkedScan<'_>]) -> Markup {
    let size = case.manifest.as_ref().map_or("", |manifest| &manifest.size_type);
    html! {
        h1 { (container_number(&case.equipment_id)) }
        p.m {
            @if !size.is_empty() { (size_label(size)) " · " } (case.terminal)
            @if let Some(scan) = scans.first() { " · " (full_timestamp(scan.evidence.captured_at_ms)) }
        }
        @if let Some(hint) = scans.iter().find_map(|scan| shared_image_hint(scan.evidence)) { p.caution { (hint) } }
    }
}

fn is_odd_load(finding: &pb::Finding) -> bool {
    finding
        .facts
        .as_ref()
        .is_some_and(|facts| facts.id == "shipment-odd-load")
}

/// Renders the declared goods and the findings of the image analysis.
pub(crate) fn goods_and_findings(case: &pb::Inspection, scans: &[MarkedScan<'_>]) -> Markup {
    let undeclared = pb::Manifest::default();
    let manifest = case.manifest.as_ref().unwrap_or(&undeclared);
    let kilograms = |grams: u64| format!("{} kg", format_number(grams / 1000));
    let noted = scans.iter().flat_map(|scan| &scan.evidence.findings);
    let relevant = Vec::from_iter(noted.filter_map(|entry| entry.finding.as_ref()).filter(|entry| {
        IMAGE_LIMITATION_CODES.contains(&entry.code.as_str())
            || (entry.about_container
                && entry.place.is_none()
                && entry.code != "SHARED_IMAGE"
                && !entry.code.ends_with("_WEIGHED"))
    }));
    html! {
        section.load {
            header { h2 { (say!("declared-goods")) } @if let Some(grams) = manifest.gross_mass_g { span { (kilograms(grams)) } } }
            @if manifest.empty { p { b { (say!("declared-empty")) } } } @else if manifest.goods.is_empty() { p.m { (say!("no-goods")) } }
            @for finding in case.findings.iter().filter(|finding| is_odd_load(finding)) {
                p.caution { (verdict::finding(finding)) }
            }
            @if manifest.goods.iter().any(|item| item.dangerous_goods.is_some()) { dl.facts { (declaration::dangerous_goods(case)) } }
            ul {
                @for item in &manifest.goods {
                    @let parts = [
                        item.packages.map(|count| say!("exams-packages", count = count)).unwrap_or_default(),
                        item.gross_mass_g.map(kilograms).unwrap_or_default(),
                        item.origin.clone(),
                        item.commodity_code.clone(),
                    ];
                    li { b { (item.description) } p.m { (Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join(" · ")) } }
                }
            }
        }
        @if !relevant.is_empty() || scans.iter().any(|scan| !scan.marks.is_empty()) {
            section {
                header { h2 { (say!("station-analysis")) } }
                ul.marked {
                    @for entry in relevant { li { p { (verdict::finding(entry)) } } }
                    @for scan in scans { (viewer::mark_items(scan)) }
                }
            }
        }
    }
}

/// Lays out the viewer next to the scrollable `details` and the fixed `panel`.
pub(crate) fn layout(key: &str, figure: &Markup, details: &Markup, panel: &Markup) -> Markup {
    html! {
        article.scan-sheet data-sheet=(key) {
            (figure)
            aside { div.about tabindex="0" role="group" aria-label=(say!("container")) { (details) } (panel) }
        }
    }
}

pub(crate) fn verdict_name(verdict: pb::ImageVerdict) -> String {
    match verdict {
        pb::ImageVerdict::Clear => say!("station-clear"),
        pb::ImageVerdict::Suspicious => say!("station-suspicious"),
        pb::ImageVerdict::Unreadable => say!("station-unreadable"),
        pb::ImageVerdict::Unspecified => String::new(),
    }
}

/// Renders the form for marks and the verdict. It starts disabled, because only a script can confirm that the image was
/// displayed. `is_recorded` is false in practice exercises, which have no text fields and no "unreadable" option.
pub(crate) fn verdict_panel(action: &str, is_recorded: bool, fields: &Markup) -> Markup {
    use pb::ImageVerdict::{Clear, Suspicious, Unreadable};
    let verdicts = [(Clear, "c"), (Suspicious, "s"), (Unreadable, "r")];
    html! {
        div.judge {
            div.drafts {
                template {
                    form {
                        input name="text" hidden[!is_recorded] maxlength=(notes::MAX_NOTE_BYTES) autocomplete="off" aria-label=(say!("mark-text")) placeholder=(say!("station-comment"));
                        button type="reset" { (say!("mark-discard")) }
                    }
                }
            }
            form.report-form method="post" action=(action) autocomplete="off" data-unseen=(say!("station-unseen")) data-unloaded=(say!("station-unloaded"))
                data-marked=(say!("station-marked")) data-unmarked=(say!("station-unmarked")) data-unchosen=(say!("station-unchosen")) {
                fieldset.choose {
                    legend.vh { (say!("station-verdict")) }
                    @for (verdict, key) in &verdicts[..if is_recorded { 3 } else { 2 }] {
                        label { input type="radio" name="verdict" value=(verdict.as_str_name()) aria-keyshortcuts=(key); span { (verdict_name(*verdict)) } kbd aria-hidden="true" { (key) } }
                    }
                }
                @if is_recorded {
                    label.remark { span { (say!("station-remark")) kbd aria-hidden="true" { "n" } } textarea name="remark" maxlength=(notes::MAX_NOTE_BYTES) aria-keyshortcuts="n" {} }
                }
                (fields)
                (error_placeholder())
                noscript { p.caution { (say!("station-needs-scripts")) } }
                button.go disabled { (say!("station-send")) kbd aria-hidden="true" { "Enter" } }
            }
        }
    }
}

/// Parses the verdict form. Each mark's fields are consecutive and start with `view`.
pub(crate) fn parse_report(form: &Fields) -> Result<pb::ImageReport, Status> {
    let verdict = pb::ImageVerdict::from_str_name(form.get("verdict"));
    let verdict = verdict.ok_or_else(|| Status::invalid_argument(say!("station-unchosen")))?;
    let mut marks = Vec::new();
    for fields in form
        .0
        .chunk_by(|_, (name, _)| name != "view")
        .filter(|fields| fields[0].0 == "view")
    {
        let fields = Fields(fields.to_vec());
        marks.push(pb::ReadingMark {
            mark: notes::parse_mark(&fields)?,
            comment: fields.get("text").to_owned(),
        });
    }
    Ok(pb::ImageReport {
        verdict: verdict.into(),
        marks,
        remark: form.get("remark").replace("\r\n", "\n"),
        viewing_ms: form.get("viewing").parse().unwrap_or(0),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(form: &str) -> Result<pb::ImageReport, Status> {
        let pairs = form.split('&').filter_map(|pair| pair.split_once('='));
        parse_report(&Fields(
            pairs.map(|(name, value)| (name.into(), value.into())).collect(),
        ))
    }

    #[test]
    fn parses_marks_with_comments_and_rejects_invalid_forms() {
        let marks = "view=2&left=1&top=2&right=3&bottom=4&text=&view=2&left=5&top=6&right=7&bottom=8&text=wall";
        let parsed = parse(&format!("verdict=IMAGE_VERDICT_SUSPICIOUS&{marks}&remark=two")).unwrap();
        let found = Vec::from_iter(
            parsed
                .marks
                .iter()
                .map(|reported| (reported.mark.unwrap().left, reported.comment.as_str())),
        );
        assert_eq!((found, parsed.remark.as_str()), (vec![(1, ""), (5, "wall")], "two"));
        assert!(parse(marks).is_err());
        assert!(parse("verdict=IMAGE_VERDICT_CLEAR&view=2&left=x").is_err());
    }

    #[test]
    fn shared_image_hint_identifies_the_container() {
        let hint_for = |detail: &str| {
            let finding = pb::Finding {
                code: "SHARED_IMAGE".to_owned(),
                detail: detail.to_owned(),
                ..Default::default()
            };
            let findings = vec![pb::NotedFinding {
                sample: 0,
                finding: Some(finding),
            }];
            shared_image_hint(&pb::Evidence {
                findings,
                ..Default::default()
            })
            .unwrap()
        };
        assert!(hint_for("this container is the right one").contains("right one"));
        assert!(hint_for("their order is unknown").contains("Read all"));
        assert_eq!(shared_image_hint(&pb::Evidence::default()), None);
    }
}
