//! The handle through which the gRPC services hold their components.

use std::borrow::Borrow;
use std::ops::Deref;
use std::sync::Arc;

/// An `Arc<T>` behind a trait object, to shorten the build.
///
/// For every gRPC method, the compiler proves several times that the service is `Send` and `Sync`, by visiting each
/// type that its fields can reach. A trait object ends that search before it reaches Raft and the ledger. The price is
/// one virtual call per access. The inner `Arc` is for callers that need an `Arc<T>` of their own.
pub(super) struct Component<T>(Arc<dyn Borrow<Arc<T>> + Send + Sync>);

impl<T: Send + Sync + 'static> Component<T> {
    pub(super) fn new(value: impl Into<Arc<T>>) -> Self {
        let shared: Arc<T> = value.into();
        Self(Arc::new(shared))
    }
}

impl<T> Clone for Component<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Deref for Component<T> {
    type Target = Arc<T>;

    fn deref(&self) -> &Arc<T> {
        (*self.0).borrow()
    }
}
