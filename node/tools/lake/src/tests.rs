//! Tests that export synthetic logs to an in-memory store.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{ObjectStore as _, ObjectStoreExt as _};
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::examination::{Examination, Find, Method};
use portcullis_domain::finding::Finding;
use portcullis_domain::id::{ClusterId, CommandNo, Digest, InspectionNo, Timestamp};
use portcullis_domain::inspection::Ruling;
use portcullis_domain::manifest::{Announcement, Manifest};
use portcullis_domain::policy::Policy;
use portcullis_domain::routing::{ArrivalMode, Bill, Direction, Routing, VesselCall};
use portcullis_domain::visit::Closure;
use portcullis_test_support::ReferencePage;

use crate::cursor::PORTS;
use crate::rows::{INSPECTIONS, OUTCOMES, TABLES, VISITS};
use crate::table::{Row, Table, Value};
use crate::{ExportError, Lake, LakeError, Log, Options, Summary, export, format};

/// Used for all names and free text, none of which may reach the lake.
const SECRET: &str = "Wanjiru";

#[derive(Clone)]
struct TestLog {
    cluster: ClusterId,
    leaves: Vec<Bytes>,
}

impl Log for TestLog {
    type Error = ();

    async fn head(&self) -> Result<(String, u64), ()> {
        Ok((self.cluster.to_string(), self.leaves.len() as u64))
    }

    async fn leaves(&self, from: u64, max: u64) -> Result<Vec<Bytes>, ()> {
        let page = self.leaves.iter().skip(from as usize).take(max.min(3) as usize);
        Ok(page.cloned().collect())
    }
}

impl TestLog {
    fn new(id: u8) -> Self {
        let cluster = ClusterId([id; 16]);
        let leaves = Vec::new();
        let mut log = Self { cluster, leaves };
        let policy = Arc::new(Policy::initial());
        log.push(Event::Founded { cluster, policy });
        log
    }

    /// Returns widely spaced numbers, so that a short log spans several files.
    fn next_command_number(&self) -> u64 {
        self.leaves.len() as u64 * 5000
    }

    fn push(&mut self, event: Event) {
        let leaf = Leaf {
            number: CommandNo(self.next_command_number()),
            at: Timestamp(self.next_command_number()),
            actor: Actor::External {
                source: "tos".parse().unwrap(),
                request: SECRET.parse().unwrap(),
                principal: SECRET.parse().unwrap(),
            },
            event,
            salt: None,
        };
        self.leaves.push(leaf.bytes().into());
    }

    fn announce(&mut self, findings: Vec<Finding>) -> InspectionNo {
        let inspection = InspectionNo(self.next_command_number());
        let manifest = Manifest {
            seals: vec![SECRET.into()],
            ..Manifest::default()
        };
        let announcement = Announcement {
            equipment: "MSKU1234565".parse().unwrap(),
            terminal: "T1".parse().unwrap(),
            ready_at: None,
            due_at: Some(Timestamp(u64::MAX)),
            priority: 0,
            manifest: manifest.into(),
            findings: Vec::new(),
        };
        self.push(Event::Announced {
            inspection,
            announcement,
            findings,
        });
        inspection
    }

    fn examine(&mut self, inspection: InspectionNo, found: bool, corrects: bool) {
        let find = Find {
            family: ThreatFamily::Narcotics,
            goods: SECRET.to_owned(),
            quantity: None,
            value: None,
            hiding_place: SECRET.to_owned(),
            subcategory: None,
        };
        self.push(Event::ExaminationRecorded {
            inspection,
            equipment: "MSKU1234565".parse().unwrap(),
            examination: Examination {
                method: Method::Full,
                examined_at: None,
                minutes: None,
                finds: found.then_some(find).into_iter().collect(),
                new_seal: SECRET.to_owned(),
                notes: None,
                charges: None,
            },
            correction: corrects.then(|| SECRET.to_owned()),
            found_before: None,
            rules: Vec::new(),
        });
    }

    fn release(&mut self, inspection: InspectionNo) {
        let equipment = || "MSKU1234565".parse().unwrap();
        self.push(Event::Adjudicated {
            inspection,
            equipment: equipment(),
            ruling: Ruling::Release,
            reason: SECRET.to_owned(),
        });
        let equipment = equipment();
        self.push(Event::Departed { inspection, equipment });
    }

    /// Builds a log in which two containers and an exercise are examined and depart. The first container's examination
    /// record is then corrected.
    fn with_traffic(id: u8) -> Self {
        let mut log = Self::new(id);
        let first = log.announce(Vec::new());
        let exercise = log.announce(vec![Finding::exercise()]);
        for inspection in [first, exercise] {
            log.examine(inspection, false, false);
            log.release(inspection);
        }
        let second = log.announce(Vec::new());
        log.examine(second, false, false);
        log.release(second);
        log.examine(first, true, true);
        log
    }

    fn truncated(&self, entries: usize) -> Self {
        let leaves = self.leaves[..entries].to_vec();
        Self { leaves, ..*self }
    }

    fn restored(&self, entries: usize, id: u8) -> Self {
        let mut restored = self.truncated(entries);
        restored.cluster = ClusterId([id; 16]);
        restored.push(Event::Restored {
            cluster: restored.cluster,
            former: self.cluster,
            size: entries as u64,
            root: Digest::of(b""),
        });
        restored
    }
}

#[derive(Default)]
struct MemoryLake(Arc<InMemory>);

impl MemoryLake {
    async fn run_export(&self, log: &TestLog, rebuild: bool) -> Result<Summary, ExportError<()>> {
        let options = Options { name: None, rebuild };
        Box::pin(export(log, &Lake::new(self.0.clone(), None), &options, |_| {})).await
    }

    async fn from_log(log: &TestLog) -> Self {
        let memory = Self::default();
        memory.run_export(log, false).await.unwrap();
        memory
    }

    /// Returns the files that are visible to query engines.
    async fn files(&self) -> BTreeMap<Path, Bytes> {
        let mut files = BTreeMap::new();
        for table in TABLES.into_iter().chain([&PORTS]) {
            let listed = self.0.list_with_delimiter(Some(&table.name.into())).await.unwrap();
            for object in listed.objects {
                let content = self.0.get(&object.location).await.unwrap().bytes().await.unwrap();
                files.insert(object.location, content);
            }
        }
        files
    }

    async fn rows(&self, table: &Table) -> Vec<Row> {
        let files = self.files().await.into_iter();
        let table_files = files.filter(|(path, _)| path.as_ref().starts_with(table.name));
        table_files
            .flat_map(|(_, content)| format::read(table, content).unwrap())
            .collect()
    }

    async fn column(&self, table: &Table, name: &str) -> Vec<Value> {
        let rows = self.rows(table).await;
        rows.iter().map(|row| table.get(row, name).clone()).collect()
    }
}

#[tokio::test]
async fn late_correction_replaces_row_and_exercises_are_skipped() {
    let (log, flags) = (TestLog::with_traffic(1), |flags: &[bool]| {
        flags.iter().map(|flag| Value::Bool(*flag)).collect::<Vec<_>>()
    });
    let lake = MemoryLake::from_log(&log.truncated(log.leaves.len() - 1)).await;
    assert_eq!(lake.column(&INSPECTIONS, "found").await, flags(&[false, false]));
    assert_eq!(lake.run_export(&log, false).await.unwrap().files, 2);
    assert_eq!(lake.column(&INSPECTIONS, "found").await, flags(&[true, false]));
    assert_eq!(lake.column(&OUTCOMES, "superseded").await, flags(&[true, false, false]));
    assert_eq!(
        lake.column(&OUTCOMES, "families").await[..2],
        [Value::List(vec![]), Value::set(["narcotics"])]
    );
    assert_eq!(
        lake.column(&INSPECTIONS, "due_at").await[0],
        Value::Int(253_402_300_799_999)
    );
    for table in TABLES {
        assert!(
            !format!("{:?}", lake.rows(table).await).contains(SECRET),
            "{}",
            table.name
        );
    }
}

#[tokio::test]
async fn visit_row_has_routing_and_closure_leaves_departed_at_null() {
    let mut log = TestLog::new(1);
    let (inspection, equipment) = (log.announce(Vec::new()), || "MSKU1234565".parse().unwrap());
    log.announce(Vec::new());
    let routing = Routing {
        direction: Some(Direction::Import),
        inbound: Some(VesselCall {
            vessel_name: "Nordic Star".into(),
            voyage: "042-w".into(),
            ..VesselCall::default()
        }),
        bills: vec![Bill {
            number: "h-7".parse().unwrap(),
            house: true,
        }],
        ..Routing::default()
    };
    log.push(Event::Moved {
        inspection,
        equipment: equipment(),
        amendment: Default::default(),
        routing: Some(routing.into()),
        arrived: Some(ArrivalMode::Discharge),
        planned_mass_g: None,
        released: false,
    });
    log.push(Event::VisitClosed {
        inspection,
        equipment: equipment(),
        closure: Closure::Officer(SECRET.to_owned()),
        cleared: true,
    });
    let lake = MemoryLake::from_log(&log).await;
    for (column, value) in [
        ("direction", "import".into()),
        ("inbound_vessel", "NORDIC STAR".into()),
        ("inbound_voyage", "42W".into()),
        ("outbound_vessel", Value::Null),
        ("house_bills", Value::set(["H7"])),
        ("master_bills", Value::List(vec![])),
        ("arrival", "discharge".into()),
        ("closure", "officer".into()),
    ] {
        assert_eq!(lake.column(&VISITS, column).await, [value], "{column}");
    }
    assert_eq!(lake.column(&INSPECTIONS, "stage").await[0], Value::from("departed"));
    assert_eq!(lake.column(&INSPECTIONS, "departed_at").await[0], Value::Null);
}

#[tokio::test]
async fn incremental_and_interrupted_exports_produce_identical_files() {
    let log = TestLog::with_traffic(1);
    let expected = MemoryLake::from_log(&log).await.files().await;
    let stepwise = MemoryLake::default();
    for entries in 1..=log.leaves.len() {
        stepwise.run_export(&log.truncated(entries), false).await.unwrap();
    }
    assert_eq!(stepwise.run_export(&log, false).await.unwrap().files, 0);
    assert_eq!(stepwise.files().await, expected);

    // Simulate a full export that was interrupted after the first `tables_written` tables, before it saved the cursor.
    for (entries, tables_written) in [(2, 1), (4, 1), (4, 4), (10, 3), (13, 5)] {
        let lake = MemoryLake::from_log(&log.truncated(entries)).await;
        for (path, content) in &expected {
            if TABLES[..tables_written]
                .iter()
                .any(|table| path.as_ref().starts_with(table.name))
            {
                lake.0.put(path, content.clone().into()).await.unwrap();
            }
        }
        lake.run_export(&log, false).await.unwrap();
        assert_eq!(
            lake.files().await,
            expected,
            "{entries} entries, {tables_written} tables"
        );
    }
}

#[tokio::test]
async fn restored_cluster_supersedes_only_its_own_ports_files() {
    let (north, south) = (TestLog::with_traffic(1), TestLog::with_traffic(2));
    let mut restored = north.restored(4, 3);
    restored.announce(Vec::new());
    let lake = MemoryLake::from_log(&north).await;
    lake.run_export(&south, false).await.unwrap();
    let summary = lake.run_export(&restored, false).await.unwrap();
    let original_cluster = north.cluster.to_string();
    assert_eq!(
        (&summary.port, summary.superseded.as_ref()),
        (&original_cluster, Some(&original_cluster))
    );

    let expected = MemoryLake::from_log(&south).await;
    expected.run_export(&restored, false).await.unwrap();
    assert_eq!(lake.files().await, expected.files().await);
    let archive_path = Path::from(format!("_superseded/{original_cluster}/inspections"));
    assert_eq!(
        lake.0
            .list_with_delimiter(Some(&archive_path))
            .await
            .unwrap()
            .objects
            .len(),
        2
    );

    for other in [&north, &north.restored(4, 4), &restored.truncated(3)] {
        let result = lake.run_export(other, false).await;
        assert!(
            matches!(result, Err(ExportError::Lake(LakeError::Diverged { .. }))),
            "{result:?}"
        );
    }
    assert_eq!(lake.files().await, expected.files().await);
}

#[tokio::test]
async fn corrupt_file_is_reported_and_replaced_by_rebuild() {
    let log = TestLog::with_traffic(1);
    let expected = MemoryLake::from_log(&log).await.files().await;
    for table in ["inspections", "ports"] {
        let lake = MemoryLake::from_log(&log.truncated(2)).await;
        let path = expected.keys().find(|path| path.as_ref().starts_with(table)).unwrap();
        let wrong_schema_file = format::write(&OUTCOMES, &[]).unwrap();
        for content in [b"PAR1".to_vec(), wrong_schema_file] {
            lake.0.put(path, content.into()).await.unwrap();
            let error = format!("{:?}", lake.run_export(&log, false).await.unwrap_err());
            assert!(error.contains(path.as_ref()), "{error}");
        }
        lake.run_export(&log, true).await.unwrap();
        assert_eq!(lake.files().await, expected);
    }
}

#[tokio::test]
async fn concurrent_export_is_rejected() {
    let lake = Lake::new(Arc::new(InMemory::new()), None);
    for _ in ["creates", "replaces"] {
        let mut first = lake.read(&PORTS, "p").await.unwrap();
        let mut second = lake.read(&PORTS, "p").await.unwrap();
        lake.write(&mut first).await.unwrap();
        assert!(matches!(lake.write(&mut second).await, Err(LakeError::Busy)));
    }
    let directory = tempfile::tempdir().unwrap();
    let lake = Lake::new(Arc::new(InMemory::new()), Some(directory.path().to_owned()));
    let _held = lake.lock("north").unwrap();
    assert!(matches!(lake.lock("north"), Err(LakeError::Busy)));
    lake.lock("south").unwrap();
}

#[test]
fn reference_page_matches_schema() {
    let mut page = ReferencePage::open("export-columns.md");
    for table in TABLES.into_iter().chain([&PORTS]) {
        let columns = table.columns.iter();
        let rows = columns.map(|(name, kind)| [format!("`{name}`"), format!("{kind:?}").to_lowercase()]);
        page.table(table.name, ["Column", "Type"], rows);
    }
    page.check();
}
