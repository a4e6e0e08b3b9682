//! Merges the defaults, file, environment and command-line overrides into a validated configuration.

use std::net::SocketAddr;
use std::path::Path;

use portcullis_domain::id::NodeId;
use portcullis_domain::lane::LaneSpec;
use serde::de::DeserializeOwned;

use crate::check::check_table;
use crate::error::{ConfigError, Problem};
use crate::file;
use crate::merge::{apply_defaults, collect_settings, overlay};
use crate::node_config::NodeConfig;
use crate::origin::Setting;
use crate::overlay::{from_environment, from_overrides};
use crate::schema::ROOT_TABLE;
use crate::shape::ConfigShape;
use crate::table::Table;
use crate::tree::{Fields, to_toml_table};
use crate::validate::validate;

/// A configuration together with the origin of each value.
#[derive(Debug, Clone)]
pub struct LoadedConfig {
    /// The effective configuration.
    pub config: NodeConfig,
    /// Every key with its value and origin, in the order of the configuration reference.
    pub settings: Vec<Setting>,
}

impl LoadedConfig {
    /// Loads a configuration: defaults, then the file, then the environment, then `overrides` of the form `key=value`.
    ///
    /// Only environment variables that start with `PORTCULLIS_` are read, excluding
    /// [`NON_CONFIG_VARIABLES`](crate::NON_CONFIG_VARIABLES). Pass [`environment`](crate::environment) to use the variables of
    /// the current process.
    ///
    /// # Errors
    /// Returns [`ConfigError::Read`] if the file is missing or is not text. Returns [`ConfigError::Invalid`] with all
    /// problems from the first validation stage that fails. The stages are, in order: syntax; unknown keys, types and
    /// ranges; missing keys; and conflicting values.
    pub fn load(
        file: Option<&Path>,
        env: impl Iterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        let file_layer = file.map_or_else(|| Ok(Fields::new()), file::read)?;
        Self::from_layers(file_layer, env, overrides)
    }

    /// Applies the environment and overrides on top of the parsed file, then adds defaults and validates the result.
    pub(crate) fn from_layers(
        file_layer: Fields,
        env: impl Iterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        let mut problems = Vec::new();
        let from_environment = from_environment(env, &mut problems);
        let from_overrides = from_overrides(overrides, &mut problems);
        let mut fields = Fields::new();
        for layer in [file_layer, from_environment, from_overrides] {
            overlay(&mut fields, check_table(&ROOT_TABLE, "", layer, &mut problems));
        }
        finish_stage(&mut problems)?;
        let (shape, settings) = complete::<ConfigShape>(&ROOT_TABLE, fields)?;
        let config = validate(shape, &settings).map_err(ConfigError::Invalid)?;
        Ok(Self { config, settings })
    }
}

/// Adds the defaults to checked fields, and deserializes them. Also returns each value with its origin.
pub(crate) fn complete<Shape: DeserializeOwned>(
    table: &'static Table,
    mut fields: Fields,
) -> Result<(Shape, Vec<Setting>), ConfigError> {
    let (mut problems, mut settings) = (Vec::new(), Vec::new());
    apply_defaults(table, "", &mut fields, None, &mut problems);
    finish_stage(&mut problems)?;
    collect_settings(table, "", &fields, &mut settings);
    let shape = Shape::deserialize(to_toml_table(&fields)).map_err(|error| {
        ConfigError::Invalid(vec![Problem {
            origin: None,
            key: String::new(),
            value: None,
            what: error.to_string().trim().to_owned(),
        }])
    })?;
    Ok((shape, settings))
}

/// Fails if the current stage found problems, because later stages would only report follow-on errors.
pub(crate) fn finish_stage(problems: &mut Vec<Problem>) -> Result<(), ConfigError> {
    if problems.is_empty() {
        Ok(())
    } else {
        Err(ConfigError::Invalid(std::mem::take(problems)))
    }
}

/// Loads the lanes from a node's configuration file, or from a file that contains only `[[lanes]]`.
///
/// # Errors
/// Fails like [`LoadedConfig::load`], but validates only the lanes.
pub fn load_lanes(file: &Path) -> Result<Vec<LaneSpec>, ConfigError> {
    let mut file_layer = file::read(file)?;
    file_layer.retain(|key, _| key == "lanes");
    // Complete the configuration with placeholder settings for a node that joins a cluster. Such a node does not know
    // its peers yet, so validation accepts any node id in a lane and leaves that check to the cluster.
    let placeholder_overrides = ["node.data_dir=\"/\"", "cluster.join=[\"127.0.0.1:1\"]"].map(str::to_owned);
    Ok(
        LoadedConfig::from_layers(file_layer, std::iter::empty(), &placeholder_overrides)?
            .config
            .lanes,
    )
}

impl NodeConfig {
    /// Like [`LoadedConfig::load`], but discards the origins.
    ///
    /// # Errors
    /// Fails under the same conditions as `LoadedConfig::load`.
    pub fn load(
        file: Option<&Path>,
        env: impl Iterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        LoadedConfig::load(file, env, overrides).map(|loaded| loaded.config)
    }

    /// Returns the default configuration of a single-node cluster, as a starting point for generated configurations.
    ///
    /// # Errors
    /// Returns [`ConfigError::Invalid`] if a file with these values would be invalid, for example if `listen` is not a
    /// loopback address.
    pub fn with_defaults(id: NodeId, data_dir: &Path, listen: SocketAddr) -> Result<Self, ConfigError> {
        let data_dir = toml::Value::String(data_dir.to_string_lossy().into_owned());
        let overrides = [
            format!("node.id={}", id.0),
            format!("node.data_dir={data_dir}"),
            format!("node.listen={listen}"),
        ];
        Self::load(None, std::iter::empty(), &overrides)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const EXAMPLE: &str = include_str!("../examples/port-eight-lanes.toml");

    proptest! {
        #[test]
        fn loading_a_corrupt_file_never_panics(
            at in 0..EXAMPLE.len(), removed in 0..40_usize, inserted in "[ -~\n]{0,6}",
        ) {
            let boundary = |at: usize| (at..).find(|at| EXAMPLE.is_char_boundary(*at)).unwrap_or(EXAMPLE.len());
            let (from, to) = (boundary(at), boundary((at + removed).min(EXAMPLE.len())));
            let text = format!("{}{inserted}{}", &EXAMPLE[..from], &EXAMPLE[to..]);
            let loaded = file::parse(Path::new("damaged.toml"), &text)
                .and_then(|fields| LoadedConfig::from_layers(fields, std::iter::empty(), &[]));
            if let Err(error) = loaded {
                prop_assert!(!error.problems().is_empty());
                prop_assert!(error.problems().iter().all(|problem| !problem.what.is_empty()));
            }
        }

        #[test]
        fn arbitrary_overrides_never_panic(key in "[a-z._\\[\\]0-9]{0,20}", value in "\\PC{0,20}") {
            let _ = LoadedConfig::from_layers(Fields::new(), std::iter::empty(), &[format!("{key}={value}")]);
            let variable = format!("PORTCULLIS_{}", key.to_uppercase());
            let _ = LoadedConfig::from_layers(Fields::new(), std::iter::once((variable, value)), &[]);
        }
    }
}
