//! Runs concurrent lookups in the local replica together. A switch to the store's thread costs more than a lookup, and
//! the selector makes several for each container.

use portcullis_personal::{Error, Store};
use tokio::sync::oneshot;
use tonic::Status;

use super::{PersonalData, unavailable};

/// A query that sends its own result, so that its failure does not affect the others.
pub(super) type QueuedLookup = Box<dyn FnOnce(&mut Store) + Send>;

impl PersonalData {
    /// Runs a short query on the local replica without waiting for it to catch up.
    pub(super) async fn look_up<T: Send + 'static>(
        &self,
        query: impl FnOnce(&mut Store) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Status> {
        let (sender, receiver) = oneshot::channel();
        self.run_in_next_round(Box::new(move |store| drop(sender.send(query(store)))))
            .await?;
        let result = receiver.await.map_err(unavailable)?;
        result
            .inspect_err(|error| self.0.replica.report_fault(error))
            .map_err(unavailable)
    }

    async fn run_in_next_round(&self, lookup: QueuedLookup) -> Result<(), Status> {
        let personal = self.clone();
        self.0
            .lookups
            .join(vec![lookup], 1, move |lookups| personal.clone().run_lookups(lookups))
            .await
    }

    async fn run_lookups(self, lookups: Vec<Vec<QueuedLookup>>) -> Result<(), Status> {
        let run_all = move |store: &mut Store| {
            lookups.into_iter().flatten().for_each(|lookup| lookup(store));
            Ok(())
        };
        self.read(run_all).await
    }
}
