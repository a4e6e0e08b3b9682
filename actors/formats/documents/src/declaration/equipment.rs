//! Collects the containers mentioned anywhere in a declaration.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::equipment::{EQUIPMENT_ID_MAX, EquipmentId};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{SEALS_MAX, TEXT_MAX};

use super::reader::Reader;
use super::{DeclarationError, EQUIPMENT_MAX, Equipment, excerpt};
use crate::multi_value;
use crate::xml::Element;

/// The containers that an element refers to.
pub(super) enum ContainerReference {
    Known(Vec<EquipmentId>),
    /// The container id is invalid.
    Unreadable,
    /// The element identifies no container.
    Missing,
}

/// The containers found so far in a declaration.
#[derive(Default)]
pub(super) struct Containers {
    pub(super) known: Vec<Equipment>,
    /// Indices into `known`.
    index_by_id: BTreeMap<EquipmentId, usize>,
    by_sequence: BTreeMap<String, Vec<EquipmentId>>,
    /// The raw text of invalid container ids.
    pub(super) invalid_ids: BTreeSet<String>,
}

impl Reader {
    /// Resolves the containers that `element` refers to, adding new ones to `containers`.
    pub(super) fn resolve_containers(
        &mut self,
        element: &Element<'_>,
        containers: &mut Containers,
    ) -> Result<ContainerReference, DeclarationError> {
        let sequence = element.text_at(&["SequenceNumeric"]).unwrap_or_default();
        let Some(raw_id) = element.child("ID").and_then(|id| self.consume_text(id)) else {
            // A goods item may refer to a container of the consignment by sequence number alone.
            if let Some(ids) = containers.by_sequence.get(sequence) {
                return Ok(ContainerReference::Known(ids.clone()));
            }
            let detail = detail!(
                "declaration-equipment-id-missing",
                sequence = format!("{:?}", excerpt(sequence))
            );
            self.add_finding(FindingCode::ElementMissing, "TransportEquipment/ID", detail);
            return Ok(ContainerReference::Missing);
        };
        let single_id = EquipmentId::new(raw_id).map(|id| vec![id]);
        let ids = match single_id.or_else(|error| multi_value::split_containers(raw_id).ok_or(error)) {
            Ok(ids) => ids,
            Err(error) => {
                let detail = detail!(
                    "declaration-equipment-id-invalid",
                    cause = error,
                    max_length = EQUIPMENT_ID_MAX
                );
                self.add_finding(FindingCode::ValueUnreadable, "TransportEquipment/ID", detail);
                containers.invalid_ids.insert(excerpt(raw_id));
                return Ok(ContainerReference::Unreadable);
            }
        };
        for id in &ids {
            let index = *containers
                .index_by_id
                .entry(id.clone())
                .or_insert(containers.known.len());
            if index == containers.known.len() {
                if index >= EQUIPMENT_MAX {
                    return Err(DeclarationError::Limit {
                        what: "containers",
                        limit: EQUIPMENT_MAX,
                    });
                }
                if !sequence.is_empty() {
                    containers
                        .by_sequence
                        .entry(excerpt(sequence))
                        .or_insert_with(|| ids.clone());
                }
                containers.known.push(Equipment {
                    id: id.clone(),
                    size_type: String::new(),
                    seals: Vec::new(),
                });
            }
            self.add_details(element, &mut containers.known[index]);
        }
        Ok(ContainerReference::Known(ids))
    }

    /// Merges the details from one mention of a container.
    fn add_details(&mut self, element: &Element<'_>, equipment: &mut Equipment) {
        for seal in element.children("Seal") {
            let raw_seals = (equipment.seals.len() < SEALS_MAX)
                .then(|| self.read_child_text(seal, "ID"))
                .flatten();
            for seal in multi_value::split_numbers(&raw_seals.unwrap_or_default()) {
                // Seals that exceed these limits are still screened as references.
                if equipment.seals.len() < SEALS_MAX && seal.len() <= TEXT_MAX && !equipment.seals.contains(&seal) {
                    equipment.seals.push(seal);
                }
            }
        }
        if equipment.size_type.is_empty() {
            equipment.size_type = self.read_child_text(element, "CharacteristicCode").unwrap_or_default();
        }
    }
}
