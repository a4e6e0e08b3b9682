//! Supports running a script at a later cluster version than it was written for, by translating results so that they
//! stay comparable.
//!
//! The pinned transcript is the script as it was written: its commands and results without the `since` clauses that
//! apply to later versions.

use std::collections::BTreeSet;

use portcullis_domain::id::CommandNo;
use portcullis_domain::version::Version;

/// Translates cluster versions and command numbers between a script and a run of it.
pub(crate) struct VersionTranslation {
    /// The version at which the pinned transcript ends.
    pinned: Version,
    /// The version at which this run ends.
    target: Version,
    /// The version at which this run's cluster is bootstrapped.
    initial: Version,
    /// The commands of this run that the pinned transcript does not have.
    extra_commands: BTreeSet<CommandNo>,
}

impl VersionTranslation {
    /// Returns a translation that changes nothing.
    pub(crate) fn identity() -> Self {
        Self::new([], Version::V1, Version::V1)
    }

    pub(crate) fn new<'a>(commands: impl IntoIterator<Item = &'a str>, pinned: Version, target: Version) -> Self {
        let initial = commands.into_iter().find_map(|command| {
            if command.starts_with("finish upgrade") {
                Some(Version::V1)
            } else if command.starts_with("activate version") {
                // `activate version` advances by exactly one version, so the cluster must start as many versions above
                // 1 as `target` is above `pinned`.
                Version::from_number(1 + target.number() - pinned.number())
            } else {
                None
            }
        });
        Self {
            pinned,
            target,
            initial: initial.unwrap_or(target),
            extra_commands: BTreeSet::new(),
        }
    }

    pub(super) fn initial_version(&self) -> Version {
        self.initial
    }

    fn version_offset(&self) -> u32 {
        self.target.number() - self.pinned.number()
    }

    /// Maps a version number in a command to this run. Versions below the pinned one stay as they are.
    pub(super) fn translate_version(&self, script_version: u32) -> u32 {
        match script_version >= self.pinned.number() {
            true => script_version + self.version_offset(),
            false => script_version,
        }
    }

    /// Records a command number that the pinned transcript does not have. The pinned run is never renumbered.
    pub(super) fn add_extra_command(&mut self, command: CommandNo) {
        if self.version_offset() > 0 {
            self.extra_commands.insert(command);
        }
    }

    /// Rewrites a result line to use the script's versions and command numbers. Numbers above `latest` are literals
    /// from the script and are left unchanged.
    pub(super) fn translate_result(&self, line: &str, latest: CommandNo) -> String {
        let run_includes_upgrade = self.initial != self.target;
        let line = match run_includes_upgrade {
            // `program` is the first Portcullis release that supports a cluster version.
            true => line.replace(self.target.program(), self.pinned.program()),
            false => line.to_owned(),
        };
        replace_numbers(&line, |preceding_text, number| {
            let is_version = preceding_text.ends_with("version ")
                || (preceding_text.contains("version_activated") && preceding_text.ends_with(": "));
            // Inspection numbers and epochs are command numbers too.
            if [" c", " e", "insp-"]
                .iter()
                .any(|prefix| preceding_text.ends_with(prefix))
            {
                (number <= latest.0).then(|| self.translate_command_number(number))
            } else if run_includes_upgrade && is_version && number >= u64::from(self.target.number()) {
                Some((number - u64::from(self.version_offset())).to_string())
            } else {
                None
            }
        })
    }

    /// Maps a command number to the script's numbering. An extra command is numbered relative to the last command that
    /// the pinned transcript has: `80+1` is the first extra command after command 80.
    fn translate_command_number(&self, number: u64) -> String {
        let pinned = number - self.extra_commands.range(..=CommandNo(number)).count() as u64;
        let trailing_extra_commands = (0..=number)
            .rev()
            .take_while(|no| self.extra_commands.contains(&CommandNo(*no)));
        match trailing_extra_commands.count() {
            0 => pinned.to_string(),
            count => format!("{pinned}+{count}"),
        }
    }
}

/// Masks values that depend on the log position with `_`: entry numbers, an inspection's fusion shard, and that shard's
/// epoch.
pub(crate) fn mask_positions(line: &str) -> String {
    replace_numbers(line, |preceding_text, _| {
        let is_entry = preceding_text.ends_with("entry ")
            || (preceding_text.contains("restored by") && preceding_text.ends_with("from "));
        let is_shard_epoch = preceding_text.strip_suffix(" e").is_some_and(|actor| {
            actor
                .trim_end_matches(|c: char| c.is_ascii_digit())
                .ends_with("fusion/")
        });
        (is_entry || is_shard_epoch || preceding_text.ends_with("fusion/")).then(|| "_".to_owned())
    })
}

/// Calls `replacement` with each whole number in `line` and the text before it. `None` keeps the number.
fn replace_numbers(line: &str, replacement: impl Fn(&str, u64) -> Option<String>) -> String {
    let mut out = String::new();
    let mut consumed = 0;
    while let Some(offset) = line[consumed..].find(|c: char| c.is_ascii_digit()) {
        let start = consumed + offset;
        let rest = &line[start..];
        let word = &rest[..rest.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(rest.len())];
        let replaced = word.parse().ok().and_then(|number| replacement(&line[..start], number));
        out.push_str(&line[consumed..start]);
        out.push_str(replaced.as_deref().unwrap_or(word));
        consumed = start + word.len();
    }
    out + &line[consumed..]
}
