//! Verifies the integrity of this node's replica, periodically and for each erasure.

use std::time::Duration;

use futures::FutureExt as _;
use portcullis_consensus::Consistency;
use portcullis_domain::id::NodeId;
use portcullis_domain::store_fault::{StoreCondition, StoreFault, StoreKind};
use portcullis_personal::Error;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

use super::{CATCH_UP_WITHIN, PersonalData, is_enabled, not_stored, unavailable};
use crate::store_health::{FIRST_SCRUB_AFTER, scrub_interval};

/// A slower scrub does not fit in one request, so retries may reuse its result for [`RESULT_TTL`].
const QUICK: Duration = Duration::from_secs(1);
const VALID_FOR: Duration = Duration::from_secs(600);
/// A scrub's read failure is reported repeatedly, because a successful write would otherwise clear the fault.
const REPORT_EVERY: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct Scrubs {
    latest: watch::Sender<Option<Scrub>>,
    wanted: Notify,
}

struct Scrub {
    began: Instant,
    took: Duration,
    /// Whether an erasure triggered this scrub.
    requested: bool,
    result: Result<(), Error>,
}

impl Scrub {
    fn holds_at(&self, time: Instant) -> bool {
        self.began >= time || (self.requested && self.took > QUICK && time < self.began + self.took + VALID_FOR)
    }
}

impl PersonalData {
    /// The description of the store's fault, if it is known to be damaged or unwritable.
    pub(crate) fn fault(&self) -> Option<String> {
        let fault = self.0.health.faults().into_iter().find(StoreFault::impairs_screening)?;
        Some(fault.describe(NodeId(self.0.consensus.node())))
    }

    /// Fails if the store is faulty, because a lookup by name could be incomplete.
    pub(crate) fn check_working(&self) -> Result<(), Status> {
        self.fault().map(unavailable).map_or(Ok(()), Err)
    }

    pub(super) async fn keep_scrubbed(&self) {
        let report_failure = async {
            loop {
                if let Some(Scrub {
                    result: Err(Error::Storage(cause)),
                    ..
                }) = &*self.0.scrubs.latest.borrow()
                {
                    self.0
                        .health
                        .report(StoreKind::Personal, StoreCondition::Unwritable, cause);
                }
                sleep(REPORT_EVERY).await;
            }
        };
        futures::future::join(self.scrub_when_due(), report_failure).await;
    }

    async fn scrub_when_due(&self) {
        let (scrubs, health, mut pause) = (&self.0.scrubs, &self.0.health, FIRST_SCRUB_AFTER);
        loop {
            let mut requested = timeout(pause, scrubs.wanted.notified()).await.is_ok();
            let cursor = self.check_cursor().await;
            let began = Instant::now();
            let result = cursor.and(self.scrub().await);
            let took = began.elapsed();
            match &result {
                Ok(()) => health.clear(StoreKind::Personal, StoreCondition::Damaged, took),
                Err(Error::Damaged(cause)) => health.report(StoreKind::Personal, StoreCondition::Damaged, cause),
                Err(Error::Storage(_) | Error::Mismatch(_)) => {}
            }
            if took > QUICK {
                // This result also satisfies requests that arrived during the scrub.
                requested |= scrubs.wanted.notified().now_or_never().is_some();
            }
            pause = match result {
                Err(Error::Storage(_)) => REPORT_EVERY.max(20 * took),
                _ => scrub_interval(took),
            };
            scrubs.latest.send_replace(Some(Scrub {
                began,
                took,
                requested,
                result,
            }));
        }
    }

    async fn scrub(&self) -> Result<(), Error> {
        if self.0.replica.scrub().await? {
            self.0.lacking.notify_one();
            // The dropped records may hold a name that is about to be erased.
            self.0.erasures.send_modify(|count| *count += 1);
        }
        Ok(())
    }

    /// Checks the store's cursor against the log. A wrong cursor would skip erasures.
    async fn check_cursor(&self) -> Result<(), Error> {
        let shared = &*self.0;
        let (before, consumed) = (shared.consensus.view(), *shared.consumed.borrow());
        let cursor = shared.replica.with(|store| store.cursor()).await?;
        let mut wrong = is_enabled(&before.ledger) && consumed >= before.log_size && !cursor.linking;
        if cursor.next > before.log_size {
            let newest = shared.consensus.read_within(Consistency::Quorum, CATCH_UP_WITHIN).await;
            wrong |= newest.is_ok_and(|view| cursor.next > view.log_size);
        }
        match wrong {
            true => Err(Error::Damaged(
                "its position does not match the decision log".to_owned(),
            )),
            false => Ok(()),
        }
    }

    /// Waits for a scrub to confirm that lookups by name are complete and that erased bytes are gone.
    pub(super) async fn verified(&self) -> Result<(), String> {
        self.fault().map_or(Ok(()), Err)?;
        if !self.0.replica.has_files() {
            return Ok(());
        }
        let (now, mut latest) = (Instant::now(), self.0.scrubs.latest.subscribe());
        let holds = |scrub: &Option<Scrub>| scrub.as_ref().is_some_and(|scrub| scrub.holds_at(now));
        let failure = |scrub: &Option<Scrub>| scrub.as_ref().and_then(|scrub| scrub.result.clone().err());
        if !holds(&latest.borrow()) || failure(&latest.borrow()).is_some() {
            self.0.scrubs.wanted.notify_one();
        }
        let failure = failure(&*latest.wait_for(holds).await.map_err(|error| error.to_string())?);
        self.fault()
            .or(failure.map(|error| error.to_string()))
            .map_or(Ok(()), Err)
    }

    /// Refuses an erasure unless this replica can be trusted to find every record of a name.
    pub(crate) async fn check_before_erasure(&self, within: Duration) -> Result<(), Status> {
        let running = "this node is checking its personal data store before the erasure; retry, which for a large store may take minutes";
        if let Ok(verified) = timeout(within, self.verified()).await {
            return verified.map_err(not_stored);
        }
        // Trigger scrubs on the other nodes now, so that they can confirm the erasure when it is retried.
        self.0.peers.unconfirmed(0, within.min(QUICK)).await;
        Err(not_stored(running))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_erasure_relies_on_an_earlier_scrub_only_if_that_was_slow_recent_and_for_an_erasure() {
        let began = Instant::now();
        let holds = |took, requested, later| {
            Scrub {
                began,
                took,
                requested,
                result: Ok(()),
            }
            .holds_at(began + later)
        };
        assert!(holds(QUICK, false, Duration::ZERO) && holds(2 * QUICK, true, VALID_FOR));
        assert!(
            !holds(QUICK, true, QUICK) && !holds(2 * QUICK, false, QUICK) && !holds(2 * QUICK, true, 2 * VALID_FOR)
        );
    }
}
