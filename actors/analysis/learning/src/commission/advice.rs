//! Adds caveats to the commissioning report, and advice on which additional data would help.

use portcullis_detectors::radiography::SizeType;
use portcullis_detectors::{LearnedModels, algorithm};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::Policy;

use super::metrics::inconclusive_reason;
use super::report::{IntervalForecast, Report, percent_value};
use super::survey::DatasetMember;
use super::{Options, SCANS_MIN, SHIPMENTS_MIN, TRAINING_MAX};
use crate::Estimate;

/// Number of scans with real contraband ("finds") needed for a useful bound on the miss rate.
const RECOMMENDED_FINDS: usize = 30;
/// Number of threat-free portal passes needed to show a false positive rate below 1 %.
const RECOMMENDED_PASSES: usize = 400;

pub(super) fn add_to_report(report: &mut Report, policy: &Policy, members: &[DatasetMember<'_>], options: &Options) {
    report.facts.limits = caveats(report, policy, members, options);
    report.facts.advice = advice(report, members);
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
pub(super) fn baseline_caveats(base: &Policy, models: &LearnedModels, options: &Options) -> Vec<Detail> {
    let mut caveats = Vec::new();
    if base.image_model.is_some() && models.simulated_image_model().is_none() {
        caveats.push(detail!("commission-limit-base-trained", policy = base.name));
    }
    for base_algorithm in algorithm::configured_in(base).map(|entry| entry.model) {
        if options
            .algorithm
            .as_ref()
            .is_some_and(|new| new.name == base_algorithm.name && new.version != base_algorithm.version)
        {
            caveats.push(detail!(
                "commission-limit-base-algorithm",
                policy = base.name,
                algorithm = base_algorithm
            ));
        }
    }
    caveats
}

fn caveats(report: &Report, policy: &Policy, members: &[DatasetMember<'_>], options: &Options) -> Vec<Detail> {
    let (data, mut caveats) = (&report.data, Vec::new());
    if report.image_model.is_none() {
        caveats.push(detail!(
            "commission-limit-no-model",
            scans_min = SCANS_MIN,
            shipments_min = SHIPMENTS_MIN,
            scans = data.honest_scans,
            shipments = data.shipments,
            requested = percent_value(options.hold_rate)
        ));
    }
    let inconclusive = report
        .hold_reasons
        .iter()
        .find(|cause| cause.facts == inconclusive_reason(Modality::Radiography));
    if let Some(inconclusive) = inconclusive.filter(|_| report.image_model.is_some()) {
        caveats.push(detail!(
            "commission-limit-unseen",
            count = inconclusive.count,
            holds = report.hold_rate.count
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
    let unmeasured = Vec::from_iter(unmeasured.map(|item| item.to_string()));
    if !unmeasured.is_empty() {
        caveats.push(detail!("commission-limit-sources", sources = unmeasured.join(", ")));
    }
    let scans = || members.iter().filter(|item| item.has_scan);
    let is_container_or_scan_key = |key: &String| key.starts_with("container ") || key.starts_with("scan ");
    let laden = scans().map(|item| item.container).filter(|item| !item.manifest.empty);
    let ungrouped = laden
        .filter(|item| item.shipment_keys.iter().all(is_container_or_scan_key))
        .count();
    if report.image_model.is_some() && ungrouped > 0 {
        caveats.push(detail!("commission-limit-ungrouped", count = ungrouped));
    }
    let is_reefer = |item: &&DatasetMember<'_>| SizeType(&item.container.manifest.size_type).is_reefer() == Some(true);
    match (
        report.image_model.as_ref().map(|model| model.reefer_units),
        scans().filter(is_reefer).count(),
    ) {
        (None, _) | (Some(0), 0) => {}
        (Some(0), _) => caveats.push(detail!("commission-limit-no-reefers")),
        (Some(units), _) => caveats.push(detail!("commission-limit-reefers", units)),
    }
    let has_empties = scans().any(|item| item.container.manifest.empty);
    match report
        .image_model
        .as_ref()
        .filter(|_| has_empties)
        .map(|model| (model.floors, model.end_walls))
    {
        None => {}
        Some((0, 0)) => caveats.push(detail!("commission-limit-no-empties")),
        Some((floors, walls)) => caveats.push(detail!("commission-limit-empties", floors, walls)),
    }
    let no_pass = scans().filter(|item| !item.has_pass).count();
    if report.image_model.is_some() && data.honest_passes > 0 && no_pass > 0 {
        caveats.push(detail!("commission-limit-no-pass", count = no_pass));
    }
    let scans_without_mass =
        scans().filter(|item| !item.container.manifest.empty && item.container.manifest.declared_mass_g().is_none());
    match scans_without_mass.count() {
        0 => {}
        count => caveats.push(detail!("commission-limit-no-mass", count)),
    }
    if data.read_as_suspicious + data.read_as_unreadable > 0 {
        caveats.push(detail!(
            "commission-limit-read",
            suspicious = data.read_as_suspicious,
            unreadable = data.read_as_unreadable
        ));
    }
    if report.detection.is_some() {
        caveats.push(detail!("commission-limit-synthetic"));
    }
    if report.algorithm.is_some() {
        caveats.push(detail!("commission-limit-algorithm"));
    }
    if report.portal.is_some() {
        caveats.push(detail!("commission-limit-spectra"));
    }
    if options.quick {
        caveats.push(detail!("commission-limit-quick"));
    }
    caveats
}

fn advice(report: &Report, members: &[DatasetMember<'_>]) -> Vec<Detail> {
    let (data, mut advice) = (&report.data, Vec::new());
    match &report.image_model {
        None => advice.push(detail!("commission-advice-scans")),
        Some(model) if model.scans < TRAINING_MAX => advice.push(detail!(
            "commission-advice-more-scans",
            max = TRAINING_MAX,
            scans = model.scans
        )),
        Some(_) => {}
    }
    let scans = || members.iter().filter(|member| member.has_scan);
    match scans()
        .filter(|member| member.container.manifest.size_type.is_empty())
        .count()
    {
        0 => {}
        count => advice.push(detail!("commission-advice-size", count)),
    }
    if report.image_model.is_some() && report.goods_match.is_none() {
        advice.push(detail!("commission-advice-codes"));
    }
    let finds = scans().filter(|member| member.container.has_confirmed_find()).count();
    if finds < RECOMMENDED_FINDS {
        advice.push(detail!(
            "commission-advice-finds",
            finds,
            recommended = RECOMMENDED_FINDS
        ));
    }
    if data.honest_passes < RECOMMENDED_PASSES {
        advice.push(detail!(
            "commission-advice-passes",
            recommended = RECOMMENDED_PASSES,
            passes = data.honest_passes
        ));
    }
    advice
}
