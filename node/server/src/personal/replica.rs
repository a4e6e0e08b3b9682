//! This node's replica of the store: one connection, used off the async threads, with group commit.

use std::any::Any;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use portcullis_consensus::{Blocking, Disk};
use portcullis_domain::codec::{self, Canonical as _, Reader};
use portcullis_domain::id::Digest;
use portcullis_domain::store_fault::{StoreCondition, StoreKind};
use portcullis_personal::{DIRECTORY, Error, Record, Store};
use tokio::sync::{OwnedMutexGuard, oneshot};

use crate::store_health::StoreHealth;
use crate::tasks;

type PendingWrite = (Vec<Arc<Record>>, oneshot::Sender<Result<(), Error>>);

pub(super) struct Replica {
    backend: Arc<Backend>,
    /// Opened on first use, and again after a failure to open.
    store: Arc<tokio::sync::Mutex<Option<Store>>>,
    /// Writes that wait for the next commit.
    pending: Arc<Mutex<Vec<PendingWrite>>>,
}

/// The storage behind a replica. SQLite cannot use a simulated disk, so simulations use an in-memory database plus one
/// journal file per commit to survive restarts.
struct Backend {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    health: StoreHealth,
}

type BoxedWork = Box<dyn FnOnce(&mut Store) -> Result<Box<dyn Any + Send>, Error> + Send>;

impl Replica {
    pub(super) fn new(disk: Arc<dyn Disk>, data_dir: &Path, health: StoreHealth) -> Self {
        let directory = data_dir.join(DIRECTORY);
        Self {
            backend: Arc::new(Backend {
                disk,
                directory,
                health,
            }),
            store: Arc::default(),
            pending: Arc::default(),
        }
    }

    /// Runs `work` on the store. Work and result are boxed, so that tokio's task code is compiled once instead of once for each caller.
    pub(super) async fn with_store<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Store) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let work: BoxedWork = Box::new(move |store| Ok(Box::new(work(store)?)));
        Ok(*self
            .with_store_unboxed(work)
            .await?
            .downcast()
            .expect("the work returns a T"))
    }

    /// [`Self::with_store`] without its two allocations, for the commit path.
    pub(super) async fn with_store_unboxed<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Store) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        self.run(Arc::clone(&self.store).lock_owned().await, work).await
    }

    async fn run<T: Send + 'static>(
        &self,
        mut store: OwnedMutexGuard<Option<Store>>,
        work: impl FnOnce(&mut Store) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let backend = Arc::clone(&self.backend);
        let blocking = if backend.disk.is_real() {
            Blocking::Threads
        } else {
            Blocking::Inline
        };
        let open_and_work = move || match &mut *store {
            Some(store) => work(store),
            closed => work(closed.insert(backend.open()?)),
        };
        let result = blocking.run(move || Ok(open_and_work())).await?;
        result.inspect_err(|error| self.backend.report_fault(error))
    }

    pub(super) fn report_fault(&self, error: &Error) {
        self.backend.report_fault(error);
    }

    pub(super) fn is_on_real_disk(&self) -> bool {
        self.backend.disk.is_real()
    }

    /// Runs `check` on the files and drops the damaged records that it returns. Returns whether any were dropped.
    pub(super) async fn scrub(
        &self,
        check: impl FnOnce(&Store) -> Result<Vec<Digest>, Error> + Send + 'static,
    ) -> Result<bool, Error> {
        // The first use creates or migrates the files.
        self.with_store(|_| Ok(())).await?;
        let directory = self.backend.directory.clone();
        let mismatched = tasks::run_detached(move || Store::read_files(&directory, check)).await??;
        if mismatched.is_empty() {
            return Ok(false);
        }
        tracing::error!(
            records = mismatched.len(),
            "personal records are damaged; fetching them from the other nodes"
        );
        // Reopen the connection, because its cache may still hold intact pages that hide the damage. `get` then detects
        // each damaged record and drops it.
        *self.store.lock().await = None;
        self.with_store(move |store| mismatched.into_iter().try_for_each(|id| store.get(id).map(drop)))
            .await?;
        Ok(true)
    }

    /// Locks the store and deletes its files if `check` passes. The lock is then never released, so no further write is
    /// acknowledged.
    pub(super) async fn wipe_if(&self, check: impl Future<Output = Result<(), String>>) -> Result<(), String> {
        let (mut store, backend) = (Arc::clone(&self.store).lock_owned().await, Arc::clone(&self.backend));
        check.await?;
        let delete = move || {
            *store = None;
            // Leak the lock first, because an error below may leave the store partly deleted.
            std::mem::forget(store);
            let (disk, directory) = (&backend.disk, &backend.directory);
            let names = disk.list(directory)?;
            names.iter().try_for_each(|name| disk.remove(&directory.join(name)))
        };
        if let Err(error) = Blocking::Threads.run(delete).await {
            tracing::error!(%error, "drill: the personal data store could not be deleted");
        }
        Ok(())
    }

    /// Stores records durably. Concurrent calls share one commit.
    pub(super) async fn put(&self, records: Vec<Arc<Record>>) -> Result<(), Error> {
        let (done, mut result) = oneshot::channel();
        self.pending
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push((records, done));
        let interrupted = || Err(Error::Storage("the write was interrupted".to_owned()));
        let store = tokio::select! {
            biased;
            result = &mut result => return result.unwrap_or_else(|_| interrupted()),
            store = Arc::clone(&self.store).lock_owned() => store,
        };
        // If the store cannot be opened, dropping the batch's senders fails the other callers too.
        let batch = std::mem::take(&mut *self.pending.lock().unwrap_or_else(PoisonError::into_inner));
        if !batch.is_empty() {
            let backend = Arc::clone(&self.backend);
            let commit = move |store: &mut Store| {
                let records: Vec<&Record> = batch
                    .iter()
                    .flat_map(|(records, _)| records)
                    .map(AsRef::as_ref)
                    .collect();
                let stored = backend.journal(&records).and_then(|()| store.put(records));
                let stored = stored.inspect_err(|error| backend.report_fault(error));
                for (_, done) in batch {
                    let _ = done.send(stored.clone());
                }
                Ok(())
            };
            self.run(store, commit).await?;
        }
        result.await.unwrap_or_else(|_| interrupted())
    }
}

impl Backend {
    fn report_fault(&self, error: &Error) {
        match error {
            // Simulated disks are not probed, so a reported fault would never clear.
            _ if !self.disk.is_real() => {}
            Error::Damaged(cause) => self.health.report(StoreKind::Personal, StoreCondition::Damaged, cause),
            Error::Storage(cause) => self
                .health
                .report(StoreKind::Personal, StoreCondition::Unwritable, cause),
            Error::Mismatch(_) => {}
        }
    }

    fn open(&self) -> Result<Store, Error> {
        if self.disk.is_real() {
            let mut store = Store::open(&self.directory, rand::random())?;
            let free = self.disk.space(&self.directory).map_or(u64::MAX, |(free, _)| free);
            match store.upgrade_if_scheduled(free) {
                Ok(true) => tracing::info!("the personal data store was migrated to format 2"),
                Ok(false) => {}
                Err(error) => tracing::warn!(%error, "the personal data store stays in format 1; check its disk"),
            }
            return Ok(store);
        }
        let mut store = Store::in_memory(rand::random())?;
        let mut names = match self.disk.exists(&self.directory) {
            true => self.disk.list(&self.directory)?,
            false => Vec::new(),
        };
        names.sort();
        for name in names {
            let file = self.disk.read(&self.directory.join(name))?;
            let mut reader = Reader::new(&file);
            // Records torn by a crash are skipped here and fetched from other nodes.
            let records: Vec<Record> = std::iter::from_fn(|| decode_record(&mut reader)).collect();
            store.put(&records)?;
        }
        Ok(store)
    }

    fn journal(&self, records: &[&Record]) -> Result<(), Error> {
        if self.disk.is_real() {
            return Ok(());
        }
        let file = Vec::from_iter(records.iter().flat_map(|record| encode_record(record)));
        if !self.disk.exists(&self.directory) {
            self.disk.create_dir_all(&self.directory)?;
            self.directory
                .parent()
                .map_or(Ok(()), |parent| self.disk.sync_dir(parent))?;
        }
        Ok(self
            .disk
            .publish(&self.directory.join(Digest::of(&file).to_string()), &file)?)
    }
}

pub(super) fn encode_record(record: &Record) -> Vec<u8> {
    let mut bytes = codec::to_bytes(&record.id());
    record.kind().code().put(&mut bytes);
    (record.bytes().len() as u32).put(&mut bytes);
    bytes.extend_from_slice(record.bytes());
    bytes
}

pub(super) fn decode_record(reader: &mut Reader<'_>) -> Option<Record> {
    let (id, kind, length) = (
        Digest::take(reader).ok()?,
        u8::take(reader).ok()?,
        u32::take(reader).ok()?,
    );
    Record::verified(id, kind, reader.take(length as usize, "record").ok()?.to_vec()).ok()
}
