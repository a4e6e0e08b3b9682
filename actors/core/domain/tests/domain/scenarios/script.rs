//! Parses and prints scenario scripts. The parent module documents the syntax.

use std::fmt;

use portcullis_domain::version::{Rule, Version};

#[derive(Clone)]
pub(super) struct Script {
    pub(super) steps: Vec<Step>,
}

/// One command and its expected results.
#[derive(Clone)]
pub(super) struct Step {
    /// The comments and blank lines above the command.
    comments: String,
    /// Ordered by version. Empty for the comments at the end of a script.
    pub(super) variants: Vec<Variant>,
}

/// The expected result of a step, starting at a given cluster version.
#[derive(Clone)]
pub(super) struct Variant {
    pub(super) line: usize,
    /// The rule named by the `since` clause. `None` if the variant belongs to the pinned transcript, which is the
    /// script without its `since` clauses.
    pub(super) rule: Option<Rule>,
    /// `None` keeps the command of the previous variant.
    pub(super) command: Option<String>,
    pub(super) result: Vec<String>,
}

impl Variant {
    pub(super) fn min_version(&self) -> Version {
        self.rule.map_or(Version::V1, Rule::since)
    }

    /// Parses `RULE` or `RULE: COMMAND`.
    fn parse_clause(line: usize, clause: &str) -> Result<Self, String> {
        let (name, command) = match clause.split_once(": ") {
            Some((name, command)) => (name, Some(command.to_owned())),
            None => (clause, None),
        };
        let rule = Rule::ALL.iter().find(|rule| format!("{rule:?}") == name);
        let rule = rule.ok_or_else(|| format!("line {line}: {name:?} is not the name of a `Rule`"))?;
        Ok(Self {
            line,
            rule: Some(*rule),
            command,
            result: Vec::new(),
        })
    }
}

impl Step {
    /// Returns the index of the variant that applies at `version` and its command, or `None` if the step is skipped.
    pub(super) fn variant_at(&self, version: Version) -> Option<(usize, &str)> {
        let index = self
            .variants
            .iter()
            .rposition(|variant| variant.min_version() <= version)?;
        let mut applicable = self.variants[..=index].iter().rev();
        Some((index, applicable.find_map(|variant| variant.command.as_deref())?))
    }

    /// Returns the command of the pinned transcript, or `None` if only later versions run this step.
    pub(super) fn pinned_command(&self) -> Option<&str> {
        self.variant_at(Version::V1).map(|(_, command)| command)
    }
}

impl Script {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut steps: Vec<Step> = Vec::new();
        let mut comments = String::new();
        for (line, text) in (1..).zip(text.lines().map(str::trim_end)) {
            if text.is_empty() || text.starts_with('#') {
                comments.extend([text, "\n"]);
            } else if text.starts_with(' ') {
                let misplaced = || format!("line {line}: expected a result or a `since` clause under a command");
                let step = steps.last_mut().filter(|_| comments.is_empty()).ok_or_else(misplaced)?;
                let previous = step.variants.last_mut().ok_or_else(misplaced)?;
                if let Some(result) = text.strip_prefix("    ") {
                    previous.result.push(result.to_owned());
                    continue;
                }
                let variant = Variant::parse_clause(line, text.strip_prefix("  since ").ok_or_else(misplaced)?)?;
                if variant.min_version() <= previous.min_version() {
                    return Err(format!("line {line}: clauses must be in ascending order of version"));
                }
                step.variants.push(variant);
            } else {
                let variant = match text.strip_prefix("since ") {
                    Some(clause) => Variant::parse_clause(line, clause)?,
                    None => Variant {
                        line,
                        rule: None,
                        command: Some(text.to_owned()),
                        result: Vec::new(),
                    },
                };
                if variant.command.is_none() {
                    return Err(format!("line {line}: expected `since RULE: COMMAND`"));
                }
                steps.push(Step {
                    comments: std::mem::take(&mut comments),
                    variants: vec![variant],
                });
            }
        }
        steps.push(Step {
            comments,
            variants: Vec::new(),
        });
        Ok(Self { steps })
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for step in &self.steps {
            f.write_str(&step.comments)?;
            for (index, variant) in step.variants.iter().enumerate() {
                let indent = if index == 0 { "" } else { "  " };
                let rule = variant.rule.map(|rule| format!("since {rule:?}"));
                let heading = Vec::from_iter(rule.into_iter().chain(variant.command.clone()));
                writeln!(f, "{indent}{}", heading.join(": "))?;
                for line in &variant.result {
                    writeln!(f, "    {line}")?;
                }
            }
        }
        Ok(())
    }
}
