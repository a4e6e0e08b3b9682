//! The gRPC service that configures and tests e-mail about urgent alarms.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ExternalBody;
use portcullis_domain::id::Digest;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::mail_service_server::MailService;
use portcullis_wire::context::decode_context;
use portcullis_wire::mail::{encode_problem, encode_progress};
use portcullis_wire::status;
use portcullis_wire::write::encode_applied;
use prost::Message as _;
use tonic::{Request, Response, Status};

use super::webhooks::no_quorum;
use super::{GrpcServices, LedgerRead, RpcContext};
use crate::mail::{load_settings, send_test, validate_settings};
use crate::personal::Kind;

const QUORUM: i32 = pb::Consistency::Quorum as i32;

impl GrpcServices {
    /// Validates and stores the settings. Returns their commitment and the ids of their recipients.
    async fn store_mail_settings(&self, rpc: &RpcContext, new: pb::MailSettings) -> Result<(Digest, Vec<u64>), Status> {
        let view = self.core.read_ledger(QUORUM, rpc).await.map_err(no_quorum)?.view;
        let outbox = view.ledger.mail_outbox();
        let stored = match outbox {
            Some(outbox) => load_settings(&self.core.personal, outbox).await.ok(),
            None => None,
        };
        let new = validate_settings(new, stored.as_ref()).map_err(|field| status::invalid(&field))?;
        let known_id = |address: &String| {
            let index = stored.as_ref()?.recipients.iter().position(|known| known == address)?;
            Some(outbox?.recipients.get(index)?.id)
        };
        let ids = Vec::from_iter(
            new.recipients
                .iter()
                .map(|address| known_id(address).unwrap_or_else(rand::random)),
        );
        // A password can be guessed, so its salt must be random. Reusing an equal record keeps a retry idempotent.
        let record = match outbox.filter(|_| stored.as_ref() == Some(&new)) {
            Some(outbox) => outbox.settings,
            None => Box::pin(self.core.personal.put(Kind::Credential, new.encode_to_vec())).await?,
        };
        Ok((record, ids))
    }
}

#[portcullis_macros::grpc_service]
impl MailService for GrpcServices {
    async fn get_mail(&self, request: Request<pb::GetMailRequest>) -> Result<Response<pb::GetMailResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let LedgerRead { view, read_point } = self.core.read_ledger(request.get_ref().consistency, &rpc).await?;
        let mut response = pb::GetMailResponse {
            read_point: Some(read_point),
            ..Default::default()
        };
        if let Some(outbox) = view.ledger.mail_outbox() {
            let alarm = view.ledger.alarms().get(&AlarmKey::Mail);
            let active = alarm.filter(|alarm| alarm.returned_at.is_none());
            response.problem = active.and_then(|alarm| alarm.facts.as_ref()).map(encode_problem);
            response.progress = encode_progress(outbox);
            match load_settings(&self.core.personal, outbox).await {
                Ok(settings) => response.settings.insert(settings).password.clear(),
                Err(cause) => response.problem = Some(encode_problem(&cause)),
            }
        }
        Ok(Response::new(response))
    }

    async fn set_mail(&self, request: Request<pb::SetMailRequest>) -> Result<Response<pb::SetMailResponse>, Status> {
        let (rpc, request) = (RpcContext::from_request(&self.core, &request), request.into_inner());
        let context = decode_context(request.context).map_err(|field| status::invalid(&field))?;
        let (settings, recipients) = match request.settings {
            Some(new) => self
                .store_mail_settings(&rpc, new)
                .await
                .map(|(record, ids)| (Some(record), ids))?,
            None => (None, Vec::new()),
        };
        let command = context.command(ExternalBody::ConfigureMail { settings, recipients });
        let applied = Some(encode_applied(&self.core.write(command, &rpc).await?));
        Ok(Response::new(pb::SetMailResponse { applied }))
    }

    async fn test_mail(&self, request: Request<pb::TestMailRequest>) -> Result<Response<pb::TestMailResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        // Leaves time to report a silent server before the call itself times out.
        let deadline = tokio::time::Instant::now() + rpc.timeout.mul_f64(0.9);
        let view = self.core.read_ledger(QUORUM, &rpc).await?.view;
        let outbox = view.ledger.mail_outbox();
        let causes = send_test(&self.core.personal, outbox, self.core.translate, deadline).await;
        let problems = causes.iter().map(encode_problem).collect();
        Ok(Response::new(pb::TestMailResponse { problems }))
    }
}
