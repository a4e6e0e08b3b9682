//! Parses XML or JSON according to a layout. The data is converted to the consignments of a CUSCAR (the EDIFACT cargo
//! manifest), so that the CUSCAR code builds each container's manifest.

mod bills;
mod cargo;
mod consolidation;
mod fields;
mod screening;

use std::collections::{BTreeMap, BTreeSet};

use portcullis_documents::tree::{Node, Usage};
use portcullis_documents::xml::Limits;
use portcullis_domain::detail;
use portcullis_domain::document::MANIFEST_FORMAT_PREFIX;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::routing::{Direction, NAME_MAX, VesselCall};
use portcullis_domain::text::Text;
use portcullis_domain::text_file;

use self::bills::BillEntry;
use self::consolidation::Consolidation;
use self::fields::Fields;
use self::screening::ScreeningCollector;
use super::Cuscar;
use crate::error::ReadError;
use crate::interchange::{Action, DateTime, Interchange, MessageFunction, ReadOptions, SkipReason, SkippedEquipment};
use crate::layout::{Definition, Layout};
use crate::limits::{BYTES_MAX, Budget, ENTRY_OVERHEAD_BYTES};
use crate::read::header::Header;
use crate::read::ports::LocalPorts;
use crate::read::segment::{Segment, segments, truncate_chars};
use crate::syntax::{is_json, xml_root};

/// Parser limits. For scale, an ASYCUDA bill with one container has about 70 elements. The text limit equals the file
/// limit, because a single embedded attachment may fill almost the whole file.
const LIMITS: Limits = Limits {
    bytes: BYTES_MAX,
    elements: 2_000_000,
    text: BYTES_MAX,
    ..Limits::DECLARATION
};
/// The longest document number that fits in a message reference. Longer numbers are shortened and given a hash suffix.
const DOCUMENT_NUMBER_BYTES_MAX: usize = 70;

/// An error that rejects an entire XML or JSON document. The message includes a remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct StructuredError(String);

impl From<ReadError> for StructuredError {
    fn from(error: ReadError) -> Self {
        Self(match error {
            ReadError::Limit { what, limit } => format!("the document has more than {limit} {what}; split it"),
            other => other.to_string(),
        })
    }
}

/// Parses a manifest or declaration as one message, using `layout` or, if that is `None`, a built-in layout.
///
/// If a declaration lists no container, its goods are assigned to `container`, or else to its bills. `salt` must return
/// random bytes, which are used to salt party names.
///
/// # Errors
/// Fails if the file is malformed, incomplete or too large, or if no layout matches it.
pub fn read_structured(
    bytes: &[u8],
    layout: Option<&Layout>,
    container: Option<&EquipmentId>,
    options: &ReadOptions,
    salt: fn() -> [u8; 16],
) -> Result<Interchange, StructuredError> {
    let layout = choose_layout(bytes, layout)?;
    let root = parse(bytes)?;
    let reader = Reader {
        document: Fields {
            layout,
            section: &layout.document,
            node: &root,
        },
        header: Header::new(&synthetic_segment("UNH+1+CUSCAR'")?, None, LocalPorts(&options.ports)),
        cuscar: Cuscar::default(),
        budget: Budget::new(),
        screening: ScreeningCollector::new(layout, salt),
        directions: BTreeMap::new(),
    };
    reader.read(Digest::of(bytes), container)
}

fn choose_layout<'a>(bytes: &[u8], explicit_layout: Option<&'a Layout>) -> Result<&'a Definition, StructuredError> {
    let root = xml_root(bytes);
    let detected_format = match &root {
        Some(root) => format!("XML with the root {}", truncate_chars(root, 40)),
        None if is_json(bytes) => "JSON".to_owned(),
        None => "neither XML nor JSON".to_owned(),
    };
    let advice = match explicit_layout.or(root.as_deref().and_then(Layout::built_in)) {
        Some(layout) if layout.applies_to(bytes) => return Ok(layout.0.as_ref()),
        Some(_) => "the layout must name the root of XML in roots, and none for JSON",
        None => "send a layout that describes it as the mapping",
    };
    Err(StructuredError(format!("this is {detected_format}; {advice}")))
}

pub(in crate::read) fn parse(bytes: &[u8]) -> Result<Node, StructuredError> {
    if bytes.len() > BYTES_MAX {
        return Err(StructuredError(format!(
            "the file has more than {} MiB; split it, or save XML as UTF-8 without indentation",
            BYTES_MAX >> 20
        )));
    } else if !is_json(bytes) {
        return Node::from_xml(bytes, &LIMITS).map_err(|error| StructuredError(error.to_string()));
    }
    let text = text_file::decode(bytes).map_err(|error| {
        StructuredError(format!(
            "the text cannot be decoded at byte {}; send it as UTF-8",
            error.offset
        ))
    })?;
    Node::from_json(&text, LIMITS.elements)
        .map_err(|error| StructuredError(format!("the JSON cannot be read: {error}; correct or split it")))
}

/// Builds a segment from `text`, for CUSCAR code that accepts only segments as input.
fn synthetic_segment(text: &str) -> Result<Segment<'_>, ReadError> {
    segments(text).next().unwrap_or(Err(ReadError::Empty))
}

struct Reader<'a> {
    document: Fields<'a>,
    header: Header<'a>,
    cuscar: Cuscar,
    budget: Budget,
    screening: ScreeningCollector<'a>,
    /// The directions stated by each container's bills, keyed by container index.
    directions: BTreeMap<usize, Vec<Option<Direction>>>,
}

impl Reader<'_> {
    fn read(mut self, digest: Digest, container: Option<&EquipmentId>) -> Result<Interchange, StructuredError> {
        let document = self.document;
        self.set_identity(digest)?;
        let (call, arrival) = self.vessel_call();
        let header = &mut self.header;
        document.read_route(None, header.ports, &mut header.route, &mut header.itinerary)?;
        self.screening
            .collect_parties(document, &mut self.cuscar.parties, &mut header.notes);
        let mut bills = self.read_bills()?;
        self.check_totals(&bills)?;
        if document.layout.is_declaration() && self.cuscar.equipment.is_empty() {
            self.place_declaration(&mut bills, container)?;
        }
        let consolidation = self.link_bills(&mut bills)?;
        for bill in bills {
            self.add_bill(bill)?;
        }
        self.screening
            .process_unused(document.node, false, &mut self.header.notes);
        self.refuse_unread_containers()?;
        std::mem::take(&mut self.cuscar).finish(&mut self.header, digest, &mut self.budget)?;
        self.complete_items(call.as_ref(), arrival, &consolidation);

        let mut message = self.header.finish();
        // Unlike EDIFACT messages, these files do not state whether they replace or change a document. A manifest
        // counts as a `Change`, so that loading it again keeps the bills that other files have added in the meantime.
        message.function = if document.layout.is_declaration() {
            MessageFunction::Replace
        } else {
            MessageFunction::Change
        };
        message.asides.extend(self.screening.common_screening_texts);
        self.budget
            .manifest_bytes
            .add(message.asides.len() * message.items.len() * ENTRY_OVERHEAD_BYTES)?;
        Ok(Interchange {
            digest,
            envelope: None,
            messages: vec![message],
            names: Vec::from_iter(self.screening.names),
            findings: Vec::new(),
        })
    }

    /// Sets the message's format and the document number that later files use to refer to it.
    fn set_identity(&mut self, digest: Digest) -> Result<(), StructuredError> {
        let Fields { layout, node, .. } = self.document;
        let mut missing_part = None;
        let key = layout.key.iter().find_map(|paths| {
            let parts = paths.iter().map(|path| path.select(node).first().copied());
            let parts: Vec<&Node> = parts.collect::<Option<_>>()?;
            parts.iter().for_each(|part| part.mark_usage(Usage::Code));
            missing_part = layout.key[0].get(paths.len()).filter(|_| !layout.is_declaration());
            Some(Vec::from_iter(parts.iter().map(|part| part.text.to_uppercase())).join("/"))
        });
        let Some(key) = key.or_else(|| layout.is_declaration().then(|| digest.to_string())) else {
            let paths = Vec::from_iter(layout.key.iter().take(1).flatten().map(|path| path.text.as_str()));
            return Err(StructuredError(format!(
                "the manifest cannot be identified; fill in {}",
                paths.join(", ")
            )));
        };
        let mut number = match self.document.bill_number("master") {
            Some(master) => format!("{key}/{}", master.as_str()),
            None => key.clone(),
        };
        if number.len() > DOCUMENT_NUMBER_BYTES_MAX {
            number = format!(
                "{}/{}",
                truncate_chars(&number, 50),
                truncate_chars(&Digest::of(number.as_bytes()).to_string(), 16)
            );
        }
        let prefix = if layout.is_declaration() {
            "declaration/"
        } else {
            MANIFEST_FORMAT_PREFIX
        };
        let message = &mut self.header.message;
        message.format = format!("{prefix}{}", layout.name);
        message.reference.clear();
        message.document_number = number;
        // Derive the sender from the issuer, because one manifest's files may come from several agents and channels.
        message.sender = format!("{prefix}{}", self.document.code("issuer").unwrap_or_default());
        // An incomplete key would make other files of this voyage look like those of another voyage.
        message.voyage = (!layout.is_declaration() && missing_part.is_none()).then_some(key);
        if let Some(element) = missing_part.and_then(|path| path.text.rsplit('/').next()) {
            let detail = detail!("layout-key-incomplete", element);
            self.header
                .notes
                .add_finding(FindingCode::ElementMissing, "key", detail);
        }
        self.header.document_name = Some((1, String::new()));
        Ok(())
    }

    fn vessel_call(&mut self) -> (Option<VesselCall>, Option<DateTime>) {
        let (document, notes) = (self.document, &mut self.header.notes);
        let [id, name, voyage] =
            ["vessel_id", "vessel_name", "voyage"].map(|key| document.code(key).unwrap_or_default());
        for vessel in [id, name].into_iter().filter(|text| !text.is_empty()) {
            notes.references.add_vessel(vessel);
        }
        let truncate_name = |text: &str| {
            Text::from(if text.len() > NAME_MAX {
                truncate_chars(text, NAME_MAX / 4)
            } else {
                text
            })
        };
        let call = VesselCall {
            vessel_id: truncate_name(id),
            vessel_name: truncate_name(name),
            voyage: truncate_name(voyage),
            ..VesselCall::default()
        };
        // A declarant's spelling of a vessel's name is screened, but is not enough to identify the vessel's port call.
        let identifies_call =
            !voyage.is_empty() || (!document.layout.is_declaration() && call != VesselCall::default());
        (identifies_call.then_some(call), document.arrival(notes))
    }

    fn check_totals(&mut self, bills: &[BillEntry<'_>]) -> Result<(), StructuredError> {
        let (document, notes) = (self.document, &mut self.header.notes);
        let goods = Vec::from_iter(bills.iter().flat_map(|bill| &bill.cargo.goods));
        let listings: usize = bills.iter().map(|bill| bill.cargo.listings.len()).sum();
        let needs_goods = document.layout.is_declaration() && !document.layout.goods.is_empty();
        let stated = document
            .parse_count("goods_count", notes)
            .unwrap_or(0)
            .max(u32::from(needs_goods));
        if goods.len() < stated as usize {
            let reason = format!(
                "the document is incomplete: it has {} of {stated} goods items; export it again with all items",
                goods.len()
            );
            return Err(StructuredError(reason));
        }
        for (key, label, items, counts) in [
            (
                "bill_count",
                "bills",
                detail!("document-counted-bills"),
                [bills.len(); 2],
            ),
            (
                "container_count",
                "containers",
                detail!("document-counted-containers"),
                [self.cuscar.equipment.len(), listings],
            ),
        ] {
            if let Some(stated) = document
                .parse_count(key, notes)
                .filter(|stated| !counts.contains(&(*stated as usize)))
            {
                notes.add_finding(
                    FindingCode::CountDiffers,
                    label,
                    detail!("layout-count-differs", stated, items, count = counts[0]),
                );
            }
        }
        let sum = cargo::checked_sum(goods.iter().map(|goods| goods.line.item.gross_mass_g));
        if let Some((stated, sum)) = document.grams("mass", notes).zip(sum)
            && stated.abs_diff(sum) > stated / 100
        {
            let detail = detail!(
                "layout-total-mass-differs",
                stated_kg = stated / 1_000,
                goods_kg = sum / 1_000
            );
            notes.add_finding(FindingCode::CountDiffers, "mass", detail);
        }
        Ok(())
    }

    /// Returns the index of the container with this number, adding it if it is new. These files have no segments, so
    /// the index plus one is stored as the container's segment position.
    fn container_index(&mut self, raw_number: &str) -> Result<usize, ReadError> {
        self.cuscar
            .find_or_add_equipment(raw_number, self.cuscar.equipment.len() + 1, &mut self.budget)
    }

    /// Reports containers that appear only in unmapped elements as invalid, so that they are not silently dropped.
    fn refuse_unread_containers(&mut self) -> Result<(), ReadError> {
        let unread: BTreeSet<String> = std::mem::take(&mut self.screening.unread_containers);
        for raw_number in unread {
            if !self.cuscar.equipment_by_number.contains_key(&raw_number) {
                self.budget.containers.add(1)?;
                let reason = "it is named only in an element that the layout does not read; extend the layout";
                self.header.message.skipped.push(SkippedEquipment {
                    segment: 0,
                    written: raw_number,
                    reason: SkipReason::Invalid(reason.to_owned()),
                });
            }
        }
        Ok(())
    }

    /// Applies consolidation, direction and vessel call, which these documents state explicitly but a CUSCAR only
    /// implies.
    fn complete_items(&mut self, call: Option<&VesselCall>, arrival: Option<DateTime>, consolidation: &Consolidation) {
        for item in &mut self.header.message.items {
            let Action::Declare(manifest) = &mut item.action else {
                continue;
            };
            consolidation.apply(manifest);
            let routing = &mut manifest.routing;
            // A single import or export bill is enough to screen the whole container in that direction.
            let stated = self.directions.remove(&(item.segment - 1)).unwrap_or_default();
            let stated = stated.into_iter().min_by_key(|direction| match direction {
                Some(Direction::Import) => 0,
                Some(Direction::Export) => 1,
                None => 2,
                Some(Direction::Transhipment) => 3,
                Some(_) => 4,
            });
            let inferred_direction = routing.direction;
            routing.direction = stated.flatten().or(inferred_direction);
            let vessel_direction = if routing.direction == Some(Direction::Transhipment) {
                inferred_direction
            } else {
                routing.direction
            };
            if vessel_direction == Some(Direction::Export) {
                routing.outbound = call.cloned();
            } else {
                let arrives_at = arrival.map(|at| Timestamp(at.utc_ms().unwrap_or(at.local_ms)));
                routing.inbound = call.map(|call| VesselCall {
                    arrives_at,
                    ..call.clone()
                });
                item.arrival = arrival;
            }
        }
    }
}
