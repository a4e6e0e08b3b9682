//! Repeats the trials under the base policy, to show whether training helped.

use portcullis_domain::evidence::Modality;
use portcullis_domain::reading::ReadingContent;

use super::figures::Figures;
use super::judging::{Trial, of_documents, of_scan};
use super::report::Baseline;
use super::source::strips_of;
use super::trials::{Projection, Tried, as_readings};
use super::{CommissionError, Run, hold_parts};
use crate::parallel;
use crate::projection::project;

/// Measures the base policy. `run` must have that policy as its draft, with all of its models. Returns `None` if there
/// are no compliant scans.
pub(super) fn measure(
    run: &Run<'_>,
    new: &Figures<'_>,
    progress: &dyn Fn(u64, u64),
) -> Result<Option<Baseline>, CommissionError> {
    let honest: Vec<&Tried<'_>> = new.honest().collect();
    let tried = parallel::map(&honest, &|one| repeat(run, one), progress);
    let tried = tried.into_iter().collect::<Result<Vec<_>, _>>()?;
    let figures = Figures {
        policy: run.draft,
        unset: run.draft,
        tried: &tried,
        hold_rate: new.hold_rate,
        now: new.now,
    };
    let hold_rate = figures.held(tried.iter().map(|one| &one.plain));
    Ok(hold_rate.map(|hold_rate| Baseline {
        policy: run.draft.name.clone(),
        policy_digest: run.draft.digest().to_string(),
        hold_rate,
        by_load: figures.by_load(),
        hold_parts: hold_parts::split(&figures),
    }))
}

fn repeat<'a>(run: &Run<'_>, tried: &Tried<'a>) -> Result<Tried<'a>, CommissionError> {
    let member = tried.plain.member;
    let readings = run.reread(member, Modality::Radiography)?;
    let (manifest, strips) = (&member.container.manifest, strips_of(&readings));
    let mut declaration = of_documents(run, member.container);
    declaration.retain(|one| one.modality == Modality::Manifest);
    let judge = |new: &Trial<'a>, readings: Vec<ReadingContent>| {
        let mut evidence = of_scan(run, &run.models.images, false, manifest, readings);
        // The raw scores of external algorithms do not depend on the policy.
        let scores = new
            .evidence
            .iter()
            .filter(|one| one.modality != Modality::Radiography && run.draft.accepts(one));
        evidence.extend(scores.chain(&declaration).cloned());
        Trial {
            member,
            evidence,
            sensor: new.sensor,
        }
    };
    let projections = Vec::from_iter(tried.projections.iter().filter_map(|one| {
        let projected = project(&strips, manifest, one.shape, one.seed)?;
        Some(Projection {
            trial: judge(&one.trial, as_readings(projected.strips)),
            shape: one.shape,
            seed: one.seed,
            half: None,
        })
    }));
    Ok(Tried {
        plain: judge(&tried.plain, readings),
        half: None,
        projections,
        swapped: None,
        calibration: Vec::new(),
    })
}
