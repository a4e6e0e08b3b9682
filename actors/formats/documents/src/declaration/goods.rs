//! Parses goods items: their description, codes, quantities and containers.

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Amount, DESCRIPTION_MAX, GOODS_ITEMS_MAX, GoodsItem};

use super::equipment::{ContainerReference, Containers};
use super::reader::Reader;
use super::values::normalised;
use super::{DeclarationError, Goods, excerpt};
use crate::dangerous_goods::{is_explosive, is_radioactive};
use crate::goods_codes::{self, CODES_MAX};
use crate::unread;
use crate::xml::Element;

impl Reader {
    pub(super) fn read_goods(
        &mut self,
        shipment: &Element<'_>,
        containers: &mut Containers,
        goods: &mut Vec<Goods>,
    ) -> Result<(), DeclarationError> {
        for element in shipment.children("GovernmentAgencyGoodsItem") {
            if goods.len() >= GOODS_ITEMS_MAX {
                return Err(DeclarationError::Limit {
                    what: "goods items",
                    limit: GOODS_ITEMS_MAX,
                });
            }
            let position = u32::try_from(goods.len() + 1).unwrap_or(u32::MAX);
            goods.push(self.read_item(element, position, containers)?);
        }
        Ok(())
    }

    fn read_item(
        &mut self,
        element: &Element<'_>,
        position: u32,
        containers: &mut Containers,
    ) -> Result<Goods, DeclarationError> {
        let sequence = element.text_at(&["SequenceNumeric"]).and_then(|text| text.parse().ok());
        let sequence = sequence.unwrap_or_else(|| {
            let detail = detail!("declaration-item-number-missing", position);
            self.add_finding(
                FindingCode::ElementMissing,
                "GovernmentAgencyGoodsItem/SequenceNumeric",
                detail,
            );
            position
        });
        let field_path = |name: &str| format!("goods item {sequence} {name}");
        let commodity = element.child("Commodity");
        let (mut equipment, mut has_unreadable_container) = (Vec::new(), false);
        for equipment_element in commodity
            .into_iter()
            .flat_map(|parent| parent.children("TransportEquipment"))
        {
            self.add_finding(
                FindingCode::ElementMisplaced,
                &field_path("TransportEquipment"),
                detail!("declaration-equipment-misplaced"),
            );
            match self.resolve_containers(equipment_element, containers)? {
                ContainerReference::Known(ids) => {
                    for id in ids {
                        if !equipment.contains(&id) {
                            equipment.push(id);
                        }
                    }
                }
                ContainerReference::Unreadable => has_unreadable_container = true,
                ContainerReference::Missing => {}
            }
        }
        // Some profiles make `GoodsMeasure` a sibling of `Commodity` rather than a child.
        let measure = commodity
            .into_iter()
            .chain([element])
            .find_map(|parent| parent.child("GoodsMeasure"));
        let (gross, net) = self.masses(measure, &field_path);
        // Type 1 is the non-preferential origin and takes precedence over type 2, the preferential origin.
        let (non_preferential, others): (Vec<_>, Vec<_>) = element
            .children("Origin")
            .partition(|origin| origin.text_at(&["TypeCode"]) == Some("1"));
        let origins = non_preferential
            .into_iter()
            .chain(others)
            .filter_map(|origin| origin.child("CountryCode"));
        let origin = self.consume_first_text(origins).unwrap_or_default();
        let mut item = GoodsItem {
            sequence,
            commodity_code: self.commodity_code(commodity, &field_path).into(),
            description: self.description(commodity, &field_path).into(),
            gross_mass_g: gross,
            net_mass_g: net,
            packages: self.packages(element, &field_path),
            origin: self.parse_country(origin, &field_path("Origin/CountryCode")).into(),
            amount: self.price(element, &field_path),
            dangerous_goods: None,
        };
        let (codes, numbers) = (self.all_commodity_codes(element), self.un_numbers(element, &field_path));
        if item.commodity_code.is_empty() {
            item.commodity_code = codes.first().map_or("", String::as_str).into();
        }
        // The main item gets the first UN number of an explosive or radioactive substance (hazard class 1 or 7). If
        // there is none, it gets the first UN number.
        item.dangerous_goods = numbers
            .iter()
            .copied()
            .min_by_key(|number| !(is_explosive(*number) || is_radioactive(*number)));
        Ok(Goods {
            further: goods_codes::extra_items(&item, &codes, &numbers),
            item,
            equipment,
            elsewhere: has_unreadable_container,
        })
    }

    /// Joins all descriptions of the goods, truncated to `DESCRIPTION_MAX` characters.
    fn description(&mut self, commodity: Option<&Element<'_>>, field_path: &impl Fn(&str) -> String) -> String {
        let elements = commodity.into_iter().flat_map(|parent| &parent.children);
        let is_description = |element: &&Element<'_>| element.name.ends_with("Description") || element.name == "Name";
        let mut texts: Vec<&str> = elements
            .filter(is_description)
            .filter_map(|element| self.consume_text(element))
            .collect();
        texts.dedup();
        let mut text = normalised(&texts.join("; "));
        if let Some((end, _)) = text.char_indices().nth(DESCRIPTION_MAX) {
            self.truncation_finding
                .get_or_insert_with(|| unread::long_description_finding(&field_path("Description")));
            text.truncate(end);
        }
        text
    }

    /// Sums the package counts of all packaging types. Returns `None` if no count is stated.
    fn packages(&mut self, item: &Element<'_>, field_path: &impl Fn(&str) -> String) -> Option<u32> {
        let counts = item
            .children("Packaging")
            .filter_map(|packaging| packaging.child("QuantityQuantity"));
        let counts = counts.filter_map(|count| {
            let text = self.consume_text(count)?;
            self.parse_number(text, 0, &field_path("Packaging"), || {
                detail!("document-expected-packages")
            })
        });
        counts
            .reduce(u64::saturating_add)
            .map(|sum| u32::try_from(sum).unwrap_or(u32::MAX))
    }

    /// Returns the gross and net mass, in grams.
    fn masses(
        &mut self,
        measure: Option<&Element<'_>>,
        field_path: &impl Fn(&str) -> String,
    ) -> (Option<u64>, Option<u64>) {
        let gross = measure.and_then(|parent| parent.child("GrossMassMeasure"));
        let net = measure.and_then(|parent| {
            parent
                .child("NetNetWeightMeasure")
                .or_else(|| parent.child("NetWeightMeasure"))
        });
        if gross.is_none() && net.is_none() {
            self.add_finding(
                FindingCode::MassMissing,
                &field_path("GoodsMeasure"),
                detail!("declaration-mass-missing"),
            );
        }
        let gross = gross.and_then(|mass| self.read_mass_g(mass, field_path));
        let net = net.and_then(|mass| self.read_mass_g(mass, field_path));
        if let (Some(gross), Some(net)) = (gross, net)
            && net > gross
        {
            let detail = detail!("declaration-net-exceeds-gross", net_g = net, gross_g = gross);
            self.add_finding(FindingCode::MassInconsistent, &field_path("GoodsMeasure"), detail);
        }
        (gross, net)
    }

    /// Returns the invoiced value of the goods, falling back to the first other non-zero value.
    fn price(&mut self, item: &Element<'_>, field_path: &impl Fn(&str) -> String) -> Option<Amount> {
        const FALLBACK_PATHS: [&[&str]; 3] = [
            &["StatisticalValueAmount"],
            &["CustomsValueAmount"],
            &["Commodity", "ValueAmount"],
        ];
        let mut price = item
            .child("Commodity")
            .and_then(|commodity| self.invoice_total(commodity, field_path));
        for element in FALLBACK_PATHS.into_iter().filter_map(|path| item.child_at_path(path)) {
            if price.as_ref().is_none_or(|price| price.hundredths == 0) {
                price = self.read_amount(element, field_path).or(price);
            }
        }
        price
    }

    /// Sums the invoice lines. Returns `None` if any line is unusable, because a partial sum would look like
    /// undervaluation.
    fn invoice_total(&mut self, commodity: &Element<'_>, field_path: &impl Fn(&str) -> String) -> Option<Amount> {
        let lines = commodity
            .children("InvoiceLine")
            .filter_map(|line| line.child("ItemChargeAmount"));
        let amounts: Vec<Option<Amount>> = lines.map(|line| self.read_amount(line, field_path)).collect();
        let mut amounts = amounts.into_iter().collect::<Option<Vec<Amount>>>()?.into_iter();
        let first = amounts.next()?;
        let sum = amounts.try_fold(first, |sum, line| {
            let hundredths = sum.hundredths.saturating_add(line.hundredths);
            (sum.currency == line.currency).then_some(Amount { hundredths, ..sum })
        });
        if sum.is_none() {
            let detail = detail!("declaration-currencies-differ");
            self.add_finding(FindingCode::ValueUnreadable, &field_path("ItemChargeAmount"), detail);
        }
        sum
    }

    /// Returns every UN number in a goods item.
    fn un_numbers(&mut self, item: &Element<'_>, field_path: &impl Fn(&str) -> String) -> Vec<u16> {
        let mut numbers = Vec::new();
        for element in item.self_and_descendants().filter(|element| element.name == "UNDGID") {
            let Some(raw) = self.consume_text(element) else {
                continue;
            };
            let (parsed, is_fully_parsed) = goods_codes::un_numbers(raw);
            numbers.extend(parsed);
            if !is_fully_parsed {
                let detail = detail!("declaration-un-number-invalid", input = format!("{:?}", excerpt(raw)));
                self.add_finding(
                    FindingCode::ValueUnreadable,
                    &field_path("DangerousGoods/UNDGID"),
                    detail,
                );
            }
            self.unparsed_code_offsets
                .extend((!is_fully_parsed || numbers.len() > CODES_MAX).then_some(element.offset));
        }
        numbers
    }
}
