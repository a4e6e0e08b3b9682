//! Evaluates the radiation portal under the policy. Uses the recorded passes of compliant containers, both unchanged
//! and with the counts of a simulated radioactive source added ("injected"). Does not change thresholds.

use std::collections::BTreeMap;

use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::Policy;

use super::injection::{NUCLIDES, STRENGTHS, inject};
use super::rates::hit_rate;
use super::report::{GroupRate, InjectionResult, PortalReport};
use super::scoring::{Trial, portal_evidence};
use super::shipments::shuffled;
use super::survey::DatasetMember;
use super::{CommissionError, RunContext};
use crate::noise::SeededRng;
use crate::parallel;

/// Maximum number of passes used for injection. Each is tested with every nuclide at every strength.
const INJECTED_PASSES_MAX: usize = 40;
const INJECTED_PASSES_MAX_QUICK: usize = 6;

fn with_radiation_evidence_only<'a>(member: &DatasetMember<'a>) -> DatasetMember<'a> {
    let mut member = member.clone();
    member
        .evidence
        .retain(|evidence| evidence.modality == Modality::Radiation);
    member
}

/// Returns a trial that uses the member's evidence unchanged.
pub(super) fn unmodified_trial<'a>(member: &'a DatasetMember<'a>) -> Trial<'a> {
    Trial {
        member,
        evidence: Vec::new(),
        sensor: Modality::Radiation,
    }
}

/// Measures the portal's false positive and detection rates. Returns `None` if there are no compliant passes.
pub(super) fn measure(
    run: &RunContext<'_>,
    policy: &Policy,
    members: &[DatasetMember<'_>],
    progress: &dyn Fn(u64, u64),
) -> Result<Option<PortalReport>, CommissionError> {
    let now = run.options.now;
    let compliant = members
        .iter()
        .filter(|item| item.has_pass && item.container.is_compliant());
    let compliant: Vec<DatasetMember<'_>> = compliant.map(with_radiation_evidence_only).collect();
    let outcomes: Vec<(&DatasetMember<'_>, bool)> = compliant
        .iter()
        .map(|item| (item, unmodified_trial(item).is_held(policy, now)))
        .collect();
    let Some(held) = hit_rate(outcomes.iter().copied()) else {
        return Ok(None);
    };
    let mut portals: BTreeMap<&str, Vec<(&DatasetMember<'_>, bool)>> = BTreeMap::new();
    for outcome in &outcomes {
        portals.entry(&outcome.0.container.portal).or_default().push(*outcome);
    }
    let has_multiple_portals = portals.len() > 1;

    let released = outcomes.iter().filter(|(_, held)| !held).map(|(member, _)| *member);
    let mut released = shuffled(released.collect(), run.options.seed);
    released.truncate(if run.options.quick {
        INJECTED_PASSES_MAX_QUICK
    } else {
        INJECTED_PASSES_MAX
    });
    let sources: Vec<(&str, f64)> = NUCLIDES
        .iter()
        .flat_map(|nuclide| STRENGTHS.map(|strength| (*nuclide, strength)))
        .collect();
    let is_held_with_each_source = |member: &&DatasetMember<'_>| {
        let pass = run.reread(member, Modality::Radiation)?;
        let mut rng = SeededRng::new(run.options.seed, 1 + member.source_index as u64);
        let held = sources.iter().map(|(nuclide, strength)| {
            let evidence = portal_evidence(run, member.container, inject(&pass, nuclide, *strength, &mut rng));
            Trial {
                evidence,
                ..unmodified_trial(member)
            }
            .is_held(policy, now)
        });
        Ok(held.collect::<Vec<bool>>())
    };
    let results: Result<Vec<Vec<bool>>, CommissionError> =
        parallel::map(&released, &is_held_with_each_source, progress)
            .into_iter()
            .collect();
    let results = results?;
    let injected = sources.iter().enumerate().filter_map(|(index, (nuclide, strength))| {
        Some(InjectionResult {
            nuclide: (*nuclide).to_owned(),
            strength: *strength,
            held: hit_rate(
                released
                    .iter()
                    .zip(&results)
                    .map(|(member, held)| (*member, held[index])),
            )?,
        })
    });
    let by_portal = portals.into_iter().filter(|_| has_multiple_portals);
    Ok(Some(PortalReport {
        held,
        by_portal: by_portal
            .filter_map(|(name, outcomes)| GroupRate::from_rate(Detail::verbatim(name), hit_rate(outcomes)))
            .collect(),
        injected: injected.collect(),
    }))
}
