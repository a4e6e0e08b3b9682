//! The scanned containers of the site-loss drill. Each covers a different kind of data loss, and must end with the
//! correct decision and, if a copy survives, its image.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use portcullis_local::process::Server;
use portcullis_local::simulated_port::TERMINAL;
use portcullis_proto::v1::{self, recovery_entry};
use serde::Serialize;

use super::load::{Client, ContainerNumbers};
use super::sites::{OPERATOR, SYSTEM, Sites};
use super::terminal::{RELEASED, Terminal};
use super::{OFFICERS, confirm_command, open_recovery_entries, retry_until};

const ANALYSTS: [&str; 2] = ["person-image-analyst-1", "person-image-analyst-2"];
const GATEWAY_CONFIG: &str = "state_dir = 'scanner-state'\nsettle_ms = 100\n[scanners.north]\nfolder = 'scans'\n";
const EXTENSIONS: [&str; 5] = ["jpg", "jpeg", "png", "tif", "tiff"];

/// The data-loss scenario of a container. In all cases, the main site's image verdicts are lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LossCase {
    /// The image reaches the standby or backup, and the verdict is `clear`.
    Ordinary,
    /// The image reaches the standby or backup, and the verdict is `suspicious`.
    Suspicious,
    /// The container is cleared and departs, but the record of its exit is lost.
    Departed,
    /// The image survives only on the main site's disks.
    OnlyOnOldDisk,
    /// The image survives only in the scanner's folder.
    OnlyInFolder,
    /// No copy of the image survives.
    ImageLost,
    /// The container is released on its documents while its suspicious scan is still in the scanner's folder.
    ScanNotSubmitted,
    /// The scan is recorded too late to reach the standby or backup, so the gateway has to submit it again.
    Resubmitted,
}

use LossCase::{Departed, ImageLost, OnlyInFolder, OnlyOnOldDisk, Ordinary, Resubmitted, ScanNotSubmitted, Suspicious};

const CASES: [LossCase; 8] = [
    Ordinary,
    Suspicious,
    Departed,
    OnlyOnOldDisk,
    OnlyInFolder,
    ImageLost,
    ScanNotSubmitted,
    Resubmitted,
];
const STOPPED: [LossCase; 3] = [Suspicious, ScanNotSubmitted, ImageLost];
const CLEARED: [LossCase; 4] = [Ordinary, OnlyOnOldDisk, OnlyInFolder, Resubmitted];

/// The scanned containers, by outcome.
#[derive(Debug, Default, Serialize)]
pub(crate) struct ScanReport {
    pub(crate) stopped: Vec<String>,
    pub(crate) released: Vec<String>,
    pub(crate) images_identical: Vec<String>,
    pub(crate) images_listed_as_lost: Vec<String>,
}

/// One image for each case: its file extension and content.
pub(crate) struct Images(Vec<(String, Vec<u8>)>);

impl Images {
    /// Reads images spread evenly over the sorted file names, because adjacent files may be near-duplicates.
    pub(crate) fn read(dir: &Path) -> anyhow::Result<Self> {
        let mut files = Vec::new();
        for entry in fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))? {
            let path = entry?.path();
            let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
            if EXTENSIONS.contains(&extension.as_str()) && path.is_file() {
                files.push((path, extension));
            }
        }
        files.sort();
        let (found, needed) = (files.len(), CASES.len());
        ensure!(
            found >= needed,
            "{} has {found} JPEG, PNG or TIFF files; specify a directory with at least {needed}",
            dir.display()
        );
        let mut images = Vec::new();
        for (path, extension) in files.into_iter().step_by(found / needed).take(needed) {
            let content = fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
            images.push((extension, content));
        }
        Ok(Self(images))
    }
}

pub(super) struct Scans {
    images: Images,
    containers: [String; CASES.len()],
    gateway: Server,
    dir: PathBuf,
    /// A separate client of the main site, so that its writes are left out of the report's write counts.
    main_client: Client,
}

impl Scans {
    pub(super) fn new(dir: &Path, images: Images, sites: &Sites, numbers: &ContainerNumbers) -> anyhow::Result<Self> {
        let config = dir.join("scanner.toml");
        fs::write(&config, GATEWAY_CONFIG)?;
        fs::create_dir(dir.join("scans"))?;
        Ok(Self {
            images,
            containers: CASES.map(|_| numbers.issue()),
            gateway: sites.scanner_gateway(config)?,
            dir: dir.to_owned(),
            main_client: Client::new(&sites.main_addresses())?,
        })
    }

    /// Records the scans whose log entries survive.
    pub(super) async fn record_surviving_scans(
        &mut self,
        sites: &Sites,
        terminal: &mut Terminal,
    ) -> anyhow::Result<()> {
        let add = format!("scanner add north --terminal {TERMINAL} --kind radiography");
        sites.run_cli(&sites.main[0], OPERATOR, &add).await?;
        self.gateway.start()?;
        for container in &self.containers {
            terminal.scanned.insert(container.clone());
            self.main_client.announce(container).await?;
        }
        terminal.wait_for_code(&self.containers(&CASES), RELEASED).await?;
        self.scan(&[Ordinary, Suspicious, Departed]).await?;
        sites.save_off_site_readings().await?;
        self.scan(&[OnlyOnOldDisk]).await?;
        sites.save_old_disks().await?;
        self.scan(&[OnlyInFolder, ImageLost]).await?;
        sites.wait_for_standby().await
    }

    /// Performs the work that will be lost with the main site: a scan, all verdicts and an exit.
    pub(super) async fn make_unreplicated_writes(
        &mut self,
        sites: &Sites,
        terminal: &mut Terminal,
    ) -> anyhow::Result<()> {
        let node = &sites.main[0];
        self.scan(&[Resubmitted]).await?;
        let cleared = [&CLEARED[..], &[Departed, ImageLost]].concat();
        self.review_images(sites, node, ANALYSTS[0], &cleared, &[Suspicious])
            .await?;
        self.expect_released(&self.main_client, terminal, &cleared).await?;
        self.record_exit(sites, node).await?;
        self.gateway.kill().await?;
        self.write_image(ScanNotSubmitted)?;
        for case in [OnlyOnOldDisk, ImageLost] {
            fs::remove_file(self.dir.join(self.image_path(case)))?;
        }
        terminal.stopped.extend(self.containers(&STOPPED).into_iter().cloned());
        Ok(())
    }

    /// Checks that the release freeze cannot end before the scanner's gateway catches up, and that the recovery lists
    /// the lost verdicts and the exit.
    pub(super) async fn reconcile(&mut self, sites: &Sites, standby_client: &Client) -> anyhow::Result<()> {
        use recovery_entry::Check;
        let is_scanner = |check: Check| check == Check::Scanner;
        let premature_confirm_command =
            confirm_command(&open_recovery_entries(standby_client, |check| !is_scanner(check)).await?);
        ensure!(
            !open_recovery_entries(standby_client, is_scanner).await?.is_empty()
                && sites
                    .run_cli(&sites.standby, OFFICERS[0], &premature_confirm_command)
                    .await
                    .is_err(),
            "the freeze does not wait for the scanner's gateway"
        );
        self.gateway.start()?;
        retry_until("the scanner's gateway catches up", async || {
            ensure!(
                open_recovery_entries(standby_client, is_scanner).await?.is_empty(),
                "its entry is open"
            );
            Ok(())
        })
        .await?;
        self.record_exit(sites, &sites.standby).await?;
        let entries = standby_client.recovery_entries().await?;
        for (case, check) in [
            (Suspicious, Check::Verdict),
            (ScanNotSubmitted, Check::Verdict),
            (Departed, Check::Exit),
        ] {
            let container = self.container(case);
            ensure!(
                entries
                    .iter()
                    .any(|entry| entry.subject == *container && entry.check() == check),
                "the recovery has no {check:?} entry for {container}"
            );
        }
        self.gateway.kill().await
    }

    /// Restores the images after the freeze and reviews them again. The first analyst tries to clear every image,
    /// including the suspicious ones.
    pub(super) async fn finish(
        &self,
        sites: &Sites,
        standby_client: &Client,
        terminal: &mut Terminal,
    ) -> anyhow::Result<ScanReport> {
        let node = &sites.standby;
        let mut report = Box::pin(self.restore_images(sites)).await?;
        let all = [&CLEARED[..], &STOPPED[..]].concat();
        let refused = self.review_images(sites, node, ANALYSTS[0], &all, &[]).await?;
        let lost = self.container(ImageLost);
        ensure!(refused.contains(lost), "{lost} was cleared without its image");
        self.expect_stopped(standby_client).await?;
        self.review_images(sites, node, ANALYSTS[1], &CLEARED, &[Suspicious, ScanNotSubmitted])
            .await?;
        self.expect_released(standby_client, terminal, &CLEARED).await?;
        self.expect_stopped(standby_client).await?;
        report.stopped.extend(self.containers(&STOPPED).into_iter().cloned());
        report.released.extend(self.containers(&CLEARED).into_iter().cloned());

        let departed = self.container(Departed);
        let alarms = sites.run_cli(node, OFFICERS[0], "alarm ls").await?.to_string();
        ensure!(!alarms.contains("\"exit:"), "the exit of {departed} raised an alarm");
        Ok(report)
    }

    /// Restores images from the backup, the old disks and the scanner's folder in turn, then compares each with the
    /// original file.
    async fn restore_images(&self, sites: &Sites) -> anyhow::Result<ScanReport> {
        let node = &sites.standby;
        sites.import_full_backup().await?;
        self.expect_lost(sites, &[OnlyOnOldDisk, OnlyInFolder, ImageLost])
            .await?;
        sites.import_old_disks().await?;
        self.expect_lost(sites, &[OnlyInFolder, ImageLost]).await?;
        let submit = format!("scanner submit {} --config scanner.toml", self.image_path(OnlyInFolder));
        let submitted = sites.run_cli(node, SYSTEM, &submit).await?;
        ensure!(submitted["result"] == "restored", "`{submit}` printed {submitted}");
        let mut report = ScanReport {
            images_listed_as_lost: self.expect_lost(sites, &[ImageLost]).await?,
            ..ScanReport::default()
        };
        for case in CASES.into_iter().filter(|case| *case != ImageLost) {
            let container = self.container(case);
            let show = format!("scanner show {container} --to {container}");
            sites.run_cli(node, OFFICERS[0], &show).await?;
            let files = fs::read_dir(self.dir.join(container))?.map(|entry| fs::read(entry?.path()));
            let files = files.collect::<std::io::Result<Vec<_>>>()?;
            ensure!(
                files.len() == 1 && files[0] == self.images.0[case as usize].1,
                "the image of {container} is not the scanner's file"
            );
            report.images_identical.push(container.clone());
        }
        Ok(report)
    }

    /// Submits verdicts until all given cases are reviewed. Returns the containers whose verdict was refused because
    /// the image is lost.
    async fn review_images(
        &self,
        sites: &Sites,
        node: &Server,
        analyst: &str,
        clear: &[LossCase],
        suspicious: &[LossCase],
    ) -> anyhow::Result<BTreeSet<String>> {
        let mut pending = self.containers(&[clear, suspicious].concat());
        let mut refused = BTreeSet::new();
        while !pending.is_empty() {
            let (review, container) = retry_until(&format!("{analyst} gets one of {pending:?}"), async || {
                let started = sites.run_cli(node, analyst, "images start").await?;
                let task = &started["work"]["tasks"][0];
                let container = task["inspection"]["equipment_id"].as_str().map(str::to_owned);
                task["review"].as_u64().zip(container).context("no image is allocated")
            })
            .await?;
            pending.retain(|other| **other != container);
            let verdict = match self.containers(suspicious).contains(&&container) {
                true => "suspicious --mark 40,40,60,60",
                false => "clear",
            };
            let command = format!("images verdict {review}");
            match sites.run_cli(node, analyst, &format!("{command} {verdict}")).await {
                Ok(_) => {}
                Err(error) if error.to_string().contains("is lost") => {
                    sites.run_cli(node, analyst, &format!("{command} unreadable")).await?;
                    refused.insert(container);
                }
                Err(error) => return Err(error),
            }
        }
        sites.run_cli(node, analyst, "images stop").await?;
        Ok(refused)
    }

    /// Waits until `scanner lost` lists exactly these cases. Ignores unknown containers, since an image may show a
    /// second container.
    async fn expect_lost(&self, sites: &Sites, cases: &[LossCase]) -> anyhow::Result<Vec<String>> {
        let expected = self.containers(cases);
        retry_until(&format!("only {expected:?} lack images"), async || {
            let output = sites.run_cli(&sites.standby, OPERATOR, "scanner lost").await?;
            let lost = output["lost"].as_array().context("`scanner lost` printed no list")?;
            let mut listed = self.containers(&CASES);
            listed.retain(|container| lost.iter().any(|entry| entry["equipment_id"] == container.as_str()));
            ensure!(
                output["complete"] == true && listed == expected,
                "`scanner lost` printed {output}"
            );
            Ok(Vec::from_iter(listed.into_iter().cloned()))
        })
        .await
    }

    async fn expect_stopped(&self, client: &Client) -> anyhow::Result<()> {
        for container in self.containers(&STOPPED) {
            if client.inspection(container).await?.stage() == v1::Stage::Released {
                bail!("{container} was released, although its image is suspicious or lost");
            }
        }
        Ok(())
    }

    async fn expect_released(
        &self,
        client: &Client,
        terminal: &mut Terminal,
        cases: &[LossCase],
    ) -> anyhow::Result<()> {
        let containers = self.containers(cases);
        for container in &containers {
            retry_until(&format!("{container} is released"), async || {
                let stage = client.inspection(container).await?.stage();
                ensure!(stage == v1::Stage::Released, "its stage is {stage:?}");
                Ok(())
            })
            .await?;
        }
        terminal.wait_for_code(&containers, RELEASED).await
    }

    /// Writes images to the scanner's folder, and waits until the main site has queued them for review.
    async fn scan(&self, cases: &[LossCase]) -> anyhow::Result<()> {
        cases.iter().try_for_each(|case| self.write_image(*case))?;
        for container in self.containers(cases) {
            retry_until(&format!("the scan of {container} is recorded"), async || {
                let inspection = self.main_client.inspection(container).await?;
                ensure!(!inspection.image_reviews.is_empty(), "it has no image to read");
                Ok(())
            })
            .await?;
        }
        Ok(())
    }

    async fn record_exit(&self, sites: &Sites, node: &Server) -> anyhow::Result<()> {
        let command = format!("inspection exit {}", self.container(Departed));
        sites.run_cli(node, OPERATOR, &command).await.map(drop)
    }

    fn write_image(&self, case: LossCase) -> std::io::Result<()> {
        fs::write(self.dir.join(self.image_path(case)), &self.images.0[case as usize].1)
    }

    fn image_path(&self, case: LossCase) -> String {
        format!("scans/{}.{}", self.container(case), self.images.0[case as usize].0)
    }

    fn container(&self, case: LossCase) -> &String {
        &self.containers[case as usize]
    }

    fn containers(&self, cases: &[LossCase]) -> Vec<&String> {
        cases.iter().map(|case| self.container(*case)).collect()
    }
}
