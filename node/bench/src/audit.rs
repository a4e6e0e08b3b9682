//! `bench audit`: measures the speed and memory use of `audit verify` on a long log. The ledger generates the log, and
//! the verification runs in a separate process.

use std::path::Path;
use std::pin::pin;
use std::process::{ExitCode, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use portcullis_audit::{FORMAT, Manifest, Scope, Writer};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_domain::command::{CommandBody, ExternalBody, TargetingCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::examination::{Examination, Method};
use portcullis_domain::id::{ClusterId, Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::draw::{self, SecretKey};
use portcullis_domain::selection::{Inputs, SelectionPolicy};
use portcullis_domain::version::Version;
use portcullis_driver::LedgerDriver;
use portcullis_tlog::{Checkpoint, KeyChain, Signer, origin};
use serde_json::{Value, json};
use tokio::process::Command as Process;
use tokio::time::timeout;

use super::cpu;
use super::harness::{Harness, Interrupt};
use super::visits::{Visits, apply, refused};
use crate::args::{AuditBenchArgs, BenchSelection};

/// Log time between containers, for about 1,000,000 containers per month.
const CONTAINER_MS: u64 = 2_600;
/// Number of containers waiting in the port, so that the verifier has open cases in memory.
const OPEN: usize = 5_000;
const BUDGET_PPM: u32 = 50_000;
const LANE: LaneId = LaneId(1);

struct Port {
    driver: LedgerDriver,
    visits: Visits,
    secret: SecretKey,
    writer: Writer,
    leaves: Vec<Vec<u8>>,
}

struct Measured {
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
    let Some(Measured {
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
    let proof_us = proof_us();
    let document = json!({
        "inspections": count("inspections"), "entries": count("entries"), "draws": count("draws"),
        "conclusions": count("conclusions"), "seconds": seconds, "cpu_s": cpu_s, "entries_per_s": entries_per_s,
        "memory_mb": memory_mb, "pack_mb": pack_mb, "proof_us": proof_us,
    });
    let facts = [
        ("Inspections", count("inspections").to_string()),
        ("Entries", format!("{}, {pack_mb} MB", count("entries"))),
        ("Random draws", count("draws").to_string()),
        ("Recommendations", count("conclusions").to_string()),
        ("Time", format!("{seconds:.1} s, {cpu_s:.1} s of processor time")),
        ("Entries a second", entries_per_s.to_string()),
        ("Peak memory", format!("{memory_mb} MB")),
        ("Anchor", format!("{proof_us:.0} µs to verify the proof of one draw")),
    ];
    print_document(global, || document, |layout| layout.facts(&facts))?;
    Ok(Exit::Ok.into())
}

async fn measure(harness: &mut Harness, args: &AuditBenchArgs) -> anyhow::Result<Measured> {
    harness.start_progress(2);
    harness.set_message(&format!("writing a log of {} inspections", args.inspections));
    let pack = harness.dir().join("pack");
    let (target, args) = (pack.clone(), args.clone());
    let key = harness
        .blocking(move |interrupt| write(&target, &args, interrupt))
        .await?;
    harness.step();
    harness.set_message("verifying");
    verify(&pack, &key).await
}

/// Writes the pack, and returns the verifier key of its log.
fn write(pack: &Path, args: &AuditBenchArgs, interrupt: &Interrupt) -> anyhow::Result<String> {
    let start = portcullis_command::time::now().saturating_sub(args.inspections * CONTAINER_MS);
    let mut port = Port {
        driver: LedgerDriver::streaming(Timestamp(start), 0),
        visits: Visits::new(|number| number.to_le_bytes().to_vec().into())?,
        secret: SecretKey(rand::random()),
        writer: Writer::create(pack)?,
        leaves: Vec::new(),
    };
    let cluster = ClusterId(rand::random());
    port.found(cluster, args.selection)?;
    let mut waiting = std::collections::VecDeque::new();
    for number in 0..args.inspections {
        interrupt.check()?;
        port.driver.now.0 += CONTAINER_MS;
        let equipment = port.visits.container(number)?;
        let announcement = port.visits.announce(equipment.clone())?;
        port.apply(announcement)?;
        waiting.push_back(equipment);
        let keep = if number + 1 < args.inspections { OPEN } else { 0 };
        for equipment in waiting.drain(..waiting.len().saturating_sub(keep)) {
            port.lead_out(&equipment)?;
        }
    }
    port.flush()?;
    let signer = Signer::new(origin(cluster), rand::random());
    let (size, root) = (port.driver.ledger.log().size(), port.driver.ledger.log().root());
    let manifest = Manifest {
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
    port.writer.seal(&manifest, &signed, &KeyChain::default())?;
    port.writer.publish("")?;
    Ok(signer.verifier().to_string())
}

impl Port {
    fn found(&mut self, cluster: ClusterId, kind: BenchSelection) -> anyhow::Result<()> {
        let selection = SelectionPolicy {
            passive: Vec::from_iter((kind == BenchSelection::Portal).then_some(Modality::Radiation)),
            ..SelectionPolicy::with_budget(BUDGET_PPM)
        };
        self.driver
            .bootstrap(cluster, Policy::first(), Version::NEWEST)
            .map_err(refused)?;
        self.driver
            .set_draw_key(&self.secret, Digest::of(&self.secret.0))
            .map_err(refused)?;
        for command in self.visits.equip(LANE.0)? {
            self.apply(command)?;
        }
        if kind != BenchSelection::None {
            self.driver
                .adopt(Policy {
                    selection: Some(selection),
                    ..Policy::first()
                })
                .map_err(refused)?;
        }
        Ok(())
    }

    /// Advances an announced container until it departs.
    fn lead_out(&mut self, equipment: &EquipmentId) -> anyhow::Result<()> {
        while let Some(case) = self.driver.ledger.open_inspection(equipment).cloned() {
            if self.driver.ledger.awaits_selection(&case) {
                self.driver
                    .select(case.no, &self.secret, Inputs::default())
                    .map_err(refused)?;
                let is_selected = self.driver.inspection(case.no).version != case.version;
                ensure!(is_selected, "the ledger did not select {equipment}");
                continue;
            }
            let command = if case.targeting.examination_due && case.conclusion.is_some() {
                self.visits.external(examination(case.no))?
            } else {
                self.visits.next(&self.driver.ledger, &case, LANE, self.driver.now)?.0
            };
            self.apply(command)?;
        }
        Ok(())
    }

    fn apply(&mut self, body: CommandBody) -> anyhow::Result<()> {
        apply(&mut self.driver, body)?;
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
        },
        correction: None,
        closed: None,
    })
}

async fn verify(pack: &Path, key: &str) -> anyhow::Result<Measured> {
    let mut process = Process::new(std::env::current_exe().context("locating the portcullis binary")?);
    process.args(["audit", "verify", "-o", "json", "--key", key]).arg(pack);
    process.stdout(Stdio::piped()).kill_on_drop(true);
    let begun = Instant::now();
    let child = process.spawn().context("starting audit verify")?;
    let pid = child.id().context("audit verify has exited")?;
    let mut exited = pin!(child.wait_with_output());
    let (mut cpu_time, mut memory_mb) = (Duration::ZERO, 0.0);
    let output = loop {
        cpu_time = cpu::used(pid).unwrap_or(cpu_time);
        memory_mb = cpu::peak_resident_mb(pid).unwrap_or(memory_mb);
        if let Ok(output) = timeout(Duration::from_millis(10), &mut exited).await {
            break output?;
        }
    };
    let elapsed = begun.elapsed();
    ensure!(
        output.status.success(),
        "audit verify rejects a log that the ledger wrote: {}",
        String::from_utf8_lossy(&output.stdout)
    );
    Ok(Measured {
        report: serde_json::from_slice(&output.stdout)?,
        elapsed,
        cpu_s: cpu_time.as_secs_f64(),
        memory_mb,
        pack_mb: super::restart::size_of(pack)? / 1_000_000,
    })
}

/// Measures the time to verify one draw proof, in microseconds. This is a lower bound on the cost of auditing a draw.
fn proof_us() -> f64 {
    const ROUNDS: u32 = 500;
    let secret = SecretKey([1; 32]);
    let (public, proof) = (secret.public(), secret.prove(b"anchor"));
    let begun = Instant::now();
    for _ in 0..ROUNDS {
        std::hint::black_box(draw::verify(&public, b"anchor", std::hint::black_box(&proof)));
    }
    (begun.elapsed().as_secs_f64() * 1e6 / f64::from(ROUNDS)).round()
}
