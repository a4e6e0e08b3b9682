//! Renders watch lists and hits as text.

use portcullis_proto::v1;
use portcullis_watchlist::CurvePoint;

use crate::layout::{Column, Layout, short_digest};

/// Display data for a matching list entry, from either a file or the cluster.
pub(super) struct HitView<'a> {
    pub(super) list: &'a str,
    pub(super) id: &'a str,
    /// Empty if the hit's personal data cannot be read.
    pub(super) name: &'a str,
    pub(super) kind: String,
    /// The sanctions programmes under which the entry is listed, or the reason for listing it.
    pub(super) programmes: &'a [String],
    pub(super) matched: &'a str,
    pub(super) score: u32,
    pub(super) reason: &'a str,
    pub(super) addresses: &'a [String],
    pub(super) countries: &'a [String],
    pub(super) identifiers: Vec<String>,
}

impl<'a> HitView<'a> {
    pub(super) fn from_match(hit: &'a v1::WatchlistMatch) -> Self {
        Self {
            list: &hit.list,
            id: &hit.entry_id,
            name: &hit.entry_name,
            kind: hit.entry_kind.clone(),
            programmes: &hit.programmes,
            matched: &hit.matched,
            score: hit.score,
            reason: &hit.reason,
            addresses: &hit.addresses,
            countries: &hit.countries,
            identifiers: hit.identifiers.clone(),
        }
    }

    fn labelled_fields(&self) -> Vec<(&'static str, String)> {
        let Self {
            list,
            id,
            name,
            kind,
            matched,
            score,
            ..
        } = self;
        if name.is_empty() {
            return vec![("List", (*list).to_owned()), ("Score", score.to_string())];
        }
        vec![
            ("Entry", format!("{name} ({kind}, {id} in {list})")),
            ("Listed address", self.addresses.join("; ")),
            ("Listed country", self.countries.join(", ")),
            ("Listed numbers", self.identifiers.join(", ")),
            ("Matched", format!("{matched}, score {score}")),
            ("Reason", self.reason.to_owned()),
            ("Listed for", self.programmes.join(", ")),
        ]
    }
}

/// Renders the hits for one name or identifier.
pub(super) fn render_query_hits(query: &str, hits: &[HitView<'_>], omitted: u32, layout: Layout) -> String {
    let query = query.escape_debug();
    let title = match (hits.len(), omitted) {
        (0, _) => return format!("{query}: no hit"),
        (1, 0) => format!("{query}: 1 hit"),
        (count, 0) => format!("{query}: {count} hits"),
        (count, _) => format!("{query}: the best {count} hits; {omitted} more are not shown"),
    };
    let section = layout.section(&title, |layout| {
        let blocks = hits.iter().map(|hit| layout.key_values(&hit.labelled_fields()));
        blocks.collect::<Vec<_>>().join("\n\n")
    });
    section.trim().to_owned()
}

pub(super) fn render_inspection_hits(response: &v1::ListHitsResponse, layout: Layout) -> String {
    let container = format!("insp-{} ({})", response.inspection, response.equipment_id);
    let mut parts = vec![layout.paragraph(&match (response.hits.len(), response.pending) {
        (0, true) => format!("{container} is not screened yet."),
        (0, false) if !response.not_checked.is_empty() => format!("{container} has no watch-list hit so far."),
        (0, false) => format!("{container} has no watch-list hit."),
        (1, _) => format!("{container} has 1 watch-list hit."),
        (count, _) => format!("{container} has {count} watch-list hits."),
    })];
    if response.unscreened {
        let warning =
            "A list or a name could not be read in time. Check its parties with `portcullis watchlist check`.";
        parts.push(layout.paragraph(warning));
    }
    for partner in &response.not_checked {
        parts.push(layout.paragraph(&format!(
            "NOT CHECKED against the list of partner {partner}; see `portcullis sharing ls`."
        )));
    }
    if layout.is_csv() {
        return parts.join("\n") + &hit_table(response, layout);
    }
    for hit in &response.hits {
        let state = match (hit.dismissed, hit.dismissal_requested_by.as_str()) {
            (true, _) => "dismissed".to_owned(),
            (false, "") => "open".to_owned(),
            (false, officer) => format!("open; {officer} has requested its dismissal"),
        };
        let declared = match hit.field.as_str() {
            "" => hit.declared.clone(),
            field => format!("{} ({field})", hit.declared),
        };
        let mut facts = vec![
            ("Hit", format!("{}, {state}", hit.number)),
            ("Declared", declared),
            ("Declared address", hit.declared_address.clone()),
            ("Declared country", hit.declared_country.clone()),
            ("Declared numbers", hit.declared_identifiers.join(", ")),
        ];
        for listed in hit.listed.iter() {
            facts.extend(HitView::from_match(listed).labelled_fields());
            facts.push(("List version", short_digest(&listed.version)));
        }
        parts.push(layout.key_values(&facts));
    }
    parts.join("\n\n")
}

/// Renders a table with one row per hit.
pub(super) fn hit_table(response: &v1::ListHitsResponse, layout: Layout) -> String {
    let titles = [
        "INSPECTION",
        "CONTAINER",
        "HIT",
        "STATE",
        "DECLARED",
        "LISTED",
        "LIST",
        "SCORE",
    ];
    let rows = response.hits.iter().map(|hit| {
        let listed = hit.listed.clone().unwrap_or_default();
        vec![
            format!("insp-{}", response.inspection),
            response.equipment_id.clone(),
            hit.number.to_string(),
            if hit.dismissed { "dismissed" } else { "open" }.to_owned(),
            hit.declared.clone(),
            listed.entry_name,
            listed.list,
            listed.score.to_string(),
        ]
    });
    layout.table(&titles.map(Column::key), rows.collect())
}

pub(super) fn render_lists(lists: &[v1::Watchlist], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 9] = [
        Column::key("LIST"),
        Column::key("STATE"),
        Column::key("ENTRIES").numeric(),
        Column::main("THRESHOLD").numeric(),
        Column::main("IMPORTED"),
        Column::main("MAX AGE"),
        Column::main("VERSION"),
        Column::extra("PUBLISHED"),
        Column::extra("BY"),
    ];
    if lists.is_empty() && !layout.is_csv() {
        return "No watch lists. Add one with `portcullis watchlist import NAME FILE`.".to_owned();
    }
    let rows = lists.iter().map(|list| {
        let state = match list.state() {
            v1::WatchlistState::Unreadable => "UNREADABLE",
            _ if list.stale => "STALE",
            v1::WatchlistState::Ready => "ready",
            v1::WatchlistState::Loading | v1::WatchlistState::Unspecified => "loading",
        };
        vec![
            list.name.clone(),
            state.to_owned(),
            list.entries.to_string(),
            match list.threshold {
                0 => String::new(),
                threshold => threshold.to_string(),
            },
            layout.format_time(list.imported_at_ms),
            format!("{} d", list.max_age_days),
            short_digest(&list.version),
            list.published.clone(),
            list.imported_by.clone(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

pub(super) fn render_threshold_curve(points: &[CurvePoint], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("THRESHOLD").numeric(),
        Column::key("HITS PER 1,000").numeric(),
        Column::main("WRAPPED").numeric(),
        Column::main("MISSPELT").numeric(),
        Column::main("EXTRA WORD").numeric(),
        Column::main("IN A SENTENCE").numeric(),
    ];
    let percent = |share: Option<f64>| share.map_or_else(String::new, |share| format!("{:.1} %", 100.0 * share));
    let rows = points.iter().map(|point| {
        vec![
            point.threshold.to_string(),
            format!("{:.1}", point.hits_per_1000),
            percent(point.recall_wrapped),
            percent(point.recall_misspelt),
            percent(point.recall_extra_word),
            percent(point.recall_in_sentence),
        ]
    });
    let note =
        "Hits are per 1,000 of your names. Percentages are the recall of listed names that are declared in that form.";
    format!(
        "{}\n\n{}",
        layout.table(&COLUMNS, rows.collect()),
        layout.paragraph(note)
    )
}
