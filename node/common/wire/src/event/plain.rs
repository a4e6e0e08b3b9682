//! Encodes the events whose protobuf message only copies their fields. The areas' modules encode the others.

use portcullis_domain::access::Name;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::drift::ChartKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{
    BootId, ClusterId, DeviceId, Digest, EntryNo, Incarnation, InspectionNo, LaneId, ListName, NodeId, PassNo,
    Principal, RuleNo, TerminalId, Timestamp,
};
use portcullis_proto::v1::event::{self as pb_event, Details};
use prost::bytes::Bytes;

/// Generates `encode_details` from rows of the form `Variant { field, field => protobuf_field }`. The protobuf message
/// has the variant's name. A row must fill every field of that message, and may leave out fields of the event.
macro_rules! plain_events {
    ($($variant:ident { $($field:ident $(=> $renamed:ident)?),+ },)+) => {
        /// Encodes a plain event. Returns `None` for other events.
        pub(super) fn encode_details(event: &Event) -> Option<Details> {
            Some(match event {
                $(Event::$variant { $($field,)+ .. } => {
                    Details::$variant(message!($variant [] $($field $(=> $renamed)?,)+))
                })+
                _ => return None,
            })
        }
    };
}

/// Builds a protobuf message from the fields of a row, one field at a time.
macro_rules! message {
    ($name:ident [$($done:tt)*]) => { pb_event::$name { $($done)* } };
    ($name:ident [$($done:tt)*] $field:ident, $($rest:tt)*) => { message!($name [$($done)*] $field => $field, $($rest)*) };
    ($name:ident [$($done:tt)*] $field:ident => $renamed:ident, $($rest:tt)*) => {
        message!($name [$($done)* $renamed: ToWire::to_wire($field),] $($rest)*)
    };
}

plain_events! {
    SessionUsed { session => id },

    ChartReset { chart, lane, reason },
    AlarmCleared { alarm },

    NoteRetracted { inspection, equipment => equipment_id, note },
    Reassigned { inspection, equipment => equipment_id, to, ends => ends_at_ms },
    SafetyInstructionSet { text },
    OfficeNamed { name },
    ManifestsSet { received },

    NodeUp { node, boot, capacity, version, aborted },
    NodeDown { node, boot, aborted },
    VersionActivated { version },
    NodeEnrolled { node, incarnation, address },
    StandbyEnrolled { node, incarnation, address },
    NodeDrained { node },
    NodeUndrained { node },
    NodeRemoved { node },
    Restored { cluster => cluster_id, former => former_cluster_id, size => former_size, root => former_root },
    NodeZoneSet { node, zone },

    DrillBegan { approved_by, name, plan, ends => ends_at_ms },
    DrillMarked { mark },
    DrillApproved { name, plan, ends => ends_at_ms },
    DrillRulesSet { second_person, reason },

    PhotoAdded { inspection, equipment => equipment_id, photo => photo_sha256 },

    DutyStarted { analyst, terminals },
    ImageAllocated { review, analyst },

    LaneOpened { lane },
    LaneClosed { lane },
    LaneSwitched { lane, open, reason },
    LaneRemoved { lane },
    ServiceStandardSet { terminal, standard_ms },

    LaneAdvised { inspection, equipment => equipment_id, lane },
    ChecksChanged { inspection, equipment => equipment_id, released },
    RescanOrdered { inspection, equipment => equipment_id, reason },

    LogKeyRetired { lost, reason },

    MoveStarted { inspection, equipment => equipment_id, gate },
    ExitRetracted { inspection, equipment => equipment_id, reason },

    ObservationEnded { inspection, equipment => equipment_id },

    ModelAdded { model => model_sha256, size },
    PolicyActivated { policy => policy_sha256 },

    LegalHoldSet { inspection, held, reason },

    DeliveryConfirmed { terminal, log_size },

    RecoveryStarted { former => former_cluster_id, size => restored_log_size, until => restored_until_ms },
    ScannerCaughtUp { scanner },

    CopiesSet { copies, reason },

    LaneModeSet { lane, observe_only, reason },
    PolicyApproved { policy => policy_sha256, reason },
    RolloutStopped { policy => policy_sha256, reason },

    Reserved { inspection, equipment => equipment_id, ends => ends_at_ms },
    RulingSealed { inspection, equipment => equipment_id, seal => seal_sha256, ends => ends_at_ms },

    Enqueued { inspection },
    Assigned { inspection, lane, claimed },
    PassStarted { inspection, lane, pass },

    ScannerRemoved { scanner => name },

    RuleRetired { rule, reason },
    ListRemoved { name, reason },
    ScansOrdered { containers => equipment_ids },
    HoldPlaced { inspection, equipment => equipment_id, note => note_sha256 },

    Withdrawn { inspection, equipment => equipment_id, reason },
    Departed { inspection, equipment => equipment_id },
}

/// Converts a field of an event to the type `T` of its protobuf field.
#[diagnostic::on_unimplemented(
    message = "a field of type `{Self}` does not convert to the protobuf type `{T}`",
    note = "add the type in `event/plain.rs`, or encode the event in its area's module"
)]
trait ToWire<T> {
    fn to_wire(&self) -> T;
}

macro_rules! to_wire {
    ($wire:ty, |$value:ident| $convert:expr, $($field:ty),+) => {$(
        impl ToWire<$wire> for $field {
            fn to_wire(&self) -> $wire {
                let $value = self;
                $convert
            }
        }
    )+};
}

to_wire!(bool, |flag| *flag, bool);
to_wire!(u32, |number| u32::from(*number), u8);
to_wire!(u32, |number| *number, u32);
to_wire!(u64, |number| *number, u64);
to_wire!(u32, |id| id.0, LaneId, PassNo);
to_wire!(u64, |id| id.0, BootId, EntryNo, InspectionNo, NodeId, RuleNo, Timestamp);
to_wire!(Bytes, |bytes| bytes.0.to_vec().into(), Digest, Incarnation);
to_wire!(
    String,
    |name| name.to_string(),
    AlarmKey,
    ChartKey,
    ClusterId,
    DeviceId,
    EquipmentId,
    ListName,
    Name,
    Principal,
    String,
    TerminalId
);
// An absent name is an empty text.
to_wire!(
    String,
    |name| name.as_ref().map(ToString::to_string).unwrap_or_default(),
    Option<Principal>
);

impl<T: ToWire<W>, W> ToWire<Option<W>> for Option<T> {
    fn to_wire(&self) -> Option<W> {
        self.as_ref().map(T::to_wire)
    }
}

impl<T: ToWire<W>, W> ToWire<Vec<W>> for Vec<T> {
    fn to_wire(&self) -> Vec<W> {
        self.iter().map(T::to_wire).collect()
    }
}
