//! A FUSE file system that simulates power loss by discarding unsynced writes. It can also simulate a full disk, and
//! failing or slow syncs.

mod image;
mod mount;
mod trouble;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Context;
use fuser::BackgroundSession;
use rand::Rng;

pub use image::{Image, Ino, Loss, ROOT, SECTOR, Stat};
pub use trouble::{Met, Trouble};

use trouble::Troubles;

/// A mounted fault-injecting disk. Its content is stored in this process's memory, and it is unmounted on drop.
#[derive(Debug)]
pub struct PowerDisk {
    folder: PathBuf,
    image: Arc<Mutex<Image>>,
    troubles: Arc<Mutex<Troubles>>,
    session: Option<BackgroundSession>,
}

/// Returns the reason why FUSE disks are unavailable on this machine, or `None` if they are available.
pub fn unusable() -> Option<String> {
    if !rustix::process::geteuid().is_root() {
        return Some("mounting a FUSE file system needs root here".to_owned());
    }
    let device = Path::new("/dev/fuse");
    match std::fs::File::options().read(true).write(true).open(device) {
        Ok(_) => None,
        Err(error) => Some(format!("{} cannot be opened: {error}", device.display())),
    }
}

impl PowerDisk {
    /// Creates `mount_point` and mounts an empty disk there.
    ///
    /// # Errors
    /// Fails if the disk cannot be mounted.
    pub fn new(folder: &Path) -> anyhow::Result<Self> {
        // Remove any stale mount left by a killed process.
        mount::detach(folder);
        std::fs::create_dir_all(folder).with_context(|| format!("creating {}", folder.display()))?;
        let mut disk = Self {
            folder: folder.to_owned(),
            image: Arc::default(),
            troubles: Arc::default(),
            session: None,
        };
        disk.attach()?;
        Ok(disk)
    }

    /// Simulates a power cycle. All processes that use the disk must have exited.
    ///
    /// # Errors
    /// Fails if the disk cannot be remounted.
    pub fn lose_power(&mut self, loss: Loss, rng: &mut impl Rng) -> anyhow::Result<()> {
        // Unmount before changing the content, to drop the kernel's caches.
        self.detach();
        self.image().lose_power(loss, rng);
        self.attach()
    }

    /// See [`Image::set_ignore_syncs`].
    pub fn lie(&self, lies: bool) {
        self.image().lie(lies);
    }

    /// See [`Image::syncs`].
    pub fn syncs(&self) -> u64 {
        self.image().syncs()
    }

    /// Replaces the active fault.
    pub fn trouble(&self, trouble: Trouble) {
        self.troubles().now = trouble;
    }

    /// Returns how many operations the faults have affected so far.
    pub fn met(&self) -> Met {
        self.troubles().met
    }

    fn troubles(&self) -> MutexGuard<'_, Troubles> {
        self.troubles.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn image(&self) -> MutexGuard<'_, Image> {
        self.image.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn attach(&mut self) -> anyhow::Result<()> {
        let session = mount::mount(self.image.clone(), self.troubles.clone(), &self.folder)
            .with_context(|| format!("mounting a FUSE file system at {}", self.folder.display()))?;
        self.session = Some(session);
        Ok(())
    }

    fn detach(&mut self) {
        mount::detach(&self.folder);
        if let Some(session) = self.session.take() {
            let _ = session.umount_and_join();
        }
    }
}

impl Drop for PowerDisk {
    fn drop(&mut self) {
        self.detach();
    }
}
