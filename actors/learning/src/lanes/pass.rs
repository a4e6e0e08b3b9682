//! One pass of a container before every detector of a lane.

use portcullis_detectors::radiography::{ImageWeighing, Look, RadiographyInterpreter, View};
use portcullis_detectors::{Declared, LearnedModels};
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::id::Timestamp;
use portcullis_domain::reading::ReadingContent;
use portcullis_simulator::{Outfit, ReadingSource, Visit};

use crate::screening::manifest_evidence;
use portcullis_scans::sensor_evidence;

/// When the pass is over, on the port's clock: without a queue, after the way to the lane.
pub(super) fn ends_at(visit: &Visit) -> Timestamp {
    let ready = visit.announcement.ready_at.unwrap_or(Timestamp::ZERO);
    ready.plus_millis(visit.travel_ms() + visit.truck.pass_ms())
}

/// What the manifest and every device of the lane say.
pub(super) fn evidence(source: &ReadingSource, outfit: Outfit, visit: &Visit, models: &LearnedModels) -> Vec<Evidence> {
    let declared = Declared {
        manifest: &visit.announcement.manifest,
        equipment: &visit.equipment,
    };
    let papers = manifest_evidence(declared, models, ends_at(visit));
    let devices = outfit.modalities().iter();
    let devices = devices.filter_map(|modality| device(source, *modality, visit, declared, &models.images));
    papers.into_iter().chain(devices).collect()
}

/// What a second look shows: the X-ray image from above.
pub(super) fn again(source: &ReadingSource, visit: &Visit, models: &LearnedModels) -> Vec<Evidence> {
    let declared = Declared {
        manifest: &visit.announcement.manifest,
        equipment: &visit.equipment,
    };
    let seen = device(source, Modality::RadiographyAbove, visit, declared, &models.images);
    seen.into_iter().collect()
}

fn device(
    source: &ReadingSource,
    modality: Modality,
    visit: &Visit,
    declared: Declared<'_>,
    images: &ImageWeighing,
) -> Option<Evidence> {
    sensor_evidence(
        modality,
        source.readings(modality, visit),
        declared,
        images,
        ends_at(visit),
    )
}

/// The whole X-ray image of a container in figures, from the side or from above; none if it did not show all of the load.
pub(super) fn look(source: &ReadingSource, visit: &Visit, view: View) -> Option<Look> {
    let mut interpreter = RadiographyInterpreter::seen_from(view);
    let modality = match view {
        View::Side => Modality::Radiography,
        View::Above => Modality::RadiographyAbove,
    };
    for (_, content) in source.readings(modality, visit) {
        if let ReadingContent::ImageStrip(strip) = &content {
            interpreter.push_strip(strip);
        }
    }
    interpreter.finish();
    interpreter.look(&visit.announcement.manifest)
}
