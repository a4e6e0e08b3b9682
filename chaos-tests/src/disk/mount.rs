//! Serves an `Image` as a FUSE file system.

use std::ffi::OsStr;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use fuser::{
    BackgroundSession, Config, Errno, FallocateFlags, FileAttr, FileHandle, FileType, Filesystem, FopenFlags,
    Generation, INodeNo, LockOwner, Mode, MountOption, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate,
    ReplyData, ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyWrite, Request, SecurityContext, SetAttr, WriteFlags,
};

use super::fault::FaultState;
use super::image::{Image, Stat};

/// The file system name shown in the mount table.
const FS_NAME: &str = "portcullis-chaos";
/// Long caching is safe because all changes to a mounted image go through the kernel.
const CACHE_TTL: Duration = Duration::from_secs(3600);

/// Mounts an image.
pub(super) fn mount(
    image: Arc<Mutex<Image>>,
    faults: Arc<Mutex<FaultState>>,
    mount_point: &Path,
) -> io::Result<BackgroundSession> {
    let mut config = Config::default();
    config.mount_options = vec![MountOption::FSName(FS_NAME.to_owned()), MountOption::NoAtime];
    fuser::spawn_mount(ImageFs { image, faults }, mount_point, &config)
}

/// Unmounts our file system from `mount_point`, if present. Works even if the process that served it has died.
pub(super) fn detach(mount_point: &Path) {
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    let mount_point = std::path::absolute(mount_point).unwrap_or_else(|_| mount_point.to_owned());
    let is_mounted = mounts.lines().any(|line| {
        let mut fields = line.split(' ');
        fields.next() == Some(FS_NAME) && fields.next().is_some_and(|path| Path::new(path) == mount_point)
    });
    if is_mounted {
        let _ = rustix::mount::unmount(&mount_point, rustix::mount::UnmountFlags::DETACH);
    }
}

struct ImageFs {
    image: Arc<Mutex<Image>>,
    faults: Arc<Mutex<FaultState>>,
}

impl ImageFs {
    fn image(&self) -> MutexGuard<'_, Image> {
        self.image.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn faults(&self) -> MutexGuard<'_, FaultState> {
        self.faults.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `sync` after any injected delay. If syncs are set to fail, replies with an error instead.
    fn sync(&self, reply: ReplyEmpty, sync: impl FnOnce(&mut Image) -> rustix::io::Result<()> + Send + 'static) {
        match self.faults().before_sync() {
            Err(error) => reply.error(errno(error)),
            Ok(delay) if delay.is_zero() => reply_with(reply, sync(&mut self.image())),
            Ok(delay) => {
                let image = self.image.clone();
                // Sleep on another thread, so that a slow sync blocks only its caller.
                std::thread::spawn(move || {
                    std::thread::sleep(delay);
                    let result = sync(&mut image.lock().unwrap_or_else(PoisonError::into_inner));
                    reply_with(reply, result);
                });
            }
        }
    }
}

fn errno(error: rustix::io::Errno) -> Errno {
    Errno::from_i32(error.raw_os_error())
}

fn attributes(stat: Stat) -> FileAttr {
    // Nothing depends on file timestamps.
    let time = SystemTime::UNIX_EPOCH;
    let allocated_bytes = stat.kept;
    FileAttr {
        ino: INodeNo(stat.ino),
        size: stat.length,
        blocks: allocated_bytes.div_ceil(512),
        atime: time,
        mtime: time,
        ctime: time,
        crtime: time,
        kind: kind(stat),
        perm: if stat.folder { 0o700 } else { 0o600 },
        nlink: 1,
        uid: rustix::process::geteuid().as_raw(),
        gid: rustix::process::getegid().as_raw(),
        rdev: 0,
        blksize: 4096,
        flags: 0,
    }
}

fn kind(stat: Stat) -> FileType {
    match stat.folder {
        true => FileType::Directory,
        false => FileType::RegularFile,
    }
}

impl Filesystem for ImageFs {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let image = self.image();
        match image.lookup(parent.0, name).and_then(|ino| image.stat(ino)) {
            Ok(stat) => reply.entry(&CACHE_TTL, &attributes(stat), Generation(0)),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.image().stat(ino.0) {
            Ok(stat) => reply.attr(&CACHE_TTL, &attributes(stat)),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn setattr(&self, _: &Request, ino: INodeNo, changes: SetAttr, _: Option<FileHandle>, _: bool, reply: ReplyAttr) {
        let mut image = self.image();
        let result = changes.size.map_or(Ok(()), |length| image.set_length(ino.0, length));
        match result.and_then(|()| image.stat(ino.0)) {
            Ok(stat) => reply.attr(&CACHE_TTL, &attributes(stat)),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _: Mode,
        _: Mode,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        if let Err(error) = self.faults().before_allocation() {
            return reply.error(errno(error));
        }
        let mut image = self.image();
        match image.create(parent.0, name, true).and_then(|ino| image.stat(ino)) {
            Ok(stat) => reply.entry(&CACHE_TTL, &attributes(stat), Generation(0)),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        if let Err(error) = self.faults().before_allocation() {
            return reply.error(errno(error));
        }
        let mut image = self.image();
        match image.create(parent.0, name, false).and_then(|ino| image.stat(ino)) {
            Ok(stat) => reply.created(
                &CACHE_TTL,
                &attributes(stat),
                Generation(0),
                FileHandle(0),
                FopenFlags::empty(),
            ),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_with(reply, self.image().remove(parent.0, name, false));
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        reply_with(reply, self.image().remove(parent.0, name, true));
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        newparent: INodeNo,
        newname: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let mut image = self.image();
        let target_exists = image.lookup(newparent.0, newname).is_ok();
        if !(flags & !RenameFlags::RENAME_NOREPLACE).is_empty() {
            reply.error(Errno::EINVAL);
        } else if target_exists && flags.contains(RenameFlags::RENAME_NOREPLACE) {
            reply.error(Errno::EEXIST);
        } else {
            reply_with(reply, image.rename((parent.0, name), (newparent.0, newname)));
        }
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        match self.image().read(ino.0, offset, size as usize) {
            Ok(bytes) => reply.data(&bytes),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        let mut image = self.image();
        let space_check = match image.needs_new_pages(ino.0, offset, data.len()) {
            Ok(true) => self.faults().before_allocation(),
            Ok(false) => Ok(()),
            Err(error) => Err(error),
        };
        let written = space_check.and_then(|()| image.write(ino.0, offset, data));
        drop(image);
        match (written, u32::try_from(data.len())) {
            (Ok(()), Ok(count)) => reply.written(count),
            (Ok(()), Err(_)) => reply.error(Errno::EINVAL),
            (Err(error), _) => reply.error(errno(error)),
        }
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        // Closing a file makes nothing durable.
        reply.ok();
    }

    fn fsync(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.sync(reply, move |image| image.sync_file(ino.0));
    }

    fn fsyncdir(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        self.sync(reply, move |image| image.sync_dir(ino.0));
    }

    fn readdir(&self, _: &Request, ino: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        match self.image().read_dir(ino.0) {
            Ok(names) => {
                let from = usize::try_from(offset).unwrap_or(usize::MAX);
                for (index, (name, stat)) in names.iter().enumerate().skip(from) {
                    if reply.add(INodeNo(stat.ino), index as u64 + 1, kind(*stat), name) {
                        break;
                    }
                }
                reply.ok();
            }
            Err(error) => reply.error(errno(error)),
        }
    }

    fn fallocate(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: FallocateFlags,
        reply: ReplyEmpty,
    ) {
        // Support only plain preallocation, because other modes change the file's content.
        if !mode.is_empty() {
            return reply.error(Errno::EOPNOTSUPP);
        }
        let mut image = self.image();
        let end = offset.saturating_add(length);
        let result = image.stat(ino.0).and_then(|stat| match stat.length < end {
            true => image.set_length(ino.0, end),
            false => Ok(()),
        });
        reply_with(reply, result);
    }
}

fn reply_with(reply: ReplyEmpty, result: rustix::io::Result<()>) {
    match result {
        Ok(()) => reply.ok(),
        Err(error) => reply.error(errno(error)),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

    use std::fs::{self, File};
    use std::io::Write as _;
    use std::os::unix::fs::FileExt as _;

    use portcullis_test_support::Missing;
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    use std::time::{Duration, Instant};

    use crate::disk::{DiskFault, FaultCounts, FaultyDisk, Loss, missing_prerequisite};

    #[test]
    fn mounted_disk_loses_unsynced_writes_on_power_loss() {
        if let Some(reason) = missing_prerequisite() {
            Missing::Fuse.skip(reason);
            return;
        }
        let dir = tempfile::tempdir().unwrap();
        let mount_point = dir.path().join("disk");
        let mut disk = FaultyDisk::new(&mount_point).unwrap();
        let mut rng = ChaCha8Rng::seed_from_u64(1);

        fs::create_dir(mount_point.join("raft")).unwrap();
        let path = mount_point.join("raft/log");
        let mut file = File::create(&path).unwrap();
        file.write_all(b"synced").unwrap();
        file.sync_data().unwrap();
        File::open(mount_point.join("raft")).unwrap().sync_all().unwrap();
        File::open(&mount_point).unwrap().sync_all().unwrap();
        file.write_all_at(b" and not", 6).unwrap();
        fs::write(mount_point.join("raft/other"), b"x").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"synced and not");
        drop(file);

        disk.lose_power(Loss::Everything, &mut rng).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"synced");
        let names: Vec<_> = fs::read_dir(mount_point.join("raft"))
            .unwrap()
            .map(|entry| entry.unwrap().file_name())
            .collect();
        assert_eq!(names, ["log"]);
        assert!(disk.syncs() >= 3);

        drop(disk);
        assert_eq!(
            fs::read_dir(&mount_point).unwrap().count(),
            0,
            "the disk is unmounted on drop"
        );
    }

    #[test]
    fn faults_are_injected_counted_and_cleared() {
        if let Some(reason) = missing_prerequisite() {
            Missing::Fuse.skip(reason);
            return;
        }
        let dir = tempfile::tempdir().unwrap();
        let mount_point = dir.path().join("disk");
        let disk = FaultyDisk::new(&mount_point).unwrap();
        let file = File::create(mount_point.join("log")).unwrap();
        file.write_all_at(&[1; 4096], 0).unwrap();
        file.sync_data().unwrap();

        disk.set_fault(DiskFault::Full);
        file.write_all_at(&[2; 4096], 0).unwrap();
        let is_enospc = |error: std::io::Error| error.raw_os_error() == Some(rustix::io::Errno::NOSPC.raw_os_error());
        let appended = file.write_all_at(&[2; 1], 4096).and_then(|()| file.sync_data());
        assert!(is_enospc(appended.unwrap_err()));
        assert!(is_enospc(File::create(mount_point.join("other")).unwrap_err()));

        disk.set_fault(DiskFault::SyncFails);
        file.write_all_at(&[3; 1], 0).unwrap();
        let failed = file.sync_data().unwrap_err();
        assert_eq!(failed.raw_os_error(), Some(rustix::io::Errno::IO.raw_os_error()));

        let delay = Duration::from_millis(80);
        disk.set_fault(DiskFault::SyncSlow(delay));
        let began = Instant::now();
        file.sync_data().unwrap();
        assert!(began.elapsed() >= delay);

        disk.set_fault(DiskFault::None);
        file.write_all_at(&[4; 1], 4096).unwrap();
        file.sync_data().unwrap();
        let FaultCounts {
            no_room,
            failed_syncs,
            slow_syncs,
        } = disk.fault_counts();
        assert!(
            no_room >= 2 && failed_syncs >= 1 && slow_syncs >= 1,
            "{:?}",
            disk.fault_counts()
        );
    }
}
