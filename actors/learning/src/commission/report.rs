//! What commissioning measured. Every rate is of containers whose shipment the judging model had not seen.

use std::collections::BTreeSet;

use serde::Serialize;

use super::survey::Member;
use crate::recorded::{Rate, Unreadable};

/// The value of [`Report::format`].
pub const FORMAT: &str = "portcullis-commission/1";

/// The content of `report.json`.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// [`FORMAT`].
    pub format: &'static str,
    /// Name of the policy.
    pub policy: String,
    /// Its digest.
    pub policy_digest: String,
    /// The seed of the run.
    pub seed: u64,
    /// The share of honest containers that was to be held.
    pub hold_rate_requested: f64,
    /// Honest containers that are held: those with a scan if a model was trained, else all.
    pub hold_rate: Rate,
    /// Why they are held; a container may count for several reasons.
    pub hold_reasons: Vec<Cause>,
    /// Projected threats that are held.
    pub detection: Option<Rate>,
    /// Holds and detection for laden containers and for empty ones, as far as the scans have them.
    pub by_load: Vec<ByLoad>,
    /// The hold rate by kind of scan; the counts add up to its count. Empty unless a model was trained.
    pub hold_parts: Vec<HoldPart>,
    /// The base policy on the same scans and projections, if a model was trained.
    pub baseline: Option<Baseline>,
    /// Results to check before the policy is used, such as large changes of thresholds.
    pub warnings: Vec<String>,
    /// What was read.
    pub data: Data,
    /// The image model that was trained, if any.
    pub image_model: Option<Training>,
    /// Projected threats by shape, and all together first.
    pub shapes: Vec<Curve>,
    /// Containers that are known to carry something, by class.
    pub real_finds: Vec<Named>,
    /// Whether images are told from other goods than declared.
    pub goods_match: Option<GoodsMatch>,
    /// The radiation portal alone.
    pub portal: Option<Portal>,
    /// The external algorithm beside the built-in model.
    pub algorithm: Option<External>,
    /// The thresholds, before and after.
    pub thresholds: Vec<Thresholds>,
    /// What else differs from the base policy.
    pub changes: Vec<String>,
    /// What these figures do not cover.
    pub limits: Vec<String>,
    /// What more data would bring.
    pub more_data: MoreData,
    /// Scans to look at.
    pub examples: Vec<Example>,
}

/// The rates of the base policy, with its own models and thresholds.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Baseline {
    /// Its name.
    pub policy: String,
    /// Its digest.
    pub policy_digest: String,
    /// As [`Report::hold_rate`].
    pub hold_rate: Rate,
    /// As [`Report::by_load`].
    pub by_load: Vec<ByLoad>,
    /// As [`Report::hold_parts`].
    pub hold_parts: Vec<HoldPart>,
}

/// The part of the hold rate that one kind of scan causes.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct HoldPart {
    /// The first that applies of `cut-off`, `opaque`, `unusable`, `paired`, `other laden` and `other empty`.
    pub kind: &'static str,
    /// Honest scans of this kind.
    pub scans: usize,
    /// Those that are held, as a share of all honest scans.
    pub held: Rate,
}

/// The scans of laden containers, or of those that are declared empty.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct ByLoad {
    /// `laden` or `empty`.
    pub load: &'static str,
    /// The scans as they are.
    pub honest: Holds,
    /// The same with projected threats; none if they got none.
    pub threats: Option<Holds>,
}

/// Containers that are held, by cause. The counts of both causes add up to that of `held`.
#[derive(Debug, Clone, Copy, Serialize)]
#[non_exhaustive]
pub struct Holds {
    /// For any cause.
    pub held: Rate,
    /// For a score or a finding.
    pub found: Rate,
    /// Only because a sensor had no clear view.
    pub not_seen: Rate,
}

/// What was read.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Data {
    /// Containers with a scan or a pass.
    pub containers: usize,
    /// Scans that are presumed honest.
    pub honest_scans: usize,
    /// Shipments that those are of.
    pub shipments: usize,
    /// Portal passes that are presumed honest.
    pub honest_passes: usize,
    /// Containers that are known to carry something.
    pub finds: usize,
    /// Scans that analysts found suspicious, and that no examination has settled; in no rate.
    pub read_as_suspicious: usize,
    /// Scans that analysts found unreadable; in no rate.
    pub read_as_unreadable: usize,
    /// Containers whose declaration is weighed.
    pub declared: usize,
    /// In no rate.
    pub unreadable: Vec<Unreadable>,
    /// Exact copies; in no rate.
    pub duplicates: Vec<Copied>,
    /// Scans that look like another one, and count as the same shipment.
    pub look_alike: Vec<Copied>,
    /// Scans that were judged, but could not train.
    pub untrained: Vec<Unreadable>,
    /// Files that the labels do not name, and declarations without readings.
    pub unused: Vec<String>,
}

/// A file that repeats another.
#[derive(Debug, Clone, Serialize)]
pub struct Copied {
    /// The later one.
    pub file: String,
    /// The earlier one.
    pub of: String,
}

/// A reason for holding honest containers.
#[derive(Debug, Clone, Serialize)]
pub struct Cause {
    /// In words.
    pub reason: String,
    /// How many containers.
    pub count: usize,
    /// The first of them.
    pub example: String,
}

/// An image model.
#[derive(Debug, Clone, Serialize)]
pub struct Training {
    /// What the policy names it by.
    pub digest: String,
    /// Honest scans that trained it.
    pub scans: usize,
    /// Real finds that trained it.
    pub finds: usize,
    /// Suspicious scans whose marks trained it.
    pub suspicious: usize,
    /// Honest reefer units that it compares others with.
    pub reefer_units: usize,
    /// The same for the floors of empty containers.
    pub floors: usize,
    /// The same for their end walls.
    pub end_walls: usize,
}

/// A rate of a group.
#[derive(Debug, Clone, Serialize)]
pub struct Named {
    /// The group.
    pub name: String,
    /// How many of it are held.
    pub held: Rate,
}

/// Detection against hold rate.
#[derive(Debug, Clone, Serialize)]
pub struct Curve {
    /// What is detected, or by what.
    pub name: String,
    /// At the threshold for the requested hold rate.
    pub held: Rate,
    /// At all thresholds.
    pub points: Vec<Point>,
}

/// One threshold.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub struct Point {
    /// The share of honest containers that it holds.
    pub hold_rate: f64,
    /// The share of threats that it holds.
    pub detection: f64,
}

/// The goods match, on scans whose declared heading it could check.
#[derive(Debug, Clone, Serialize)]
pub struct GoodsMatch {
    /// The HS headings that the model knows.
    pub headings: Vec<String>,
    /// Honest scans with one heading that were checked.
    pub checked: Option<Rate>,
    /// Of those, the ones with a mismatch.
    pub false_positives: Option<Rate>,
    /// Scans with a swapped heading that have a mismatch.
    pub swaps_noticed: Option<Rate>,
    /// Scans with a swapped heading that the policy holds.
    pub swaps_held: Option<Rate>,
}

/// The radiation portal.
#[derive(Debug, Clone, Serialize)]
pub struct Portal {
    /// Honest passes that it holds.
    pub held: Rate,
    /// The same for each portal, if there are several.
    pub by_portal: Vec<Named>,
    /// Quiet passes with a source.
    pub injected: Vec<Injected>,
}

/// One source at one strength.
#[derive(Debug, Clone, Serialize)]
pub struct Injected {
    /// Behind a centimetre of steel.
    pub nuclide: String,
    /// Its peak count rate over the mean rate of the pass.
    pub strength: f64,
    /// Passes that are held.
    pub held: Rate,
}

/// An external algorithm.
#[derive(Debug, Clone, Serialize)]
pub struct External {
    /// `NAME:VERSION`.
    pub model: String,
    /// Its sensor kind in the policy.
    pub kind: String,
    /// Scores with their weights in decibans; all weights are 0 if the score does not rise with a threat.
    pub calibration: Vec<(f64, f64)>,
    /// The built-in model alone, the algorithm alone, and both, each at its own threshold for the hold rate.
    pub curves: Vec<Curve>,
}

/// A family's thresholds above its prior, in decibans.
#[derive(Debug, Clone, Serialize)]
pub struct Thresholds {
    /// The family.
    pub family: String,
    /// Review and exam in the base policy.
    pub before: [f64; 2],
    /// Review and exam now.
    pub after: [f64; 2],
}

/// What more data would bring.
#[derive(Debug, Clone, Default, Serialize)]
pub struct MoreData {
    /// The interval that the requested hold rate would have.
    pub intervals: Vec<Outlook>,
    /// Detection at the requested hold rate, by the number of training scans.
    pub learning_curve: Vec<Named>,
    /// What to collect.
    pub advice: Vec<String>,
}

/// The exact interval of the hold rate with so many shipments.
#[derive(Debug, Clone, Serialize)]
pub struct Outlook {
    /// How many.
    pub shipments: u64,
    /// Lower end.
    pub low: f64,
    /// Upper end.
    pub high: f64,
}

/// A scan with its verdict.
#[derive(Debug, Clone, Serialize)]
pub struct Example {
    /// Its file or inspection.
    pub name: String,
    /// What it shows, and what became of it.
    pub caption: String,
    /// Columns and rows of the scan, which the boxes refer to.
    pub size: (u32, u32),
    /// Where a threat was projected: left, top, right, bottom.
    pub threat: Option<[u32; 4]>,
    /// What the model marked.
    pub marks: Vec<[u32; 4]>,
    /// The image with square pixels.
    #[serde(skip)]
    pub jpeg: Vec<u8>,
}

impl ByLoad {
    /// Projected threats that are found in laden containers. A hold for lack of a clear view does not count.
    pub fn laden_detection(loads: &[Self]) -> Option<Rate> {
        Some(loads.iter().find(|one| one.load == "laden")?.threats?.found)
    }
}

impl Data {
    pub(super) fn count(&mut self, members: &[Member<'_>]) {
        let honest = || members.iter().filter(|one| one.container.is_honest());
        let scans = || honest().filter(|one| one.has_scan);
        let is_declared = |one: &&Member<'_>| one.evidence.iter().any(|evidence| !evidence.modality.is_measured());
        self.containers = members.len();
        self.honest_scans = scans().count();
        self.shipments = BTreeSet::from_iter(scans().map(|one| one.shipment)).len();
        self.honest_passes = honest().filter(|one| one.has_pass).count();
        self.finds = members.iter().filter(|one| one.container.is_find()).count();
        self.read_as_suspicious = members.iter().filter(|one| one.container.is_suspicious()).count();
        self.read_as_unreadable = members.len() - honest().count() - self.finds - self.read_as_suspicious;
        self.declared = members.iter().filter(is_declared).count();
    }
}

impl Named {
    pub(super) fn of(name: &str, held: Option<Rate>) -> Option<Self> {
        held.map(|held| Self {
            name: name.to_owned(),
            held,
        })
    }
}
