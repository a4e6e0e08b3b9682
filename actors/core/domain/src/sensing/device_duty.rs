//! Whether a lane's containers wait for a measuring device. A device is *due* unless the office has made it optional,
//! or two officers have waived it for a period.

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, EntryNo, LaneId, Principal, Timestamp};
use crate::sensing::evidence::Modality;

/// The longest waiver, counted from its proposal. It covers a weekend, and can be renewed.
pub const WAIVER_HOURS_MAX: u32 = 72;
/// One hour, in milliseconds.
pub const HOUR_MS: u64 = 3_600_000;

/// A change to a device's duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DutyChange {
    /// Makes the device optional: its missed checks are listed and stop nothing.
    MakeOptional,
    /// Undoes [`Self::MakeOptional`]. A waiver continues.
    MakeDue,
    /// Proposes a waiver, in place of any earlier proposal. An active waiver continues.
    ProposeWaiver {
        /// The time from the proposal to the waiver's end: 1 to [`WAIVER_HOURS_MAX`].
        hours: u32,
    },
    /// Starts the waiver that another officer proposed in this log entry.
    ConfirmWaiver(EntryNo),
    /// Ends the waiver and rejects any proposal.
    EndWaiver,
}

canonical!(enum DutyChange {
    1 => MakeOptional, 2 => MakeDue, 3 => ProposeWaiver { hours }, 4 => ConfirmWaiver(proposal), 5 => EndWaiver
});

impl DutyChange {
    /// Returns the keyword that reports show.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::MakeOptional => "optional",
            Self::MakeDue => "due",
            Self::ProposeWaiver { .. } => "waive",
            Self::ConfirmWaiver(_) => "confirm-waiver",
            Self::EndWaiver => "end-waiver",
        }
    }
}

/// A waiver that needs a second officer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaiverProposal {
    /// The log entry of the proposal.
    pub id: EntryNo,
    /// The first officer.
    pub proposed_by: Principal,
    /// The first officer's reason.
    pub reason: String,
    /// The end of the waiver. An unconfirmed proposal lapses then too.
    pub until: Timestamp,
}

canonical!(struct WaiverProposal { id, proposed_by, reason, until });

/// A device's setting and waiver. The default is a due device.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DeviceDuty {
    /// Whether the office has made the device optional.
    pub optional: bool,
    /// The end of the confirmed waiver.
    pub waived_until: Option<Timestamp>,
    /// The waiver that awaits confirmation.
    pub proposal: Option<WaiverProposal>,
}

canonical!(struct DeviceDuty { optional, waived_until, proposal });

impl DeviceDuty {
    /// Returns the duty without a waiver or proposal that has lapsed. One that ends more than [`WAIVER_HOURS_MAX`]
    /// ahead was dated by a wrong clock, and counts as lapsed.
    pub fn at(&self, now: Timestamp) -> Self {
        let is_current =
            |until: &Timestamp| now < *until && *until <= now.plus_millis(u64::from(WAIVER_HOURS_MAX) * HOUR_MS);
        Self {
            optional: self.optional,
            waived_until: self.waived_until.filter(is_current),
            proposal: self.proposal.clone().filter(|proposal| is_current(&proposal.until)),
        }
    }

    /// Ends the waiver, and drops any proposed one.
    pub fn end_waiver(&mut self) {
        (self.waived_until, self.proposal) = (None, None);
    }
}

/// An installed scanner, or a sensor of a live lane.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MeasuringDevice {
    /// The device's id, or the scanner's name.
    pub id: DeviceId,
    /// The device's lane.
    pub lane: LaneId,
    /// Empty for a scanner that has neither declared nor delivered any.
    pub sensors: Vec<Modality>,
}
