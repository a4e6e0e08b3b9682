//! Merges configuration layers, fills in defaults, and lists each effective value with its origin.

use toml::de::DeValue;

use crate::check::item_path;
use crate::error::Problem;
use crate::origin::{Origin, Setting, env_var_name};
use crate::table::{Kind, Preset, Table, join_path};
use crate::tree::{Field, Fields, LocatedValue, Value, annotate_value};

/// Merges `top` into `base`. Tables are merged key by key. All other values, including lists, are replaced.
pub(crate) fn overlay(base: &mut Fields, top: Fields) {
    for (name, field) in top {
        match (base.get_mut(&name), field) {
            (
                Some(Field {
                    value:
                        LocatedValue {
                            value: Value::Table(base_table),
                            ..
                        },
                    ..
                }),
                Field {
                    value:
                        LocatedValue {
                            value: Value::Table(top_table),
                            ..
                        },
                    ..
                },
            ) => overlay(base_table, top_table),
            (_, field) => {
                base.insert(name, field);
            }
        }
    }
}

/// Fills in defaults for unset keys and reports missing required keys. If the table is an item of a list, `item_origin`
/// is where that item was defined, and missing keys are reported at that location.
pub(crate) fn apply_defaults(
    table: &'static Table,
    path: &str,
    fields: &mut Fields,
    item_origin: Option<&Origin>,
    problems: &mut Vec<Problem>,
) {
    for key in table.keys {
        let path = join_path(path, key.name);
        match (key.kind, key.preset) {
            (Kind::Table(inner), _) => {
                let field = fields
                    .entry(key.name.to_owned())
                    .or_insert_with(|| default_field(Value::Table(Fields::new())));
                if let Value::Table(children) = &mut field.value.value {
                    apply_defaults(inner, &path, children, None, problems);
                }
            }
            (Kind::Tables(inner), _) => {
                let field = fields
                    .entry(key.name.to_owned())
                    .or_insert_with(|| default_field(Value::List(Vec::new())));
                if let Value::List(items) = &mut field.value.value {
                    for (index, item) in items.iter_mut().enumerate() {
                        if let Value::Table(children) = &mut item.value {
                            apply_defaults(inner, &item_path(&path, index), children, Some(&item.origin), problems);
                        }
                    }
                }
            }
            (_, Preset::Value(text)) if !fields.contains_key(key.name) => {
                fields.insert(key.name.to_owned(), default_field(parse_preset(text)));
            }
            (kind, Preset::Required) if !fields.contains_key(key.name) => {
                let expected = kind.describe();
                let message = match item_origin {
                    Some(_) => format!("required in each {}: expected {expected}", table.display_name()),
                    None => format!(
                        "required but not set: expected {expected}. Set it in {} of the file, as {}, or with \
                         --set {path}=...",
                        table.display_name(),
                        env_var_name(&path)
                    ),
                };
                problems.push(Problem {
                    origin: item_origin.cloned(),
                    key: path,
                    value: None,
                    what: message,
                });
            }
            _ => {}
        }
    }
}

fn default_field(value: Value) -> Field {
    Field {
        key_origin: Origin::Default,
        value: LocatedValue {
            value,
            origin: Origin::Default,
        },
    }
}

/// Parses a default value as TOML, falling back to a plain string.
fn parse_preset(text: &str) -> Value {
    match DeValue::parse(text) {
        Ok(value) => annotate_value(&value, &|_| Origin::Default).value,
        Err(_) => Value::Text(text.to_owned()),
    }
}

/// Appends every key of the merged tree to `out`, with its value and origin, in schema order.
pub(crate) fn collect_settings(table: &'static Table, path: &str, fields: &Fields, out: &mut Vec<Setting>) {
    for key in table.keys {
        let Some(field) = fields.get(key.name) else {
            continue;
        };
        let path = join_path(path, key.name);
        match (key.kind, &field.value.value) {
            (Kind::Table(inner), Value::Table(children)) => collect_settings(inner, &path, children, out),
            (Kind::Tables(inner), Value::List(items)) if !items.is_empty() => {
                for (index, item) in items.iter().enumerate() {
                    if let Value::Table(children) = &item.value {
                        collect_settings(inner, &item_path(&path, index), children, out);
                    }
                }
            }
            (_, value) => {
                let origin = field.value.origin.clone();
                out.push(Setting {
                    key: path,
                    value: value.to_string(),
                    origin,
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::check_table;
    use crate::schema::ROOT_TABLE;

    #[test]
    fn all_defaults_pass_validation() {
        let (mut fields, mut problems) = (Fields::new(), Vec::new());
        apply_defaults(&ROOT_TABLE, "", &mut fields, None, &mut problems);
        let missing: Vec<_> = problems.iter().map(|problem| problem.key.as_str()).collect();
        assert_eq!(missing, ["node.data_dir"]);
        problems.clear();
        check_table(&ROOT_TABLE, "", fields, &mut problems);
        assert_eq!(problems, []);
    }
}
