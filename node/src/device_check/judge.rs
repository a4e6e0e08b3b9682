//! Checks a driver's recorded traffic against the device protocol, and suggests a fix for each problem.

use std::time::Duration;

use ed25519_dalek::{Signature, VerifyingKey};
use portcullis_domain::message::DeviceReason;
use portcullis_domain::reading::{CAPTURE_OFF_MAX_MS, SIGNING_CONTEXT, SignedReading};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;
use prost::Message as _;

use super::phantom::Phantom;
use super::tap::{Heard, HeardReading};

/// The longest pong latency that the protocol allows.
const PONG_WITHIN: Duration = Duration::from_secs(5);
/// Clock skew above this value is graded as a warning.
const CLOCK_ADVICE_MS: u64 = 10_000;

/// The outcome of a check, in order of severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Grade {
    Good,
    /// The driver works, but could be improved.
    Advice,
    Wrong,
}

impl Grade {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Good => "ok",
            Self::Advice => "advice",
            Self::Wrong => "wrong",
        }
    }
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Check {
    pub(super) name: String,
    pub(super) grade: Grade,
    pub(super) found: String,
    /// The suggested fix, or empty if none is needed.
    pub(super) mend: String,
}

impl Check {
    pub(super) fn new(
        name: impl Into<String>,
        grade: Grade,
        found: impl Into<String>,
        mend: impl Into<String>,
    ) -> Self {
        Self {
            name: name.into(),
            grade,
            found: found.into(),
            mend: mend.into(),
        }
    }

    pub(super) fn good(name: &str, found: impl Into<String>) -> Self {
        Self::new(name, Grade::Good, found, "")
    }

    fn wrong(name: &str, found: impl Into<String>, mend: impl Into<String>) -> Self {
        Self::new(name, Grade::Wrong, found, mend)
    }
}

/// Runs all checks on the traffic between a driver and its lane.
pub(super) fn judge(heard: &Heard, key: &VerifyingKey, phantom: Option<&Phantom>) -> Vec<Check> {
    let Some(hello) = &heard.hello else {
        let mend = "open `LaneService.Attach` at the endpoint, and send `hello` first";
        return vec![Check::wrong("attach", "no device attached", mend)];
    };
    let mut checks = vec![attach(heard, hello)];
    if heard.turned_away.is_some() && heard.start.is_none() {
        return checks;
    }
    checks.push(pongs(heard));
    let bodies: Vec<Option<pb::ReadingBody>> = heard
        .readings
        .iter()
        .map(|reading| pb::ReadingBody::decode(&*reading.signed.body).ok())
        .collect();
    let Some(start) = &heard.start else {
        let found = "the pass did not start";
        checks.push(Check::wrong(
            "pass",
            found,
            "report the container with `arrived`, by its id, once it is in position",
        ));
        checks.extend(refusals(heard));
        return checks;
    };
    if heard.readings.is_empty() {
        let mend = "send readings after `start_pass`, and `pass_ended` after the last one";
        checks.push(Check::wrong("readings", "none received", mend));
        return checks;
    }
    checks.push(signatures(&heard.readings, key));
    let readable: Vec<(&HeardReading, &pb::ReadingBody)> = heard
        .readings
        .iter()
        .zip(&bodies)
        .filter_map(|(reading, body)| Some((reading, body.as_ref()?)))
        .collect();
    if readable.len() < bodies.len() {
        let found = format!(
            "{} of {} are not a valid `ReadingBody`",
            bodies.len() - readable.len(),
            bodies.len()
        );
        checks.push(Check::wrong(
            "readings",
            found,
            "put a serialised `ReadingBody` into `body`",
        ));
    }
    checks.push(numbers(hello, &readable));
    checks.push(clock(&readable));
    let of_pass: Vec<&pb::ReadingBody> = readable
        .iter()
        .map(|(_, body)| *body)
        .filter(|body| !precedes_pass(body))
        .collect();
    checks.push(pass(start, &of_pass));
    checks.push(samples(&of_pass));
    checks.push(match heard.ended {
        true => Check::good("end", "`pass_ended` was received"),
        false => Check::wrong(
            "end",
            "`pass_ended` was not received",
            "send it after the last reading, and immediately after `stop_pass`; the pass waits for it",
        ),
    });
    checks.extend(refusals(heard));
    checks.extend(findings(heard));
    if let Some(phantom) = phantom {
        let bodies: Vec<pb::ReadingBody> = readable.iter().map(|(_, body)| (*body).clone()).collect();
        checks.extend(phantom.compare(&bodies));
    }
    checks
}

fn precedes_pass(body: &pb::ReadingBody) -> bool {
    match &body.content {
        Some(Content::RadiationBackground(_) | Content::SourceDocument(_)) => true,
        Some(Content::IonMobility(analysis)) => analysis.purpose() == pb::SwabPurpose::Blank,
        _ => false,
    }
}

fn attach(heard: &Heard, hello: &pb::Hello) -> Check {
    let who = format!("{} of lane {}, boot {}", hello.device, hello.lane, hello.boot);
    match &heard.turned_away {
        Some(why) if heard.start.is_none() => Check::wrong(
            "attach",
            format!("{who}: {why}"),
            "send the lane and device IDs that this check prints",
        ),
        _ if hello.boot == 0 => {
            let mend = "persist a boot counter that starts at 1; readings from an earlier boot are refused";
            Check::wrong("attach", who, mend)
        }
        _ => Check::good("attach", who),
    }
}

fn pongs(heard: &Heard) -> Check {
    let missing = heard.unanswered.map(|(_, since)| since.elapsed()).unwrap_or_default();
    let found = match missing < PONG_WITHIN {
        true if heard.slowest_pong < PONG_WITHIN => {
            return Check::good(
                "pongs",
                format!("the slowest took {} ms", heard.slowest_pong.as_millis()),
            );
        }
        true => format!("the slowest took {} s", heard.slowest_pong.as_secs()),
        false => "a ping was never answered".to_owned(),
    };
    let mend = "answer each `ping` with a `pong` of the same nonce, on a task that never waits for the hardware";
    Check::wrong("pongs", found, mend)
}

/// Returns payloads that a driver might sign by mistake, each with a description of the mistake.
fn mistaken_for(body: &[u8]) -> [(Vec<u8>, &'static str); 5] {
    use portcullis_domain::id::Digest;
    let with = |context: &[u8]| [context, body].concat();
    let bare = SIGNING_CONTEXT.strip_suffix(&[0]).unwrap_or(SIGNING_CONTEXT);
    let right = Digest::of(&with(SIGNING_CONTEXT));
    [
        (body.to_vec(), "the body itself is signed"),
        (Digest::of(body).0.to_vec(), "the context before the body is missing"),
        (
            with(SIGNING_CONTEXT),
            "context and body are signed without hashing them first",
        ),
        (
            Digest::of(&with(bare)).0.to_vec(),
            "the zero byte after the context is missing",
        ),
        (hex::encode(right.0).into_bytes(), "the digest is signed as text"),
    ]
}

fn signatures(readings: &[HeardReading], key: &VerifyingKey) -> Check {
    let verifies = |bytes: &[u8], signature: &[u8]| {
        Signature::from_slice(signature).is_ok_and(|signature| key.verify_strict(bytes, &signature).is_ok())
    };
    let forged = |reading: &&HeardReading| {
        let signed = SignedReading {
            body: reading.signed.body.to_vec(),
            signature: reading.signed.signature.to_vec(),
        };
        !verifies(&signed.digest().0, &signed.signature)
    };
    let Some(first) = readings.iter().find(forged) else {
        return Check::good("signatures", format!("all of {}", readings.len()));
    };
    let count = readings.iter().filter(forged).count();
    let mut mistakes = mistaken_for(&first.signed.body).into_iter();
    let why = mistakes.find(|(bytes, _)| verifies(bytes, &first.signed.signature));
    let why = match why {
        Some((_, why)) => why.to_owned(),
        None if first.signed.signature.len() != 64 => {
            format!("a signature has 64 bytes, not {}", first.signed.signature.len())
        }
        None => "they were signed with another key, or the body was changed after signing".to_owned(),
    };
    Check::wrong(
        "signatures",
        format!("{count} of {} do not verify: {why}", readings.len()),
        "sign SHA-256(\"portcullis.reading.v1\", a zero byte, body) with Ed25519, and send the exact bytes that were signed",
    )
}

fn numbers(hello: &pb::Hello, readings: &[(&HeardReading, &pb::ReadingBody)]) -> Check {
    let mend = "use the `boot` of `hello`, and increment `sequence` with each reading, starting at 1";
    if let Some((_, body)) = readings.iter().find(|(_, body)| body.boot != hello.boot) {
        let found = format!("a reading has boot {}, but `hello` has {}", body.boot, hello.boot);
        return Check::wrong("numbers", found, mend);
    }
    let sequences = readings.iter().map(|(_, body)| body.sequence);
    match sequences.zip(1..).find(|(found, expected)| found != expected) {
        Some((found, expected)) => {
            let found = format!("reading {expected} has the sequence number {found}");
            Check::wrong("numbers", found, mend)
        }
        None => Check::good("numbers", format!("1 to {}", readings.len())),
    }
}

fn clock(readings: &[(&HeardReading, &pb::ReadingBody)]) -> Check {
    let off = |(heard, body): &(&HeardReading, &pb::ReadingBody)| body.captured_at_ms.abs_diff(heard.at_ms);
    let Some((heard, body)) = readings.iter().max_by_key(|reading| off(reading)) else {
        return Check::good("clock", "no readings to check");
    };
    let (captured, now) = (body.captured_at_ms, heard.at_ms);
    let off_ms = captured.abs_diff(now);
    let side = if captured > now { "ahead of" } else { "behind" };
    let found = format!("at most {:.1} s {side} the port's clock", off_ms as f64 / 1000.0);
    let near = |other: u64| other.abs_diff(now) <= CAPTURE_OFF_MAX_MS;
    let half_hours = (off_ms + 15 * 60_000) / (30 * 60_000);
    let (grade, mend) = if near(captured.saturating_mul(1000)) {
        (Grade::Wrong, "these are seconds; send milliseconds since 1970")
    } else if near(captured / 1000) {
        (Grade::Wrong, "these are microseconds; send milliseconds since 1970")
    } else if off_ms > CAPTURE_OFF_MAX_MS
        && half_hours <= 28
        && off_ms.abs_diff(half_hours * 30 * 60_000) < CLOCK_ADVICE_MS
    {
        (Grade::Wrong, "this looks like local time; send UTC")
    } else if off_ms > CAPTURE_OFF_MAX_MS {
        (
            Grade::Wrong,
            "set the clock by NTP, or by `ClusterService.GetStatus`, which returns the port's time",
        )
    } else if off_ms > CLOCK_ADVICE_MS {
        (
            Grade::Advice,
            "5 minutes are allowed; buffered readings may be older than shown here",
        )
    } else {
        (Grade::Good, "")
    };
    Check::new("clock", grade, found, mend)
}

fn pass(start: &pb::StartPass, readings: &[&pb::ReadingBody]) -> Check {
    let mend = "copy `inspection` and `pass` from `start_pass`";
    if let Some(other) = readings.iter().find(|body| body.inspection != Some(start.inspection)) {
        let found = match other.inspection {
            Some(inspection) => format!("a reading is about inspection {inspection}, not {}", start.inspection),
            None => "a reading of the pass names no inspection".to_owned(),
        };
        return Check::wrong("pass", found, mend);
    }
    match readings.iter().find(|body| body.pass != Some(start.pass)) {
        Some(body) if body.pass.is_some() => {
            let found = format!("a reading is of pass {}, not {}", body.pass(), start.pass);
            Check::wrong("pass", found, mend)
        }
        Some(_) => {
            let found = "readings do not set `pass`, so readings from an aborted pass may end up in the next pass";
            Check::new("pass", Grade::Advice, found, mend)
        }
        None => Check::good("pass", format!("inspection {}, pass {}", start.inspection, start.pass)),
    }
}

fn samples(readings: &[&pb::ReadingBody]) -> Check {
    let numbers: Vec<u32> = readings.iter().map(|body| body.sample).collect();
    let (Some(first), Some(last)) = (numbers.first(), numbers.last()) else {
        return Check::wrong(
            "samples",
            "none received",
            "send readings while the container is in the lane",
        );
    };
    if numbers.contains(&0) || !numbers.is_sorted() {
        let mend = "number the time slices of the pass upwards from 1, identically on all devices of the lane";
        let found = if numbers.is_sorted() {
            "they begin with 0"
        } else {
            "they are out of order"
        };
        return Check::wrong("samples", found, mend);
    }
    Check::good("samples", format!("{first} to {last}"))
}

/// Reports the readings that the lane refused, with one check per reason.
fn refusals(heard: &Heard) -> Vec<Check> {
    let mut checks: Vec<Check> = Vec::new();
    for refused in &heard.refused {
        let count = heard
            .refused
            .iter()
            .filter(|other| other.reason == refused.reason)
            .count();
        if checks
            .iter()
            .all(|check| check.found != refused.reason && !check.found.starts_with(&refused.reason))
        {
            let reason = DeviceReason::from(refused.reason.as_str());
            let found = format!("{}, {count} times; the first: {}", refused.reason, refused.detail);
            checks.push(Check::wrong("taken", found, reason.meaning()));
        }
    }
    if checks.is_empty() {
        checks.push(Check::good("taken", "the lane refused nothing"));
    }
    checks
}

/// Converts the lane's pass report into checks: one for the quality of the view, and a warning per finding.
fn findings(heard: &Heard) -> Vec<Check> {
    let Some(report) = &heard.report else {
        let mend = "make sure that the driver ends the pass, and check its log";
        return vec![Check::wrong("report", "the pass did not end in time", mend)];
    };
    let view = match report.ability() {
        pb::Ability::Clear => "the lane saw clearly",
        pb::Ability::Degraded => "the lane's view was degraded",
        pb::Ability::Shielded => "the lane could not see",
        pb::Ability::Unspecified => "the lane saw nothing",
    };
    let grade = match report.ability() {
        pb::Ability::Clear => Grade::Good,
        pb::Ability::Degraded => Grade::Advice,
        pb::Ability::Shielded | pb::Ability::Unspecified => Grade::Wrong,
    };
    let mend = if grade == Grade::Good {
        ""
    } else {
        "see the findings below"
    };
    let odd = report.findings.iter().map(|finding| {
        let found = format!("{} {}: {}", finding.code, finding.field, finding.detail);
        Check::new("odd", Grade::Advice, found, finding.meaning.clone())
    });
    [Check::new("view", grade, view, mend)].into_iter().chain(odd).collect()
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signer as _, SigningKey};

    use super::*;

    const NOW: u64 = 1_767_592_800_000;

    fn key() -> SigningKey {
        SigningKey::from_bytes(&[7; 32])
    }

    fn reading(sequence: u64, spoil: impl Fn(&mut pb::ReadingBody)) -> HeardReading {
        let mut body = pb::ReadingBody {
            device: "rpm-1".to_owned(),
            boot: 3,
            sequence,
            captured_at_ms: NOW,
            inspection: Some(9),
            pass: Some(1),
            sample: sequence as u32,
            content: Some(Content::Weighing(pb::Weighing::default())),
            ..pb::ReadingBody::default()
        };
        spoil(&mut body);
        let mut signed = SignedReading {
            body: body.encode_to_vec(),
            signature: Vec::new(),
        };
        signed.signature = key().sign(&signed.digest().0).to_bytes().to_vec();
        HeardReading {
            signed: pb::SignedReading {
                body: signed.body.into(),
                signature: signed.signature.into(),
            },
            at_ms: NOW,
        }
    }

    fn heard(spoil: impl Fn(&mut pb::ReadingBody)) -> Heard {
        Heard {
            hello: Some(pb::Hello {
                lane: 1,
                device: "rpm-1".to_owned(),
                boot: 3,
                ..pb::Hello::default()
            }),
            readings: (1..=4).map(|sequence| reading(sequence, &spoil)).collect(),
            start: Some(pb::StartPass {
                inspection: 9,
                pass: 1,
                ..pb::StartPass::default()
            }),
            ended: true,
            report: Some(pb::PassReport {
                ability: pb::Ability::Clear.into(),
                ..pb::PassReport::default()
            }),
            ..Heard::default()
        }
    }

    /// Returns a line for each failed check, including its fix.
    fn wrong(heard: &Heard) -> Vec<String> {
        let checks = judge(heard, &key().verifying_key(), None).into_iter();
        let wrong = checks.filter(|check| check.grade == Grade::Wrong);
        wrong
            .map(|check| format!("{}: {}; {}", check.name, check.found, check.mend))
            .collect()
    }

    #[test]
    fn a_driver_that_keeps_to_the_contract_has_nothing_to_mend() {
        let checks = judge(&heard(|_| {}), &key().verifying_key(), None);
        assert!(
            checks
                .iter()
                .all(|check| check.grade == Grade::Good && check.mend.is_empty()),
            "{checks:?}"
        );
    }

    #[test]
    fn each_mistake_is_named_with_what_to_do_and_nothing_else_is() {
        type Spoil = fn(&mut pb::ReadingBody);
        let cases: [(Spoil, &str); 8] = [
            (|body| body.captured_at_ms /= 1000, "these are seconds"),
            (|body| body.captured_at_ms += 2 * 3_600_000, "local time"),
            (|body| body.captured_at_ms += 47 * 60_000, "NTP"),
            (|body| body.boot = 2, "boot 2"),
            (|body| body.sequence += 1, "reading 1 has the sequence number 2"),
            (|body| body.inspection = None, "names no inspection"),
            (|body| body.pass = Some(4), "of pass 4"),
            (|body| body.sample -= 1, "begin with 0"),
        ];
        for (spoil, expected) in cases {
            let found = wrong(&heard(spoil));
            assert!(found.len() == 1 && found[0].contains(expected), "{expected}: {found:?}");
        }
    }

    #[test]
    fn it_is_told_what_was_signed_instead() {
        let signing = |bytes: &dyn Fn(&[u8]) -> Vec<u8>| {
            let mut heard = heard(|_| {});
            for reading in &mut heard.readings {
                let signature = key().sign(&bytes(&reading.signed.body));
                reading.signed.signature = signature.to_bytes().to_vec().into();
            }
            wrong(&heard).join(" ")
        };
        for at in 0..5 {
            let expected = mistaken_for(&[])[at].1;
            let told = signing(&|body| mistaken_for(body)[at].0.clone());
            assert!(told.contains("4 of 4") && told.contains(expected), "{told}");
        }
        assert!(signing(&|_| b"something".to_vec()).contains("another key"));
    }

    #[test]
    fn nobody_and_nothing_are_said_to_be_missing() {
        assert!(wrong(&Heard::default())[0].contains("no device attached"));
        let mut silent = heard(|_| {});
        silent.readings.clear();
        assert!(wrong(&silent)[0].contains("none received"));
    }
}
