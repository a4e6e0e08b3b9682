//! Screening lanes: what they can see, which devices belong to them, which containers they have.

use std::fmt;
use std::str::FromStr;

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, EntryNo, InspectionNo, InvalidId, LaneId, NodeId, TerminalId};
use crate::sensing::evidence::Modality;

/// The most devices one lane may have.
pub const DEVICES_MAX: usize = 32;

const CONTROLLER: &str = "controller";
/// Marks a custom kind, so that a misspelt modality is not taken for one.
const CUSTOM: &str = "custom:";

/// What a device is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeviceKind {
    /// Measures.
    Sensor(Modality),
    /// Controls the lane: shows the call-up, reports the truck, moves the barrier.
    Controller,
}

canonical!(enum DeviceKind { 1 => Sensor(modality), 2 => Controller });

impl DeviceKind {
    /// Every word for it: the controller, then what devices measure, in the order of the modalities.
    pub const WORDS: [&'static str; Modality::ALL.len()] = {
        let mut words = [CONTROLLER; Modality::ALL.len()];
        // The declaration comes first among the modalities, and no device measures it.
        let mut at = 1;
        while at < words.len() {
            words[at] = Modality::ALL[at].as_str();
            at += 1;
        }
        words
    };

    /// The keyword of a built-in kind, and `custom` for any other. `Display` also writes its name.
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
            Self::Sensor(Modality::Custom(name)) => write!(f, "{CUSTOM}{name}"),
            built_in => f.write_str(built_in.as_str()),
        }
    }
}

/// Reads one of [`DeviceKind::WORDS`], or `custom:NAME`.
impl FromStr for DeviceKind {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Self, InvalidId> {
        if let Some(name) = text.strip_prefix(CUSTOM) {
            return name.parse().map(Modality::Custom).map(Self::Sensor);
        }
        match text.parse::<Modality>() {
            Ok(modality) if modality.is_measured() => Ok(Self::Sensor(modality)),
            _ if text == CONTROLLER => Ok(Self::Controller),
            _ => {
                let why = format!("expected one of {}, or {CUSTOM}NAME", Self::WORDS.join(", "));
                Err(InvalidId::new("device kind", text, why))
            }
        }
    }
}

/// A device as configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeviceSpec {
    /// Its id.
    pub id: DeviceId,
    /// What it is.
    pub kind: DeviceKind,
    /// Its Ed25519 public key; readings that it does not verify are refused.
    pub public_key: [u8; 32],
}

canonical!(struct DeviceSpec { id, kind, public_key });

/// A lane as configured.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LaneSpec {
    /// Its id.
    pub id: LaneId,
    /// Where it is.
    pub terminal: TerminalId,
    /// Its devices.
    pub devices: Vec<DeviceSpec>,
    /// Nodes wired to its hardware, preferred as its home; empty if any will do.
    pub nodes: Vec<NodeId>,
    /// How long a pass usually takes, seconds of the port's clock: the scheduler's first guess.
    pub usual_pass_s: u32,
    /// Called up by the scheduler. False for a lane that only takes containers that stand before it.
    pub scheduled: bool,
}

canonical!(struct LaneSpec { id, terminal, devices, nodes, usual_pass_s, scheduled });

impl LaneSpec {
    /// Modalities that the lane's sensors cover, each once.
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

    /// Whether another definition has the same devices on the same lane, under whatever keys: a pass goes on under it.
    pub fn measures_as(&self, other: &Self) -> bool {
        let devices = |spec: &Self| -> Vec<(DeviceId, DeviceKind)> {
            let devices = spec.devices.iter();
            devices.map(|device| (device.id.clone(), device.kind)).collect()
        };
        self.terminal == other.terminal && self.scheduled == other.scheduled && devices(self) == devices(other)
    }

    /// Refuses a lane that contradicts itself.
    pub fn check(&self) -> Result<(), InvalidId> {
        let bad = |why: &str| Err(InvalidId::new("lane", &self.id.to_string(), why));
        if self.devices.len() > DEVICES_MAX {
            return bad("it has more than 32 devices");
        }
        if self.usual_pass_s == 0 {
            return bad("usual_pass_s is zero");
        }
        for (index, device) in self.devices.iter().enumerate() {
            if self.devices[..index].iter().any(|other| other.id == device.id) {
                return bad("a device is named twice");
            }
            if matches!(device.kind, DeviceKind::Sensor(modality) if !modality.is_measured()) {
                return bad("a manifest is not measured by a device");
            }
            if matches!(device.kind, DeviceKind::Sensor(modality) if modality.shadows_built_in()) {
                return bad("a custom sensor kind has a reserved name; choose another");
            }
        }
        Ok(())
    }
}

/// A lane as it stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lane {
    /// How it is configured.
    pub spec: LaneSpec,
    /// Takes containers.
    pub open: bool,
    /// Called up, next to be scanned.
    pub next: Option<InspectionNo>,
    /// In a pass.
    pub current: Option<InspectionNo>,
    /// The log entry of the last change, which call-ups carry; a barrier order carries that of its conclusion.
    pub entry: EntryNo,
}

impl Lane {
    /// Whether it has a container, or one is on its way to it.
    pub fn is_busy(&self) -> bool {
        self.next.is_some() || self.current.is_some()
    }
}

canonical!(struct Lane { spec, open, next, current, entry });
