//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use portcullis_detectors::algorithm::{Failure, Model};

use crate::{BlockingClient, Client};

#[doc(hidden)]
pub use crate::BlockingClient as Blocking;

#[doc(hidden)]
impl BlockingClient {
    pub fn ready(&self, model: &Model) -> Result<(), Failure> {
        self.check_model_ready(model)
    }
}

#[doc(hidden)]
impl Client {
    pub async fn serves(&self, models: &[String]) -> Result<(), Failure> {
        self.check_server_ready(models).await
    }
    pub async fn ready(&self, model: &Model) -> Result<(), Failure> {
        self.check_model_ready(model).await
    }
}
