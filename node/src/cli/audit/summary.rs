//! Renders a pack's summary as a single HTML file without scripts, using only verified contents.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, PreEscaped, html};
use portcullis_audit::{Attachment, Case, Content, Kind, Pack, Report};
use portcullis_config::policy_to_toml;
use portcullis_console::{CaseRecord, standalone_page};
use portcullis_domain::event::Event;
use portcullis_domain::examination::{ExaminationRecord, Find};
use portcullis_domain::explanation::decibans;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{PartyDetails, Personal};
use portcullis_domain::recovery::{HOLD_NOTE, HOLD_NOTE_TEXT};
use portcullis_domain::rollout::Percent;
use portcullis_domain::selection::{Ground, Selection};
use portcullis_proto::v1;
use portcullis_wire::audience::Audience;
use portcullis_wire::event::encode_event_for;
use portcullis_wire::inspection::{InspectionView, encode_inspection_for};
use portcullis_wire::kept::encode_kept;
use portcullis_wire::photo::photo_format;
use prost::Message as _;

use super::text;
use crate::cli::case_file;
use crate::time;

/// Limit on the total size of embedded photos. Further photos are listed by file name only.
const EMBEDDED_MAX: usize = 32 << 20;

const STYLE: &str = ".report td, .report dd, .report li { overflow-wrap: anywhere; } \
    .report pre { white-space: pre-wrap; } \
    .report .photos { display: flex; flex-wrap: wrap; gap: 12px; margin-top: 8px; } \
    .report .photos figure { max-width: 340px; overflow-wrap: anywhere; } .report .photos img { max-width: 100%; } \
    .report .points { list-style: disc; padding-left: 18px; } .report .wrong { color: var(--p1); font-weight: 600; } \
    .report table.pairs th { width: 180px; text-align: left; vertical-align: top; white-space: nowrap; }";

pub(super) fn html(pack: &Pack, report: &Report, case: Option<&Case>) -> String {
    let title = match (case, report.inspection) {
        (Some(case), Some(number)) => format!("Evidence pack: {}, inspection {number}", case.inspection.equipment),
        (None, Some(number)) => format!("Evidence pack: inspection {number}"),
        _ => format!("Audit pack: {}", text::period(&report.in_scope)),
    };
    let body = html! {
        style { (PreEscaped(STYLE)) }
        header {
            h1 { (title) }
            @if !report.verified {
                p.verdict.wrong { (text::headline(report)) }
                ul.points { @for problem in &report.problems { li { (text::problem(problem)) } } }
            }
        }
        @match case {
            Some(case) => (case_sections(pack, case)),
            None if report.inspection.is_none() => (section("Decisions in the period", &pairs(&text::counts(&report.in_scope)))),
            None => {},
        }
        (verification(pack, report))
    };
    standalone_page(&title, &body)
}

fn section(title: &str, body: &Markup) -> Markup {
    html! { section.rule { header { h2 { (title) } } (body) } }
}

fn pairs(facts: &[(&str, String)]) -> Markup {
    let capital = |name: &str| name.get(..1).unwrap_or_default().to_uppercase() + name.get(1..).unwrap_or_default();
    html! {
        table.pairs { tbody {
            @for (name, value) in facts.iter().filter(|(_, value)| !value.is_empty()) {
                tr { th scope="row" { (capital(name)) } td { (value) } }
            }
        } }
    }
}

fn verification(pack: &Pack, report: &Report) -> Markup {
    let points = |title: &str, lines: &[String]| {
        html! { @if !lines.is_empty() { (section(title, &html! { ul.points { @for line in lines { li { (line) } } } })) } }
    };
    let personal = match pack.manifest().personal_data {
        true => "This pack contains personal data.",
        false => {
            "Documents, names of parties, notes and photos are left out. Officers' names and reasons remain in the log entries."
        }
    };
    let body = html! {
        p { b { (text::headline(report)) } }
        (pairs(&[text::checkpoint(report), text::files(report)].concat()))
        p.gap {
            "This page is not signed. To check the pack and get a new page, obtain the port's key separately and run "
            code { "portcullis audit verify PACK --key port.vkey --summary verified.html" } ". " (personal)
        }
    };
    html! {
        (section("Verification", &body))
        (points("Worth a look", &report.notes))
        (points("Not checked", &report.not_checked))
    }
}

fn case_sections(pack: &Pack, case: &Case) -> Markup {
    let inspection = &case.inspection;
    let now = case.course.last().map_or(inspection.announced_at, |(_, leaf)| leaf.at);
    let (audience, policy) = (Audience::Customs, case.policy.as_deref());
    let shown = encode_inspection_for(audience, inspection, policy, InspectionView::Full, now);
    let events = |leaves: &[_]| -> Vec<v1::Event> {
        let encode = |(entry, leaf): &(_, _)| encode_event_for(audience, *entry, leaf);
        leaves.iter().map(encode).collect()
    };
    let timeline = events(&case.course);
    let record = CaseRecord {
        case: &shown,
        timeline: &timeline,
        readings: &|evidence| readings(pack, evidence).unwrap_or_default(),
    };
    let last_ruling = inspection
        .adjudications
        .last()
        .map(|one| format!("{} by {}, {}", one.ruling.as_str(), one.by, time::with_day(one.at.0)));
    let finds = inspection
        .targeting
        .examinations
        .last()
        .map(|record| finds(&record.examination.finds));
    let mut facts = vec![
        ("terminal", inspection.terminal.to_string()),
        (
            "announced",
            format!("{} by {}", time::with_day(inspection.announced_at.0), inspection.source),
        ),
        (
            "exercise",
            if inspection.is_simulated() {
                "yes: there was no such container"
            } else {
                ""
            }
            .to_owned(),
        ),
        ("examination", finds.unwrap_or_default()),
        ("last ruling", last_ruling.unwrap_or_default()),
        (
            "departed",
            inspection
                .departed_at
                .map(|at| time::with_day(at.0))
                .unwrap_or_default(),
        ),
    ];
    let parties = inspection.documents().flat_map(|one| &one.parties);
    let parties = parties.chain(inspection.visit.collectors.iter().flat_map(|one| &one.parties));
    let parties = parties.filter_map(|party| match party.identity.sealed() {
        Personal::Sealed(id) => {
            let value = personal_text(pack, id);
            let PartyDetails { name, address, country } = PartyDetails::of(&value);
            Some((
                format!("{:?}", party.role),
                crate::cli::words::party(name, address, country),
            ))
        }
        Personal::Open { .. } => None,
    });
    let parties: Vec<_> = parties.collect();
    facts.extend(parties.iter().map(|(role, name)| (role.as_str(), name.clone())));
    html! {
        (record.headline())
        (pairs(&facts))
        @if let Some(selection) = &inspection.targeting.selection { (section("Selection", &pairs(&selected(case, selection)))) }
        (record.decisions())
        (examination(pack, case))
        (notes(pack, case))
        (record.evidence())
        (section("Log entries of the case", &entries(&timeline)))
        (section("Log entries of its configuration", &entries(&events(&case.configuration))))
        (section("Files", &files(pack, case)))
        @if let Some(policy) = policy {
            details.rule.fold {
                summary { h2 { "Policy " (policy.name) } }
                p.s { code { "SHA-256 " (policy.digest().to_string()) } }
                pre { (policy_to_toml(policy).unwrap_or_default()) }
            }
        }
    }
}

fn content(pack: &Pack, kind: Kind, digest: Digest) -> Result<(String, Vec<u8>), String> {
    match pack.content(Attachment { kind, digest })? {
        Content::Present { name, bytes } => Ok((name, bytes)),
        Content::Omitted(why) => Err(why.describe().to_owned()),
    }
}

fn personal_text(pack: &Pack, id: Digest) -> String {
    match content(pack, Kind::Personal, id) {
        Ok((_, bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(why) => format!("({why})"),
    }
}

fn readings(pack: &Pack, evidence: &v1::Evidence) -> Option<Vec<v1::reading_body::Content>> {
    let (_, kept) = content(pack, Kind::Readings, Digest(evidence.digest[..].try_into().ok()?)).ok()?;
    let signed = encode_kept(&kept.into()).ok()?;
    let bodies = signed
        .into_iter()
        .filter_map(|one| v1::ReadingBody::decode(one.body).ok());
    Some(bodies.filter_map(|body| body.content).collect())
}

fn selected(case: &Case, selection: &Selection) -> Vec<(&'static str, String)> {
    let rule_text = |no| {
        let added = case.configuration.iter().find_map(|(_, leaf)| match &leaf.event {
            Event::RuleAdded { rule, spec } if *rule == no => Some(format!("rule {} ({})", spec.name, spec.source)),
            _ => None,
        });
        added.unwrap_or_else(|| format!("{no} (withheld)"))
    };
    let grounds = selection.grounds.iter().map(|ground| match ground {
        Ground::Everything => "the policy scans every container".to_owned(),
        Ground::Rule(no) => format!("{} matches", rule_text(*no)),
        Ground::RuleUnknown(no) => format!("{} has no result", rule_text(*no)),
        Ground::List(hit) => format!("hit on the watch list {}", hit.list),
        Ground::Unscreened => "the watch lists could not be checked".to_owned(),
        Ground::NotChecked(list) => format!("the list {list} could not be checked"),
        Ground::Hold => "an officer's hold".to_owned(),
        Ground::Random(channel) => format!("random sample for {}", channel.as_str()),
        Ground::Risk(channel) => format!(
            "risk at or above the threshold for {}",
            channel.as_str().replace('_', " ")
        ),
        Ground::Budget => "among the highest risks within the scan budget".to_owned(),
        Ground::Manifest => "a finding about its documents".to_owned(),
        Ground::Referral(channel) => format!("referred by an officer for {}", channel.as_str()),
        Ground::Carried(no) => format!("selected under the withdrawn announcement {no}"),
    });
    let draw = selection.draw.as_ref();
    let probability = format!(
        "{} of a scan, {} of an examination",
        Percent(selection.scan_ppm),
        Percent(selection.examine_ppm)
    );
    let waived = if case.inspection.targeting.waived {
        ", after a waiver by two officers"
    } else {
        ""
    };
    let mut facts = vec![("channel", selection.channel().as_str().replace('_', " ") + waived)];
    facts.extend(grounds.map(|ground| ("reason", ground)));
    facts.extend(draw.into_iter().flat_map(|draw| {
        [
            (
                "risk",
                format!("{} points above the base rate", decibans(selection.risk.into())),
            ),
            ("probability", probability.clone()),
            (
                "random draw",
                format!("{} of 0 to 999999, with a valid proof", draw.lot),
            ),
        ]
    }));
    facts
}

fn finds(finds: &[Find]) -> String {
    let described = finds.iter().map(|find| {
        let quantity = find.quantity.as_ref();
        let value = find.value.as_ref();
        let parts = [
            Some(format!("{} ({})", find.goods, find.family)),
            quantity.map(|one| format!("{} {}", one.thousandths as f64 / 1e3, one.unit)),
            value.map(|one| format!("{:.2} {}", one.hundredths as f64 / 1e2, one.currency)),
            (!find.hiding_place.is_empty()).then(|| format!("hidden: {}", find.hiding_place)),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    });
    match finds {
        [] => "nothing found".to_owned(),
        _ => format!("found {}", described.collect::<Vec<_>>().join("; ")),
    }
}

fn examination(pack: &Pack, case: &Case) -> Markup {
    let targeting = &case.inspection.targeting;
    if targeting.examinations.is_empty() && targeting.photos.is_empty() {
        return Markup::default();
    }
    let record = |record: &ExaminationRecord| {
        let result = &record.examination;
        pairs(&[
            (
                "recorded",
                format!(
                    "{} by {}, entry {}",
                    time::with_day(record.at.0),
                    record.by,
                    record.entry
                ),
            ),
            ("correction", record.correction.clone().unwrap_or_default()),
            (
                "examined",
                result.examined_at.map(|at| time::with_day(at.0)).unwrap_or_default(),
            ),
            ("method", result.method.as_str().to_owned()),
            (
                "minutes",
                result.minutes.map(|minutes| minutes.to_string()).unwrap_or_default(),
            ),
            ("result", finds(&result.finds)),
            ("new seal", result.new_seal.clone()),
            (
                "notes",
                result.notes.map(|id| personal_text(pack, id)).unwrap_or_default(),
            ),
        ])
    };
    let mut embedded = 0;
    let mut photo = |id: Digest| match content(pack, Kind::Personal, id) {
        Ok((name, bytes)) => {
            embedded += bytes.len();
            let format = photo_format(&bytes).ok().filter(|_| embedded <= EMBEDDED_MAX);
            let source = format.map(|format| format!("data:{};base64,{}", format.media_type, STANDARD.encode(&bytes)));
            html! { @if let Some(source) = source { img src=(source) alt="Photo of the examination"; } figcaption.s.m { (name) } }
        }
        Err(why) => html! { figcaption.s.m { "Photo: " (why) } },
    };
    let body = html! {
        @for one in &targeting.examinations { div.gap { (record(one)) } }
        div.photos { @for id in &targeting.photos { figure { (photo(*id)) } } }
    };
    section("Examination", &body)
}

fn notes(pack: &Pack, case: &Case) -> Markup {
    let notes = case.course.iter().filter_map(|(entry, leaf)| {
        let (what, id) = match &leaf.event {
            Event::HoldPlaced { note, .. } => ("Hold", *note),
            Event::Selected { hold: Some(hold), .. } => ("Earlier hold", hold.note),
            Event::ImageRead { reading, .. } => ("Image reading", reading.report.note?),
            Event::NoteAdded { text, .. } => {
                let mut known = case.inspection.targeting.notes.iter();
                let retracted = known.any(|note| note.entry == *entry && note.retracted);
                (if retracted { "Retracted note" } else { "Note" }, (*text)?)
            }
            _ => return None,
        };
        Some(
            html! { tr { td.nw { (time::with_day(leaf.at.0)) } td { (leaf.actor.to_string()) } td { (what) }
            td { @if id == HOLD_NOTE { (HOLD_NOTE_TEXT) } @else { (personal_text(pack, id)) } } } },
        )
    });
    let notes: Vec<Markup> = notes.collect();
    html! { @if !notes.is_empty() { (section("Officers' notes", &html! { table { tbody { @for note in &notes { (note) } } } })) } }
}

fn entries(events: &[v1::Event]) -> Markup {
    html! {
        table.s {
            thead { tr { th.r { "Entry" } th { "Time" } th { "Event" } th { "By" } th { "Details" } } }
            tbody { @for event in events {
                tr {
                    td.r.nw { (event.entry) }
                    td.nw { (time::with_day(event.at_ms)) }
                    td.nw { (event.kind.replace('_', " ")) }
                    td { (event.actor.as_ref().map_or("", |actor| &actor.text)) }
                    td.m { (case_file::detail(event)) }
                }
            } }
        }
    }
}

fn files(pack: &Pack, case: &Case) -> Markup {
    let mut seen = std::collections::BTreeSet::new();
    let leaves = case.configuration.iter().chain(&case.course);
    let named = leaves.flat_map(|(entry, leaf)| {
        Attachment::of(&leaf.event).into_iter().map(move |one| {
            let evidence = leaf
                .event
                .evidence()
                .iter()
                .find(|evidence| evidence.digest == one.digest);
            let device = evidence.and_then(|evidence| evidence.readings.as_ref());
            let what = match one.kind {
                Kind::Documents => "Original document".to_owned(),
                Kind::Readings => format!("Readings of {}", device.map_or("", |range| range.device.as_str())),
                Kind::Models => "Model".to_owned(),
                Kind::Personal => "Name, note, photo or hit".to_owned(),
            };
            (entry.0, one, what)
        })
    });
    let named: Vec<_> = named.filter(|(_, one, _)| seen.insert(*one)).collect();
    html! {
        table.s {
            thead { tr { th.r { "Entry" } th { "Content" } th { "File, named by its SHA-256" } } }
            tbody { @for (entry, one, what) in &named {
                tr {
                    td.r.nw { (entry) }
                    td { (what) }
                    td { @match content(pack, one.kind, one.digest) { Ok((name, _)) => code { (name) }, Err(why) => (why) } }
                }
            } }
        }
    }
}
