//! Decodes and analyses a record's files as a node does, and caches the results across runs.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use portcullis_detectors::{DeclaredContainer, LearnedModels};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::evidence::{Evidence, ReadingRange};
use portcullis_domain::id::Digest;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::policy::Policy;
use portcullis_domain::scan::{Analysis, FINDINGS_MAX, FileKind, Fingerprint, Scan, sensor_device};
use portcullis_ledger::Ledger;
use portcullis_scans::originals::{Originals, ScanSubject, SensorResult};
use portcullis_wire::scan::Submission;

/// Bounds the memory of a long campaign.
const CACHED_RECORDS_MAX: usize = 10_000;

pub(crate) struct Interpreter {
    pub(crate) models: LearnedModels,
    /// Keyed by the digest of the files.
    cache: BTreeMap<Digest, Decoded>,
}

struct Decoded {
    originals: Originals,
    fingerprint: Option<Fingerprint>,
    containers_shown: usize,
    /// Keyed by the encoded declarations that the files were compared with.
    evidence: BTreeMap<Vec<u8>, Vec<Evidence>>,
}

fn declared(case: &Inspection) -> DeclaredContainer<'_> {
    DeclaredContainer {
        manifest: &case.manifest,
        equipment: &case.equipment,
    }
}

/// Returns the part of a manifest that sensors are compared with. They read the codes of the goods, but no wording.
fn declared_load(case: &Inspection) -> Manifest {
    let mut load = Manifest {
        document: None,
        dispatch_country: Default::default(),
        parties: Vec::new(),
        routing: Default::default(),
        ..Manifest::clone(&case.manifest)
    };
    for item in &mut load.goods {
        item.description = Default::default();
    }
    load
}

pub(crate) fn interpreted_files(submission: &Submission) -> Vec<(usize, FileKind, &[u8])> {
    let files = submission
        .files
        .iter()
        .enumerate()
        .filter(|(_, file)| file.kind.is_interpreted());
    files
        .filter_map(|(index, file)| Some((index, file.kind, &file.content.as_ref()?.0[..])))
        .collect()
}

fn decode<'a>(cache: &'a mut BTreeMap<Digest, Decoded>, submission: &Submission) -> (Digest, &'a mut Decoded) {
    let contents = submission
        .files
        .iter()
        .map(|file| file.content.as_ref().filter(|_| file.kind.is_interpreted()));
    let digests = Vec::from_iter(contents.map(|content| content.map(|(_, digest)| *digest)));
    if cache.len() > CACHED_RECORDS_MAX {
        cache.clear();
    }
    let key = Digest::of(&to_bytes(&digests));
    let decoded = cache.entry(key).or_insert_with(|| {
        let originals = Originals::read(&interpreted_files(submission), submission.setup);
        Decoded {
            fingerprint: originals.fingerprint(),
            containers_shown: originals.containers_shown(),
            originals,
            evidence: BTreeMap::new(),
        }
    });
    (key, decoded)
}

impl Interpreter {
    pub(crate) fn new(models: LearnedModels) -> Self {
        Self {
            models,
            cache: BTreeMap::new(),
        }
    }

    /// Adds what only the decoded files tell about a scan.
    pub(crate) fn complete(&mut self, scan: &mut Scan, submission: &Submission) {
        let (_, decoded) = decode(&mut self.cache, submission);
        scan.containers = scan.containers.max(decoded.containers_shown as u8);
        scan.fingerprint = decoded.fingerprint;
        for finding in &decoded.originals.findings {
            if !scan.findings.contains(finding) && scan.findings.len() < FINDINGS_MAX {
                scan.findings.push(finding.clone());
            }
        }
    }

    /// Returns the fingerprint that a live lane computes for a record's image.
    pub(crate) fn fingerprint_of_strips(&mut self, submission: &Submission) -> Option<Fingerprint> {
        portcullis_detectors::fingerprint::of_strips(&decode(&mut self.cache, submission).1.originals.first_image()?)
    }

    /// Returns the readings that a live device would send instead of a record.
    pub(crate) fn readings(&mut self, policy: &Policy, case: &Inspection, record: &Submission) -> Vec<SensorResult> {
        decode(&mut self.cache, record).1.originals.measure(&ScanSubject {
            declared: declared(case),
            neighbour: None,
            position: 0,
            containers: 1,
            policy,
            images: &self.models.images,
            at: case.announced_at,
        })
    }

    pub(crate) fn analyse(
        &mut self,
        ledger: &Ledger,
        (case, neighbour): (&Inspection, Option<&Inspection>),
        scan: &Scan,
        submission: &Submission,
    ) -> Result<Analysis> {
        let neighbour = neighbour.filter(|other| !other.lacks_goods_declaration());
        let on_trailer = ledger.trailer_neighbour(case, scan);
        let subject = ScanSubject {
            declared: declared(case),
            neighbour: neighbour.map(declared),
            position: scan.position,
            containers: scan.containers,
            policy: ledger.policy().context("no policy is active")?.1,
            images: &self.models.images,
            at: scan.captured_at,
        };
        let (
            files,
            Decoded {
                originals,
                evidence,
                fingerprint,
                ..
            },
        ) = decode(&mut self.cache, submission);
        let mut key = vec![scan.position, scan.containers];
        for compared in [Some(case), neighbour, on_trailer] {
            key.extend(to_bytes(&compared.map(declared_load)));
            key.extend(to_bytes(&compared.and_then(|case| case.manifest.mass_bound_g())));
            key.extend(to_bytes(
                &compared.map(|case| case.manifest.routing.details.possible_goods.clone()),
            ));
        }
        // Images and portal passes, which have fingerprints, are not compared with the container's number.
        key.extend(to_bytes(&fingerprint.is_none().then(|| case.equipment.clone())));
        let measure = || {
            Vec::from_iter(originals.measure(&subject).into_iter().map(|single| {
                let combined =
                    on_trailer.and_then(|other| originals.explain_excess_mass(&single, &subject, declared(other)));
                combined.unwrap_or(single).evidence
            }))
        };
        let mut evidence = evidence.entry(key).or_insert_with(measure).clone();
        for item in &mut evidence {
            let mut result = SensorResult {
                evidence: item.clone(),
                readings: Vec::new(),
            };
            result.apply_device_fault(scan);
            *item = result.evidence;
            let device = sensor_device(&submission.scanner, item.modality);
            item.captured_at = scan.captured_at;
            item.digest = Digest::of(&to_bytes(&((files, case.no), (device.clone(), scan.captured_at))));
            item.readings = Some(ReadingRange {
                device,
                boot: 1,
                first: 1,
                last: 1,
            });
        }
        Ok(Analysis {
            evidence,
            manifest: case.manifest_digest(),
        })
    }
}
