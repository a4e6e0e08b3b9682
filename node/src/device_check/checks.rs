//! Checks a driver's recorded traffic against the device protocol, and suggests a fix for each problem.

use std::time::Duration;

use ed25519_dalek::{Signature, VerifyingKey};
use portcullis_domain::message::DeviceReason;
use portcullis_domain::reading::{CAPTURE_SKEW_MAX_MS, SIGNING_CONTEXT, SignedReading};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;
use prost::Message as _;

use super::phantom::Phantom;
use super::tap::{RecordedReading, Transcript};

/// The longest pong latency that the protocol allows.
const PONG_TIMEOUT: Duration = Duration::from_secs(5);
/// Clock skew above this value is graded as a warning.
const CLOCK_SKEW_WARNING_MS: u64 = 10_000;

/// The outcome of a check, in order of severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Grade {
    Passed,
    /// The driver works, but could be improved.
    Warning,
    Failed,
}

impl Grade {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Passed => "ok",
            Self::Warning => "advice",
            Self::Failed => "wrong",
        }
    }
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Check {
    pub(super) name: String,
    pub(super) grade: Grade,
    /// A description of what the check observed.
    pub(super) found: String,
    /// The suggested fix, or empty if none is needed.
    pub(super) fix: String,
}

impl Check {
    pub(super) fn new(name: impl Into<String>, grade: Grade, found: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            grade,
            found: found.into(),
            fix: fix.into(),
        }
    }

    pub(super) fn passed(name: &str, found: impl Into<String>) -> Self {
        Self::new(name, Grade::Passed, found, "")
    }

    fn failed(name: &str, found: impl Into<String>, fix: impl Into<String>) -> Self {
        Self::new(name, Grade::Failed, found, fix)
    }
}

/// Runs all checks on the traffic between a driver and its lane.
pub(super) fn run_checks(transcript: &Transcript, key: &VerifyingKey, phantom: Option<&Phantom>) -> Vec<Check> {
    let Some(hello) = &transcript.hello else {
        let fix = "open `LaneService.Attach` at the endpoint, and send `hello` first";
        return vec![Check::failed("attach", "no device attached", fix)];
    };
    let mut checks = vec![check_attach(transcript, hello)];
    if transcript.attach_error.is_some() && transcript.start_pass.is_none() {
        return checks;
    }
    checks.push(check_pongs(transcript));
    let bodies: Vec<Option<pb::ReadingBody>> = transcript
        .readings
        .iter()
        .map(|reading| pb::ReadingBody::decode(&*reading.signed.body).ok())
        .collect();
    let Some(start) = &transcript.start_pass else {
        let found = "the pass did not start";
        checks.push(Check::failed(
            "pass",
            found,
            "report the container with `arrived`, by its id, once it is in position",
        ));
        checks.extend(check_refusals(transcript));
        return checks;
    };
    if transcript.readings.is_empty() {
        let fix = "send readings after `start_pass`, and `pass_ended` after the last one";
        checks.push(Check::failed("readings", "none received", fix));
        return checks;
    }
    checks.push(check_signatures(&transcript.readings, key));
    let decoded: Vec<(&RecordedReading, &pb::ReadingBody)> = transcript
        .readings
        .iter()
        .zip(&bodies)
        .filter_map(|(reading, body)| Some((reading, body.as_ref()?)))
        .collect();
    if decoded.len() < bodies.len() {
        let found = format!(
            "{} of {} are not a valid `ReadingBody`",
            bodies.len() - decoded.len(),
            bodies.len()
        );
        checks.push(Check::failed(
            "readings",
            found,
            "put a serialised `ReadingBody` into `body`",
        ));
    }
    checks.push(check_sequence_numbers(hello, &decoded));
    checks.push(check_clock(&decoded));
    let pass_readings: Vec<&pb::ReadingBody> = decoded
        .iter()
        .map(|(_, body)| *body)
        .filter(|body| !precedes_pass(body))
        .collect();
    checks.push(check_pass_reference(start, &pass_readings));
    checks.push(check_samples(&pass_readings));
    checks.push(match transcript.pass_ended {
        true => Check::passed("end", "`pass_ended` was received"),
        false => Check::failed(
            "end",
            "`pass_ended` was not received",
            "send it after the last reading, and immediately after `stop_pass`; the pass waits for it",
        ),
    });
    checks.extend(check_refusals(transcript));
    checks.extend(check_pass_report(transcript));
    if let Some(phantom) = phantom {
        let bodies: Vec<pb::ReadingBody> = decoded.iter().map(|(_, body)| (*body).clone()).collect();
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

fn check_attach(transcript: &Transcript, hello: &pb::Hello) -> Check {
    let identity = format!("{} of lane {}, boot {}", hello.device, hello.lane, hello.boot);
    match &transcript.attach_error {
        Some(reason) if transcript.start_pass.is_none() => Check::failed(
            "attach",
            format!("{identity}: {reason}"),
            "send the lane and device IDs that this check prints",
        ),
        _ if hello.boot == 0 => {
            let fix = "persist a boot counter that starts at 1; readings from an earlier boot are refused";
            Check::failed("attach", identity, fix)
        }
        _ => Check::passed("attach", identity),
    }
}

fn check_pongs(transcript: &Transcript) -> Check {
    let pending_for = transcript
        .pending_ping
        .map(|(_, since)| since.elapsed())
        .unwrap_or_default();
    let found = match pending_for < PONG_TIMEOUT {
        true if transcript.slowest_pong < PONG_TIMEOUT => {
            return Check::passed(
                "pongs",
                format!("the slowest took {} ms", transcript.slowest_pong.as_millis()),
            );
        }
        true => format!("the slowest took {} s", transcript.slowest_pong.as_secs()),
        false => "a ping was never answered".to_owned(),
    };
    let fix = "answer each `ping` with a `pong` of the same nonce, on a task that never waits for the hardware";
    Check::failed("pongs", found, fix)
}

/// Returns payloads that a driver might sign by mistake, each with a description of the mistake.
fn signing_mistakes(body: &[u8]) -> [(Vec<u8>, &'static str); 5] {
    use portcullis_domain::id::Digest;
    let prefixed = |context: &[u8]| [context, body].concat();
    let unterminated_context = SIGNING_CONTEXT.strip_suffix(&[0]).unwrap_or(SIGNING_CONTEXT);
    let correct_digest = Digest::of(&prefixed(SIGNING_CONTEXT));
    [
        (body.to_vec(), "the body itself is signed"),
        (Digest::of(body).0.to_vec(), "the context before the body is missing"),
        (
            prefixed(SIGNING_CONTEXT),
            "context and body are signed without hashing them first",
        ),
        (
            Digest::of(&prefixed(unterminated_context)).0.to_vec(),
            "the zero byte after the context is missing",
        ),
        (
            hex::encode(correct_digest.0).into_bytes(),
            "the digest is signed as text",
        ),
    ]
}

fn check_signatures(readings: &[RecordedReading], key: &VerifyingKey) -> Check {
    let verifies = |bytes: &[u8], signature: &[u8]| {
        Signature::from_slice(signature).is_ok_and(|signature| key.verify_strict(bytes, &signature).is_ok())
    };
    let is_invalid = |reading: &&RecordedReading| {
        let signed = SignedReading {
            body: reading.signed.body.to_vec(),
            signature: reading.signed.signature.to_vec(),
        };
        !verifies(&signed.digest().0, &signed.signature)
    };
    let Some(first) = readings.iter().find(is_invalid) else {
        return Check::passed("signatures", format!("all {} are valid", readings.len()));
    };
    let count = readings.iter().filter(is_invalid).count();
    let mut mistakes = signing_mistakes(&first.signed.body).into_iter();
    let cause = mistakes.find(|(bytes, _)| verifies(bytes, &first.signed.signature));
    let cause = match cause {
        Some((_, cause)) => cause.to_owned(),
        None if first.signed.signature.len() != 64 => {
            format!("a signature has 64 bytes, not {}", first.signed.signature.len())
        }
        None => "they were signed with another key, or the body was changed after signing".to_owned(),
    };
    Check::failed(
        "signatures",
        format!("{count} of {} do not verify: {cause}", readings.len()),
        "sign SHA-256(\"portcullis.reading.v1\", a zero byte, body) with Ed25519, and send the exact bytes that were signed",
    )
}

fn check_sequence_numbers(hello: &pb::Hello, readings: &[(&RecordedReading, &pb::ReadingBody)]) -> Check {
    let fix = "use the `boot` of `hello`, and increment `sequence` with each reading, starting at 1";
    if let Some((_, body)) = readings.iter().find(|(_, body)| body.boot != hello.boot) {
        let found = format!("a reading has boot {}, but `hello` has {}", body.boot, hello.boot);
        return Check::failed("numbers", found, fix);
    }
    let sequences = readings.iter().map(|(_, body)| body.sequence);
    match sequences.zip(1..).find(|(found, expected)| found != expected) {
        Some((found, expected)) => {
            let found = format!("reading {expected} has the sequence number {found}");
            Check::failed("numbers", found, fix)
        }
        None => Check::passed("numbers", format!("1 to {}", readings.len())),
    }
}

fn check_clock(readings: &[(&RecordedReading, &pb::ReadingBody)]) -> Check {
    let skew =
        |(recorded, body): &(&RecordedReading, &pb::ReadingBody)| body.captured_at_ms.abs_diff(recorded.received_at_ms);
    let Some((recorded, body)) = readings.iter().max_by_key(|reading| skew(reading)) else {
        return Check::passed("clock", "no readings to check");
    };
    let (captured, now) = (body.captured_at_ms, recorded.received_at_ms);
    let skew_ms = captured.abs_diff(now);
    let side = if captured > now { "ahead of" } else { "behind" };
    let found = format!("at most {:.1} s {side} the port's clock", skew_ms as f64 / 1000.0);
    let is_near_now = |other: u64| other.abs_diff(now) <= CAPTURE_SKEW_MAX_MS;
    // The skew, rounded to half hours. A whole number of half hours, up to 14 hours, suggests a time zone offset.
    let half_hours = (skew_ms + 15 * 60_000) / (30 * 60_000);
    let (grade, fix) = if is_near_now(captured.saturating_mul(1000)) {
        (Grade::Failed, "these are seconds; send milliseconds since 1970")
    } else if is_near_now(captured / 1000) {
        (Grade::Failed, "these are microseconds; send milliseconds since 1970")
    } else if skew_ms > CAPTURE_SKEW_MAX_MS
        && half_hours <= 28
        && skew_ms.abs_diff(half_hours * 30 * 60_000) < CLOCK_SKEW_WARNING_MS
    {
        (Grade::Failed, "this looks like local time; send UTC")
    } else if skew_ms > CAPTURE_SKEW_MAX_MS {
        (
            Grade::Failed,
            "set the clock by NTP, or by `ClusterService.GetStatus`, which returns the port's time",
        )
    } else if skew_ms > CLOCK_SKEW_WARNING_MS {
        (
            Grade::Warning,
            "5 minutes are allowed; buffered readings may be older than shown here",
        )
    } else {
        (Grade::Passed, "")
    };
    Check::new("clock", grade, found, fix)
}

fn check_pass_reference(start: &pb::StartPass, readings: &[&pb::ReadingBody]) -> Check {
    let fix = "copy `inspection` and `pass` from `start_pass`";
    if let Some(other) = readings.iter().find(|body| body.inspection != Some(start.inspection)) {
        let found = match other.inspection {
            Some(inspection) => format!("a reading is about inspection {inspection}, not {}", start.inspection),
            None => "a reading of the pass names no inspection".to_owned(),
        };
        return Check::failed("pass", found, fix);
    }
    match readings.iter().find(|body| body.pass != Some(start.pass)) {
        Some(body) if body.pass.is_some() => {
            let found = format!("a reading is part of pass {}, not {}", body.pass(), start.pass);
            Check::failed("pass", found, fix)
        }
        Some(_) => {
            let found = "readings do not set `pass`, so readings from an aborted pass may end up in the next pass";
            Check::new("pass", Grade::Warning, found, fix)
        }
        None => Check::passed("pass", format!("inspection {}, pass {}", start.inspection, start.pass)),
    }
}

fn check_samples(readings: &[&pb::ReadingBody]) -> Check {
    let numbers: Vec<u32> = readings.iter().map(|body| body.sample).collect();
    let (Some(first), Some(last)) = (numbers.first(), numbers.last()) else {
        return Check::failed(
            "samples",
            "none received",
            "send readings while the container is in the lane",
        );
    };
    if numbers.contains(&0) || !numbers.is_sorted() {
        let fix = "number the time slices of the pass upwards from 1, identically on all devices of the lane";
        let found = if numbers.is_sorted() {
            "they begin with 0"
        } else {
            "they are out of order"
        };
        return Check::failed("samples", found, fix);
    }
    Check::passed("samples", format!("{first} to {last}"))
}

/// Reports the readings that the lane refused, with one check per reason.
fn check_refusals(transcript: &Transcript) -> Vec<Check> {
    let mut checks: Vec<Check> = Vec::new();
    for refused in &transcript.refused {
        let count = transcript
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
            checks.push(Check::failed("taken", found, reason.meaning()));
        }
    }
    if checks.is_empty() {
        checks.push(Check::passed("taken", "the lane refused nothing"));
    }
    checks
}

/// Converts the lane's pass report into checks: one for the quality of the view, and a warning per finding.
fn check_pass_report(transcript: &Transcript) -> Vec<Check> {
    let Some(report) = &transcript.report else {
        let fix = "make sure that the driver ends the pass, and check its log";
        return vec![Check::failed("report", "the pass did not end in time", fix)];
    };
    // `ability` rates how well the sensor could inspect the container. `Shielded` means inconclusive.
    let view = match report.ability() {
        pb::Ability::Clear => "the lane saw clearly",
        pb::Ability::Degraded => "the lane's view was degraded",
        pb::Ability::Shielded => "the lane could not see",
        pb::Ability::Unspecified => "the lane saw nothing",
    };
    let grade = match report.ability() {
        pb::Ability::Clear => Grade::Passed,
        pb::Ability::Degraded => Grade::Warning,
        pb::Ability::Shielded | pb::Ability::Unspecified => Grade::Failed,
    };
    let fix = if grade == Grade::Passed {
        ""
    } else {
        "see the findings below"
    };
    let warnings = report.findings.iter().map(|finding| {
        let found = format!("{} {}: {}", finding.code, finding.field, finding.detail);
        Check::new("odd", Grade::Warning, found, finding.meaning.clone())
    });
    [Check::new("view", grade, view, fix)]
        .into_iter()
        .chain(warnings)
        .collect()
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signer as _, SigningKey};

    use super::*;

    const NOW: u64 = 1_767_592_800_000;

    fn key() -> SigningKey {
        SigningKey::from_bytes(&[7; 32])
    }

    fn reading(sequence: u64, mutate: impl Fn(&mut pb::ReadingBody)) -> RecordedReading {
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
        mutate(&mut body);
        let mut signed = SignedReading {
            body: body.encode_to_vec(),
            signature: Vec::new(),
        };
        signed.signature = key().sign(&signed.digest().0).to_bytes().to_vec();
        RecordedReading {
            signed: pb::SignedReading {
                body: signed.body.into(),
                signature: signed.signature.into(),
            },
            received_at_ms: NOW,
        }
    }

    fn transcript_with(mutate: impl Fn(&mut pb::ReadingBody)) -> Transcript {
        Transcript {
            hello: Some(pb::Hello {
                lane: 1,
                device: "rpm-1".to_owned(),
                boot: 3,
                ..pb::Hello::default()
            }),
            readings: (1..=4).map(|sequence| reading(sequence, &mutate)).collect(),
            start_pass: Some(pb::StartPass {
                inspection: 9,
                pass: 1,
                ..pb::StartPass::default()
            }),
            pass_ended: true,
            report: Some(pb::PassReport {
                ability: pb::Ability::Clear.into(),
                ..pb::PassReport::default()
            }),
            ..Transcript::default()
        }
    }

    /// Returns a line for each failed check, including its fix.
    fn failures(transcript: &Transcript) -> Vec<String> {
        let checks = run_checks(transcript, &key().verifying_key(), None).into_iter();
        let failed = checks.filter(|check| check.grade == Grade::Failed);
        failed
            .map(|check| format!("{}: {}; {}", check.name, check.found, check.fix))
            .collect()
    }

    #[test]
    fn conforming_driver_passes_all_checks() {
        let checks = run_checks(&transcript_with(|_| {}), &key().verifying_key(), None);
        assert!(
            checks
                .iter()
                .all(|check| check.grade == Grade::Passed && check.fix.is_empty()),
            "{checks:?}"
        );
    }

    #[test]
    fn each_mistake_fails_exactly_one_check() {
        type Mutation = fn(&mut pb::ReadingBody);
        let cases: [(Mutation, &str); 8] = [
            (|body| body.captured_at_ms /= 1000, "these are seconds"),
            (|body| body.captured_at_ms += 2 * 3_600_000, "local time"),
            (|body| body.captured_at_ms += 47 * 60_000, "NTP"),
            (|body| body.boot = 2, "boot 2"),
            (|body| body.sequence += 1, "reading 1 has the sequence number 2"),
            (|body| body.inspection = None, "names no inspection"),
            (|body| body.pass = Some(4), "of pass 4"),
            (|body| body.sample -= 1, "begin with 0"),
        ];
        for (mutate, expected) in cases {
            let found = failures(&transcript_with(mutate));
            assert!(found.len() == 1 && found[0].contains(expected), "{expected}: {found:?}");
        }
    }

    #[test]
    fn identifies_common_signing_mistakes() {
        let failures_when_signing = |bytes: &dyn Fn(&[u8]) -> Vec<u8>| {
            let mut transcript = transcript_with(|_| {});
            for reading in &mut transcript.readings {
                let signature = key().sign(&bytes(&reading.signed.body));
                reading.signed.signature = signature.to_bytes().to_vec().into();
            }
            failures(&transcript).join(" ")
        };
        for index in 0..5 {
            let expected = signing_mistakes(&[])[index].1;
            let output = failures_when_signing(&|body| signing_mistakes(body)[index].0.clone());
            assert!(output.contains("4 of 4") && output.contains(expected), "{output}");
        }
        assert!(failures_when_signing(&|_| b"something".to_vec()).contains("another key"));
    }

    #[test]
    fn reports_missing_device_and_missing_readings() {
        assert!(failures(&Transcript::default())[0].contains("no device attached"));
        let mut silent = transcript_with(|_| {});
        silent.readings.clear();
        assert!(failures(&silent)[0].contains("none received"));
    }
}
