//! Call-ups: summons the next assigned container to the lane, and cancels the call-up if it cannot be served.

use portcullis_domain::command::{AbortCause, ActorBody};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{DeviceId, EntryNo, InspectionNo, Timestamp};
use portcullis_domain::lane::Lane;
use portcullis_domain::message::ToDevice;
use portcullis_domain::schedule::PULL_FORWARD_MS;
use portcullis_domain::version::Rule;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tracing::{debug, info};

use super::{LaneActor, LaneCommandTag};

/// A call-up lasts at most this multiple of its timeout, behind an occupied lane or with extensions.
const LONGEST_TIMEOUT_FACTOR: u64 = 6;
const UNANSWERED_BEFORE_EXTENSION: u8 = 3;

/// The call-up of the lane's next container.
pub(super) struct CallUpState {
    pub(super) inspection: InspectionNo,
    /// The time from which the container can be called up. It is postponed after each missed call-up, so two call-ups
    /// of the same container have different values.
    ready_at: Timestamp,
    /// The lane's latest log entry when the call-up was created.
    pub(super) entry: EntryNo,
    /// The creation time on the port clock, which a simulation may accelerate.
    pub(super) created_at: Timestamp,
    /// The same moment in real time.
    pub(super) created_instant: Instant,
    pub(super) sent: bool,
}

impl LaneActor {
    /// Sends the call-up for the lane's next container.
    ///
    /// Aborts the call-up if the lane closes or the timeout expires before the container arrives. Also aborts if the
    /// container has arrived but no sensor is attached by the timeout.
    pub(super) fn reconcile_call_up(&mut self, ledger: &Ledger, lane: &Lane) {
        let case = lane.next.and_then(|inspection_no| ledger.inspection(inspection_no));
        // A lagging replica may show a cancellation and a new call-up of the same container in one update.
        let has_ended = |call_up: &mut CallUpState| {
            case.is_none_or(|case| call_up.inspection != case.no || call_up.ready_at != case.ready_at)
        };
        if let Some(ended) = self.call_up.take_if(has_ended) {
            let was_answered = lane.current == Some(ended.inspection);
            if was_answered && self.context.now().millis_since(ended.created_at) < self.context.config.call_up_ms {
                self.call_up_extension_ms /= 2;
            }
            self.count_unanswered(ended.created_at, was_answered);
        }
        let Some(case) = case else { return };
        if self.call_up.is_none() {
            self.call_up = Some(CallUpState {
                inspection: case.no,
                ready_at: case.ready_at,
                entry: lane.entry,
                created_at: self.context.now(),
                created_instant: Instant::now(),
                sent: false,
            });
        }
        let Some(call_up) = &self.call_up else { return };
        let has_arrived = self
            .arrival
            .as_ref()
            .is_some_and(|arrival| arrival.equipment == case.equipment);
        // The truck may be queueing behind the previous one.
        let is_lane_empty = lane.current.is_none()
            && self.pass.is_none()
            && self.context.now().millis_since(self.idle_since) >= PULL_FORWARD_MS;
        // Under the earlier rule, an absent truck loses its turn, and a late one extends nothing.
        let timeout_ms = match is_lane_empty && ledger.is_rule_active(Rule::AbsentTrucksKeepTheirTurn) {
            true => self.context.config.call_up_ms + self.call_up_extension_ms,
            false => self.context.config.call_up_ms * LONGEST_TIMEOUT_FACTOR,
        };
        let timed_out = self.has_timed_out(call_up.created_at, call_up.created_instant, timeout_ms);
        let cause = match (lane.open, has_arrived) {
            (false, false) => Some(AbortCause::LaneClosed),
            (_, false) if timed_out => Some(AbortCause::TimedOut),
            (_, true) if timed_out && lane.current.is_none() && self.sensors().next().is_none() => {
                Some(AbortCause::DeviceLost)
            }
            _ => None,
        };
        let may_abort = self.may_abort() && !self.is_pending(&[LaneCommandTag::StartPass]);
        if let Some(cause) = cause {
            if may_abort {
                info!(inspection = %case.no, cause = cause.as_str(), "giving up the call-up");
                self.context.submit(
                    ActorBody::Abort {
                        inspection: case.no,
                        cause,
                    },
                    LaneCommandTag::Abort,
                );
            }
        } else if !call_up.sent && !has_arrived && self.has_quorum() {
            debug!(inspection = %case.no, equipment = %case.equipment, "calling up");
            let message = self.call_up_message(call_up, &case.equipment);
            if let Some(call_up) = &mut self.call_up {
                call_up.sent = true;
            }
            let recipients: Vec<DeviceId> = self.devices.keys().cloned().collect();
            self.send_all(&recipients, &message);
        }
    }

    /// Extends call-ups after several in a row have expired: a terminal may turn late trucks back, so that none arrives.
    fn count_unanswered(&mut self, called_at: Timestamp, was_answered: bool) {
        if was_answered {
            self.unanswered_call_ups = 0;
        } else if self.context.now().millis_since(called_at) >= self.context.config.call_up_ms {
            self.unanswered_call_ups = (self.unanswered_call_ups + 1) % UNANSWERED_BEFORE_EXTENSION;
            if self.unanswered_call_ups == 0 {
                self.extend_call_ups();
            }
        }
    }

    /// Gives trucks more time, because they come after their call-ups have ended. Each punctual truck halves the extension.
    pub(super) fn extend_call_ups(&mut self) {
        let timeout_ms = self.context.config.call_up_ms;
        self.call_up_extension_ms =
            (self.call_up_extension_ms + timeout_ms).min(timeout_ms * (LONGEST_TIMEOUT_FACTOR - 1));
    }

    pub(super) fn call_up_message(&self, call_up: &CallUpState, equipment: &EquipmentId) -> ToDevice {
        ToDevice::CallUp {
            inspection: call_up.inspection,
            equipment: equipment.clone(),
            lane_epoch: self.context.epoch,
            entry: call_up.entry,
        }
    }
}
