//! Translates the CEL syntax tree to the domain's expression tree, resolving names and checking types.

use cel::common::ast::{
    CallExpr, ComprehensionExpr, Expr as Cel, IdedExpr as Node, LiteralValue, SelectExpr, SourceInfo, operators,
};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::routing::{BillNo, Direction};
use portcullis_domain::targeting::{
    BinaryOp, Condition, DEPTH_MAX, Expr, Field, InvalidCondition, Quantifier, Type, UnaryOp, VISIBLE_FINDINGS,
};

use crate::error::CompileError;
use crate::names::{LISTS, closest, short_name};

/// Maps a function name in the syntax tree to its operation. Covers infix operators and methods with one argument.
const BINARY_OPS: [(&str, BinaryOp); 14] = [
    (operators::EQUALS, BinaryOp::Equal),
    (operators::NOT_EQUALS, BinaryOp::NotEqual),
    (operators::LESS, BinaryOp::Less),
    (operators::LESS_EQUALS, BinaryOp::LessOrEqual),
    (operators::GREATER, BinaryOp::Greater),
    (operators::GREATER_EQUALS, BinaryOp::GreaterOrEqual),
    (operators::ADD, BinaryOp::Add),
    (operators::SUBSTRACT, BinaryOp::Subtract),
    (operators::MULTIPLY, BinaryOp::Multiply),
    (operators::DIVIDE, BinaryOp::Divide),
    (operators::MODULO, BinaryOp::Remainder),
    ("startsWith", BinaryOp::StartsWith),
    ("endsWith", BinaryOp::EndsWith),
    ("contains", BinaryOp::Contains),
];

/// The supported functions, each with a usage example for error messages.
const FUNCTIONS: [(&str, &str); 8] = [
    ("startsWith", "container.number.startsWith(\"MSK\")"),
    ("endsWith", "container.size_type.endsWith(\"R1\")"),
    ("contains", "g.description.contains(\"scrap\")"),
    ("lowerAscii", "g.description.lowerAscii()"),
    ("size", "size(goods)"),
    ("has", "has(container.gross_kg)"),
    ("exists", "goods.exists(g, g.origin == \"CO\")"),
    ("all", "goods.all(g, g.origin == \"CO\")"),
];

type TypedResult = Result<(Expr, Type), CompileError>;

/// Translates a whole rule. The parser has bounded the depth of `tree`.
pub(crate) fn condition(source: &str, positions: &SourceInfo, tree: &Node) -> Result<Condition, CompileError> {
    let translator = Translator {
        source,
        positions,
        variable: None,
    };
    let expr = translator.expr_of_type(tree, Type::Bool, "a rule")?;
    Condition::new(expr).map_err(|invalid| match invalid {
        InvalidCondition::TooDeep => CompileError::at(source, 0, too_deep_message()),
        other => CompileError::at(source, 0, other.to_string()),
    })
}

pub(crate) fn too_deep_message() -> String {
    format!("operations are nested or chained more than {DEPTH_MAX} levels deep; simplify the rule")
}

#[derive(Clone, Copy)]
struct Translator<'a> {
    source: &'a str,
    positions: &'a SourceInfo,
    /// The variable of the enclosing loop over the goods.
    variable: Option<&'a str>,
}

impl Translator<'_> {
    /// Creates an error located at the start of `node`'s identifier, literal or function name, or at its operator.
    fn error(&self, mut node: &Node, message: impl Into<String>) -> CompileError {
        while let Cel::Select(select) = &node.expr {
            node = &select.operand;
        }
        let mut offset = self.positions.offset_for(node.id).map_or(0, |(at, _)| at as usize);
        // The parser gives a call the position of its opening parenthesis, so move back to the function name.
        if let Cel::Call(call) = &node.expr
            && let Some(before) = self.source.get(..offset)
            && let Some(before) = before.strip_suffix(&call.func_name)
        {
            offset = before.len();
        }
        CompileError::at(self.source, offset, message)
    }

    /// Translates a node that must have the type `expected`. `context` names the enclosing construct in the error
    /// message.
    fn expr_of_type(&self, node: &Node, expected: Type, context: &str) -> Result<Expr, CompileError> {
        match self.expr(node)? {
            (expr, found) if found == expected => Ok(expr),
            (_, found) => Err(self.error(node, format!("{context} needs a value of type {expected}, not {found}"))),
        }
    }

    fn expr(&self, node: &Node) -> TypedResult {
        let reject = |message: &str| Err(self.error(node, message));
        match &node.expr {
            Cel::Literal(LiteralValue::Boolean(value)) => Ok((Expr::Bool(*value.inner()), Type::Bool)),
            Cel::Literal(LiteralValue::Int(value)) => Ok((Expr::Int(*value.inner()), Type::Int)),
            Cel::Literal(LiteralValue::String(value)) => Ok((Expr::String(value.inner().to_owned()), Type::String)),
            Cel::Literal(LiteralValue::Double(_)) => reject(
                "floating-point numbers are not supported; scale to integers (`2 * a > 3 * b` for `a > 1.5 * b`), \
                 and write codes as strings",
            ),
            Cel::Literal(LiteralValue::UInt(_)) => reject("unsigned integers are not supported; remove the `u`"),
            Cel::Literal(LiteralValue::Null) => reject("null is not supported; use `has(...)` to test for a field"),
            Cel::List(_) => reject("a list can only follow `in`"),
            Cel::Ident(name) => reject(&self.bare_name_message(name)),
            Cel::Select(select) => {
                let field = self.field(node, select)?;
                // The parser sets `test` if the field is the argument of `has()`.
                Ok(match select.test {
                    true => (Expr::Has(field), Type::Bool),
                    false => (Expr::Field(field), field.value_type()),
                })
            }
            Cel::Call(call) => self.call(node, call),
            Cel::Comprehension(comprehension) => self.goods_loop(node, comprehension),
            _ => reject("this part of CEL is not supported in rules"),
        }
    }

    /// Returns the syntax for accessing `field` in the current scope.
    fn field_syntax(&self, field: Field) -> String {
        match (field.is_item_field(), self.variable) {
            (false, _) => field.name().to_owned(),
            (true, Some(variable)) => format!("{variable}.{}", short_name(field)),
            (true, None) => format!("goods.exists(g, g.{} ...)", short_name(field)),
        }
    }

    /// Suggests the field or list closest to `name`. Ties go to goods item fields if `prefer_item_fields` is set.
    fn suggestion(&self, name: &str, prefer_item_fields: bool) -> Option<String> {
        let mut fields = Field::ALL.to_vec();
        fields.sort_by_key(|field| field.is_item_field() != prefer_item_fields);
        let fields = fields
            .iter()
            .map(|field| (short_name(*field), self.field_syntax(*field)));
        let lists = LISTS.iter().map(|(name, ..)| (*name, (*name).to_owned()));
        closest(name, fields.chain(lists).chain([("container", "container".to_owned())]))
    }

    /// Explains why a name cannot be used as a value.
    fn bare_name_message(&self, name: &str) -> String {
        match name {
            "goods" => "`goods` is a list; use `goods.exists(g, ...)`, `goods.all(g, ...)` or `size(goods)`".to_owned(),
            "seals" => "`seals` is a list; use `\"NUMBER\" in seals` or `size(seals)`".to_owned(),
            "bills" => "`bills` is a list; use `\"NUMBER\" in bills`".to_owned(),
            "findings" => "`findings` is a list; use `\"CODE\" in findings`".to_owned(),
            "container" => "`container` needs a field, as in `container.number`".to_owned(),
            _ if self.variable == Some(name) => format!("`{name}` needs a field, as in `{name}.hs_code`"),
            _ => match self.suggestion(name, self.variable.is_some()) {
                Some(known) => format!("unknown name `{name}`; did you mean `{known}`?"),
                None => format!("unknown name `{name}`; fields start with `container.`, and strings need quotes"),
            },
        }
    }

    fn field(&self, node: &Node, select: &SelectExpr) -> Result<Field, CompileError> {
        let name = &select.field;
        let Some(root) = identifier(&select.operand) else {
            let (_, found) = self.expr(&select.operand)?;
            return Err(self.error(node, format!("a value of type {found} has no field `{name}`")));
        };
        let is_item_field = self.variable == Some(root);
        let is_known_root = is_item_field || root == "container";
        let fields_of_root = Field::ALL
            .iter()
            .copied()
            .filter(|field| field.is_item_field() == is_item_field);
        if is_known_root && let Some(field) = fields_of_root.clone().find(|field| short_name(*field) == name) {
            return Ok(field);
        }
        let message = match self.suggestion(name, is_item_field) {
            Some(known) => format!("unknown field `{root}.{name}`; did you mean `{known}`?"),
            None if is_known_root => {
                let known: Vec<_> = fields_of_root.map(short_name).collect();
                format!("unknown field `{root}.{name}`; `{root}` has {}", known.join(", "))
            }
            None => self.bare_name_message(root),
        };
        Err(self.error(node, message))
    }

    fn call(&self, node: &Node, call: &CallExpr) -> TypedResult {
        let name = call.func_name.as_str();
        let binary = BINARY_OPS.iter().find(|(known, _)| *known == name).map(|(_, op)| *op);
        let is_operator = name.starts_with('_');
        match (name, call.target.as_deref(), call.args.as_slice(), binary) {
            (operators::LOGICAL_AND, ..) => Ok((Expr::And(self.operands(node, name)?), Type::Bool)),
            (operators::LOGICAL_OR, ..) => Ok((Expr::Or(self.operands(node, name)?), Type::Bool)),
            (operators::LOGICAL_NOT, None, [operand], _) => self.unary(UnaryOp::Not, operand, "`!`"),
            (operators::NEGATE, None, [operand], _) => self.unary(UnaryOp::Negate, operand, "`-`"),
            (operators::IN, None, [value, list], _) => self.membership(value, list),
            ("lowerAscii", Some(operand), [], _) => self.unary(UnaryOp::LowerAscii, operand, "`lowerAscii`"),
            ("size", Some(operand), [], _) | ("size", None, [operand], _) => match identifier(operand) {
                Some("goods") => Ok((Expr::GoodsCount, Type::Int)),
                Some("seals") => Ok((Expr::SealCount, Type::Int)),
                _ => self.unary(UnaryOp::Size, operand, "`size`"),
            },
            (_, None, [left, right], Some(op)) if is_operator => self.binary(node, name, op, left, right),
            (_, Some(left), [right], Some(op)) => self.binary(node, name, op, left, right),
            _ => Err(self.error(node, unsupported_call_message(name))),
        }
    }

    /// Flattens a chain of `&&` or `||`, which the parser returns as a tree, into its operands.
    fn operands(&self, chain: &Node, operator: &str) -> Result<Vec<Expr>, CompileError> {
        let context = format!("`{}`", operator.trim_matches('_'));
        let mut operands = Vec::new();
        let mut pending = vec![chain];
        while let Some(node) = pending.pop() {
            match &node.expr {
                Cel::Call(call) if call.func_name == operator => pending.extend(call.args.iter().rev()),
                _ => operands.push(self.expr_of_type(node, Type::Bool, &context)?),
            }
        }
        Ok(operands)
    }

    fn unary(&self, op: UnaryOp, operand: &Node, context: &str) -> TypedResult {
        let (expected, result_type) = op.signature();
        Ok((
            Expr::Unary(op, Box::new(self.expr_of_type(operand, expected, context)?)),
            result_type,
        ))
    }

    fn binary(&self, node: &Node, name: &str, op: BinaryOp, left_node: &Node, right_node: &Node) -> TypedResult {
        let (left, left_type) = self.expr(left_node)?;
        let (right, right_type) = self.expr(right_node)?;
        let (allowed, result_type) = op.signature();
        if left_type != right_type || !allowed.contains(&left_type) {
            let hint = match (&left, &right) {
                (Expr::Int(_), _) | (_, Expr::Int(_)) if allowed.contains(&Type::String) => {
                    quoting_hint([left_type, right_type], Type::Int)
                }
                (Expr::String(_), _) | (_, Expr::String(_)) if allowed.contains(&Type::Int) => {
                    quoting_hint([left_type, right_type], Type::String)
                }
                _ => "",
            };
            let name = name.trim_matches('_');
            let message = format!("`{name}` cannot be applied to {left_type} and {right_type}{hint}");
            return Err(self.error(node, message));
        }
        let is_equality = matches!(op, BinaryOp::Equal | BinaryOp::NotEqual);
        if is_equality || allowed == [Type::String] {
            self.check_literal(&left, right_node, is_equality)?;
        }
        if is_equality {
            self.check_literal(&right, left_node, true)?;
        }
        Ok((Expr::Binary(op, Box::new(left), Box::new(right)), result_type))
    }

    /// Rejects a string literal that can never match `subject`, because the test would silently always fail. Checks for
    /// equality if `exact` is set, and for a substring otherwise.
    fn check_literal(&self, subject: &Expr, literal: &Node, exact: bool) -> Result<(), CompileError> {
        let Cel::Literal(LiteralValue::String(text)) = &literal.expr else {
            return Ok(());
        };
        let text = text.inner();
        let all_chars = |allowed: fn(char) -> bool| text.chars().all(allowed);
        let is_normalised = all_chars(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || !c.is_ascii());
        let (can_match, constraint) = match subject {
            Expr::Unary(UnaryOp::LowerAscii, _) => (all_chars(|c| !c.is_ascii_uppercase()), "has no capital letters"),
            Expr::Field(Field::HsCode) => (all_chars(|c| c.is_ascii_digit()), "has only digits"),
            Expr::Field(Field::Direction) => (
                (Direction::ALL.iter())
                    .any(|direction| direction.as_str() == text || (!exact && direction.as_str().contains(text))),
                "is \"import\", \"export\", \"transhipment\" or \"remaining_on_board\"",
            ),
            Expr::Field(Field::Vessel) => (all_chars(|c| !c.is_ascii_lowercase()), "is in capital letters"),
            Expr::Field(Field::VesselId | Field::Voyage) => (is_normalised, "has only capital letters and digits"),
            Expr::Field(Field::LoadingPort | Field::DischargePort) => (
                is_normalised && (!exact || text.len() == 5),
                "is a UN/LOCODE of five capital letters or digits, such as \"ECGYE\"; test a country with `startsWith`",
            ),
            Expr::Field(Field::Owner | Field::DispatchCountry | Field::Origin | Field::Currency) => {
                (all_chars(|c| c.is_ascii_uppercase()), "has only capital letters")
            }
            Expr::Field(Field::Number | Field::SizeType) => (
                all_chars(|c| c.is_ascii_uppercase() || c.is_ascii_digit()),
                "has only capital letters and digits",
            ),
            _ => return Ok(()),
        };
        if can_match {
            return Ok(());
        }
        let subject = match subject {
            Expr::Field(field) => format!("`{}`", self.field_syntax(*field)),
            _ => "the result of `lowerAscii`".to_owned(),
        };
        let message = format!("{text:?} can never match: {subject} {constraint}");
        Err(self.error(literal, message))
    }

    fn membership(&self, value_node: &Node, list: &Node) -> TypedResult {
        let elements = match (&list.expr, identifier(list)) {
            (_, Some("seals")) => return self.unary(UnaryOp::InSeals, value_node, "`in seals`"),
            (_, Some("bills")) => return self.in_bills(value_node),
            (_, Some("findings")) => return Ok((Expr::Finding(self.finding(value_node)?), Type::Bool)),
            (_, Some(other)) => return Err(self.error(list, self.bare_name_message(other))),
            (Cel::List(list), _) if !list.elements.is_empty() => &list.elements,
            (Cel::List(_), _) => return Err(self.error(list, "the list is empty, so nothing can match")),
            _ => {
                let message = "`in` needs a list such as `[\"CO\", \"EC\"]`; to search in a string, use `contains`";
                return Err(self.error(list, message));
            }
        };
        let (value, expected) = self.expr(value_node)?;
        let (mut ints, mut strings) = (Vec::new(), Vec::new());
        for element in elements {
            match self.expr(element)? {
                (_, found) if found != expected => {
                    let hint = quoting_hint([expected, found], found);
                    let message = format!("`in` cannot compare {expected} with {found}{hint}");
                    return Err(self.error(element, message));
                }
                (Expr::Int(number), _) => ints.push(number),
                (Expr::String(text), _) => {
                    self.check_literal(&value, element, true)?;
                    strings.push(text);
                }
                _ => return Err(self.error(element, "a list can hold only integer or string literals")),
            }
        }
        let expr = match expected {
            Type::Int => Expr::InInts(Box::new(value), sorted_unique(ints)),
            _ => Expr::InStrings(Box::new(value), sorted_unique(strings)),
        };
        Ok((expr, Type::Bool))
    }

    fn in_bills(&self, node: &Node) -> TypedResult {
        if let Cel::Literal(LiteralValue::String(text)) = &node.expr
            && let Err(invalid) = BillNo::new(text.inner())
        {
            return Err(self.error(node, format!("this can never match: {invalid}")));
        }
        self.unary(UnaryOp::InBills, node, "`in bills`")
    }

    fn finding(&self, node: &Node) -> Result<FindingCode, CompileError> {
        let Cel::Literal(LiteralValue::String(text)) = &node.expr else {
            return Err(self.error(node, "`in findings` needs a code in quotes, such as \"MASS_MISSING\""));
        };
        let text = text.inner();
        let message = match text.parse::<FindingCode>() {
            Ok(code) if VISIBLE_FINDINGS.contains(&code) => return Ok(code),
            Ok(code) => {
                format!("rules cannot test {code}: they see only findings of the announcement and its documents")
            }
            Err(_) => match closest(text, VISIBLE_FINDINGS.iter().map(|code| (code.as_str(), code))) {
                Some(code) => format!("unknown finding code {text:?}; did you mean \"{code}\"?"),
                None => format!("unknown finding code {text:?}; docs/reference/rule-fields.md lists the codes"),
            },
        };
        Err(self.error(node, message))
    }

    /// Translates `goods.exists` or `goods.all`. The parser has already expanded these macros into a loop, whose step
    /// is `@result || predicate` for `exists` and `@result && predicate` for `all`.
    fn goods_loop(&self, node: &Node, comprehension: &ComprehensionExpr) -> TypedResult {
        let step = match &comprehension.loop_step.expr {
            Cel::Call(step) if comprehension.iter_var2.is_none() => (step.func_name.as_str(), step.args.as_slice()),
            _ => ("", [].as_slice()),
        };
        let (quantifier, predicate) = match step {
            (operators::LOGICAL_OR, [_, predicate]) => (Quantifier::Exists, predicate),
            (operators::LOGICAL_AND, [_, predicate]) => (Quantifier::All, predicate),
            _ => return Err(self.error(node, "the only supported loops are `goods.exists` and `goods.all`")),
        };
        let range = &comprehension.iter_range;
        if self.variable.is_some() {
            return Err(self.error(range, "loops cannot be nested; combine tests with `&&`, `||` or `in`"));
        }
        match identifier(range) {
            Some("goods") => {}
            Some(other) => return Err(self.error(range, self.bare_name_message(other))),
            None => return Err(self.error(range, "`exists` and `all` can only loop over `goods`")),
        }
        let variable = comprehension.iter_var.as_str();
        if variable == "container" || variable.starts_with('.') || LISTS.iter().any(|(name, ..)| *name == variable) {
            return Err(self.error(node, format!("`{variable}` cannot name the loop variable; use `g`")));
        }
        let inner = Translator {
            variable: Some(variable),
            ..*self
        };
        let predicate = inner.expr_of_type(predicate, Type::Bool, "a loop over the goods")?;
        Ok((Expr::Goods(quantifier, Box::new(predicate)), Type::Bool))
    }
}

fn identifier(node: &Node) -> Option<&str> {
    match &node.expr {
        Cel::Ident(name) => Some(name),
        _ => None,
    }
}

fn sorted_unique<T: Ord>(mut list: Vec<T>) -> Vec<T> {
    list.sort_unstable();
    list.dedup();
    list
}

/// Returns a hint for a type mismatch between an integer and a string. `literal` is the type of the operand to change.
fn quoting_hint(types: [Type; 2], literal: Type) -> &'static str {
    match (types.contains(&Type::Int) && types.contains(&Type::String), literal) {
        (true, Type::Int) => "; put the number in quotes",
        (true, Type::String) => "; write the number without quotes",
        _ => "",
    }
}

fn unsupported_call_message(name: &str) -> String {
    if name == "matches" {
        return "regular expressions are not supported; use `startsWith`, `endsWith` or `contains`".to_owned();
    }
    if name == operators::INDEX {
        return "indexing is not supported; use `goods.exists(g, ...)`, `in` or `startsWith`".to_owned();
    }
    match closest(name, FUNCTIONS.map(|function| (function.0, function))) {
        Some((known, example)) if known == name => format!("wrong arguments for `{name}`; write it as in `{example}`"),
        Some((known, _)) => format!("unknown function `{name}`; did you mean `{known}`?"),
        None => {
            let known = FUNCTIONS.map(|(known, _)| known).join(", ");
            format!("unknown function `{name}`; rules support {known}")
        }
    }
}
