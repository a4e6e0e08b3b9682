//! Builds a register history for each container, each inspection and the active policy, from the changes in the log and
//! the clients' operations.

use std::collections::BTreeMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Actor, Event};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_inspection_request::Target;
use prost::Message as _;

use super::{Operation, RegisterAction};
use crate::evidence::DecodedLog;
use crate::history::{self, History, Request};
use crate::write::CallOutcome;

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
pub fn registers(history: &History, log: &DecodedLog) -> Result<BTreeMap<Subject, Vec<Operation>>, String> {
    let windows = request_windows(history);
    let entry_bounds = EntryTimeBounds::new(history, &windows, log.bytes.len());
    let (mut registers, versions) = changes(log, &windows, &entry_bounds);
    for read in &history.operations {
        let Some((subject, version)) = observed_version(read) else {
            continue;
        };
        let position = match version {
            None => 0,
            Some(version) => *versions.get(&(subject.clone(), version)).ok_or_else(|| {
                format!("{subject:?} was read at version {version}, and the log has no such change of it")
            })?,
        };
        registers.entry(subject).or_default().push(Operation {
            invoked: read.invoked.order,
            returned: read.returned.map(|returned| returned.order),
            act: RegisterAction::Observe(position),
        });
    }
    Ok(registers)
}

/// Returns the subject of a linearizable read and the version it saw, which is `None` if the subject did not exist.
/// Ignores failed reads. Also ignores local reads, because they may be stale.
fn observed_version(read: &history::Operation) -> Option<(Subject, Option<u64>)> {
    let linearizable = |consistency: pb::Consistency| {
        matches!(consistency, pb::Consistency::Lease | pb::Consistency::Quorum).then_some(())
    };
    let read_outcome = &read.told;
    match (&*read.request, read_outcome) {
        (Request::GetInspection(request), outcome) => {
            linearizable(request.consistency())?;
            let subject = match request.target.as_ref()? {
                Target::Inspection(inspection_no) => Subject::Inspection(*inspection_no),
                Target::EquipmentId(text) => Subject::Container(EquipmentId::new(text).ok()?),
            };
            match outcome {
                CallOutcome::Applied(bytes) => {
                    let response = pb::GetInspectionResponse::decode(&**bytes).unwrap_or_default();
                    Some((
                        subject,
                        Some(response.inspection.map_or(0, |inspection| inspection.version)),
                    ))
                }
                CallOutcome::Refused(reason) if reason == "UNKNOWN_CONTAINER" || reason == "UNKNOWN_INSPECTION" => {
                    Some((subject, None))
                }
                CallOutcome::Refused(_) | CallOutcome::Unknown => None,
            }
        }
        (Request::GetPolicy(request), CallOutcome::Applied(bytes)) if request.sha256.is_empty() => {
            linearizable(request.consistency())?;
            let response = pb::GetPolicyResponse::decode(&**bytes).unwrap_or_default();
            let activation = response.record.and_then(|record| record.activation).unwrap_or_default();
            Some((Subject::Policy, Some(activation.entry)))
        }
        _ => None,
    }
}

/// Returns the window of each request id, from its first attempt to its first acknowledgement.
fn request_windows(history: &History) -> BTreeMap<(&str, &str), Window> {
    let mut windows: BTreeMap<(&str, &str), Window> = BTreeMap::new();
    for operation in &history.operations {
        let Some(context) = operation.request.context() else {
            continue;
        };
        let applied = matches!(operation.told, CallOutcome::Applied(_));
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
struct EntryTimeBounds {
    earliest: Vec<u64>,
    latest: Vec<Option<u64>>,
}

impl EntryTimeBounds {
    fn new(history: &History, windows: &BTreeMap<(&str, &str), Window>, size: usize) -> Self {
        let mut earliest = vec![0; size + 1];
        let mut latest: Vec<Option<u64>> = vec![None; size + 1];
        let earlier_of = |a: Option<u64>, b: Option<u64>| match (a, b) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        };
        for operation in &history.operations {
            let CallOutcome::Applied(bytes) = &operation.told else {
                continue;
            };
            let returned = operation.returned.map(|returned| returned.order);
            // The last entry known to exist when the operation returned.
            let mut last_present = None;
            // The first entry known not to exist yet, and the time at which that was true.
            let mut first_absent = None;
            if let Some(applied) = operation.request.decode_applied(bytes) {
                last_present = applied.entry;
                // A retry returns the original entry, so use the time of the first attempt.
                let context = operation.request.context();
                let window = context.and_then(|context| windows.get(&(&*context.source, &*context.request_id)));
                first_absent = applied
                    .entry
                    .zip(window)
                    .map(|(entry, window)| (entry + 1, window.invoked));
            } else if let Some(point) = operation.request.read_point(bytes) {
                last_present = point.log_size.checked_sub(1);
                first_absent = Some((point.log_size, operation.invoked.order)).filter(|_| point.linearizable);
            }
            let index = |entry: u64| usize::try_from(entry).unwrap_or(size).min(size);
            if let Some(entry) = last_present {
                latest[index(entry)] = earlier_of(latest[index(entry)], returned);
            }
            if let Some((entry, moment)) = first_absent {
                earliest[index(entry)] = earliest[index(entry)].max(moment);
            }
        }
        for entry in 1..=size {
            earliest[entry] = earliest[entry].max(earliest[entry - 1]);
        }
        for entry in (0..size).rev() {
            latest[entry] = earlier_of(latest[entry], latest[entry + 1]);
        }
        Self { earliest, latest }
    }

    fn window(&self, entry: u64) -> Window {
        let index = usize::try_from(entry).unwrap_or(usize::MAX);
        Window {
            invoked: self.earliest.get(index).copied().unwrap_or(0),
            returned: self.latest.get(index).copied().flatten(),
        }
    }
}

type Registers = BTreeMap<Subject, Vec<Operation>>;
type Versions = BTreeMap<(Subject, u64), u64>;

/// Returns each register's changes, and the register position of each version.
fn changes(
    log: &DecodedLog,
    windows: &BTreeMap<(&str, &str), Window>,
    entry_bounds: &EntryTimeBounds,
) -> (Registers, Versions) {
    let mut registers = Registers::new();
    let mut versions = Versions::new();
    let mut containers = BTreeMap::new();
    // Reading a container returns its latest visit. Earlier visits can change only by having their readings deleted.
    let mut last_visits = BTreeMap::new();
    for (entry, leaf) in &log.leaves {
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
        let window = window.copied().unwrap_or_else(|| entry_bounds.window(*entry));
        let inspections = leaf.event.subjects().inspections.into_iter();
        let (containers, last_visits) = (&containers, &last_visits);
        let touched = inspections.flat_map(|inspection_no| {
            let container = containers
                .get(&inspection_no)
                .filter(|container| last_visits.get(*container) == Some(&inspection_no));
            let container = container.cloned().map(Subject::Container);
            let subjects = [Some(Subject::Inspection(inspection_no.0)), container]
                .into_iter()
                .flatten();
            subjects.map(|subject| (subject, leaf.number.0))
        });
        let activates_policy = matches!(
            leaf.event,
            Event::Founded { .. } | Event::PolicyActivated { .. } | Event::PolicyAdopted { .. }
        );
        // An inspection's version is a command number, while the policy's version is the entry that activated it.
        let policy = activates_policy.then_some((Subject::Policy, *entry));
        for (subject, version) in touched.chain(policy) {
            let register = registers.entry(subject.clone()).or_default();
            let position = register.len() as u64 + 1;
            register.push(Operation {
                invoked: window.invoked,
                returned: window.returned,
                act: RegisterAction::Change(position),
            });
            versions.insert((subject, version), position);
        }
    }
    (registers, versions)
}
