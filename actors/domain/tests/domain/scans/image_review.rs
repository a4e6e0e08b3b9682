//! Tests for image review by analysts, and for how it blocks a release (P19).

mod allocation;
mod pilot;
mod properties;
mod recovery;
mod release;
mod uploads;

use portcullis_domain::casework::ImageMark;
use portcullis_domain::command::{AllocationCommand, ImageReviewCommand, VisitCommand};
use portcullis_domain::event::Event;
use portcullis_domain::id::{CommandNo, EntryNo};
use portcullis_domain::image_review::ImageVerdict::{self, Clear, Suspicious, Unreadable};
use portcullis_domain::image_review::{ImageReport, ImageReviewPolicy, ReviewGround};
use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_domain::policy::{CERTAIN_PPM, Policy};
use portcullis_domain::visit::{Agency, StopKey, StopTarget};

use super::*;
use crate::selection::port::{Done, NOTE};

/// A random draw that selects the image for a second reading.
const TWICE: u32 = 0;
const ONCE: u32 = CERTAIN_PPM - 1;
const MARK: ImageMark = ImageMark {
    view: Modality::Radiography,
    left: 10,
    top: 20,
    right: 300,
    bottom: 400,
};

fn every_image() -> ImageReviewPolicy {
    ImageReviewPolicy {
        share_ppm: CERTAIN_PPM,
        second_read_ppm: 100_000,
        ..ImageReviewPolicy::default()
    }
}

fn set_section(port: &mut Port, image_review: Option<ImageReviewPolicy>) -> Done {
    let policy = Arc::new(Policy {
        image_review,
        ..(**port.ledger.policy().unwrap().1).clone()
    });
    port.external(
        "analyst",
        ExternalBody::AdoptPolicy {
            policy,
            reason: String::new(),
        },
    )
}

fn room(version: Version, selection: Option<SelectionPolicy>) -> Port {
    let mut port = port(version, selection);
    set_section(&mut port, Some(every_image())).unwrap();
    port
}

fn arrive(port: &mut Port, number: u8, container: &str, weight: i32) -> Stage {
    declare(port, container, "M");
    port.settle(container);
    scan(port, number, container, weight);
    settle(port, container)
}

/// Creates a port with one compliant container whose image is awaiting review.
fn waiting(version: Version) -> Port {
    let mut port = room(version, None);
    assert_eq!(arrive(&mut port, 1, BOX, CLEAN), Stage::UnderReview);
    port
}

fn ask(port: &mut Port, by: &str, command: ImageReviewCommand) -> Done {
    port.external(by, ExternalBody::ImageReview(command))
}

pub(super) fn sign_on(port: &mut Port, by: &str) {
    ask(port, by, ImageReviewCommand::StartDuty { terminals: Vec::new() }).unwrap();
}

pub(super) fn sign_off(port: &mut Port, by: &str) {
    ask(
        port,
        by,
        ImageReviewCommand::EndDuty {
            analyst: by.parse().unwrap(),
        },
    )
    .unwrap();
}

/// Plans and applies image allocations, as the leader would.
pub(super) fn allocate(port: &mut Port) {
    let seed = Digest::of(&to_bytes(&(port.commands.len() as u64))).0;
    for command in port.ledger.plan_allocation(port.ledger.now(), seed) {
        port.cluster(command).unwrap();
    }
}

pub(super) fn held(port: &Port, by: &str) -> Vec<EntryNo> {
    port.ledger
        .duty(&by.parse().unwrap())
        .map_or(Vec::new(), |duty| duty.held.clone())
}

fn report(verdict: ImageVerdict) -> ImageReport {
    ImageReport {
        verdict,
        marks: Vec::from_iter((verdict == Suspicious).then_some(MARK)),
        note: (verdict != Clear).then_some(NOTE),
        viewing_ms: 4000,
    }
}

fn give(port: &mut Port, by: &str, review: EntryNo, verdict: ImageVerdict, lot: u32) -> Done {
    ask(
        port,
        by,
        ImageReviewCommand::Read {
            review,
            report: report(verdict),
            lot,
        },
    )
}

fn arbitrate(port: &mut Port, by: &str, review: EntryNo, verdict: ImageVerdict) -> Done {
    ask(
        port,
        by,
        ImageReviewCommand::Arbitrate {
            review,
            report: report(verdict),
        },
    )
}

/// Signs `analyst` on, reviews one image and signs off. Returns the review id.
fn read_as(port: &mut Port, by: &str, verdict: ImageVerdict, lot: u32) -> EntryNo {
    sign_on(port, by);
    allocate(port);
    let review = held(port, by)[0];
    give(port, by, review, verdict, lot).unwrap();
    sign_off(port, by);
    review
}

pub(super) fn read(port: &mut Port, verdict: ImageVerdict) {
    read_as(port, "ida", verdict, ONCE);
}

/// Reads whichever image is allocated next.
pub(super) fn read_next(port: &mut Port, verdict_on: impl Fn(EntryNo) -> ImageVerdict) {
    sign_on(port, "ida");
    allocate(port);
    let review = held(port, "ida")[0];
    give(port, "ida", review, verdict_on(review), ONCE).unwrap();
    sign_off(port, "ida");
}

fn release_by(port: &mut Port, by: &str, container: &str, alone: bool) -> Done {
    let decide = ExternalBody::Decide {
        inspection: port.case(container).no,
        ruling: Ruling::Release,
        reason: "seen".to_owned(),
        facts: CommandNo(0),
        alone,
        salt: [7; 16],
    };
    port.external(by, decide)
}

fn close(port: &mut Port, container: &str) -> Done {
    let (inspection, reason) = (port.case(container).no, "gone".to_owned());
    port.external("ana", ExternalBody::Visit(VisitCommand::Close { inspection, reason }))
}

/// Places a police hold, or has two people lift it.
fn police(port: &mut Port, container: &str, holds: bool) -> Done {
    let key = StopKey {
        target: StopTarget::Container(id(container)),
        agency: Agency::Police,
    };
    if holds {
        return port.external("eva", ExternalBody::Visit(VisitCommand::PlaceStop { key, note: NOTE }));
    }
    let lift = ExternalBody::Visit(VisitCommand::LiftStop {
        key,
        reason: "checked".to_owned(),
    });
    port.external("eva", lift.clone())?;
    port.external("finn", lift)
}

fn reassign(port: &mut Port, scan: &Scan, from: &str, to: &str) {
    let (inspection, right) = (port.case(from).no, port.case(to).no);
    // A node stores a separate copy of the original files for each inspection.
    let mut moved = scan.clone();
    moved
        .files
        .iter_mut()
        .for_each(|file| file.stored = Some(Digest::of(&to_bytes(&right))));
    record_with(port, right, to, &moved, CLEAN);
    command(
        port,
        ScanCommand::Detach {
            inspection,
            equipment: id(from),
            scan: scan.id,
        },
    );
}

fn may_leave(port: &Port, container: &str) -> bool {
    port.ledger.may_leave(&port.case(container))
}

fn grounds(port: &Port, container: &str) -> Vec<ReviewGround> {
    Vec::from_iter(port.case(container).image_reviews.iter().map(|one| one.task.ground))
}

#[apply(from_v5!)]
fn commands_and_events_keep_their_bytes(version: Version) {
    let mut port = waiting(version);
    let first = port.commands.len();
    let review = read_as(&mut port, "ida", Suspicious, TWICE);
    read_as(&mut port, "jan", Clear, ONCE);
    arbitrate(&mut port, "sam", review, Clear).unwrap();
    let is_own = |leaf: &&Leaf| {
        (180..=185).contains(&to_bytes(&leaf.event)[0])
            || leaf.event.policy().is_some_and(|one| one.image_review.is_some())
    };
    let leaves = (0..).zip(port.leaves.iter().filter(is_own));
    let leaves = Vec::from_iter(leaves.map(|(at, leaf)| (format!("{}-{at}", leaf.event.kind()), leaf.clone())));
    port.compare_golden(Version::V5, "image-review-leaves.hex", &leaves);
    leaves
        .iter()
        .for_each(|(name, leaf)| damage::<Leaf>(name, &leaf.bytes()));
    let commands = Vec::from_iter(
        (0..)
            .zip(&port.commands[first..])
            .map(|(at, one)| (format!("command-{at}"), one.clone())),
    );
    assert!(commands.iter().all(|(_, one)| one.body.needs() == Version::V5));
    port.compare_golden(Version::V5, "image-review-commands.hex", &commands);
}

#[apply(from_v5!)]
fn a_policy_chooses_images_by_rule_by_score_and_at_random(version: Version) {
    let section = ImageReviewPolicy {
        rules: vec!["from-CO".parse().unwrap()],
        ..ImageReviewPolicy::default()
    };
    let mut by_rule = port(version, None);
    assert_eq!(
        set_section(&mut by_rule, Some(section.clone())),
        Err(RefusalReason::InvalidArgument)
    );
    by_rule.add_rule("CO", Channel::Scan).unwrap();
    set_section(&mut by_rule, Some(section)).unwrap();
    for (number, container, country, stage) in [(1, BOX, "CO", Stage::UnderReview), (2, SECOND, "NO", Stage::Released)]
    {
        by_rule.announce_only(container, country);
        scan(&mut by_rule, number, container, CLEAN);
        assert_eq!(settle(&mut by_rule, container), stage);
    }
    assert!(matches!(grounds(&by_rule, BOX)[..], [ReviewGround::Rule(_)]));
    by_rule.check();

    let mut by_score = released(version, SECOND);
    let usual = by_score.case(SECOND).scans[0]
        .verdict
        .scores
        .0
        .into_iter()
        .max()
        .unwrap();
    set_section(
        &mut by_score,
        Some(ImageReviewPolicy {
            score_from: Some(usual + 1),
            ..ImageReviewPolicy::default()
        }),
    )
    .unwrap();
    assert_eq!(arrive(&mut by_score, 2, BOX, CLEAN), Stage::Released);
    scan(&mut by_score, 3, BOX, CONTRABAND);
    assert_eq!(grounds(&by_score, BOX), [ReviewGround::Score]);

    let mut by_lot = port(version, None);
    set_section(
        &mut by_lot,
        Some(ImageReviewPolicy {
            share_ppm: 250_000,
            ..every_image()
        }),
    )
    .unwrap();
    for number in 0..200 {
        let container = format!("TSTU{number:07}");
        declare(&mut by_lot, &container, "M");
        scan(&mut by_lot, number, &container, CLEAN);
        settle(&mut by_lot, &container);
    }
    let drawn = by_lot.ledger.review_backlog().first;
    assert!(
        (32..=68).contains(&drawn),
        "{drawn} of 200; later log entries must not repeat the draw"
    );
}

#[apply(from_v5!)]
fn only_customs_read_an_analysts_verdict_in_the_headline(version: Version) {
    use portcullis_domain::explanation::{Control, Reader, headline};
    let controls = |port: &mut Port| {
        [Reader::Customs, Reader::Public].map(|reader| headline(&port.case(BOX), None, reader).control)
    };
    for (verdict, control) in [
        (ImageVerdict::Suspicious, Control::ReadSuspicious),
        (ImageVerdict::Unreadable, Control::ReadUnreadable),
    ] {
        let mut port = waiting(version);
        assert_eq!(controls(&mut port), [Some(Control::AwaitsReading), None]);
        read(&mut port, verdict);
        assert_eq!(controls(&mut port), [Some(control), None]);
        assert_eq!(headline(&port.case(BOX), None, Reader::Customs).cause, None);
    }
}
