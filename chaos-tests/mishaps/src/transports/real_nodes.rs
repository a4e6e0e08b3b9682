//! Prepares a seed's story for a test that plays it against real nodes, over each transport.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use portcullis_config::policy_to_toml;
use portcullis_domain::evidence::Modality;
use portcullis_domain::reading::ReadingContent;
use portcullis_domain::version::Version;

use super::{GAP_S, outcome};
use crate::files::{FileWrite, configure_gateway, render};
use crate::images::Images;
use crate::mishap::{DeviceFault, Field, FieldFault, Mishap, Source};
use crate::node::sensor_of;
use crate::run::Runner;
use crate::story::{self, Cargo, Feature, SUSPECT, Story, container_number};
use crate::traffic::Traffic;

/// An ordinary truck and then a threat, on lane 1 and without people.
pub struct TransportStory {
    /// The seed, its port and its trucks.
    pub description: String,
    /// The policy, as TOML.
    pub policy: String,
    /// The condition of the rule that selects containers, unless all are scanned.
    pub rule: Option<String>,
    /// The container lists.
    pub documents: Vec<Vec<u8>>,
    /// Each truck's container, with the readings of its sensors.
    pub trucks: Vec<(String, BTreeMap<Modality, Vec<ReadingContent>>)>,
    /// The stages, checks and alarms at the end of the story's run in this process, as one line each.
    pub outcome: BTreeSet<String>,
    story: Story,
    images: RefCell<Images>,
}

fn draw(seed: u64) -> Story {
    let (mut story, kept) = (super::draw(seed), [SUSPECT - 1, SUSPECT]);
    story.trucks.retain(|truck| kept.contains(&truck.id));
    story.mishaps.retain(|(id, _)| kept.contains(id));
    story.features.remove(&Feature::Analysts);
    story
}

impl TransportStory {
    /// The name to put on a watch list.
    pub const LISTED_PARTY: &str = story::LISTED_PARTY;
    /// The bill to put on hold.
    pub const HELD_BILL: &str = story::HELD_BILL;

    /// Returns the first seeds with a source behind a copied image, a source behind a stuck portal that is required,
    /// and excess mass beside a wrong background.
    pub fn default_seeds() -> Vec<u64> {
        let wrong = |source, field| Mishap::Field(source, field, FieldFault::Wrong);
        let wanted = [
            (Cargo::GammaSource, wrong(Source::Image, Field::Pixels), false),
            (
                Cargo::NeutronSource,
                Mishap::Device(Source::Portal, DeviceFault::Stuck),
                true,
            ),
            (Cargo::ExcessMass, wrong(Source::Portal, Field::Background), false),
        ];
        let first_seed = |(cargo, mishap, needs_portal)| {
            (0..u64::MAX).find(|seed| {
                let story = draw(*seed);
                story.mishaps == [(SUSPECT, mishap)]
                    && story.trucks[1].cargo == cargo
                    && story.has(Feature::PortalRequired) == needs_portal
                    && !story.has(Feature::Selective)
            })
        };
        wanted.into_iter().filter_map(first_seed).collect()
    }

    /// Draws a seed's story, and plays it in this process.
    pub fn prepare(seed: u64) -> Result<Self> {
        let (mut story, mut runner) = (draw(seed), Runner::new(Version::NEWEST)?);
        runner.images.uneven_truck = Some(SUSPECT);
        let mut outcome = outcome(&mut runner, &story)?;
        // Only a copy of the ledger can try a release without changing the case.
        outcome.retain(|line| !line.ends_with("needs one officer"));
        story.live_devices = &Source::DEVICES;
        let run = runner.play(&story, &[])?;
        let (policy, mut trucks) = (run.ledger.policy().context("no policy is active")?.1, Vec::new());
        for (id, records) in &run.live_passes {
            let (number, interpreter) = (container_number(*id), &mut runner.installation.interpreter);
            let case = run.ledger.open_inspection(&number.parse()?).context("unknown visit")?;
            let results = records
                .iter()
                .flat_map(|record| interpreter.readings(policy, case, record));
            trucks.push((
                number,
                results.map(|item| (item.evidence.modality, item.readings)).collect(),
            ));
        }
        let mut documents = render(&story, &run.traffic, &mut runner.images)?;
        documents.retain(|write| write.scanner.is_none());
        let rule = format!("container.dispatch_country=='{}'", story::TARGETED_COUNTRY);
        Ok(Self {
            description: format!("seed {seed}\n{story}"),
            policy: policy_to_toml(policy)?,
            rule: story.has(Feature::Selective).then_some(rule),
            documents: documents.iter().map(FileWrite::with_header).collect(),
            trucks,
            outcome,
            story,
            images: runner.images.into(),
        })
    }

    /// Creates folders in `root` for the devices that are not `live`. Returns the gateway's configuration, and the
    /// kind of each of those devices by its name.
    pub fn configure_gateway(&self, live: &[Modality], root: &Path) -> Result<(PathBuf, BTreeMap<String, Modality>)> {
        let mut devices = Source::DEVICES.to_vec();
        devices.retain(|device| !live.contains(&sensor_of(*device)));
        let scanners = devices.iter().map(|device| (device.scanner(1), sensor_of(*device)));
        Ok((configure_gateway(&self.story, &devices, root)?, scanners.collect()))
    }

    /// Returns what the devices write if the truck with this index reaches the portal at `now_ms`.
    pub fn files(&self, truck: usize, now_ms: u64) -> Result<Vec<FileWrite>> {
        let mut story = self.story.clone();
        story.start_ms = (now_ms / 1000 - story.trucks[truck].arrives_s) * 1000;
        let mut writes = render(&story, &Traffic::of(&story), &mut self.images.borrow_mut())?;
        writes.retain(|write| (now_ms..now_ms + GAP_S * 1000).contains(&write.at_ms));
        Ok(writes)
    }
}
