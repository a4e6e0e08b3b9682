//! Turns the meanings that clerks choose for a list's columns into a column mapping, and remembers them.
//!
//! Only a preview uses remembered meanings, so a person sees them before they affect a container.

use std::collections::BTreeMap;

use portcullis_documents::container_list::{Mapping, header_key, preview_columns};
use portcullis_documents::table::Locale;
use portcullis_documents::unread::is_prose;
use portcullis_domain::command::{DocumentCommand, ExternalBody};
use portcullis_domain::id::Digest;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_wire::upload::{COLUMNS_MAX, decode_column_choices};
use portcullis_wire::write::encode_applied;
use tonic::Status;

use crate::services::targeting::invalid;
use crate::services::{Core, RpcContext};

/// Meanings that accept a word as a code, without screening it as goods or a party.
const CODE_MEANINGS: [&str; 7] = [
    "seal",
    "reference",
    "bill of lading",
    "house bill",
    "voyage",
    "size type",
    "IMO number",
];

/// Adds a list's columns, and the mapping that the remembered meanings and `choices` give, to `response`.
pub(super) fn choose_columns(
    response: &mut pb::PreviewDocumentResponse,
    list: &[u8],
    locale: Locale,
    ledger: &Ledger,
    choices: &BTreeMap<Digest, Option<String>>,
) {
    let columns = preview_columns(list, &Mapping::default().with_locale(locale));
    let all_headers = Vec::from_iter(columns.iter().map(|column| header_key(&column.header))).join("\n");
    for column in columns.into_iter().take(COLUMNS_MAX) {
        // A position such as "column H" means the same only among the same headers.
        let scope = if column.name == column.header { "" } else { &all_headers };
        let key = Digest::of(format!("{}\n{scope}", header_key(&column.name)).as_bytes());
        let remembered = ledger.column_choice(&key);
        let choice = choices.get(&key).map_or(remembered, Option::as_deref);
        let hides_text = |choice| choice == "ignore" || (CODE_MEANINGS.contains(&choice) && is_prose(&column.sample));
        let limits_screening = |choice| choice != column.meaning && (column.is_screened || hides_text(choice));
        response.columns.push(pb::PreviewedColumn {
            key: key.to_string(),
            limits_screening: choice.is_some_and(limits_screening),
            choice: choice.unwrap_or_default().to_owned(),
            remembered: remembered.unwrap_or_default().to_owned(),
            name: column.name,
            sample: column.sample,
            automatic: column.meaning,
        });
    }
    let chosen = response.columns.iter().filter(|column| !column.choice.is_empty());
    let chosen = Vec::from_iter(chosen.map(|column| (column.name.as_str(), column.choice.as_str())));
    if !chosen.is_empty() {
        response.column_mapping = Mapping::to_csv(chosen).into();
    }
    response.meanings = Mapping::meanings();
}

pub(in crate::services) async fn remember_columns(
    core: &Core,
    rpc: &RpcContext,
    mut request: pb::RememberColumnsRequest,
) -> Result<pb::RememberColumnsResponse, Status> {
    let context = rpc.resolve_context(&mut request.context)?;
    let choices = decode_column_choices(request.choices, &Mapping::meanings()).map_err(invalid)?;
    let body = ExternalBody::Document(DocumentCommand::RememberColumns(Vec::from_iter(choices)));
    let applied = Box::pin(core.write(context.command(body), rpc)).await?;
    Ok(pb::RememberColumnsResponse {
        applied: Some(encode_applied(&applied)),
    })
}
