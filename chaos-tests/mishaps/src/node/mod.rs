//! A ledger, with the work of a node's services, its actors and an image analyst done synchronously.

mod actors;
mod setup;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context as _, Error, Result};
use portcullis_detectors::container_list;
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{ClusterCommand, DocumentCommand, ExternalBody, Revision, ScanCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling};
use portcullis_domain::ledger::{Ledger, ScanTarget};
use portcullis_domain::manifest::{Announcement, Personal};
use portcullis_domain::outcome::Answer;
use portcullis_domain::scan::{Origin, Scan, ScanFile, placeholder_number};
use portcullis_domain::version::Version;
use portcullis_driver::{LedgerDriver, build};
use portcullis_watchlist::{DEFAULT_THRESHOLD, Index, read_list};
use portcullis_wire::scan::Submission;

use self::setup::{STORED, TERMINAL};
use crate::files::LISTED_PARTY;
use crate::interpreter::Interpreter;
use crate::story::Story;

const HEARTBEAT_VALID_MS: u64 = 60_000;

/// The parts of a node that outlast a run.
pub(crate) struct Installation {
    ledger: Ledger,
    interpreter: Interpreter,
    watchlist: Index,
}

pub(crate) struct Node<'a> {
    installation: &'a mut Installation,
    pub(crate) driver: LedgerDriver,
    /// The digests of the image files in which the analyst sees something. All others get the verdict "clear".
    pub(crate) suspicious_files: BTreeSet<Digest>,
    /// By revision.
    submissions: BTreeMap<Digest, Submission>,
    /// The containers with a watch-list hit that is not logged yet.
    new_hits: BTreeSet<EquipmentId>,
    /// Each inspection as the selector last saw it.
    selected: BTreeMap<InspectionNo, Arc<Inspection>>,
}

impl Installation {
    pub(crate) fn new(version: Version) -> Result<Self> {
        let (ledger, models) = setup::bootstrap(version)?;
        let watchlist = Index::new(vec![read_list(format!("Name\n{LISTED_PARTY}\n").as_bytes())?]);
        Ok(Self {
            ledger,
            interpreter: Interpreter::new(models),
            watchlist,
        })
    }
}

/// Gives a visit its own copies of a scan's files.
fn copy_files(scan: &mut Scan, submission: &Submission, inspection: InspectionNo) {
    for (file, submitted) in scan.files.iter_mut().zip(&submission.files) {
        let owner = (!file.kind.is_personal()).then_some((inspection, scan.captured_at));
        file.stored = submitted
            .content
            .as_ref()
            .map(|(_, digest)| Digest::of(&to_bytes(&(*digest, owner))));
    }
}

/// Tries a release by one officer who reads nothing, on a copy of the ledger.
pub(crate) fn one_officer_can_release(ledger: &Ledger, case: &Inspection) -> bool {
    let mut copy = LedgerDriver::streaming(ledger.now(), 0);
    copy.ledger = ledger.clone();
    let release = ExternalBody::Decide {
        inspection: case.no,
        ruling: Ruling::Release,
        reason: "looks fine".to_owned(),
        facts: CommandNo(0),
        alone: false,
        salt: [7; 16],
    };
    copy.send_external_from("console", "careless", release).is_ok()
        && copy
            .ledger
            .inspection(case.no)
            .is_some_and(|case| copy.ledger.may_leave(case))
}

impl<'a> Node<'a> {
    pub(crate) fn new(installation: &'a mut Installation, story: &Story) -> Result<Self> {
        let mut driver = LedgerDriver::streaming(Timestamp(story.start_ms), 0);
        driver.ledger = installation.ledger.clone();
        setup::install(&mut driver, story)?;
        Ok(Self {
            installation,
            driver,
            suspicious_files: BTreeSet::new(),
            submissions: BTreeMap::new(),
            new_hits: BTreeSet::new(),
            selected: BTreeMap::new(),
        })
    }

    fn send(&mut self, principal: &str, body: ExternalBody) -> Result<Answer> {
        self.driver
            .send_external_from("port", principal, body)
            .map_err(Error::msg)
    }

    /// Applies a container list. An unreadable list or row announces nothing.
    pub(crate) fn submit_document(&mut self, bytes: &[u8]) -> Result<()> {
        let rows = container_list::read(bytes, || [1; 16])
            .into_iter()
            .flat_map(|list| list.rows);
        for mut container in rows.filter_map(|row| row.container.ok()) {
            for party in &mut container.manifest.parties {
                if let Personal::Open { value, .. } = &party.identity
                    && self
                        .installation
                        .watchlist
                        .check_name(value, DEFAULT_THRESHOLD)
                        .is_ok_and(|hits| !hits.is_empty())
                {
                    self.new_hits.insert(container.equipment.clone());
                }
                party.identity = party.identity.sealed();
            }
            let announcement = Announcement {
                findings: container.findings,
                ..build::announcement(container.equipment, TERMINAL, container.manifest)
            };
            let declare = DocumentCommand::Declare {
                announcement,
                revision: Revision::Replacement,
            };
            self.send("tos", ExternalBody::Document(declare))
                .context("declaring a container")?;
        }
        Ok(())
    }

    /// Puts a record into its lane's inbox.
    pub(crate) fn submit_record(&mut self, submission: Submission) -> Result<()> {
        let (id, revision, scanner) = (submission.id, submission.revision(), &submission.scanner);
        let mut numbers = submission.containers.clone();
        numbers.extend(numbers.is_empty().then(|| placeholder_number(id, 0)));
        let plates = submission.names.iter().map(|(_, plate)| plate);
        let whole_plates = plates.filter(|plate| plate.ends_with(|last: char| last.is_ascii_digit()));
        let mut scan = Scan {
            id,
            revision,
            origin: Origin::Scanner {
                id: scanner.clone(),
                signed: false,
            },
            limited_to: None,
            captured_at: Timestamp(submission.captured_at_ms),
            named: placeholder_number(id, 0),
            position: 0,
            containers: numbers.len() as u8,
            setup: submission.setup,
            fingerprint: None,
            files: Vec::from_iter(submission.files.iter().map(|file| ScanFile {
                kind: file.kind,
                size: file.size,
                stored: None,
            })),
            record: Some(STORED),
            names: whole_plates.map(|plate| Digest::of(plate.as_bytes())).collect(),
            findings: submission.all_findings(&[]),
        };
        let mut nearby = self.driver.ledger.nearby_name_commitments(&scan);
        nearby.retain(|(_, names)| names.iter().any(|name| scan.names.contains(name)));
        for (position, number) in (0..).zip(&numbers) {
            (scan.position, scan.named) = (position, number.clone());
            let (inspection, equipment) =
                match self
                    .driver
                    .ledger
                    .scan_target((id, revision), position, number, scan.captured_at)
                {
                    ScanTarget::Recorded(..) => continue,
                    ScanTarget::Visit(no, equipment) => (no, equipment),
                    ScanTarget::Unannounced(equipment) => {
                        let open = ScanCommand::OpenVisit {
                            scanner: scanner.clone(),
                            equipment: equipment.clone(),
                        };
                        self.send("gateway", ExternalBody::Scan(open))
                            .context("opening a visit")?;
                        (
                            self.driver
                                .ledger
                                .open_inspection(&equipment)
                                .context("no visit was opened")?
                                .no,
                            equipment,
                        )
                    }
                };
            copy_files(&mut scan, &submission, inspection);
            let receive = ScanCommand::Receive {
                inspection,
                equipment,
                scan: scan.clone().into(),
                numbers: numbers.clone(),
                same_plate: nearby.iter().map(|(id, _)| *id).collect(),
            };
            self.send("gateway", ExternalBody::Scan(receive))
                .context("receiving a record")?;
        }
        self.submissions.insert(revision, submission);
        Ok(())
    }

    pub(crate) fn heartbeat(&mut self, scanner: &str, delivered_until: Timestamp) -> Result<()> {
        let (ledger, scanner) = (&self.driver.ledger, scanner.parse()?);
        let registered = ledger.require_scanner(&scanner).map_err(Error::msg)?;
        if registered.should_replicate_heartbeat(self.driver.now, true)
            || registered
                .lane()
                .is_some_and(|lane| ledger.has_unjoined_record(lane, delivered_until))
        {
            self.driver
                .send_as_leader(ClusterCommand::ScannerHeartbeat {
                    scanner,
                    valid_ms: HEARTBEAT_VALID_MS,
                    folder_readable: true,
                    delivered_until: Some(delivered_until),
                })
                .map_err(Error::msg)?;
        }
        Ok(())
    }
}
