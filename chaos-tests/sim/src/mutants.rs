//! Selects the mutant (deliberate bug) to enable in this process.

use std::io::Write as _;

use anyhow::Context as _;
use portcullis_domain::mutant::{Mutant, activate};
use serde_json::json;

/// Lists all mutants if `list` is set, and otherwise enables the named mutant. Returns `true` if the caller should exit
/// without running.
///
/// # Errors
/// Fails if no mutant has this name.
pub(crate) fn list_or_enable(name: Option<&str>, list: bool) -> anyhow::Result<bool> {
    if list {
        // The mishap campaign catches the mutants of P26.
        for mutant in Mutant::ALL.iter().filter(|mutant| mutant.about().promise != "P26") {
            let info = mutant.about();
            let line = json!({ "name": info.name, "broken": info.broken, "promise": info.promise });
            writeln!(std::io::stdout(), "{line}")?;
        }
        return Ok(true);
    }
    if let Some(name) = name {
        activate(
            Mutant::from_name(name).with_context(|| format!("--mutant {name}: unknown mutant; see --list-mutants"))?,
        );
    }
    Ok(false)
}
