//! The configuration and state of screening lanes and their devices.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, EntryNo, InspectionNo, InvalidId, LaneId, NodeId, TerminalId};
use crate::sensing::evidence::Modality;

/// The maximum number of devices per lane.
pub const DEVICES_MAX: usize = 32;

const CONTROLLER: &str = "controller";
/// Required for custom kinds, so that a misspelt modality is not parsed as a custom kind.
const CUSTOM_PREFIX: &str = "custom:";

/// The role of a device in a lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeviceKind {
    /// A sensor of the given modality.
    Sensor(Modality),
    /// Controls the lane: shows which container is called up next, reports the truck, and moves the barrier.
    Controller,
}

canonical!(enum DeviceKind { 1 => Sensor(modality), 2 => Controller });

impl DeviceKind {
    /// The keywords of all built-in kinds: the controller, then the sensors in modality order.
    pub const KEYWORDS: [&'static str; Modality::ALL.len()] = {
        let mut words = [CONTROLLER; Modality::ALL.len()];
        // Index 0 is the manifest modality, which has no sensor, so that slot keeps the controller's keyword.
        let mut at = 1;
        while at < words.len() {
            words[at] = Modality::ALL[at].as_str();
            at += 1;
        }
        words
    };

    /// Returns the keyword of a built-in kind, or `custom`. `Display` includes the custom name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Sensor(modality) => modality.as_str(),
            Self::Controller => CONTROLLER,
        }
    }
}

impl fmt::Display for DeviceKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sensor(Modality::Custom(name)) => write!(f, "{CUSTOM_PREFIX}{name}"),
            built_in => f.write_str(built_in.as_str()),
        }
    }
}

/// Parses one of [`DeviceKind::KEYWORDS`], or `custom:NAME`.
impl FromStr for DeviceKind {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        if let Some(name) = text.strip_prefix(CUSTOM_PREFIX) {
            return name.parse().map(Modality::Custom).map(Self::Sensor);
        }
        match text.parse::<Modality>() {
            Ok(modality) if modality.is_measured() => Ok(Self::Sensor(modality)),
            _ if text == CONTROLLER => Ok(Self::Controller),
            _ => {
                let reason = format!("expected one of {}, or {CUSTOM_PREFIX}NAME", Self::KEYWORDS.join(", "));
                Err(InvalidId::new("device kind", text, reason))
            }
        }
    }
}

/// A device's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceSpec {
    /// The device id.
    pub id: DeviceId,
    /// The device's role.
    pub kind: DeviceKind,
    /// The device's Ed25519 public key. Readings that fail verification are rejected.
    pub public_key: [u8; 32],
}

canonical!(struct DeviceSpec { id, kind, public_key });

/// A lane's configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaneSpec {
    /// The lane id.
    pub id: LaneId,
    /// The terminal where the lane is located.
    pub terminal: TerminalId,
    /// The lane's devices.
    pub devices: Vec<DeviceSpec>,
    /// The nodes wired to the lane's hardware. The cluster prefers to run the lane on one of them. Empty for no
    /// preference.
    pub nodes: Vec<NodeId>,
    /// The scheduler's initial estimate of the pass duration, in seconds of the port's clock.
    pub usual_pass_s: u32,
    /// Whether the scheduler calls containers up to this lane. If false, the lane only claims containers that arrive at
    /// it.
    pub scheduled: bool,
}

canonical!(struct LaneSpec { id, terminal, devices, nodes, usual_pass_s, scheduled });

impl LaneSpec {
    /// Returns the distinct modalities of the lane's sensors.
    pub fn modalities(&self) -> Vec<Modality> {
        let mut modalities: Vec<_> = self
            .devices
            .iter()
            .filter_map(|device| match device.kind {
                DeviceKind::Sensor(modality) => Some(modality),
                DeviceKind::Controller => None,
            })
            .collect();
        modalities.sort_unstable();
        modalities.dedup();
        modalities
    }

    /// The device with this id.
    pub fn device(&self, id: &DeviceId) -> Option<&DeviceSpec> {
        self.devices.iter().find(|device| device.id == *id)
    }

    /// Returns whether a running pass can continue under `other`: the terminal, scheduling mode and devices must match,
    /// ignoring device keys.
    pub fn is_pass_compatible_with(&self, other: &Self) -> bool {
        let devices = |spec: &Self| -> Vec<(DeviceId, DeviceKind)> {
            let devices = spec.devices.iter();
            devices.map(|device| (device.id.clone(), device.kind)).collect()
        };
        self.terminal == other.terminal && self.scheduled == other.scheduled && devices(self) == devices(other)
    }

    /// Validates the configuration.
    pub fn check(&self) -> Result<(), InvalidId> {
        let invalid = |reason: &str| Err(InvalidId::new("lane", &self.id.to_string(), reason));
        if self.devices.len() > DEVICES_MAX {
            return invalid("it has more than 32 devices");
        }
        if self.usual_pass_s == 0 {
            return invalid("usual_pass_s is zero");
        }
        for (index, device) in self.devices.iter().enumerate() {
            if self.devices[..index].iter().any(|other| other.id == device.id) {
                return invalid("a device is named twice");
            }
            if matches!(device.kind, DeviceKind::Sensor(modality) if !modality.is_measured()) {
                return invalid("a manifest is not measured by a device");
            }
            if matches!(device.kind, DeviceKind::Sensor(modality) if modality.shadows_built_in()) {
                return invalid("a custom sensor kind has a reserved name; choose another");
            }
        }
        Ok(())
    }
}

/// A lane's current state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lane {
    /// The lane's configuration.
    pub spec: LaneSpec,
    /// Whether the lane accepts containers.
    pub open: bool,
    /// The container called up to be scanned next.
    pub next: Option<InspectionNo>,
    /// The container being scanned.
    pub current: Option<InspectionNo>,
    /// The log entry of the lane's last change. A message that calls up a container carries this entry number. A
    /// barrier order instead carries the entry number of the decision about the container.
    pub entry: EntryNo,
}

impl Lane {
    /// Returns whether a container is in the lane or called up to it.
    pub fn is_busy(&self) -> bool {
        self.next.is_some() || self.current.is_some()
    }
}

canonical!(struct Lane { spec, open, next, current, entry });
