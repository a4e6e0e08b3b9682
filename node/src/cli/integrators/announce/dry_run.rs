//! `announce --dry-run`: shows how a file would be read, without a cluster.

use std::path::Path;

use portcullis_client::channel::error_chain;
use portcullis_detectors::container_list::{self, ColumnInfo, Mapping};
use portcullis_detectors::declaration::{self, DeclarationError, DeclaredContainer};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{Manifest, Party, PartyDetails, Personal};
use portcullis_edifact::{self as edifact, Action, Format, ReadOptions, SkipReason};
use portcullis_wire::announcement::{encode_declaration, encode_role};
use portcullis_wire::document::CONTAINERS_MAX;
use serde_json::{Value, json};

use super::{AnnounceArgs, InputSpec, parse_containers};
use crate::cli::files;
use crate::cli::json::to_json;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::layout::{Column, Layout};
use crate::output::Output;
use crate::time;

/// Maximum number of containers in the text output.
const MAX_CONTAINERS_SHOWN: usize = 40;
const REFUSED: &str = "refused";

#[derive(Default)]
struct Preview {
    format: &'static str,
    columns: Vec<ColumnInfo>,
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
    fn new(action: &'static str, position: u64, container: DeclaredContainer) -> Self {
        let DeclaredContainer {
            equipment,
            manifest,
            mut findings,
        } = container.with_goods_text_read();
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

    fn not_applied(action: &'static str, position: u64, id: String, detail: String) -> Self {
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
    input_spec: &InputSpec,
    requested_id: Option<EquipmentId>,
) -> Result<Exit, Failure> {
    let preview = build_preview(path, content, input_spec, requested_id)?;
    if args.print_mapping {
        let lines: Vec<_> = Mapping::template(&preview.columns).lines().map(sanitize_text).collect();
        let text = lines.join("\n");
        output.print_file(|| json!({ "mapping": text }), &text)?;
        return Ok(Exit::Ok);
    }
    output.print_document(
        || preview.json(&args.terminal),
        |layout| preview.text(layout, &args.terminal),
    )?;
    Ok(match preview.containers.iter().any(|entry| entry.action == REFUSED) {
        true => Exit::Precondition,
        false => Exit::Ok,
    })
}

fn build_preview(
    path: &Path,
    content: &[u8],
    input_spec: &InputSpec,
    requested_id: Option<EquipmentId>,
) -> Result<Preview, Failure> {
    let mut preview = if input_spec.format == Format::Edifact {
        let parsed = edifact::read(content, &ReadOptions::default(), || [0; 16]);
        preview_interchange(parsed.map_err(|error| files::failure(path, error_chain(&error)))?)
    } else if input_spec.format == Format::Structured {
        let parsed = edifact::read_structured(
            content,
            input_spec.layout.as_ref(),
            requested_id.as_ref(),
            &ReadOptions::default(),
            || [0; 16],
        );
        Preview {
            format: "structured",
            ..preview_interchange(parsed.map_err(|error| files::failure(path, error_chain(&error)))?)
        }
    } else if input_spec.format == Format::List {
        let list = container_list::read_with_mapping(content, &input_spec.columns, || [0; 16]);
        let list = list.map_err(|error| files::failure(path, error_chain(&error)))?;
        let entry = |row: container_list::ListEntry| match row.container {
            Ok(container) => Entry::new("announce", row.line, container),
            Err(raw_id) => Entry::not_applied(REFUSED, row.line, raw_id, "not a valid container number".to_owned()),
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
                parse_containers(path, content, requested_id.clone(), declaration::read_amendment)?,
            ),
            _ => (
                "announce",
                parse_containers(path, content, requested_id.clone(), declaration::read)?,
            ),
        };
        let containers = containers.into_iter().map(|item| Entry::new(action, 0, item)).collect();
        Preview {
            format: "wco",
            containers,
            ..Preview::default()
        }
    };
    for entry in &mut preview.containers {
        entry.findings.extend(entry.manifest.discard_impossible_mass());
        if let Some(bill) = entry.manifest.joined_bill() {
            entry
                .findings
                .retain(|finding| finding.code != FindingCode::EquipmentIdShape);
            entry.id = format!("bill: {bill}");
            "for every container of this bill".clone_into(&mut entry.detail);
        }
    }
    if preview.containers.len() > CONTAINERS_MAX {
        return Err(files::failure(
            path,
            format!("the document has more than {CONTAINERS_MAX} containers; split it"),
        ));
    } else if let Some(requested_id) = requested_id {
        preview.containers.retain(|item| item.id == requested_id.as_str());
        if preview.containers.is_empty() {
            return Err(
                Failure::new(Exit::NotFound, format!("the document does not name {requested_id}"))
                    .with_field("--equipment"),
            );
        }
    }
    Ok(preview)
}

fn preview_interchange(parsed: edifact::Interchange) -> Preview {
    let mut preview = Preview {
        format: "edifact",
        findings: parsed.findings,
        ..Preview::default()
    };
    for message in parsed.messages {
        preview.findings.extend(message.findings);
        for item in message.items {
            let manifest_of_move = |gate_move: edifact::GateMove| {
                let mut manifest = gate_move.plan.map(|plan| *plan).unwrap_or_default();
                manifest.empty |= gate_move.empty;
                manifest.parties.extend(gate_move.collector.parties);
                manifest
            };
            let (action, manifest) = match item.action {
                Action::Declare(manifest) => ("announce", manifest),
                Action::Plan(manifest) => ("plan", manifest),
                Action::StatusChanged(manifest) => ("status_change", manifest),
                Action::Discharged(manifest) => ("discharge", manifest),
                Action::GateIn(gate_move) => ("gate_in", manifest_of_move(gate_move)),
                Action::GateOut(gate_move) => ("gate_out", manifest_of_move(gate_move)),
                Action::Loaded(gate_move) => ("load", manifest_of_move(gate_move)),
                Action::Cancel => ("cancel", Manifest::default()),
            };
            let container = DeclaredContainer {
                equipment: item.equipment,
                manifest,
                findings: item.findings,
            };
            preview
                .containers
                .push(Entry::new(action, item.segment as u64, container));
        }
        if let Some(reason) = message.refusal.filter(|_| message.skipped.is_empty()) {
            preview.containers.push(Entry::not_applied(
                REFUSED,
                message.segment as u64,
                String::new(),
                reason,
            ));
        }
        for skipped in message.skipped {
            let action = if matches!(skipped.reason, SkipReason::Invalid(_) | SkipReason::Test) {
                REFUSED
            } else {
                "skipped"
            };
            preview.containers.push(Entry::not_applied(
                action,
                skipped.segment as u64,
                // The container number as it appears in the file.
                skipped.written,
                skipped.reason.to_string(),
            ));
        }
    }
    preview
}

fn findings_json(findings: &[Finding]) -> Value {
    let json =
        |finding: &Finding| json!({ "code": finding.code.as_str(), "field": finding.field, "detail": finding.detail });
    findings.iter().map(json).collect()
}

impl Preview {
    fn json(&self, terminal: &str) -> Value {
        let column = |item: &ColumnInfo| json!({ "sheet": item.sheet, "line": item.line, "column": item.letter, "header": item.header, "meaning": item.meaning });
        let mut document = json!({
            "dry_run": true,
            "format": self.format,
            "terminal": terminal,
            "columns": Value::from_iter(self.columns.iter().map(column)),
            "containers": null,
            "findings": findings_json(&self.findings),
        });
        // `json!` would copy every container.
        document["containers"] = self.containers.iter().map(Entry::json).collect();
        document
    }

    fn text(&self, layout: Layout, terminal: &str) -> String {
        const COLUMNS: [Column<'_>; 3] = [
            Column::key("COLUMN"),
            Column::main("HEADER").wrapping(),
            Column::main("READ AS"),
        ];
        let mut parts = vec![layout.key_values(&[
            ("dry run", "nothing was announced".to_owned()),
            ("format", self.format.to_owned()),
            ("terminal", terminal.to_owned()),
            ("containers", self.containers.len().to_string()),
        ])];
        if !self.columns.is_empty() {
            let row = |item: &ColumnInfo| {
                let cell = format!("{} {}{}", item.sheet, item.letter, item.line);
                vec![
                    sanitize_text(cell.trim()),
                    sanitize_text(&item.header),
                    item.meaning.clone(),
                ]
            };
            parts.push(layout.table(&COLUMNS, self.columns.iter().map(row).collect()));
        }
        let findings = self
            .findings
            .iter()
            .map(|item| ("finding", sanitize_text(&item.to_string())));
        parts.push(layout.key_values(&Vec::from_iter(findings)));
        let mut shown: Vec<&Entry> = self.containers.iter().collect();
        if shown.len() > MAX_CONTAINERS_SHOWN {
            shown.sort_by_key(|item| (item.action != REFUSED, item.findings.is_empty()));
        }
        parts.extend(shown.iter().take(MAX_CONTAINERS_SHOWN).map(|item| item.text(layout)));
        if shown.len() > MAX_CONTAINERS_SHOWN {
            parts.push(layout.paragraph(&format!("Use -o json to see all {} containers.", shown.len())));
        }
        let parts = parts.iter().map(|part| part.trim_end()).filter(|part| !part.is_empty());
        Vec::from_iter(parts).join("\n\n")
    }
}

fn join_non_empty(parts: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join(", ")
}

fn labelled(label: &str, text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!("{label} {text}")
    }
}

fn format_kg(label: &str, grams: Option<u64>) -> String {
    grams
        .map(|grams| format!("{label} {} kg", grams as f64 / 1e3))
        .unwrap_or_default()
}

fn format_party(party: &Party) -> String {
    let role = encode_role(party.role)
        .as_str_name()
        .trim_start_matches("PARTY_ROLE_")
        .to_lowercase();
    let PartyDetails { name, address, country } = match &party.identity {
        Personal::Open { value, .. } => PartyDetails::parse(value),
        Personal::Sealed(_) => PartyDetails::default(),
    };
    format!(
        "{role}: {}",
        join_non_empty([name, address, country].map(str::to_owned))
    )
}

impl Entry {
    fn json(&self) -> Value {
        let mut entry = json!({
            "equipment_id": self.id,
            "position": self.position,
            "action": self.action,
            "detail": self.detail,
            "manifest": null,
            "findings": findings_json(&self.findings),
        });
        entry["manifest"] = to_json("Manifest", &encode_declaration(&self.manifest));
        entry
    }

    fn text(&self, layout: Layout) -> String {
        let (manifest, routing) = (&self.manifest, &self.manifest.routing);
        let state = [(manifest.empty, "empty"), (routing.full, "full")]
            .into_iter()
            .find(|(applies, _)| *applies);
        let mut fields = vec![
            (
                "container",
                join_non_empty([
                    self.id.clone(),
                    portcullis_console::size_label(&manifest.size_type).to_owned(),
                    state.map_or("", |value| value.1).to_owned(),
                ]),
            ),
            (
                "action",
                join_non_empty([self.action.replace('_', "-"), self.detail.clone()]),
            ),
            (
                "mass",
                join_non_empty([
                    format_kg("cargo", manifest.declared_mass_g()),
                    format_kg("shared with other containers", manifest.mass_bound_g()),
                    format_kg("tare", manifest.tare_mass_g),
                ]),
            ),
            ("seals", join_non_empty(manifest.seals.iter().map(ToString::to_string))),
            (
                "bills",
                join_non_empty(routing.bills.iter().map(|bill| bill.number.to_string())),
            ),
            (
                "route",
                join_non_empty([
                    routing.direction.map_or("", |direction| direction.as_str()).to_owned(),
                    labelled("from", &routing.loading_port),
                    labelled("to", &routing.discharge_port),
                ]),
            ),
        ];
        fields.extend(
            routing
                .consolidated_bills()
                .map(|bill| ("needs", format!("all house bills of {bill}"))),
        );
        for (label, call) in [("inbound", &routing.inbound), ("outbound", &routing.outbound)] {
            fields.extend(call.iter().map(|call| {
                let times = [("ETA", call.arrives_at), ("ETD", call.departs_at)];
                let times = times
                    .map(|(label, at)| labelled(label, &at.map(|at| time::format_date_time(at.0)).unwrap_or_default()));
                (label, join_non_empty([call.to_string()].into_iter().chain(times)))
            }));
        }
        fields.extend(manifest.goods.iter().map(|item| {
            let parts = [
                item.description.to_string(),
                labelled("HS", &item.commodity_code),
                item.dangerous_goods
                    .map(|number| format!("UN {number:04}"))
                    .unwrap_or_default(),
                format_kg("gross", item.gross_mass_g),
                format_kg("net", item.net_mass_g),
                labelled("origin", &item.origin),
            ];
            ("goods", join_non_empty(parts))
        }));
        fields.extend(manifest.parties.iter().map(|value| ("party", format_party(value))));
        fields.extend(self.findings.iter().map(|value| ("finding", value.to_string())));
        layout.key_values(&Vec::from_iter(
            fields.into_iter().map(|(label, text)| (label, sanitize_text(&text))),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn preview(content: &[u8]) -> Preview {
        let input_spec = InputSpec {
            format: Format::detect(content, &[]),
            columns: Mapping::default(),
            layout: None,
        };
        build_preview(Path::new("file"), content, &input_spec, None).unwrap()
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
        let xml = include_str!("../../../../../actors/formats/edifact/src/read/tests/asycuda.xml");
        for (code, needs_house_bills) in [("710", false), ("711", true)] {
            let text = preview(xml.replace("710", code).as_bytes()).text(Layout::unbounded(), "T1");
            assert_eq!(
                text.contains("all house bills of SSZ260412"),
                needs_house_bills,
                "{text}"
            );
        }
    }

    #[test]
    fn an_interchange_shows_its_containers() {
        let preview = preview(include_bytes!("../../../../../docs/samples/manifest.edi"));
        assert_eq!((preview.format, preview.containers[0].action), ("edifact", "announce"));
    }
}
