//! A stable sort that is compiled once, and sets and maps that are built without a sort.
//!
//! The standard sort is compiled again for each type and closure, at several kilobytes each. This one sorts positions through a
//! trait object, and then moves the items.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// Stable sorts of a slice.
pub trait Order<T> {
    /// Like [`slice::sort_by`].
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like [`slice::sort_by_cached_key`].
    fn order_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);

    /// Like [`slice::sort`].
    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }
}

impl<T> Order<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        // Most lists are tiny or in order already, and then nothing is allocated.
        if self.is_sorted_by(|left, right| compare(left, right).is_le()) {
            return;
        }
        let sources = sorted_positions(self.len(), &mut |left, right| compare(&self[left], &self[right]));
        permute(sources, &mut |left, right| self.swap(left, right));
    }

    fn order_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        let keys: Vec<K> = self.iter().map(key).collect();
        let sources = sorted_positions(keys.len(), &mut |left, right| keys[left].cmp(&keys[right]));
        permute(sources, &mut |left, right| self.swap(left, right));
    }
}

fn sorted_positions(length: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..length).collect();
    positions.sort_by(|left, right| compare(*left, *right));
    positions
}

/// Brings the item at `sources[n]` to position `n`, one cycle of the permutation after the other.
fn permute(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..sources.len() {
        let mut position = start;
        loop {
            // A position that is its own source is done.
            let source = std::mem::replace(&mut sources[position], position);
            if source == start {
                break;
            }
            swap(position, source);
            position = source;
        }
    }
}

/// A map in the order of its keys, as a sorted list. It compiles to a tenth of a `BTreeMap`.
///
/// A new key moves those behind it, so it suits groups by node, service or error, and not an index of all tasks.
pub type SmallMap<K, V> = litemap::LiteMap<K, V>;

/// Use these in place of `collect`, which compiles the standard sort again for each type of set or map.
pub trait IntoOrdered: Iterator + Sized {
    /// The different items.
    fn into_set(self) -> BTreeSet<Self::Item>
    where
        Self::Item: Ord,
    {
        let mut set = BTreeSet::new();
        for item in self {
            set.insert(item);
        }
        set
    }

    /// The last value of each key.
    fn into_map<K: Ord, V>(self) -> BTreeMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }

    /// The same as a [`SmallMap`].
    fn into_small_map<K: Ord, V>(self) -> SmallMap<K, V>
    where
        Self: Iterator<Item = (K, V)>,
    {
        let mut map = SmallMap::new();
        for (key, value) in self {
            map.insert(key, value);
        }
        map
    }
}

impl<I: Iterator> IntoOrdered for I {}

#[cfg(test)]
mod tests {
    use super::Order as _;

    #[test]
    fn it_agrees_with_the_standard_sort_on_all_short_lists() {
        for length in 0..=6 {
            for digits in 0..4_u32.pow(length) {
                let list: Vec<_> = (0..length).map(|place| (digits / 4_u32.pow(place) % 4, place)).collect();
                let (mut expected, mut by_key, mut by_comparison) = (list.clone(), list.clone(), list);
                expected.sort_by_key(|item| item.0);
                by_key.order_by_key(|item| item.0);
                by_comparison.order_by(|left, right| left.0.cmp(&right.0));
                assert_eq!((&by_key, &by_comparison), (&expected, &expected));
            }
        }
    }
}
