//! Checks calibration by group: whether a group's find rate matches that of other containers with the same risk score.
//!
//! If the score overstates a group's risk, its selected containers hold fewer threats than predicted. The examination
//! hit rate barely shows that shortfall, because scanning has already filtered out compliant containers. The random
//! sample alone has too few finds to show it. This module therefore counts finds among all containers that were scanned
//! or selected for examination, randomly or not.

use std::collections::BTreeMap;

use portcullis_domain::selection::Channel;

use super::groups::{Contrast, Group, Strata};
use crate::facts::Facts;

/// Find rates for scans and for examinations. They are compared separately, because examinations find more.
#[derive(Debug)]
pub(super) struct Calibration(Strata<2>);

impl Calibration {
    pub(super) fn new() -> Self {
        Self(Strata::new())
    }

    /// Counts a container if it has a risk score and its scan or examination has an outcome.
    pub(super) fn add(&mut self, facts: &Facts) {
        let Some(selection) = facts.selection.filter(|selected| selected.risk.is_some()) else {
            return;
        };
        if selection.channel == Channel::Examination {
            self.0.add(facts, [None, facts.had_threat()]);
        } else if facts.is_scanned() {
            let found = facts.had_threat().or(facts.is_decided().then_some(false));
            self.0.add(facts, [found, None]);
        }
    }

    pub(super) fn contrasts(&self) -> BTreeMap<Group, Contrast> {
        let pooled = |(group, [mut scans, examinations]): (Group, [Contrast; 2])| {
            scans.merge(&examinations);
            (group, scans)
        };
        self.0.contrasts().into_iter().map(pooled).collect()
    }
}
