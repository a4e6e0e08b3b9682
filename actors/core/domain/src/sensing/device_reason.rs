//! Reason codes for rejecting a device, disconnecting it or discarding its messages.

use std::fmt;

use crate::base::finding::FindingCode;
use crate::base::text::Text;

macro_rules! device_reasons {
    ($($variant:ident $text:literal $meaning:literal),* $(,)?) => {
        /// The reason that a lane or relaying node sends to a device with a rejection or disconnect. The text form is
        /// stable and UPPER_SNAKE, and matches `DeviceReason` in the API.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum DeviceReason {
            $(#[doc = $meaning] $variant,)*
            /// An unrecognised code. The lane's node may run a newer version than the relaying node.
            Other(Text),
        }

        impl DeviceReason {
            /// All reasons defined in this version.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// Returns the stable code.
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $text,)*
                    Self::Other(text) => text,
                }
            }

            /// Returns a one-sentence description.
            pub fn meaning(&self) -> &'static str {
                match self {
                    $(Self::$variant => $meaning,)*
                    Self::Other(_) => "This version does not recognise the reason.",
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
    // Rejected readings.
    SignatureInvalid "SIGNATURE_INVALID" "The signature does not match this device and reading.",
    ReadingUnreadable "READING_UNREADABLE" "The bytes cannot be decoded as a reading.",
    ReadingOfAnotherDevice "READING_OF_ANOTHER_DEVICE" "The reading names a device other than the attached one.",
    ReadingForAnotherContainer "READING_FOR_ANOTHER_CONTAINER" "Another container is in the lane.",
    ReadingReplayed "READING_REPLAYED" "The reading is not newer than the last accepted one, or is from another boot of the device.",
    NotASensor "NOT_A_SENSOR" "The device is a lane controller, not a sensor.",
    WrongModality "WRONG_MODALITY" "The device is configured for a different modality.",
    NoPass "NO_PASS" "No pass that involves this device is in progress.",
    PassTooLarge "PASS_TOO_LARGE" "The readings exceed the size limit for one pass.",
    SampleOutOfOrder "SAMPLE_OUT_OF_ORDER" "A later sample was already accepted.",
    ClockOff "CLOCK_OFF" "The capture time is implausible: the device's clock differs from the port's.",
    ReadingOfAnotherPass "READING_OF_ANOTHER_PASS" "The reading belongs to another pass of the container.",
    // Rejected containers at the lane entrance.
    UnknownContainer "UNKNOWN_CONTAINER" "The container has not been announced.",
    UnknownInspection "UNKNOWN_INSPECTION" "The container has left the port.",
    NotCalledUp "NOT_CALLED_UP" "The lane has called up another container.",
    NotProfiled "NOT_PROFILED" "The container's manifest was not scored in time; report the container again.",
    AssignedElsewhere "ASSIGNED_ELSEWHERE" "The container's stage or lane assignment prevents this lane from taking it.",
    WrongStage "WRONG_STAGE" "No lane can take the container at its current stage.",
    LaneClosed "LANE_CLOSED" "The lane is closed.",
    LaneBusy "LANE_BUSY" "The lane already has a container.",
    LaneUnable "LANE_UNABLE" "The lane cannot take this container.",
    // Rejected attach requests.
    TooManyDevices "TOO_MANY_DEVICES" "The node has reached its device limit; attach to another node.",
    UnknownLane "UNKNOWN_LANE" "There is no such lane.",
    UnknownDevice "UNKNOWN_DEVICE" "The device is not in the lane's definition.",
    LaneNotRunning "LANE_NOT_RUNNING" "No node is running the lane, or this node is partitioned; retry shortly at the next node.",
    LaneElsewhere "LANE_ELSEWHERE" "Another node runs the lane; attach there, or without home_only.",
    NotHere "NOT_HERE" "This node is not running the lane; retry shortly.",
    Overloaded "OVERLOADED" "Too many requests are queued; retry shortly.",
    // Disconnects. The device reattaches in every case.
    LaneMoved "LANE_MOVED" "Another process runs the lane now.",
    LaneGaveUp "LANE_GAVE_UP" "The lane has dropped this attachment.",
    LaneHostLost "LANE_HOST_LOST" "The node that runs the lane cannot be reached.",
    LaneOverloaded "LANE_OVERLOADED" "The lane did not accept the device's messages in time.",
    LaneRedefined "LANE_REDEFINED" "The device was replaced in, or removed from, the lane's definition.",
    NodeStopping "NODE_STOPPING" "The node is shutting down; attach to another node.",
    AttachedAgain "ATTACHED_AGAIN" "A newer attachment of the device has replaced this one.",
    OlderStart "OLDER_START" "A later boot of the device is attached.",
    DeviceSlow "DEVICE_SLOW" "The device did not read its messages in time.",
    DeviceGone "DEVICE_GONE" "The device has disconnected.",
}

impl DeviceReason {
    /// Returns the finding to record for the container in the lane when a reading is rejected for this reason.
    ///
    /// A stray reading (a repeat, or one for another container or pass) alone is not suspicious: working sensors
    /// retransmit after a connection failure, and may still be sending readings of an aborted pass.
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
    fn known_and_unknown_codes_round_trip() {
        for reason in DeviceReason::ALL {
            assert_eq!(DeviceReason::from(reason.as_str()), *reason);
            assert!(reason.meaning().ends_with('.'), "{reason}");
        }
        assert_eq!(DeviceReason::from("OF_TOMORROW").as_str(), "OF_TOMORROW");
    }

    #[test]
    fn claim_and_pass_start_refusals_map_to_known_reasons() {
        use RefusalReason as R;
        for reason in [
            R::UnknownInspection,
            R::WrongStage,
            R::LaneClosed,
            R::LaneBusy,
            R::LaneUnable,
        ] {
            let device_reason = DeviceReason::from(reason.as_str());
            assert!(DeviceReason::ALL.contains(&device_reason), "{reason}");
        }
    }
}
