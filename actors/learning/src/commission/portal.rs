//! Evaluates the radiation portal under the policy, on compliant passes with and without injected sources. Does not
//! change thresholds.

use std::collections::BTreeMap;

use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::Policy;

use super::injection::{NUCLIDES, STRENGTHS, inject};
use super::judging::{Trial, of_pass};
use super::rates::rate;
use super::report::{Injected, Named, Portal};
use super::shipments::shuffled;
use super::survey::Member;
use super::{CommissionError, Run};
use crate::noise::Noise;
use crate::parallel;

/// Maximum number of passes used for injection. Each is tested with every nuclide at every strength.
const INJECTED_MAX: usize = 40;
const INJECTED_MAX_QUICK: usize = 6;

fn alone<'a>(member: &Member<'a>) -> Member<'a> {
    let mut member = member.clone();
    member.evidence.retain(|one| one.modality == Modality::Radiation);
    member
}

/// Returns a trial that uses the member's evidence unchanged.
pub(super) fn as_recorded<'a>(member: &'a Member<'a>) -> Trial<'a> {
    Trial {
        member,
        evidence: Vec::new(),
        sensor: Modality::Radiation,
    }
}

/// Measures the portal's false positive and detection rates. Returns `None` if there are no compliant passes.
pub(super) fn measure(
    run: &Run<'_>,
    policy: &Policy,
    members: &[Member<'_>],
    progress: &dyn Fn(u64, u64),
) -> Result<Option<Portal>, CommissionError> {
    let now = run.options.now;
    let honest = members.iter().filter(|one| one.has_pass && one.container.is_honest());
    let honest: Vec<Member<'_>> = honest.map(alone).collect();
    let outcomes: Vec<(&Member<'_>, bool)> = honest
        .iter()
        .map(|one| (one, as_recorded(one).is_held(policy, now)))
        .collect();
    let Some(held) = rate(outcomes.iter().copied()) else {
        return Ok(None);
    };
    let mut portals: BTreeMap<&str, Vec<(&Member<'_>, bool)>> = BTreeMap::new();
    for outcome in &outcomes {
        portals.entry(&outcome.0.container.portal).or_default().push(*outcome);
    }
    let several = portals.len() > 1;

    let quiet = outcomes.iter().filter(|(_, held)| !held).map(|(member, _)| *member);
    let mut quiet = shuffled(quiet.collect(), run.options.seed);
    quiet.truncate(if run.options.quick {
        INJECTED_MAX_QUICK
    } else {
        INJECTED_MAX
    });
    let sources: Vec<(&str, f64)> = NUCLIDES
        .iter()
        .flat_map(|nuclide| STRENGTHS.map(|strength| (*nuclide, strength)))
        .collect();
    let try_sources = |member: &&Member<'_>| {
        let pass = run.reread(member, Modality::Radiation)?;
        let mut noise = Noise::new(run.options.seed, 1 + member.at as u64);
        let held = sources.iter().map(|(nuclide, strength)| {
            let evidence = of_pass(run, member.container, inject(&pass, nuclide, *strength, &mut noise));
            Trial {
                evidence,
                ..as_recorded(member)
            }
            .is_held(policy, now)
        });
        Ok(held.collect::<Vec<bool>>())
    };
    let tried: Result<Vec<Vec<bool>>, CommissionError> =
        parallel::map(&quiet, &try_sources, progress).into_iter().collect();
    let tried = tried?;
    let injected = sources.iter().enumerate().filter_map(|(nth, (nuclide, strength))| {
        Some(Injected {
            nuclide: (*nuclide).to_owned(),
            strength: *strength,
            held: rate(quiet.iter().zip(&tried).map(|(member, held)| (*member, held[nth])))?,
        })
    });
    let by_portal = portals.into_iter().filter(|_| several);
    Ok(Some(Portal {
        held,
        by_portal: by_portal
            .filter_map(|(name, outcomes)| Named::of(name, rate(outcomes)))
            .collect(),
        injected: injected.collect(),
    }))
}
