//! Signs of life: writes into the decision log that go on through a drill, and reads that have to see them. They tell how long the
//! cluster was silent, and what has to be in the log afterwards. Times are milliseconds after the beginning of the drill.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_client::nodes::write_again_after;
use portcullis_client::{call, channel};
use portcullis_config::Load;
use portcullis_domain::id::RequestId;
use portcullis_proto::v1;
use portcullis_server::telemetry::calls;
use portcullis_wire::context::{Context, encode_context};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::members::Members;
use super::ms;

/// How long one node has to answer at first, before the next one is asked. Each round gives them as much again.
const ANSWERS_WITHIN: Duration = Duration::from_secs(1);
/// So many rounds make that time longer.
const LONGER_ROUNDS: u32 = 5;
/// Between two tries of one write.
const AGAIN: Duration = Duration::from_millis(25);
/// Between two reads at one node.
const READ_EVERY: Duration = Duration::from_millis(250);
/// Of so many writes one is sent once more after its answer, as a client does that has missed it.
const ONCE_MORE: u64 = 4;
/// Writes without an answer are asked again for so long after the drill.
const LAST_ANSWERS: Duration = Duration::from_secs(10);

/// A write that was acknowledged.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Acknowledged {
    pub(super) mark: u64,
    pub(super) entry: u64,
    pub(super) asked: u64,
    pub(super) answered: u64,
}

/// What became of the writes and reads.
#[derive(Debug, Default)]
pub(super) struct Marks {
    /// How many writes were sent.
    pub(super) asked: u64,
    /// In the order of their answers.
    pub(super) acknowledged: Vec<Acknowledged>,
    /// Writes that were refused in the end.
    pub(super) refused: u64,
    /// Why the last one was.
    pub(super) refusal: Option<String>,
    /// Every try of a write, by the gRPC code of its answer.
    pub(super) codes: BTreeMap<String, u64>,
    /// Linearizable reads that were answered.
    pub(super) reads: u64,
    /// The first one that lacked what had been acknowledged before it.
    pub(super) stale: Option<String>,
}

impl Marks {
    /// The longest time without an answer until `end`, and when it began.
    pub(super) fn longest_silence(&self, end: u64) -> (u64, u64) {
        let answers = || self.acknowledged.iter().map(|write| write.answered);
        let silences = [0].into_iter().chain(answers()).zip(answers().chain([end]));
        silences
            .map(|(from, to)| (to.saturating_sub(from), from))
            .max()
            .unwrap_or_default()
    }

    /// The newest entry that was acknowledged; 0 before the first.
    pub(super) fn newest(&self) -> u64 {
        self.acknowledged.iter().map(|write| write.entry).max().unwrap_or(0)
    }

    fn since(&self, at: u64) -> impl Iterator<Item = &Acknowledged> {
        self.acknowledged.iter().filter(move |write| write.asked >= at)
    }

    /// How long after `at` a write was acknowledged that had been sent since.
    pub(super) fn first_answer(&self, at: u64) -> Option<u64> {
        self.since(at).next().map(|write| write.answered - at)
    }

    /// The median time of the writes that were sent since `at`.
    pub(super) fn usual(&self, at: u64) -> Option<u64> {
        let mut took: Vec<u64> = self.since(at).map(|write| write.answered - write.asked).collect();
        took.sort_unstable();
        took.get(took.len() / 2).copied()
    }
}

/// A writer and a reader for each node.
pub(super) struct Writers {
    shared: Arc<Shared>,
    tasks: JoinSet<()>,
}

struct Shared {
    nodes: Vec<(u64, Channel)>,
    drill: u64,
    context: Context,
    begun: Instant,
    marks: Mutex<Marks>,
    stop: CancellationToken,
}

impl Writers {
    pub(super) fn start(members: &Members, load: &Load, drill: u64, context: &Context, begun: Instant) -> Self {
        let shared = Arc::new(Shared {
            nodes: members
                .0
                .iter()
                .map(|member| (member.id, channel(&member.address)))
                .collect(),
            drill,
            context: context.clone(),
            begun,
            marks: Mutex::default(),
            stop: CancellationToken::new(),
        });
        let pause = Duration::from_secs(members.0.len() as u64) / load.writes_per_s;
        let mut tasks = JoinSet::new();
        for own in 0..members.0.len() {
            tasks.spawn(Arc::clone(&shared).write(own, pause));
            tasks.spawn(Arc::clone(&shared).read(own));
        }
        Self { shared, tasks }
    }

    /// As they are now.
    pub(super) fn marks(&self) -> MutexGuard<'_, Marks> {
        self.shared.marks()
    }

    /// How long nothing was acknowledged until now.
    pub(super) fn silent_for(&self) -> Duration {
        let last = self.marks().acknowledged.last().map_or(0, |write| write.answered);
        self.shared.begun.elapsed().saturating_sub(Duration::from_millis(last))
    }

    pub(super) async fn stop(mut self) -> Marks {
        self.shared.stop.cancel();
        let _ = timeout(LAST_ANSWERS, async { while self.tasks.join_next().await.is_some() {} }).await;
        std::mem::take(&mut self.marks())
    }
}

impl Shared {
    fn marks(&self) -> MutexGuard<'_, Marks> {
        self.marks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn write(self: Arc<Self>, own: usize, pause: Duration) {
        while !self.stop.is_cancelled() {
            let mark = {
                let mut marks = self.marks();
                marks.asked += 1;
                marks.asked
            };
            let Ok(request) = RequestId::new(format!("drill-{}-{mark}", self.drill)) else {
                return;
            };
            let context = Some(encode_context(&Context {
                request,
                ..self.context.clone()
            }));
            let request = v1::MarkDrillRequest { context, mark };
            let asked = ms(self.begun.elapsed());
            match self.ask(own, &request).await {
                Ok(entry) => {
                    let mut marks = self.marks();
                    let answered = ms(self.begun.elapsed());
                    marks.acknowledged.push(Acknowledged {
                        mark,
                        entry,
                        asked,
                        answered,
                    });
                }
                Err(status) => {
                    let mut marks = self.marks();
                    marks.refused += 1;
                    marks.refusal = Some(status.message().to_owned());
                    return;
                }
            }
            if mark.is_multiple_of(ONCE_MORE) {
                // The log tells whether it took effect again.
                let _ = self.ask(own, &request).await;
            }
            // It goes on at once when it is to stop.
            let _ = timeout(pause, self.stop.cancelled()).await;
        }
    }

    /// Asks its own node and then the others, until there is an answer that asking again would not change.
    async fn ask(&self, own: usize, request: &v1::MarkDrillRequest) -> Result<u64, Status> {
        let mut round = 1;
        loop {
            for (_, node) in self.nodes.iter().cycle().skip(own).take(self.nodes.len()) {
                let answer = call(node, request, ANSWERS_WITHIN * round).await;
                let code = answer.as_ref().map_or_else(Status::code, |_| Code::Ok);
                *self.marks().codes.entry(calls::word(code).to_owned()).or_default() += 1;
                match answer {
                    Ok(answer) => return Ok(answer.applied.and_then(|applied| applied.entry).unwrap_or_default()),
                    Err(status) if write_again_after(&status).is_none() => return Err(status),
                    Err(_) => sleep(AGAIN).await,
                }
            }
            round = LONGER_ROUNDS.min(round + 1);
        }
    }

    /// A node may refuse such a read, but not answer it with less than was acknowledged.
    async fn read(self: Arc<Self>, own: usize) {
        let (id, node) = &self.nodes[own];
        for consistency in [v1::Consistency::Quorum, v1::Consistency::Lease].into_iter().cycle() {
            if timeout(READ_EVERY, self.stop.cancelled()).await.is_ok() {
                return;
            }
            let known = self.marks().acknowledged.last().map_or(self.drill, |write| write.entry);
            let request = v1::GetHeadRequest {
                consistency: consistency.into(),
            };
            if let Ok(head) = call(node, &request, ANSWERS_WITHIN).await {
                let mut marks = self.marks();
                marks.reads += 1;
                if head.size <= known {
                    marks
                        .stale
                        .get_or_insert(format!("node-{id} responded without entry {known}"));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(times: &[(u64, u64)]) -> Marks {
        let write = |&(asked, answered)| Acknowledged {
            asked,
            answered,
            ..Acknowledged::default()
        };
        Marks {
            acknowledged: times.iter().map(write).collect(),
            ..Marks::default()
        }
    }

    #[test]
    fn silence_counts_from_the_beginning_and_to_the_end() {
        assert_eq!(
            marks(&[(0, 100), (0, 300), (0, 900)]).longest_silence(1_000),
            (600, 300)
        );
        assert_eq!(marks(&[(0, 100)]).longest_silence(1_000), (900, 100));
        assert_eq!(marks(&[]).longest_silence(1_000), (1_000, 0));
    }

    #[test]
    fn an_answer_that_was_on_its_way_is_no_recovery() {
        let marks = marks(&[(490, 510), (520, 1_400), (1_500, 1_510), (1_600, 1_620)]);
        assert_eq!((marks.first_answer(500), marks.usual(500)), (Some(900), Some(20)));
        assert_eq!((marks.first_answer(2_000), marks.usual(2_000)), (None, None));
    }
}
