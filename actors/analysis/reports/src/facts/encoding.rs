//! Binary encoding of fact rows. Only the search index stores them, so bump its format version when this encoding
//! changes.

use portcullis_domain::codec::{Canonical, CodecError, Reader};

use super::{
    AnalystReading, Country, Defects, ExaminationSummary, Facts, LaneUse, MissedCheck, OfficerRuling, Pass, Revenue,
    SelectionSummary, Timeline, Wait,
};

macro_rules! impl_canonical {
    ($($name:ident { $($field:ident),* })*) => {$(
        impl Canonical for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $(self.$field.put(out);)*
            }

            fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
                Ok(Self { $($field: Canonical::take(from)?),* })
            }
        }
    )*};
}

impl_canonical! {
    Facts {
        no, announced_at, terminal, source, stage, timeline, origin, dispatch, heading, defects, manifest_risk, selection,
        selected_by_risk, tier, sensors, rulings, examination, direction, call, image_readings, missed_checks, placeholder,
        revenue, flagged_by_documents, lane_use, lacks_readings
    }
    LaneUse { selected, due_at, waits, first_window, called_at, live_passes, recorded_passes, served_at }
    Wait { from, until }
    Pass { lane, at, scanned_at }
    Revenue { subcategories, duty, fines }
    MissedCheck { lane, source, name }
    Timeline {
        ready_at, rescheduled, queued_at, pass_at, lane, lane_ms, passes, stopped_at, released_at, seized, observed, changed_at
    }
    Defects { number, code, origin, mass, contradicted }
    SelectionSummary { channel, scan, drawn, targeted, stop_required, risk, visits, scan_ppm, examine_ppm, outcome_ppm, policy }
    OfficerRuling { by, ruling, proposed }
    AnalystReading { by, opened_at, at, verdict, viewing_ms, agreed, overturned }
    ExaminationSummary { at, minutes, families }
}

impl Canonical for Country {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        from.array("country").map(Self)
    }
}
