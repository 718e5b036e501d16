//! Compares the conditions that the plans set in all tests with the tables in `docs/reference/conditions.md`.

use klamm_operator_api::Condition;

const PAGE: &str = include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/conditions.md"));

/// Checks that the table of `kind` has a row for each condition, with its reason and its status.
pub(crate) fn check(kind: &str, conditions: Option<&Vec<Condition>>) {
    let (_, section) = PAGE.split_once(&format!("## Conditions of a {kind}\n")).unwrap();
    let section = section.split("\n## ").next().unwrap();

    // Applied repeats the reason of another condition.
    for condition in conditions.into_iter().flatten().filter(|one| one.type_ != "Applied") {
        let reason = format!("| `{}` |", condition.reason);
        let state = format!("{}={}", condition.type_, condition.status);
        let is_described = |row: &str| {
            let states = row.strip_prefix(&reason).and_then(|rest| rest.split('|').next());
            states.is_some_and(|states| states.split(',').any(|one| one.trim() == state))
        };
        assert!(
            section.lines().any(is_described),
            "docs/reference/conditions.md: {kind} {} lacks {state}",
            condition.reason
        );
    }
}
