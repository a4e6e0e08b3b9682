//! Records a drive-through as a lane with streaming devices does. Their readings are those that the files decode to.

use anyhow::{Context as _, Error, Result};
use portcullis_domain::command::ActorBody;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{LaneId, Timestamp};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::scan::{Origin, Scan};
use portcullis_driver::build;
use portcullis_scans::health::inspect_files;
use portcullis_wire::scan::{ScanSalts, Submission};

use super::Node;
use crate::interpreter::interpreted_files;

impl Node<'_> {
    pub(crate) fn record_live_pass(
        &mut self,
        lane: LaneId,
        equipment: EquipmentId,
        measurements: &[Submission],
    ) -> Result<()> {
        let (ledger, interpreter) = (&self.driver.ledger, &mut self.installation.interpreter);
        let case = ledger
            .open_inspection(&equipment)
            .context("the container is not announced")?
            .clone();
        let (mut evidence, mut fingerprint, mut background_rate) = (Vec::new(), None, None);
        for measurement in measurements {
            let mut scan = measurement.to_scan(ScanSalts::default(), false, ledger, Timestamp);
            // A streaming portal is compared with its lane's backgrounds.
            let scanner = std::mem::replace(&mut scan.origin, Origin::Lane(lane));
            let usual_rate = ledger.usual_background_rate(&scan.origin);
            inspect_files(&mut scan, &interpreted_files(measurement), usual_rate, ledger.version());
            scan.origin = scanner;
            background_rate = background_rate.max(scan.background_rate);
            evidence.extend(interpreter.analyse(ledger, (&case, None), &scan, measurement)?.evidence);
            fingerprint = fingerprint.or(interpreter.fingerprint_of_strips(measurement));
        }
        for item in &mut evidence {
            item.readings = Some(build::reading(lane, item.modality, self.driver.commands_sent()));
        }
        if measurements.iter().any(|measurement| self.shows_object(measurement)) {
            self.suspicious_readings.extend(evidence.iter().map(|item| item.digest));
        }
        let is_partial = ledger.accepts_partial_pass(ledger.lane(lane).context("unknown lane")?, &case);
        let pass = if is_partial || ledger.accepts_repeat_pass(&case) {
            case.next_scan_pass()
        } else {
            self.driver.start_pass(case.no, lane).map_err(Error::msg)?;
            self.driver.inspection(case.no).passes
        };
        let mut scan = Scan::of_live_pass(lane, (case.no, pass), equipment, fingerprint);
        scan.background_rate = background_rate;
        let record = ActorBody::live_pass(case.no, scan, evidence);
        self.driver
            .send_as_actor(ActorKey::Lane(lane), record)
            .map(drop)
            .map_err(Error::msg)
    }
}
