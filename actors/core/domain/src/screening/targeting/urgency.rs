//! The priority and deadline that targeting rules give to a waiting container.
//!
//! Rules only raise a priority and bring a deadline forward. Once a rule has matched, an amendment of either value by a
//! person or a terminal is final.

use std::ops::RangeInclusive;

use crate::base::codec::canonical;
use crate::base::id::Timestamp;
use crate::freight::amendment::Amendment;
use crate::screening::inspection::Inspection;

/// The limits of [`Urgency::due_within_ms`]: one minute to 30 days.
pub const DUE_WITHIN_RANGE_MS: RangeInclusive<u64> = 60_000..=30 * 24 * 3_600_000;

/// A rule's effect on the calling order. The default has none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Urgency {
    /// The lowest priority of a matching container.
    pub priority: u8,
    /// A matching container is due at most this long after it is ready.
    pub due_within_ms: Option<u64>,
}

canonical!(struct Urgency { priority, due_within_ms });

/// Tracks the origin of a container's priority and deadline, from the first rule that matches it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AppliedUrgency {
    /// The deadline without rules.
    stated_due_at: Option<Timestamp>,
    /// The time from being ready to the deadline, if a rule set it. It outlasts the rule, so that the deadline still
    /// moves with a late vessel.
    due_within_ms: Option<u64>,
    is_priority_final: bool,
    is_deadline_final: bool,
}

canonical!(struct AppliedUrgency { stated_due_at, due_within_ms, is_priority_final, is_deadline_final });

impl Urgency {
    /// Returns whether this changes neither a priority nor a deadline.
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the higher priority and the shorter time.
    pub fn strictest(self, other: Self) -> Self {
        Self {
            priority: self.priority.max(other.priority),
            due_within_ms: self.due_within_ms.into_iter().chain(other.due_within_ms).min(),
        }
    }
}

impl Amendment {
    /// Returns whether this sets a priority or a deadline. If the cluster wrote it, it comes from a rule.
    pub fn sets_urgency(&self) -> bool {
        self.priority.is_some() || self.due_at.is_some()
    }
}

impl Inspection {
    /// Returns the deadline that was announced or amended, ignoring rules.
    pub fn stated_due_at(&self) -> Option<Timestamp> {
        let applied = self.visit.lane_work.urgency;
        applied.map_or(self.due_at, |applied| applied.stated_due_at)
    }

    /// Returns the amendment that `urgency` requires, if any. The first match is logged even if it changes no value,
    /// because later amendments are final from then on.
    pub fn amendment_for(&self, urgency: Urgency) -> Option<Amendment> {
        let is_first_match = self.visit.lane_work.urgency.is_none();
        let applied = self.visit.lane_work.urgency.unwrap_or_default();
        let priority = (urgency.priority > 0 && !applied.is_priority_final)
            .then(|| urgency.priority.max(self.priority))
            .filter(|priority| is_first_match || *priority != self.priority);
        let due_within_ms = urgency.due_within_ms.into_iter().chain(applied.due_within_ms).min();
        let due_at = due_within_ms
            .filter(|_| !applied.is_deadline_final)
            .map(|ms| self.waiting_since().plus_millis(ms))
            .map(|at| self.stated_due_at().map_or(at, |stated| stated.min(at)))
            // Repeated absences restart the wait, which must not erase a missed deadline.
            .filter(|at| self.missed_call_ups() == 0 || self.due_at.is_none_or(|current| *at <= current))
            .filter(|at| is_first_match || Some(*at) != self.due_at);
        let amendment = Amendment {
            priority,
            due_at,
            ..Amendment::default()
        };
        amendment.sets_urgency().then_some(amendment)
    }

    /// Records who sets the priority or deadline. Must be called before the amendment is applied.
    pub(crate) fn record_urgency_origin(&mut self, is_by_cluster: bool, amendment: &Amendment) {
        let (stated_due_at, waiting_since) = (self.stated_due_at(), self.waiting_since());
        let applied = &mut self.visit.lane_work.urgency;
        if is_by_cluster && amendment.sets_urgency() {
            let applied = applied.get_or_insert_default();
            applied.stated_due_at = stated_due_at;
            if let Some(due_at) = amendment.due_at.filter(|at| Some(*at) != stated_due_at) {
                applied.due_within_ms = Some(due_at.millis_since(waiting_since));
            }
        } else if let Some(applied) = applied {
            applied.stated_due_at = amendment.due_at.or(stated_due_at);
            applied.is_priority_final |= amendment.priority.is_some();
            applied.is_deadline_final |= amendment.due_at.is_some();
        }
    }
}
