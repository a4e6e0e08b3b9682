//! Records officers' gas measurements of the air inside containers.

use std::sync::Arc;

use portcullis_domain::air::{AIR_CHECKS_MAX, AirCheck, CarbonDioxideResult};
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::fusion::MAX_DEVICE_CLOCK_SKEW_MS;
use portcullis_domain::gas::GasReading;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::selection::Channel;

use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// If a measurement suggests that people are inside, returns the event that refers the container for examination.
    /// That event is logged before the measurement.
    pub(super) fn air_referral(&self, no: InspectionNo, check: &AirCheck) -> Result<Option<Event>, Refusal> {
        let case = self.require_inspection(no)?;
        let result = self
            .legacy_carbon_dioxide(&check.gases, &case.manifest)
            .unwrap_or_else(|| CarbonDioxideResult::assess(&check.gases, &case.manifest));
        if case.stage == Stage::Seized || !result.suggests_people() {
            return Ok(None);
        }
        let reason = "unexplained carbon dioxide: people may be inside".to_owned();
        Ok(self.decide_referral(no, Channel::Examination, reason)?.event)
    }

    pub(super) fn record_air_check(&self, no: InspectionNo, check: Arc<AirCheck>) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        let invalid = |field: &str, detail: Detail| refuse(RefusalReason::InvalidArgument, field, detail);
        if let Err(detail) = GasReading::check_all(&check.gases) {
            return invalid("gases", detail!("value-invalid", cause = detail));
        } else if check
            .measured_at
            .is_some_and(|at| at.millis_since(self.now) > MAX_DEVICE_CLOCK_SKEW_MS)
        {
            return invalid("measured_at_ms", detail!("air-check-in-future"));
        } else if case.visit.air.0.len() >= AIR_CHECKS_MAX {
            return invalid(
                "inspection",
                detail!("air-checks-limit", inspection = no, max = AIR_CHECKS_MAX),
            );
        } else if case.targeting.hold.is_none() && self.air_referral(no, &check).is_err() {
            let detail = detail!("air-check-not-selected", inspection = no);
            return refuse(RefusalReason::WrongStage, "inspection", detail);
        }
        Decision::event(Event::AirMeasured {
            inspection: no,
            equipment: case.equipment.clone(),
            check,
        })
    }
}
