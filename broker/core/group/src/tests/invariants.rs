//! The coordinator checks the group that an event touches.

use super::harness::{GROUP, Harness};
use crate::classic::ClassicGroup;
use std::panic::catch_unwind;

#[test]
fn broken_groups_are_caught() {
    let check = |name: &str, damage: fn(&mut ClassicGroup)| {
        let panic = catch_unwind(|| {
            let mut harness = Harness::new();
            for command in ["a join", "a join", "wait 3000"] {
                harness.run(command);
            }
            harness.coordinator.with_classic(harness.now, &mut Vec::new(), GROUP, |group, _| damage(group));
        });
        let message = panic.expect_err(name).downcast::<String>().unwrap();
        assert!(message.contains(name), "{message}");
    };
    check("generations_are_consecutive", |group| group.generation -= 1);
    check("members_match_the_state", |group| group.members.clear());
    check("a_member_assigns", |group| group.leader = None);
    check("no_deadline_is_missed", |group| group.wake = None);
}
