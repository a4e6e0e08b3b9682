//! The port's archive: an object store that raw readings are put into before they leave the nodes' disks, and from where they come
//! back when asked for.
//!
//! Each is an object of its own, `released/`, `held/` or `seized/` and its digest, with the bytes that the digest in the decision
//! log is of. So whoever has the archive can check it without Portcullis, and the store's own rules can say how long each kind
//! is kept.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{Error, ObjectStore, ObjectStoreExt as _, parse_url_opts};
use portcullis_config::ArchiveSection;
use portcullis_domain::id::Digest;
use portcullis_domain::retention::Fate;
use tokio::sync::OnceCell;
use tokio::time::timeout;
use url::Url;

/// Opens the store that a configuration names.
pub type OpenArchive = Arc<dyn Fn(&ArchiveSection) -> Result<Arc<dyn ObjectStore>, String> + Send + Sync>;

/// How long one object may take, with everything that the store's client tries again by itself.
const PATIENCE: Duration = Duration::from_secs(60);
/// Written to see whether writing works. In a folder it also tells the archive from an empty mount point.
const TRIAL: &str = "portcullis-archive";
/// What the environment says about stores goes to their clients: keys, above all, do not belong into a file.
const ENVIRONMENT: [&str; 3] = ["AWS_", "AZURE_", "GOOGLE_"];

/// The archive as this node reaches it. Clones are the same.
#[derive(Clone)]
pub struct Archive(Arc<Inner>);

struct Inner {
    section: ArchiveSection,
    open: OpenArchive,
    /// Opened when it is first needed: a node starts without its archive.
    store: OnceCell<Arc<dyn ObjectStore>>,
}

impl Archive {
    /// The archive of a configuration, which `open` opens.
    pub fn new(section: ArchiveSection, open: OpenArchive) -> Self {
        Self(Arc::new(Inner {
            section,
            open,
            store: OnceCell::new(),
        }))
    }

    /// Where it is, for people.
    pub fn url(&self) -> &str {
        &self.0.section.url
    }

    /// Puts readings into it. Repeating it changes nothing.
    ///
    /// # Errors
    /// Why the store did not take them.
    pub async fn put(&self, fate: Fate, digest: Digest, content: Bytes) -> Result<(), String> {
        self.mounted().await?;
        self.write(place(fate, digest), content).await?;
        // The caller deletes its copy next, and the disk may have gone during the write.
        self.mounted().await
    }

    /// Readings that are in it; `None` if they are not.
    ///
    /// # Errors
    /// Why the store did not answer, or that it has something else under their digest.
    pub async fn get(&self, digest: Digest) -> Result<Option<Bytes>, String> {
        let store = self.store().await?;
        for fate in Fate::ALL {
            let place = place(fate, digest);
            let read = async { store.get(&place).await?.bytes().await };
            match timeout(PATIENCE, read).await {
                Ok(Ok(content)) if Digest::of(&content) == digest => return Ok(Some(content)),
                Ok(Ok(_)) => return Err(self.failed(&format!("what it has at {place} is something else"))),
                Ok(Err(Error::NotFound { .. })) => {}
                Ok(Err(error)) => return Err(self.failed(&error)),
                Err(_) => return Err(self.silent()),
            }
        }
        self.mounted().await.map(|()| None)
    }

    /// Fails for a folder without the marker that [`Archive::check`] wrote. Writing would succeed there, beneath the mount point.
    async fn mounted(&self) -> Result<(), String> {
        if !Url::parse(self.url()).is_ok_and(|url| url.scheme() == "file") {
            return Ok(());
        }
        match timeout(PATIENCE, self.store().await?.head(&Path::from(TRIAL))).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(Error::NotFound { .. })) => Err(self.failed(&format!(
                "its marker file {TRIAL} is missing; mount its disk, or create that file if the folder is new"
            ))),
            Ok(Err(error)) => Err(self.failed(&error)),
            Err(_) => Err(self.silent()),
        }
    }

    /// Whether it takes what is written and gives it back.
    ///
    /// # Errors
    /// Why not.
    pub async fn check(&self) -> Result<(), String> {
        let content = Bytes::from_static(b"Portcullis keeps raw readings here.\n");
        let place = Path::from(TRIAL);
        self.write(place.clone(), content.clone()).await?;
        let store = self.store().await?;
        let read = async { store.get(&place).await?.bytes().await };
        match timeout(PATIENCE, read).await {
            Ok(Ok(read)) if read == content => Ok(()),
            Ok(Ok(_)) => Err(self.failed(&"it does not give back what was written")),
            Ok(Err(error)) => Err(self.failed(&error)),
            Err(_) => Err(self.silent()),
        }
    }

    async fn write(&self, place: Path, content: Bytes) -> Result<(), String> {
        let store = self.store().await?;
        match timeout(PATIENCE, store.put(&place, content.into())).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(self.failed(&error)),
            Err(_) => Err(self.silent()),
        }
    }

    async fn store(&self) -> Result<&Arc<dyn ObjectStore>, String> {
        let open = async { (self.0.open)(&self.0.section) };
        self.0
            .store
            .get_or_try_init(|| open)
            .await
            .map_err(|error| self.failed(&error))
    }

    fn failed(&self, why: &dyn std::fmt::Display) -> String {
        format!("the archive {}: {why}", self.url())
    }

    fn silent(&self) -> String {
        self.failed(&format!("no answer in {} s", PATIENCE.as_secs()))
    }
}

fn place(fate: Fate, digest: Digest) -> Path {
    Path::from(format!("{fate}/{digest}"))
}

/// Opens a folder, or a store in the cloud if the program was built for it.
///
/// # Errors
/// What is wrong with the address or the store's settings.
pub fn open(section: &ArchiveSection) -> Result<Arc<dyn ObjectStore>, String> {
    let url = Url::parse(&section.url).map_err(|error| error.to_string())?;
    if url.scheme() == "file" {
        let folder = url
            .to_file_path()
            .map_err(|()| "expected file:///, and the path of a folder".to_owned())?;
        // Not made here: a folder that is missing is a disk that is not mounted.
        let store = LocalFileSystem::new_with_prefix(&folder);
        let store = store.map_err(|_| "there is no such folder; make it, or mount its disk".to_owned())?;
        return Ok(Arc::new(store.with_fsync(true)));
    }
    let environment = std::env::vars().filter(|(name, _)| ENVIRONMENT.iter().any(|known| name.starts_with(known)));
    let mut options: Vec<(String, String)> = environment.collect();
    if let Some(region) = &section.region {
        options.push(("aws_region".to_owned(), region.clone()));
    }
    if let Some(endpoint) = &section.endpoint {
        options.push(("aws_endpoint".to_owned(), endpoint.clone()));
        options.push(("aws_allow_http".to_owned(), endpoint.starts_with("http://").to_string()));
    }
    let (store, prefix) = parse_url_opts(&url, options).map_err(|error| match cfg!(feature = "cloud") {
        true => error.to_string(),
        false => "this program knows folders only; build it with `--features cloud`".to_owned(),
    })?;
    Ok(Arc::new(PrefixStore::new(Arc::<dyn ObjectStore>::from(store), prefix)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive(url: String) -> Archive {
        let section = ArchiveSection {
            url,
            endpoint: None,
            region: None,
        };
        Archive::new(section, Arc::new(open))
    }

    #[tokio::test]
    async fn readings_come_back_from_a_folder_and_can_be_checked_without_this_program() {
        let folder = tempfile::tempdir().unwrap();
        let archive = archive(format!("file://{}", folder.path().display()));
        archive.check().await.unwrap();
        let content = Bytes::from_static(b"readings");
        let digest = Digest::of(&content);
        assert_eq!(archive.get(digest).await, Ok(None));
        for _ in 0..2 {
            archive.put(Fate::Held, digest, content.clone()).await.unwrap();
        }
        assert_eq!(archive.get(digest).await, Ok(Some(content)));
        let file = folder.path().join("held").join(digest.to_string());
        assert_eq!(std::fs::read(&file).unwrap(), b"readings");
        std::fs::write(&file, b"others").unwrap();
        assert!(archive.get(digest).await.unwrap_err().contains("something else"));
    }

    #[tokio::test]
    async fn a_disk_that_is_unmounted_at_run_time_takes_no_readings_and_denies_none() {
        let folder = tempfile::tempdir().unwrap();
        let (mount, away) = (folder.path().join("mount"), folder.path().join("away"));
        std::fs::create_dir(&mount).unwrap();
        let archive = archive(format!("file://{}", mount.display()));
        archive.check().await.unwrap();
        let content = Bytes::from_static(b"readings");
        let digest = Digest::of(&content);

        std::fs::rename(&mount, &away).unwrap();
        std::fs::create_dir(&mount).unwrap();
        let why = archive.put(Fate::Held, digest, content.clone()).await.unwrap_err();
        assert!(why.contains("mount its disk"), "{why}");
        assert!(archive.get(digest).await.is_err());

        // Fails unless the mount point stayed empty.
        std::fs::remove_dir(&mount).unwrap();
        std::fs::rename(&away, &mount).unwrap();
        archive.put(Fate::Held, digest, content.clone()).await.unwrap();
        assert_eq!(archive.get(digest).await, Ok(Some(content)));
    }

    #[cfg(not(feature = "cloud"))]
    #[tokio::test]
    async fn a_store_that_this_program_was_not_built_for_says_how_to_build_it() {
        let why = archive("s3://readings/north".to_owned()).check().await.unwrap_err();
        assert!(
            why.contains("s3://readings/north") && why.contains("--features cloud"),
            "{why}"
        );
    }

    #[tokio::test]
    async fn an_archive_that_cannot_be_used_says_why_and_is_tried_again() {
        let folder = tempfile::tempdir().unwrap();
        let mount = folder.path().join("mount");
        let archive = archive(format!("file://{}", mount.display()));
        let why = archive.check().await.unwrap_err();
        assert!(why.contains("mount") && why.contains("no such folder"), "{why}");
        std::fs::create_dir(&mount).unwrap();
        archive.check().await.unwrap();
    }
}
