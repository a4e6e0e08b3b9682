//! The system calls that only Linux has, each with a fallback for other Unix systems. The fallbacks are compiled on
//! Linux too, where the tests run them.

#[cfg(target_os = "linux")]
pub use linux::*;
#[cfg(not(target_os = "linux"))]
pub use portable::*;

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::io;
    use std::os::linux::net::SocketAddrExt as _;
    use std::os::unix::net::SocketAddr;
    use std::path::Path;

    use rustix::fs::inotify;
    use rustix::process::{Signal, set_parent_process_death_signal};

    /// Has `signal` sent to this process when its parent exits.
    pub fn signal_on_parent_exit(signal: Signal) -> io::Result<()> {
        Ok(set_parent_process_death_signal(Some(signal))?)
    }

    /// Flushes every file under `directory` to its disk.
    pub fn sync_tree(directory: &Path) -> io::Result<()> {
        Ok(rustix::fs::syncfs(File::open(directory)?)?)
    }

    /// Returns the address of a Unix socket in the abstract namespace.
    pub fn abstract_socket(name: &[u8]) -> io::Result<SocketAddr> {
        SocketAddr::from_abstract_name(name)
    }

    /// Returns a non-blocking file that yields an inotify event whenever `path` is opened.
    pub fn watch_opens(path: &Path) -> io::Result<File> {
        let events = inotify::init(inotify::CreateFlags::NONBLOCK | inotify::CreateFlags::CLOEXEC)?;
        inotify::add_watch(&events, path, inotify::WatchFlags::OPEN)?;
        Ok(events.into())
    }
}

#[cfg(any(test, not(target_os = "linux")))]
mod portable {
    #![cfg_attr(target_os = "linux", allow(dead_code, unreachable_pub))]

    use std::fs::{self, File};
    use std::os::unix::net::SocketAddr;
    use std::path::Path;
    use std::time::Duration;
    use std::{io, thread};

    use rustix::process::{Signal, getpid, getppid, kill_process};

    /// Has `signal` sent to this process when its parent exits. A thread polls for that, so an `exec` cancels it.
    pub fn signal_on_parent_exit(signal: Signal) -> io::Result<()> {
        let parent = getppid();
        let watch = move || {
            while getppid() == parent {
                thread::sleep(Duration::from_secs(1));
            }
            kill_process(getpid(), signal)
        };
        thread::Builder::new().spawn(watch).map(drop)
    }

    /// Flushes every file under `directory` to its disk.
    pub fn sync_tree(directory: &Path) -> io::Result<()> {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            if kind.is_dir() {
                sync_tree(&entry.path())?;
            } else if kind.is_file() {
                File::open(entry.path())?.sync_all()?;
            }
        }
        File::open(directory)?.sync_all()
    }

    /// Always fails, because only Linux has abstract sockets.
    pub fn abstract_socket(_name: &[u8]) -> io::Result<SocketAddr> {
        Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "abstract sockets need Linux; name a path instead",
        ))
    }

    /// Always fails, because only Linux has inotify.
    pub fn watch_opens(_path: &Path) -> io::Result<File> {
        Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "this benchmark needs inotify; run it on Linux",
        ))
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, io};

    use super::*;

    #[test]
    fn both_ways_to_sync_accept_nested_files_and_dangling_links_and_refuse_a_missing_folder() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(dir.path().join("tile/0")).unwrap();
        fs::write(dir.path().join("tile/0/000"), "hashes").unwrap();
        std::os::unix::fs::symlink("nowhere", dir.path().join("link")).unwrap();
        for sync in [sync_tree, portable::sync_tree] {
            sync(dir.path()).unwrap();
            assert_eq!(
                sync(&dir.path().join("missing")).unwrap_err().kind(),
                io::ErrorKind::NotFound
            );
        }
    }
}
