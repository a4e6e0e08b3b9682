//! Evaluates a targeting rule's condition to true, false or unknown, within a step budget.
//!
//! A missing field never gets a default value (invariant P14). It is unknown, which propagates like an error in the
//! Common Expression Language (CEL): through every operator, except that `&&`, `||`, `exists` and `all` ignore it if
//! another operand decides the result.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;

use super::expr::{BinaryOp, Expr, Quantifier, UnaryOp};
use super::field::Field;
use crate::base::finding::FindingCode;
use crate::freight::document::DocumentKind;
use crate::freight::equipment::Iso6346;
use crate::freight::goods_text::GoodsText;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{GoodsItem, Manifest};
use crate::freight::routing::{BillNo, Routing, search_key};
use crate::screening::inspection::Inspection;

/// The step budget of one evaluation. Each node, each 32 bytes of text and each seal comparison costs one step.
/// Finding the goods' words costs one step for each byte of the description.
pub const STEPS_MAX: usize = 1_000_000;
const BYTES_PER_STEP: usize = 32;

/// The result of a condition for one inspection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Evaluation {
    /// The condition is true.
    Match,
    /// The condition is false.
    NoMatch,
    /// The condition cannot be decided. If there are several reasons, this is the first in evaluation order.
    Unknown(Unknown),
}

/// Why a condition cannot be decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unknown {
    /// The result depends on a field that is not declared.
    Missing(Field),
    /// The result depends on the goods, but there are no goods items and the container is not declared empty.
    GoodsMissing,
    /// An integer does not fit into 64 bits.
    Overflow,
    /// A divisor is zero.
    DivisionByZero,
    /// The evaluation needs more than [`STEPS_MAX`] steps.
    BudgetExceeded,
}

impl fmt::Display for Unknown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Missing(field) => write!(f, "{} is missing", field.name()),
            Self::GoodsMissing => f.write_str("no goods are declared"),
            Self::Overflow => f.write_str("integer overflow"),
            Self::DivisionByZero => f.write_str("division by zero"),
            Self::BudgetExceeded => write!(f, "the evaluation needs more than {STEPS_MAX} steps"),
        }
    }
}

/// Evaluates an expression that has passed the checks of a condition.
pub(super) fn evaluate(expr: &Expr, inspection: &Inspection, joins_lines: bool) -> Evaluation {
    let manifests = manifest_variants(inspection);
    let mut evaluator = Evaluator {
        inspection,
        manifest: &inspection.manifest,
        gross_mass_g: inspection.manifest.declared_mass_g(),
        findings: inspection.findings.iter().map(|finding| finding.code).collect(),
        routing: inspection.routing(),
        steps_left: STEPS_MAX,
        joins_lines,
    };
    let mut result = evaluator.test(expr, None);
    let route_variants = routing_variants(inspection, &evaluator.routing)
        .into_iter()
        .map(|routing| (routing, &*inspection.manifest));
    for (routing, manifest) in route_variants.chain(manifests.iter().map(|variant| (inspection.routing(), variant))) {
        if matches!(result, Ok(true) | Err(Unknown::BudgetExceeded)) {
            break;
        }
        (evaluator.routing, evaluator.manifest) = (routing, manifest);
        if let decisive @ (Ok(true) | Err(Unknown::BudgetExceeded)) = evaluator.test(expr, None) {
            result = decisive;
        }
    }
    match result {
        Ok(true) => Evaluation::Match,
        Ok(false) => Evaluation::NoMatch,
        Err(reason) => Evaluation::Unknown(reason),
    }
}

/// Returns a variant of the combined routing for each document with a different vessel or ports. A rule matches if it
/// matches any variant.
fn routing_variants(inspection: &Inspection, combined: &Routing) -> Vec<Routing> {
    let mut all = Vec::new();
    for document in inspection.detailed_documents() {
        let mut routing = document.routing();
        let outbound = routing.is_outbound();
        (routing.direction, routing.arrived) = (combined.direction, None);
        routing.fill_gaps(combined);
        routing.inbound.take_if(|_| outbound);
        if !routing.same_route(combined) && !all.contains(&routing) {
            all.push(routing);
        }
    }
    all
}

/// Returns variants of the manifest, each extended with the goods of one other document. The goods items of a plan
/// (such as a stowage plan) have only a description, so their other fields are copied from the first declared item.
fn manifest_variants(inspection: &Inspection) -> Vec<Manifest> {
    let declared = &inspection.manifest;
    let merge = |document: &PackedManifest| {
        let extra_goods = Vec::from_iter(
            document
                .goods
                .iter()
                .filter_map(|item| match DocumentKind::of(document) {
                    DocumentKind::Plan if item.description.is_empty() => None,
                    DocumentKind::Plan => Some(GoodsItem {
                        description: item.description.clone(),
                        ..declared.goods.first()?.clone()
                    }),
                    _ => Some(item.clone()),
                }),
        );
        let country = Some(&document.dispatch_country)
            .filter(|country| !country.is_empty())
            .unwrap_or(&declared.dispatch_country);
        let extra_goods = Vec::from_iter(extra_goods.into_iter().filter(|item| !declared.goods.contains(item)));
        (!extra_goods.is_empty() || *country != declared.dispatch_country).then(|| Manifest {
            goods: [declared.goods.clone(), extra_goods].concat(),
            dispatch_country: country.clone(),
            ..Manifest::clone(declared)
        })
    };
    inspection
        .detailed_documents()
        .filter(|document| *document != declared)
        .filter_map(merge)
        .collect()
}

/// Returns whether `text` contains `term`, or whole words that differ from it only in spaces and a plural ending.
/// Readers turn line breaks into spaces.
fn contains_across_lines(text: &str, term: &str) -> bool {
    let (mut joined, mut boundaries) = (String::new(), vec![0]);
    for part in text.split_inclusive(|c: char| c.is_ascii() && !c.is_ascii_alphabetic()) {
        boundaries.push(
            joined.len()
                + part
                    .trim_end_matches(|c: char| c.is_ascii() && !c.is_ascii_alphabetic())
                    .len(),
        );
        joined.push_str(part.trim_ascii_end());
        boundaries.push(joined.len());
    }
    let (letters, is_boundary) = (String::from_iter(term.split_ascii_whitespace()), |at| {
        boundaries.binary_search(&at).is_ok()
    });
    text.contains(term)
        || joined.match_indices(&letters).any(|(start, _)| {
            let end = start + letters.len();
            end > start
                && is_boundary(start)
                && (is_boundary(end) || (joined[end..].starts_with(['s', 'S']) && is_boundary(end + 1)))
        })
}

/// The type check ensures that only values of the same variant are compared.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Value<'a> {
    Bool(bool),
    Int(i64),
    String(Cow<'a, str>),
}

struct Evaluator<'a> {
    inspection: &'a Inspection,
    manifest: &'a Manifest,
    /// Computed once, because it may be a sum over all goods items.
    gross_mass_g: Option<u64>,
    findings: BTreeSet<FindingCode>,
    routing: Routing,
    steps_left: usize,
    /// Whether `contains` allows for line breaks in a description.
    joins_lines: bool,
}

impl<'a> Evaluator<'a> {
    fn spend_steps(&mut self, steps: usize) -> Result<(), Unknown> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(Unknown::BudgetExceeded)?;
        Ok(())
    }

    fn test(&mut self, expr: &'a Expr, item: Option<&'a GoodsItem>) -> Result<bool, Unknown> {
        Ok(self.value(expr, item)? == Value::Bool(true))
    }

    fn value(&mut self, expr: &'a Expr, item: Option<&'a GoodsItem>) -> Result<Value<'a>, Unknown> {
        self.spend_steps(1)?;
        let value = match expr {
            Expr::Bool(value) => Value::Bool(*value),
            Expr::Int(value) => Value::Int(*value),
            Expr::String(value) => Value::String(value.into()),
            Expr::Field(field) => self.field(*field, item)?,
            Expr::Has(field) => Value::Bool(match self.field(*field, item) {
                Ok(_) => true,
                Err(Unknown::Missing(_)) => false,
                Err(other) => return Err(other),
            }),
            // Rules that predate the more specific code must keep matching an unreadable status or mass.
            Expr::Finding(FindingCode::ValueUnreadable)
                if self.findings.contains(&FindingCode::CheckValueUnreadable) =>
            {
                Value::Bool(true)
            }
            Expr::Finding(code) => Value::Bool(self.findings.contains(code)),
            Expr::GoodsCount => int(self.manifest.goods.len())?,
            Expr::SealCount => int(self.manifest.seals.len())?,
            Expr::Unary(op, operand) => {
                let operand = self.value(operand, item)?;
                self.unary(*op, operand)?
            }
            Expr::Binary(BinaryOp::Contains, left, right) if self.joins_lines && left.is_description() => {
                let operands = (self.value(left, item)?, self.value(right, item)?);
                Value::Bool(
                    matches!(operands, (Value::String(text), Value::String(term)) if contains_across_lines(&text, &term)),
                )
            }
            Expr::Binary(op, left, right) => binary(*op, self.value(left, item)?, self.value(right, item)?)?,
            Expr::InInts(operand, list) => {
                let operand = self.value(operand, item)?;
                Value::Bool(
                    list.binary_search_by(|element| Value::Int(*element).cmp(&operand))
                        .is_ok(),
                )
            }
            Expr::InStrings(operand, list) => {
                let operand = self.value(operand, item)?;
                let found = list.binary_search_by(|element| Value::String(element.into()).cmp(&operand));
                Value::Bool(found.is_ok())
            }
            Expr::And(operands) => self.short_circuit(false, operands.iter().map(|operand| (operand, item)))?,
            Expr::Or(operands) => self.short_circuit(true, operands.iter().map(|operand| (operand, item)))?,
            Expr::Goods(quantifier, predicate) => {
                let goods = &self.manifest.goods;
                if goods.is_empty() && !self.manifest.empty {
                    return Err(Unknown::GoodsMissing);
                }
                let tests = goods.iter().map(|item| (&**predicate, Some(item)));
                let decisive = *quantifier == Quantifier::Exists;
                let value = self.short_circuit(decisive, tests)?;
                // A plan lists only dangerous goods, if any, so its goods list is incomplete.
                let is_goods_list_partial =
                    !self.manifest.empty && DocumentKind::of(self.manifest) == DocumentKind::Plan;
                if is_goods_list_partial && value != Value::Bool(decisive) {
                    return Err(Unknown::GoodsMissing);
                }
                value
            }
        };
        // The operation that consumes a string takes time in proportion to its length.
        if let Value::String(text) = &value {
            self.spend_steps(text.len() / BYTES_PER_STEP)?;
        }
        Ok(value)
    }

    /// Evaluates an OR (`decisive` is true) or an AND (`decisive` is false). Returns `decisive` as soon as a test
    /// evaluates to it. Otherwise returns the first unknown result, or `!decisive` if no result is unknown.
    fn short_circuit(
        &mut self,
        decisive: bool,
        tests: impl Iterator<Item = (&'a Expr, Option<&'a GoodsItem>)>,
    ) -> Result<Value<'a>, Unknown> {
        let mut unknown = None;
        for (expr, item) in tests {
            match self.test(expr, item) {
                Ok(result) if result == decisive => return Ok(Value::Bool(decisive)),
                Ok(_) => {}
                Err(Unknown::BudgetExceeded) => return Err(Unknown::BudgetExceeded),
                Err(reason) => unknown = unknown.or(Some(reason)),
            }
        }
        unknown.map_or(Ok(Value::Bool(!decisive)), Err)
    }

    fn unary(&mut self, op: UnaryOp, operand: Value<'a>) -> Result<Value<'a>, Unknown> {
        Ok(match (op, operand) {
            (UnaryOp::Not, Value::Bool(value)) => Value::Bool(!value),
            (UnaryOp::Negate, Value::Int(value)) => Value::Int(value.checked_neg().ok_or(Unknown::Overflow)?),
            (UnaryOp::Size, Value::String(text)) => int(text.chars().count())?,
            (UnaryOp::LowerAscii, Value::String(text)) => Value::String(text.to_ascii_lowercase().into()),
            (UnaryOp::InSeals, Value::String(text)) => {
                let seals = &self.manifest.seals;
                self.spend_steps(seals.len().saturating_mul(1 + text.len() / BYTES_PER_STEP))?;
                let reported = Vec::from_iter(
                    self.inspection
                        .detailed_documents()
                        .flat_map(|document| &document.seals),
                );
                self.spend_steps(reported.len())?;
                Value::Bool(seals.iter().chain(reported).any(|seal| seal.as_str() == text))
            }
            (UnaryOp::InBills, Value::String(text)) => {
                let key = search_key(&text);
                let found = self
                    .routing
                    .bills
                    .binary_search_by(|bill| bill.number.as_str().cmp(&key));
                let reported = Vec::from_iter(
                    self.inspection
                        .detailed_documents()
                        .flat_map(|document| &document.routing.bills),
                );
                self.spend_steps(reported.len())?;
                let is_reported = |wanted: BillNo| reported.iter().any(|bill| bill.number.is_compatible_with(&wanted));
                Value::Bool(found.is_ok() || BillNo::new(&key).is_ok_and(is_reported))
            }
            _ => unreachable!("a condition is type-checked"),
        })
    }

    fn field(&mut self, field: Field, item: Option<&'a GoodsItem>) -> Result<Value<'a>, Unknown> {
        let manifest = self.manifest;
        let number = self.inspection.equipment.as_str();
        let amount = item.and_then(|item| item.amount.as_ref());
        let kg = |grams: Option<u64>| Some(Value::Int(i64::try_from(grams? / 1000).ok()?));
        let vessel_call = self.routing.call();
        let owned_text = |text: String| (!text.is_empty()).then(|| Value::String(text.into()));
        let value = match field {
            Field::Number => text(number),
            Field::Owner => match Iso6346::parse(number) {
                Iso6346::Number { .. } => number.get(..4).and_then(text),
                Iso6346::Other => None,
            },
            Field::Terminal => text(self.inspection.terminal.as_str()),
            Field::SizeType => self.normalised_code(Some(&manifest.size_type), char::is_ascii_alphanumeric)?,
            Field::Empty => Some(Value::Bool(manifest.empty)),
            Field::DispatchCountry => {
                self.normalised_code(Some(&manifest.dispatch_country), char::is_ascii_alphabetic)?
            }
            Field::GrossKg => kg(self.gross_mass_g),
            Field::TareKg => kg(manifest.tare_mass_g),
            Field::Direction => self.routing.direction.and_then(|direction| text(direction.as_str())),
            Field::Vessel => {
                vessel_call.and_then(|call| owned_text(call.vessel_name.trim_ascii().to_ascii_uppercase()))
            }
            Field::VesselId => vessel_call.and_then(|call| owned_text(search_key(&call.vessel_id))),
            Field::Voyage => vessel_call.and_then(|call| owned_text(search_key(&call.voyage))),
            Field::LoadingPort => owned_text(search_key(&self.routing.loading_port)),
            Field::DischargePort => owned_text(search_key(&self.routing.discharge_port)),
            Field::HsCode => self.normalised_code(item.map(|item| &*item.commodity_code), char::is_ascii_digit)?,
            Field::Description => item.and_then(|item| text(&item.description)),
            Field::Words => {
                let description = item.map_or("", |item| item.description.as_str());
                self.spend_steps(description.len())?;
                owned_text(Vec::from_iter(GoodsText::read(description).words()).join(" "))
            }
            Field::Origin => self.normalised_code(item.map(|item| &*item.origin), char::is_ascii_alphabetic)?,
            Field::ItemGrossKg => kg(item.and_then(|item| item.gross_mass_g)),
            Field::ItemNetKg => kg(item.and_then(|item| item.net_mass_g)),
            Field::Packages => item.and_then(|item| Some(Value::Int(item.packages?.into()))),
            Field::Value => amount.map(|amount| Value::Int(amount.hundredths / 100)),
            Field::Currency => {
                self.normalised_code(amount.map(|amount| &*amount.currency), char::is_ascii_alphabetic)?
            }
            Field::UnNumber => item.and_then(|item| Some(Value::Int(item.dangerous_goods?.into()))),
        };
        value.ok_or(Unknown::Missing(field))
    }

    /// Uppercases a code and drops the characters that `keep` rejects, so that `cn` or `8507.60` cannot evade a rule.
    fn normalised_code(
        &mut self,
        declared: Option<&'a str>,
        keep: fn(&char) -> bool,
    ) -> Result<Option<Value<'a>>, Unknown> {
        let declared = declared.unwrap_or_default();
        self.spend_steps(declared.len() / BYTES_PER_STEP)?;
        if declared.chars().all(|c| keep(&c) && !c.is_ascii_lowercase()) {
            return Ok(text(declared));
        }
        let code: String = declared.chars().filter(keep).map(|c| c.to_ascii_uppercase()).collect();
        Ok((!code.is_empty()).then(|| Value::String(code.into())))
    }
}

/// Returns `None` for an empty string, which manifests use for missing text.
fn text(declared: &str) -> Option<Value<'_>> {
    (!declared.is_empty()).then(|| Value::String(declared.into()))
}

fn int(count: usize) -> Result<Value<'static>, Unknown> {
    i64::try_from(count).map(Value::Int).map_err(|_| Unknown::Overflow)
}

fn binary<'a>(op: BinaryOp, left: Value<'a>, right: Value<'a>) -> Result<Value<'a>, Unknown> {
    use Value::{Bool, Int, String};
    let checked = |result: Option<i64>| result.map(Int).ok_or(Unknown::Overflow);
    match (op, left, right) {
        (BinaryOp::Equal, left, right) => Ok(Bool(left == right)),
        (BinaryOp::NotEqual, left, right) => Ok(Bool(left != right)),
        (BinaryOp::Less, left, right) => Ok(Bool(left < right)),
        (BinaryOp::LessOrEqual, left, right) => Ok(Bool(left <= right)),
        (BinaryOp::Greater, left, right) => Ok(Bool(left > right)),
        (BinaryOp::GreaterOrEqual, left, right) => Ok(Bool(left >= right)),
        (BinaryOp::Add, Int(left), Int(right)) => checked(left.checked_add(right)),
        (BinaryOp::Subtract, Int(left), Int(right)) => checked(left.checked_sub(right)),
        (BinaryOp::Multiply, Int(left), Int(right)) => checked(left.checked_mul(right)),
        (BinaryOp::Divide | BinaryOp::Remainder, _, Int(0)) => Err(Unknown::DivisionByZero),
        (BinaryOp::Divide, Int(left), Int(right)) => checked(left.checked_div(right)),
        (BinaryOp::Remainder, Int(left), Int(right)) => checked(left.checked_rem(right)),
        (BinaryOp::StartsWith, String(left), String(right)) => Ok(Bool(left.starts_with(&*right))),
        (BinaryOp::EndsWith, String(left), String(right)) => Ok(Bool(left.ends_with(&*right))),
        (BinaryOp::Contains, String(left), String(right)) => Ok(Bool(left.contains(&*right))),
        _ => unreachable!("a condition is type-checked"),
    }
}
