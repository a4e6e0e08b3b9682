//! Adds caveats to the commissioning report, and advice on which additional data would help.

use portcullis_detectors::radiography::SizeType;
use portcullis_detectors::{LearnedModels, algorithm};
use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::Policy;

use super::metrics::inconclusive_reason;
use super::report::{IntervalForecast, Report};
use super::survey::DatasetMember;
use super::{Options, SCANS_MIN, SHIPMENTS_MIN, TRAINING_MAX, percent};
use crate::Estimate;

/// Number of scans with real contraband ("finds") needed for a useful bound on the miss rate.
const RECOMMENDED_FINDS: usize = 30;
/// Number of threat-free portal passes needed to show a false positive rate below 1 %.
const RECOMMENDED_PASSES: usize = 400;

pub(super) fn add_to_report(report: &mut Report, policy: &Policy, members: &[DatasetMember<'_>], options: &Options) {
    report.limits = caveats(report, policy, members, options);
    report.more_data.advice = advice(report, members);
    let sample_size = report.hold_rate.of;
    let larger_sizes = [100, 300, 1_000, 10_000]
        .into_iter()
        .filter(|shipments| *shipments > sample_size);
    let forecasts = larger_sizes.map(|shipments| {
        let Estimate { low, high, .. } =
            Estimate::exact((options.hold_rate * shipments as f64).round() as u64, shipments);
        IntervalForecast { shipments, low, high }
    });
    report.more_data.intervals = forecasts.filter(|_| report.image_model.is_some()).collect();
}

/// Returns reasons why the comparison with the base policy may be unfair.
pub(super) fn baseline_caveats(base: &Policy, models: &LearnedModels, options: &Options) -> Vec<String> {
    let mut caveats = Vec::new();
    if base.image_model.is_some() && models.simulated_image_model().is_none() {
        caveats.push(format!(
            "If the image model of {} trained on some of these scans, its rates here are too good.",
            base.name
        ));
    }
    for base_algorithm in algorithm::configured_in(base).map(|entry| entry.model) {
        if options
            .algorithm
            .as_ref()
            .is_some_and(|new| new.name == base_algorithm.name && new.version != base_algorithm.version)
        {
            caveats.push(format!(
                "The rates of {} leave out {base_algorithm}, which this run replaces.",
                base.name
            ));
        }
    }
    caveats
}

fn caveats(report: &Report, policy: &Policy, members: &[DatasetMember<'_>], options: &Options) -> Vec<String> {
    let (data, mut caveats) = (&report.data, Vec::new());
    if report.image_model.is_none() {
        let compliant_scans = data.honest_scans;
        caveats.push(format!(
            "No image model was trained: that needs {SCANS_MIN} compliant scans of {SHIPMENTS_MIN} shipments, and the data has {} of {}. \
             The policy keeps the image model and thresholds of its base, so the hold rate is measured, not set to {}.",
            compliant_scans,
            data.shipments,
            percent(options.hold_rate)
        ));
    }
    let inconclusive = report
        .hold_reasons
        .iter()
        .find(|cause| cause.reason == inconclusive_reason(Modality::Radiography));
    if let Some(inconclusive) = inconclusive.filter(|_| report.image_model.is_some()) {
        caveats.push(format!(
            "{} of the {} holds are loads that the X-ray beam did not penetrate, or cut-off scans. They leave less of the \
             hold rate for detection. Scores keep half of it, even if the rate is then exceeded; see --release-unseen and --hold-rate.",
            inconclusive.count, report.hold_rate.count
        ));
    }
    let has_source = |member: &DatasetMember<'_>, modality: Modality| match policy.sensor_for(modality) {
        Modality::Radiography => member.has_scan,
        _ => member.evidence.iter().any(|item| item.modality == modality),
    };
    let rescan_modality = policy.look_again.map(|rescan_policy| rescan_policy.with);
    let affects_scores = |item: &Modality| {
        policy.coefficient_permille(*item) > 0
            && (*item != Modality::RadiographyAbove || rescan_modality == Some(*item))
    };
    let unmeasured = policy.modalities().filter(affects_scores);
    let unmeasured = unmeasured.filter(|item| !members.iter().any(|member| has_source(member, *item)));
    let unmeasured: Vec<String> = unmeasured.map(|item| item.to_string()).collect();
    if !unmeasured.is_empty() {
        caveats.push(format!(
            "The data has nothing from these sources: {}. On a lane that has them they change the hold rate; measure it with policy shadow.",
            unmeasured.join(", ")
        ));
    }
    let scans = || members.iter().filter(|item| item.has_scan);
    let is_container_or_scan_key = |key: &String| key.starts_with("container ") || key.starts_with("scan ");
    let laden = scans().map(|item| item.container).filter(|item| !item.manifest.empty);
    let ungrouped = laden
        .filter(|item| item.shipment_keys.iter().all(is_container_or_scan_key))
        .count();
    if report.image_model.is_some() && ungrouped > 0 {
        caveats.push(format!(
            "{ungrouped} laden scans name no bill or shipment. If some belong together, the intervals are too narrow, and new \
             shipments may be held more often. Add a bill of lading column to lists, or a shipment column to labels.csv."
        ));
    }
    let is_reefer = |item: &&DatasetMember<'_>| SizeType(&item.container.manifest.size_type).is_reefer() == Some(true);
    match (report.image_model.as_ref().map(|model| model.reefer_units), scans().filter(is_reefer).count()) {
        (None, _) | (Some(0), 0) => {}
        (Some(0), _) => caveats.push("Reefer units are not compared with compliant ones: that needs reefers of 8 shipments.".to_owned()),
        (Some(units), _) => caveats.push(format!(
            "Reefer units are compared with {units} compliant ones. Their holds are counted, but no threat was projected into them."
        )),
    }
    let has_empties = scans().any(|item| item.container.manifest.empty);
    match report.image_model.as_ref().filter(|_| has_empties).map(|model| (model.floors, model.end_walls)) {
        None => {}
        Some((0, 0)) => caveats.push(
            "Floors and end walls are not compared with compliant ones: that needs empty containers of 8 shipments.".to_owned(),
        ),
        Some((floors, walls)) => caveats.push(format!(
            "Empty containers are compared with {floors} compliant floors and {walls} end walls. Their holds are counted, but no \
             threat was projected into those parts."
        )),
    }
    let no_pass = scans().filter(|item| !item.has_pass).count();
    if report.image_model.is_some() && data.honest_passes > 0 && no_pass > 0 {
        caveats.push(format!(
            "{no_pass} scans have no portal pass of the same name, so the portal's holds come on top of their hold rate."
        ));
    }
    let scans_without_mass =
        scans().filter(|item| !item.container.manifest.empty && item.container.manifest.declared_mass_g().is_none());
    match scans_without_mass.count() {
        0 => {}
        count => caveats.push(format!(
            "{count} scans have no declared mass. On a lane the mass in the image is compared with it, which can add holds."
        )),
    }
    if data.read_as_suspicious + data.read_as_unreadable > 0 {
        caveats.push(format!(
            "Analysts read {} scans as suspicious and {} as unreadable. These count neither as compliant nor as finds, so their holds \
             come on top of the hold rate.", data.read_as_suspicious, data.read_as_unreadable));
    }
    if report.detection.is_some() {
        caveats.push("Projected threats are synthetic shapes. Real concealment can be harder to find.".to_owned());
    }
    if report.algorithm.is_some() {
        let caveat = "The algorithm's weights were calibrated on these scans, with other shapes, so the policy's hold rate \
                     and detection are partly in-sample. If it also trained on them, it must score them out of fold, as \
                     portcullis-network does, or the policy will hold more than this report says.";
        caveats.push(caveat.to_owned());
    }
    if report.portal.is_some() {
        caveats.push(
            "Injected sources use the interpreter's own spectra, so results for spectrometers are optimistic."
                .to_owned(),
        );
    }
    if options.quick {
        caveats.push("This was a quick run, with fewer training examples and tests than a full one.".to_owned());
    }
    caveats
}

fn advice(report: &Report, members: &[DatasetMember<'_>]) -> Vec<String> {
    let (data, mut advice) = (&report.data, Vec::new());
    match &report.image_model {
        None => advice.push("30 or more compliant scans train an image model for this scanner and set the hold rate.".to_owned()),
        Some(model) if model.scans < TRAINING_MAX => advice.push(format!(
            "Up to {TRAINING_MAX} compliant scans train the model, and it had {}. Scans of other shipments and goods help most.",
            model.scans
        )),
        Some(_) => {}
    }
    let scans = || members.iter().filter(|member| member.has_scan);
    match scans()
        .filter(|member| member.container.manifest.size_type.is_empty())
        .count()
    {
        0 => {}
        count => advice.push(format!(
            "A size type for the {count} scans without one gives their true scale, which is now guessed from the image."
        )),
    }
    if report.image_model.is_some() && report.goods_match.is_none() {
        advice.push(
            "HS codes, with several shipments of each heading, let the model check images against the declared goods."
                .to_owned(),
        );
    }
    let finds = scans().filter(|member| member.container.has_confirmed_find()).count();
    if finds < RECOMMENDED_FINDS {
        advice.push(format!(
            "Scans of real finds test detection on real concealment. The data has {finds}; {RECOMMENDED_FINDS} would give it within about 18 points."
        ));
    }
    if data.honest_passes < RECOMMENDED_PASSES {
        advice.push(format!(
            "{RECOMMENDED_PASSES} quiet portal passes can show a false positive rate below 1 %. The data has {}.",
            data.honest_passes
        ));
    }
    advice
}
