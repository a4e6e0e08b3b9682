//! Stores which measuring devices are optional or waived. All others are due.

use portcullis_domain::device_duty::{
    DeviceDuty, DutyChange, HOUR_MS, MeasuringDevice, WAIVER_HOURS_MAX, WaiverProposal,
};
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, EntryNo, LaneId, Principal, Timestamp};
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Scope;
use portcullis_domain::visit::Agency;

use super::validation::{check_reason, refuse};
use super::{Decision, Ledger};

impl Ledger {
    /// Returns a lane's sensors in the order of its definition, then its installed scanners by name.
    pub fn measuring_devices(&self, lane: LaneId) -> impl Iterator<Item = MeasuringDevice> {
        let devices = self.lane(lane).into_iter().flat_map(|lane| &lane.spec.devices);
        let live = devices.filter_map(|device| match device.kind {
            DeviceKind::Sensor(sensor) => Some((device.id.clone(), vec![sensor])),
            DeviceKind::Controller => None,
        });
        let installed = self
            .scanners_of(lane)
            .map(|scanner| (scanner.spec.id.clone(), scanner.sensors()));
        live.chain(installed)
            .map(move |(id, sensors)| MeasuringDevice { id, lane, sensors })
    }

    pub(super) fn measuring_device(&self, id: &DeviceId) -> Option<MeasuringDevice> {
        let mut devices = self.lanes().flat_map(|(lane, _)| self.measuring_devices(lane));
        devices.find(|device| device.id == *id)
    }

    /// Returns a device's setting, with the waiver and the proposal that are current at `now`.
    pub fn device_duty(&self, device: &DeviceId, now: Timestamp) -> DeviceDuty {
        let stored = self.device_duties.get(device);
        stored.map(|duty| duty.at(now)).unwrap_or_default()
    }

    /// Returns whether the active policy requires a sensor whatever the commodity, at least for scanned laden cargo.
    pub fn policy_requires_sensor(&self, sensor: Modality) -> bool {
        self.policy().is_some_and(|(_, policy)| {
            let required = policy.required.iter();
            let required = required.filter(|entry| !matches!(entry.scope, Scope::Commodity(_)));
            let passive = policy.selection.iter().flat_map(|selection| &selection.passive);
            let mut modalities = required.map(|entry| &entry.modality).chain(passive);
            modalities.any(|modality| policy.sensor_for(*modality) == sensor)
        })
    }

    /// Implements [`Self::is_device_due`].
    pub(super) fn is_device_due_ungated(&self, device: &DeviceId) -> bool {
        // A due device would hide this mutant.
        mutant!(MissingIsEnough, return false);
        // The readings of a scanner's portal, scale and camera carry the scanner's name with a suffix.
        let scanner = device.as_str().rsplit_once('/').and_then(|(name, _)| {
            let scanner = self.scanner(&DeviceId::new(name).ok()?)?;
            (self.scanner(device).is_none() && scanner.devices().contains(device)).then_some(&scanner.spec.id)
        });
        let duty = self.device_duty(scanner.unwrap_or(device), self.now);
        !duty.optional && duty.waived_until.is_none()
    }

    pub(super) fn change_device_duty(
        &self,
        by: &Principal,
        device: DeviceId,
        change: DutyChange,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let Some(MeasuringDevice { lane, .. }) = self.measuring_device(&device) else {
            let detail = detail!("device-duty-unknown", device);
            return refuse(RefusalReason::InvalidArgument, "device", detail);
        };
        if !matches!(change, DutyChange::MakeOptional | DutyChange::MakeDue) {
            self.check_agency(by, Agency::Customs)?;
        }
        let duty = self.device_duty(&device, self.now);
        let is_unchanged = match change {
            DutyChange::MakeOptional => duty.optional,
            DutyChange::MakeDue => !duty.optional,
            DutyChange::ProposeWaiver { hours } if !(1..=WAIVER_HOURS_MAX).contains(&hours) => {
                let detail = detail!("device-waiver-hours", max = WAIVER_HOURS_MAX);
                return refuse(RefusalReason::InvalidArgument, "hours", detail);
            }
            DutyChange::ProposeWaiver { .. } => false,
            DutyChange::ConfirmWaiver(id) => {
                let Some(proposal) = duty.proposal.filter(|proposal| proposal.id == id) else {
                    let detail = detail!("device-waiver-not-pending", device, waiver = id.0);
                    return refuse(RefusalReason::WrongStage, "waiver", detail);
                };
                if proposal.proposed_by == *by {
                    let detail = detail!("device-waiver-own");
                    return refuse(RefusalReason::OwnRuling, "context.principal", detail);
                }
                self.check_two_people(&proposal.proposed_by, by)?;
                false
            }
            DutyChange::EndWaiver => duty.waived_until.is_none() && duty.proposal.is_none(),
        };
        match is_unchanged {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::DeviceDutyChanged {
                lane,
                device,
                change,
                reason,
            }),
        }
    }

    pub(super) fn evolve_device_duty(
        &mut self,
        id: EntryNo,
        actor: &Actor,
        device: DeviceId,
        change: DutyChange,
        reason: String,
    ) {
        let Actor::External { principal, .. } = actor else {
            return;
        };
        let mut duty = self.device_duty(&device, self.now);
        match change {
            DutyChange::MakeOptional => duty.optional = true,
            DutyChange::MakeDue => duty.optional = false,
            DutyChange::ProposeWaiver { hours } => {
                duty.proposal = Some(WaiverProposal {
                    id,
                    proposed_by: principal.clone(),
                    reason,
                    until: self.now.plus_millis(u64::from(hours) * HOUR_MS),
                });
            }
            DutyChange::ConfirmWaiver(_) => duty.waived_until = duty.proposal.take().map(|proposal| proposal.until),
            DutyChange::EndWaiver => duty.end_waiver(),
        }
        self.device_duties.insert(device, duty);
    }

    /// Ends all waivers and proposals, because their end may be among the entries that a restore has lost.
    pub(super) fn end_device_waivers(&mut self) {
        for (device, mut duty) in self.device_duties.clone() {
            duty.end_waiver();
            self.device_duties.insert(device, duty);
        }
    }

    /// Forgets the duties of removed devices, so that a new device with the same name is due.
    pub(super) fn prune_device_duties(&mut self) {
        for device in self.device_duties.clone().keys() {
            if self.measuring_device(device).is_none() {
                self.device_duties.remove(device);
            }
        }
    }
}
