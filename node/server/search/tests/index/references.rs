//! Tests the choice of reference images, and measures how its cost grows with the history.

use std::sync::Arc;
use std::time::{Duration, Instant};

use portcullis_domain::appearance::{Appearance, COMPONENTS};
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality, SampleFinding, Step, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, LaneId, PassNo, SampleNo, Timestamp};
use portcullis_domain::image_review::{ImageSource, ImageVerdict, ReviewGround, ReviewTask};
use portcullis_domain::inspection::{Inspection, PassFingerprints, Ruling};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::retention::{DeletionRule, Fate};
use portcullis_domain::routing::{Bill, BillNo};
use portcullis_domain::search::Query;
use portcullis_search::{Index, Relation};

use crate::{Log, manifest, seeded_rng};

const COFFEE: &str = "090111";
const TYRES: &str = "401110";

fn goods(code: &str) -> Manifest {
    manifest(code, "goods", "BR")
}

fn on_bill(mut manifest: Manifest, number: &str) -> Manifest {
    let number = BillNo::new(number).unwrap();
    manifest.routing.bills.push(Bill { number, house: false });
    manifest
}

fn level(value: u8) -> Option<Appearance> {
    Some(Appearance([value; COMPONENTS]))
}

fn container(no: InspectionNo) -> String {
    format!("ABCU{:07}", no.0)
}

fn side_view(appearance: Option<Appearance>) -> Evidence {
    let findings = appearance.map(|appearance| {
        let hex = appearance.0.map(|byte| format!("{byte:02x}")).concat();
        SampleFinding {
            sample: SampleNo(1),
            finding: Finding::new(FindingCode::LoadSignature, "image", hex),
        }
    });
    Evidence {
        modality: Modality::Radiography,
        readings: None,
        digest: Digest([2; 32]),
        interpreter: "test/1".to_owned(),
        captured_at: Timestamp(0),
        findings: Vec::from_iter(findings),
        steps: vec![Step {
            sample: SampleNo(1),
            ability: DetectionCapability::Clear,
            weights: Weights::ZERO,
        }],
        score: None,
        gases: Vec::new(),
    }
}

impl Log {
    fn scan_container(&mut self, container: &str, manifest: Manifest, appearance: Option<Appearance>) -> InspectionNo {
        let (inspection, lane, pass) = (self.announce(0, container, manifest), LaneId(1), PassNo(1));
        self.push(0, Event::PassStarted { inspection, lane, pass });
        let recorded = Event::EvidenceRecorded {
            inspection,
            pass,
            evidence: vec![side_view(appearance)],
            fingerprints: PassFingerprints::default(),
            completes_pass: true,
        };
        self.push(0, recorded);
        inspection
    }

    fn scan(&mut self, manifest: Manifest, appearance: Option<Appearance>) -> InspectionNo {
        let container = container(InspectionNo(self.0.len() as u64 + 1));
        self.scan_container(&container, manifest, appearance)
    }

    fn rule(&mut self, inspection: InspectionNo, ruling: Ruling) {
        let event = Event::Adjudicated {
            inspection,
            equipment: container(inspection).parse().unwrap(),
            ruling,
            reason: "seen".to_owned(),
        };
        self.push(0, event);
    }

    fn clear(&mut self, manifest: Manifest, appearance: Option<Appearance>) -> InspectionNo {
        let no = self.scan(manifest, appearance);
        self.rule(no, Ruling::Release);
        no
    }

    /// Returns the references of the last inspection, which must not depend on how the index was built.
    fn references(&self, shipper_visits: &[InspectionNo]) -> Vec<(Relation, InspectionNo)> {
        let [stepwise, rebuilt] = [1, 1000].map(|batch_size| {
            let directory = tempfile::tempdir().unwrap();
            let index = self.build_index(directory.path(), batch_size);
            references(&index, &latest(&index, 1)[0], shipper_visits)
        });
        assert_eq!(stepwise, rebuilt);
        rebuilt
    }
}

fn latest(index: &Index, count: usize) -> Vec<Inspection> {
    let mut cases = Vec::new();
    let collect = |case: Inspection| {
        cases.push(case);
        cases.len() < count
    };
    index.read(|reader| reader.search(&Query::default(), collect)).unwrap();
    cases
}

fn references(index: &Index, case: &Inspection, shipper_visits: &[InspectionNo]) -> Vec<(Relation, InspectionNo)> {
    let found = index.read(|reader| reader.references(case, shipper_visits, &|_: &Inspection| true));
    Vec::from_iter(found.unwrap().into_iter().map(|(relation, case)| (relation, case.no)))
}

#[test]
fn cleared_loads_of_the_same_goods_and_shipper_are_ranked_by_appearance() {
    let mut log = Log::default();
    let coffee = [101, 140, 103, 90, 150, 160].map(|value| log.clear(goods(COFFEE), level(value)));
    let tyres = [100, 130, 110].map(|value| log.clear(goods(TYRES), level(value)));
    let held = log.scan(goods(COFFEE), level(100));
    log.rule(held, Ruling::Hold);
    let same_bill = log.scan(on_bill(goods(COFFEE), "BILL1"), level(200));
    let earlier_visit = log.scan_container("MSKU1234565", goods(TYRES), None);
    log.scan_container("MSKU1234565", on_bill(goods(COFFEE), "BILL1"), level(100));
    let mut expected = vec![
        (Relation::SameContainer, earlier_visit),
        (Relation::SameBill, same_bill),
    ];
    expected.extend([0, 2, 3, 1].map(|at| (Relation::SameGoods, coffee[at])));
    expected.extend([2, 1].map(|at| (Relation::SameShipper, tyres[at])));
    assert_eq!(log.references(&[held, tyres[1], tyres[2], coffee[0]]), expected);
}

#[test]
fn a_load_without_a_code_gets_the_most_similar_loads_of_any_goods() {
    let mut log = Log::default();
    let (tyres, coffee) = (
        log.clear(goods(TYRES), level(105)),
        log.clear(goods(COFFEE), level(120)),
    );
    log.scan(goods(""), level(100));
    assert_eq!(
        log.references(&[]),
        [tyres, coffee].map(|no| (Relation::LooksAlike, no))
    );
}

#[test]
fn loads_without_a_signature_fill_the_remaining_places() {
    let mut log = Log::default();
    let (signed, unsigned) = (log.clear(goods(COFFEE), level(200)), log.clear(goods(COFFEE), None));
    log.scan(goods(COFFEE), level(100));
    assert_eq!(
        log.references(&[]),
        [signed, unsigned].map(|no| (Relation::SameGoods, no))
    );
}

#[test]
fn an_empty_container_gets_empties_of_the_same_length() {
    let of_size = |empty: bool, size: &str| Manifest {
        empty,
        size_type: size.into(),
        ..Manifest::default()
    };
    let mut log = Log::default();
    let others = [(true, "42G1"), (true, ""), (true, "22G1"), (false, "45G1")];
    let others = others.map(|(empty, size)| log.clear(of_size(empty, size), None));
    log.scan(of_size(true, "45G1"), None);
    assert_eq!(log.references(&[]), [1, 0].map(|at| (Relation::SameGoods, others[at])));
}

#[test]
fn a_load_is_no_reference_while_its_image_is_read_or_after_its_release_is_revoked() {
    let mut log = Log::default();
    let inspection = log.clear(goods(COFFEE), level(100));
    log.scan(goods(COFFEE), level(100));
    let task = ReviewTask {
        terminal: None,
        source: ImageSource::Pass(PassNo(1)),
        image: Digest([3; 32]),
        views: Vec::new(),
        ground: ReviewGround::DriveOn,
        inherited: Vec::new(),
    };
    let review = EntryNo(log.0.len() as u64);
    let opened = Event::ImageReviewOpened {
        inspection,
        equipment: container(inspection).parse().unwrap(),
        task: Arc::new(task),
        revokes: false,
    };
    log.push(0, opened);
    assert!(log.references(&[inspection]).is_empty());
    let settled = Event::ImageReviewSettled {
        inspection,
        equipment: container(inspection).parse().unwrap(),
        review,
        outcome: Some(ImageVerdict::Clear),
        stage: None,
    };
    log.push(0, settled);
    assert_eq!(log.references(&[]), [(Relation::SameGoods, inspection)]);
    log.rule(inspection, Ruling::Hold);
    assert!(log.references(&[inspection]).is_empty());
}

#[test]
fn deleted_images_are_left_out_unless_they_are_archived() {
    let mut log = Log::default();
    let [_, archived] = [false, true].map(|archived| {
        let inspection = log.clear(
            on_bill(goods(COFFEE), if archived { "BILL2" } else { "BILL1" }),
            level(100),
        );
        let equipment = container(inspection).parse().unwrap();
        log.push(0, Event::Departed { inspection, equipment });
        let deletion = Event::ReadingsDeleted {
            fate: Fate::Released,
            rule: DeletionRule::Age { days: 1 },
            until: EntryNo(log.0.len() as u64),
            inspections: vec![inspection],
            archived,
        };
        log.push(0, deletion);
        inspection
    });
    log.scan(on_bill(goods(COFFEE), "BILL1"), level(100));
    assert_eq!(log.references(&[]), [(Relation::SameGoods, archived)]);
}

/// Returns a generator of loads of 2,000 kinds. They vary about as much as real loads do.
fn random_loads() -> impl FnMut() -> (usize, Appearance) {
    let mut random = seeded_rng(3);
    move || {
        let kind = random(2000);
        let mut typical = seeded_rng(kind as u64);
        let components = std::array::from_fn(|_| (80 + typical(80) + random(24)) as u8);
        (kind, Appearance(components))
    }
}

#[test]
fn the_oldest_load_is_found_among_more_than_one_search_compares() {
    let (mut log, mut next_load) = (Log::default(), random_loads());
    let loads = Vec::from_iter((0..1500).map(|index| {
        // Equal signatures must not stop a leaf from being split.
        let appearance = if index % 5 == 4 {
            level(128)
        } else {
            Some(next_load().1)
        };
        (log.clear(goods(COFFEE), appearance), appearance)
    }));
    let wanted = [0, 700, 1498].map(|index| loads[index]);
    for (_, appearance) in wanted.iter().rev() {
        log.scan(goods(COFFEE), *appearance);
    }
    let directory = tempfile::tempdir().unwrap();
    let index = log.build_index(directory.path(), 1000);
    for (case, (twin, _)) in latest(&index, 3).iter().zip(wanted) {
        assert_eq!(references(&index, case, &[])[0], (Relation::SameGoods, twin));
    }
}

#[test]
#[ignore = "manual: measures time, and indexes 100,000 scans"]
fn references_among_100_000_scans_take_at_most_five_times_as_long_as_among_1_000() {
    const QUERIES: usize = 200;
    const SCANS: [usize; 2] = [1_000, 100_000];
    let histories = SCANS.map(|scans| {
        let (mut log, mut next_load, mut cleared) = (Log::default(), random_loads(), Vec::new());
        for number in 0..scans + QUERIES {
            // There are 20 headings, and a quarter of the loads have no code. Each bill has three containers.
            let (kind, appearance) = next_load();
            let heading = (!number.is_multiple_of(4)).then_some(1000 + kind % 20);
            let code = heading.map(|heading| heading.to_string()).unwrap_or_default();
            let no = log.scan(on_bill(goods(&code), &format!("B{:07}", number / 3)), Some(appearance));
            if number < scans {
                log.rule(no, Ruling::Release);
                cleared.push((no, code, appearance));
            }
        }
        let directory = tempfile::tempdir().unwrap();
        let index = log.build_index(directory.path(), 10_000);
        (latest(&index, QUERIES), index, cleared, directory)
    });
    let mut fastest = [Duration::MAX; 2];
    for _ in 0..5 {
        for ((cases, index, ..), fastest) in histories.iter().zip(&mut fastest) {
            let started = Instant::now();
            cases.iter().for_each(|case| drop(references(index, case, &[])));
            *fastest = started.elapsed().min(*fastest);
        }
    }
    for (((cases, index, cleared, _), scans), time) in histories.iter().zip(SCANS).zip(fastest) {
        let has_nearest = |case: &&Inspection| {
            let (own_code, own) = (
                case.manifest.goods[0].commodity_code.as_str(),
                case.appearance().unwrap(),
            );
            let found = references(index, case, &[]);
            let candidates = cleared
                .iter()
                .filter(|(_, code, _)| own_code.is_empty() || code == own_code);
            let nearest = candidates.max_by_key(|(no, _, load)| (std::cmp::Reverse(load.distance(&own)), *no));
            nearest.is_some_and(|(nearest, ..)| found.iter().any(|(_, no)| no == nearest))
        };
        let (each, hits) = (time / QUERIES as u32, cases.iter().filter(has_nearest).count());
        eprintln!("{scans} scans: {each:.2?} per search; the most similar load is listed in {hits} of {QUERIES}");
    }
    let ratio = fastest[1].as_secs_f64() / fastest[0].as_secs_f64();
    eprintln!("ratio: {ratio:.1}");
    assert!(ratio <= 5.0);
}
