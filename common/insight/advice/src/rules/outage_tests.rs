//! The judgement of health. `e2e/suites/tests/doctor/outages.rs` has the same outages with real processes.

use super::{tests::healthy, *};
use crate::{
    Activity, Connector, DENIED, NO_EVIDENCE, Progress, Quorum, Recent, Status, Transaction, Verdict,
};
use klamm_evidence::{
    Bucket, Demotion, DiskCondition, DiskTrouble, Evidence, Pace, Standstill, TransactionHistory, Trend,
};
use std::sync::Arc;

fn turn_into_sink(state: &mut State) {
    let mut group = state.groups["g"].clone();
    group.members[0].client_id = "connector-consumer-c-0".into();
    state.groups = [("connect-c".into(), group)].into();
}

/// Applies `change` to two states that are ten seconds apart. It gets the second of each.
fn judge(change: impl Fn(&mut State, i64)) -> [Advice; 2] {
    let [mut earlier, mut state] = [healthy(0), healthy(10)];
    change(&mut earlier, 0);
    change(&mut state, 10);
    [advise(&state, None), advise(&state, Some(&earlier))]
}

/// Compares the first lines after one observation and after two.
#[track_caller]
fn check_both(change: impl Fn(&mut State, i64), expected: [&str; 2]) {
    assert_eq!(judge(change).map(|advice| advice.health.to_string()), expected);
}

#[track_caller]
fn check(change: impl Fn(&mut State), expected: &str) -> Advice {
    check_both(|state, _| change(state), [expected; 2]);
    judge(|state, _| change(state))[1].clone()
}

const HEALTHY: &str = "Healthy: No check has found a fault.";

fn states(advice: &Advice) -> String {
    advice.health.checks.iter().map(|check| check.verdict.name()).collect::<Vec<_>>().join(" ")
}

fn rules(advice: &Advice) -> Vec<&str> {
    advice.findings.iter().map(|finding| finding.rule).collect()
}

fn evidence(state: &mut State, id: i32) -> &mut Evidence {
    state.brokers.get_mut(&id).unwrap().evidence.as_mut().unwrap()
}

fn silence(state: &mut State, id: i32) {
    let broker = state.brokers.get_mut(&id).unwrap();
    broker.address = "b:9092".into();
    broker.unreachable = Some("refused".into());
    broker.disks = Err("no answer".into());
    broker.evidence = Err("no answer".into());
}

fn fence(state: &mut State, id: i32) {
    state.brokers.remove(&id);
    state.fenced.insert(id);
    for partition in state.topics.values_mut().flat_map(|topic| topic.partitions.values_mut()) {
        partition.in_sync.retain(|other| *other != id);
        partition.leader = partition.in_sync.first().copied();
    }
    if let Quorum::Led { voters, .. } = &mut state.quorum {
        voters[id as usize].behind = None;
    }
}

fn set_progress(state: &mut State, progress: Progress) {
    state.groups.get_mut("g").unwrap().progress = [(("t".into(), 0), progress)].into();
}

#[test]
fn a_healthy_cluster_has_no_failed_or_unknown_check() {
    assert_eq!(
        states(&check(|_| {}, HEALTHY)),
        "ok ok ok ok ok ok unused ok unused unused ok ok unused ok ok ok ok ok"
    );
}

#[test]
fn a_hanging_disk_is_named_also_if_its_broker_is_fenced() {
    let disk = DiskTrouble {
        path: "/data".into(),
        condition: DiskCondition::Hanging,
        millis: 9000,
        is_demoted: true,
    };
    let demotion = Demotion { disks: vec![disk], ..Default::default() };

    let [fenced, _] = judge(|state, _| {
        fence(state, 2);
        state.places.entry(2).or_default().demotion = Some(demotion.clone());
    });
    assert!(
        fenced.health.to_string().starts_with("Degraded: The disk /data of broker 2 hangs."),
        "{}",
        fenced.health
    );
    assert!(!rules(&fenced).contains(&"broker-down"));

    let needed =
        |state: &mut State| evidence(state, 2).demotion = Demotion { needed_replicas: 1, ..demotion.clone() };
    let advice = check(needed, "Failing: The disk /data of broker 2 hangs.");
    assert!(advice.findings[0].change.ends_with("stop it."));
}

#[test]
fn a_lost_quorum_is_first_and_makes_the_partitions_unknown() {
    let lose = |state: &mut State| {
        state.quorum = Quorum::Silent("timeout".into());
        silence(state, 1);
        silence(state, 2);
    };
    let line = "Failing: The metadata quorum has no majority: start brokers 1, 2. Brokers 1, 2 are down.";
    let advice = check(lose, line);
    assert!(states(&advice).starts_with("failed failed unknown unknown unknown unknown unknown"));
    assert_eq!(rules(&advice), ["no-quorum", "broker-down", "broker-down"]);
    assert_eq!(
        advice.findings[0].change,
        "Start brokers 1, 2. If a broker runs already, check its disk space and its link to the other voters."
    );

    let of_kafka = |state: &mut State| {
        lose(state);
        state.brokers.get_mut(&0).unwrap().evidence = Err(NO_EVIDENCE.into());
    };
    check(of_kafka, &line.replace("majority", "leader"));
}

#[test]
fn a_node_with_a_new_disk_is_not_healthy_before_it_votes() {
    let with_two_disks = |voter_millis: u64, observer_millis: u64| {
        move |state: &mut State| {
            let Quorum::Led { voters, observers, .. } = &mut state.quorum else { return };
            voters[2].behind = Some(std::time::Duration::from_millis(voter_millis));
            observers.push(crate::Voter {
                id: 2,
                behind: Some(std::time::Duration::from_millis(observer_millis)),
            });
        }
    };

    let advice = check(with_two_disks(900, 100), "Degraded: Voter 2 does not follow the metadata quorum.");
    assert!(advice.findings[0].change.contains("new disk, and get their votes back"));
    check(with_two_disks(100, 900), HEALTHY);
}

#[test]
fn a_silent_quorum_with_all_brokers_is_not_blamed_on_them() {
    let silent = |state: &mut State| state.quorum = Quorum::Silent("timeout".into());
    let line = "Failing: The metadata quorum has no leader: check";
    check(silent, &format!("{line} the controllers, and the network between them."));

    let separate = |state: &mut State| {
        silent(state);
        evidence(state, 0).quorum.as_mut().unwrap().voters = vec![7, 8, 9];
    };
    check(separate, &format!("{line} controllers 7, 8, 9."));

    let [cut_off, _] = judge(|state, _| {
        silent(state);
        evidence(state, 2).quorum.as_mut().unwrap().is_active_controller = true;
    });
    assert_eq!(cut_off.health.status, Status::Unknown);
}

#[test]
fn a_stopped_broker_comes_before_its_effects_and_is_told_once() {
    let stop = |state: &mut State| {
        let topic = state.topics["t"].clone();
        state.topics.extend((0..3).map(|number| (format!("t{number}"), topic.clone())));
        fence(state, 2);
    };
    let advice = check(stop, "Degraded: Broker 2 is down. 12 partitions are under-replicated.");
    assert_eq!(rules(&advice)[..3], ["broker-down", "fragile-quorum", "under-replicated"]);
    assert_eq!(advice.findings.iter().filter(|one| one.severity <= Severity::Warning).count(), 3);

    let with_only_replica = |state: &mut State| {
        let partition = state.topics.get_mut("t").unwrap().partitions.get_mut(&2).unwrap();
        (partition.replicas, partition.in_sync) = (vec![2], vec![2]);
        fence(state, 2);
    };
    let line = "Failing: Broker 2 is down. 1 partition is offline. 2 partitions are only under-replicated.";
    assert_eq!(rules(&check(with_only_replica, line))[0], "broker-down");

    check(|state| silence(state, 1), "Failing: Broker 1 does not answer at its advertised address b:9092.");
}

#[test]
fn what_cannot_be_seen_is_unknown() {
    let deny = |state: &mut State| state.quorum = Quorum::Hidden(format!("{DENIED} X"));
    let advice = check(
        deny,
        "Unknown: No fault is visible, but the user lacks the permission X. Not checked: quorum.",
    );
    assert!(!advice.health.checks.iter().any(|check| check.verdict.is_obstacle()));

    type Change = fn(&mut State);
    let failed_sink: Change = |state| {
        set_progress(state, Progress { end: 900, lag: 900, ..Progress::default() });
        turn_into_sink(state);
        state.groups.get_mut("connect-c").unwrap().members.clear();
    };
    let blind: [(Change, &str); 6] = [
        (|state| state.groups_missing = Some("timeout".into()), "groups"),
        (|state| state.transactions_missing = Some("timeout".into()), "transactions"),
        (|state| evidence(state, 1).bucket = None, "backup"),
        (|state| state.connect.hidden = Some("refused".into()), "connectors"),
        (turn_into_sink, "tables"),
        (failed_sink, "tables"),
    ];
    for (change, name) in blind {
        let [_, Advice { health, .. }] = judge(|state, _| change(state));
        let verdict = &health.checks.iter().find(|check| check.name == name).unwrap().verdict;
        assert!(matches!(verdict, Verdict::Unknown(_)) && verdict.is_obstacle(), "{name}");
        assert_eq!(health.status, Status::Unknown, "{name}");
    }

    let hide_settings =
        |state: &mut State| state.topics.get_mut("t").unwrap().settings = Err("timeout".into());
    check(hide_settings, HEALTHY);
    let [advice, _] = judge(|state, _| {
        hide_settings(state);
        fence(state, 2);
    });
    assert!(states(&advice).starts_with("failed failed ok ok unknown failed"));
}

#[test]
fn a_backup_fails_by_an_error_or_by_its_age() {
    let with = |error: Option<&str>, age: u64, interval: u64, expected| {
        let bucket = Bucket {
            is_used: true,
            blocking_hold: None,
            restore: Default::default(),
            is_tried: true,
            error: error.map(Into::into),
            backup_age_millis: age * 1000,
            backup_interval_millis: interval * 1000,
        };
        check(|state| evidence(state, 1).bucket = Some(bucket.clone()), expected);
    };
    with(Some("denied"), 0, 10, "Degraded: The backup does not work: denied.");
    with(None, 600, 10, "Degraded: The backup does not work: the last restore point is 10 min old.");
    with(None, 600, 3600, HEALTHY);
}

#[test]
fn connectors_and_tables_count_unless_they_are_paused() {
    let with = |is_table, activity, error: Option<&str>, expected| {
        let connector = Connector {
            is_table,
            is_source: false,
            commit_interval: None,
            topics: [].into(),
            activity,
            error: error.map(Into::into),
            losses: Vec::new(),
        };
        check(|state| state.connect.connectors = [("c".into(), connector.clone())].into(), expected);
    };
    with(false, Activity::Failed, Some("no file."), "Degraded: Connector c has failed: no file.");
    with(true, Activity::Retrying, None, "Degraded: The table of connector c makes no progress.");
    with(false, Activity::Starting, None, "Unknown: Connector c does not run yet.");
    with(false, Activity::Paused, None, HEALTHY);
}

#[test]
fn a_table_that_stands_still_behind_a_running_task_is_named() {
    let catching_up = |line| format!("{line} Group connect-c is catching up, with about 2 min left.");
    let with = |pace: i64, interval: u64, expected: [&str; 2]| {
        let change = |state: &mut State, second: i64| {
            let committed = pace * second;
            let age = Some(Duration::from_secs(90));
            set_progress(
                state,
                Progress { committed, end: 900, lag: 900 - committed, age, ..Progress::default() },
            );
            turn_into_sink(state);
            let pace = if pace > 0 {
                Pace::CatchingUp { time_left: Duration::from_secs(170) }
            } else {
                Pace::Behind
            };
            let trend =
                Trend { observed: Duration::from_secs(600), is_active: true, pace, ..Trend::default() };
            state.groups.get_mut("connect-c").unwrap().trend = Some(trend);

            let table = Connector {
                is_table: true,
                is_source: false,
                commit_interval: Some(Duration::from_secs(interval)),
                topics: state.topics.keys().cloned().collect(),
                activity: Activity::Running,
                error: None,
                losses: Vec::new(),
            };
            state.connect.connectors = [("c".into(), table)].into();
        };
        check_both(change, expected);
    };

    let doubt = "Unknown: The table of connector c may stand still: its commit is more than a minute late.";
    with(0, 10, [doubt, doubt]);
    with(5, 10, [&catching_up(doubt), &catching_up(HEALTHY)]);
    with(0, 3600, [HEALTHY, HEALTHY]);
}

#[test]
fn a_second_observation_tells_a_stuck_group_from_a_busy_one() {
    let reading = |pace: i64| {
        move |state: &mut State, second: i64| {
            let committed = pace * second;
            let age = Some(Duration::from_secs(90));
            set_progress(
                state,
                Progress { committed, end: 900, lag: 900 - committed, age, ..Progress::default() },
            );
        }
    };
    let doubt = "Unknown: Group g may be stuck: its records have waited for more than a minute.";
    check_both(reading(0), [doubt, "Degraded: Group g does not commit. It is stuck at offset 0 of t-0."]);
    check_both(reading(5), [doubt, &format!("{HEALTHY} Group g is catching up, with about 2 min left.")]);

    let uncommitted = |pace: i64| {
        move |state: &mut State, second: i64| {
            state.groups.get_mut("g").unwrap().uncommitted =
                [(("t".into(), 0), 0..50 + pace * second)].into();
        }
    };
    check_both(uncommitted(5), [HEALTHY, HEALTHY]);
    check_both(uncommitted(0), [HEALTHY, HEALTHY]);
    assert_eq!(rules(&judge(uncommitted(0))[1]), ["uncommitted-group"]);
}

#[test]
fn an_open_transaction_comes_before_the_group_behind_it() {
    let block = |state: &mut State, age: Option<u64>| {
        set_progress(state, Progress { end: 400, held: 400, ..Progress::default() });
        state.transactions.extend(age.map(|age| Transaction {
            id: "w".into(),
            age: Duration::from_secs(age),
            timeout: Duration::from_secs(900),
            partitions: [("t".into(), 0)].into(),
        }));
    };
    let line = "Degraded: The transaction of w has been open for 13 min, and holds back partition t-0. Group g waits \
                behind an open transaction.";
    assert_eq!(rules(&check(|state| block(state, Some(780)), line)), ["open-transaction", "blocked-group"]);
    check(|state| block(state, Some(600)), HEALTHY);

    let doubt = "Unknown: Group g may be stuck: it waits behind an open transaction.";
    check_both(|state, _| block(state, None), [HEALTHY, doubt]);
}

#[test]
fn a_transaction_is_judged_by_its_timeout_and_by_the_earlier_ones_of_its_id() {
    // the age, the longest earlier one, and the timeouts in a row; the timeout is 15 minutes
    for (age, longest, timeouts, is_fault) in [
        (700, None, 0, false),
        (730, None, 0, true),
        (50, Some(1), 0, false),
        (70, Some(1), 0, true),
        (500, Some(180), 0, false),
        (550, Some(180), 0, true),
        (800, Some(780), 0, false),
        (5, None, 1, false),
        (5, None, 2, true),
    ] {
        let mut state = healthy(0);
        let age = Duration::from_secs(age);
        let timeout = Duration::from_secs(900);
        state.transactions.push(Transaction {
            id: "w".into(),
            age,
            timeout,
            partitions: [("t".into(), 0)].into(),
        });

        let longest_millis = longest.map(|seconds| seconds * 1000);
        let history =
            TransactionHistory { id: "w".into(), longest_millis, timeouts, timeout_millis: 900_000 };
        evidence(&mut state, 1).vitals.as_mut().unwrap().transactions.push(history);

        let advice = advise(&state, None);
        assert_eq!(rules(&advice) == ["open-transaction"], is_fault, "{age:?} {longest:?} {timeouts}");
        assert!(advice.findings.iter().all(|finding| !finding.change.contains("abort")));
    }
}

#[test]
fn a_group_without_consumers_is_named_and_is_no_fault() {
    let abandon = |state: &mut State| {
        let age = Some(Duration::from_secs(90));
        set_progress(state, Progress { end: 50, lag: 50, age, ..Progress::default() });
        let group = state.groups.get_mut("g").unwrap();
        group.members.clear();
        group.state = "Empty".into();
    };
    let advice = check(abandon, &format!("{HEALTHY} Group g has no consumers, and records wait for it."));
    assert_eq!(rules(&advice), ["abandoned-group"]);

    let pause = |state: &mut State| {
        abandon(state);
        let group = state.groups.remove("g").unwrap();
        state.groups.insert("connect-c".into(), group);
        let connector = Connector {
            is_table: true,
            is_source: false,
            commit_interval: None,
            topics: [].into(),
            activity: Activity::Paused,
            error: None,
            losses: Vec::new(),
        };
        state.connect.connectors = [("c".into(), connector)].into();
    };
    let advice = check(pause, &format!("{HEALTHY} Connector c is paused, and records wait for it."));
    assert_eq!(advice.findings[0].change, "Resume the connector c.");

    let [advice, _] = judge(|state, _| {
        pause(state);
        state.connect.connectors.clear();
    });
    assert!(advice.findings[0].change.starts_with("Check the connector c"), "{:?}", advice.findings);
}

#[test]
fn a_view_that_looks_often_compares_with_a_state_that_is_old_enough() {
    let mut recent = Recent::default();
    for second in (0..20).chain([500]) {
        let advice = recent.advise(&Arc::new(healthy(second)));
        assert_eq!(advice.passed.contains(&"growing-lag"), (6..20).contains(&second), "{second}");
    }
}

#[test]
fn a_job_that_never_commits_is_not_told_to_skip_a_record() {
    for committed in [Some(7), None] {
        let [advice, _] = judge(|state, _| {
            let crash_loops = vec![Standstill { committed, records: 5, joins: 9, ..Standstill::default() }];
            state.groups.get_mut("g").unwrap().trend = Some(Trend { crash_loops, ..Trend::default() });
        });

        let finding = advice.findings.iter().find(|one| one.rule == "crash-looping-group").unwrap();
        assert_eq!(finding.change.contains("groups reset"), committed.is_some(), "{}", finding.change);
    }
}
