//! Compares the index's results with in-memory filters over inspections rebuilt from the log.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod references;

use std::path::Path;

use portcullis_domain::codec::{self, CodecError};
use portcullis_domain::event::{Actor, Amendment, Event, Leaf};
use portcullis_domain::examination::{Examination, Method};
use portcullis_domain::id::{ClusterId, CommandNo, EntryNo, InspectionNo, Principal, RequestId, SourceId, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling};
use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest};
use portcullis_domain::policy::Tier;
use portcullis_domain::rebuilding::rebuild;
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::routing::{Bill, Direction, Routing, VesselCall};
use portcullis_domain::search::{Disposition, Query};
use portcullis_domain::visit::Closure;
use portcullis_reports::period::Period;
use portcullis_reports::simulation::{Scenario, write_log};
use portcullis_reports::source::{MemorySource, Source};
use portcullis_search::{Error, Index};

const HOUR_MS: u64 = 3_600_000;

#[derive(Default)]
struct Log(Vec<Leaf>);

fn decode(_: u64, bytes: &[u8]) -> Result<Leaf, CodecError> {
    codec::from_bytes(bytes)
}

fn manifest(code: &str, description: &str, origin: &str) -> Manifest {
    let item = GoodsItem {
        commodity_code: code.into(),
        description: description.into(),
        origin: origin.into(),
        ..GoodsItem::default()
    };
    Manifest {
        goods: vec![item],
        ..Manifest::default()
    }
}

impl Log {
    fn push(&mut self, at: u64, event: Event) {
        let actor = Actor::External {
            source: SourceId::new("tos").unwrap(),
            request: RequestId::new("r").unwrap(),
            principal: Principal::new("ana").unwrap(),
        };
        let number = CommandNo(self.0.len() as u64 + 1);
        self.0.push(Leaf {
            number,
            at: Timestamp(at),
            actor,
            event,
            salt: None,
        });
    }

    fn announce(&mut self, at: u64, container: &str, manifest: Manifest) -> InspectionNo {
        let inspection = InspectionNo(self.0.len() as u64 + 1);
        let announcement = Announcement {
            equipment: container.parse().unwrap(),
            terminal: "T1".parse().unwrap(),
            ready_at: None,
            due_at: None,
            priority: 0,
            manifest: manifest.into(),
            findings: Vec::new(),
        };
        self.push(
            at,
            Event::Announced {
                inspection,
                announcement,
                findings: Vec::new(),
            },
        );
        inspection
    }

    fn entries(&self) -> Vec<(u64, Vec<u8>)> {
        (0..).zip(self.0.iter().map(codec::to_bytes)).collect()
    }

    /// Rebuilds all inspections from the log, newest first.
    fn inspections(&self) -> Vec<Inspection> {
        let rebuild_inspection = |no| {
            let leaves = (0..).map(EntryNo).zip(self.0.iter().cloned());
            rebuild(leaves.filter(|(_, leaf)| leaf.event.subjects().inspections.contains(&no))).ok()
        };
        (1..=self.0.len() as u64)
            .rev()
            .map(InspectionNo)
            .filter_map(rebuild_inspection)
            .collect()
    }

    fn build_index(&self, directory: &Path, batch_size: usize) -> Index {
        let index = Index::new(directory);
        assert_eq!(index.open().unwrap(), None);
        self.entries()
            .chunks(batch_size)
            .for_each(|entries| index.append(entries, decode).unwrap());
        index
    }
}

/// A seeded generator of numbers below a bound.
fn seeded_rng(mut state: u64) -> impl FnMut(usize) -> usize {
    move |bound| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    }
}

const WORDS: [&str; 5] = ["tyres", "tyre", "coffee", "cof", "toys"];
const CODES: [&str; 5] = ["401110", "4011", "40", "090111", "09"];
const ORIGINS: [&str; 3] = ["CN", "BR", "VN"];

/// Builds a log of 150 overlapping inspections, with amendments, rulings, departures and a backward clock jump.
fn sample_log() -> Log {
    let (mut log, mut random, mut open) = (Log::default(), seeded_rng(7), Vec::new());
    for step in 0..150 {
        let at = (step % 100) * HOUR_MS / 7;
        let mut goods = || {
            manifest(
                CODES[random(5)],
                &format!("{} {}", WORDS[random(5)], WORDS[random(5)]),
                ORIGINS[random(3)],
            )
        };
        let (first, second) = (goods(), goods());
        let container = format!("ABCU{}{}{}{}", random(3), random(3), random(3), random(3));
        open.push((log.announce(at, &container, first), container));
        let pick = random(open.len());
        let (inspection, equipment) = (open[pick].0, open[pick].1.parse().unwrap());
        let event = match random(6) {
            0 => Event::Amended {
                inspection,
                equipment,
                amendment: Amendment::default(),
                declaration: Some(second.into()),
                replaces: (random(2) == 0).then_some(0),
                findings: Vec::new(),
                reopened: false,
            },
            1 | 2 => {
                open.remove(pick);
                Event::Departed { inspection, equipment }
            }
            ruling => Event::Adjudicated {
                inspection,
                equipment,
                ruling: [Ruling::Release, Ruling::Hold, Ruling::Seize][ruling - 3],
                reason: "seen".to_owned(),
            },
        };
        log.push(at, event);
    }
    log
}

fn simulated_log(scenario: Scenario) -> Log {
    let mut log = Log::default();
    write_log(scenario, ClusterId([1; 16]), &mut |bytes| {
        log.0.push(codec::from_bytes(&bytes)?);
        Ok(())
    })
    .unwrap();
    log
}

/// Collects all results of `query`, in pages of seven.
fn search_all(index: &Index, query: &Query) -> Result<Vec<Inspection>, Error> {
    let (mut query, mut all) = (query.clone(), Vec::new());
    loop {
        query.before = index.read(|reader| {
            reader.search(&query, |case| {
                all.push(case);
                all.len() % 7 != 0
            })
        })?;
        if query.before.is_none() {
            return Ok(all);
        }
    }
}

fn matches(query: &Query, case: &Inspection) -> bool {
    let items = || case.manifest.goods.iter();
    let has_word = |word: &String| {
        items()
            .flat_map(|item| item.description.split(' '))
            .any(|candidate| candidate.starts_with(word))
    };
    case.equipment.as_str().contains(&query.container)
        && query.goods.iter().all(has_word)
        && (query.hs_codes.is_empty()
            || items().any(|item| query.hs_codes.iter().any(|code| item.commodity_code.starts_with(code))))
        && (query.origins.is_empty() || items().any(|item| query.origins.iter().any(|origin| item.origin == *origin)))
        && query.since.is_none_or(|since| case.announced_at >= since)
        && query.until.is_none_or(|until| case.announced_at < until)
        && (query.dispositions.is_empty() || query.dispositions.contains(&Disposition::of(case)))
        && (query.tiers.is_empty() || case.proposed_tier().is_some_and(|tier| query.tiers.contains(&tier)))
}

#[test]
fn random_searches_match_in_memory_filter_for_any_batch_size() {
    let (log, mut random) = (sample_log(), seeded_rng(1));
    let all = log.inspections();
    let mut queries_with_results = 0;
    for batch_size in [1, 13, 1000] {
        let directory = tempfile::tempdir().unwrap();
        let index = log.build_index(directory.path(), batch_size);
        assert_eq!(search_all(&index, &Query::default()).unwrap(), all);
        for _ in 0..200 {
            let mut sample = |choices: &[&str]| {
                (0..random(5).saturating_sub(2))
                    .map(|_| choices[random(choices.len())].to_owned())
                    .collect()
            };
            let dispositions = [
                Disposition::Pending,
                Disposition::Held,
                Disposition::Released,
                Disposition::Seized,
            ];
            let query = Query {
                goods: sample(&WORDS),
                hs_codes: sample(&CODES),
                origins: sample(&ORIGINS),
                container: ["", "", "", "ABC", "U01", "0120", "111"][random(7)].to_owned(),
                since: (random(3) == 0).then(|| Timestamp(random(100) as u64 * HOUR_MS / 7)),
                until: (random(3) == 0).then(|| Timestamp(random(100) as u64 * HOUR_MS / 7)),
                dispositions: dispositions.into_iter().filter(|_| random(5) == 0).collect(),
                ..Query::default()
            };
            let expected: Vec<_> = all.iter().filter(|case| matches(&query, case)).cloned().collect();
            assert_eq!(search_all(&index, &query).unwrap(), expected, "{query:?}");
            queries_with_results += usize::from(!expected.is_empty());
        }
    }
    assert!(queries_with_results > 300, "{queries_with_results}");
}

#[test]
fn tiers_and_dispositions_combine_with_each_other_and_with_terms() {
    let log = simulated_log(Scenario {
        containers: 400,
        ..Scenario::month(1)
    });
    let directory = tempfile::tempdir().unwrap();
    let index = log.build_index(directory.path(), 5);
    let all = search_all(&index, &Query::default()).unwrap();
    let origin = all[0].manifest.goods[0].origin.to_string();
    let mut distinct_counts = std::collections::BTreeSet::new();
    for tiers in [&[][..], &[Tier::Release], &[Tier::Review], &[Tier::Review, Tier::Exam]] {
        for dispositions in [
            &[][..],
            &[Disposition::Released],
            &[Disposition::Seized, Disposition::Held],
        ] {
            for origins in [vec![], vec![origin.clone()]] {
                let query = Query {
                    tiers: tiers.to_vec(),
                    dispositions: dispositions.to_vec(),
                    origins,
                    ..Query::default()
                };
                let expected: Vec<_> = all.iter().filter(|case| matches(&query, case)).cloned().collect();
                assert_eq!(search_all(&index, &query).unwrap(), expected, "{query:?}");
                distinct_counts.insert(expected.len());
            }
        }
    }
    assert!(distinct_counts.len() > 8, "{distinct_counts:?}");
}

#[test]
fn a_new_disposition_rewrites_no_terms_and_an_index_of_an_older_format_is_rebuilt() {
    let (mut log, directory) = (Log::default(), tempfile::tempdir().unwrap());
    let inspection = log.announce(0, "ABCU1", manifest("09", "coffee", "BR"));
    drop(log.build_index(directory.path(), 1));
    let open_file = || rusqlite::Connection::open(directory.path().join("inspections.sqlite")).unwrap();
    let stored_terms = || -> String {
        let select = "SELECT group_concat(id || hex(block)) FROM terms_data";
        open_file().query_row(select, [], |row| row.get(0)).unwrap()
    };
    let before = stored_terms();
    let equipment = "ABCU1".parse().unwrap();
    log.push(1, Event::Departed { inspection, equipment });
    let index = Index::new(directory.path());
    index.open().unwrap();
    index.append(&log.entries(), decode).unwrap();
    let released = Query {
        goods: vec!["coffee".to_owned()],
        dispositions: vec![Disposition::Released],
        ..Query::default()
    };
    assert_eq!(search_all(&index, &released).unwrap().len(), 1);
    drop(index);
    assert_eq!(stored_terms(), before);

    open_file().pragma_update(None, "user_version", 15).unwrap();
    assert_eq!(
        search_all(&log.build_index(directory.path(), 9), &released)
            .unwrap()
            .len(),
        1
    );
}

#[test]
fn goods_search_handles_case_and_scripts_and_escapes_query_syntax() {
    let (mut log, directory) = (Log::default(), tempfile::tempdir().unwrap());
    for description in [
        "CAFÉ torréfié",
        "Cotton T-shirts, NOT knitted",
        "汽车轮胎",
        "Шины 17\" used",
        "TV sets 0cabc",
    ] {
        log.announce(0, "ABCU1", manifest("", description, ""));
    }
    let index = log.build_index(directory.path(), 9);
    let cases: [(&str, &[u64]); 14] = [
        ("cafe", &[1]),
        ("TORRE\u{301}FIE\u{301}", &[1]),
        ("t-shirt", &[2]),
        ("NOT", &[2]),
        ("轮胎", &[3]),
        ("胎轮", &[]),
        ("шин", &[4]),
        ("17\"", &[4]),
        ("tv", &[5]),
        ("se", &[]),
        ("0cabc", &[5]),
        ("x\" OR \"cafe", &[]),
        ("codes:0cabc OR", &[]),
        ("(used\0*", &[4]),
    ];
    for (word, expected) in cases {
        let query = Query {
            goods: vec![word.to_owned()],
            ..Query::default()
        };
        let numbers: Vec<u64> = search_all(&index, &query)
            .unwrap()
            .iter()
            .map(|case| case.no.0)
            .collect();
        assert_eq!(numbers, expected, "{word}");
    }
}

#[test]
fn routing_search_reflects_moves_amendments_and_closures() {
    let call = |id: &str, name: &str, voyage: &str| {
        Some(VesselCall {
            vessel_id: id.into(),
            vessel_name: name.into(),
            voyage: voyage.into(),
            ..VesselCall::default()
        })
    };
    let import = |bill: &str| Manifest {
        routing: Routing {
            direction: Some(Direction::Import),
            inbound: call("9000003", "Nordic Star", "042W"),
            bills: vec![Bill {
                number: bill.parse().unwrap(),
                house: false,
            }],
            ..Routing::default()
        },
        ..manifest("09", "coffee", "BR")
    };
    let mut log = Log::default();
    let [amended, moved] = ["ABCU1", "ABCU2"].map(|container| log.announce(0, container, import("MAEU 1")));
    log.announce(0, "ABCU3", Manifest::default());
    let onward = Routing {
        outbound: call("OXAB2", "Süderoog", "7"),
        ..Routing::default()
    };
    for event in [
        Event::Amended {
            inspection: amended,
            equipment: "ABCU1".parse().unwrap(),
            amendment: Amendment::default(),
            declaration: Some(import("MAEU 12").into()),
            replaces: Some(0),
            findings: Vec::new(),
            reopened: false,
        },
        Event::Moved {
            inspection: moved,
            equipment: "ABCU2".parse().unwrap(),
            amendment: Amendment::default(),
            routing: Some(onward.into()),
            arrived: None,
            planned_mass_g: None,
            released: false,
        },
        Event::VisitClosed {
            inspection: moved,
            equipment: "ABCU2".parse().unwrap(),
            closure: Closure::LaterVisit,
            cleared: false,
        },
    ] {
        log.push(1, event);
    }
    let cases: [(&str, &str, &[u64]); 17] = [
        ("bill", "maeu-1", &[2]),
        ("bill", "MAEU12", &[1]),
        ("vessel", "dic st", &[2, 1]),
        ("vessel", "ar", &[2, 1]),
        ("vessel", "SÜDER", &[2]),
        ("vessel", "IMO 9000003", &[2, 1]),
        ("vessel", "oxab2", &[2]),
        ("vessel", "900000", &[]),
        ("vessel", "star süd", &[]),
        ("vessel", "\" OR *", &[2, 1]),
        ("vessel", "\"*", &[]),
        ("voyage", "42-w", &[2, 1]),
        ("voyage", "007", &[2]),
        ("voyage", "42", &[]),
        ("direction", "import", &[1]),
        ("direction", "transhipment", &[2]),
        ("closed", "", &[2]),
    ];
    for batch_size in [1, 100] {
        let directory = tempfile::tempdir().unwrap();
        let index = log.build_index(directory.path(), batch_size);
        assert_eq!(search_all(&index, &Query::default()).unwrap(), log.inspections());
        for (field, text, expected) in cases {
            let mut query = Query::default();
            match field {
                "bill" => query.bill = text.parse().ok(),
                "vessel" => query.vessel = text.to_owned(),
                "voyage" => query.voyage = text.to_owned(),
                "direction" => query.directions = vec![text.parse().unwrap()],
                _ => query.dispositions = vec![Disposition::Closed],
            }
            let numbers: Vec<u64> = search_all(&index, &query)
                .unwrap()
                .iter()
                .map(|case| case.no.0)
                .collect();
            assert_eq!(numbers, expected, "{field} {text}");
        }
    }
}

#[test]
fn index_resumes_from_cursor_and_rolls_back_failed_batch() {
    let (log, directory) = (sample_log(), tempfile::tempdir().unwrap());
    let entries = log.entries();
    let index = Index::new(directory.path());
    index.open().unwrap();
    index.append(&entries[..100], decode).unwrap();
    let before = search_all(&index, &Query::default()).unwrap();
    let mut corrupt = entries[100..150].to_vec();
    corrupt[49].1.pop();
    assert!(matches!(
        index.append(&corrupt, decode),
        Err(Error::Entry { entry: 149, .. })
    ));
    assert_eq!(search_all(&index, &Query::default()).unwrap(), before);
    drop(index);
    let index = Index::new(directory.path());
    assert_eq!(index.open().unwrap().unwrap().entry, 99);
    index.append(&entries[90..], decode).unwrap();
    assert_eq!(search_all(&index, &Query::default()).unwrap(), log.inspections());
}

#[test]
fn a_deleted_or_damaged_index_is_rebuilt_to_the_same_rows() {
    let log = sample_log();
    let damages: [fn(&Path); 4] = [
        |file| std::fs::remove_dir_all(file.parent().unwrap()).unwrap(),
        |file| std::fs::write(file, [7; 9000]).unwrap(),
        |file| {
            std::fs::File::options()
                .write(true)
                .open(file)
                .unwrap()
                .set_len(20_000)
                .unwrap()
        },
        |file| {
            let bytes = std::fs::read(file).unwrap();
            let offsets = bytes
                .windows(4)
                .enumerate()
                .filter(|(_, window)| window == b"ABCU")
                .map(|(at, _)| at);
            let mut flipped = bytes.clone();
            offsets.for_each(|offset| flipped[offset] ^= 2);
            std::fs::write(file, flipped).unwrap();
        },
    ];
    for damage in damages {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("search");
        drop(log.build_index(&directory, 50));
        damage(&directory.join("inspections.sqlite"));
        let index = Index::new(&directory);
        if index.open().unwrap().is_some() {
            assert!(matches!(search_all(&index, &Query::default()), Err(Error::Damaged(_))));
            assert_eq!(index.open().unwrap(), None);
        }
        index.append(&log.entries(), decode).unwrap();
        assert_eq!(search_all(&index, &Query::default()).unwrap(), log.inspections());
    }
}

#[test]
fn examined_inspections_are_listed_with_all_their_records() {
    let mut log = Log::default();
    let containers = ["ABCU1", "ABCU2", "ABCU3"];
    let numbers = containers.map(|container| log.announce(HOUR_MS, container, manifest("09", "coffee", "BR")));
    for (position, correction) in [(0, None), (2, None), (0, Some("wrong method".to_owned()))] {
        let examination = Examination {
            method: Method::Dog,
            examined_at: None,
            minutes: None,
            finds: Vec::new(),
            new_seal: String::new(),
            notes: None,
            charges: None,
        };
        let event = Event::ExaminationRecorded {
            inspection: numbers[position],
            equipment: containers[position].parse().unwrap(),
            examination,
            found_before: correction.as_ref().map(|_| false),
            correction,
            rules: Vec::new(),
        };
        log.push(2 * HOUR_MS, event);
    }
    let directory = tempfile::tempdir().unwrap();
    let index = log.build_index(directory.path(), 1);
    let (mut query, mut listed) = (Query::default(), Vec::new());
    for next_cursor in [Some(numbers[2]), None] {
        let take_one_per_page = |case| {
            listed.push(case);
            false
        };
        query.before = index
            .read(|reader| reader.search_examined(&query, take_one_per_page))
            .unwrap();
        assert_eq!(query.before, next_cursor);
    }
    let mut expected = log.inspections();
    expected.remove(1);
    assert_eq!(listed, expected);
    assert_eq!(listed[1].targeting.examinations.len(), 2);
}

#[test]
fn report_data_is_independent_of_batch_size() {
    let month = Scenario {
        containers: 400,
        ..Scenario::month(1)
    };
    let overlapping = Period {
        from: Timestamp(HOUR_MS / 2),
        until: Timestamp(9 * HOUR_MS + 1),
    };
    for (log, period) in [(simulated_log(month), month.period), (sample_log(), overlapping)] {
        let read_all = |source: &dyn Source| {
            let (mut rows, mut events) = (Vec::new(), Vec::new());
            source.inspections(period, &mut |facts| rows.push(facts.clone()))?;
            source.events(period.until, &mut |entry, leaf| events.push((entry, leaf.clone())))?;
            Ok((rows, events))
        };
        let expected = read_all(&MemorySource::from_log(log.0.iter().cloned())).unwrap();
        assert!(expected.0.len() > 50);
        for batch_size in [3, 10_000] {
            let directory = tempfile::tempdir().unwrap();
            let index = log.build_index(directory.path(), batch_size);
            let report = |cancelled: bool| index.read(|reader| reader.report(&|| cancelled, read_all));
            assert!(matches!(report(true), Err(Error::Cancelled)));
            assert_eq!(report(false).unwrap().unwrap(), expected);
        }
    }
}

#[test]
fn report_received_after_departure_is_searchable() {
    let (mut log, mut content) = (Log::default(), Manifest::default());
    let (inspection, equipment) = (log.announce(0, "ABCU1", Manifest::default()), "ABCU1".parse().unwrap());
    log.push(1, Event::Departed { inspection, equipment });
    content.seals.push("SL-2".into());
    content.routing.details.vessels = vec!["9000003".into(), "Nordic Star".into()];
    content.routing.bills = Vec::from(["7654321", "EXLU2600124"].map(|number| Bill {
        number: number.parse().unwrap(),
        house: false,
    }));
    let report = Report {
        kind: ReportKind::Loading,
        terminal: "T1".parse().unwrap(),
        content: content.into(),
        remark: String::new(),
    };
    log.push(
        2,
        Event::Reported {
            inspection: Some(inspection),
            equipment: "ABCU1".parse().unwrap(),
            report: report.into(),
            selects_again: false,
        },
    );
    let directory = tempfile::tempdir().unwrap();
    let index = log.build_index(directory.path(), 1);
    assert_eq!(search_all(&index, &Query::default()).unwrap(), log.inspections());
    for (field, text, count) in [
        ("seal", "sl2", 1),
        ("vessel", "IMO 9000003", 1),
        ("vessel", "dic st", 1),
        ("bill", "EXLU2600124", 1),
        ("bill", "2600124", 1),
        ("bill", "EXLU7654321", 1),
        ("bill", "MAEU2600124", 0),
    ] {
        let mut query = Query::default();
        match field {
            "bill" => query.bill = text.parse().ok(),
            "vessel" => query.vessel = text.to_owned(),
            _ => query.seal = text.to_owned(),
        }
        assert_eq!(search_all(&index, &query).unwrap().len(), count, "{field} {text}");
    }
}
