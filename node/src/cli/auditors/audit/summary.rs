//! Renders a pack's summary as a single HTML file without scripts, using only verified contents.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, PreEscaped, html};
use portcullis_audit::{Attachment, AttachmentContent, AttachmentKind, Case, Pack, Report};
use portcullis_config::policy_to_toml;
use portcullis_console::{CaseRecord, standalone_page};
use portcullis_domain::event::Event;
use portcullis_domain::examination::{ExaminationRecord, Find};
use portcullis_domain::explanation::format_decibans;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{Amount, PartyDetails, Personal};
use portcullis_domain::recovery::{HOLD_NOTE, HOLD_NOTE_TEXT};
use portcullis_domain::rollout::Percent;
use portcullis_domain::sealed_reason::replace_references;
use portcullis_domain::selection::{Ground, Selection};
use portcullis_proto::v1;
use portcullis_wire::audience::Audience;
use portcullis_wire::event::encode_event_for;
use portcullis_wire::inspection::{InspectionView, encode_inspection_for};
use portcullis_wire::photo::photo_format;
use portcullis_wire::reading_blob::readings_from_blob;
use prost::Message as _;

use super::text;
use crate::cli::officers::case_file;
use crate::time;

/// Limit on the total size of embedded photos. Further photos are listed by file name only.
const MAX_EMBEDDED_PHOTO_BYTES: usize = 32 << 20;

const STYLE: &str = ".report td, .report dd, .report li { overflow-wrap: anywhere; } \
    .report pre { white-space: pre-wrap; } \
    .report .photos { display: flex; flex-wrap: wrap; gap: 12px; margin-top: 8px; } \
    .report .photos figure { max-width: 340px; overflow-wrap: anywhere; } .report .photos img { max-width: 100%; } \
    .report .points { list-style: disc; padding-left: 18px; } .report .wrong { color: var(--p1); font-weight: 600; } \
    .report table.pairs th { width: 180px; text-align: left; vertical-align: top; white-space: nowrap; }";

pub(super) fn render_html(pack: &Pack, report: &Report, case: Option<&Case>) -> String {
    let title = match (case, report.inspection) {
        (Some(case), Some(number)) => format!("Evidence pack: {}, inspection {number}", case.inspection.equipment),
        (None, Some(number)) => format!("Evidence pack: inspection {number}"),
        _ => format!("Audit pack: {}", text::format_period(&report.in_scope)),
    };
    let body = html! {
        style { (PreEscaped(STYLE)) }
        header {
            h1 { (title) }
            @if !report.verified {
                p.verdict.wrong { (text::headline(report)) }
                ul.points { @for problem in &report.problems { li { (text::describe_problem(problem)) } } }
            }
        }
        @match case {
            Some(case) => (case_sections(pack, case)),
            None if report.inspection.is_none() => (section("Decisions in the period", &key_value_table(&text::event_counts(&report.in_scope)))),
            None => {},
        }
        (verification_sections(pack, report))
    };
    let escaped_reason = |id| Some(html! { (read_personal_text(pack, id)) }.into_string());
    replace_references(&standalone_page(&title, &body), escaped_reason)
}

fn section(title: &str, body: &Markup) -> Markup {
    html! { section.rule { header { h2 { (title) } } (body) } }
}

fn key_value_table(fields: &[(&str, String)]) -> Markup {
    let capitalize = |name: &str| name.get(..1).unwrap_or_default().to_uppercase() + name.get(1..).unwrap_or_default();
    html! {
        table.pairs { tbody {
            @for (name, value) in fields.iter().filter(|(_, value)| !value.is_empty()) {
                tr { th scope="row" { (capitalize(name)) } td { (value) } }
            }
        } }
    }
}

fn verification_sections(pack: &Pack, report: &Report) -> Markup {
    let bullet_section = |title: &str, lines: &[String]| {
        html! { @if !lines.is_empty() { (section(title, &html! { ul.points { @for line in lines { li { (line) } } } })) } }
    };
    let personal_data_notice = match pack.manifest().personal_data {
        true => "This pack contains personal data.",
        false => {
            "Documents, names of parties, notes, photos and erasable reasons are left out. Officers' names remain in the log entries."
        }
    };
    let body = html! {
        p { b { (text::headline(report)) } }
        (key_value_table(&[text::checkpoint_fields(report), text::file_counts(report)].concat()))
        p.gap {
            "This page is not signed. To check the pack and get a new page, obtain the port's key separately and run "
            code { "portcullis audit verify PACK --key port.vkey --summary verified.html" } ". " (personal_data_notice)
        }
    };
    html! {
        (section("Verification", &body))
        (bullet_section("Worth a look", &report.notes))
        (bullet_section("Not checked", &report.not_checked))
    }
}

fn case_sections(pack: &Pack, case: &Case) -> Markup {
    let inspection = &case.inspection;
    let case_entries = &case.course;
    let now = case_entries.last().map_or(inspection.announced_at, |(_, leaf)| leaf.at);
    let (audience, policy) = (Audience::Customs, case.policy.as_deref());
    let encoded = encode_inspection_for(audience, inspection, policy, InspectionView::Full, now);
    let encode_events = |leaves: &[_]| -> Vec<v1::Event> {
        let encode = |(entry, leaf): &(_, _)| encode_event_for(audience, *entry, leaf);
        leaves.iter().map(encode).collect()
    };
    let timeline = encode_events(case_entries);
    let record = CaseRecord {
        case: &encoded,
        timeline: &timeline,
        readings: &|evidence| load_readings(pack, evidence).unwrap_or_default(),
    };
    let last_ruling = inspection.adjudications.last().map(|item| {
        format!(
            "{} by {}, {}",
            item.ruling.as_str(),
            item.by,
            time::format_date_time(item.at.0)
        )
    });
    let finds = inspection
        .targeting
        .examinations
        .last()
        .map(|record| describe_finds(&record.examination.finds));
    let mut fields = vec![
        ("terminal", inspection.terminal.to_string()),
        (
            "announced",
            format!(
                "{} by {}",
                time::format_date_time(inspection.announced_at.0),
                inspection.source
            ),
        ),
        (
            "exercise",
            if inspection.is_exercise() {
                "yes: there was no such container"
            } else {
                ""
            }
            .to_owned(),
        ),
        (
            "scanned",
            encoded
                .scanned_at_ms
                .map_or_else(|| "not scanned".to_owned(), time::format_date_time),
        ),
        ("examination", finds.unwrap_or_default()),
        ("last ruling", last_ruling.unwrap_or_default()),
        (
            "departed",
            inspection
                .departed_at
                .map(|at| time::format_date_time(at.0))
                .unwrap_or_default(),
        ),
    ];
    let parties = inspection.documents().flat_map(|item| &item.parties);
    // Collectors are the parties that picked up the container.
    let parties = parties.chain(inspection.visit.collectors.iter().flat_map(|item| &item.parties));
    let parties = parties.filter_map(|party| match party.identity.sealed() {
        Personal::Sealed(id) => {
            let value = read_personal_text(pack, id);
            let PartyDetails { name, address, country } = PartyDetails::parse(&value);
            Some((
                format!("{:?}", party.role),
                crate::cli::common::words::party(name, address, country),
            ))
        }
        Personal::Open { .. } => None,
    });
    let parties: Vec<_> = parties.collect();
    fields.extend(parties.iter().map(|(role, name)| (role.as_str(), name.clone())));
    html! {
        (record.headline())
        (key_value_table(&fields))
        @if let Some(selection) = &inspection.targeting.selection { (section("Selection", &key_value_table(&selection_fields(case, selection)))) }
        (record.decisions())
        (examination_section(pack, case))
        (notes_section(pack, case))
        (record.evidence())
        (section("Log entries of the case", &entries_table(pack, &timeline)))
        (section("Log entries of its configuration", &entries_table(pack, &encode_events(&case.configuration))))
        (section("Files", &files_table(pack, case)))
        @if let Some(policy) = policy {
            details.rule.fold {
                summary { h2 { "Policy " (policy.name) } }
                p.s { code { "SHA-256 " (policy.digest().to_string()) } }
                pre { (policy_to_toml(policy).unwrap_or_default()) }
            }
        }
    }
}

fn read_attachment(pack: &Pack, kind: AttachmentKind, digest: Digest) -> Result<(String, Vec<u8>), String> {
    match pack.read_attachment(Attachment { kind, digest })? {
        AttachmentContent::Present { name, bytes } => Ok((name, bytes)),
        AttachmentContent::Omitted(omission) => Err(omission.describe().to_owned()),
    }
}

fn read_personal_text(pack: &Pack, id: Digest) -> String {
    match read_attachment(pack, AttachmentKind::Personal, id) {
        Ok((_, bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
        Err(reason) => format!("({reason})"),
    }
}

fn load_readings(pack: &Pack, evidence: &v1::Evidence) -> Option<Vec<v1::reading_body::Content>> {
    let (_, stored) = read_attachment(
        pack,
        AttachmentKind::Readings,
        Digest(evidence.digest[..].try_into().ok()?),
    )
    .ok()?;
    let signed = readings_from_blob(&stored.into()).ok()?;
    let bodies = signed
        .into_iter()
        .filter_map(|reading| v1::ReadingBody::decode(reading.body).ok());
    Some(bodies.filter_map(|body| body.content).collect())
}

fn selection_fields(case: &Case, selection: &Selection) -> Vec<(&'static str, String)> {
    let rule_text = |number| {
        let added = case.configuration.iter().find_map(|(_, leaf)| match &leaf.event {
            Event::RuleAdded { rule, spec } if *rule == number => Some(format!("rule {} ({})", spec.name, spec.source)),
            _ => None,
        });
        added.unwrap_or_else(|| format!("{number} (withheld)"))
    };
    let reasons = selection.grounds.iter().map(|ground| match ground {
        Ground::Everything => "the policy scans every container".to_owned(),
        Ground::Rule(number) => format!("{} matches", rule_text(*number)),
        Ground::RuleUnknown(number) => format!("{} has no result", rule_text(*number)),
        Ground::List(hit) => format!("hit on the watch list {}", hit.list),
        Ground::Unscreened => "the watch lists could not be checked".to_owned(),
        Ground::NotChecked(list) => format!("the list {list} could not be checked"),
        Ground::Hold => "an officer's hold".to_owned(),
        Ground::Random(channel) => format!("random sample for {}", channel.as_str()),
        Ground::Risk(channel) => format!(
            "risk at or above the threshold for {}",
            channel.as_str().replace('_', " ")
        ),
        Ground::Order(entry) => format!("scan ordered by the list in entry {}", entry.0),
        Ground::Tie => "drawn among equal risks within the scan budget".to_owned(),
        Ground::Budget => "among the highest risks within the scan budget".to_owned(),
        Ground::Manifest => "a finding about its documents".to_owned(),
        Ground::Referral(channel) => format!("referred by an officer for {}", channel.as_str()),
        Ground::Carried(number) | Ground::CarriedSuspicion(number) => format!("inherits the open controls of {number}"),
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
    let mut fields = vec![("channel", selection.channel().as_str().replace('_', " ") + waived)];
    fields.extend(reasons.map(|ground| ("reason", ground)));
    fields.extend(draw.into_iter().flat_map(|draw| {
        [
            (
                "risk",
                format!("{} points above the base rate", format_decibans(selection.risk.into())),
            ),
            ("probability", probability.clone()),
            (
                "random draw",
                format!("{} of 0 to 999999, with a valid proof", draw.lot),
            ),
        ]
    }));
    fields
}

fn format_amount(amount: &Amount) -> String {
    format!("{:.2} {}", amount.hundredths as f64 / 1e2, amount.currency)
}

fn describe_finds(finds: &[Find]) -> String {
    let described = finds.iter().map(|find| {
        let quantity = find.quantity.as_ref();
        let value = find.value.as_ref();
        let parts = [
            Some(format!("{} ({})", find.goods, find.family)),
            find.subcategory.map(|subcategory| subcategory.as_str().to_owned()),
            quantity.map(|amount| format!("{} {}", amount.thousandths as f64 / 1e3, amount.unit)),
            value.map(format_amount),
            (!find.hiding_place.is_empty()).then(|| format!("hidden: {}", find.hiding_place)),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    });
    match finds {
        [] => "nothing found".to_owned(),
        _ => format!("found {}", described.collect::<Vec<_>>().join("; ")),
    }
}

fn examination_section(pack: &Pack, case: &Case) -> Markup {
    let targeting = &case.inspection.targeting;
    if targeting.examinations.is_empty() && targeting.photos.is_empty() {
        return Markup::default();
    }
    let render_record = |record: &ExaminationRecord| {
        let result = &record.examination;
        key_value_table(&[
            (
                "recorded",
                format!(
                    "{} by {}, entry {}",
                    time::format_date_time(record.at.0),
                    record.by,
                    record.entry
                ),
            ),
            ("correction", record.correction.clone().unwrap_or_default()),
            (
                "examined",
                result
                    .examined_at
                    .map(|at| time::format_date_time(at.0))
                    .unwrap_or_default(),
            ),
            ("method", result.method.as_str().to_owned()),
            (
                "minutes",
                result.minutes.map(|minutes| minutes.to_string()).unwrap_or_default(),
            ),
            ("result", describe_finds(&result.finds)),
            ("duty", result.duty().map(format_amount).unwrap_or_default()),
            ("fines", result.fines().map(format_amount).unwrap_or_default()),
            ("new seal", result.new_seal.clone()),
            (
                "notes",
                result.notes.map(|id| read_personal_text(pack, id)).unwrap_or_default(),
            ),
        ])
    };
    let mut embedded_bytes = 0;
    let mut render_photo = |id: Digest| match read_attachment(pack, AttachmentKind::Personal, id) {
        Ok((name, bytes)) => {
            embedded_bytes += bytes.len();
            let format = photo_format(&bytes)
                .ok()
                .filter(|_| embedded_bytes <= MAX_EMBEDDED_PHOTO_BYTES);
            let source = format.map(|format| format!("data:{};base64,{}", format.media_type, STANDARD.encode(&bytes)));
            html! { @if let Some(source) = source { img src=(source) alt="Photo of the examination"; } figcaption.s.m { (name) } }
        }
        Err(reason) => html! { figcaption.s.m { "Photo: " (reason) } },
    };
    let body = html! {
        @for exam in &targeting.examinations { div.gap { (render_record(exam)) } }
        div.photos { @for id in &targeting.photos { figure { (render_photo(*id)) } } }
    };
    section("Examination", &body)
}

fn notes_section(pack: &Pack, case: &Case) -> Markup {
    let notes = case.course.iter().filter_map(|(entry, leaf)| {
        let (label, id) = match &leaf.event {
            Event::HoldPlaced { note, .. } => ("Hold", *note),
            Event::Selected { hold: Some(hold), .. } => ("Earlier hold", hold.note),
            Event::ImageRead { reading, .. } => ("Image reading", reading.report.note?),
            Event::NoteAdded { text, .. } => {
                let mut case_notes = case.inspection.targeting.notes.iter();
                let retracted = case_notes.any(|note| note.entry == *entry && note.retracted);
                (if retracted { "Retracted note" } else { "Note" }, (*text)?)
            }
            _ => return None,
        };
        Some(
            html! { tr { td.nw { (time::format_date_time(leaf.at.0)) } td { (leaf.actor.to_string()) } td { (label) }
            td { @if id == HOLD_NOTE { (HOLD_NOTE_TEXT) } @else { (read_personal_text(pack, id)) } } } },
        )
    });
    let notes: Vec<Markup> = notes.collect();
    html! { @if !notes.is_empty() { (section("Officers' notes", &html! { table { tbody { @for note in &notes { (note) } } } })) } }
}

/// Inserts the reasons first, because a shortened reference cannot be resolved.
fn entry_details(pack: &Pack, event: &v1::Event) -> String {
    let details = case_file::all_event_details(event);
    case_file::shorten_details(replace_references(&details, |id| Some(read_personal_text(pack, id))))
}

fn entries_table(pack: &Pack, events: &[v1::Event]) -> Markup {
    html! {
        table.s {
            thead { tr { th.r { "Entry" } th { "Time" } th { "Event" } th { "By" } th { "Details" } } }
            tbody { @for event in events {
                tr {
                    td.r.nw { (event.entry) }
                    td.nw { (time::format_date_time(event.at_ms)) }
                    td.nw { (event.kind.replace('_', " ")) }
                    td { (event.actor.as_ref().map_or("", |actor| &actor.text)) }
                    td.m { (entry_details(pack, event)) }
                }
            } }
        }
    }
}

fn files_table(pack: &Pack, case: &Case) -> Markup {
    let mut seen = std::collections::BTreeSet::new();
    let leaves = case.configuration.iter().chain(&case.course);
    let attachments = leaves.flat_map(|(entry, leaf)| {
        Attachment::referenced_by(&leaf.event)
            .into_iter()
            .map(move |attachment| {
                let evidence = leaf
                    .event
                    .evidence()
                    .iter()
                    .find(|evidence| evidence.digest == attachment.digest);
                let reading_range = evidence.and_then(|evidence| evidence.readings.as_ref());
                let label = match attachment.kind {
                    AttachmentKind::Documents => "Original document".to_owned(),
                    AttachmentKind::Readings => {
                        format!(
                            "Readings of {}",
                            reading_range.map_or("", |range| range.device.as_str())
                        )
                    }
                    AttachmentKind::Models => "Model".to_owned(),
                    AttachmentKind::Personal => "Name, note, reason, photo or hit".to_owned(),
                };
                (entry.0, attachment, label)
            })
    });
    let attachments: Vec<_> = attachments
        .filter(|(_, attachment, _)| seen.insert(*attachment))
        .collect();
    html! {
        table.s {
            thead { tr { th.r { "Entry" } th { "Content" } th { "File, named by its SHA-256" } } }
            tbody { @for (entry, attachment, label) in &attachments {
                tr {
                    td.r.nw { (entry) }
                    td { (label) }
                    td { @match read_attachment(pack, attachment.kind, attachment.digest) { Ok((name, _)) => code { (name) }, Err(reason) => (reason) } }
                }
            } }
        }
    }
}
