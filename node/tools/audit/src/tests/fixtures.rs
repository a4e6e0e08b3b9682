//! Test fixtures: a ledger-generated log with signed readings, and packs of that log signed with its key.

use std::collections::BTreeMap;
use std::path::PathBuf;

use ed25519_dalek::{Signer as _, SigningKey};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::evidence::{Modality, ReadingRange, Weights};
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, LaneId, PassNo, SampleNo, Timestamp};
use portcullis_domain::inspection::Ruling;
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::merkle::{leaf_hash, root_of};
use portcullis_domain::policy::{Policy, SelectionPolicy, Tier};
use portcullis_domain::reading::{Reading, ReadingContent, ReadingHeader, SignedReading, Weighing};
use portcullis_domain::ruling::FourEyesRule;
use portcullis_domain::selection::SelectionInputs;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::targeting::Action;
use portcullis_domain::version::Version;
use portcullis_driver::LedgerDriver;
use portcullis_driver::build::{self, CLUSTER};
use portcullis_tlog::proof::{prove_consistency, prove_inclusion};
use portcullis_tlog::{Checkpoint, ConsistencyProof, KeyChain, Receipt, Signer, TrustedKeys, origin};
use portcullis_wire::reading::encode_reading;
use tempfile::TempDir;

use crate::{
    Attachment, ConfigurationSelector, FORMAT, OmissionReason, Pack, PackManifest, Report, Scope, Writer, verify,
};

pub(super) const SUSPECT: &str = "MSKU1234565";
pub(super) const COMPLIANT: &str = "CSQU3054383";
pub(super) const SALT: [u8; 16] = [5; 16];
pub(super) const NOTE: &[u8] = b"tip from the harbour police";
const DRAW_KEY: SecretKey = SecretKey([9; 32]);
const LANE: LaneId = LaneId(1);
const WEIGHBRIDGE_KEY: [u8; 32] = [3; 32];

/// An editable log. Packs are signed when written, so edits simulate a forger who has the log's key.
#[derive(Clone, Default)]
pub(super) struct Log {
    pub(super) leaves: Vec<Leaf>,
    /// The salt and content of each file, by digest.
    pub(super) files: BTreeMap<Digest, (Vec<u8>, Vec<u8>)>,
}

struct LogBuilder {
    driver: LedgerDriver,
    log: Log,
}

/// A pack in a temporary directory.
pub(super) struct TempPack(TempDir);

pub(super) fn signer() -> Signer {
    Signer::new(origin(CLUSTER), [7; 32])
}

pub(super) fn trust() -> TrustedKeys {
    TrustedKeys {
        keys: vec![signer().verifier()],
        ..TrustedKeys::default()
    }
}

/// Returns one signed weighbridge reading in its stored encoding.
pub(super) fn signed_weighing(key: [u8; 32], inspection: InspectionNo, sequence: u64) -> Vec<u8> {
    let reading = Reading {
        header: ReadingHeader {
            device: "scale".parse().unwrap(),
            boot: 1,
            sequence,
            captured_at: Timestamp(1),
            inspection: Some(inspection),
            pass: Some(PassNo(1)),
            equipment: None,
            sample: SampleNo(1),
        },
        content: ReadingContent::Weighing(Weighing {
            gross_mass_kg: 20_000,
            vehicle_mass_kg: None,
            sigma_kg: None,
            speed_mm_s: 0,
            axles_kg: Vec::new(),
        }),
    };
    let mut signed = SignedReading {
        body: encode_reading(&reading),
        signature: Vec::new(),
    };
    signed.signature = SigningKey::from_bytes(&key).sign(&signed.digest().0).to_vec();
    to_bytes(&vec![signed])
}

/// Builds the standard test log: a compliant container departs, then a suspect container is held until two officers
/// lift the hold and release it.
pub(super) fn standard_log(version: Version) -> Log {
    let mut builder = LogBuilder::new(version);
    builder.scan(COMPLIANT, -1000);
    builder.depart(COMPLIANT);
    let inspection = builder.scan(SUSPECT, 60_000);
    let (equipment, note) = (SUSPECT.parse().unwrap(), Digest::of(&[&SALT, NOTE].concat()));
    builder.log.files.insert(note, (SALT.to_vec(), NOTE.to_vec()));
    builder.apply_external(
        "ana",
        ExternalBody::Targeting(TargetingCommand::PlaceHold { equipment, note }),
    );
    for officer in ["ana", "ben"] {
        let lift = TargetingCommand::Approve {
            action: Action::LiftHold {
                equipment: SUSPECT.parse().unwrap(),
            },
            reason: "explained".to_owned(),
            closed: None,
        };
        builder.apply_external(officer, ExternalBody::Targeting(lift));
    }
    for officer in ["ana", "ben"] {
        builder.apply_external(officer, decide(inspection, Ruling::Release));
    }
    builder.depart(SUSPECT);
    builder.into_log()
}

/// Builds a log in which the suspect container is scanned and concluded with the given weight of evidence. Then applies
/// the `(principal, command)` pairs returned by `follow_up`.
pub(super) fn log_with_commands(
    version: Version,
    narcotics_weight: i32,
    follow_up: impl FnOnce(InspectionNo) -> Vec<(&'static str, ExternalBody)>,
) -> Log {
    let mut builder = LogBuilder::new(version);
    for (principal, body) in follow_up(builder.scan(SUSPECT, narcotics_weight)) {
        builder.apply_external(principal, body);
    }
    builder.into_log()
}

pub(super) fn decide(inspection: InspectionNo, ruling: Ruling) -> ExternalBody {
    ExternalBody::Decide {
        inspection,
        ruling,
        reason: "examined".to_owned(),
        // Zero skips the check that the officer saw the latest version of the case.
        facts: CommandNo(0),
        // No emergency override of four-eyes approval.
        alone: false,
        salt: [4; 16],
    }
}

impl LogBuilder {
    fn new(version: Version) -> Self {
        let (mut driver, mut policy) = (LedgerDriver::at_version(version), Policy::initial());
        driver.tick_ms = 1000;
        let mut lane = build::lane(LANE, "T1", &[Modality::Weighbridge]);
        lane.devices[0].id = "scale".parse().unwrap();
        lane.devices[0].public_key = SigningKey::from_bytes(&WEIGHBRIDGE_KEY).verifying_key().to_bytes();
        driver.install_lanes([lane]).unwrap();
        policy
            .required
            .retain(|requirement| requirement.modality == Modality::Weighbridge);
        policy.two_officers = vec![FourEyesRule {
            concluded: Tier::Exam,
            ruling: Ruling::Release,
        }];
        // Every container is drawn for a scan.
        policy.selection = Some(SelectionPolicy {
            random_scan_ppm: 1_000_000,
            random_examination_ppm: 0,
            ..SelectionPolicy::with_budget(1_000_000)
        });
        driver.activate_policy(policy).unwrap();
        driver.set_draw_key(&DRAW_KEY, Digest([6; 32])).unwrap();
        let log = Log::default();
        Self { driver, log }
    }

    fn scan(&mut self, container: &str, narcotics_weight: i32) -> InspectionNo {
        let driver = &mut self.driver;
        let coffee = GoodsItem {
            commodity_code: "090111".into(),
            ..GoodsItem::default()
        };
        let declared = Manifest {
            goods: vec![coffee],
            ..Manifest::default()
        };
        let announcement = build::announcement(container.parse().unwrap(), "T1", declared);
        let inspection = driver.announce(announcement).unwrap();
        driver.record_manifest_weights(inspection, Weights::ZERO).unwrap();
        driver
            .select(inspection, &DRAW_KEY, SelectionInputs::default())
            .unwrap();
        driver.start_pass(inspection, LANE).unwrap();
        let readings = signed_weighing(WEIGHBRIDGE_KEY, inspection, inspection.0);
        let mut evidence = build::evidence(
            Modality::Weighbridge,
            driver.now,
            build::narcotics_weights(narcotics_weight),
        );
        evidence.digest = Digest::of(&readings);
        evidence.readings = Some(ReadingRange {
            device: "scale".parse().unwrap(),
            ..build::reading(LANE, Modality::Weighbridge, inspection.0)
        });
        self.log.files.insert(evidence.digest, (Vec::new(), readings));
        driver.finish_pass(inspection, LANE, vec![evidence]).unwrap();
        driver.conclude(inspection).unwrap();
        inspection
    }

    fn depart(&mut self, container: &str) {
        let equipment = container.parse().unwrap();
        self.apply_external("tos", ExternalBody::ReportDeparture { equipment });
    }

    fn apply_external(&mut self, principal: &str, body: ExternalBody) {
        let entries = self.driver.leaves.len();
        let outcome = self.driver.send_external(principal, body);
        assert!(self.driver.leaves.len() > entries, "{outcome:?}");
    }

    fn into_log(self) -> Log {
        Log {
            leaves: self.driver.leaves,
            ..self.log
        }
    }
}

impl Log {
    /// Returns the index of the last entry of `kind`. For selection and later stages, that entry concerns the suspect
    /// container.
    pub(super) fn last_index_of(&self, kind: &str) -> usize {
        self.leaves.iter().rposition(|leaf| leaf.event.kind() == kind).unwrap()
    }

    pub(super) fn checkpoint(&self, size: usize) -> Checkpoint {
        Checkpoint {
            origin: origin(CLUSTER),
            size: size as u64,
            root: root_of(self.hashes().into_iter().take(size)),
        }
    }

    fn hashes(&self) -> Vec<Digest> {
        self.leaves.iter().map(|leaf| leaf_hash(&leaf.bytes())).collect()
    }

    /// Writes a period pack of the entries before `end`, with consistency proofs for `end` and each of `saved_sizes`.
    pub(super) fn period_pack_until(&self, end: usize, saved_sizes: &[usize]) -> TempPack {
        let scope = Scope::Period {
            first_entry: 0,
            entries: end as u64,
        };
        self.write(scope, &[saved_sizes, &[end]].concat())
    }

    pub(super) fn period_pack(&self) -> TempPack {
        self.period_pack_until(self.leaves.len(), &[])
    }

    /// Writes a case pack for the suspect container.
    pub(super) fn case_pack(&self, saved_sizes: &[usize]) -> TempPack {
        let announced = self.last_index_of("announced");
        let inspection = self.leaves[announced].event.subjects().inspections[0];
        let in_case = |leaf: &Leaf| crate::belongs_to_case(&leaf.event, inspection);
        let history = self.leaves.iter().filter(|leaf| in_case(leaf));
        let mut configuration = ConfigurationSelector::new(SUSPECT.parse().unwrap(), announced as u64, history);
        for (entry, leaf) in (0..).zip(&self.leaves) {
            if Event::is_configuration(&leaf.bytes()).unwrap() {
                configuration.consider_entry(entry, leaf);
            }
        }
        let mut entries = configuration.into_selected_entries();
        entries.extend(
            (0..)
                .zip(&self.leaves)
                .filter(|(_, leaf)| in_case(leaf))
                .map(|(entry, _)| entry),
        );
        let scope = Scope::Case {
            inspection: inspection.0,
            entries: entries.into_iter().collect(),
        };
        self.write(scope, saved_sizes)
    }

    fn write(&self, scope: Scope, saved_sizes: &[usize]) -> TempPack {
        let pack = TempPack(tempfile::tempdir().unwrap());
        let mut writer = Writer::create(&pack.path("")).unwrap();
        let (hashes, signed) = (self.hashes(), self.checkpoint(self.leaves.len()).sign(&signer()));
        let entries = match &scope {
            Scope::Period { entries, .. } => (0..*entries).collect(),
            Scope::Case { entries, .. } => entries.clone(),
        };
        for index in entries {
            let leaf = &self.leaves[index as usize];
            let receipt = || Receipt {
                extra: None,
                index,
                proof: prove_inclusion(&hashes, index),
                checkpoint: signed.clone(),
            };
            match scope {
                Scope::Period { .. } => writer.append(&[&leaf.bytes()]).unwrap(),
                Scope::Case { .. } => writer.add_case_entry(&leaf.bytes(), &receipt()).unwrap(),
            }
            for attachment in Attachment::referenced_by(&leaf.event) {
                match self.files.get(&attachment.digest) {
                    Some((salt, content)) => writer.attach(attachment, salt, content).unwrap(),
                    None => writer.omit(attachment, OmissionReason::Erased).unwrap(),
                }
            }
        }
        for old in saved_sizes
            .iter()
            .map(|old| *old as u64)
            .filter(|old| *old < signed.checkpoint().size)
        {
            let (proof, checkpoint) = (prove_consistency(&hashes, old), signed.clone());
            writer
                .add_consistency_proof(&ConsistencyProof { old, proof, checkpoint })
                .unwrap();
        }
        let manifest = PackManifest {
            format: FORMAT.to_owned(),
            scope,
            readings: true,
            personal_data: true,
        };
        writer.seal(&manifest, &signed, &KeyChain::default()).unwrap();
        writer.publish("").unwrap();
        pack
    }
}

impl TempPack {
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join("pack").join(name)
    }

    /// Returns the sorted paths of all files in the pack.
    pub(super) fn files(&self) -> Vec<PathBuf> {
        let (mut files, mut directories) = (Vec::new(), vec![self.path("")]);
        while let Some(directory) = directories.pop() {
            for path in directory.read_dir().unwrap().map(|file| file.unwrap().path()) {
                let list = if path.is_dir() { &mut directories } else { &mut files };
                list.push(path);
            }
        }
        files.sort();
        files
    }

    pub(super) fn verify_with(&self, trust: Option<&TrustedKeys>, saved: &[Checkpoint]) -> Report {
        verify(&Pack::open(&self.path("")).unwrap(), trust, saved).0
    }

    pub(super) fn verify(&self) -> Report {
        self.verify_with(Some(&trust()), &[])
    }
}
