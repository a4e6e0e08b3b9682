//! Reads a document without applying it.

use std::collections::BTreeSet;

use portcullis_actors::block_in_place;
use portcullis_domain::command::ExternalBody;
use portcullis_personal::Record;
use portcullis_proto::v1 as pb;
use portcullis_wire::document::{add_findings, decode_submission};
use portcullis_wire::upload::encode_container_preview;
use tokio::time::timeout;
use tonic::Status;

use super::{DocumentIntake, port_context, read};
use crate::services::targeting::invalid;
use crate::services::{Core, RpcContext, at_capacity};

const MAX_PREVIEW_CONTAINERS: usize = 500;
const MAX_PREVIEW_FINDINGS: usize = 100;

impl DocumentIntake {
    pub(in crate::services) async fn preview(
        &self,
        core: &Core,
        rpc: &RpcContext,
        request: pb::SubmitDocumentRequest,
    ) -> Result<pb::PreviewDocumentResponse, Status> {
        let submission = decode_submission(request).map_err(invalid)?;
        let original = block_in_place(|| Record::document(submission.content.to_vec()));
        let begin = ExternalBody::Document(submission.begin_command(original.id()));
        core.access
            .authorize_command(&rpc.caller, &mut submission.context.clone().command(begin))?;
        let Ok(Some(_permits)) = timeout(rpc.timeout, self.admit(&original)).await else {
            return Err(at_capacity(
                "OVERLOADED",
                "this node is busy with other documents; try again",
            ));
        };
        let document = block_in_place(|| read::read(&submission, &port_context(core))).map_err(invalid)?;
        let mut response = pb::PreviewDocumentResponse::default();
        add_findings(&mut response.findings, &document.findings);
        let (mut items, mut types) = (Vec::<read::Item>::new(), BTreeSet::new());
        for message in document.messages {
            response.cancels_unlisted |= message.supersedes.is_some();
            response.findings.extend(message.header.findings);
            types.insert(message.header.r#type);
            items.extend(message.items);
        }
        response.findings.truncate(MAX_PREVIEW_FINDINGS);
        response.message_types = Vec::from_iter(types);
        response.total = items.len() as u32;
        items.sort_by_key(|item| item.result.outcome() != pb::ContainerOutcome::Refused);
        let shown = items.into_iter().take(MAX_PREVIEW_CONTAINERS);
        response.containers = shown
            .map(|item| encode_container_preview(item.result, item.command.as_ref()))
            .collect();
        Ok(response)
    }
}
