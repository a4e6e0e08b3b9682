//! The set of nodes that clients connect to. It can change while they run.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rand::Rng;
use rand::seq::IteratorRandom as _;
use tonic::transport::Channel;

/// Node ids and the channels to them. Clones share one list.
#[derive(Debug, Clone, Default)]
pub struct Nodes(Arc<Mutex<BTreeMap<u64, Channel>>>);

impl Nodes {
    /// Creates the list from node ids and their channels.
    pub fn new(nodes: impl IntoIterator<Item = (u64, Channel)>) -> Self {
        Self(Arc::new(Mutex::new(nodes.into_iter().collect())))
    }

    /// Adds a node, or replaces its channel if it is already listed.
    pub fn add(&self, id: u64, channel: Channel) {
        self.nodes().insert(id, channel);
    }

    /// Removes a node. Calls in flight are unaffected.
    pub fn remove(&self, id: u64) {
        self.nodes().remove(&id);
    }

    /// Returns all node ids in ascending order.
    pub fn ids(&self) -> Vec<u64> {
        self.nodes().keys().copied().collect()
    }

    /// Returns the channel to a node, if it is listed.
    pub fn channel(&self, id: u64) -> Option<Channel> {
        self.nodes().get(&id).cloned()
    }

    /// Returns a random node, or `None` if the list is empty.
    pub fn choose_random(&self, rng: &mut impl Rng) -> Option<(u64, Channel)> {
        let nodes = self.nodes();
        let (id, channel) = nodes.iter().choose(rng)?;
        Some((*id, channel.clone()))
    }

    fn nodes(&self) -> MutexGuard<'_, BTreeMap<u64, Channel>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
