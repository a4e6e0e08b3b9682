//! Lists the cases that await an officer's decision, most urgent first.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use portcullis_actors::block_in_place;
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{InspectionNo, Principal, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Tier;
use portcullis_domain::search::backlog_reasons;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_wire::audience::Audience;
use portcullis_wire::case_list::{call_name, encode_waiting_case};
use portcullis_wire::vocabulary::encode_tier;
use portcullis_wire::{InvalidField, status};
use tonic::Status;

use super::search::require_customs;
use super::{Core, LedgerRead, RpcContext};

/// Number of cases per response if the request sets no limit.
const DEFAULT_LIMIT: u32 = 100;
const MAX_LIMIT: u32 = 500;
/// A response counts the cases by vessel call, by release blocker and by reason. Each of these breakdowns has at most
/// this many groups.
const GROUPS_MAX: usize = 50;

impl Core {
    /// Returns the port clock's time, or the log time if that is later.
    pub(super) fn now(&self, ledger: &Ledger) -> Timestamp {
        self.port_time.now().max(ledger.now())
    }

    pub(super) async fn waiting_cases(
        &self,
        rpc: &RpcContext,
        request: pb::ListCasesRequest,
    ) -> Result<pb::ListCasesResponse, Status> {
        let LedgerRead { view, read_point } = self.read_ledger(request.consistency, rpc).await?;
        let now = self.now(&view.ledger);
        let reader = self.reader(&rpc.caller);
        let filter = Filter::from_request(&request).map_err(|invalid| status::invalid(&invalid))?;
        if filter.reserved_by.is_some()
            || filter.blocker.is_some()
            || request.awaiting_approval
            || !request.reason.is_empty()
        {
            require_customs(&reader, "a filter by officer, reason, gate entry or approval")?;
        }
        let limit = match request.limit {
            0 => DEFAULT_LIMIT,
            limit => limit.min(MAX_LIMIT),
        };
        Ok(block_in_place(|| {
            let ledger = &view.ledger;
            let all = ledger.inspections_from(InspectionNo(0));
            let mut waiting: Vec<_> = all
                .filter(|case| ledger.awaits_officer(case, now) && !reader.audience().could_infer_verdict(case))
                .filter(|case| request.terminal.is_empty() || case.terminal.as_str() == request.terminal)
                .filter(|case| reader.lists(case))
                .map(|case| (case.ruling_deadline(), case))
                .collect();
            // Radiation alarms come first, and cases without a deadline last.
            waiting.sort_by_cached_key(|(deadline, case)| {
                (
                    case.radiation_alarm().is_none(),
                    deadline.unwrap_or(Timestamp(u64::MAX)),
                    case.no,
                )
            });
            let overdue = waiting
                .iter()
                .filter(|(deadline, _)| deadline.is_some_and(|deadline| deadline < now))
                .count();
            let counts = [Some(Tier::Exam), Some(Tier::Review), Some(Tier::Release), None].map(|tier| {
                let of_tier = waiting.iter().filter(|(_, case)| case.proposed_tier() == tier);
                pb::CaseCount {
                    tier: tier.map_or(pb::Tier::Unspecified, encode_tier).into(),
                    count: u32::try_from(of_tier.count()).unwrap_or(u32::MAX),
                }
            });
            let counts = counts
                .into_iter()
                .filter(|tier_count| tier_count.count > 0 || tier_count.tier() != pb::Tier::Unspecified);
            let all = || waiting.iter().map(|(_, case)| *case);
            let all_if_customs = || all().filter(|_| reader.audience() == Audience::Customs);
            let vessel_calls = count_by_name(all().map(|case| call_name(case)));
            let blocked_cases = Vec::from_iter(all_if_customs().map(|case| (case, ledger.release_blockers(case))));
            let reasons = count_by_name(
                blocked_cases
                    .iter()
                    .flat_map(|(case, blockers)| backlog_reasons(case, blockers)),
            );
            let blockers = blocked_cases.into_iter().flat_map(|(_, blockers)| blockers);
            let blocker_counts = count_by_name(blockers.map(|blocker| blocker.as_str().to_owned()));
            let awaiting_ruling = all_if_customs()
                .filter(|case| case.pending_ruling(now).is_some())
                .count();
            let first_due_ms = waiting
                .iter()
                .filter_map(|(deadline, _)| *deadline)
                .min()
                .map_or(0, |deadline| deadline.0);
            waiting.retain(|(deadline, case)| filter.matches(ledger, now, *deadline, case));
            let matching = u32::try_from(waiting.len()).unwrap_or(u32::MAX);
            waiting.truncate(limit as usize);
            let cases = waiting.iter().map(|(deadline, case)| {
                reader.redact_case(
                    case,
                    encode_waiting_case(ledger, now, *deadline, case, reader.audience()),
                )
            });
            pb::ListCasesResponse {
                cases: cases.collect(),
                counts: counts.collect(),
                late: u32::try_from(overdue).unwrap_or(u32::MAX),
                read_point: Some(read_point),
                port_time_ms: now.0,
                matching,
                calls: vessel_calls,
                gates: blocker_counts,
                reasons,
                first_due_ms,
                awaiting_ruling: u32::try_from(awaiting_ruling).unwrap_or(u32::MAX),
            }
        }))
    }
}

/// The filters of a request, apart from its terminal.
struct Filter<'a> {
    request: &'a pb::ListCasesRequest,
    reserved_by: Option<Principal>,
    approver: Option<Principal>,
    blocker: Option<Blocker>,
}

impl<'a> Filter<'a> {
    fn from_request(request: &'a pb::ListCasesRequest) -> Result<Self, InvalidField> {
        let officer = |field: &str, name: &str| match name {
            "" => Ok(None),
            name => Principal::new(name)
                .map(Some)
                .map_err(|error| InvalidField::new(field, error.to_string())),
        };
        if !request.approver.is_empty() && !request.awaiting_approval {
            return Err(InvalidField::new("approver", "it needs awaiting_approval"));
        }
        // `request.gate` names a condition that blocks the container's release.
        let blocker = Blocker::ALL
            .iter()
            .copied()
            .find(|blocker| blocker.as_str() == request.gate);
        if blocker.is_none() && !request.gate.is_empty() {
            let known = Vec::from_iter(Blocker::ALL.iter().map(|blocker| blocker.as_str())).join(", ");
            return Err(InvalidField::new("gate", format!("expected one of {known}")));
        }
        let reason = request.reason.as_str();
        let is_blocker = Blocker::ALL.iter().any(|blocker| blocker.as_str() == reason);
        if !(is_blocker || reason.starts_with("threat:") || ["", "evidence", "finding"].contains(&reason)) {
            let detail = "expected the kind of a gate entry, threat:FAMILY, evidence or finding";
            return Err(InvalidField::new("reason", detail));
        }
        Ok(Self {
            request,
            reserved_by: officer("reserved_by", &request.reserved_by)?,
            approver: officer("approver", &request.approver)?,
            blocker,
        })
    }

    fn matches(&self, ledger: &Ledger, now: Timestamp, due: Option<Timestamp>, case: &Inspection) -> bool {
        let request = self.request;
        let is_reserved_by = |officer: &Principal| {
            case.active_reservation(now)
                .is_some_and(|reservation| reservation.by == *officer)
        };
        let awaits_approver = || {
            let pending = case.pending_ruling(now);
            pending.is_some_and(|pending| {
                self.approver
                    .as_ref()
                    .is_none_or(|approver| !pending.has_ruling_by(approver))
            })
        };
        self.reserved_by.as_ref().is_none_or(is_reserved_by)
            && (!request.overdue || due.is_some_and(|due| due < now))
            && (!request.awaiting_approval || awaits_approver())
            && (request.call.is_empty() || call_name(case) == request.call)
            && (request.reason.is_empty()
                || backlog_reasons(case, &ledger.release_blockers(case)).contains(&request.reason))
            && self
                .blocker
                .is_none_or(|blocker| ledger.release_blockers(case).contains(&blocker))
    }
}

/// Counts the occurrences of each name and returns the largest groups first.
fn count_by_name(names: impl Iterator<Item = String>) -> Vec<pb::CaseGroup> {
    let mut counts = BTreeMap::<String, u32>::new();
    for name in names.filter(|name| !name.is_empty()) {
        *counts.entry(name).or_default() += 1;
    }
    let mut groups = Vec::from_iter(counts.into_iter().map(|(name, count)| pb::CaseGroup { name, count }));
    groups.sort_by_key(|group| Reverse(group.count));
    groups.truncate(GROUPS_MAX);
    groups
}
