//! The one-screen case summary that `inspection show` and `screen` print without `--full`.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use portcullis_domain::explanation::chance;
use portcullis_proto::v1;

use super::{adjudications, findings, gate, officers, scans, signed, source, why, words};
use crate::failure::plain;
use crate::layout::Layout;

const GOODS: usize = 3;

pub(in crate::cli) fn of_case(case: &v1::Inspection, layout: Layout) -> String {
    let state = [
        ("stage", words::standing(case)),
        (
            "next",
            case.instruction
                .map(portcullis_wire::instruction::instruction_text)
                .unwrap_or_default(),
        ),
        (
            "announced",
            format!("{} at {}", layout.time(case.announced_at_ms), case.terminal),
        ),
        ("officers", officers(case)),
    ];
    [
        format!("{} (insp-{})\n", plain(&case.equipment_id), case.number),
        of_verdict(case, &state, layout),
        layout.section("Open before release", |layout| gate::text(&case.release_gate, layout)),
        crate::cli::air::section(case, layout),
        layout.section("Scans", |layout| scans::text(case, &[], layout)),
        layout.section("Image review", |layout| {
            super::image_reviews::text(&case.image_reviews, layout)
        }),
        layout.section("Decisions by officers", |layout| {
            adjudications(&case.adjudications, layout)
        }),
        "\n--full adds parties, evidence, all scores and the timeline.".to_owned(),
    ]
    .concat()
}

/// Renders the headline and key facts, then the caller's `facts`, then the evidence for the verdict.
pub(in crate::cli) fn of_verdict(case: &v1::Inspection, facts: &[(&str, String)], layout: Layout) -> String {
    let noted = case.evidence.iter().flat_map(|one| &one.findings);
    let mut codes = BTreeSet::from_iter(noted.filter_map(|one| Some(one.finding.as_ref()?.code.as_str())));
    codes.retain(|code| {
        ![
            "CONTAINER_LOCATED",
            "DECLARATION_WEIGHED",
            "IMAGE_WEIGHED",
            "LOAD_SIGNATURE",
        ]
        .contains(code)
    });
    let own = [
        ("goods", goods(case)),
        ("score", why::leading_family(case).map(score).unwrap_or_default()),
        ("evidence", Vec::from_iter(codes).join(", ")),
    ];
    let unseen = case.explanation.as_ref().map_or(&[][..], |one| &one.unseen);
    [
        format!(
            "{}\n\n{}\n",
            why::lead(case, layout),
            layout.facts(&[facts, &own].concat())
        ),
        layout.section("What could not be seen", |layout| layout.bullets(unseen)),
        layout.section("Findings", |layout| findings(&case.findings, layout)),
    ]
    .concat()
}

fn goods(case: &v1::Inspection) -> String {
    let Some(manifest) = &case.manifest else {
        return String::new();
    };
    let mut parts = Vec::from_iter(manifest.goods.iter().take(GOODS).map(|item| {
        let known = [&item.description, &item.commodity_code, &item.origin].map(String::as_str);
        Vec::from_iter(known.into_iter().filter(|one| !one.is_empty())).join(", ")
    }));
    parts.extend((manifest.goods.len() > GOODS).then(|| format!("{} more", manifest.goods.len() - GOODS)));
    parts.extend(manifest.empty.then(|| "declared empty".to_owned()));
    let dangerous = BTreeSet::from_iter(manifest.goods.iter().filter_map(|item| item.dangerous_goods));
    parts.extend(dangerous.iter().map(|number| format!("dangerous goods UN {number:04}")));
    parts.join("; ")
}

/// Describes the probability and the sources that changed it, largest increase first.
fn score(family: &v1::FamilyExplanation) -> String {
    let mut sources = Vec::from_iter(family.contributions.iter().filter(|one| one.adds_milli_decibans != 0));
    sources.sort_by_key(|one| Reverse(one.adds_milli_decibans));
    let sources = sources
        .iter()
        .map(|one| format!("; {} {} points", source(one), signed(one.adds_milli_decibans)));
    format!(
        "{}: {}{}",
        why::threat_words(family),
        chance(family.probability_ppm),
        String::from_iter(sources)
    )
}
