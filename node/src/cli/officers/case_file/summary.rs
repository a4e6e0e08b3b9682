//! The one-screen case summary that `inspection show` and `screen` print without `--full`.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use portcullis_domain::explanation::format_probability;
use portcullis_proto::v1;

use super::{
    adjudications_table, explanation, findings_table, gate, officer_status, scans, signed_decibans, source_label, words,
};
use crate::failure::sanitize_text;
use crate::layout::Layout;

const MAX_GOODS_SHOWN: usize = 3;

pub(crate) fn render_case(case: &v1::Inspection, indicators: &[v1::RiskIndicator], layout: Layout) -> String {
    let state = [
        ("stage", words::inspection_status(case)),
        (
            "next",
            case.instruction
                .map(portcullis_wire::instruction::instruction_text)
                .unwrap_or_default(),
        ),
        (
            "announced",
            format!("{} at {}", layout.format_time(case.announced_at_ms), case.terminal),
        ),
        ("scanned", super::scan_time(case, layout)),
        ("officers", officer_status(case)),
    ];
    [
        format!("{} (insp-{})\n", sanitize_text(&case.equipment_id), case.number),
        render_verdict(case, &state, layout),
        layout.section("Open before release", |layout| gate::render(&case.release_gate, layout)),
        crate::cli::analysts::selection::show::render_indicators(indicators, layout),
        crate::cli::officers::air::render_section(case, layout),
        layout.section("Scans", |layout| scans::render(case, &[], layout)),
        layout.section("Image review", |layout| {
            super::image_reviews::render(&case.image_reviews, layout)
        }),
        layout.section("Decisions by officers", |layout| {
            adjudications_table(&case.adjudications, layout)
        }),
        "\n--full adds parties, evidence, all scores and the timeline.".to_owned(),
    ]
    .concat()
}

/// Renders the headline and key facts, then `extra_fields`, then the evidence for the verdict.
pub(crate) fn render_verdict(case: &v1::Inspection, extra_fields: &[(&str, String)], layout: Layout) -> String {
    let evidence_findings = case.evidence.iter().flat_map(|item| &item.findings);
    let mut codes =
        BTreeSet::from_iter(evidence_findings.filter_map(|item| Some(item.finding.as_ref()?.code.as_str())));
    codes.retain(|code| {
        ![
            "CONTAINER_LOCATED",
            "DECLARATION_WEIGHED",
            "IMAGE_WEIGHED",
            "LOAD_SIGNATURE",
        ]
        .contains(code)
    });
    let verdict_fields = [
        ("checks", super::checks::summary(&case.checks)),
        ("goods", describe_goods(case)),
        (
            "score",
            explanation::leading_family(case)
                .map(describe_score)
                .unwrap_or_default(),
        ),
        ("evidence", Vec::from_iter(codes).join(", ")),
    ];
    let evidence_gaps = case.explanation.as_ref().map_or(&[][..], |item| &item.unseen);
    [
        format!(
            "{}\n\n{}\n",
            explanation::render_headline(case, layout),
            layout.key_values(&[extra_fields, &verdict_fields].concat())
        ),
        layout.section("What could not be seen", |layout| layout.bullets(evidence_gaps)),
        layout.section("Findings", |layout| findings_table(&case.findings, layout)),
    ]
    .concat()
}

fn describe_goods(case: &v1::Inspection) -> String {
    let Some(manifest) = &case.manifest else {
        return String::new();
    };
    let mut parts = Vec::from_iter(manifest.goods.iter().take(MAX_GOODS_SHOWN).map(|item| {
        let fields = [&item.description, &item.commodity_code, &item.origin].map(String::as_str);
        Vec::from_iter(fields.into_iter().filter(|field| !field.is_empty())).join(", ")
    }));
    parts.extend(
        (manifest.goods.len() > MAX_GOODS_SHOWN).then(|| format!("{} more", manifest.goods.len() - MAX_GOODS_SHOWN)),
    );
    parts.extend(manifest.empty.then(|| "declared empty".to_owned()));
    let dangerous = BTreeSet::from_iter(manifest.goods.iter().filter_map(|item| item.dangerous_goods));
    parts.extend(dangerous.iter().map(|number| format!("dangerous goods UN {number:04}")));
    parts.join("; ")
}

/// Describes the probability and the sources that changed it, largest increase first.
fn describe_score(family: &v1::FamilyExplanation) -> String {
    let mut sources = Vec::from_iter(
        family
            .contributions
            .iter()
            .filter(|contribution| contribution.adds_milli_decibans != 0),
    );
    sources.sort_by_key(|contribution| Reverse(contribution.adds_milli_decibans));
    let sources = sources.iter().map(|contribution| {
        format!(
            "; {} {} points",
            source_label(contribution),
            signed_decibans(contribution.adds_milli_decibans)
        )
    });
    format!(
        "{}: {}{}",
        explanation::threat_name(family),
        format_probability(family.probability_ppm),
        String::from_iter(sources)
    )
}
