//! Trains the part of the shipped image model that handles 8-bit images exported by scanners. It is trained in the same
//! way as the model for a single site, but on scans from many simulated sites.
//!
//! Each training scan has its own load, scanner, grey scale and JPEG quality, and goes through the normal file reader.
//! Objects are projected into it as in [`site_images`]. No real scans are used for training.

use image::codecs::jpeg::JpegEncoder;
use image::{ExtendedColorType, ImageEncoder};
use portcullis_detectors::radiography::{ImageModel, LinearMap, SiteModelParts};
use portcullis_domain::manifest::Manifest;
use portcullis_simulator::{ExportedImage, PortOptions, PortPlan, Visit};

use crate::noise::SeededRng;
use crate::parallel;
use crate::scan_file::{Geometry, Scan};
use crate::site_images::{self, Examples, SiteError};

const JPEG_QUALITY_RANGE: (f64, f64) = (65.0, 95.0);
/// Simulated loads are more cluttered than real ones, so calibrating on them is too conservative. This factor scales
/// the log-likelihood ratio to set the operating point. It was tuned on real scans (docs/measurements.md).
const LOG_RATIO_SCALE: f64 = 1.7;
/// Cap on likelihood ratios, because simulated scans cannot justify higher ones.
const LIKELIHOOD_RATIO_MAX: u32 = 200;

/// Trains on `scans` simulated exports. `progress` receives the number of completed scans and the total.
///
/// # Errors
/// Fails if there are too few scans.
pub fn train(scans: u32, seed: u64, progress: &dyn Fn(u64, u64)) -> Result<ImageModel, SiteError> {
    let plan = compliant_port(scans, seed);
    let examples = |visit: &Visit| {
        let (file, manifest) = simulate_export(seed, visit)?;
        let geometry = Geometry {
            size_type: Some(manifest.size_type.to_string()),
            ..Geometry::default()
        };
        let (strips, number) = (Scan::read(&file).ok()?.strips(&geometry).ok()?, u64::from(visit.index));
        Examples::from_compliant_scan(&strips, &manifest, number, scans as usize, seed ^ (number << 16)).ok()
    };
    let examples = parallel::map(plan.visits(), &examples, progress);
    let examples: Vec<&Examples> = examples.iter().flatten().collect();
    let name = format!("{} simulated exports", examples.len());
    let trained = site_images::train(&examples, &name, seed, &|_, _| ())?;
    let parts = generalise(trained.site_parts().expect("a site model was trained"));
    ImageModel::new_site_model(&name, parts, examples.iter().map(|example| example.conditions()))
        .map_err(SiteError::Model)
}

/// Makes a site model usable at any site. Removes the two parts that compare an image with the training scans: the
/// check against the declared goods, and the rank of the image's score among compliant scans.
fn generalise(site: &SiteModelParts) -> SiteModelParts {
    let [slope, offset] =
        [site.calibration.slope, site.calibration.offset].map(|value| LOG_RATIO_SCALE * f64::from(value) / 1_000.0);
    SiteModelParts {
        calibration: LinearMap::new(slope, offset),
        ratio_max: site.ratio_max.min(LIKELIHOOD_RATIO_MAX),
        // Low enough that the likelihood ratio always takes precedence over the rank.
        ranking: LinearMap::new(0.0, -1_000.0),
        goods: None,
        ..site.clone()
    }
}

fn compliant_port(containers: u32, seed: u64) -> PortPlan {
    let options = PortOptions {
        threat_permille: [0; 6],
        swapped_permille: 0,
        ..PortOptions::for_terminal("T1").expect("T1 is a valid terminal name")
    };
    PortPlan::new(seed, containers, options)
}

/// Returns a visit's scan as JPEG, and its manifest.
fn simulate_export(seed: u64, visit: &Visit) -> Option<(Vec<u8>, Manifest)> {
    let export = ExportedImage::render(seed, visit);
    let quality = JPEG_QUALITY_RANGE.0
        + (JPEG_QUALITY_RANGE.1 - JPEG_QUALITY_RANGE.0) * SeededRng::new(seed, u64::from(visit.index)).unit();
    let mut file = Vec::new();
    JpegEncoder::new_with_quality(&mut file, quality as u8)
        .write_image(&export.greys, export.width, export.height, ExtendedColorType::L8)
        .ok()?;
    let manifest = Manifest {
        size_type: visit.announcement.manifest.size_type.clone(),
        empty: export.empty,
        ..Manifest::default()
    };
    Some((file, manifest))
}
