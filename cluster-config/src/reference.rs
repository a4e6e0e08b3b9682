//! Generates the configuration reference from the schema.

use std::fmt::Write as _;

use crate::origin::env_var_name;
use crate::overlay::NON_CONFIG_VARIABLES;
use crate::port_file::PORT_TABLE;
use crate::schema::ROOT_TABLE;
use crate::table::{Kind, Preset, Table};

/// Returns the expected contents of `docs/reference/configuration.md`.
#[must_use]
pub fn reference() -> String {
    let mut text = String::from(INTRODUCTION);
    let non_config_variables: Vec<_> = NON_CONFIG_VARIABLES.iter().map(|name| format!("`{name}`")).collect();
    let _ = writeln!(
        text,
        "are used by the command line and the tests: {}.",
        non_config_variables.join(", ")
    );
    for table in ROOT_TABLE.with_descendants().into_iter().skip(1) {
        write_section(table, &mut text);
    }
    for table in PORT_TABLE.with_descendants() {
        let heading = match table.heading {
            "" => "## A port file".to_owned(),
            heading => format!("### `{heading}` of a port file"),
        };
        write_keys(table, &heading, &mut text);
    }
    text
}

const INTRODUCTION: &str = "\
<!-- Generated from cluster-config/src/schema.rs and checked by a test. Regenerate with: UPDATE_REFERENCE=1 cargo test --workspace reference -->

# Configuration of a node

A node reads one TOML file; `cluster-config/examples/` has templates. There are four layers, and each overrides the previous one:

1. the defaults below;
2. the file;
3. environment variables: `PORTCULLIS_`, then the key in upper case, with two underscores between the levels:
   `PORTCULLIS_RAFT__HEARTBEAT_MS=100`;
4. flags: `--set raft.heartbeat_ms=100`, which may be repeated.

Strings need no quotes in environment variables and flags. Lists are set as a whole, as TOML:
`PORTCULLIS_CLUSTER__PEERS='[{ id = 1, address = \"127.0.0.1:7401\" }]'`.
Unknown keys are refused in every layer. Durations are integers, with the unit in the key's name.
`portcullis config check` shows each effective value and the layer that it comes from.

These variables are not configuration keys; they ";

fn write_keys(table: &Table, heading: &str, text: &mut String) {
    let _ = write!(text, "\n{heading}\n\n{}\n\n", table.about);
    text.push_str("| key | value | default | description |\n|---|---|---|---|\n");
    for key in table.keys {
        let default = match key.preset {
            Preset::Required => "required".to_owned(),
            Preset::Absent(meaning) => meaning.to_owned(),
            Preset::Value(value) => format!("`{value}`"),
        };
        let kind = match key.kind {
            Kind::Tables(inner) => format!("tables `{}`", inner.display_name()),
            kind => kind.describe(),
        };
        let _ = writeln!(text, "| `{}` | {kind} | {default} | {} |", key.name, key.about);
    }
}

fn write_section(table: &Table, text: &mut String) {
    write_keys(table, &format!("## `{}`", table.display_name()), text);
    if !table.display_name().starts_with("[[") {
        let first = table
            .keys
            .first()
            .map(|key| env_var_name(&table.path_of(key.name)))
            .unwrap_or_default();
        let _ = writeln!(text, "\nEnvironment variables: `{first}` and so on.");
    }
}
