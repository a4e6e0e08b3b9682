//! Parses environment variables and command-line overrides into configuration layers. Each variable or override sets
//! one key.

use std::collections::BTreeMap;

use toml::de::DeValue;

use crate::error::Problem;
use crate::merge::overlay;
use crate::origin::{ENV_PREFIX, Origin};
use crate::schema::ROOT_TABLE;
use crate::suggest::unknown_key;
use crate::table::{Kind, Table, join_path};
use crate::tree::{Field, Fields, LocatedValue, Value, annotate_value};

/// Variables with the `PORTCULLIS_` prefix that are used by the CLI and tests and are not configuration keys.
pub const NON_CONFIG_VARIABLES: &[&str] = &[
    "PORTCULLIS_DEVICE_KEY",
    "PORTCULLIS_ENDPOINT",
    "PORTCULLIS_IDENTITY",
    "PORTCULLIS_IMAGE",
    "PORTCULLIS_LOG",
    "PORTCULLIS_OUTPUT",
    "PORTCULLIS_PRINCIPAL",
    "PORTCULLIS_SERVER_NAME",
    "PORTCULLIS_SOURCE",
    "PORTCULLIS_SUPERVISED",
    "PORTCULLIS_TEST_CLOUD",
    "PORTCULLIS_TEST_DATA",
    "PORTCULLIS_TEST_MLSERVER",
    "PORTCULLIS_TEST_PYTHON",
    "PORTCULLIS_TEST_S3",
    "PORTCULLIS_TEST_WITNESS",
    "PORTCULLIS_TIMEOUT",
    "PORTCULLIS_TOKEN",
];

/// Returns this process's environment variables that start with `PORTCULLIS_`. Non-UTF-8 values are converted lossily,
/// so that validation can reject them by name. `std::env::vars` would panic on them.
pub fn environment() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.to_string_lossy().into_owned())))
        .filter(|(name, _)| name.starts_with(ENV_PREFIX))
}

/// Builds the environment layer, ignoring variables that do not start with `PORTCULLIS_`.
pub(crate) fn from_environment(
    variables: impl Iterator<Item = (String, String)>,
    problems: &mut Vec<Problem>,
) -> Fields {
    let extra_suggestions: Vec<String> = NON_CONFIG_VARIABLES
        .iter()
        .map(|name| name[ENV_PREFIX.len()..].to_ascii_lowercase())
        .collect();
    let extra_suggestions: Vec<&str> = extra_suggestions.iter().map(String::as_str).collect();
    // Sort the variables to make the result deterministic.
    let variables: BTreeMap<String, String> = variables.collect();
    let mut layer = Fields::new();
    for (variable, text) in &variables {
        let Some(name) = variable.strip_prefix(ENV_PREFIX) else {
            continue;
        };
        // With Docker Compose, `PORTCULLIS_PORT` holds a port number and is ignored. Kubernetes sets the same variable
        // to an address, which is reported as an error below.
        let is_compose_port = name == "PORT" && text.parse::<u16>().is_ok();
        if NON_CONFIG_VARIABLES.contains(&variable.as_str()) || is_compose_port {
            continue;
        }
        let key = name.to_ascii_lowercase().replace("__", ".");
        let origin = Origin::Environment(variable.as_str().into());
        if let Some(message) = variable_name_error(name) {
            problems.push(Problem {
                origin: Some(origin),
                key: String::new(),
                value: None,
                what: message,
            });
            continue;
        }
        match single_key_layer(&key, text, &origin, &extra_suggestions) {
            Ok(fields) => overlay(&mut layer, fields),
            Err(problem) => problems.push(problem),
        }
    }
    layer
}

/// Returns an error message if the variable name contains lower case or appears to be injected by Kubernetes.
fn variable_name_error(name: &str) -> Option<String> {
    if name.chars().any(|c| c.is_ascii_lowercase()) {
        return Some(format!(
            "not a key: variable names must be upper case, as in {ENV_PREFIX}{}",
            name.to_ascii_uppercase()
        ));
    }
    let underscored_name = format!("_{name}");
    let is_service_link = ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT_"]
        .iter()
        .any(|part| underscored_name.contains(part));
    if !name.contains("__") && (is_service_link || underscored_name.ends_with("_PORT")) {
        return Some(
            "not a key: Kubernetes sets such variables for a Service whose name begins with portcullis; \
             set enableServiceLinks: false in the pod"
                .to_owned(),
        );
    }
    None
}

/// Builds the command-line layer from `key=value` pairs. Later pairs override earlier ones.
pub(crate) fn from_overrides(overrides: &[String], problems: &mut Vec<Problem>) -> Fields {
    let mut layer = Fields::new();
    for text in overrides {
        let Some((key, value)) = text.split_once('=') else {
            problems.push(Problem {
                origin: Some(Origin::Override(text.as_str().into())),
                key: String::new(),
                value: None,
                what: "expected KEY=VALUE, such as raft.heartbeat_ms=100".to_owned(),
            });
            continue;
        };
        let key = key.trim();
        match single_key_layer(key, value, &Origin::Override(key.into()), &[]) {
            Ok(fields) => overlay(&mut layer, fields),
            Err(problem) => problems.push(problem),
        }
    }
    layer
}

/// Builds a layer that sets only `key`.
fn single_key_layer(key: &str, text: &str, origin: &Origin, extra_suggestions: &[&str]) -> Result<Fields, Problem> {
    let names: Vec<&str> = key.split('.').collect();
    let value = value_at(&ROOT_TABLE, "", &names, text, origin, extra_suggestions)?;
    let nested = names.iter().rev().fold(value, |value, name| {
        let field = Field {
            key_origin: origin.clone(),
            value,
        };
        LocatedValue {
            value: Value::Table(Fields::from([((*name).to_owned(), field)])),
            origin: origin.clone(),
        }
    });
    match nested.value {
        Value::Table(fields) => Ok(fields),
        _ => Ok(Fields::new()),
    }
}

/// Follows `names` through the schema, then parses `text` as the type of that key.
fn value_at(
    table: &'static Table,
    path: &str,
    names: &[&str],
    text: &str,
    origin: &Origin,
    extra_suggestions: &[&str],
) -> Result<LocatedValue, Problem> {
    let (name, rest) = names.split_first().map_or(("", &[][..]), |(name, rest)| (*name, rest));
    let extra_suggestions = if path.is_empty() && rest.is_empty() {
        extra_suggestions
    } else {
        &[]
    };
    let key = table
        .key(name)
        .ok_or_else(|| unknown_key(table, path, name, origin, extra_suggestions))?;
    let path = join_path(path, name);
    let problem = |message: String| Problem {
        origin: Some(origin.clone()),
        key: path.clone(),
        value: None,
        what: message,
    };
    match key.kind {
        Kind::Table(inner) if rest.is_empty() => {
            let known: Vec<_> = inner
                .keys
                .iter()
                .map(|key| origin.format_key(&join_path(&path, key.name)))
                .collect();
            Err(problem(format!("is a table; set one of {}", known.join(", "))))
        }
        Kind::Table(inner) => value_at(inner, &path, rest, text, origin, extra_suggestions),
        Kind::Tables(_) if !rest.is_empty() => Err(problem(format!(
            "is a list and must be set as a whole: {}='[{{ id = 1, ... }}]'",
            origin.format_key(&path)
        ))),
        _ if !rest.is_empty() => Err(problem("is a value and has no keys of its own".to_owned())),
        kind => parse_value(kind, text, origin).map_err(|reason| {
            let value = Some(Value::Text(text.to_owned()).to_truncated_string());
            Problem {
                value,
                ..problem(format!("expected {} as TOML: {reason}", kind.describe()))
            }
        }),
    }
}

/// Parses `text` as a value of `kind`. Strings may be quoted or unquoted, and all other kinds are TOML. Invalid TOML is
/// returned as a string so that the type check reports it, except for lists, where the parser's error is more helpful.
fn parse_value(kind: Kind, text: &str, origin: &Origin) -> Result<LocatedValue, String> {
    let origin_of = |_: std::ops::Range<usize>| origin.clone();
    let as_plain_string = || LocatedValue {
        value: Value::Text(text.to_owned()),
        origin: origin.clone(),
    };
    let parsed = DeValue::parse(text.trim());
    match (kind, parsed) {
        (Kind::Text | Kind::Word(_), Ok(value)) if value.get_ref().is_str() => Ok(annotate_value(&value, &origin_of)),
        (Kind::Text | Kind::Word(_), _) => Ok(as_plain_string()),
        (_, Ok(value)) => Ok(annotate_value(&value, &origin_of)),
        (Kind::PositiveIntegers | Kind::Texts | Kind::Tables(_), Err(error)) => Err(error.message().trim().to_owned()),
        (_, Err(_)) => Ok(as_plain_string()),
    }
}
