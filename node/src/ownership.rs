//! Fixes the ownership of files that root writes for a node that runs as another user.

use std::io;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::Path;

use anyhow::Context as _;

/// The user that the packaged service runs as.
pub(crate) const SERVICE_USER: &str = "portcullis";

/// A numeric user ID and group ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Owner {
    pub(crate) user: u32,
    pub(crate) group: u32,
}

impl Owner {
    /// Returns the service user, if that user exists and this process runs as root.
    pub(crate) fn service() -> Option<Self> {
        let users = std::fs::read_to_string("/etc/passwd")
            .ok()
            .filter(|_| rustix::process::geteuid().is_root())?;
        let line = users
            .lines()
            .find(|line| line.split(':').next() == Some(SERVICE_USER))?;
        let mut numbers = line.split(':').skip(2).map(str::parse);
        Some(Self {
            user: numbers.next()?.ok()?,
            group: numbers.next()?.ok()?,
        })
    }

    /// Returns the owner of `path` or of its nearest existing ancestor. Returns `None` if the owner is root, or if this
    /// process does not run as root.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        let about = std::path::absolute(path)
            .ok()?
            .ancestors()
            .find_map(|path| std::fs::metadata(path).ok())?;
        (rustix::process::geteuid().is_root() && about.uid() != 0).then(|| Self {
            user: about.uid(),
            group: about.gid(),
        })
    }

    /// Recursively transfers all root-owned files in `directory` to this owner. Does not follow symlinks inside the
    /// directory.
    pub(crate) fn take_over(self, directory: &Path) -> anyhow::Result<()> {
        let given = std::fs::canonicalize(directory).and_then(|directory| self.take(&directory));
        given.with_context(|| format!("changing the owner of {} to user {}", directory.display(), self.user))
    }

    fn take(self, path: &Path) -> io::Result<()> {
        let taken = std::fs::symlink_metadata(path).and_then(|about| {
            if about.uid() == 0 {
                lchown(path, Some(self.user), Some(self.group))?;
            }
            match about.is_dir() {
                true => std::fs::read_dir(path)?.try_for_each(|entry| self.take(&entry?.path())),
                false => Ok(()),
            }
        });
        // A running node may delete files concurrently.
        taken.or_else(|error| {
            if error.kind() == io::ErrorKind::NotFound {
                Ok(())
            } else {
                Err(error)
            }
        })
    }

    /// Returns whether the file's permission bits allow this user to read it.
    pub(crate) fn can_read(self, file: &Path) -> bool {
        std::fs::metadata(file).is_ok_and(|about| match (about.uid() == self.user, about.gid() == self.group) {
            (true, _) => about.mode() & 0o400 != 0,
            (false, true) => about.mode() & 0o040 != 0,
            (false, false) => about.mode() & 0o004 != 0,
        })
    }
}
