//! Test fixture: Debian's Exim on loopback, unprivileged, with its own CA and spool. It relays nothing.

use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::Path;
use std::process::Stdio;

use portcullis_test_support::Missing;
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::security::has_program;
use crate::support::{eventually, free_port};

const PROGRAM: &str = "/usr/sbin/exim4";
const NOBODY: u32 = 65_534;

pub(super) struct Exim {
    folder: TempDir,
    /// Requires a login.
    pub(super) starttls_port: String,
    pub(super) implicit_port: String,
    /// Offers no TLS, but would accept a login and a message.
    pub(super) clear_port: String,
}

impl Exim {
    /// Returns `None`, and reports a skip, if a program is missing.
    pub(super) async fn prepare() -> Option<Self> {
        if !Path::new(PROGRAM).exists() {
            Missing::Program("exim4").skip("install exim4-daemon-light");
            return None;
        }
        if !has_program("openssl").await || !has_program("curl").await {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        if folder.path().metadata().unwrap().uid() == 0 {
            chown(&folder, Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let [starttls_port, implicit_port, clear_port] = [(); 3].map(|()| free_port().unwrap().port().to_string());
        let owner = folder.path().metadata().unwrap();
        let config = format!(
            "FOLDER = {}\nOWNER = {}\nGROUP = {}\nSTARTTLS_PORT = {starttls_port}\nIMPLICIT_PORT = {implicit_port}\n\
             CLEAR_PORT = {clear_port}\n{}",
            folder.path().display(),
            owner.uid(),
            owner.gid(),
            include_str!("../../support/exim.conf")
        );
        std::fs::write(folder.path().join("exim.conf"), config).unwrap();
        let exim = Self {
            folder,
            starttls_port,
            implicit_port,
            clear_port,
        };
        let leaf = "-CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
        for (name, options) in [("ca", ""), ("server", leaf)] {
            let line = format!(
                "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} \
                 -keyout {name}.key -out {name}.pem {options}"
            );
            let output = exim
                .as_owner("openssl")
                .args(line.split_whitespace())
                .output()
                .await
                .unwrap();
            assert!(output.status.success(), "{output:?}");
        }
        Some(exim)
    }

    fn as_owner(&self, program: &str) -> Command {
        let (owner, mut command) = (self.folder.path().metadata().unwrap(), Command::new(program));
        command
            .uid(owner.uid())
            .gid(owner.gid())
            .current_dir(&self.folder)
            .kill_on_drop(true);
        command
    }

    fn command(&self) -> Command {
        let mut command = self.as_owner(PROGRAM);
        command.arg("-C").arg(self.folder.path().join("exim.conf"));
        command
    }

    /// Runs the server until the result is dropped.
    pub(super) async fn start(&self) -> Child {
        let child = self.command().arg("-bdf").stderr(Stdio::null()).spawn().unwrap();
        eventually("Exim listens", async || {
            let connected = TcpStream::connect(format!("127.0.0.1:{}", self.clear_port)).await;
            connected.map(drop).map_err(|error| error.to_string())
        })
        .await;
        child
    }

    pub(super) fn authority(&self) -> String {
        std::fs::read_to_string(self.folder.path().join("ca.pem")).unwrap()
    }

    /// Returns the accepted messages, with their headers.
    pub(super) async fn messages(&self) -> Vec<String> {
        let mut messages = Vec::new();
        for entry in std::fs::read_dir(self.folder.path().join("spool/input"))
            .into_iter()
            .flatten()
        {
            if let Some(id) = entry.unwrap().file_name().to_str().unwrap().strip_suffix("-H") {
                let output = self.command().args(["-Mvc", id]).output().await.unwrap();
                messages.push(String::from_utf8(output.stdout).unwrap());
            }
        }
        messages
    }

    pub(super) async fn wait_for_message(&self, text: &str) -> String {
        eventually(text, async || {
            let messages = self.messages().await;
            let found = messages.iter().find(|message| message.contains(text));
            found.cloned().ok_or(messages.concat())
        })
        .await
    }
}
