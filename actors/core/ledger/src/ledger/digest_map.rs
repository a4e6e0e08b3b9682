//! A persistent map keyed by digests. The ledger uses it to track millions of requests.
//!
//! The map is a trie over the keys' nibbles, with sorted arrays as leaves. Digests are uniformly distributed, so the
//! trie stays balanced. A lookup touches a few small nodes, whereas an ordered tree would search within large nodes.
//! The shape depends only on the keys, not on the order of insertions and removals. Used as a set (`V = ()`), the map
//! takes about 21 bytes per key in memory, where an ordered tree takes 31. In a snapshot it takes 16 bytes per key.

use std::sync::Arc;

use portcullis_domain::codec::{Canonical, CodecError, Reader};

/// Half of a SHA-256 digest, which is enough to distinguish requests.
pub(super) type Key = [u8; 16];

const FANOUT: usize = 16;

/// A map with at most `LEAF` entries per leaf. Smaller leaves speed up insertion, which copies one leaf. Larger leaves
/// save memory, because each has about 45 bytes of overhead. Cloning is O(1), and clones share unchanged nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DigestMap<V, const LEAF: usize> {
    root: Node<V, LEAF>,
    len: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Node<V, const LEAF: usize> {
    Leaf(Arc<[(Key, V)]>),
    Branch(Arc<[Node<V, LEAF>; FANOUT]>),
}

impl<V, const LEAF: usize> Default for DigestMap<V, LEAF> {
    fn default() -> Self {
        Self {
            root: Node::Leaf(Arc::new([])),
            len: 0,
        }
    }
}

impl<V: Clone, const LEAF: usize> DigestMap<V, LEAF> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn get(&self, key: &Key) -> Option<&V> {
        let mut node = &self.root;
        for depth in 0.. {
            match node {
                Node::Leaf(pairs) => return Some(&pairs[find(pairs, key).ok()?].1),
                Node::Branch(children) => node = &children[nibble(key, depth)],
            }
        }
        None
    }

    /// Returns how many of `keys` are present, and warms the CPU cache for them. The map is larger than the cache, so
    /// the lookups are interleaved to overlap their cache misses.
    pub(super) fn count_present(&self, keys: impl Iterator<Item = Key>) -> usize {
        let mut pending: Vec<(Key, &Node<V, LEAF>)> = keys.map(|key| (key, &self.root)).collect();
        let mut count = 0;
        for depth in 0.. {
            if pending.is_empty() {
                break;
            }
            pending.retain_mut(|(key, node)| match node {
                Node::Leaf(pairs) => {
                    count += usize::from(find(pairs, key).is_ok());
                    false
                }
                Node::Branch(children) => {
                    *node = &children[nibble(key, depth)];
                    true
                }
            });
        }
        count
    }

    /// Inserts an entry, replacing any existing value.
    pub(super) fn insert(&mut self, key: Key, value: V) {
        self.len += usize::from(self.root.insert(key, value, 0));
    }

    /// Removes `key` if it is present.
    pub(super) fn remove(&mut self, key: &Key) {
        self.len -= usize::from(self.root.remove(key, 0));
    }

    /// Iterates over the entries in key order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &(Key, V)> {
        let mut stack = vec![std::slice::from_ref(&self.root).iter()];
        let mut pairs = [].iter();
        std::iter::from_fn(move || {
            loop {
                if let Some(pair) = pairs.next() {
                    return Some(pair);
                }
                match stack.last_mut()?.next() {
                    Some(Node::Leaf(leaf)) => pairs = leaf.iter(),
                    Some(Node::Branch(children)) => stack.push(children.iter()),
                    None => drop(stack.pop()),
                }
            }
        })
    }
}

impl<V: Clone, const LEAF: usize> Node<V, LEAF> {
    /// Builds a node from sorted pairs whose keys share their first `depth` nibbles.
    fn from_sorted(pairs: &[(Key, V)], depth: usize) -> Self {
        if pairs.len() <= LEAF {
            return Self::Leaf(pairs.into());
        }
        let mut rest = pairs;
        Self::Branch(Arc::new(std::array::from_fn(|child| {
            let count = rest.partition_point(|(key, _)| nibble(key, depth) <= child);
            let (child_pairs, others) = rest.split_at(count);
            rest = others;
            Self::from_sorted(child_pairs, depth + 1)
        })))
    }

    /// Returns whether the key is new.
    fn insert(&mut self, key: Key, value: V, depth: usize) -> bool {
        match self {
            Self::Branch(children) => Arc::make_mut(children)[nibble(&key, depth)].insert(key, value, depth + 1),
            Self::Leaf(pairs) => match find(pairs, &key) {
                Ok(index) => {
                    Arc::make_mut(pairs)[index].1 = value;
                    false
                }
                Err(index) => {
                    let (before, after) = pairs.split_at(index);
                    let new = std::iter::once((key, value));
                    let extended: Arc<[_]> = before.iter().cloned().chain(new).chain(after.iter().cloned()).collect();
                    *self = match extended.len() <= LEAF {
                        true => Self::Leaf(extended),
                        false => Self::from_sorted(&extended, depth),
                    };
                    true
                }
            },
        }
    }

    /// Returns whether the key was present.
    fn remove(&mut self, key: &Key, depth: usize) -> bool {
        match self {
            Self::Leaf(pairs) => {
                let found = find(pairs, key);
                if let Ok(index) = found {
                    let (before, after) = pairs.split_at(index);
                    let remaining = before.iter().chain(&after[1..]).cloned().collect();
                    *self = Self::Leaf(remaining);
                }
                found.is_ok()
            }
            Self::Branch(children) => {
                let children = Arc::make_mut(children);
                let removed = children[nibble(key, depth)].remove(key, depth + 1);
                if removed && let Some(remaining) = merge_leaves(children) {
                    *self = Self::Leaf(remaining);
                }
                removed
            }
        }
    }
}

/// Returns all pairs below a branch, if they fit in one leaf.
fn merge_leaves<V: Clone, const LEAF: usize>(children: &[Node<V, LEAF>; FANOUT]) -> Option<Arc<[(Key, V)]>> {
    let mut len = 0;
    for child in children {
        match child {
            Node::Leaf(pairs) => len += pairs.len(),
            // A branch always holds more than `LEAF` pairs.
            Node::Branch(_) => return None,
        }
    }
    let leaves = children.iter().filter_map(|child| match child {
        Node::Leaf(pairs) => Some(pairs),
        Node::Branch(_) => None,
    });
    (len <= LEAF).then(|| leaves.flat_map(|pairs| pairs.iter().cloned()).collect())
}

fn find<V>(pairs: &[(Key, V)], key: &Key) -> Result<usize, usize> {
    pairs.binary_search_by(|(candidate, _)| candidate.cmp(key))
}

fn nibble(key: &Key, depth: usize) -> usize {
    let byte = key[depth / 2];
    usize::from(if depth.is_multiple_of(2) {
        byte >> 4
    } else {
        byte & 0x0f
    })
}

/// Encoded like any other map: the length, then the pairs in key order.
impl<V: Canonical + Clone, const LEAF: usize> Canonical for DigestMap<V, LEAF> {
    fn put(&self, out: &mut Vec<u8>) {
        portcullis_domain::codec::put_len(self.len, out);
        out.reserve(self.len * size_of::<(Key, V)>());
        for (key, value) in self.iter() {
            out.extend_from_slice(key);
            value.put(out);
        }
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let len = u32::take(from)? as usize;
        // Bound the allocation by the size of the remaining input.
        let mut pairs: Vec<(Key, V)> = Vec::with_capacity(len.min(from.remaining() / size_of::<(Key, V)>()));
        for _ in 0..len {
            let key = from.array("map of digests")?;
            if pairs.last().is_some_and(|(last, _)| *last >= key) {
                return Err(CodecError::Invalid {
                    what: "map of digests",
                    why: "keys are not in order".to_owned(),
                });
            }
            pairs.push((key, V::take(from)?));
        }
        Ok(Self {
            root: Node::from_sorted(&pairs, 0),
            len,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use portcullis_domain::codec::{from_bytes, to_bytes};
    use portcullis_domain::id::Digest;
    use proptest::prelude::*;

    use super::*;

    type Set = DigestMap<(), 64>;
    type Map = DigestMap<u32, 4>;

    fn key(number: u64) -> Key {
        let digest = Digest::of(&number.to_be_bytes());
        std::array::from_fn(|at| digest.0[at])
    }

    fn set(numbers: impl IntoIterator<Item = u64>) -> Set {
        let mut set = Set::default();
        numbers.into_iter().for_each(|number| set.insert(key(number), ()));
        set
    }

    #[test]
    fn finds_only_inserted_keys() {
        let set = set(0..5000);
        assert_eq!(set.len(), 5000);
        assert!((0..5000).all(|number| set.get(&key(number)).is_some()));
        assert!((5000..10_000).all(|number| set.get(&key(number)).is_none()));
    }

    #[test]
    fn order_and_repetition_of_additions_do_not_matter() {
        let ascending = set(0..3000);
        let descending = set((0..3000).rev().chain(10..500));
        assert_eq!(ascending, descending);
        assert_eq!(to_bytes(&ascending), to_bytes(&descending));
    }

    proptest! {
        #[test]
        fn matches_btree_map_and_has_a_history_independent_shape(
            steps in prop::collection::vec((any::<bool>(), 0u64..200, any::<u32>()), 0..400),
        ) {
            let (mut map, mut model) = (Map::default(), BTreeMap::new());
            for (add, number, value) in steps {
                let key = key(number);
                match add {
                    true => {
                        map.insert(key, value);
                        model.insert(key, value);
                    }
                    false => {
                        map.remove(&key);
                        model.remove(&key);
                    }
                }
                prop_assert_eq!(map.len(), model.len());
            }
            prop_assert!(map.iter().copied().eq(model.clone()));
            prop_assert!((0..200).all(|number| map.get(&key(number)) == model.get(&key(number))));
            prop_assert_eq!(map.count_present((0..200).map(key)), model.len());
            let mut fresh = Map::default();
            for (key, value) in model {
                fresh.insert(key, value);
            }
            let read: Map = from_bytes(&to_bytes(&map)).unwrap();
            prop_assert_eq!(&read, &fresh);
            prop_assert_eq!(map, fresh);
        }
    }

    #[test]
    fn encodes_like_an_ordered_map() {
        for count in [0, 1, 4, 5, 64, 65, 4000] {
            let mut map = Map::default();
            let mut model = imbl::OrdMap::new();
            for number in 0..count {
                map.insert(key(number), number as u32);
                model.insert(key(number), number as u32);
            }
            assert_eq!(to_bytes(&map), to_bytes(&model));
        }
    }

    #[test]
    fn clone_is_unaffected_by_later_changes() {
        let mut set = set(0..1000);
        let before = set.clone();
        set.insert(key(1000), ());
        set.remove(&key(3));
        assert!(before.get(&key(1000)).is_none() && set.get(&key(1000)).is_some());
        assert!(before.get(&key(3)).is_some() && set.get(&key(3)).is_none());
        assert_eq!((before.len(), set.len()), (1000, 1000));
    }

    #[test]
    fn rejects_unsorted_duplicate_or_truncated_input() {
        let bytes = |keys: &[Key], count: u32| [&count.to_be_bytes()[..], keys.as_flattened()].concat();
        for wrong in [
            bytes(&[[2; 16], [1; 16]], 2),
            bytes(&[[1; 16], [1; 16]], 2),
            bytes(&[[1; 16]], 2),
            bytes(&[[1; 16]], u32::MAX),
        ] {
            assert!(from_bytes::<Set>(&wrong).is_err());
        }
    }

    #[test]
    fn distinguishes_keys_with_a_long_common_prefix() {
        let mut set = Set::default();
        for last in 0..=255 {
            let mut key = [7; 16];
            key[15] = last;
            set.insert(key, ());
        }
        assert_eq!(set.len(), 256);
        assert_eq!(from_bytes::<Set>(&to_bytes(&set)).as_ref(), Ok(&set));
        for last in 0..255 {
            let mut key = [7; 16];
            key[15] = last;
            set.remove(&key);
        }
        assert!(matches!(&set.root, Node::Leaf(pairs) if pairs.len() == 1));
    }
}
