use super::*;
use VoterStep::{Add, Release, Remove, Reserve};

const JOIN: &str = "controller.quorum.auto.join.enable=true";

/// Each word is a node id, a letter for its directory, and the seconds that it is behind, as in `3b0`.
fn parse(words: &str) -> Vec<Member<char>> {
    let member = |word: &str| Member {
        broker: BrokerId(word[..1].parse().unwrap()),
        directory: word[1..2].parse().unwrap(),
        behind_millis: word[2..].parse::<u64>().unwrap() * 1000,
    };
    words.split_whitespace().map(member).collect()
}

/// Expects the step of node 3, which has `lines` in its file.
#[track_caller]
fn check(lines: &str, is_reserved: bool, voters: &str, observers: &str, expected: Option<VoterStep<char>>) {
    let image = with_controller(&brokers(&[]), 3, lines);
    let image = apply_all(&image, &[set_vote_reserved(&image, BrokerId(3), is_reserved)]);
    let members = Members { voters: parse(voters), observers: parse(observers) };

    assert_eq!(voter_steps(&image, &members), Vec::from_iter(expected.map(|step| (BrokerId(3), step))));
}

#[test]
fn a_node_with_a_new_disk_gets_its_vote_back() {
    check("", false, "1a0 2a0 3a9", "3b0", Some(Reserve));
    check("", true, "1a0 2a0 3a9", "3b0", Some(Remove('a')));
    check("", true, "1a0 2a0", "3a9 3b0", Some(Add('b')));
    check("", true, "1a0 2a0", "3a9 3b4 3c0", Some(Add('c')));
    check("", true, "1a0 2a0 3b0", "3a9", Some(Release));
    check("", false, "1a0 2a0 3b0", "3a9", None);
}

#[test]
fn a_voter_keeps_its_vote_without_proof_of_a_new_disk() {
    check("", false, "1a0 2a0 3a999", "", None);
    check("", false, "1a0 2a0 3a999", "3b9", None);
    check(JOIN, false, "1a0 2a0 3a1", "3b0", None);
}

#[test]
fn changes_wait_for_a_restarting_voter_and_for_a_majority() {
    check("", true, "1a0 2a0 3a9 4a0 5a9", "3b0", None);
    check("", true, "1a0 2a0 4a0 5a9", "3b0", None);
    check("", true, "1a0 2a0 3a9 4a0 5a999", "3b0", Some(Remove('a')));
    check("", true, "1a0 2a999 3a9", "3b0", None);
    check("", true, "1a0 2a0", "3b9", None);
}

#[test]
fn only_auto_join_adds_a_node_that_had_no_vote() {
    check("", false, "1a0 2a0", "3b0", None);
    check(JOIN, false, "1a0 2a0", "3b0", Some(Reserve));
    check(JOIN, false, "1a0 2a0", "3b9", None);
}

#[test]
fn the_operator_and_an_explicit_false_keep_the_controller_out() {
    let operator = format!("klamm.control.listener=127.0.0.1:9190\n{JOIN}");
    for lines in ["controller.quorum.auto.join.enable=false", &operator] {
        check(lines, false, "1a0 2a0 3a9", "3b0", None);
        check(lines, true, "1a0 2a0", "3b0", Some(Release));
    }
}

#[test]
fn a_reservation_ends_with_the_registration() {
    let image = brokers(&[]);
    let image = apply_all(&image, &[set_vote_reserved(&image, BrokerId(3), true)]);
    let members = Members { voters: parse("1a0 2a0"), observers: parse("3b0") };

    assert_eq!(voter_steps(&image, &members), [(BrokerId(3), Release)]);
}
