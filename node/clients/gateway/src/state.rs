//! Helpers shared by both gateways: state directory I/O and a polling loop that retries after failures.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::time::Duration;

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_command::output::print_stderr;
use tokio::time::sleep;

const RETRY_DELAY: Duration = Duration::from_secs(3);

/// Adds the path and the attempted action to an I/O error.
pub(crate) fn io_context<T>(path: &Path, action: &str, result: io::Result<T>) -> Result<T, Failure> {
    result.map_err(|error| files::failure(path, format!("cannot {action}: {error}")))
}

/// Creates a directory that only the current user can access.
pub(crate) fn create_private_dir(directory: &Path) -> Result<(), Failure> {
    io_context(
        directory,
        "create the directory",
        DirBuilder::new().recursive(true).mode(0o700).create(directory),
    )
}

pub(crate) fn read_if_present(path: &Path) -> Result<Option<Vec<u8>>, Failure> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => io_context(path, "read the file", read).map(Some),
    }
}

pub(crate) fn write_durably(path: &Path, bytes: &[u8], mode: u32) -> Result<(), Failure> {
    write_durably_with(path, mode, |mut file| file.write_all(bytes))
}

fn write_durably_with(path: &Path, mode: u32, write: impl FnOnce(&File) -> io::Result<()>) -> Result<(), Failure> {
    let file = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(mode)
        .open(path);
    io_context(
        path,
        "write the file",
        file.and_then(|file| write(&file).and_then(|()| file.sync_all())),
    )
}

pub(crate) fn sync_dir(directory: &Path) -> Result<(), Failure> {
    io_context(
        directory,
        "sync the directory",
        File::open(directory).and_then(|directory| directory.sync_all()),
    )
}

/// Atomically replaces a file, with owner-only permissions.
pub(crate) fn replace_file(path: &Path, bytes: &[u8]) -> Result<(), Failure> {
    replace_file_with(path, |mut file| file.write_all(bytes))
}

/// Like [`replace_file`], for contents that are too large for memory.
pub(crate) fn replace_file_with(path: &Path, write: impl FnOnce(&File) -> io::Result<()>) -> Result<(), Failure> {
    let temporary = path.with_extension("tmp");
    write_durably_with(&temporary, 0o600, write)?;
    io_context(path, "replace the file", fs::rename(&temporary, path))?;
    path.parent().map_or(Ok(()), sync_dir)
}

/// Locks the state directory. Two gateways sharing it would send everything twice.
pub(crate) fn lock_state_dir(state_dir: &Path) -> Result<File, Failure> {
    create_private_dir(state_dir)?;
    let path = state_dir.join(".lock");
    let file = io_context(&path, "open the file", File::create(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            Err(files::failure(state_dir, "another gateway uses this state directory").with_hint("stop it first"))
        }
        Err(TryLockError::Error(error)) => io_context(&path, "lock the file", Err(error)),
    }
}

/// Runs `round` repeatedly until the output is closed. Failures are retried, and logged only when the message changes.
pub(crate) async fn poll_loop(
    pause: Duration,
    mut round: impl AsyncFnMut() -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut last_error = None;
    loop {
        match round().await {
            Ok(()) => {
                if last_error.take().is_some() {
                    print_stderr("Recovered.");
                }
                sleep(pause).await;
            }
            // An empty message means that the output is closed.
            Err(failure) if failure.what.is_empty() => return Err(failure),
            Err(failure) => {
                if last_error.as_ref() != Some(&failure.what) {
                    print_stderr(format!("{failure}\n  Retrying every {} s.", RETRY_DELAY.as_secs()));
                }
                last_error = Some(failure.what);
                sleep(RETRY_DELAY).await;
            }
        }
    }
}
