//! Runs `portcullis` with the mutant (deliberate bug) named by the `PLANTED` environment variable, to test that the
//! fault drills detect it. Nodes started by the `demo` command inherit the mutant.

use std::process::ExitCode;

use portcullis_domain::mutant::{Mutant, activate};

fn main() -> ExitCode {
    let Some(mutant) = Mutant::from_name(&std::env::var("PLANTED").unwrap_or_default()) else {
        let names: Vec<_> = Mutant::ALL.iter().map(|mutant| mutant.about().name).collect();
        eprintln!("set PLANTED to one of {}", names.join(", "));
        return ExitCode::FAILURE;
    };
    activate(mutant);
    portcullis::program::run()
}
