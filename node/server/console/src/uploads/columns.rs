//! The menus in which a clerk chooses what each column of a list means.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::client;
use crate::api_client::ApiClient;
use crate::controls::FormDraft;
use crate::frame::{Frame, status_message};
use crate::language::{say, translate_code};

pub(super) const PREVIEW_PATH: &str = "/uploads/list/columns";
const FIELD_PREFIX: &str = "column-";

pub(super) fn choices(draft: &FormDraft) -> Vec<pb::ColumnChoice> {
    let choice = |(name, meaning): &(String, String)| {
        Some(pb::ColumnChoice {
            key: name.strip_prefix(FIELD_PREFIX)?.to_owned(),
            meaning: meaning.clone(),
        })
    };
    draft.fields.0.iter().filter_map(choice).collect()
}

/// Translates a meaning such as `consignee address` or `gross mass (t)`.
fn label(meaning: &str) -> String {
    let translate = |name: &str| translate_code("meaning", &name.to_lowercase().replace([' ', '/'], "_"), "");
    translate(meaning).unwrap_or_else(|| match meaning.rsplit_once(' ') {
        Some((mass, unit)) if unit.starts_with('(') => format!("{} {unit}", label(mass)),
        Some((party, part @ ("address" | "country"))) => format!("{}: {}", label(party), label(part)),
        _ => meaning.to_owned(),
    })
}

pub(super) fn menus(preview: &pb::PreviewDocumentResponse) -> Markup {
    let options = Vec::from_iter(preview.meanings.iter().map(|meaning| (meaning, label(meaning))));
    let needs_attention = |column: &pb::PreviewedColumn| !status(column).is_empty();
    html! {
        details #columns open[!preview.refusal.is_empty() || preview.columns.iter().any(needs_attention)] {
            summary { (say!("columns-title")) }
            p.s.m { (say!("columns-help")) }
            table.stack.compact {
                thead { tr { th { (say!("columns-header")) } th { (say!("columns-sample")) } th { (say!("columns-meaning")) } th { (say!("upload-remarks")) } } }
                tbody {
                    @for column in &preview.columns {
                        tr {
                            td { b { bdi { (column.name) } } }
                            td.typed { bdi { (column.sample) } }
                            td {
                                select name={ (FIELD_PREFIX) (column.key) } aria-label=(column.name) {
                                    option value="" { (say!("columns-automatic", meaning = label(&column.automatic))) }
                                    @for (meaning, text) in &options { option value=(meaning) selected[**meaning == column.choice] { (text) } }
                                }
                            }
                            td id={ "status-" (column.key) } data-preview { (status(column)) }
                        }
                    }
                }
            }
            p { button #preview-again formaction=(PREVIEW_PATH) formnovalidate { (say!("columns-preview")) } }
        }
        (crate::assets::script("/columns.js"))
    }
}

fn status(column: &pb::PreviewedColumn) -> String {
    match (column.choice.is_empty(), column.choice == column.remembered) {
        (false, true) => say!("columns-remembered"),
        (false, false) => say!("columns-will-remember"),
        (true, false) => say!("columns-will-forget"),
        (true, true) if column.automatic == "unread" => say!("columns-unknown"),
        (true, true) => String::new(),
    }
}

/// Asks, for every file, to accept the choices that may keep goods or parties from being screened.
pub(super) fn screening_warning(columns: &[pb::PreviewedColumn]) -> Markup {
    let limited = Vec::from_iter(columns.iter().filter(|column| column.limits_screening));
    html! {
        @if !limited.is_empty() {
            div.caution #unscreened-columns {
                @for column in limited { p { (say!("columns-unscreened", name = &column.name, sample = &column.sample, meaning = label(&column.choice))) } }
                label { span { input type="checkbox" name="accept" required; " " (say!("columns-accept")) } }
            }
        }
    }
}

/// Remembers the changed choices, and renders the result. A failure does not affect the list, which is already applied.
pub(super) async fn remember(
    api: &ApiClient,
    frame: &Frame,
    draft: &FormDraft,
    columns: &[pb::PreviewedColumn],
) -> Markup {
    let mut choices = choices(draft);
    choices.retain(|choice| {
        columns
            .iter()
            .any(|column| column.key == choice.key && column.remembered != choice.meaning)
    });
    if choices.is_empty() {
        return Markup::default();
    }
    let context = frame.request_context(&format!("{}-columns", draft.get("request")), draft.get("officer"));
    match client(api)
        .remember_columns(pb::RememberColumnsRequest { context, choices })
        .await
    {
        Ok(_) => html! { p.notice { (say!("columns-saved")) } },
        Err(status) => html! { p.caution { (say!("columns-not-saved")) " " (status_message(&status)) } },
    }
}
