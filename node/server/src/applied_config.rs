//! What a node's file asks of the cluster, and what of it was taken over already: each once, so that whatever is changed by command
//! later holds.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use portcullis_consensus::{Blocking, Disk};
use portcullis_domain::command::{Command, CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::id::{Principal, RequestId, SourceId};

use crate::actor_ports::unstamped;
use crate::platform::Platform;

/// Where such commands come from, as the log has it.
const CONFIGURATION: &str = "configuration";

/// A command that a configuration asks for. `None` for a request or principal that cannot stand in the log.
pub fn configured(request: String, principal: Option<String>, body: ExternalBody) -> Option<Command> {
    let command = ExternalCommand {
        source: SourceId::new(CONFIGURATION).ok()?,
        request: RequestId::new(request).ok()?,
        principal: Principal::new(principal.as_deref().unwrap_or(CONFIGURATION)).ok()?,
        body,
    };
    Some(unstamped(CommandBody::External(command), String::new()))
}

/// What was taken over last, in a small file of the data folder.
pub struct Taken {
    disk: Arc<dyn Disk>,
    blocking: Blocking,
    path: PathBuf,
}

impl Taken {
    /// The file of this name.
    pub fn new(data_dir: &Path, name: &str, platform: &Platform) -> Self {
        Self {
            disk: Arc::clone(&platform.disk),
            blocking: platform.blocking,
            path: data_dir.join("meta").join(name),
        }
    }

    /// What stands there, if anything was taken over.
    pub async fn read(&self) -> Option<String> {
        let (disk, path) = (Arc::clone(&self.disk), self.path.clone());
        let text = self.blocking.run(move || disk.read(&path)).await.ok()?;
        Some(std::str::from_utf8(&text).ok()?.trim().to_owned())
    }

    /// Writes down what was taken over now.
    pub async fn write(&self, what: &str) {
        let (disk, path, text) = (Arc::clone(&self.disk), self.path.clone(), format!("{what}\n"));
        let written = self.blocking.run(move || disk.publish(&path, text.as_bytes()));
        if let Err(error) = written.await {
            tracing::warn!(%error, what, "cannot record that this was imported from the node's configuration");
        }
    }
}

impl std::fmt::Debug for Taken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Taken({})", self.path.display())
    }
}
