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
    pub(crate) fn service_user() -> Option<Self> {
        let users = std::fs::read_to_string("/etc/passwd")
            .ok()
            .filter(|_| rustix::process::geteuid().is_root())?;
        let line = users
            .lines()
            .find(|line| line.split(':').next() == Some(SERVICE_USER))?;
        let mut ids = line.split(':').skip(2).map(str::parse);
        Some(Self {
            user: ids.next()?.ok()?,
            group: ids.next()?.ok()?,
        })
    }

    /// Returns the owner of `path` or of its nearest existing ancestor. Returns `None` if the owner is root, or if this
    /// process does not run as root.
    pub(crate) fn for_path(path: &Path) -> Option<Self> {
        let metadata = std::path::absolute(path)
            .ok()?
            .ancestors()
            .find_map(|path| std::fs::metadata(path).ok())?;
        (rustix::process::geteuid().is_root() && metadata.uid() != 0).then(|| Self {
            user: metadata.uid(),
            group: metadata.gid(),
        })
    }

    /// Recursively transfers all root-owned files in `directory` to this owner. Does not follow symlinks inside the
    /// directory.
    pub(crate) fn chown_root_files(self, directory: &Path) -> anyhow::Result<()> {
        let result = std::fs::canonicalize(directory).and_then(|directory| self.chown_recursive(&directory));
        result.with_context(|| format!("changing the owner of {} to user {}", directory.display(), self.user))
    }

    fn chown_recursive(self, path: &Path) -> io::Result<()> {
        let result = std::fs::symlink_metadata(path).and_then(|metadata| {
            if metadata.uid() == 0 {
                lchown(path, Some(self.user), Some(self.group))?;
            }
            match metadata.is_dir() {
                true => std::fs::read_dir(path)?.try_for_each(|entry| self.chown_recursive(&entry?.path())),
                false => Ok(()),
            }
        });
        // A running node may delete files concurrently.
        result.or_else(|error| {
            if error.kind() == io::ErrorKind::NotFound {
                Ok(())
            } else {
                Err(error)
            }
        })
    }

    /// Returns whether the file's permission bits allow this user to read it.
    pub(crate) fn can_read(self, file: &Path) -> bool {
        std::fs::metadata(file).is_ok_and(|metadata| {
            match (metadata.uid() == self.user, metadata.gid() == self.group) {
                (true, _) => metadata.mode() & 0o400 != 0,
                (false, true) => metadata.mode() & 0o040 != 0,
                (false, false) => metadata.mode() & 0o004 != 0,
            }
        })
    }
}
