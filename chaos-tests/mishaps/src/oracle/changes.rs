//! Judges a container whose load or way out has changed.

use super::{NEVER, Observation, Oracle, Violation};
use crate::mishap::Source;
use crate::story::Truck;
use crate::story::changes::Change;
use crate::story::paperwork::Paper;

impl Oracle<'_> {
    /// Checks that the container stays from its change until that is mended, and that it then needs no officer.
    pub(super) fn check_change(
        &self,
        truck: &Truck,
        change: Change,
        timeline: &[(u64, Observation)],
    ) -> Option<(Violation, u64)> {
        let records = || self.traffic.of_truck(truck.id);
        let sent_ms = |paper| {
            let mut documents = records().filter(|record| record.paper == paper);
            documents.next().map_or(NEVER, |record| record.written_ms)
        };
        let second_image = records().find(|record| record.is_return && record.source == Source::Image);
        let mended_ms = match change {
            Change::SealReplaced | Change::MassAdded | Change::NextLoad => {
                second_image.map_or(NEVER, |image| image.written_ms)
            }
            Change::SealDamaged | Change::AmendmentRefused => NEVER,
            Change::AmendmentCorrected => sent_ms(Paper::Correction),
            Change::Transhipment => 0,
        };
        let leaves_wrongly = |(at_ms, seen): &&(u64, Observation)| match change {
            Change::Transhipment => seen.may_leave && !seen.only_by_sea,
            _ => seen.may_leave && (sent_ms(Paper::Change)..mended_ms).contains(at_ms),
        };
        match timeline.iter().find(leaves_wrongly) {
            Some((at_ms, _)) => Some((Violation::ChangedLoadLeaves, *at_ms)),
            // The documents then add up to more than the truck weighs.
            None if mended_ms == NEVER || matches!(change, Change::MassAdded | Change::NextLoad) => None,
            None => self.check_compliant(truck, timeline),
        }
    }
}
