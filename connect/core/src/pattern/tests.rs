//! The columns of the tables are a pattern, a name, a replacement or nothing, and the answer of `java.util.regex`.
//! `Answers.java` writes the answers.

use super::*;

fn answer(pattern: &str, name: &str, replacement: &str) -> Result<String, Problem> {
    let pattern = Pattern::new("regex", pattern)?;
    let name = name.replace(r"\n", "\n").replace(r"\r", "\r");
    if replacement.is_empty() {
        return Ok(if pattern.matches(&name)? { "yes" } else { "no" }.to_owned());
    }

    let replaced = Replacement::new(pattern, "replacement", replacement)?.apply(&name)?;
    Ok(replaced.map_or("no".to_owned(), |name| format!("={name}").replace('\n', r"\n").replace('\r', r"\r")))
}

fn check(table: &str, is_right: fn(&str, &str) -> bool) {
    let mut wrong = Vec::new();
    for row in table.lines() {
        let cells: Vec<_> = row.split('\t').collect();
        let ours = answer(cells[0], cells[1], cells[2]).unwrap_or_else(|problem| {
            if problem.is_java_only() { "needs Java" } else { "invalid" }.to_owned()
        });
        if !is_right(&ours, cells[3]) {
            wrong.push(format!("{row}\tours: {ours}"));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn answers_are_those_of_java() {
    check(include_str!("answers.tsv"), |ours, java| ours == java);
}

#[test]
fn valid_patterns_without_an_exact_translation_need_java() {
    check(include_str!("java_only.tsv"), |ours, java| ours == "needs Java" && java != "invalid");
}

#[test]
fn spellings_that_earlier_versions_took_keep_their_meaning() {
    for (pattern, name, replacement, expected) in [
        ("db-(?P<x>.*)", "db-a", "${x}$1", "=aa"),
        ("(?<a_b>a)", "a", "${a_b}!", "=a!"),
        ("[[:alpha:]]", "b", "", "yes"),
        ("[[:alpha:]]", ":", "", "no"),
        (r"\u{61}\p{Greek}\p{lower}", "aαb", "", "yes"),
    ] {
        assert_eq!(answer(pattern, name, replacement).as_deref(), Ok(expected), "{pattern}");
    }
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    for opening in ["(", "["] {
        assert!(Pattern::new("regex", &opening.repeat(100_000)).is_err());
    }
}

#[test]
fn a_match_that_exceeds_the_limit_is_an_error() {
    let patterns = Patterns::new("topics", &["b", r"(a|aa)+\1[bc]"]).unwrap();
    assert_eq!(patterns.matches("aab"), Ok(true));

    let problem = patterns.matches(&"a".repeat(100)).unwrap_err();
    assert!(problem.key == "topics" && problem.message.contains("too many steps"), "{problem}");
}
