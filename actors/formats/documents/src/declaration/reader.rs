//! Reads a declaration's header and the fields that apply to all goods.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::FINDINGS_MAX;

use super::equipment::{ContainerReference, Containers};
use super::{Declaration, DeclarationError, Goods, Identifiers};
use crate::unread;
use crate::xml::Element;

/// Reads one declaration and collects findings.
pub(super) struct Reader {
    pub(super) findings: Vec<Finding>,
    /// The offsets of the elements that were used, or reported as unusable.
    used_offsets: BTreeSet<usize>,
    /// The offsets of commodity codes and UN numbers that were not fully parsed and need manual review.
    pub(super) unparsed_code_offsets: BTreeSet<usize>,
    /// Maps the offset of a container-specific element to the containers it applies to.
    pub(super) scopes: BTreeMap<usize, Vec<EquipmentId>>,
    /// The finding for the first truncated text, if any.
    pub(super) truncation_finding: Option<Finding>,
}

impl Reader {
    /// Creates a reader, seeded with the XML parser's findings.
    pub(super) fn new(findings: Vec<Finding>) -> Self {
        Self {
            findings,
            used_offsets: BTreeSet::new(),
            unparsed_code_offsets: BTreeSet::new(),
            scopes: BTreeMap::new(),
            truncation_finding: None,
        }
    }

    /// Returns the reader's findings, followed by the findings about unused content. If there are too many, only the
    /// reader's findings are truncated.
    pub(super) fn finish(mut self, mut unused_content_findings: Vec<Finding>) -> Vec<Finding> {
        unused_content_findings.extend(self.truncation_finding);
        unread::truncate_findings(&mut self.findings, FINDINGS_MAX - unused_content_findings.len());
        self.findings.extend(unused_content_findings);
        self.findings
    }

    pub(super) fn is_used(&self, element: &Element<'_>) -> bool {
        self.used_offsets.contains(&element.offset)
    }

    pub(super) fn mark_used(&mut self, element: &Element<'_>) {
        self.used_offsets.insert(element.offset);
    }

    /// Marks `element` as used and returns its text, or `None` if it is empty.
    pub(super) fn consume_text<'e>(&mut self, element: &'e Element<'_>) -> Option<&'e str> {
        self.mark_used(element);
        Some(element.trimmed_text()).filter(|text| !text.is_empty())
    }

    /// Returns the first non-empty text in `elements`, and marks every element with that text as used.
    pub(super) fn consume_first_text<'e>(
        &mut self,
        elements: impl Iterator<Item = &'e Element<'e>>,
    ) -> Option<&'e str> {
        let mut first = None;
        for element in elements.filter(|element| !element.trimmed_text().is_empty()) {
            if first
                .get_or_insert(element.trimmed_text())
                .eq_ignore_ascii_case(element.trimmed_text())
            {
                self.mark_used(element);
            }
        }
        first
    }

    pub(super) fn add_finding(&mut self, code: FindingCode, field: &str, detail: Detail) {
        // Bound memory on malicious input. One finding beyond the limit signals truncation.
        if self.findings.len() <= FINDINGS_MAX {
            self.findings.push(Finding::typed(code, field, detail));
        }
    }

    pub(super) fn read_declaration(&mut self, root: &Element<'_>) -> Result<Declaration, DeclarationError> {
        if root.child("FunctionCode").is_none() {
            self.add_finding(
                FindingCode::ElementMissing,
                "FunctionCode",
                detail!("declaration-function-assumed"),
            );
        }
        let shipments: Vec<&Element<'_>> = root.children("GoodsShipment").collect();
        let shipment = *shipments.first().ok_or(DeclarationError::Missing {
            path: "Declaration/GoodsShipment",
            why: "it contains the containers and goods",
        })?;
        if shipments.len() > 1 {
            self.add_finding(
                FindingCode::ElementMisplaced,
                "GoodsShipment",
                detail!("declaration-several-shipments", count = shipments.len()),
            );
        }
        let local_reference = self.read_child_text(root, "FunctionalReferenceID");
        if local_reference.is_none() {
            self.add_finding(
                FindingCode::ElementMissing,
                "FunctionalReferenceID",
                detail!("declaration-reference-missing"),
            );
        }
        let mut containers = Containers::default();
        let mut goods = Vec::new();
        for shipment in &shipments {
            let previous_count = containers.known.len();
            for element in shipment
                .children("Consignment")
                .flat_map(|parent| parent.children("TransportEquipment"))
            {
                if let ContainerReference::Known(ids) = self.resolve_containers(element, &mut containers)? {
                    self.scopes.insert(element.offset, ids);
                }
            }
            let shipment_containers: Vec<EquipmentId> = containers
                .known
                .iter()
                .skip(previous_count)
                .map(|known| known.id.clone())
                .collect();
            let first_item = goods.len();
            self.read_goods(shipment, &mut containers, &mut goods)?;
            if shipments.len() > 1 {
                // Goods that list no container belong only to the containers of their own shipment. Goods marked
                // `elsewhere` do list a container, but its number is unreadable.
                let unassigned = goods
                    .iter_mut()
                    .skip(first_item)
                    .filter(|goods| goods.equipment.is_empty() && !goods.elsewhere);
                unassigned.for_each(|goods| goods.equipment.clone_from(&shipment_containers));
            }
            for (element, goods) in shipment.children("GovernmentAgencyGoodsItem").zip(&goods[first_item..]) {
                if !goods.equipment.is_empty() {
                    self.scopes.insert(element.offset, goods.equipment.clone());
                }
            }
        }
        if goods.is_empty() {
            return Err(DeclarationError::Missing {
                path: "Declaration/GoodsShipment/GovernmentAgencyGoodsItem",
                why: "at least one goods item is required",
            });
        }
        if let [Goods { item, .. }] = goods.as_mut_slice()
            && item.amount.as_ref().is_none_or(|amount| amount.hundredths == 0)
            && let Some(total) = root.child("InvoiceAmount")
        {
            item.amount = self.read_amount(total, &str::to_owned);
        }
        let gross_mass_g = self.total_mass(root, &goods);
        self.check_counts(root, &goods);
        let consignment = shipment.child("Consignment");
        match consignment.and_then(|parent| parent.text_at(&["ContainerCode"])) {
            Some("1") => {}
            Some("0") => self.add_finding(
                FindingCode::NotContainerised,
                "ContainerCode",
                detail!("declaration-not-containerised"),
            ),
            Some(other) => {
                let detail = detail!("declaration-container-code-invalid", input = format!("{other:?}"));
                self.add_finding(FindingCode::ValueUnreadable, "ContainerCode", detail);
            }
            None => self.add_finding(
                FindingCode::ElementMissing,
                "ContainerCode",
                detail!("declaration-container-code-missing"),
            ),
        }
        if containers.known.is_empty() {
            self.add_finding(
                FindingCode::EquipmentMissing,
                "TransportEquipment",
                detail!("declaration-without-container"),
            );
        }
        let items = shipments
            .iter()
            .flat_map(|shipment| shipment.children("GovernmentAgencyGoodsItem"));
        let countries = shipments
            .iter()
            .copied()
            .chain(items)
            .filter_map(|parent| parent.child_at_path(&["ExportCountry", "ID"]));
        let dispatch_country = self.consume_first_text(countries).unwrap_or_default();
        let dispatch_country = self.parse_country(dispatch_country, "ExportCountry/ID");
        let transport = consignment.and_then(|parent| parent.child("ArrivalTransportMeans"));
        Ok(Declaration {
            digest: Digest::of(&[]),
            model_version: None,
            local_reference,
            movement_reference: self.read_child_text(root, "ID"),
            kind: self.read_child_text(root, "TypeCode"),
            equipment_named: containers.known.len() + containers.invalid_ids.len(),
            equipment: containers.known,
            gross_mass_g,
            goods,
            parties: Vec::new(),
            dispatch_country,
            arrival_transport: transport.and_then(|means| {
                let kind = self
                    .read_child_text(means, "IdentificationTypeCode")
                    .unwrap_or_default();
                Some((self.read_child_text(means, "ID")?, kind))
            }),
            goods_location: consignment
                .and_then(|parent| parent.child("GoodsLocation"))
                .and_then(|location| self.read_child_text(location, "Name")),
            findings: Vec::new(),
            routing: self.read_routing(root),
            // The container-specific details, which the caller fills in.
            particulars: Vec::new(),
            identifiers: Identifiers::default(),
        })
    }

    /// Returns the header's gross mass in grams. Adds a finding if it differs from the sum of the items.
    fn total_mass(&mut self, root: &Element<'_>, goods: &[Goods]) -> Option<u64> {
        let total = self.read_mass_g(root.child("TotalGrossMassMeasure")?, &|name| name.to_owned())?;
        let mut item_masses = goods.iter().map(|goods| goods.item.gross_mass_g);
        let sum = item_masses.try_fold(0_u64, |sum, mass| sum.checked_add(mass?));
        if let Some(sum) = sum.filter(|sum| *sum != total) {
            let detail = detail!("declaration-total-mass-differs", total_g = total, sum_g = sum);
            self.add_finding(FindingCode::MassInconsistent, "TotalGrossMassMeasure", detail);
        }
        Some(total)
    }

    /// Compares the header's item and package counts with the goods items.
    fn check_counts(&mut self, root: &Element<'_>, goods: &[Goods]) {
        let packages: u64 = goods
            .iter()
            .filter_map(|goods| goods.item.packages)
            .map(u64::from)
            .sum();
        let items = goods.len() as u64;
        for (name, found) in [("GoodsItemQuantity", items), ("TotalPackageQuantity", packages)] {
            let Some(stated) = root.child(name).and_then(|count| self.consume_text(count)) else {
                self.add_finding(FindingCode::ElementMissing, name, detail!("declaration-count-missing"));
                continue;
            };
            if stated.parse::<u64>().ok() != Some(found) {
                let stated: String = stated.chars().take(20).collect();
                self.add_finding(
                    FindingCode::CountDiffers,
                    name,
                    detail!(
                        "declaration-count-differs",
                        input = format!("{stated:?}"),
                        count = found
                    ),
                );
            }
        }
    }
}
