//! Prepares a story for a test against real nodes and a real gateway.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use portcullis_config::policy_to_toml;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::version::Version;

use crate::files::{FileWrite, configure_gateway, render};
use crate::images::Images;
use crate::mishap::Source;
use crate::run::Runner;
use crate::story::{Feature, SUSPECT, Story, container_number};
use crate::traffic::Traffic;

const FIRST_TRUCK_S: u64 = 25;
/// Keeps the alarm from stopping the neighbours too.
const GAP_S_MIN: u64 = 50;
const WRITING_MS_MAX: u64 = 100_000;

/// A short story with a radiation source and two mishaps, on one lane and without people.
pub struct RealTimeStory {
    /// The policy, as TOML.
    pub policy: String,
    /// The name and kind of each device.
    pub scanners: [(String, String); 4],
    /// The path of the gateway's configuration.
    pub gateway_config: PathBuf,
    /// The container with the source.
    pub suspect: String,
    /// Whether each announced container may leave at the end of the story's run in this process.
    pub may_leave: BTreeMap<String, bool>,
    story: Story,
    images: Images,
    /// The remaining writes, once the story has started.
    writes: Option<Vec<FileWrite>>,
}

fn draw_if_suitable(seed: u64) -> Option<Story> {
    let mut story = Story::draw(seed);
    story.use_default_port();
    let idle_s = story.trucks[0].arrives_s - FIRST_TRUCK_S;
    story.trucks.iter_mut().for_each(|truck| truck.arrives_s -= idle_s);
    let traffic = Traffic::of(&story);
    let is_suitable = story.suspect()?.cargo.witness() == Some(Source::Portal)
        && story.mishaps.len() == 2
// These leave the alarm and the image intact, so the story needs no long wait.
&& story.mishaps.iter().all(|(_, mishap)| matches!(mishap.source(), Some(Source::Camera | Source::Scale)))
&& story.trucks.windows(2).all(|pair| pair[1].arrives_s - pair[0].arrives_s >= GAP_S_MIN)
        && ![Feature::Selective, Feature::Analysts, Feature::TrialLane]
            .into_iter()
            .any(|feature| story.has(feature))
        && traffic.backlogs.is_empty()
        && traffic.records.last()?.written_ms < story.start_ms + WRITING_MS_MAX;
    is_suitable.then_some(story)
}

impl RealTimeStory {
    /// Takes the first suitable seed from `first_seed`, and creates its gateway's folders in `root`.
    pub fn prepare(first_seed: u64, root: &Path) -> Result<Self> {
        let story = (first_seed..u64::MAX)
            .find_map(draw_if_suitable)
            .context("no seed is suitable")?;
        let mut runner = Runner::new(Version::NEWEST)?;
        runner.images.uneven_truck = Some(SUSPECT);
        let ledger = runner.play(&story, &[])?.ledger;
        let announced = ledger
            .inspections_from(InspectionNo(0))
            .filter(|case| !case.is_unannounced());
        Ok(Self {
            policy: policy_to_toml(ledger.policy().context("no policy is active")?.1)?,
            scanners: Source::DEVICES.map(|device| (device.scanner(1), crate::node::sensor_of(device).to_string())),
            gateway_config: configure_gateway(&story, &Source::DEVICES, root)?,
            suspect: container_number(SUSPECT),
            may_leave: announced
                .map(|case| (case.equipment.to_string(), ledger.may_leave(case)))
                .collect(),
            story,
            images: runner.images,
            writes: None,
        })
    }

    /// Writes the device files that are due, and returns the container lists that are. The first call starts the story.
    pub fn advance(&mut self, now_ms: u64) -> Result<Vec<Vec<u8>>> {
        if self.writes.is_none() {
            self.story.start_ms = now_ms / 1000 * 1000;
            self.writes = Some(render(&self.story, &Traffic::of(&self.story), &mut self.images)?);
        }
        let mut documents = Vec::new();
        for write in self
            .writes
            .get_or_insert_default()
            .extract_if(.., |write| write.at_ms <= now_ms)
        {
            match &write.scanner {
                Some(scanner) => write.apply(&self.gateway_config.with_file_name(scanner))?,
                None => documents.push(write.with_header()),
            }
        }
        Ok(documents)
    }

    /// Returns whether everything is written.
    pub fn is_finished(&self) -> bool {
        self.writes.as_ref().is_some_and(Vec::is_empty)
    }
}

impl std::fmt::Display for RealTimeStory {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.story.fmt(f)
    }
}
