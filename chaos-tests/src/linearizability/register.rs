//! Builds a register history for each container, each inspection and the active policy, from the changes in the log and
//! the clients' operations.

use std::collections::BTreeMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_inspection_request::Target;
use prost::Message as _;

use super::{Act, Operation};
use crate::evidence::Record;
use crate::history::{self, History, Request};
use crate::write::Told;

/// The object that a register models.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A container, over all of its visits.
    Container(EquipmentId),
    /// One visit.
    Inspection(u64),
    /// The active policy.
    Policy,
}

/// The logical time interval in which a change took effect.
#[derive(Debug, Clone, Copy)]
struct Window {
    invoked: u64,
    returned: Option<u64>,
}

/// Returns the operations of every register that was read or written.
///
/// # Errors
/// Fails if a read returned a version that is not in the log.
pub fn registers(history: &History, record: &Record) -> Result<BTreeMap<Subject, Vec<Operation>>, String> {
    let windows = windows(history);
    let between = Between::of(history, &windows, record.bytes.len());
    let (mut registers, versions) = changes(record, &windows, &between);
    for read in &history.operations {
        let Some((subject, version)) = seen(read) else {
            continue;
        };
        let at = match version {
            None => 0,
            Some(version) => *versions.get(&(subject.clone(), version)).ok_or_else(|| {
                format!("{subject:?} was read at version {version}, and the log has no such change of it")
            })?,
        };
        registers.entry(subject).or_default().push(Operation {
            invoked: read.invoked.order,
            returned: read.returned.map(|returned| returned.order),
            act: Act::Observe(at),
        });
    }
    Ok(registers)
}

/// Returns the subject of a linearizable read and the version it saw, which is `None` if the subject did not exist.
/// Ignores failed reads, and local reads because they may be stale.
fn seen(read: &history::Operation) -> Option<(Subject, Option<u64>)> {
    let linearizable = |consistency: pb::Consistency| {
        matches!(consistency, pb::Consistency::Lease | pb::Consistency::Quorum).then_some(())
    };
    match (&*read.request, &read.told) {
        (Request::GetInspection(request), told) => {
            linearizable(request.consistency())?;
            let subject = match request.target.as_ref()? {
                Target::Inspection(no) => Subject::Inspection(*no),
                Target::EquipmentId(text) => Subject::Container(EquipmentId::new(text).ok()?),
            };
            match told {
                Told::Applied(bytes) => {
                    let answer = pb::GetInspectionResponse::decode(&**bytes).unwrap_or_default();
                    Some((
                        subject,
                        Some(answer.inspection.map_or(0, |inspection| inspection.version)),
                    ))
                }
                Told::Refused(reason) if reason == "UNKNOWN_CONTAINER" || reason == "UNKNOWN_INSPECTION" => {
                    Some((subject, None))
                }
                Told::Refused(_) | Told::Unknown => None,
            }
        }
        (Request::GetPolicy(request), Told::Applied(bytes)) if request.sha256.is_empty() => {
            linearizable(request.consistency())?;
            let answer = pb::GetPolicyResponse::decode(&**bytes).unwrap_or_default();
            let activation = answer.record.and_then(|record| record.activation).unwrap_or_default();
            Some((Subject::Policy, Some(activation.entry)))
        }
        _ => None,
    }
}

/// Returns the window of each request id, from its first attempt to its first acknowledgement.
fn windows(history: &History) -> BTreeMap<(&str, &str), Window> {
    let mut windows: BTreeMap<(&str, &str), Window> = BTreeMap::new();
    for operation in &history.operations {
        let Some(context) = operation.request.context() else {
            continue;
        };
        let applied = matches!(operation.told, Told::Applied(_));
        let returned = operation.returned.filter(|_| applied).map(|returned| returned.order);
        windows
            .entry((&context.source, &context.request_id))
            .and_modify(|window| {
                window.invoked = window.invoked.min(operation.invoked.order);
                window.returned = match (window.returned, returned) {
                    (Some(a), Some(b)) => Some(a.min(b)),
                    (a, b) => a.or(b),
                };
            })
            .or_insert(Window {
                invoked: operation.invoked.order,
                returned,
            });
    }
    windows
}

/// Bounds on when each entry took effect, derived from the log's total order. An entry follows the invocation of every
/// earlier entry's request. It precedes the return of every operation that wrote or observed a later entry.
struct Between {
    earliest: Vec<u64>,
    latest: Vec<Option<u64>>,
}

impl Between {
    fn of(history: &History, windows: &BTreeMap<(&str, &str), Window>, size: usize) -> Self {
        let mut earliest = vec![0; size + 1];
        let mut latest: Vec<Option<u64>> = vec![None; size + 1];
        let sooner = |a: Option<u64>, b: Option<u64>| match (a, b) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        };
        for operation in &history.operations {
            let Told::Applied(bytes) = &operation.told else {
                continue;
            };
            let returned = operation.returned.map(|returned| returned.order);
            // The last entry known to exist when the operation returned.
            let mut there = None;
            // The first entry known not to exist yet, and the time at which that was true.
            let mut not_yet = None;
            if let Some(applied) = operation.request.applied(bytes) {
                there = applied.entry;
                // A retry returns the original entry, so use the time of the first attempt.
                let context = operation.request.context();
                let window = context.and_then(|context| windows.get(&(&*context.source, &*context.request_id)));
                not_yet = applied
                    .entry
                    .zip(window)
                    .map(|(entry, window)| (entry + 1, window.invoked));
            } else if let Some(point) = operation.request.read_point(bytes) {
                there = point.log_size.checked_sub(1);
                not_yet = Some((point.log_size, operation.invoked.order)).filter(|_| point.linearizable);
            }
            let at = |entry: u64| usize::try_from(entry).unwrap_or(size).min(size);
            if let Some(entry) = there {
                latest[at(entry)] = sooner(latest[at(entry)], returned);
            }
            if let Some((entry, moment)) = not_yet {
                earliest[at(entry)] = earliest[at(entry)].max(moment);
            }
        }
        for entry in 1..=size {
            earliest[entry] = earliest[entry].max(earliest[entry - 1]);
        }
        for entry in (0..size).rev() {
            latest[entry] = sooner(latest[entry], latest[entry + 1]);
        }
        Self { earliest, latest }
    }

    fn window(&self, entry: u64) -> Window {
        let at = usize::try_from(entry).unwrap_or(usize::MAX);
        Window {
            invoked: self.earliest.get(at).copied().unwrap_or(0),
            returned: self.latest.get(at).copied().flatten(),
        }
    }
}

type Registers = BTreeMap<Subject, Vec<Operation>>;
type Versions = BTreeMap<(Subject, u64), u64>;

/// Returns each register's changes, and the register position of each version.
fn changes(record: &Record, windows: &BTreeMap<(&str, &str), Window>, between: &Between) -> (Registers, Versions) {
    let mut registers = Registers::new();
    let mut versions = Versions::new();
    let mut containers = BTreeMap::new();
    // Reading a container returns its latest visit. Earlier visits can change only by having their readings deleted.
    let mut last_visits = BTreeMap::new();
    for (entry, leaf) in &record.leaves {
        if let Event::Announced {
            inspection,
            announcement,
            ..
        } = &leaf.event
        {
            containers.insert(*inspection, announcement.equipment.clone());
            last_visits.insert(announcement.equipment.clone(), *inspection);
        }
        let window = match &leaf.actor {
            Actor::External { source, request, .. } => windows.get(&(source.as_str(), request.as_str())),
            _ => None,
        };
        // The cluster's own changes have no request, so their time is bounded by the neighbouring entries.
        let window = window.copied().unwrap_or_else(|| between.window(*entry));
        let inspections = leaf.event.subjects().inspections.into_iter();
        let (containers, last_visits) = (&containers, &last_visits);
        let touched = inspections.flat_map(|no| {
            let container = containers
                .get(&no)
                .filter(|container| last_visits.get(*container) == Some(&no));
            let container = container.cloned().map(Subject::Container);
            let both = [Some(Subject::Inspection(no.0)), container].into_iter().flatten();
            both.map(|subject| (subject, leaf.number.0))
        });
        let activates = matches!(
            leaf.event,
            Event::Founded { .. } | Event::PolicyActivated { .. } | Event::PolicyAdopted { .. }
        );
        // An inspection's version is a command number, while the policy's version is the entry that activated it.
        let policy = activates.then_some((Subject::Policy, *entry));
        for (subject, version) in touched.chain(policy) {
            let register = registers.entry(subject.clone()).or_default();
            let position = register.len() as u64 + 1;
            register.push(Operation {
                invoked: window.invoked,
                returned: window.returned,
                act: Act::Change(position),
            });
            versions.insert((subject, version), position);
        }
    }
    (registers, versions)
}
