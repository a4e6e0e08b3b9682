//! Adds caveats to the commissioning report, and advice on which additional data would help.

use portcullis_detectors::radiography::SizeType;
use portcullis_detectors::{LearnedModels, algorithm};
use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::Policy;

use super::figures::no_view;
use super::report::{Outlook, Report};
use super::survey::Member;
use super::{Options, SCANS_MIN, SHIPMENTS_MIN, TRAINING_MAX, percent};
use crate::Estimate;

/// Number of real finds needed for a useful bound on the miss rate.
const FINDS_WANTED: usize = 30;
/// Number of threat-free portal passes needed to show a false positive rate below 1 %.
const PASSES_WANTED: usize = 400;

pub(super) fn add(report: &mut Report, policy: &Policy, members: &[Member<'_>], options: &Options) {
    report.limits = limits(report, policy, members, options);
    report.more_data.advice = advice(report, members);
    let have = report.hold_rate.of;
    let more = [100, 300, 1_000, 10_000]
        .into_iter()
        .filter(|shipments| *shipments > have);
    let outlook = more.map(|shipments| {
        let Estimate { low, high, .. } =
            Estimate::exact((options.hold_rate * shipments as f64).round() as u64, shipments);
        Outlook { shipments, low, high }
    });
    report.more_data.intervals = outlook.filter(|_| report.image_model.is_some()).collect();
}

/// Returns reasons why the comparison with the base policy may be unfair.
pub(super) fn baseline_limits(base: &Policy, models: &LearnedModels, options: &Options) -> Vec<String> {
    let mut limits = Vec::new();
    if base.image_model.is_some() && models.simulated_image_model().is_none() {
        limits.push(format!(
            "If the image model of {} trained on some of these scans, its rates here are too good.",
            base.name
        ));
    }
    for old in algorithm::of(base).map(|one| one.model) {
        if options
            .algorithm
            .as_ref()
            .is_some_and(|new| new.name == old.name && new.version != old.version)
        {
            limits.push(format!(
                "The rates of {} leave out {old}, which this run replaces.",
                base.name
            ));
        }
    }
    limits
}

fn limits(report: &Report, policy: &Policy, members: &[Member<'_>], options: &Options) -> Vec<String> {
    let (data, mut limits) = (&report.data, Vec::new());
    if report.image_model.is_none() {
        limits.push(format!(
            "No image model was trained: that needs {SCANS_MIN} compliant scans of {SHIPMENTS_MIN} shipments, and the data has {} of {}. \
             The policy keeps the image model and thresholds of its base, so the hold rate is measured, not set to {}.",
            data.honest_scans,
            data.shipments,
            percent(options.hold_rate)
        ));
    }
    let unseen = report
        .hold_reasons
        .iter()
        .find(|cause| cause.reason == no_view(Modality::Radiography));
    if let Some(unseen) = unseen.filter(|_| report.image_model.is_some()) {
        limits.push(format!(
            "{} of the {} holds are loads that the X-ray beam did not penetrate, or cut-off scans. They leave less of the \
             hold rate for detection. Scores keep half of it, even if the rate is then exceeded; see --release-unseen and --hold-rate.",
            unseen.count, report.hold_rate.count
        ));
    }
    let has = |member: &Member<'_>, modality: Modality| match policy.sensor_for(modality) {
        Modality::Radiography => member.has_scan,
        _ => member.evidence.iter().any(|one| one.modality == modality),
    };
    let rescan = policy.look_again.map(|again| again.with);
    let counts =
        |one: &Modality| policy.permille(*one) > 0 && (*one != Modality::RadiographyAbove || rescan == Some(*one));
    let unmeasured = policy.modalities().filter(counts);
    let unmeasured = unmeasured.filter(|one| !members.iter().any(|member| has(member, *one)));
    let unmeasured: Vec<String> = unmeasured.map(|one| one.to_string()).collect();
    if !unmeasured.is_empty() {
        limits.push(format!(
            "The data has nothing from these sources: {}. On a lane that has them they change the hold rate; measure it with policy shadow.",
            unmeasured.join(", ")
        ));
    }
    let scans = || members.iter().filter(|one| one.has_scan);
    let is_own_key = |key: &String| key.starts_with("container ") || key.starts_with("scan ");
    let laden = scans().map(|one| one.container).filter(|one| !one.manifest.empty);
    let ungrouped = laden.filter(|one| one.shipment_keys.iter().all(is_own_key)).count();
    if report.image_model.is_some() && ungrouped > 0 {
        limits.push(format!(
            "{ungrouped} laden scans name no bill or shipment. If some belong together, the intervals are too narrow, and new \
             shipments may be held more often. Add a bill of lading column to lists, or a shipment column to labels.csv."
        ));
    }
    let is_reefer = |one: &&Member<'_>| SizeType(&one.container.manifest.size_type).is_reefer() == Some(true);
    match (report.image_model.as_ref().map(|model| model.reefer_units), scans().filter(is_reefer).count()) {
        (None, _) | (Some(0), 0) => {}
        (Some(0), _) => limits.push("Reefer units are not compared with compliant ones: that needs reefers of 8 shipments.".to_owned()),
        (Some(units), _) => limits.push(format!(
            "Reefer units are compared with {units} compliant ones. Their holds are counted, but no threat was projected into them."
        )),
    }
    let has_empties = scans().any(|one| one.container.manifest.empty);
    match report.image_model.as_ref().filter(|_| has_empties).map(|model| (model.floors, model.end_walls)) {
        None => {}
        Some((0, 0)) => limits.push(
            "Floors and end walls are not compared with compliant ones: that needs empty containers of 8 shipments.".to_owned(),
        ),
        Some((floors, walls)) => limits.push(format!(
            "Empty containers are compared with {floors} compliant floors and {walls} end walls. Their holds are counted, but no \
             threat was projected into those parts."
        )),
    }
    let unpaired = scans().filter(|one| !one.has_pass).count();
    if report.image_model.is_some() && data.honest_passes > 0 && unpaired > 0 {
        limits.push(format!(
            "{unpaired} scans have no portal pass of the same name, so the portal's holds come on top of their hold rate."
        ));
    }
    let undeclared =
        scans().filter(|one| !one.container.manifest.empty && one.container.manifest.declared_mass_g().is_none());
    match undeclared.count() {
        0 => {}
        count => limits.push(format!(
            "{count} scans have no declared mass. On a lane the mass in the image is compared with it, which can add holds."
        )),
    }
    if data.read_as_suspicious + data.read_as_unreadable > 0 {
        limits.push(format!(
            "Analysts read {} scans as suspicious and {} as unreadable. These count neither as compliant nor as finds, so their holds \
             come on top of the hold rate.", data.read_as_suspicious, data.read_as_unreadable));
    }
    if report.detection.is_some() {
        limits.push("Projected threats are synthetic shapes. Real concealment can be harder to find.".to_owned());
    }
    if report.algorithm.is_some() {
        let limit = "The algorithm's weights were calibrated on these scans, with other shapes, so the policy's hold rate \
                     and detection are partly in-sample. If it also trained on them, it must score them out of fold, as \
                     portcullis-network does, or the policy will hold more than this report says.";
        limits.push(limit.to_owned());
    }
    if report.portal.is_some() {
        limits.push(
            "Injected sources use the interpreter's own spectra, so results for spectrometers are optimistic."
                .to_owned(),
        );
    }
    if options.quick {
        limits.push("This was a quick run, with fewer training examples and tests than a full one.".to_owned());
    }
    limits
}

fn advice(report: &Report, members: &[Member<'_>]) -> Vec<String> {
    let (data, mut advice) = (&report.data, Vec::new());
    match &report.image_model {
        None => advice.push("30 or more compliant scans train an image model for this scanner and set the hold rate.".to_owned()),
        Some(model) if model.scans < TRAINING_MAX => advice.push(format!(
            "Up to {TRAINING_MAX} compliant scans train the model, and it had {}. Scans of other shipments and goods help most.",
            model.scans
        )),
        Some(_) => {}
    }
    let scans = || members.iter().filter(|one| one.has_scan);
    match scans()
        .filter(|one| one.container.manifest.size_type.is_empty())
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
    let finds = scans().filter(|one| one.container.is_find()).count();
    if finds < FINDS_WANTED {
        advice.push(format!(
            "Scans of real finds test detection on real concealment. The data has {finds}; {FINDS_WANTED} would give it within about 18 points."
        ));
    }
    if data.honest_passes < PASSES_WANTED {
        advice.push(format!(
            "{PASSES_WANTED} quiet portal passes can show a false positive rate below 1 %. The data has {}.",
            data.honest_passes
        ));
    }
    advice
}
