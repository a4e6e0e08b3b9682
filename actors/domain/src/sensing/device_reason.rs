//! Why a device is not taken, given up, or told that something it sent does not count.

use std::fmt;

use crate::base::finding::FindingCode;
use crate::base::text::Text;

macro_rules! device_reasons {
    ($($variant:ident $text:literal $meaning:literal),* $(,)?) => {
        /// What a lane, or a node on the way to it, tells a device that it does not go along with. The text form is stable and
        /// UPPER_SNAKE; `DeviceReason` of the contract has the same names.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum DeviceReason {
            $(#[doc = $meaning] $variant,)*
            /// One that this version does not know, by its text: a lane may run on a newer node than the one that relays.
            Other(Text),
        }

        impl DeviceReason {
            /// Every reason that this version knows.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The stable text.
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $text,)*
                    Self::Other(text) => text,
                }
            }

            /// What it means, one sentence.
            pub fn meaning(&self) -> &'static str {
                match self {
                    $(Self::$variant => $meaning,)*
                    Self::Other(_) => "This version does not know the reason.",
                }
            }
        }

        impl From<&str> for DeviceReason {
            fn from(text: &str) -> Self {
                match text {
                    $($text => Self::$variant,)*
                    other => Self::Other(other.into()),
                }
            }
        }
    };
}

device_reasons! {
    // About a reading.
    SignatureInvalid "SIGNATURE_INVALID" "The signature is not one of the device over this reading.",
    ReadingUnreadable "READING_UNREADABLE" "The bytes are no reading.",
    ReadingOfAnotherDevice "READING_OF_ANOTHER_DEVICE" "The reading names another device than the one attached.",
    ReadingForAnotherContainer "READING_FOR_ANOTHER_CONTAINER" "Another container is in the lane.",
    ReadingReplayed "READING_REPLAYED" "The reading is not newer than one that was taken, or is of another start of the device.",
    NotASensor "NOT_A_SENSOR" "The device controls the lane and measures nothing.",
    WrongModality "WRONG_MODALITY" "The device is configured to measure something else.",
    NoPass "NO_PASS" "No pass is under way in which the device takes part.",
    PassTooLarge "PASS_TOO_LARGE" "The readings of the pass have more bytes than one pass may have.",
    SampleOutOfOrder "SAMPLE_OUT_OF_ORDER" "A later sample was taken before.",
    ClockOff "CLOCK_OFF" "The reading was captured at a time that cannot be: the device's clock is off the port's.",
    ReadingOfAnotherPass "READING_OF_ANOTHER_PASS" "The reading belongs to another pass of the container.",
    // About a container that stands before the lane.
    UnknownContainer "UNKNOWN_CONTAINER" "Nobody announced the container.",
    UnknownInspection "UNKNOWN_INSPECTION" "The container has left the port.",
    NotCalledUp "NOT_CALLED_UP" "The lane has called up another container.",
    NotProfiled "NOT_PROFILED" "The manifest of the container was not weighed in time; report the container again.",
    AssignedElsewhere "ASSIGNED_ELSEWHERE" "The container is at a stage or on a lane that does not let this lane take it.",
    WrongStage "WRONG_STAGE" "The container is at a stage that does not let a lane take it.",
    LaneClosed "LANE_CLOSED" "The lane is closed.",
    LaneBusy "LANE_BUSY" "The lane has a container already.",
    LaneUnable "LANE_UNABLE" "The lane cannot take this container.",
    // About attaching.
    TooManyDevices "TOO_MANY_DEVICES" "The node has as many devices attached as it may; attach to another one.",
    UnknownLane "UNKNOWN_LANE" "There is no such lane.",
    UnknownDevice "UNKNOWN_DEVICE" "The device is not in the lane's definition.",
    LaneNotRunning "LANE_NOT_RUNNING" "The lane has no home right now, or this node is cut off; attach again in a moment, at the next node.",
    LaneElsewhere "LANE_ELSEWHERE" "Another node runs the lane; attach there, or without home_only.",
    NotHere "NOT_HERE" "The node does not run the lane right now; attach again in a moment.",
    Overloaded "OVERLOADED" "Too much is waiting; ask again in a moment.",
    // Why an attachment ended. Whatever it was, the device attaches again.
    LaneMoved "LANE_MOVED" "Another process runs the lane now.",
    LaneGaveUp "LANE_GAVE_UP" "The lane does not listen to this attachment any more.",
    LaneHostLost "LANE_HOST_LOST" "The node that runs the lane cannot be reached.",
    LaneOverloaded "LANE_OVERLOADED" "The lane did not take what the device said in time.",
    LaneRedefined "LANE_REDEFINED" "The lane's definition has another device under this id, or none.",
    NodeStopping "NODE_STOPPING" "The node is stopping; attach to another one.",
    AttachedAgain "ATTACHED_AGAIN" "The device has attached again, and that attachment counts.",
    OlderStart "OLDER_START" "A later start of the device is attached.",
    DeviceSlow "DEVICE_SLOW" "The device did not take its messages in time.",
    DeviceGone "DEVICE_GONE" "The device has left.",
}

impl DeviceReason {
    /// What a reading that is refused for this says about the container in the lane. A stray one alone casts no doubt: honest
    /// sensors repeat themselves after a fault of the line, and may still be sending what belongs to a pass that broke off.
    pub fn finding(&self) -> Option<FindingCode> {
        match self {
            Self::SignatureInvalid
            | Self::ReadingUnreadable
            | Self::ReadingOfAnotherDevice
            | Self::WrongModality
            | Self::ClockOff
            | Self::PassTooLarge => Some(FindingCode::ReadingRefused),
            Self::ReadingReplayed | Self::ReadingForAnotherContainer | Self::ReadingOfAnotherPass => {
                Some(FindingCode::ReadingStray)
            }
            Self::SampleOutOfOrder => Some(FindingCode::SampleGap),
            _ => None,
        }
    }
}

impl fmt::Display for DeviceReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::refusal::RefusalReason;

    #[test]
    fn each_reason_reads_back_from_its_text_and_an_unknown_one_keeps_its_own() {
        for reason in DeviceReason::ALL {
            assert_eq!(DeviceReason::from(reason.as_str()), *reason);
            assert!(reason.meaning().ends_with('.'), "{reason}");
        }
        assert_eq!(DeviceReason::from("OF_TOMORROW").as_str(), "OF_TOMORROW");
    }

    #[test]
    fn what_the_ledger_may_say_about_a_claim_or_a_start_has_a_name_here() {
        use RefusalReason as R;
        for reason in [
            R::UnknownInspection,
            R::WrongStage,
            R::LaneClosed,
            R::LaneBusy,
            R::LaneUnable,
        ] {
            let told = DeviceReason::from(reason.as_str());
            assert!(DeviceReason::ALL.contains(&told), "{reason}");
        }
    }
}
