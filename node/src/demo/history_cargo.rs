//! Generates the goods, contraband finds and X-ray images for the demo's history, using the same simulator as the live
//! traffic.

use std::cell::RefCell;

use bytes::Bytes;
use ed25519_dalek::SigningKey;
use portcullis_client::device::ReadingSigner;
use portcullis_config::{all_detectors_policy, shipped_models};
use portcullis_detectors::{LearnedModel, LearnedModels};
use portcullis_domain::casework::ImageMark;
use portcullis_domain::evidence::{Evidence, Modality, ThreatFamily};
use portcullis_domain::examination::{Find, Quantity};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, SampleNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::{Document, Manifest};
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::ReadingContent;
use portcullis_learning::screening::{ScreeningInput, screen};
use portcullis_reports::simulation::Cargo;
use portcullis_simulator::{ConcealedItem, PortOptions, PortPlan, ReadingSource, SensorSet, Visit};
use portcullis_wire::reading::encode_signed_reading;
use portcullis_wire::reading_blob::readings_to_blob;

use crate::simulated_port::TERMINAL;

/// Number of visits to generate. The history reuses their cargo, which repeats after roughly this many containers.
const LOAD_POOL_SIZE: u32 = 3_000;

pub(super) struct HistoryCargo {
    /// Visits of non-empty containers that carry only declared goods.
    loads: Vec<Visit>,
    source: ReadingSource,
    key: SigningKey,
    policy: Policy,
    models: LearnedModels,
    /// The signed images, as a lane stores them.
    pub(super) images: RefCell<Vec<(Digest, Bytes)>>,
}

impl HistoryCargo {
    pub(super) fn new(seed: u64, cargo: portcullis_simulator::CargoModel) -> anyhow::Result<Self> {
        // Invert the seed so that the loads differ from the live traffic.
        let plan = PortPlan::new(!seed, LOAD_POOL_SIZE, PortOptions::for_terminal(TERMINAL)?);
        let is_compliant_load = |visit: &&Visit| visit.truth.is_compliant() && !visit.announcement.manifest.empty;
        let policy = all_detectors_policy()?;
        let find_shipped_model = |digest: &Digest| {
            let bytes = shipped_models()
                .into_iter()
                .find(|bytes| Digest::of(bytes) == *digest)?;
            LearnedModel::read(bytes).ok()
        };
        Ok(Self {
            loads: plan.visits().iter().filter(is_compliant_load).cloned().collect(),
            source: ReadingSource::new(seed, SensorSet::Full).with_cargo(cargo),
            key: SigningKey::from_bytes(&rand::random()),
            models: LearnedModels::for_policy(&policy, find_shipped_model),
            policy,
            images: RefCell::default(),
        })
    }

    fn visit_for(&self, container: u64) -> &Visit {
        &self.loads[container as usize % self.loads.len()]
    }

    /// Returns the bounding box of the heaviest hidden object in an image.
    fn hidden_object_mark(&self, visit: &Visit, image: &[ReadingContent]) -> Option<ImageMark> {
        let ReadingContent::ImageStrip(last) = image.last()? else {
            return None;
        };
        let (width, height) = (last.first_column + last.width, last.height);
        let hidden = self.source.sensors().scan_truth(visit)?.hidden;
        let bounds = hidden.into_iter().max_by_key(|object| object.mass_g)?.bounds;
        let mark = ImageMark {
            view: Modality::Radiography,
            left: bounds.columns.start * 10_000 / width,
            top: bounds.rows.start * 10_000 / height,
            right: bounds.columns.end * 10_000 / width,
            bottom: bounds.rows.end * 10_000 / height,
        };
        mark.check().is_ok().then_some(mark)
    }
}

/// Returns the mass of a container's contraband in grams, between 150 and 450 kg.
fn hidden_mass_g(container: u64) -> u64 {
    (150 + container * 37 % 301) * 1_000
}

impl Cargo for HistoryCargo {
    fn manifest(&self, container: u64) -> Manifest {
        Manifest {
            parties: Vec::new(),
            document: Some(Document {
                digest: Digest::of(&container.to_be_bytes()),
                format: "simulated/1".into(),
                reference: Some(format!("PAST-{container:06}").into()),
            }),
            ..Manifest::clone(&self.visit_for(container).announcement.manifest)
        }
    }

    fn find(&self, container: u64) -> Find {
        let goods = match self
            .visit_for(container)
            .announcement
            .manifest
            .dispatch_country
            .as_str()
        {
            "AR" | "BR" | "CL" | "CO" | "CR" | "EC" | "MX" | "PA" | "PE" => "cocaine",
            _ => ["cannabis", "heroin", "methamphetamine", "cocaine"][container as usize % 4],
        };
        Find {
            family: ThreatFamily::Narcotics,
            goods: goods.to_owned(),
            quantity: Some(Quantity {
                thousandths: hidden_mass_g(container),
                unit: "kg".to_owned(),
            }),
            value: None,
            hiding_place: String::new(),
            subcategory: None,
        }
    }

    fn scanner_key(&self) -> [u8; 32] {
        self.key.verifying_key().to_bytes()
    }

    fn scan(
        &self,
        container: u64,
        has_contraband: bool,
        case: &Inspection,
        evidence: &mut Evidence,
    ) -> Option<ImageMark> {
        let mut visit = self.visit_for(container).clone();
        if has_contraband {
            let (family, mass_g) = (ThreatFamily::Narcotics, hidden_mass_g(container));
            visit.truth.families.insert(family);
            visit.truth.concealed.push(ConcealedItem { family, mass_g });
            visit.truth.true_mass_g += mass_g;
        }
        let image = Vec::from_iter(
            self.source
                .readings(Modality::Radiography, &visit)
                .map(|(_, strip)| strip),
        );
        let mark = has_contraband
            .then(|| self.hidden_object_mark(&visit, &image))
            .flatten();

        let (at, range) = (evidence.captured_at, evidence.readings.as_mut()?);
        range.last = image.len() as u64;
        let scanner = ReadingSigner::new(range.device.clone(), range.boot, self.key.clone());
        let sign = |(sample, strip)| {
            scanner.sign_next_reading(
                strip,
                at,
                Some((case.no, case.passes)),
                Some(&case.equipment),
                SampleNo(sample),
            )
        };
        let signed = (1..).zip(image.iter().cloned()).map(sign);
        let signed = readings_to_blob(&Vec::from_iter(signed.map(|item| encode_signed_reading(&item))));
        evidence.digest = Digest::of(&signed);
        self.images.borrow_mut().push((evidence.digest, signed.into()));

        let input = ScreeningInput {
            manifest: self.manifest(container),
            sensors: vec![(Modality::Radiography, image)],
            ..ScreeningInput::default()
        };
        let screened = screen(&self.policy, &self.models, &input, at).evidence;
        evidence.findings = screened.into_iter().flat_map(|item| item.findings).collect();
        // The history generator supplies its own scores, all at sample 1. Drop `ImageWeighed`, the finding that carries
        // the image model's score, and move the remaining findings to sample 1.
        evidence
            .findings
            .retain(|sample_finding| sample_finding.finding.code != FindingCode::ImageWeighed);
        evidence
            .findings
            .iter_mut()
            .for_each(|sample_finding| sample_finding.sample = SampleNo(1));
        mark
    }
}
