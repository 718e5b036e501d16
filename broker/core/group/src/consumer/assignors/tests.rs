use super::*;
use crate::tests::growth::assert_about_linear;
use proptest::{
    collection::{btree_set, vec},
    test_runner::TestRunner,
};

fn topic(number: usize) -> Uuid {
    Uuid((number as u128 + 1).to_be_bytes())
}

fn assign(
    assignor: Assignor,
    counts: &[i32],
    subscriptions: &[BTreeSet<usize>],
    before: &[BTreeSet<Partition>],
) -> Vec<BTreeSet<Partition>> {
    let none = BTreeSet::new();
    let members = subscriptions.iter().enumerate().map(|(index, _)| Subscriber {
        instance: None,
        subscription: index,
        before: before.get(index).unwrap_or(&none),
    });
    let partitions: BTreeMap<_, _> =
        subscriptions.iter().flatten().map(|one| (topic(*one), counts[*one])).collect();
    let members: Vec<_> = members.collect();
    let sizes = |topics: &BTreeSet<usize>| topics.iter().map(|one| (topic(*one), counts[*one])).collect();
    let subscriptions: Vec<BTreeMap<_, _>> = subscriptions.iter().map(sizes).collect();
    let targets = assignor.assign(&members, &subscriptions);
    let mut all: Vec<Partition> = targets.iter().flatten().copied().collect();
    all.sort();
    let expected = partitions.iter().flat_map(|(topic, count)| (0..*count).map(|index| (*topic, index)));
    assert_eq!(all, expected.collect::<Vec<_>>(), "each partition has one member");
    for (member, target) in members.iter().zip(&targets) {
        assert!(target.iter().all(|(topic, _)| subscriptions[member.subscription].contains_key(topic)));
    }
    targets
}

#[test]
fn uniform_leaves_no_move_that_would_balance_more() {
    let subscriptions = || vec(btree_set(0..4usize, 0..4), 1..7);
    let cases = (vec(1..12, 4), subscriptions(), subscriptions());
    let check = |(counts, first, second): (Vec<i32>, Vec<_>, Vec<BTreeSet<usize>>)| {
        assign(Assignor::Range, &counts, &first, &[]);
        let before = assign(Assignor::Uniform, &counts, &first, &[]);
        let after = assign(Assignor::Uniform, &counts, &second, &before);
        for (giver, (taker, topics)) in
            after.iter().flat_map(|one| after.iter().zip(&second).map(move |two| (one, two)))
        {
            let can_take = giver.iter().any(|(id, _)| topics.iter().any(|one| topic(*one) == *id));
            assert!(!can_take || giver.len() <= taker.len() + 1, "{after:?}");
        }
        assert_eq!(
            assign(Assignor::Uniform, &counts, &second, &after),
            after,
            "a balanced group stays as it is"
        );
        Ok(())
    };
    TestRunner::deterministic().run(&cases, check).unwrap();
}

#[test]
fn uniform_moves_only_what_a_new_member_gets() {
    let (counts, all) = ([30, 7, 100], BTreeSet::from([0, 1, 2]));
    let mut before = Vec::new();
    for members in 1..40 {
        let after = assign(Assignor::Uniform, &counts, &vec![all.clone(); members], &before);
        assert!(before.iter().zip(&after).all(|(before, after)| after.is_subset(before)));
        assert_eq!(after[members - 1].len(), 137 / members);
        before = after;
    }
}

#[test]
fn uniform_assigns_a_large_group() {
    let (counts, all) = ([500; 40], (0..40).collect::<BTreeSet<_>>());
    let before = assign(Assignor::Uniform, &counts, &vec![all.clone(); 2], &[]);
    let after = assign(Assignor::Uniform, &counts, &vec![all; 500], &before);
    assert!(after.iter().all(|target| target.len() == 40));
}

#[test]
fn range_gives_static_members_the_first_ranges_of_each_topic() {
    let (none, x, y) = (BTreeSet::new(), Str::from("x"), Str::from("y"));
    let member = |instance| Subscriber { instance, subscription: 0, before: &none };
    let partitions = [(topic(0), 5), (topic(1), 5)].into();
    let targets = Assignor::Range.assign(&[member(None), member(Some(&y)), member(Some(&x))], &[partitions]);
    let indexes = |target: &BTreeSet<Partition>| target.iter().map(|(_, index)| *index).collect::<Vec<_>>();
    assert_eq!(
        targets.iter().map(indexes).collect::<Vec<_>>(),
        [vec![4, 4], vec![2, 3, 2, 3], vec![0, 1, 0, 1]]
    );
}

#[test]
fn uniform_gives_new_members_a_part_of_each_topic() {
    for (counts, old, new) in [(vec![100, 10], 1, 2), (vec![6, 6], 1, 3), (vec![20; 4], 4, 5)] {
        let all: BTreeSet<_> = (0..counts.len()).collect();
        let before = assign(Assignor::Uniform, &counts, &vec![all.clone(); old], &[]);

        for target in assign(Assignor::Uniform, &counts, &vec![all; new], &before) {
            for (number, count) in counts.iter().enumerate() {
                assert_eq!(target.iter().filter(|one| one.0 == topic(number)).count(), *count as usize / new);
            }
        }
    }
}

#[test]
fn the_time_for_equal_subscriptions_is_about_linear() {
    for assignor in [Assignor::Uniform, Assignor::Range] {
        assert_about_linear(5000, |size| {
            let subscriptions = [(0..size).map(|number| (topic(number), 2)).collect()];
            let mut targets = Vec::new();
            for members in [1, 2, size] {
                targets.resize(members, BTreeSet::new());
                let members =
                    targets.iter().map(|before| Subscriber { instance: None, subscription: 0, before });
                targets = assignor.assign(&members.collect::<Vec<_>>(), &subscriptions);
            }
            assert_eq!(targets.iter().flatten().count(), 2 * size);
        });
    }
}

#[test]
fn the_time_for_a_chain_of_subscriptions_is_about_linear() {
    for assignor in [Assignor::Uniform, Assignor::Range] {
        assert_about_linear(3000, |size| {
            let counts: Vec<_> = (0..=size).map(|number| if number < size / 2 { 8 } else { 1 }).collect();
            let chain: Vec<_> = (0..size).map(|number| BTreeSet::from([number, number + 1])).collect();
            assign(assignor, &counts, &chain, &[]);
        });
    }
}
