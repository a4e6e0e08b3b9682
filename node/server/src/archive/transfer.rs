//! Uploads and downloads whose timeouts suit a slow link.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures::TryStreamExt as _;
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt as _, PutResult, Result};

/// The timeout of a request without content, and of a pause in a download. It includes the client's own retries.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The lowest upload rate that does not time out. It is this low because up to eight uploads share the bandwidth of one
/// link.
const MIN_UPLOAD_BYTES_PER_SEC: u64 = 2_000;

async fn with_timeout<T>(timeout: Duration, request: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::time::timeout(timeout, request).await.map_err(|_| {
        let message = format!("no response within {} s", timeout.as_secs());
        Error::Generic {
            store: "timeout",
            source: Box::new(io::Error::new(io::ErrorKind::TimedOut, message)),
        }
    })?
}

/// Applies the default timeout to a request without a body, or to the next item of a stream.
pub(crate) async fn with_default_timeout<T>(request: impl Future<Output = Result<T>>) -> Result<T> {
    with_timeout(TIMEOUT, request).await
}

/// Uploads an object. The timeout grows with its size, because the client does not report upload progress.
///
/// Returns `Ok(None)` if the store rejects the write but already has identical content.
pub(crate) async fn upload(store: &dyn ObjectStore, key: &Path, content: Bytes) -> Result<Option<PutResult>> {
    let timeout = TIMEOUT + Duration::from_secs(content.len() as u64 / MIN_UPLOAD_BYTES_PER_SEC);
    match with_timeout(timeout, store.put(key, content.clone().into())).await {
        Err(refusal @ (Error::PermissionDenied { .. } | Error::AlreadyExists { .. } | Error::Precondition { .. })) => {
            match download(store, key).await {
                Ok(existing) if existing == content => Ok(None),
                _ => Err(refusal),
            }
        }
        result => result.map(Some),
    }
}

/// Whether a read failed because the object is in an archive tier of S3 or Azure.
pub(crate) fn is_cold(error: &Error) -> bool {
    let message = error.to_string();
    ["InvalidObjectState", "BlobArchived", "BlobBeingRehydrated"]
        .iter()
        .any(|code| message.contains(code))
}

/// Downloads an object. A streamed download times out only when data stops arriving.
pub(crate) async fn download(store: &dyn ObjectStore, key: &Path) -> Result<Bytes> {
    let response = with_default_timeout(store.get(key)).await?;
    let object_store::GetResultPayload::Stream(mut stream) = response.payload else {
        return with_default_timeout(response.bytes()).await;
    };
    let mut content = Vec::new();
    while let Some(chunk) = with_default_timeout(stream.try_next()).await? {
        content.extend_from_slice(&chunk);
    }
    Ok(content.into())
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;
    use object_store::throttle::{ThrottleConfig, ThrottledStore};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn upload_timeout_scales_with_size() {
        let slow = ThrottleConfig {
            wait_put_per_call: Duration::from_secs(400),
            ..ThrottleConfig::default()
        };
        let (store, key) = (ThrottledStore::new(InMemory::new(), slow), Path::from("part"));
        upload(&store, &key, vec![7; 4 << 20].into()).await.unwrap();
        assert_eq!(download(&store, &key).await.unwrap().len(), 4 << 20);
        let error = upload(&store, &key, vec![7; 100].into()).await.unwrap_err();
        assert!(error.to_string().contains("no response within 60 s"), "{error}");
    }
}
