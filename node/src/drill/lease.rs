//! Keeps a fault active on one node. The node reverts the fault if the drill stops renewing its lease.

use std::time::Duration;

use portcullis_config::{FaultAction, PlannedFault};
use portcullis_proto::v1::{self, fault::Kind};
use portcullis_server::platform::faults::PROCESS_FAULT_DELAY;
use tokio::time::{Instant, sleep, sleep_until};
use tonic::Code;

use super::members::Member;
use super::to_millis;

/// A node reverts a fault this long after the last renewal.
const LEASE_TTL: Duration = Duration::from_secs(5);
const LEASE_RENEW_INTERVAL: Duration = Duration::from_millis(1500);
/// How long to retry on a node that has not yet applied the start of the drill.
const DRILL_PROPAGATION_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// A fault that stays active on a node for as long as it is renewed.
pub(super) struct FaultLease<'a> {
    member: &'a Member,
    request: v1::SetFaultRequest,
    until: Instant,
    /// `false` for a stall, because a stalled node cannot handle renewals.
    renewable: bool,
}

impl<'a> FaultLease<'a> {
    pub(super) async fn acquire(
        member: &'a Member,
        drill: u64,
        kind: Kind,
        fault: &PlannedFault,
    ) -> Result<Self, String> {
        let ttl = match fault.does {
            FaultAction::Stall => fault.lasts,
            action if action.ends_process() => LEASE_TTL,
            _ => fault.lasts.min(LEASE_TTL),
        };
        let mut request = v1::SetFaultRequest {
            drill,
            fault: Some(v1::Fault { kind: Some(kind) }),
            lasts_ms: to_millis(ttl) as u32,
            number: 0,
        };
        let first_attempt = Instant::now();
        request.number = loop {
            match member.call(&request).await {
                Ok(response) => break response.number,
                Err(status)
                    if status.code() == Code::FailedPrecondition
                        && first_attempt.elapsed() < DRILL_PROPAGATION_TIMEOUT =>
                {
                    sleep(RETRY_DELAY).await
                }
                Err(status) => return Err(format!("node-{}: {}", member.id, status.message())),
            }
        };
        Ok(Self {
            member,
            request,
            until: Instant::now() + fault.lasts,
            renewable: fault.does != FaultAction::Stall,
        })
    }

    /// Renews the lease until the fault is due to end. Returns the number of operations that the fault affected. That
    /// count is fetched at every renewal, because the node loses it if its process exits.
    pub(super) async fn renew_until_end(mut self) -> u64 {
        let mut affected_operations = 0;
        loop {
            sleep_until(match self.renewable {
                true => self.until.min(Instant::now() + LEASE_RENEW_INTERVAL),
                false => self.until + PROCESS_FAULT_DELAY,
            })
            .await;
            let remaining_ms = to_millis(self.until.saturating_duration_since(Instant::now()).min(LEASE_TTL));
            if remaining_ms > 0 {
                self.request.lasts_ms = remaining_ms as u32;
                let _ = self.member.call(&self.request).await;
            }
            let faults = self
                .member
                .drill_state()
                .await
                .map(|state| state.faults)
                .unwrap_or_default();
            let leased = faults
                .iter()
                .find(|fault| (fault.number, fault.drill) == (self.request.number, self.request.drill));
            affected_operations = leased.map_or(affected_operations, |fault| fault.touched);
            if remaining_ms == 0 {
                return affected_operations;
            }
        }
    }
}
