//! `announce --dry-run`: shows how a file would be read, without a cluster.

use std::path::Path;

use portcullis_client::channel::chain;
use portcullis_detectors::container_list::{self, ColumnRead, Mapping};
use portcullis_detectors::declaration::{self, DeclarationError, DeclaredContainer};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::Finding;
use portcullis_domain::manifest::{Manifest, Party, PartyDetails, Personal};
use portcullis_edifact::{self as edifact, Action, Format, ReadOptions, SkipReason};
use portcullis_wire::announcement::{encode_declaration, encode_role};
use portcullis_wire::document::CONTAINERS_MAX;
use serde_json::{Value, json};

use super::{AnnounceArgs, Reader, containers_of};
use crate::cli::files;
use crate::cli::json::to_json;
use crate::failure::{Exit, Failure, plain};
use crate::layout::{Column, Layout};
use crate::output::Output;
use crate::time;

/// Maximum number of containers in the text output.
const SHOWN_MAX: usize = 40;
const REFUSED: &str = "refused";

#[derive(Default)]
struct Preview {
    format: &'static str,
    columns: Vec<ColumnRead>,
    containers: Vec<Entry>,
    findings: Vec<Finding>,
}

/// The parsed data for one container.
#[derive(Default)]
struct Entry {
    id: String,
    /// The line or segment number in the file; 0 for a declaration.
    position: u64,
    action: &'static str,
    /// The reason the container is refused or skipped.
    detail: String,
    manifest: Manifest,
    findings: Vec<Finding>,
}

impl Entry {
    fn of(action: &'static str, position: u64, container: DeclaredContainer) -> Self {
        let DeclaredContainer {
            equipment,
            manifest,
            mut findings,
        } = container;
        for finding in equipment.findings() {
            if !findings.contains(&finding) {
                findings.push(finding);
            }
        }
        Self {
            id: equipment.to_string(),
            position,
            action,
            detail: String::new(),
            manifest,
            findings,
        }
    }

    fn declined(action: &'static str, position: u64, id: String, detail: String) -> Self {
        Self {
            id,
            position,
            action,
            detail,
            ..Self::default()
        }
    }
}

/// Prints the preview. Returns `Exit::Precondition` if the file's content would cause a container to be refused.
pub(super) fn run(
    output: &mut Output,
    args: &AnnounceArgs,
    path: &Path,
    content: &[u8],
    reader: &Reader,
    only: Option<EquipmentId>,
) -> Result<Exit, Failure> {
    let preview = read(path, content, reader, only)?;
    if args.print_mapping {
        let lines: Vec<_> = Mapping::template(&preview.columns).lines().map(plain).collect();
        let text = lines.join("\n");
        output.file(|| json!({ "mapping": text }), &text)?;
        return Ok(Exit::Ok);
    }
    output.document(
        || preview.json(&args.terminal),
        |layout| preview.text(layout, &args.terminal),
    )?;
    Ok(match preview.containers.iter().any(|one| one.action == REFUSED) {
        true => Exit::Precondition,
        false => Exit::Ok,
    })
}

fn read(path: &Path, content: &[u8], reader: &Reader, only: Option<EquipmentId>) -> Result<Preview, Failure> {
    let mut preview = if reader.format == Format::Edifact {
        let read = edifact::read(content, &ReadOptions::default(), || [0; 16]);
        interchange(read.map_err(|error| files::failure(path, chain(&error)))?)
    } else if reader.format == Format::Structured {
        let read = edifact::read_structured(
            content,
            reader.layout.as_ref(),
            only.as_ref(),
            &ReadOptions::default(),
            || [0; 16],
        );
        Preview {
            format: "structured",
            ..interchange(read.map_err(|error| files::failure(path, chain(&error)))?)
        }
    } else if reader.format == Format::List {
        let list = container_list::read_mapped(content, &reader.columns, || [0; 16]);
        let list = list.map_err(|error| files::failure(path, chain(&error)))?;
        let entry = |row: container_list::Listed| match row.container {
            Ok(container) => Entry::of("announce", row.line, container),
            Err(written) => Entry::declined(REFUSED, row.line, written, "not a valid container number".to_owned()),
        };
        Preview {
            format: if list.workbook { "xlsx" } else { "csv" },
            columns: list.columns,
            containers: list.rows.into_iter().map(entry).collect(),
            findings: list.findings,
        }
    } else {
        let (action, containers) = match declaration::read(content) {
            Err(DeclarationError::Correction) => (
                "amend",
                containers_of(path, content, only.clone(), declaration::read_amendment)?,
            ),
            _ => (
                "announce",
                containers_of(path, content, only.clone(), declaration::read)?,
            ),
        };
        let containers = containers.into_iter().map(|one| Entry::of(action, 0, one)).collect();
        Preview {
            format: "wco",
            containers,
            ..Preview::default()
        }
    };
    if preview.containers.len() > CONTAINERS_MAX {
        return Err(files::failure(
            path,
            format!("the document has more than {CONTAINERS_MAX} containers; split it"),
        ));
    } else if let Some(only) = only {
        preview.containers.retain(|one| one.id == only.as_str());
        if preview.containers.is_empty() {
            return Err(
                Failure::new(Exit::NotFound, format!("the document does not name {only}")).field("--equipment"),
            );
        }
    }
    Ok(preview)
}

fn interchange(read: edifact::Interchange) -> Preview {
    let mut preview = Preview {
        format: "edifact",
        findings: read.findings,
        ..Preview::default()
    };
    for message in read.messages {
        preview.findings.extend(message.findings);
        for item in message.items {
            let of_move = |moved: edifact::GateMove| {
                let mut manifest = moved.plan.map(|plan| *plan).unwrap_or_default();
                manifest.empty |= moved.empty;
                manifest.parties.extend(moved.collector.parties);
                manifest
            };
            let (action, manifest) = match item.action {
                Action::Declare(manifest) => ("announce", manifest),
                Action::Plan(manifest) => ("plan", manifest),
                Action::StatusChanged(manifest) => ("status_change", manifest),
                Action::Discharged(manifest) => ("discharge", manifest),
                Action::GateIn(moved) => ("gate_in", of_move(moved)),
                Action::GateOut(moved) => ("gate_out", of_move(moved)),
                Action::Loaded(moved) => ("load", of_move(moved)),
                Action::Cancel => ("cancel", Manifest::default()),
            };
            let container = DeclaredContainer {
                equipment: item.equipment,
                manifest,
                findings: item.findings,
            };
            preview
                .containers
                .push(Entry::of(action, item.segment as u64, container));
        }
        if let Some(why) = message.refusal.filter(|_| message.skipped.is_empty()) {
            preview
                .containers
                .push(Entry::declined(REFUSED, message.segment as u64, String::new(), why));
        }
        for one in message.skipped {
            let action = if matches!(one.reason, SkipReason::Invalid(_) | SkipReason::Test) {
                REFUSED
            } else {
                "skipped"
            };
            preview.containers.push(Entry::declined(
                action,
                one.segment as u64,
                one.written,
                one.reason.to_string(),
            ));
        }
    }
    preview
}

fn findings_json(findings: &[Finding]) -> Value {
    let json = |one: &Finding| json!({ "code": one.code.as_str(), "field": one.field, "detail": one.detail });
    findings.iter().map(json).collect()
}

impl Preview {
    fn json(&self, terminal: &str) -> Value {
        let column = |one: &ColumnRead| json!({ "sheet": one.sheet, "line": one.line, "column": one.letter, "header": one.header, "meaning": one.meaning });
        let container = |one: &Entry| {
            json!({
                "equipment_id": one.id,
                "position": one.position,
                "action": one.action,
                "detail": one.detail,
                "manifest": to_json("Manifest", &encode_declaration(&one.manifest)),
                "findings": findings_json(&one.findings),
            })
        };
        json!({
            "dry_run": true,
            "format": self.format,
            "terminal": terminal,
            "columns": Value::from_iter(self.columns.iter().map(column)),
            "containers": Value::from_iter(self.containers.iter().map(container)),
            "findings": findings_json(&self.findings),
        })
    }

    fn text(&self, layout: Layout, terminal: &str) -> String {
        const COLUMNS: [Column<'_>; 3] = [
            Column::key("COLUMN"),
            Column::main("HEADER").prose(),
            Column::main("READ AS"),
        ];
        let mut parts = vec![layout.facts(&[
            ("dry run", "nothing was announced".to_owned()),
            ("format", self.format.to_owned()),
            ("terminal", terminal.to_owned()),
            ("containers", self.containers.len().to_string()),
        ])];
        if !self.columns.is_empty() {
            let row = |one: &ColumnRead| {
                let place = format!("{} {}{}", one.sheet, one.letter, one.line);
                vec![plain(place.trim()), plain(&one.header), one.meaning.clone()]
            };
            parts.push(layout.table(&COLUMNS, self.columns.iter().map(row).collect()));
        }
        let findings = self.findings.iter().map(|one| ("finding", plain(&one.to_string())));
        parts.push(layout.facts(&Vec::from_iter(findings)));
        let mut shown: Vec<&Entry> = self.containers.iter().collect();
        if shown.len() > SHOWN_MAX {
            shown.sort_by_key(|one| (one.action != REFUSED, one.findings.is_empty()));
        }
        parts.extend(shown.iter().take(SHOWN_MAX).map(|one| one.text(layout)));
        if shown.len() > SHOWN_MAX {
            parts.push(layout.paragraph(&format!("Use -o json to see all {} containers.", shown.len())));
        }
        let parts = parts.iter().map(|part| part.trim_end()).filter(|part| !part.is_empty());
        Vec::from_iter(parts).join("\n\n")
    }
}

fn joined(parts: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join(", ")
}

fn labelled(label: &str, text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!("{label} {text}")
    }
}

fn kg(label: &str, grams: Option<u64>) -> String {
    grams
        .map(|grams| format!("{label} {} kg", grams as f64 / 1e3))
        .unwrap_or_default()
}

fn party(party: &Party) -> String {
    let role = encode_role(party.role)
        .as_str_name()
        .trim_start_matches("PARTY_ROLE_")
        .to_lowercase();
    let PartyDetails { name, address, country } = match &party.identity {
        Personal::Open { value, .. } => PartyDetails::of(value),
        Personal::Sealed(_) => PartyDetails::default(),
    };
    format!("{role}: {}", joined([name, address, country].map(str::to_owned)))
}

impl Entry {
    fn text(&self, layout: Layout) -> String {
        let (manifest, routing) = (&self.manifest, &self.manifest.routing);
        let state = [(manifest.empty, "empty"), (routing.full, "full")]
            .into_iter()
            .find(|(is, _)| *is);
        let mut facts = vec![
            (
                "container",
                joined([
                    self.id.clone(),
                    manifest.size_type.to_string(),
                    state.map_or("", |one| one.1).to_owned(),
                ]),
            ),
            ("action", joined([self.action.replace('_', "-"), self.detail.clone()])),
            (
                "mass",
                joined([
                    kg("cargo", manifest.declared_mass_g()),
                    kg("tare", manifest.tare_mass_g),
                ]),
            ),
            ("seals", joined(manifest.seals.iter().map(ToString::to_string))),
            (
                "bills",
                joined(routing.bills.iter().map(|bill| bill.number.to_string())),
            ),
            (
                "route",
                joined([
                    routing.direction.map_or("", |direction| direction.as_str()).to_owned(),
                    labelled("from", &routing.loading_port),
                    labelled("to", &routing.discharge_port),
                ]),
            ),
        ];
        facts.extend(
            routing
                .consolidated_bills()
                .map(|bill| ("needs", format!("all house bills of {bill}"))),
        );
        for (label, call) in [("inbound", &routing.inbound), ("outbound", &routing.outbound)] {
            facts.extend(call.iter().map(|call| {
                let times = [("ETA", call.arrives_at), ("ETD", call.departs_at)];
                let times =
                    times.map(|(label, at)| labelled(label, &at.map(|at| time::with_day(at.0)).unwrap_or_default()));
                (label, joined([call.to_string()].into_iter().chain(times)))
            }));
        }
        facts.extend(manifest.goods.iter().map(|item| {
            let parts = [
                item.description.to_string(),
                labelled("HS", &item.commodity_code),
                item.dangerous_goods
                    .map(|number| format!("UN {number:04}"))
                    .unwrap_or_default(),
                kg("gross", item.gross_mass_g),
                kg("net", item.net_mass_g),
                labelled("origin", &item.origin),
            ];
            ("goods", joined(parts))
        }));
        facts.extend(manifest.parties.iter().map(|one| ("party", party(one))));
        facts.extend(self.findings.iter().map(|one| ("finding", one.to_string())));
        layout.facts(&Vec::from_iter(
            facts.into_iter().map(|(label, text)| (label, plain(&text))),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn preview(content: &[u8]) -> Preview {
        let reader = Reader::new(Format::of(content, &[]), None, &[]).unwrap();
        read(Path::new("file"), content, &reader, None).unwrap()
    }

    #[test]
    fn a_list_shows_its_columns_parties_and_refused_rows() {
        let preview = preview(b"Cntr No,Goods,G.W. (t),Notify\nMSKU1234565,Tea,24.5,Acme Ltd\nsee note,,,\n");
        let (text, json) = (preview.text(Layout::unbounded(), "T1"), preview.json("T1"));
        assert!(
            text.contains("Tea, gross 24500 kg") && text.contains("notify: Acme Ltd"),
            "{text}"
        );
        assert_eq!(json["columns"][2]["meaning"], "gross mass (t)");
        assert_eq!(json["containers"][1]["action"], REFUSED);
    }

    #[test]
    fn a_consolidated_bill_shows_that_it_needs_house_bills() {
        let xml = include_str!("../../../../actors/edifact/src/read/tests/asycuda.xml");
        for (code, waits) in [("710", false), ("711", true)] {
            let text = preview(xml.replace("710", code).as_bytes()).text(Layout::unbounded(), "T1");
            assert_eq!(text.contains("all house bills of SSZ260412"), waits, "{text}");
        }
    }

    #[test]
    fn an_interchange_shows_its_containers() {
        let preview = preview(include_bytes!("../../../../docs/samples/manifest.edi"));
        assert_eq!((preview.format, preview.containers[0].action), ("edifact", "announce"));
    }
}
