use std::collections::BTreeSet;
use std::time::Duration;

use super::*;
use crate::shell;
use crate::test::{changes::Changes, history::History, schedule::Schedule};

/// All other directories belong to the product, also new ones.
const NOT_PRODUCT: [&str; 5] = [".", "docs/", "e2e/", "xtask/", "common/sweep/"];

fn files() -> Vec<String> {
    let arguments = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
    let listed = shell::read(shell::command("git").args(arguments)).unwrap();

    listed.split('\0').filter(|file| shell::root().join(file).is_file()).map(str::to_owned).collect()
}

fn slices_of(file: &str) -> Vec<&'static str> {
    let slices = SUITES.iter().filter(|suite| suite.tier == Tier::Slice && suite.gate == Gate::Submit);
    let watching = slices.filter(|slice| slice.directories.iter().any(|one| file.starts_with(one)));

    watching.map(|slice| slice.name).collect()
}

/// Plays a gate on a new machine, with the durations of the table. Returns the suites that ran, and the time.
fn play(
    gate: Gate,
    commits: &[&str],
    budget: Option<Duration>,
    has_builds: bool,
) -> (Vec<&'static str>, Duration) {
    let history = History::empty(Changes(commits.iter().map(ToString::to_string).collect()));
    let candidates = SUITES.iter().filter(|suite| gate.includes(suite)).map(|suite| history.candidate(suite));
    let mut schedule = Schedule::new(candidates.collect(), budget, true);

    let mut now = Duration::ZERO;
    let mut running = Vec::new();
    let mut ran = Vec::new();

    loop {
        while let Some(suite) = schedule.start_next(now) {
            let builds = suite.preparations.iter().filter(|one| has_builds && !schedule.is_prepared(one));
            let seconds = suite.seconds + builds.map(|one| one.seconds).sum::<u64>();
            running.push((now + Duration::from_secs(seconds), suite));
        }

        running.sort_by_key(|(end, _)| std::cmp::Reverse(*end));
        let Some((end, suite)) = running.pop() else { return (ran, now) };

        now = end;
        suite.preparations.iter().for_each(|one| schedule.set_prepared(one));
        schedule.end(suite);
        ran.push(suite.name);
    }
}

/// `.ci/run` has 70 minutes, of which packages and the build of xtask take about three.
fn check_reached(commits: &[&str]) {
    let (ran, _) = play(Gate::Submit, commits, Some(Duration::from_secs(67 * 60)), true);

    for slice in commits.iter().flat_map(|path| slices_of(path)) {
        assert!(ran.contains(&slice), "changes of {commits:?} do not reach {slice}, only {ran:?}");
    }
}

#[test]
fn a_slice_watches_each_directory_of_the_product() {
    let files = files();
    let product = files.iter().filter(|file| !NOT_PRODUCT.iter().any(|one| file.starts_with(one)));
    let unwatched = product.filter(|file| slices_of(file).is_empty());

    let directories: BTreeSet<&str> = unwatched.filter_map(|file| Some(file.rsplit_once('/')?.0)).collect();
    assert!(directories.is_empty(), "add these to the slice that tests them: {directories:?}");
    assert!(slices_of("connect/connectors/new/Cargo.toml").is_empty(), "a new connector needs its own tests");
}

/// The slices that watch the parents of these paths do not run their code.
#[test]
fn a_part_with_its_own_counterpart_selects_the_slice_that_has_it() {
    for (path, slice) in [
        ("common/access/oidc/", "sign-on-slice"),
        ("common/insight/audit/", "worker-slice"),
        ("cli/commands/src/connect/", "worker-slice"),
        ("cli/commands/src/doctor/", "processes"),
    ] {
        assert!(slices_of(path).contains(&slice), "{path} does not select {slice}");
    }
}

#[test]
fn watched_paths_exist() {
    let files = files();

    for suite in SUITES {
        for path in suite.directories {
            assert!(
                files.iter().any(|file| file.starts_with(path)),
                "{} watches the missing {path}",
                suite.name
            );
        }
    }
}

#[test]
fn a_new_machine_reaches_the_slices_of_a_usual_change() {
    for slice in SUITES.iter().filter(|suite| suite.tier == Tier::Slice) {
        assert!(slice.seconds <= 240, "{} is too long for a slice", slice.name);
        slice.directories.iter().for_each(|path| check_reached(&[path]));
    }

    assert_eq!(slices_of("connect/cdc/postgres/src/lib.rs"), ["cdc-slice"]);
    check_reached(&[
        "docs/",
        "cli/",
        "console/",
        "connect/core/",
        "connect/lake/",
        "connect/cdc/",
        "broker/",
    ]);
    check_reached(&["docs/", "cli/", "common/kafka/", "broker/server/", "operator/"]);
}

#[test]
fn the_nightly_gate_takes_about_two_hours() {
    let (_, took) = play(Gate::Nightly, &[], None, false);
    assert!((105..=135).contains(&(took.as_secs() / 60)), "{took:?}");
}

#[test]
fn each_suite_is_described() {
    for suite in SUITES {
        assert!(!suite.about.is_empty(), "{}", suite.name);
    }
}

/// The history has a file for each name, and the command line takes suites and parts.
#[test]
fn names_are_unique() {
    let parts: BTreeSet<&str> = SUITES.iter().map(|suite| suite.part).collect();
    let preparations: BTreeSet<&str> =
        SUITES.iter().flat_map(|suite| suite.preparations).map(|one| one.name).collect();

    let names: Vec<&str> = SUITES.iter().map(|suite| suite.name).chain(parts).chain(preparations).collect();
    assert_eq!(names.len(), BTreeSet::from_iter(&names).len(), "{names:?}");
    assert!(!names.contains(&"") && !names.contains(&"core"));
}

#[test]
fn suites_that_run_together_do_not_share_the_ports_of_the_machine() {
    assert!(SUITES.iter().filter(|suite| suite.load == Load::Waits && suite.needs_network).count() <= 1);
}

#[test]
fn the_core_runs_the_test_command_of_the_readme() {
    let readme = std::fs::read_to_string(shell::root().join("README.md")).unwrap();
    let printed = readme.lines().filter_map(|line| line.strip_prefix("$ ")?.split('#').next());
    let command = printed.map(str::trim).find(|line| line.starts_with("cargo test")).unwrap();

    assert!(SUITES.iter().any(|suite| suite.tier == Tier::Core && suite.commands == [command]));
}
