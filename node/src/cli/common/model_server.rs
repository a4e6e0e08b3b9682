//! Options for connecting offline commands to a model server.

use std::path::PathBuf;
use std::time::Duration;

use portcullis_detectors::algorithm::{self, Model};
use portcullis_domain::policy::Policy;
use portcullis_inference::{BlockingClient, Settings};

use crate::duration::parse_duration;
use crate::failure::{Exit, Failure};

const OPTION_NAME: &str = "--model-server";

/// Connection options for the server that runs external algorithms.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct ModelServerArgs {
    /// gRPC URL of the server that runs external algorithms, such as http://127.0.0.1:8081.
    #[arg(long, value_name = "URL")]
    pub model_server: Option<String>,
    /// PEM file with the CA certificates that verify the model server; by default the system trust store.
    #[arg(long, value_name = "FILE", requires = "model_server")]
    pub model_server_ca: Option<PathBuf>,
    /// File with a bearer token for the model server.
    #[arg(long, value_name = "FILE", requires = "model_server")]
    pub model_server_token_file: Option<PathBuf>,
    /// Timeout for each inference request; 60s by default.
    #[arg(long, value_name = "TIME", requires = "model_server", value_parser = parse_duration)]
    pub model_server_timeout: Option<Duration>,
}

impl ModelServerArgs {
    /// Creates a client, or returns `None` if `--model-server` was not given.
    pub(crate) fn connect(&self) -> Result<Option<BlockingClient>, Failure> {
        let client = self.model_server.as_ref().map(|url| {
            BlockingClient::new(Settings {
                authorities: self.model_server_ca.clone(),
                token_file: self.model_server_token_file.clone(),
                timeout: self.model_server_timeout.unwrap_or(Duration::from_secs(60)),
                concurrency: std::thread::available_parallelism().map_or(1, usize::from),
                ..Settings::new(url)
            })
        });
        client
            .transpose()
            .map_err(|error| Failure::usage(OPTION_NAME, error.to_string()))
    }

    /// Creates a client and checks that all `models` are ready. Returns `None` if there are no models and no server.
    /// Models without a server, or a server without models, is a usage error.
    pub(crate) fn connect_for_models(&self, models: &[Model]) -> Result<Option<BlockingClient>, Failure> {
        let client = match (self.connect()?, models.first()) {
            (None, None) => return Ok(None),
            (Some(client), Some(_)) => client,
            (Some(_), None) => {
                return Err(Failure::usage(
                    OPTION_NAME,
                    "no external algorithm is named, so it has no effect",
                ));
            }
            (None, Some(model)) => {
                return Err(
                    Failure::usage(OPTION_NAME, format!("the external algorithm {model} needs a server"))
                        .with_hint("start its model server and add --model-server http://HOST:PORT"),
                );
            }
        };
        for model in models {
            client.check_model_ready(model).map_err(|failure| {
                let url = self.model_server.as_deref().unwrap_or_default();
                Failure::new(Exit::Precondition, format!("cannot use {model} at {url}: {failure}"))
                    .with_hint("see docs/reference/protocols.md, under Inference failures")
            })?;
        }
        Ok(Some(client))
    }

    /// Like `connect_for_models`, with the external algorithms that `policy` references.
    pub(crate) fn connect_for_policy(&self, policy: &Policy) -> Result<Option<BlockingClient>, Failure> {
        self.connect_for_models(&Vec::from_iter(
            algorithm::configured_in(policy).map(|algorithm| algorithm.model),
        ))
    }
}
