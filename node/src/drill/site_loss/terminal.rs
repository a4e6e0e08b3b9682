//! A simulated terminal that tracks the holds and releases in the EDI gateway's CUSRES (EDIFACT customs response)
//! messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use portcullis_local::simulated_port::TERMINAL;

use super::retry_until;

/// The gateway's default status code for a release, sent in the GIS segment.
pub(super) const RELEASED: &str = "4";
/// The gateway's default status code for a hold.
pub(super) const DETAINED: &str = "7";

/// Writes the gateway's partner file and returns its path.
pub(super) fn write_partners(dir: &Path) -> anyhow::Result<PathBuf> {
    let text = format!(
        "id = \"CUSTOMS\"\nstate_dir = \"gateway\"\n[partners.terminal]\nid = \"{TERMINAL}\"\nterminal = \"{TERMINAL}\"\n\
         inbox = \"inbox\"\noutbox = \"outbox\"\nstatuses = \"terminal\"\n"
    );
    let path = dir.join("partners.toml");
    fs::write(&path, text).with_context(|| format!("writing {}", path.display()))?;
    Ok(path)
}

#[derive(Default)]
pub(super) struct Terminal {
    outbox: PathBuf,
    files_read: BTreeSet<PathBuf>,
    /// The latest status code of each container.
    codes: BTreeMap<String, String>,
    /// Containers that must not be released from now on, since the drill never lifts a hold.
    pub(super) stopped: BTreeSet<String>,
    /// Containers that may be detained for an analyst and then released, unless they are in `stopped`.
    pub(super) scanned: BTreeSet<String>,
    pub(super) released_wrongly: BTreeSet<String>,
}

impl Terminal {
    pub(super) fn new(dir: &Path) -> Self {
        Self {
            outbox: dir.join("outbox"),
            ..Self::default()
        }
    }

    /// Reads the new files of the outbox.
    pub(super) fn poll_outbox(&mut self) -> anyhow::Result<()> {
        let entries = fs::read_dir(&self.outbox).context("reading the gateway's outbox")?;
        for file in BTreeSet::from_iter(entries.flatten().map(|entry| entry.path())) {
            if file.extension().is_some_and(|extension| extension == "edi") && !self.files_read.contains(&file) {
                self.process_interchange(&String::from_utf8_lossy(&fs::read(&file)?));
                self.files_read.insert(file);
            }
        }
        Ok(())
    }

    fn process_interchange(&mut self, interchange: &str) {
        for message in interchange.split("'UNH+") {
            let value = |tag: &str| {
                message
                    .split('\'')
                    .find_map(|segment| segment.strip_prefix(tag)?.split(['+', ':']).next())
            };
            let Some((container, code)) = value("EQD+CN+").zip(value("GIS+")) else {
                continue;
            };
            if code == DETAINED && !self.scanned.contains(container) {
                self.stopped.insert(container.to_owned());
            } else if code == RELEASED && self.stopped.contains(container) {
                self.released_wrongly.insert(container.to_owned());
            }
            self.codes.insert(container.to_owned(), code.to_owned());
        }
    }

    /// Waits until each container has this code, or has been released wrongly.
    pub(super) async fn wait_for_code(&mut self, containers: &[&String], code: &str) -> anyhow::Result<()> {
        retry_until(&format!("the terminal receives GIS+{code}"), async || {
            self.poll_outbox()?;
            for container in containers {
                let last = self.codes.get(*container).map_or("none", String::as_str);
                ensure!(
                    last == code || self.released_wrongly.contains(*container),
                    "the last code of {container} is {last}"
                );
            }
            Ok(())
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_after_a_hold_is_wrong_even_if_another_hold_follows() {
        let mut terminal = Terminal::default();
        for (container, code) in [
            ("A", 4),
            ("A", 7),
            ("B", 7),
            ("B", 5),
            ("B", 4),
            ("B", 7),
            ("C", 5),
            ("C", 4),
        ] {
            terminal.process_interchange(&format!(
                "UNB+UNOC:3'UNH+1+CUSRES'GIS+{code}'EQD+CN+{container}'UNT+4+1'"
            ));
        }
        assert_eq!(Vec::from_iter(terminal.released_wrongly), ["B"]);
    }
}
