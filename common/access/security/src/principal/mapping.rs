//! `ssl.principal.mapping.rules`: names of principals for distinguished names of certificates.

use super::java_regex::{JavaRegex, Piece};

/// Rules that turn a distinguished name into the name of a principal. The first matching rule applies.
#[derive(Clone, Debug)]
pub struct MappingRules(Vec<Rule>);

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid rule at {rule:?}: {reason}")]
pub struct InvalidRule {
    /// The rest of the setting, from the rule on.
    pub rule: String,
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no rule of ssl.principal.mapping.rules applies to {0:?}")]
pub struct NoMatchingRule(pub String);

#[derive(Clone, Debug)]
enum Rule {
    /// Keeps the distinguished name.
    Default,
    Replace {
        pattern: JavaRegex,
        replacement: Vec<Piece>,
        case: Case,
    },
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Case {
    Unchanged,
    Lower,
    Upper,
}

impl Default for MappingRules {
    fn default() -> Self {
        Self(vec![Rule::Default])
    }
}

impl MappingRules {
    /// Parses `DEFAULT` and `RULE:pattern/replacement/` with an optional `L` or `U`, separated by commas. A pattern may contain
    /// commas, and a slash after a backslash.
    pub fn parse(text: &str) -> Result<Self, InvalidRule> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let invalid = |reason: String| InvalidRule { rule: rest.to_owned(), reason };
            let (rule, after) = parse_rule(rest).map_err(invalid)?;
            rules.extend(rule);
            let after = after.trim_start();
            let separated = after.strip_prefix(',').or(after.is_empty().then_some(""));
            rest = separated.ok_or_else(|| invalid(EXPECTED.to_owned()))?.trim_start();
        }
        Ok(Self(rules))
    }

    /// Name of the principal for a distinguished name.
    pub fn apply(&self, distinguished_name: &str) -> Result<String, NoMatchingRule> {
        let mut names = self.0.iter().filter_map(|rule| rule.apply(distinguished_name));
        names.next().ok_or_else(|| NoMatchingRule(distinguished_name.to_owned()))
    }
}

const EXPECTED: &str =
    "expected DEFAULT or RULE:pattern/replacement/ with an optional L or U, and a comma before the next rule";

/// Returns the rule and the text behind it. There is no rule between two commas.
fn parse_rule(text: &str) -> Result<(Option<Rule>, &str), String> {
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return Ok((Some(Rule::Default), rest));
    }
    let Some(rest) = text.strip_prefix("RULE:") else {
        return Ok((None, text));
    };
    let (pattern, rest) = split_at_slash(rest).ok_or(EXPECTED)?;
    let (replacement, rest) = split_at_slash(rest).ok_or(EXPECTED)?;
    let (case, rest) = Case::parse(rest);
    let pattern = JavaRegex::new(pattern).map_err(|error| error.to_string())?;
    let replacement = pattern.replacement(replacement)?;
    Ok((Some(Rule::Replace { pattern, replacement, case }), rest))
}

/// Splits at the first slash that has no backslash before it.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut escaped = false;
    let slash = text.find(|character: char| {
        let found = character == '/' && !escaped;
        escaped = character == '\\' && !escaped;
        found
    })?;
    Some((&text[..slash], &text[slash + 1..]))
}

impl Rule {
    fn apply(&self, distinguished_name: &str) -> Option<String> {
        let Rule::Replace { pattern, replacement, case } = self else {
            return Some(distinguished_name.to_owned());
        };
        let name = pattern
            .matches(distinguished_name)
            .then(|| pattern.replace_all(distinguished_name, replacement))?;
        Some(case.apply(name))
    }
}

impl Case {
    /// Reads an optional `L` or `U`, and returns the text behind it.
    pub fn parse(text: &str) -> (Self, &str) {
        match text.chars().next() {
            Some('L') => (Case::Lower, &text[1..]),
            Some('U') => (Case::Upper, &text[1..]),
            _ => (Case::Unchanged, text),
        }
    }

    pub fn apply(self, name: String) -> String {
        match self {
            Case::Unchanged => name,
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        }
    }
}
