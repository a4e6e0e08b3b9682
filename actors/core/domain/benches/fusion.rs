//! Benchmarks fusing the evidence of all eight modalities (kinds of evidence source), with 30 steps per sensor, into a
//! verified verdict. As in production, the verdict is computed twice: a fusion shard proposes it, and the ledger
//! recomputes it as a check.
//!
//! Run with `cargo bench -p portcullis-domain --bench fusion`. Sensors report either at the same sample numbers or at
//! staggered ones. Staggering is the worst case, because the stopping rule, which ends a scan early once the evidence
//! is conclusive, is evaluated at every distinct sample. The rule never triggers in this benchmark.
#![allow(clippy::unwrap_used, missing_docs, reason = "benchmarks may panic")]

use std::hint::black_box;

use criterion::{BenchmarkId, Criterion, criterion_group, criterion_main};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality, ReadingRange, Step, Weights};
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{
    CommandNo, DeviceId, Digest, EntryNo, Epoch, InspectionNo, PassNo, SampleNo, SourceId, TerminalId, Timestamp,
};
use portcullis_domain::inspection::{Inspection, RecordedEvidence, Stage};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::policy::Policy;

/// 2026-01-01.
const NOW: Timestamp = Timestamp(1_767_225_600_000);
const STEPS: u32 = 30;

/// Builds evidence with weights between the release and exam thresholds, so that no stopping rule triggers.
fn evidence(sensor_index: u32, modality: Modality, staggered: bool) -> Evidence {
    let is_manifest = modality == Modality::Manifest;
    let steps = if is_manifest { 1 } else { STEPS };
    let sample = |step: u32| match (is_manifest, staggered) {
        (true, _) => 0,
        (false, true) => 1 + 8 * step + sensor_index,
        (false, false) => 1 + step,
    };
    Evidence {
        modality,
        readings: (!is_manifest).then(|| ReadingRange {
            device: DeviceId::new(format!("{modality}-1")).unwrap(),
            boot: 1,
            first: 1,
            last: u64::from(STEPS),
        }),
        digest: Digest::of(modality.as_str().as_bytes()),
        interpreter: "bench/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: NOW,
        findings: Vec::new(),
        steps: (0..steps)
            .map(|step| Step {
                sample: SampleNo(sample(step)),
                ability: DetectionCapability::Clear,
                weights: Weights([-20, 30, -10, 5, 40, 1_700].map(|weight: i32| weight + step as i32)),
            })
            .collect(),
    }
}

fn inspection(staggered: bool) -> Inspection {
    let evidence = (0..).zip(Modality::ALL).map(|(number, modality)| RecordedEvidence {
        entry: EntryNo(u64::from(number)),
        pass: PassNo(u32::from(modality != Modality::Manifest)),
        at: NOW,
        evidence: evidence(number, modality, staggered).into(),
    });
    Inspection {
        no: InspectionNo(1),
        version: CommandNo(1),
        equipment: EquipmentId::new("MSKU1234565").unwrap(),
        terminal: TerminalId::new("north").unwrap(),
        source: SourceId::new("tos").unwrap(),
        other_sources: Vec::new(),
        announced_at: NOW,
        ready_at: NOW,
        due_at: None,
        priority: 0,
        manifest: Manifest {
            goods: vec![GoodsItem {
                commodity_code: "080390".into(),
                ..GoodsItem::default()
            }],
            ..Manifest::default()
        }
        .into(),
        findings: Vec::new(),
        stage: Stage::Released,
        passes: PassNo(1),
        pass_epoch: Epoch(1),
        live_passes: Default::default(),
        pass_complete: true,
        evidence: evidence.collect(),
        conclusion: None,
        adjudications: Vec::new(),
        departed_at: None,
        declarations: Vec::new(),
        attention: portcullis_domain::ruling::RulingState::default(),
        second_look: None,
        rollout: Default::default(),
        visit: Default::default(),
        scans: Vec::new(),
        reports: Vec::new(),
        image_reviews: Vec::new(),
        targeting: Default::default(),
    }
}

/// Computes the verdict as the shard does, then recomputes and compares it as the ledger does.
fn fuse_and_verify(ledger: &Ledger, case: &Inspection, policy: &Policy) -> Verdict {
    let proposed = ledger.compute_verdict(case, policy);
    let recomputed = ledger.compute_verdict(case, policy);
    assert!(recomputed.eq_ignoring_age(&proposed));
    recomputed
}

fn fusion(criterion: &mut Criterion) {
    let (ledger, policy) = (Ledger::new(), Policy::initial());
    let mut group = criterion.benchmark_group("evidence of 8 modalities to a verified result");
    for (name, staggered) in [("samples in common", false), ("samples of their own", true)] {
        let case = inspection(staggered);
        let verdict = fuse_and_verify(&ledger, &case, &policy);
        assert!(!verdict.stopped, "{verdict:?}");
        group.bench_function(BenchmarkId::from_parameter(name), |bench| {
            bench.iter(|| fuse_and_verify(&ledger, black_box(&case), &policy));
        });
    }
    group.finish();
}

criterion_group!(benches, fusion);
criterion_main!(benches);
