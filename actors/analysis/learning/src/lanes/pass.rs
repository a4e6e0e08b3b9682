//! Simulates one container's pass through a lane and interprets each detector's readings.

use portcullis_detectors::radiography::{ImageFeatures, ImageScoring, RadiographyInterpreter, View};
use portcullis_detectors::{DeclaredContainer, LearnedModels};
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::id::Timestamp;
use portcullis_domain::reading::ReadingContent;
use portcullis_simulator::{ReadingSource, SensorSet, Visit};

use crate::screening::manifest_evidence;
use portcullis_scans::sensor_evidence;

/// Returns the end time of the pass on the port's clock, including travel to the lane but no queueing.
pub(super) fn ends_at(visit: &Visit) -> Timestamp {
    let ready = visit.announcement.ready_at.unwrap_or(Timestamp::ZERO);
    ready.plus_millis(visit.travel_ms() + visit.truck.pass_ms())
}

/// Returns the evidence from the manifest and from every device on the lane.
pub(super) fn evidence(
    source: &ReadingSource,
    sensors: SensorSet,
    visit: &Visit,
    models: &LearnedModels,
) -> Vec<Evidence> {
    let declared = DeclaredContainer {
        manifest: &visit.announcement.manifest,
        equipment: &visit.equipment,
    };
    let from_manifest = manifest_evidence(declared, models, ends_at(visit));
    let devices = sensors.modalities().iter();
    let devices = devices.filter_map(|modality| device_evidence(source, *modality, visit, declared, &models.images));
    from_manifest.into_iter().chain(devices).collect()
}

/// Returns the evidence from a rescan, which is a top-view X-ray image.
pub(super) fn rescan_evidence(source: &ReadingSource, visit: &Visit, models: &LearnedModels) -> Vec<Evidence> {
    let declared = DeclaredContainer {
        manifest: &visit.announcement.manifest,
        equipment: &visit.equipment,
    };
    let top_view = device_evidence(source, Modality::RadiographyAbove, visit, declared, &models.images);
    top_view.into_iter().collect()
}

fn device_evidence(
    source: &ReadingSource,
    modality: Modality,
    visit: &Visit,
    declared: DeclaredContainer<'_>,
    image_scoring: &ImageScoring,
) -> Option<Evidence> {
    sensor_evidence(
        modality,
        source.readings(modality, visit),
        declared,
        image_scoring,
        ends_at(visit),
    )
}

/// Extracts the features of a container's X-ray image from `view`. Returns `None` if the image does not show the whole
/// load.
pub(super) fn image_features(source: &ReadingSource, visit: &Visit, view: View) -> Option<ImageFeatures> {
    let mut interpreter = RadiographyInterpreter::for_view(view);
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
    interpreter.features(&visit.announcement.manifest)
}
