//! Fetches and formats examination outcomes for `policy outcomes` and `risk train --from-cluster`.

use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{Amount, GoodsItem, Manifest};
use portcullis_domain::selection::CERTAIN_PPM;
use portcullis_learning::risk::ExaminedContainer;
use portcullis_proto::v1;
use portcullis_wire::vocabulary::decode_family;

use super::method_name;
use crate::cli::common::time_bound::resolve;
use crate::cli::common::words;
use crate::cli::officers::search::{self, Period};
use crate::client::Cluster;
use crate::failure::Failure;
use crate::layout::{Column, Layout};
use crate::time;

/// Calls `on_outcome` for each outcome in `period`, newest first.
pub(crate) async fn for_each(
    cluster: &Cluster,
    period: Period,
    mut on_outcome: impl FnMut(v1::ExaminationOutcome) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let [since_ms, until_ms] = resolve(cluster, [period.since, period.until]).await?;
    let mut request = v1::ListOutcomesRequest {
        since_ms,
        until_ms,
        page_size: 500,
        page_token: String::new(),
        consistency: v1::Consistency::Quorum.into(),
    };
    loop {
        let page = cluster.call(&request).await?;
        page.outcomes.into_iter().try_for_each(&mut on_outcome)?;
        if page.next_page_token.is_empty() {
            return Ok(());
        }
        request.page_token = page.next_page_token;
    }
}

/// Converts parts per million to a fraction.
pub(crate) fn ppm_to_probability(ppm: u32) -> f64 {
    f64::from(ppm) / f64::from(CERTAIN_PPM)
}

/// Converts an outcome to a training example, with only the manifest fields that risk models use.
pub(crate) fn to_training_example(outcome: v1::ExaminationOutcome) -> ExaminedContainer {
    let inspection = outcome.inspection.unwrap_or_default();
    let manifest = inspection.manifest.unwrap_or_default();
    let goods = manifest.goods.into_iter().map(|item| GoodsItem {
        sequence: item.sequence,
        commodity_code: item.commodity_code.into(),
        gross_mass_g: item.gross_mass_g,
        net_mass_g: item.net_mass_g,
        origin: item.origin.into(),
        amount: item.amount.map(|amount| Amount {
            hundredths: amount.hundredths,
            currency: amount.currency.into(),
        }),
        ..GoodsItem::default()
    });
    ExaminedContainer {
        id: inspection.number.to_string(),
        at: Timestamp(inspection.announced_at_ms),
        date: time::format_date(inspection.announced_at_ms),
        manifest: Manifest {
            goods: goods.collect(),
            dispatch_country: manifest.dispatch_country.into(),
            ..Manifest::default()
        },
        found: outcome
            .found
            .iter()
            .flat_map(|family| decode_family("found", *family))
            .collect(),
        probability: ppm_to_probability(outcome.examination_ppm),
    }
}

pub(crate) fn table(outcomes: &[v1::ExaminationOutcome], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 9] = [
        Column::key("INSPECTION"),
        Column::key("CONTAINER"),
        Column::main("EXAMINED"),
        Column::extra("METHOD"),
        Column::key("FOUND").wrapping(),
        Column::main("OUTCOME"),
        Column::main("SELECTION"),
        Column::extra("P(SCAN)").numeric(),
        Column::main("P(EXAM)").numeric(),
    ];
    if outcomes.is_empty() {
        return "No examinations are recorded in this period.".to_owned();
    }
    let rows = outcomes.iter().filter_map(|outcome| {
        let inspection = outcome.inspection.as_ref()?;
        Some(vec![
            format!("insp-{}", inspection.number),
            inspection.equipment_id.clone(),
            layout.format_time(outcome.examined_at_ms),
            method_name(outcome.method()),
            match outcome.found.is_empty() {
                true => "nothing".to_owned(),
                false => found_families(outcome).join(", "),
            },
            search::outcome_label(outcome.outcome()),
            selection_label(outcome).to_owned(),
            ppm_to_probability(outcome.scan_ppm).to_string(),
            ppm_to_probability(outcome.examination_ppm).to_string(),
        ])
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Returns the names of the threat families that were found.
pub(crate) fn found_families(outcome: &v1::ExaminationOutcome) -> Vec<String> {
    let built_in = outcome.found().filter(|family| *family != v1::ThreatFamily::Custom);
    let built_in = built_in.map(|family| words::family(family.into()));
    built_in.chain(outcome.custom_found.iter().cloned()).collect()
}

/// Returns how the container was selected, as spelled in an outcomes file.
pub(crate) fn selection_label(outcome: &v1::ExaminationOutcome) -> &'static str {
    if outcome.random { "random" } else { "targeted" }
}
