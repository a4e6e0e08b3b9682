//! Reads and writes the files of a lake. A file is replaced atomically, and only if no other export has changed it.

use std::fs::{File, TryLockError};
use std::path::PathBuf;
use std::sync::Arc;

use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt as _, PutMode, UpdateVersion};

use crate::error::LakeError;
use crate::format;
use crate::table::{Row, Table};

/// Query engines skip directories whose name starts with an underscore.
const STAGING_DIR: &str = "_staging";
const SUPERSEDED_DIR: &str = "_superseded";

/// A directory or object store that holds the tables of one or more ports.
#[derive(Debug, Clone)]
pub struct Lake {
    store: Arc<dyn ObjectStore>,
    directory: Option<PathBuf>,
}

/// A file's rows and the version at which they were read. A file that does not exist has no rows and no version.
pub(crate) struct TableFile {
    table: &'static Table,
    name: String,
    version: Option<UpdateVersion>,
    pub(crate) rows: Vec<Row>,
}

impl Lake {
    /// Creates a lake in `store`. If the store is a file system, pass its root as `directory`, so that the lake uses
    /// file locks instead of conditional writes.
    pub fn new(store: Arc<dyn ObjectStore>, directory: Option<PathBuf>) -> Self {
        Self { store, directory }
    }

    /// Locks a file-system lake against other exports of `port` until the returned file is closed. Returns `None` for
    /// an object store.
    pub(crate) fn lock(&self, port: &str) -> Result<Option<File>, LakeError> {
        let Some(directory) = &self.directory else {
            return Ok(None);
        };
        let path = format!("{STAGING_DIR}/{port}.lock");
        let file = std::fs::create_dir_all(directory.join(STAGING_DIR))
            .and_then(|()| File::create(directory.join(&path)))
            .map_err(|error| store_error("create", &path, error))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(file)),
            Err(TryLockError::WouldBlock) => Err(LakeError::Busy),
            Err(TryLockError::Error(error)) => Err(store_error("lock", &path, error)),
        }
    }

    /// Reads one file of `table`. `name` excludes the extension.
    pub(crate) async fn read(&self, table: &'static Table, name: &str) -> Result<TableFile, LakeError> {
        let mut stored = TableFile::absent(table, name);
        let path = stored.path();
        let found = match self.store.get(&path).await {
            Ok(found) => found,
            Err(Error::NotFound { .. }) => return Ok(stored),
            Err(error) => return Err(store_error("read", &path, error)),
        };
        stored.version = Some(UpdateVersion {
            e_tag: found.meta.e_tag.clone(),
            version: found.meta.version.clone(),
        });
        let content = found.bytes().await.map_err(|error| store_error("read", &path, error))?;
        stored.rows = format::read(table, content).map_err(|error| LakeError::File {
            path: path.to_string(),
            why: error.to_string(),
        })?;
        Ok(stored)
    }

    /// Writes `file.rows` to the store and updates `file.version`.
    pub(crate) async fn write(&self, file: &mut TableFile) -> Result<(), LakeError> {
        let path = file.path();
        let content = format::write(file.table, &file.rows).map_err(|error| store_error("encode", &path, error))?;
        let written = async {
            if self.directory.is_none() {
                let mode = file.version.clone().map_or(PutMode::Create, PutMode::Update);
                return self.store.put_opts(&path, content.into(), mode.into()).await;
            }
            // Stage the write elsewhere. Otherwise the store would create its temporary file in the table's directory,
            // where Spark would read it.
            let staged = Path::from(format!("{STAGING_DIR}/{}.{}", file.name, file.table.name));
            let written = self.store.put(&staged, content.into()).await?;
            self.store.rename(&staged, &path).await.map(|()| written)
        };
        file.version = match written.await {
            Ok(written) => Some(written.into()),
            Err(Error::Precondition { .. } | Error::AlreadyExists { .. }) => return Err(LakeError::Busy),
            Err(error) => return Err(store_error("write", &path, error)),
        };
        Ok(())
    }

    /// Moves a port's files in `table` to `_superseded/<label>`, which query engines ignore.
    pub(crate) async fn archive(&self, table: &Table, port: &str, label: &str) -> Result<(), LakeError> {
        let listed = self.store.list_with_delimiter(Some(&Path::from(table.name))).await;
        for object in listed.map_err(|error| store_error("list", &table.name, error))?.objects {
            let path = object.location;
            if path.filename().is_some_and(|name| name.starts_with(port)) {
                let archive_path = Path::from(format!("{SUPERSEDED_DIR}/{label}/{path}"));
                let moved = self.store.rename(&path, &archive_path).await;
                moved.map_err(|error| store_error("move", &path, error))?;
            }
        }
        Ok(())
    }

    /// Deletes a file that cannot be read.
    pub(crate) async fn discard(&self, table: &'static Table, name: &str) -> Result<TableFile, LakeError> {
        let stored = TableFile::absent(table, name);
        let deleted = self.store.delete(&stored.path()).await;
        deleted.map_err(|error| store_error("delete", &stored.path(), error))?;
        Ok(stored)
    }
}

impl TableFile {
    fn absent(table: &'static Table, name: &str) -> Self {
        Self {
            table,
            name: name.to_owned(),
            version: None,
            rows: Vec::new(),
        }
    }

    fn path(&self) -> Path {
        Path::from(format!("{}/{}.parquet", self.table.name, self.name))
    }

    pub(crate) fn exists(&self) -> bool {
        self.version.is_some()
    }
}

fn store_error(
    action: &'static str,
    path: &dyn std::fmt::Display,
    source: impl std::error::Error + Send + Sync + 'static,
) -> LakeError {
    LakeError::Store {
        action,
        path: path.to_string(),
        source: Box::new(source),
    }
}
