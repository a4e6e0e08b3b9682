//! `portcullis privacy documents`: lists or downloads the original documents of an inspection.

use std::path::Path;

use portcullis_domain::id::Digest;
use portcullis_proto::v1;
use serde_json::{Value, json};

use crate::cli::files;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

pub(super) async fn run(
    cluster: &Cluster,
    output: &mut Output,
    inspection: u64,
    output_dir: Option<&Path>,
) -> Result<(), Failure> {
    const COLUMNS: [Column<'_>; 3] = [
        Column::key("SHA-256"),
        Column::main("BYTES").numeric(),
        Column::main("SAVED AS"),
    ];
    let consistency = v1::Consistency::Lease.into();
    let response = cluster
        .call(&v1::ListDocumentsRequest {
            inspection,
            consistency,
        })
        .await?;
    let mut documents = Vec::new();
    for document in &response.documents {
        let (name, mut saved) = (hex::encode(&document.sha256), None);
        if let Some(directory) = output_dir {
            std::fs::create_dir_all(directory)
                .map_err(|error| files::failure(directory, format!("cannot create the directory: {error}")))?;
            let file = directory.join(&name);
            files::write(&file, download(cluster, document).await?)?;
            saved = Some(file.display().to_string());
        }
        documents.push((name, document.size_bytes, saved));
    }
    let entry = |(name, size, saved): &(String, u64, Option<String>)| json!({ "sha256": name, "size_bytes": size, "file": saved });
    output.print_document(
        || json!({ "inspection": inspection, "documents": documents.iter().map(entry).collect::<Value>() }),
        |layout| match documents.is_empty() {
            true => layout.paragraph(&format!("No original is stored for insp-{inspection}.")),
            false => {
                let rows = documents
                    .iter()
                    .cloned()
                    .map(|(name, size, saved)| vec![name, size.to_string(), saved.unwrap_or_default()]);
                layout.table(&COLUMNS, rows.collect())
            }
        },
    )
}

async fn download(cluster: &Cluster, document: &v1::StoredDocument) -> Result<Vec<u8>, Failure> {
    let (mut content, name) = (Vec::new(), hex::encode(&document.sha256));
    while (content.len() as u64) < document.size_bytes {
        let request = v1::GetDocumentRequest {
            sha256: document.sha256.clone(),
            offset: content.len() as u64,
        };
        let page = cluster.call(&request).await?;
        if page.content.is_empty() {
            return Err(Failure::new(
                Exit::NotFound,
                format!("document {name} is no longer stored"),
            ));
        }
        content.extend_from_slice(&page.content);
    }
    match Digest::of(&content).0[..] == document.sha256[..] {
        true => Ok(content),
        false => Err(Failure::new(
            Exit::VerificationFailed,
            format!("document {name} does not match its digest"),
        )),
    }
}
