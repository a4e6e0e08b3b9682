//! The query queue and result cache for one partner. Selections queue identifiers, and the session task resolves them
//! in batches.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::{Digest, InspectionNo, ListName};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::packed::PackedManifest;
use portcullis_domain::selection::SelectionInputs;
use portcullis_domain::sharing::Partner;
use portcullis_ledger::Ledger;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout_at};

/// Inspections that do not fit in the queue are checked after it has drained.
const MAX_QUEUED_IDENTIFIERS: usize = 50_000;
const MAX_CACHED_RESULTS: usize = 500_000;

/// The reason why a partner cannot be queried.
#[derive(Debug, Clone)]
pub(super) struct Problem {
    /// One of a few messages without arguments.
    pub(super) cause: Detail,
    pub(super) detail: Detail,
}

impl Problem {
    /// Creates a problem from an error message, which is sanitized because it may come from the partner.
    pub(super) fn from_error(cause: Detail, error: &str) -> Self {
        let printable = |c: char| if c.is_ascii() && !c.is_control() { c } else { '?' };
        let detail = Detail::verbatim(error.chars().map(printable).collect::<String>());
        Self { cause, detail }
    }
}

pub(super) struct PartnerLink {
    pub(super) name: ListName,
    pub(super) partner: Partner,
    /// How long a new container waits for a result.
    pub(super) max_wait: Duration,
    /// Wakes waiting queries when results arrive or the session fails.
    state: watch::Sender<State>,
    pub(super) queued: Notify,
}

#[derive(Default)]
struct State {
    /// The current version of the partner's list.
    edition: Option<Digest>,
    /// Whether each identifier is listed in this edition, keyed by the identifier's digest. With this cache, each
    /// trader counts against the partner's query quota only once per edition.
    results: BTreeMap<Digest, bool>,
    /// Inspections whose hits in this edition are all logged, with the documents that were checked.
    checked: BTreeMap<InspectionNo, Vec<PackedManifest>>,
    queue: BTreeSet<String>,
    /// The start of the current outage, and the latest problem.
    problem: Option<(Instant, Problem)>,
    /// Set after a timeout or failure. Queries then return without waiting until the queue has drained.
    breaker_open: bool,
    /// Set when an inspection is recorded as unchecked.
    needs_recheck: bool,
}

impl PartnerLink {
    pub(super) fn new(name: ListName, partner: Partner, max_wait: Duration) -> Self {
        let problem = Problem {
            cause: detail!("partner-unreachable"),
            detail: detail!("partner-no-response-yet"),
        };
        Self {
            name,
            partner,
            max_wait,
            state: watch::Sender::new(State {
                problem: Some((Instant::now(), problem)),
                ..State::default()
            }),
            queued: Notify::new(),
        }
    }

    /// Updates the state without notifying subscribers.
    fn update_silently<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut result = None;
        self.state.send_if_modified(|state| {
            result = Some(change(state));
            false
        });
        result.expect("the closure has run")
    }

    /// Returns the edition and whether each identifier is listed, or `None` if the results are not available within
    /// `wait`.
    pub(super) async fn query(&self, identifiers: &[String], wait: Duration) -> Option<(Digest, Vec<bool>)> {
        let (deadline, mut changes) = (Instant::now() + wait, self.state.subscribe());
        loop {
            let (result, breaker_open) = self.update_silently(|state| (state.look_up(identifiers), state.breaker_open));
            if result.is_some() {
                return result;
            }
            self.queued.notify_one();
            if breaker_open || timeout_at(deadline, changes.changed()).await.is_err() {
                self.update_silently(|state| state.breaker_open = true);
                return None;
            }
        }
    }

    /// Records this partner as unchecked in `inputs`, and schedules a recheck.
    pub(super) fn mark_unchecked(&self, inputs: &mut SelectionInputs) {
        inputs.unchecked.push(self.name.clone());
        self.update_silently(|state| state.needs_recheck = true);
    }

    pub(super) fn is_checked(&self, case: &Inspection) -> bool {
        let state = self.state.borrow();
        let known = state.checked.get(&case.no);
        known.is_some_and(|known| case.documents().eq(known))
    }

    pub(super) fn mark_checked(&self, case: &Inspection, edition: Digest) {
        self.update_silently(|state| {
            if state.edition == Some(edition) {
                state.checked.insert(case.no, case.documents().cloned().collect());
            }
        });
    }

    pub(super) fn evict_closed(&self, ledger: &Ledger) {
        self.update_silently(|state| {
            if state.checked.len() > 2 * ledger.inspection_count() {
                state.checked.retain(|no, _| ledger.inspection(*no).is_some());
            }
        });
    }

    pub(super) fn problem(&self) -> Option<(Instant, Problem)> {
        self.state.borrow().problem.clone()
    }

    /// Switches to a new edition of the partner's list and clears the cached results.
    pub(super) fn begin_edition(&self, edition: Digest) {
        self.state.send_modify(|state| {
            state.edition = Some(edition);
            state.results.clear();
            state.checked.clear();
        });
    }

    /// Returns up to `limit` queued identifiers. They stay queued until their results are recorded.
    pub(super) fn peek_batch(&self, limit: usize) -> Vec<String> {
        self.state.borrow().queue.iter().take(limit).cloned().collect()
    }

    /// Caches results, which may be empty, and marks the partner as healthy.
    pub(super) fn record_results(&self, identifiers: &[String], listed: &[bool]) {
        self.state.send_modify(|state| {
            if state.results.len() >= MAX_CACHED_RESULTS {
                state.results.clear();
            }
            for (identifier, listed) in identifiers.iter().zip(listed) {
                state.queue.remove(identifier);
                state.results.insert(Digest::of(identifier.as_bytes()), *listed);
            }
            state.problem = None;
            state.breaker_open &= !state.queue.is_empty();
        });
    }

    pub(super) fn record_failure(&self, problem: Problem) {
        self.state.send_modify(|state| {
            let since = state.problem.as_ref().map_or_else(Instant::now, |(since, _)| *since);
            (state.problem, state.breaker_open) = (Some((since, problem)), true);
            // Retain one identifier to test whether the partner has recovered. Querying the others would spend quota on
            // containers that may have left by then.
            state.queue = state.queue.pop_first().into_iter().collect();
        });
    }

    /// Returns true and clears the flag if a recheck is pending and the circuit breaker is closed.
    pub(super) fn take_recheck(&self) -> bool {
        self.update_silently(|state| !state.breaker_open && std::mem::take(&mut state.needs_recheck))
    }
}

impl State {
    /// Returns the cached results if all are present. Otherwise queues the missing identifiers.
    fn look_up(&mut self, identifiers: &[String]) -> Option<(Digest, Vec<bool>)> {
        let failing = self.breaker_open && self.problem.is_some();
        let mut listed = Vec::new();
        for identifier in identifiers {
            match self.results.get(&Digest::of(identifier.as_bytes())) {
                Some(result) => listed.push(*result),
                None if !failing && self.queue.len() < MAX_QUEUED_IDENTIFIERS => {
                    self.queue.insert(identifier.clone());
                }
                None => {}
            }
        }
        self.edition.zip((listed.len() == identifiers.len()).then_some(listed))
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    const WAIT: Duration = Duration::from_secs(2);
    const EDITION: Digest = Digest([1; 32]);

    fn link() -> PartnerLink {
        let partner = Partner {
            share: "north".parse().unwrap(),
            key: [0; 32],
        };
        let link = PartnerLink::new("customs".parse().unwrap(), partner, WAIT);
        link.begin_edition(EDITION);
        link.record_results(&[], &[]);
        link
    }

    fn ids(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|text| (*text).to_owned()).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_checks_share_one_batch_and_results_last_for_one_edition() {
        let (link, first, second) = (link(), ids(&["A", "T"]), ids(&["B", "T"]));
        let session = async {
            link.queued.notified().await;
            assert_eq!(link.peek_batch(10), ["A", "B", "T"]);
            link.record_results(&link.peek_batch(10), &[false, true, false]);
        };
        let (a, b, ()) = tokio::join!(biased; link.query(&first, WAIT), link.query(&second, WAIT), session);
        assert_eq!([a.unwrap().1, b.unwrap().1], [[false, false], [true, false]]);
        assert!(link.query(&second, WAIT).now_or_never().unwrap().is_some());
        link.begin_edition(Digest([2; 32]));
        assert_eq!(link.query(&second, WAIT).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn timeout_opens_the_breaker_and_recovery_triggers_a_recheck() {
        let link = link();
        assert_eq!(link.query(&ids(&["A"]), WAIT).await, None);
        assert_eq!(link.query(&ids(&["B"]), WAIT).now_or_never(), Some(None));
        link.mark_unchecked(&mut SelectionInputs::default());
        link.record_results(&link.peek_batch(1), &[false]);
        assert!(!link.take_recheck(), "B is still queued");
        link.record_results(&link.peek_batch(1), &[true]);
        assert_eq!([link.take_recheck(), link.take_recheck()], [true, false]);
        assert_eq!(link.query(&ids(&["B"]), WAIT).await, Some((EDITION, vec![true])));
    }
}
