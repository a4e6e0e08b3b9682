//! Proves and verifies random draws in parallel, outside the ledger's lock.
//!
//! The ledger uses a draw from here only if it matches the command exactly, and verifies any other proof itself.
//! `docs/adr/selection.md` explains why a node may trust its own proofs.

use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use futures::future::try_join_all;
use portcullis_domain::command::{ClusterCommand, Command, CommandBody};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::selection::draw::{Proof, SecretKey, UnverifiedDraw, VerifiedDraw, VerifiedDraws};

use crate::state::current_ledger::CurrentLedger;
use crate::storage::blocking::Blocking;

/// Fewer draws take less time than the switch to another thread.
const DRAWS_PER_THREAD_MIN: usize = 4;

static PROCESSORS: LazyLock<usize> = LazyLock::new(|| std::thread::available_parallelism().map_or(1, usize::from));

/// The draws that this process has proved and not yet applied.
#[derive(Debug, Default)]
pub(crate) struct OwnDraws(Mutex<VerifiedDraws>);

impl OwnDraws {
    /// Returns the proof of each visit, or no proofs if the runtime is shutting down.
    pub(crate) async fn prove(
        &self,
        blocking: Blocking,
        key: &SecretKey,
        visits: &[(EquipmentId, InspectionNo)],
    ) -> Vec<Proof> {
        let prove = key.prover();
        let draws = map_in_parallel(blocking, visits, move |(equipment, no)| prove(equipment, *no)).await;
        let proofs = draws.iter().map(VerifiedDraw::proof).collect();
        self.lock().extend(draws);
        proofs
    }

    /// Returns the valid draws in `commands`. Of those that this process proved, only one is verified.
    pub(crate) async fn verify(
        &self,
        blocking: Blocking,
        ledger: &CurrentLedger,
        commands: &[Command],
    ) -> VerifiedDraws {
        let mut verified = VerifiedDraws::default();
        let is_selection =
            |command: &Command| matches!(command.body, CommandBody::Cluster(ClusterCommand::Select { .. }));
        if !commands.iter().any(is_selection) {
            return verified;
        }
        let proofs =
            ledger.read(|ledger| Vec::from_iter(commands.iter().filter_map(|command| ledger.draw_to_verify(command))));
        let (own, mut unverified): (Vec<_>, Vec<_>) = proofs
            .into_iter()
            .partition(|draw| self.lock().take(draw).map(|own| verified.extend([own])).is_some());
        // A faulty prover would make this replica accept what the others refuse, so one of its proofs is checked.
        if own.first().is_some_and(|sample| sample.verify().is_none()) {
            verified = VerifiedDraws::default();
            unverified.extend(own);
        }
        let results = map_in_parallel(blocking, &unverified, UnverifiedDraw::verify).await;
        verified.extend(results.into_iter().flatten());
        verified
    }

    fn lock(&self) -> MutexGuard<'_, VerifiedDraws> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the results in the order of `items`, or none if a thread fails.
async fn map_in_parallel<T: Clone + Send + 'static, R: Send + 'static>(
    blocking: Blocking,
    items: &[T],
    work: impl Fn(&T) -> R + Clone + Send + 'static,
) -> Vec<R> {
    if blocking == Blocking::Inline || items.len() < DRAWS_PER_THREAD_MIN {
        return items.iter().map(work).collect();
    }
    let mut parts = Vec::new();
    for part in items.chunks(items.len().div_ceil(*PROCESSORS).max(DRAWS_PER_THREAD_MIN)) {
        let (part, work) = (part.to_vec(), work.clone());
        parts.push(blocking.run(move || Ok(Vec::from_iter(part.iter().map(work)))));
    }
    try_join_all(parts).await.into_iter().flatten().flatten().collect()
}

#[cfg(test)]
mod tests {
    use portcullis_domain::selection::draw;

    use super::*;

    #[tokio::test]
    async fn proofs_are_the_same_and_in_order_on_any_number_of_threads() {
        let (key, equipment) = (SecretKey([9; 32]), "MSKU1234565".parse::<EquipmentId>().unwrap());
        for (blocking, count) in [(Blocking::Inline, 9), (Blocking::Threads, 1), (Blocking::Threads, 9)] {
            let visits = Vec::from_iter((0..count).map(|no| (equipment.clone(), InspectionNo(no))));
            let expected = Vec::from_iter(
                visits
                    .iter()
                    .map(|(equipment, no)| key.prove(&draw::input(equipment, *no))),
            );
            assert_eq!(OwnDraws::default().prove(blocking, &key, &visits).await, expected);
        }
    }
}
