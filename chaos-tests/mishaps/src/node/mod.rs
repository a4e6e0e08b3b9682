//! A ledger, with the work of a node's services, its actors and an image analyst done synchronously.

mod actors;
mod live;
mod setup;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context as _, Error, Result};
use portcullis_documents::table::Locale;
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{ClusterCommand, DocumentCommand, ExternalBody, ScanCommand, VisitCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling};
use portcullis_domain::manifest::{PartyDetails, Personal};
use portcullis_domain::outcome::Answer;
use portcullis_domain::policy::Policy;
use portcullis_domain::routing::ArrivalMode;
use portcullis_domain::scan::{Scan, placeholder_number};
use portcullis_domain::version::Version;
use portcullis_driver::LedgerDriver;
use portcullis_ledger::{Ledger, ScanTarget};
use portcullis_proto::v1 as pb;
use portcullis_scans::health::inspect_files;
use portcullis_server::services::document_commands;
use portcullis_watchlist::{DEFAULT_THRESHOLD, Index, read_list};
use portcullis_wire::document::decode_submission;
use portcullis_wire::scan::{ScanSalts, Submission};

use self::setup::TERMINAL;
pub(crate) use self::setup::{sensor_of, setup_policy};
use crate::interpreter::{Interpreter, interpreted_files};
use crate::story::LISTED_PARTY;
use crate::story::Story;

/// Replaces the random salts of names, so that a seed always gives the same run.
const SALT: [u8; 16] = [1; 16];
const HEARTBEAT_VALID_MS: u64 = 60_000;

/// The parts of a node that outlast a run.
pub(crate) struct Installation {
    ledger: Ledger,
    pub(crate) interpreter: Interpreter,
    watchlist: Index,
}

pub(crate) struct Node<'a> {
    installation: &'a mut Installation,
    pub(crate) driver: LedgerDriver,
    /// The digests of the image files in which the analyst sees something. All others get the verdict "clear".
    pub(crate) suspicious_files: BTreeSet<Digest>,
    submissions: Vec<Submission>,
    /// The digests of the evidence that streamed those images.
    suspicious_readings: BTreeSet<Digest>,
    /// The sealed names that match the watch list.
    listed_parties: Vec<Personal>,
    /// Each inspection as the selector last saw it.
    selected: BTreeMap<InspectionNo, Arc<Inspection>>,
}

impl Installation {
    pub(crate) fn new(version: Version, policy: Policy) -> Result<Self> {
        let (ledger, models) = setup::bootstrap(version, policy)?;
        let watchlist = Index::new(vec![read_list(format!("Name\n{LISTED_PARTY}\n").as_bytes())?]);
        Ok(Self {
            ledger,
            interpreter: Interpreter::new(models),
            watchlist,
        })
    }
}

/// Returns the record that a scan was made from. A weighing that is tried on several trucks has its ticket's id as revision.
fn find_submission<'a>(submissions: &'a [Submission], scan: &Scan) -> Result<&'a Submission> {
    let is_source = |record: &&Submission| {
        record.id == scan.revision || (record.id == scan.id && record.revision() == scan.revision)
    };
    submissions.iter().rfind(is_source).context("unknown record")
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
            submissions: Vec::new(),
            suspicious_readings: BTreeSet::new(),
            listed_parties: Vec::new(),
            selected: BTreeMap::new(),
        })
    }

    fn shows_object(&self, record: &Submission) -> bool {
        let mut files = record.files.iter().filter_map(|file| file.content.as_ref());
        files.any(|(_, digest)| self.suspicious_files.contains(digest))
    }

    fn send(&mut self, principal: &str, body: ExternalBody) -> Result<Answer> {
        self.driver
            .send_external_from("port", principal, body)
            .map_err(Error::msg)
    }

    /// Applies a document in an office that writes Arabic, and also gets Western lists.
    pub(crate) fn submit_document(&mut self, bytes: Vec<u8>) -> Result<()> {
        let (source, request_id, principal) = ("port".into(), "document".into(), "tos".into());
        let submission = decode_submission(pb::SubmitDocumentRequest {
            context: Some(pb::RequestContext {
                source,
                request_id,
                principal,
            }),
            terminal: TERMINAL.to_owned(),
            content: bytes.into(),
            ..Default::default()
        })?;
        let locale = Locale::new(Some("windows-1256"), None).map_err(Error::msg)?;
        for command in document_commands(&submission, locale, &self.driver.ledger) {
            let mut body = ExternalBody::Document(command);
            self.driver.ledger.read_goods_text(&mut body, || SALT);
            if let ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) = &mut body {
                announcement
                    .manifest
                    .parties
                    .iter_mut()
                    .for_each(|party| self.seal(&mut party.identity));
            }
            self.send("tos", body).context("applying a document")?;
        }
        Ok(())
    }

    /// Reports the discharge of a container, if a document has announced it.
    pub(crate) fn report_arrival(&mut self, equipment: EquipmentId) -> Result<()> {
        if self
            .driver
            .ledger
            .open_inspection(&equipment)
            .is_some_and(|case| !case.is_unannounced())
        {
            let arrival = VisitCommand::RecordArrival {
                equipment,
                terminal: TERMINAL.parse()?,
                mode: ArrivalMode::Discharge,
            };
            self.send("tos", ExternalBody::Visit(arrival))
                .context("reporting an arrival")?;
        }
        Ok(())
    }

    /// Seals a name, and notes whether it is listed.
    fn seal(&mut self, identity: &mut Personal) {
        if let Personal::Open { salt, value } = identity {
            let hits = self
                .installation
                .watchlist
                .check_name(PartyDetails::parse(value).name, DEFAULT_THRESHOLD);
            *salt = SALT;
            *identity = identity.sealed();
            self.listed_parties
                .extend(hits.is_ok_and(|hits| !hits.is_empty()).then(|| identity.clone()));
        }
    }

    /// Puts a record into its lane's inbox.
    pub(crate) fn submit_record(&mut self, submission: Submission) -> Result<()> {
        let (id, revision, scanner) = (submission.id, submission.revision(), &submission.scanner);
        let mut numbers = submission.containers.clone();
        numbers.extend(numbers.is_empty().then(|| placeholder_number(id, 0)));
        let plates = submission.names.iter().map(|(_, plate)| plate);
        let whole_plates = plates.filter(|plate| plate.ends_with(|last: char| last.is_ascii_digit()));
        let mut scan = Scan {
            containers: numbers.len() as u8,
            record: Some(revision),
            names: whole_plates.map(|plate| Digest::of(plate.as_bytes())).collect(),
            ..submission.to_scan(ScanSalts::default(), false, &self.driver.ledger, Timestamp)
        };
        let usual_rate = self.driver.ledger.usual_background_rate(&scan.origin);
        inspect_files(
            &mut scan,
            &interpreted_files(&submission),
            usual_rate,
            self.driver.ledger.version(),
        );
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
        self.submissions.push(submission);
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
