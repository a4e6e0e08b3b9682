//! Grants the leases that let one member at a time run a gateway or the worker (`docs/adr/jobs.md`). Other nodes
//! forward the requests to the leader.

mod table;

use std::sync::{Mutex, PoisonError};

use portcullis_domain::access::Role;
use portcullis_domain::id::NodeId;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::job_service_client::JobServiceClient;
use portcullis_wire::{InvalidField, status};
use tokio::time::Instant;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use self::table::{LEASE_VALIDITY, LeaseTable};
use super::membership::{LeaderRoute, forwarded_request};
use super::{GrpcServices, READ_RETRY_DELAY, RpcContext};
use crate::access::methods::SCAN_SUBMITTERS;

#[derive(Default)]
pub(super) struct Leases {
    /// The table of the latest term in which this node was the leader.
    table: Mutex<Option<LeaseTable>>,
    /// The channel to the leader of a term, which saves a handshake for each claim.
    leader_channel: Mutex<Option<(u64, Channel)>>,
}

impl GrpcServices {
    pub(super) async fn decide_lease_claim(
        &self,
        rpc: &RpcContext,
        mut claim: pb::ClaimLeaseRequest,
    ) -> Result<pb::ClaimLeaseResponse, Status> {
        self.authorize_claim(rpc, claim.service())?;
        if let Some(mut leader) = self.remote_lease_leader(rpc)? {
            let request = forwarded_request(claim, Instant::now() + rpc.timeout);
            return Box::pin(leader.claim_lease(request)).await.map(Response::into_inner);
        }
        let term = self.confirm_leadership(rpc).await?;
        let (consensus, node) = (&self.core.consensus, NodeId(claim.member));
        let members = consensus.members();
        if !members.contains_key(&node.0) {
            let detail = format!("{node} is not a member of this cluster; give the id of the node on this machine");
            return Err(status::invalid(&InvalidField::new("member", detail)));
        }
        // A worker backs up its node's data directory, which is outdated while that node is down.
        if claim.service() == pb::LeasedService::Worker
            && !consensus.with_ledger(|ledger| ledger.node(node).is_some_and(|record| record.up))
        {
            claim.reachable_folders = 0;
        }
        let has_other_members = members.len() > 1;
        // The claims of a machine that a drill has taken away leave no trace, so its leases expire as after a real loss.
        let granted = !self.drills.has_taken_machine(node)
            && self.with_lease_table(term, |table, now| table.claim(&claim, has_other_members, now))?;
        Ok(pb::ClaimLeaseResponse {
            granted,
            valid_ms: if granted { LEASE_VALIDITY.as_millis() as u64 } else { 0 },
            has_other_members,
        })
    }

    pub(super) async fn current_leases(&self, rpc: &RpcContext) -> Result<pb::ListLeasesResponse, Status> {
        if let Some(mut leader) = self.remote_lease_leader(rpc)? {
            let request = forwarded_request(pb::ListLeasesRequest {}, Instant::now() + rpc.timeout);
            return Box::pin(leader.list_leases(request)).await.map(Response::into_inner);
        }
        let term = self.confirm_leadership(rpc).await?;
        let leases = self.with_lease_table(term, LeaseTable::list)?;
        Ok(pb::ListLeasesResponse { leases })
    }

    /// Checks that the caller has a role with which it can run the service, unless a forwarding node has done so.
    fn authorize_claim(&self, rpc: &RpcContext, service: pb::LeasedService) -> Result<(), Status> {
        let (roles, name_after_setup): (&[Role], _) = match service {
            pb::LeasedService::ScannerGateway => (SCAN_SUBMITTERS, "system/gateway"),
            pb::LeasedService::EdiGateway => (&[Role::System, Role::Operator], "system/documents"),
            pb::LeasedService::Worker => (&[Role::Worker], "system/worker"),
            pb::LeasedService::Unspecified => return Err(status::invalid(&InvalidField::missing("service"))),
        };
        let is_forwarded_by_node = rpc.caller.passed_on && rpc.caller.authenticated_name().is_none();
        // Terminals and devices have these roles too, and must not stop an office's services by taking their leases.
        let is_other_name = rpc
            .caller
            .authenticated_name()
            .is_some_and(|name| name.to_string() != name_after_setup);
        if is_other_name
            && self
                .core
                .consensus
                .with_ledger(|ledger| ledger.installation_version() > 0)
        {
            let message =
                format!("only {name_after_setup} may hold this lease; run a further gateway without --member");
            return Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", &message));
        }
        if is_forwarded_by_node || self.core.access.has_role(&rpc.caller, roles) {
            return Ok(());
        }
        let message = format!("this lease needs the role {}; grant it with `access grant`", roles[0]);
        Err(status::denied(Code::PermissionDenied, "NOT_PERMITTED", &message))
    }

    /// Returns a client for the leader, or `None` if this node is the leader.
    fn remote_lease_leader(&self, rpc: &RpcContext) -> Result<Option<JobServiceClient<Channel>>, Status> {
        let term = self.core.consensus.leadership().borrow().term;
        let LeaderRoute::Remote(channel) = self.members.route_to_leader(rpc.caller.passed_on)? else {
            return Ok(None);
        };
        let mut cached = self
            .leases
            .leader_channel
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        cached.take_if(|(cached_term, _)| *cached_term != term);
        let (_, channel) = cached.get_or_insert((term, channel));
        Ok(Some(JobServiceClient::new(channel.clone())))
    }

    /// Returns the current term once a quorum has confirmed that this node is still its leader.
    async fn confirm_leadership(&self, rpc: &RpcContext) -> Result<u64, Status> {
        let leadership = self.core.consensus.leadership();
        let before = *leadership.borrow();
        self.core.read_ledger(pb::Consistency::Quorum.into(), rpc).await?;
        let after = *leadership.borrow();
        match before == after && after.leader == Some(self.core.consensus.node()) {
            true => Ok(after.term),
            false => Err(leader_changed()),
        }
    }

    fn with_lease_table<T>(&self, term: u64, action: impl FnOnce(&mut LeaseTable, Instant) -> T) -> Result<T, Status> {
        let mut current = self.leases.table.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        current.take_if(|table| table.term < term);
        let table = current.get_or_insert_with(|| LeaseTable::new(term, now));
        match table.term == term {
            true => Ok(action(table, now)),
            false => Err(leader_changed()),
        }
    }
}

fn leader_changed() -> Status {
    status::unavailable("NO_LEADER", "the leader has changed; retry", READ_RETRY_DELAY)
}
