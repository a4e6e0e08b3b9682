//! `bench audit`: measures the speed and memory use of `audit verify` on a long log. The ledger generates the log, and
//! the verification runs in a separate process.

use std::path::Path;
use std::pin::pin;
use std::process::{ExitCode, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use portcullis_audit::{FORMAT, PackManifest, Scope, Writer};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_domain::command::{CommandBody, ExternalBody, TargetingCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::examination::{Examination, Method};
use portcullis_domain::id::{ClusterId, Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::draw::{self, SecretKey};
use portcullis_domain::selection::{SelectionInputs, SelectionPolicy};
use portcullis_domain::version::Version;
use portcullis_driver::LedgerDriver;
use portcullis_tlog::{Checkpoint, KeyChain, Signer, origin};
use serde_json::{Value, json};
use tokio::process::Command as Process;
use tokio::time::timeout;

use super::cpu;
use super::harness::{Harness, Interrupt};
use super::visits::{VisitGenerator, apply_step, refusal_error};
use crate::args::{AuditBenchArgs, BenchSelection};

/// Log time between containers, for about 1,000,000 containers per month.
const CONTAINER_INTERVAL_MS: u64 = 2_600;
/// Number of containers waiting in the port, so that the verifier has open cases in memory.
const OPEN_CASES: usize = 5_000;
const SCAN_BUDGET_PPM: u32 = 50_000;
const LANE: LaneId = LaneId(1);

struct PackGenerator {
    driver: LedgerDriver,
    visits: VisitGenerator,
    draw_key: SecretKey,
    writer: Writer,
    leaves: Vec<Vec<u8>>,
}

struct Measurement {
    /// The JSON output of `audit verify`.
    report: Value,
    elapsed: Duration,
    cpu_s: f64,
    /// Peak resident memory.
    memory_mb: f64,
    pack_mb: u64,
}

pub(super) async fn run(global: &GlobalOptions, args: &AuditBenchArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench audit needs no cluster: leave out --endpoint"
    );
    let measured = Harness::run(args.dir.as_deref(), async |harness| measure(harness, args).await);
    let Some(Measurement {
        report,
        elapsed,
        cpu_s,
        memory_mb,
        pack_mb,
    }) = measured.await?
    else {
        return Ok(Exit::Interrupted.into());
    };
    let count = |name: &str| report["checked"][name].as_u64().unwrap_or(0);
    let seconds = elapsed.as_secs_f64();
    let entries_per_s = (count("entries") as f64 / seconds).round();
    let proof_us = measure_proof_us();
    let document = json!({
        "inspections": count("inspections"), "entries": count("entries"), "draws": count("draws"),
        "conclusions": count("conclusions"), "seconds": seconds, "cpu_s": cpu_s, "entries_per_s": entries_per_s,
        "memory_mb": memory_mb, "pack_mb": pack_mb, "proof_us": proof_us,
    });
    let summary = [
        ("Inspections", count("inspections").to_string()),
        ("Entries", format!("{}, {pack_mb} MB", count("entries"))),
        ("Random draws", count("draws").to_string()),
        ("Recommendations", count("conclusions").to_string()),
        ("Time", format!("{seconds:.1} s, {cpu_s:.1} s of processor time")),
        ("Entries a second", entries_per_s.to_string()),
        ("Peak memory", format!("{memory_mb} MB")),
        ("Anchor", format!("{proof_us:.0} µs to verify the proof of one draw")),
    ];
    print_document(global, || document, |layout| layout.key_values(&summary))?;
    Ok(Exit::Ok.into())
}

async fn measure(harness: &mut Harness, args: &AuditBenchArgs) -> anyhow::Result<Measurement> {
    harness.start_progress(2);
    harness.set_message(&format!("writing a log of {} inspections", args.inspections));
    let pack = harness.dir().join("pack");
    let (target, args) = (pack.clone(), args.clone());
    let key = harness
        .run_blocking(move |interrupt| write_pack(&target, &args, interrupt))
        .await?;
    harness.advance_progress();
    harness.set_message("verifying");
    verify(&pack, &key).await
}

/// Writes the pack, and returns the verifier key of its log.
fn write_pack(pack: &Path, args: &AuditBenchArgs, interrupt: &Interrupt) -> anyhow::Result<String> {
    let start = portcullis_command::time::now().saturating_sub(args.inspections * CONTAINER_INTERVAL_MS);
    let mut generator = PackGenerator {
        driver: LedgerDriver::streaming(Timestamp(start), 0),
        visits: VisitGenerator::new(|number| number.to_le_bytes().to_vec().into())?,
        draw_key: SecretKey(rand::random()),
        writer: Writer::create(pack)?,
        leaves: Vec::new(),
    };
    let cluster = ClusterId(rand::random());
    generator.bootstrap(cluster, args.selection)?;
    let mut waiting = std::collections::VecDeque::new();
    for number in 0..args.inspections {
        interrupt.check()?;
        generator.driver.now.0 += CONTAINER_INTERVAL_MS;
        let equipment = generator.visits.container(number)?;
        let announcement = generator.visits.announce(equipment.clone())?;
        generator.apply(announcement)?;
        waiting.push_back(equipment);
        let keep_open = if number + 1 < args.inspections { OPEN_CASES } else { 0 };
        for equipment in waiting.drain(..waiting.len().saturating_sub(keep_open)) {
            generator.complete_visit(&equipment)?;
        }
    }
    generator.flush()?;
    let signer = Signer::new(origin(cluster), rand::random());
    let (size, root) = (
        generator.driver.ledger.log().size(),
        generator.driver.ledger.log().root(),
    );
    let manifest = PackManifest {
        format: FORMAT.to_owned(),
        scope: Scope::Period {
            first_entry: 0,
            entries: size,
        },
        readings: false,
        personal_data: false,
    };
    let origin = origin(cluster);
    let signed = Checkpoint { origin, size, root }.sign(&signer);
    generator.writer.seal(&manifest, &signed, &KeyChain::default())?;
    generator.writer.publish("")?;
    Ok(signer.verifier().to_string())
}

impl PackGenerator {
    fn bootstrap(&mut self, cluster: ClusterId, kind: BenchSelection) -> anyhow::Result<()> {
        let selection = SelectionPolicy {
            passive: Vec::from_iter((kind == BenchSelection::Portal).then_some(Modality::Radiation)),
            ..SelectionPolicy::with_budget(SCAN_BUDGET_PPM)
        };
        self.driver
            .bootstrap(cluster, Policy::initial(), Version::NEWEST)
            .map_err(refusal_error)?;
        self.driver
            .set_draw_key(&self.draw_key, Digest::of(&self.draw_key.0))
            .map_err(refusal_error)?;
        for command in self.visits.setup_commands(LANE.0)? {
            self.apply(command)?;
        }
        if kind != BenchSelection::None {
            self.driver
                .activate_policy(Policy {
                    selection: Some(selection),
                    ..Policy::initial()
                })
                .map_err(refusal_error)?;
        }
        Ok(())
    }

    /// Advances an announced container until it departs.
    fn complete_visit(&mut self, equipment: &EquipmentId) -> anyhow::Result<()> {
        while let Some(case) = self.driver.ledger.open_inspection(equipment).cloned() {
            if self.driver.ledger.awaits_selection(&case) {
                self.driver
                    .select(case.no, &self.draw_key, SelectionInputs::default())
                    .map_err(refusal_error)?;
                let is_selected = self.driver.inspection(case.no).version != case.version;
                ensure!(is_selected, "the ledger did not select {equipment}");
                continue;
            }
            let command = if case.targeting.examination_due && case.conclusion.is_some() {
                self.visits.external_command(examination(case.no))?
            } else {
                self.visits
                    .next_command(&self.driver.ledger, &case, LANE, self.driver.now)?
                    .0
            };
            self.apply(command)?;
        }
        Ok(())
    }

    fn apply(&mut self, body: CommandBody) -> anyhow::Result<()> {
        apply_step(&mut self.driver, body)?;
        self.leaves.extend(self.driver.take_leaves());
        if self.leaves.len() >= 4096 {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> anyhow::Result<()> {
        let leaves = std::mem::take(&mut self.leaves);
        Ok(self
            .writer
            .append(&leaves.iter().map(Vec::as_slice).collect::<Vec<_>>())?)
    }
}

fn examination(inspection: InspectionNo) -> ExternalBody {
    ExternalBody::Targeting(TargetingCommand::RecordExamination {
        inspection,
        examination: Examination {
            method: Method::Partial,
            examined_at: None,
            minutes: Some(45),
            finds: Vec::new(),
            new_seal: String::new(),
            notes: None,
            charges: None,
        },
        correction: None,
        closed: None,
    })
}

async fn verify(pack: &Path, key: &str) -> anyhow::Result<Measurement> {
    let mut process = Process::new(std::env::current_exe().context("locating the portcullis binary")?);
    process.args(["audit", "verify", "-o", "json", "--key", key]).arg(pack);
    process.stdout(Stdio::piped()).kill_on_drop(true);
    let started = Instant::now();
    let child = process.spawn().context("starting audit verify")?;
    let pid = child.id().context("audit verify has exited")?;
    let mut exited = pin!(child.wait_with_output());
    let (mut cpu_time, mut memory_mb) = (Duration::ZERO, 0.0);
    let output = loop {
        cpu_time = cpu::process_time(pid).unwrap_or(cpu_time);
        memory_mb = cpu::peak_resident_mb(pid).unwrap_or(memory_mb);
        if let Ok(output) = timeout(Duration::from_millis(10), &mut exited).await {
            break output?;
        }
    };
    let elapsed = started.elapsed();
    ensure!(
        output.status.success(),
        "audit verify rejects a log that the ledger wrote: {}",
        String::from_utf8_lossy(&output.stdout)
    );
    Ok(Measurement {
        report: serde_json::from_slice(&output.stdout)?,
        elapsed,
        cpu_s: cpu_time.as_secs_f64(),
        memory_mb,
        pack_mb: super::disk::dir_size(pack)? / 1_000_000,
    })
}

/// Measures the time to verify the proof of one random draw (the sampling of a container for a control), in
/// microseconds. This is a lower bound on the cost of auditing a draw.
fn measure_proof_us() -> f64 {
    const ROUNDS: u32 = 500;
    let secret = SecretKey([1; 32]);
    let (public, proof) = (secret.public(), secret.prove(b"anchor"));
    let started = Instant::now();
    for _ in 0..ROUNDS {
        std::hint::black_box(draw::verify(&public, b"anchor", std::hint::black_box(&proof)));
    }
    (started.elapsed().as_secs_f64() * 1e6 / f64::from(ROUNDS)).round()
}
