//! What a package brings besides the program: completions for shells, and pages for `man`.

use std::path::{Path, PathBuf};

use clap::{CommandFactory as _, Subcommand};
use clap_complete::Shell;

use super::Cli;
use crate::failure::{Exit, Failure};

/// Write completions or man pages.
#[derive(Debug, Clone, Subcommand)]
pub enum ShellCommand {
    /// Print completions for a shell.
    #[command(after_help = "\
Example:
  portcullis shell completions bash > /etc/bash_completion.d/portcullis")]
    Completions {
        /// Shell to generate completions for.
        shell: Shell,
    },
    /// Write a man page for each command.
    ManPages {
        /// Output directory.
        #[arg(value_name = "DIR")]
        dir: PathBuf,
    },
}

pub(super) fn run(command: &ShellCommand) -> Result<Exit, Failure> {
    match command {
        ShellCommand::Completions { shell } => {
            clap_complete::generate(*shell, &mut Cli::command(), "portcullis", &mut std::io::stdout());
        }
        ShellCommand::ManPages { dir } => man_pages(dir)?,
    }
    Ok(Exit::Ok)
}

fn man_pages(dir: &Path) -> Result<(), Failure> {
    let written = std::fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(Cli::command(), dir));
    written.map_err(|error| {
        Failure::new(Exit::Error, format!("cannot write the man pages: {error}")).field(dir.display().to_string())
    })
}
