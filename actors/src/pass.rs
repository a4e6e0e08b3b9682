//! A pass under way: which sensors take part, and what they have said so far.

use std::collections::BTreeMap;
use std::sync::Arc;

use portcullis_domain::command::AbortCause;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::finding::Finding;
use portcullis_domain::fusion::{Case, FusionRule};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, PassNo, SampleNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::SignedReading;
use portcullis_domain::scans::FIRST_SCAN_PASS;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio::time::error::Elapsed;

use crate::source::{SOURCE_BYTES_MAX, Source, kept_bytes};

/// Where a pass stands, as its lane sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Sensors measure.
    Measuring,
    /// Every sensor has said everything; readings are being kept and evidence recorded.
    Recording,
    /// It broke off; the ledger is told.
    Aborting(AbortCause),
}

/// A pass under way.
pub(crate) struct Pass {
    pub(crate) inspection: InspectionNo,
    pub(crate) pass: PassNo,
    pub(crate) equipment: EquipmentId,
    /// The case as it was when the pass began: what is declared does not change during a pass.
    pub(crate) case: Arc<Inspection>,
    pub(crate) started_at: Timestamp,
    pub(crate) started: Instant,
    pub(crate) sources: BTreeMap<DeviceId, Source>,
    pub(crate) stop_sent: bool,
    pub(crate) phase: Phase,
    /// It waits for external algorithms. Their timeout applies meanwhile, and not that of the pass.
    pub(crate) scoring: bool,
    /// Its evidence is on its way to the ledger, or there.
    pub(crate) submitted: bool,
    /// Readings that are being kept while others still come.
    pub(crate) on_their_way: Vec<JoinHandle<Result<(), Elapsed>>>,
    /// About the whole pass, such as sensors that were not there.
    pub(crate) findings: Vec<Finding>,
}

impl Pass {
    /// It scans a container that needs no pass. The ledger learns of it only by its evidence.
    pub(crate) fn is_repeat(&self) -> bool {
        self.pass >= FIRST_SCAN_PASS
    }

    /// Every sensor has said everything.
    pub(crate) fn is_complete(&self) -> bool {
        self.sources.values().all(|source| source.ended)
    }

    /// The first sample at which enough is known, as far as every sensor has spoken.
    pub(crate) fn enough(&self, policy: &Policy, now: Timestamp) -> Option<SampleNo> {
        let running = self.sources.values().filter(|source| !source.ended);
        if running.clone().any(|source| source.modality.scans_the_length()) {
            return None;
        }
        let through = running.map(|source| source.last_sample).min()?;
        let measured: Vec<Evidence> = self.sources.values().filter_map(Source::evidence).collect();
        let evidence: Vec<&Evidence> = self.case.manifest_evidence().into_iter().chain(&measured).collect();
        let case = Case {
            manifest: &self.case.manifest,
            evidence: &evidence,
            passes: self.pass.0,
            now,
            adrift: &[],
            findings: &[],
        };
        // Under every cluster version: it never stops sooner than the older rule.
        FusionRule::AllEvidence.first_stop(policy, &case, through)
    }

    /// Whether the readings of the pass, and those of this sensor, may have one more.
    pub(crate) fn has_room(&self, device: &DeviceId, reading: &SignedReading, bytes_max: usize) -> bool {
        let more = kept_bytes(reading);
        let all: usize = self.sources.values().map(Source::bytes).sum();
        let own = self.sources.get(device).map_or(0, Source::bytes);
        all + more <= bytes_max && own + more <= SOURCE_BYTES_MAX
    }

    /// The readings of all sensors that were not handed over yet, to be kept.
    pub(crate) fn take_readings(&mut self) -> Vec<(Digest, Arc<[u8]>)> {
        self.sources.values_mut().filter_map(Source::take_readings).collect()
    }

    /// What the sensors say, in the order of their ids.
    pub(crate) fn evidence(&mut self) -> Vec<Evidence> {
        self.findings
            .extend(self.sources.values().flat_map(Source::all_refused));
        // What concerns the whole pass stands with the first that speaks: one that speaks later may not count, if enough was
        // known before.
        let speaking = self.sources.values_mut().filter(|source| source.evidence().is_some());
        if let Some(first) = speaking.min_by_key(|source| source.speaks_from()) {
            for finding in &self.findings {
                first.note_from(SampleNo(0), finding.clone());
            }
        }
        self.sources.values().filter_map(Source::evidence).collect()
    }
}
