//! A blocking client for offline commands, which score files on their own threads.

use std::sync::mpsc;

use portcullis_detectors::algorithm::{Cause, Failure, Input, Model, Output, Scorer};
use tokio::runtime::{Builder, Runtime};

use crate::client::{Client, Settings, SettingsError};

/// A [`Client`] with its own runtime. It may be created, called and dropped on any thread.
#[derive(Debug)]
pub struct BlockingClient {
    client: Client,
    /// `None` only during `drop`.
    runtime: Option<Runtime>,
}

impl BlockingClient {
    /// Starts a runtime and creates the client with [`Client::new`].
    ///
    /// # Errors
    /// Fails if the settings are invalid or the runtime cannot be started.
    pub fn new(settings: Settings) -> Result<Self, SettingsError> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let client = {
            let _guard = runtime.enter();
            Client::new(settings)
        };
        match client {
            Ok(client) => Ok(Self {
                client,
                runtime: Some(runtime),
            }),
            Err(error) => {
                runtime.shutdown_background();
                Err(error)
            }
        }
    }

    /// Blocking version of [`Client::check_model_ready`].
    ///
    /// # Errors
    /// Fails if this version of the model is currently unavailable.
    pub fn check_model_ready(&self, model: &Model) -> Result<(), Failure> {
        let (client, model) = (self.client.clone(), model.clone());
        self.block_on(async move { client.check_model_ready(&model).await })
    }

    fn block_on<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, Failure>> + Send + 'static,
    ) -> Result<T, Failure> {
        let (sender, receiver) = mpsc::channel();
        self.runtime
            .as_ref()
            .map(move |runtime| runtime.spawn(async move { sender.send(work.await).is_ok() }));
        receiver
            .recv()
            .unwrap_or_else(|_| Err(Cause::Unreachable.with_detail("the client has stopped")))
    }
}

impl Scorer for BlockingClient {
    fn score(&self, model: &Model, input: &Input) -> Result<Output, Failure> {
        let (client, model, input) = (self.client.clone(), model.clone(), input.clone());
        self.block_on(async move { client.infer(&model, &input).await })
    }
}

impl Drop for BlockingClient {
    fn drop(&mut self) {
        // Dropping a runtime blocks, which panics inside another runtime.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
