//! Many writes over one stream: batches in, answers out as each batch is decided.

use std::pin::Pin;
use std::sync::Arc;

use futures::{FutureExt, Stream};
use portcullis_consensus::ProposeError;
use portcullis_domain::command::{CommandBody, ExternalCommand};
use portcullis_domain::outcome::Outcome;
use portcullis_proto::v1 as pb;
use portcullis_wire::InvalidField;
use portcullis_wire::submit::{Kind, decode_submission, encode_failure, encode_success};
use prost::Message;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, Streaming};

use super::{Asked, Core};
use crate::actor_ports::unstamped;

/// Answers to batches.
pub(super) type Answers = Pin<Box<dyn Stream<Item = Result<pb::SubmitResponse, Status>> + Send>>;

/// Batches of one stream that may wait for their answer; a stream that sends more waits in its own connection.
const BATCHES: usize = 1024;
/// Writes in one batch.
const BATCH: usize = 1024;
/// As long as they have fewer writes together, batches that have come are handed on as one: as many as a Raft entry takes.
const TOGETHER: usize = 64;

/// A batch that was read, with the place for its answer.
struct Taken {
    batch: pb::SubmitRequest,
    place: mpsc::OwnedPermit<Result<pb::SubmitResponse, Status>>,
}

/// Keeps a group from overtaking the one before, which may still be storing its names. A sender is dropped to pass the turn on.
struct Turn {
    previous: Option<oneshot::Receiver<()>>,
    own: oneshot::Sender<()>,
}

/// What reading the next batch gave.
enum Next {
    Taken(Taken),
    /// The stream is at its end, or what came was refused.
    Ended,
}

impl Next {
    fn of(
        read: Result<Option<pb::SubmitRequest>, Status>,
        place: mpsc::OwnedPermit<Result<pb::SubmitResponse, Status>>,
    ) -> Self {
        let Ok(Some(batch)) = read else { return Self::Ended };
        if batch.submissions.len() > BATCH {
            let why = format!(
                "a batch may have at most {BATCH} items, but this one has {}",
                batch.submissions.len()
            );
            let invalid = InvalidField::new("submissions", why);
            place.send(Err(portcullis_wire::status::invalid(&invalid)));
            return Self::Ended;
        }
        Self::Taken(Taken { batch, place })
    }
}

impl Core {
    /// Takes batches until the client ends the stream or the node stops. What was taken is answered in either case.
    pub(super) fn take_batches(self: &Arc<Self>, request: Request<Streaming<pb::SubmitRequest>>) -> Answers {
        let asked = Asked::of(self, &request);
        let mut batches = request.into_inner();
        let (answers, outgoing) = mpsc::channel(BATCHES);
        let core = self.clone();
        tokio::spawn(async move {
            let stop = core.stop.clone();
            let consensus = &core.consensus;
            // Read, but there was no room for it together with those before.
            let mut ahead = None;
            let mut ended = false;
            let mut previous = None;
            while !ended {
                let first = match ahead.take() {
                    Some(taken) => taken,
                    None => {
                        // A place for the answer first, so that a client that does not read its answers cannot pile up work.
                        let Ok(place) = answers.clone().reserve_owned().await else {
                            return;
                        };
                        let read = tokio::select! {
                            read = batches.message() => read,
                            () = stop.cancelled() => return,
                        };
                        match Next::of(read, place) {
                            Next::Taken(taken) => taken,
                            Next::Ended => return,
                        }
                    }
                };
                // A stream that is faster than the log waits here, and with it its client.
                let room = tokio::select! {
                    room = consensus.room(first.batch.submissions.len(), first.batch.encoded_len()) => room,
                    () = stop.cancelled() => return,
                };
                let mut count = first.batch.submissions.len();
                let mut rooms = vec![room];
                let mut group = vec![first];
                // Small batches that have come already go together: they would share a Raft entry anyway, and a task and a
                // wake-up for each cost more than the commands in them.
                while count < TOGETHER {
                    let Ok(place) = answers.clone().try_reserve_owned() else {
                        break;
                    };
                    let Some(read) = batches.message().now_or_never() else {
                        break;
                    };
                    let Next::Taken(taken) = Next::of(read, place) else {
                        ended = true;
                        break;
                    };
                    // To wait here could be to wait for the room that the group itself holds.
                    let Some(room) = consensus.room_now(taken.batch.submissions.len(), taken.batch.encoded_len())
                    else {
                        ahead = Some(taken);
                        break;
                    };
                    count += taken.batch.submissions.len();
                    rooms.push(room);
                    group.push(taken);
                }
                let core = core.clone();
                let asked = asked.clone();
                let (own, next) = oneshot::channel();
                let turn = Turn {
                    previous: previous.replace(next),
                    own,
                };
                tokio::spawn(async move {
                    core.submit_together(group, turn, &asked).await;
                    drop(rooms);
                });
            }
        });
        Box::pin(ReceiverStream::new(outgoing))
    }

    /// Proposes the commands of some batches and answers each batch.
    async fn submit_together(&self, group: Vec<Taken>, turn: Turn, asked: &Asked) {
        let started = Instant::now();
        let mut commands: Vec<ExternalCommand> = Vec::new();
        let group: Vec<_> = group
            .into_iter()
            .map(|Taken { batch, place }| {
                let decode = |(index, submission)| {
                    let (kind, mut command) = decode_submission(index, submission, self.ruling_salt(), rand::random)?;
                    self.access.sign(&asked.caller, &mut command)?;
                    commands.push(command);
                    Ok(kind)
                };
                let kinds: Vec<Result<Kind, Status>> = batch.submissions.into_iter().enumerate().map(decode).collect();
                (batch.batch, kinds, place)
            })
            .collect();
        let sealed = self
            .personal
            .seal(&mut Vec::from_iter(&mut commands), asked.within)
            .await;
        let refusals: Vec<Option<Status>> = (0..commands.len()).map(|at| sealed.refusal(at)).collect();
        let commands = commands
            .into_iter()
            .zip(&refusals)
            .filter(|(_, refusal)| refusal.is_none());
        let commands =
            commands.map(|(command, _)| unstamped(CommandBody::External(command), asked.traceparent.clone()));
        let commands = commands.collect();
        if let Some(previous) = turn.previous {
            let _ = previous.await;
        }
        drop(turn.own);
        let left = asked.within.saturating_sub(started.elapsed());
        let outcomes = self.consensus.propose_within(commands, left).await;
        if !outcomes
            .iter()
            .any(|outcome| matches!(outcome, Err(ProposeError::Unknown { .. })))
        {
            sealed.decided();
        }
        let (mut outcomes, mut refusals) = (outcomes.into_iter(), refusals.into_iter());
        for (batch, kinds, place) in group {
            let answer = |kind: Result<Kind, Status>| {
                let kind = kind.and_then(|kind| refusals.next().flatten().map_or(Ok(kind), Err));
                let result = kind.and_then(|kind| match outcomes.next() {
                    Some(Ok(Outcome::Applied(applied))) => Ok(encode_success(kind, &applied)),
                    Some(Ok(Outcome::Refused(refusal))) => Err(portcullis_wire::status::refused(&refusal)),
                    Some(Err(error)) => Err(super::failed_write(&error)),
                    None => Err(portcullis_wire::status::unknown("the node is stopping")),
                });
                result.unwrap_or_else(|status| encode_failure(&status))
            };
            let results = kinds.into_iter().map(answer).collect();
            place.send(Ok(pb::SubmitResponse { batch, results }));
        }
    }
}
