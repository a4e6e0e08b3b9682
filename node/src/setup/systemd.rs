//! Installs and starts the systemd units. A standalone binary writes the same files as the package, so the package can
//! replace them later.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

use super::configuration::{MEMBER_VARIABLE, create_directory, node_id};
use super::questions::backup_directory;
use crate::cli::SetupArgs;
use crate::installation::{ENVIRONMENT_FILE, INSTALLED_BINARY, Installation, Settings};

const NODE: &str = "portcullis.service";
const GATEWAY: &str = "portcullis-scanner.service";
const EDI: &str = "portcullis-edi.service";
const WORKER: &str = "portcullis-worker.service";
const RENEWAL: &str = "portcullis-renew.service";
const RENEWAL_TIMER: &str = "portcullis-renew.timer";
const UNITS: [(&str, &str); 6] = [
    (EDI, include_str!("../../../deploy/systemd/portcullis-edi.service")),
    (NODE, include_str!("../../../deploy/systemd/portcullis.service")),
    (
        GATEWAY,
        include_str!("../../../deploy/systemd/portcullis-scanner.service"),
    ),
    (
        WORKER,
        include_str!("../../../deploy/systemd/portcullis-worker.service"),
    ),
    (
        RENEWAL,
        include_str!("../../../deploy/systemd/portcullis-renew.service"),
    ),
    (
        RENEWAL_TIMER,
        include_str!("../../../deploy/systemd/portcullis-renew.timer"),
    ),
];
const SYSUSERS: &str = include_str!("../../../deploy/systemd/portcullis.sysusers");
const FIRST_UNPRIVILEGED_PORT: u16 = 1024;
/// A file system that is mounted at or above one of these directories is never made writable as a whole.
const SYSTEM_DIRECTORIES: &str = "/boot/efi /dev/shm /etc/portcullis /home /opt /root /run/user /tmp /usr/lib /usr/local \
    /usr/share /var/cache /var/lib/portcullis /var/log /var/spool /var/tmp";

/// Returns whether systemd is running, using the same test as sd_booted(3).
pub(super) fn is_running() -> bool {
    Path::new("/run/systemd/system").is_dir()
}

fn has_package() -> bool {
    Path::new("/usr/share/portcullis/node.toml").exists()
}

pub(super) fn check_stopped() -> anyhow::Result<()> {
    ensure!(
        systemctl(&["is-active", NODE, GATEWAY, WORKER]).is_err(),
        "--foreground: the services are running; stop them with `systemctl stop 'portcullis*'`, or use --dir"
    );
    Ok(())
}

/// Creates the service user, after checking that the services would run this binary with these settings.
pub(super) fn prepare(installation: &Installation, settings: &Settings, args: &SetupArgs) -> anyhow::Result<()> {
    let environment = installation.config_path(ENVIRONMENT_FILE);
    let variables = std::fs::read_to_string(&environment).unwrap_or_default();
    ensure!(
        args.backup_to.is_none() || !variables.lines().any(|line| line.starts_with("BACKUP_TO=")),
        "--backup-to: BACKUP_TO in {} would override it; remove that line",
        environment.display()
    );
    if has_package() {
        ensure!(
            settings.program == Path::new(INSTALLED_BINARY),
            "the package is installed; run `{INSTALLED_BINARY} setup`"
        );
    }
    create_user()
}

/// Creates the service user, unless the package has.
pub(super) fn create_user() -> anyhow::Result<()> {
    if has_package() {
        return Ok(());
    }
    write_atomically(
        Path::new("/usr/lib/sysusers.d/portcullis.conf"),
        SYSUSERS.as_bytes(),
        0o644,
    )?;
    execute("systemd-sysusers", &["portcullis.conf"])
}

/// Writes the units, and leaves the services stopped.
pub(super) fn install(installation: &Installation, settings: &Settings) -> anyhow::Result<()> {
    if has_package() {
        // These timers are redundant where the worker creates and tests the backups.
        if !settings.plain {
            systemctl(&[
                "disable",
                "--now",
                "portcullis-backup.timer",
                "portcullis-restore-test.timer",
            ])?;
        }
    } else {
        if settings.program != Path::new(INSTALLED_BINARY) {
            write_atomically(Path::new(INSTALLED_BINARY), &std::fs::read(&settings.program)?, 0o755)?;
        }
        for (name, unit) in UNITS {
            write_atomically(&Path::new("/lib/systemd/system").join(name), unit.as_bytes(), 0o644)?;
        }
    }
    write_overrides(installation, settings)?;
    if settings.document_folder.is_some() {
        systemctl(&["stop", EDI])?;
    }
    systemctl(&["stop", WORKER, GATEWAY, NODE])
}

/// Returns whether systemd runs this installation's services.
pub(super) fn manages(installation: &Installation) -> bool {
    installation.is_system() && is_running() && systemctl(&["is-enabled", WORKER]).is_ok()
}

/// Restarts the gateways and the worker with settings that another member has changed.
pub(super) fn restart_clients(installation: &Installation, settings: &Settings) -> anyhow::Result<()> {
    let had_documents = Path::new(&format!("/etc/systemd/system/{EDI}.d/10-setup.conf")).exists();
    write_overrides(installation, settings)?;
    if settings.document_folder.is_some() {
        systemctl(&["enable", EDI])?;
        systemctl(&["restart", "--no-block", EDI])?;
    } else if had_documents {
        disable_edi()?;
    }
    systemctl(&["try-restart", "--no-block", GATEWAY, WORKER])
}

fn write_overrides(installation: &Installation, settings: &Settings) -> anyhow::Result<()> {
    for (unit, service) in unit_overrides(installation, settings) {
        let content = format!(
            "# Written by `portcullis setup`. Add your own settings with `systemctl edit`.\n\
             [Unit]\nWants={RENEWAL}\nAfter={RENEWAL}\n\n[Service]\n{service}"
        );
        let path = format!("/etc/systemd/system/{unit}.d/10-setup.conf");
        write_atomically(Path::new(&path), content.as_bytes(), 0o644)?;
    }
    systemctl(&["daemon-reload"])
}

/// Starts the node without blocking, because its unit has no start timeout.
pub(super) fn start_node() -> anyhow::Result<()> {
    systemctl(&["enable", NODE, RENEWAL_TIMER])?;
    systemctl(&["start", "--no-block", NODE, RENEWAL_TIMER])
}

pub(super) fn disable_edi() -> anyhow::Result<()> {
    // An installation that ran in the foreground has no such unit.
    match systemctl(&["cat", EDI]) {
        Ok(()) => systemctl(&["disable", "--now", EDI]),
        Err(_) => Ok(()),
    }
}

pub(super) fn start_clients(settings: &Settings) -> anyhow::Result<()> {
    if settings.document_folder.is_some() {
        systemctl(&["enable", EDI])?;
        systemctl(&["start", "--no-block", EDI])?;
    }
    systemctl(&["enable", GATEWAY, WORKER])?;
    systemctl(&["start", "--no-block", GATEWAY, WORKER])
}

/// The `[Service]` lines that each unit needs for these settings.
fn unit_overrides(installation: &Installation, settings: &Settings) -> Vec<(&'static str, String)> {
    let node = match settings.listen.port() < FIRST_UNPRIVILEGED_PORT {
        true => "CapabilityBoundingSet=CAP_NET_BIND_SERVICE\nAmbientCapabilities=CAP_NET_BIND_SERVICE\n",
        false => "",
    };
    let store = quote(&format!("BACKUP_TO={}", settings.backup_to));
    let member = node_id(installation).0;
    let mut worker = format!("Environment={store} {MEMBER_VARIABLE}={member}\n");
    if let Some(backups) = backup_directory(&settings.backup_to).filter(|path| *path != installation.default_backups) {
        worker += &format!("{}\n[Unit]\nAfter=remote-fs.target\n", write_access(&backups));
    }
    let mut overrides = vec![
        (NODE, node.to_owned()),
        (GATEWAY, sandbox_exception(&settings.scanner_folder).to_owned()),
        (WORKER, worker),
    ];
    if let Some(folder) = &settings.document_folder {
        overrides.push((EDI, write_access(folder)));
    }
    overrides
}

/// Returns the directives that let a unit write to `directory`.
///
/// They name its mount point if possible. systemd would bind-mount a directory below that, and the service would keep
/// writing to the old file system after a share is remounted.
fn write_access(directory: &Path) -> String {
    // The directory is missing while its share is not mounted, so resolve the links in the part that exists.
    let resolved = directory.ancestors().find_map(|ancestor| {
        Some(
            ancestor
                .canonicalize()
                .ok()?
                .join(directory.strip_prefix(ancestor).ok()?),
        )
    });
    // Only fstab lists a share that is not mounted now.
    let tables = ["/proc/self/mounts", "/etc/fstab"].map(|file| std::fs::read(file).unwrap_or_default());
    let table = tables.join(&b'\n');
    let mount_point = resolved.and_then(|path| writable_mount_point(&path, &String::from_utf8_lossy(&table)));
    let writable = quote(&format!("-{}", mount_point.as_deref().unwrap_or(directory).display()));
    format!("ReadWritePaths={writable}\n{}", sandbox_exception(directory))
}

/// Returns the innermost mount point of `directory` in a table in fstab(5) format, unless it holds a system directory.
fn writable_mount_point(directory: &Path, table: &str) -> Option<PathBuf> {
    let rows = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    let mount_points = rows.filter_map(|row| {
        let mut fields = row.split_whitespace().skip(1);
        let mut point = PathBuf::from(fields.next()?.replace("\\040", " ").replace("\\134", "\\"));
        let below = directory.strip_prefix(&point).ok()?;
        // An indirect autofs map mounts each share on demand, one level below its own mount point.
        if fields.next() == Some("autofs") && fields.next()?.split(',').any(|option| option == "indirect") {
            point.extend(below.iter().next());
        }
        Some(point)
    });
    mount_points
        .max_by_key(|point| point.components().count())
        .filter(|point| {
            !SYSTEM_DIRECTORIES
                .split(' ')
                .any(|system| Path::new(system).starts_with(point))
        })
}

/// Returns the directive that makes `directory` visible in the unit's sandbox, if one is needed.
fn sandbox_exception(directory: &Path) -> &'static str {
    let is_under = |roots: &[&str]| roots.iter().any(|root| directory.starts_with(root));
    if is_under(&["/home", "/root", "/run/user"]) {
        "ProtectHome=read-only\n"
    } else if is_under(&["/tmp", "/var/tmp"]) {
        "PrivateTmp=no\n"
    } else {
        ""
    }
}

/// Quotes `text` as one word, following systemd.syntax(7). `text` must not contain control characters.
fn quote(text: &str) -> String {
    format!(
        "\"{}\"",
        text.replace('\\', "\\\\").replace('"', "\\\"").replace('%', "%%")
    )
}

/// Replaces a file by renaming, which also works for a running binary.
fn write_atomically(path: &Path, content: &[u8], mode: u32) -> anyhow::Result<()> {
    path.parent().map_or(Ok(()), |parent| create_directory(parent, 0o755))?;
    let staged = path.with_extension("new");
    std::fs::write(&staged, content)
        .and_then(|()| std::fs::set_permissions(&staged, std::fs::Permissions::from_mode(mode)))
        .and_then(|()| std::fs::rename(&staged, path))
        .with_context(|| format!("writing {}", path.display()))
}

fn systemctl(arguments: &[&str]) -> anyhow::Result<()> {
    execute("systemctl", arguments)
}

fn execute(program: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let output = Command::new(program)
        .args(arguments)
        .output()
        .with_context(|| format!("starting {program}"))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "`{program} {}` failed: {}",
        arguments.join(" "),
        errors.trim()
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_named_by_their_mount_point_but_system_directories_never() {
        let table = "/dev/a / ext4 rw\n/dev/b /var ext4 rw\n/dev/c /home ext4 rw\n/dev/d none swap sw\n\
            /dev/e /var/lib/portcullis ext4 rw\n#nas:/old /srv nfs rw\nnas:/a /mnt/nas nfs rw\n\
            nas:/b /mnt/nas/inner nfs rw\n//nas/c /var/port\\040office cifs noauto\n\
            systemd-1 /mnt/auto autofs rw,direct\nauto.misc /misc autofs rw,indirect\n";
        for (directory, expected) in [
            ("/mnt/nas/backups", Some("/mnt/nas")),
            ("/mnt/nas", Some("/mnt/nas")),
            ("/mnt/nas/inner/a/b", Some("/mnt/nas/inner")),
            ("/var/port office/in", Some("/var/port office")),
            ("/mnt/auto/backups", Some("/mnt/auto")),
            ("/misc/nas/backups", Some("/misc/nas")),
            ("/mnt/nas2/backups", None),
            ("/srv/edi", None),
            ("/var/backups/port", None),
            ("/var/lib/portcullis/backups", None),
            ("/home/ana/in", None),
        ] {
            let found = writable_mount_point(Path::new(directory), table);
            assert_eq!(found.as_deref(), expected.map(Path::new), "{directory}");
        }
    }

    #[test]
    fn a_missing_directory_on_a_system_file_system_is_named_itself() {
        assert_eq!(
            write_access(Path::new("/home/no-such-user/in")),
            "ReadWritePaths=\"-/home/no-such-user/in\"\nProtectHome=read-only\n"
        );
    }

    #[test]
    fn quote_escapes_quotes_backslashes_and_specifiers() {
        assert_eq!(quote(r#"/mnt/a "b" %h\"#), r#""/mnt/a \"b\" %%h\\""#);
    }
}
