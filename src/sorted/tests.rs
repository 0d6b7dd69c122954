//! Compares the collections with those of the standard library.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::{LargeMap, LargeSet, SortedMap, SortedSet, Sorting};

#[derive(Clone, Debug)]
enum Step {
    Insert(u8, u16),
    Remove(u8),
    Extend(Vec<(u8, u16)>),
    Add(u8),
    Retain(u8),
    SplitOff(u8),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        (any::<u8>(), any::<u16>()).prop_map(|(key, value)| Step::Insert(key, value)),
        any::<u8>().prop_map(Step::Remove),
        prop::collection::vec(any::<(u8, u16)>(), 0..20).prop_map(Step::Extend),
        any::<u8>().prop_map(Step::Add),
        any::<u8>().prop_map(Step::Retain),
        any::<u8>().prop_map(Step::SplitOff),
    ]
}

/// Compares a map with a `BTreeMap`, after the same steps.
macro_rules! map_is_as_a_tree {
    ($name:ident, $map:ident) => {
        proptest! {
            #[test]
            fn $name(steps in prop::collection::vec(step(), 0..60), low: u8, high: u8) {
                let (mut ours, mut theirs) = ($map::new(), BTreeMap::new());
                for step in steps {
                    match step {
                        Step::Insert(key, value) => prop_assert_eq!(ours.insert(key, value), theirs.insert(key, value)),
                        Step::Remove(key) => prop_assert_eq!(ours.remove(&key), theirs.remove(&key)),
                        Step::Extend(entries) => {
                            ours.extend(entries.clone());
                            theirs.extend(entries);
                        }
                        Step::Add(key) => {
                            let count = ours.entry(key).and_modify(|count| *count /= 2).or_insert(7);
                            prop_assert_eq!(count, theirs.entry(key).and_modify(|count| *count /= 2).or_insert(7));
                        }
                        Step::Retain(odd) => {
                            ours.retain(|key, _| key % 7 != odd % 7);
                            theirs.retain(|key, _| key % 7 != odd % 7);
                        }
                        Step::SplitOff(key) => {
                            prop_assert!(ours.split_off(&key).iter().eq(theirs.split_off(&key).iter()));
                        }
                    }
                    prop_assert!(ours.iter().eq(theirs.iter()));
                    prop_assert_eq!((ours.len(), ours.get(&low)), (theirs.len(), theirs.get(&low)));
                    prop_assert_eq!(ours.first_key_value(), theirs.first_key_value());
                    prop_assert_eq!(ours.last_key_value(), theirs.last_key_value());
                }
                let (low, high) = (low.min(high), low.max(high));
                prop_assert!(ours.range(low..=high).eq(theirs.range(low..=high)));
                prop_assert!(ours.range(low..).rev().eq(theirs.range(low..).rev()));
                prop_assert_eq!(format!("{ours:?}"), format!("{theirs:?}"));
                let text = serde_json::to_string(&ours).unwrap();
                prop_assert_eq!(&text, &serde_json::to_string(&theirs).unwrap());
                prop_assert_eq!(serde_json::from_str::<$map<u8, u16>>(&text).unwrap(), ours);
            }
        }
    };
}

map_is_as_a_tree!(a_map_is_as_a_tree_would_be, SortedMap);
map_is_as_a_tree!(a_large_map_is_as_a_tree_would_be, LargeMap);

proptest! {
    #[test]
    fn a_set_is_as_a_tree_would_be(left: Vec<u8>, right: Vec<u8>, more: Vec<u8>, one: u8) {
        let sets = |members: &[u8]| (members.iter().copied().collect::<SortedSet<u8>>(), members.iter().copied().collect::<BTreeSet<u8>>());
        let ((mut ours, mut theirs), (our_right, their_right)) = (sets(&left), sets(&right));
        prop_assert!(ours.union(&our_right).eq(theirs.union(&their_right)));
        prop_assert!(ours.intersection(&our_right).eq(theirs.intersection(&their_right)));
        prop_assert!(ours.difference(&our_right).eq(theirs.difference(&their_right)));
        prop_assert_eq!(ours.is_subset(&our_right), theirs.is_subset(&their_right));
        prop_assert_eq!(ours.is_disjoint(&our_right), theirs.is_disjoint(&their_right));
        ours.extend(&more);
        theirs.extend(&more);
        prop_assert_eq!(ours.insert(one), theirs.insert(one));
        prop_assert!(ours.range(one..).eq(theirs.range(one..)));
        prop_assert_eq!(ours.remove(&one), theirs.remove(&one));
        prop_assert!(ours.iter().eq(theirs.iter()));
        prop_assert_eq!(format!("{ours:?}"), format!("{theirs:?}"));
    }

    #[test]
    fn a_large_map_changes_the_values_of_a_range(keys: Vec<u8>, low: u8, high: u8) {
        let (mut ours, mut theirs) = (LargeMap::new(), BTreeMap::new());
        ours.extend(keys.iter().map(|key| (*key, 0)));
        theirs.extend(keys.iter().map(|key| (*key, 0)));
        let (low, high) = (low.min(high), low.max(high));
        ours.range_mut(low..=high).rev().zip(1..).for_each(|((_, value), new)| *value = new);
        theirs.range_mut(low..=high).rev().zip(1..).for_each(|((_, value), new)| *value = new);
        ours.range_mut(..low).for_each(|(_, value)| *value += 1);
        theirs.range_mut(..low).for_each(|(_, value)| *value += 1);
        prop_assert!(ours.iter().eq(theirs.iter()));
    }

    #[test]
    fn a_large_set_is_as_a_tree_would_be(members: Vec<u8>, more: Vec<u8>, one: u8) {
        let (mut ours, mut theirs) = (LargeSet::from_iter(members.clone()), BTreeSet::from_iter(members));
        prop_assert_eq!(ours.insert(one), theirs.insert(one));
        for _ in 0..more.len() / 3 {
            prop_assert_eq!((ours.pop_first(), ours.pop_last()), (theirs.pop_first(), theirs.pop_last()));
        }
        let (mut our_more, mut their_more) = (more.iter().collect::<LargeSet<_>>(), more.iter().collect::<BTreeSet<_>>());
        prop_assert_eq!(our_more.split_off(&one), LargeSet::from_iter(their_more.split_off(&one)));
        ours.extend(&more);
        theirs.extend(&more);
        prop_assert!(ours.range(one..).eq(theirs.range(one..)));
        prop_assert_eq!(ours.remove(&one), theirs.remove(&one));
        prop_assert_eq!((ours.len(), ours.first(), ours.last()), (theirs.len(), theirs.first(), theirs.last()));
        prop_assert!(ours.iter().rev().eq(theirs.iter().rev()));
        prop_assert_eq!(format!("{ours:?}"), format!("{theirs:?}"));
        let text = serde_json::to_string(&ours).unwrap();
        prop_assert_eq!(&text, &serde_json::to_string(&theirs).unwrap());
        prop_assert_eq!(serde_json::from_str::<LargeSet<u8>>(&text).unwrap(), ours);
    }

    #[test]
    fn a_slice_is_ordered_as_by_a_stable_sort(items in prop::collection::vec((0..8u8, any::<u16>()), 0..200)) {
        let (mut ours, mut theirs) = (items.clone(), items);
        // The second time they are in order already.
        for _ in 0..2 {
            ours.order_by_key(|(key, _)| *key);
            theirs.sort_by_key(|(key, _)| *key);
            prop_assert_eq!(&ours, &theirs);
        }
        ours.order();
        theirs.sort();
        prop_assert_eq!(ours, theirs);
    }
}
