//! `sasl.kerberos.principal.to.local.rules`: names of users for Kerberos principals, such as `ann` for `ann/host@EXAMPLE.COM`.

use super::{
    InvalidRule,
    java_regex::{JavaRegex, Piece},
    mapping::Case,
};

const EXPECTED: &str =
    "expected DEFAULT or RULE:[COUNT:FORMAT](PATTERN)s/FROM/TO/g/L, with all parts after ] optional";

/// The first matching rule applies.
#[derive(Clone, Debug)]
pub struct KerberosRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    /// The first component of a principal of the default realm.
    Default,
    Format(Box<FormatRule>),
}

#[derive(Clone, Debug)]
struct FormatRule {
    components: usize,
    /// Group 0 is the realm, and the others are the components.
    format: Vec<Piece>,
    condition: Option<JavaRegex>,
    substitution: Option<(JavaRegex, Vec<Piece>)>,
    replaces_all: bool,
    case: Case,
}

impl KerberosRules {
    pub fn parse<'a>(rules: impl Iterator<Item = &'a str>) -> Result<Self, InvalidRule> {
        let parse = |rule: &str| match rule {
            "DEFAULT" => Ok(Rule::Default),
            _ => FormatRule::parse(rule)
                .map(|rule| Rule::Format(Box::new(rule)))
                .map_err(|reason| InvalidRule { rule: rule.to_owned(), reason }),
        };
        rules.map(parse).collect::<Result<_, _>>().map(Self)
    }

    /// Returns `None` if no rule applies, or if the result contains `/` or `@`.
    #[must_use]
    pub fn apply(&self, principal: &str, default_realm: &str) -> Option<String> {
        // a backslash escapes a separator, so the parts would be wrong
        let (name, realm) = principal.split_once('@').filter(|_| !principal.contains('\\'))?;
        let parts: Vec<&str> = [realm].into_iter().chain(name.split('/')).collect();
        if parts.len() > 3 || realm.contains(['/', '@']) {
            return None;
        }
        let name = self.0.iter().find_map(|rule| match rule {
            Rule::Default => (realm == default_realm).then(|| parts[1].to_owned()),
            Rule::Format(rule) => rule.apply(&parts),
        });
        name.filter(|name| !name.is_empty() && !name.contains(['/', '@']))
    }
}

impl FormatRule {
    fn parse(text: &str) -> Result<Self, String> {
        let regex = |pattern| JavaRegex::new(pattern).map_err(|error| error.to_string());
        let (head, mut rest) =
            text.strip_prefix("RULE:[").and_then(|rest| rest.split_once(']')).ok_or(EXPECTED)?;
        let (count, format) = head.split_once(':').ok_or(EXPECTED)?;
        let components = count.parse().map_err(|_| EXPECTED)?;
        let format = parse_format(format, components)
            .ok_or("a $ in the format needs 0 or the number of a component")?;
        let (mut condition, mut substitution, mut replaces_all) = (None, None, false);
        if let Some((pattern, after)) = rest.strip_prefix('(').and_then(|rest| rest.split_once(')')) {
            (condition, rest) = (Some(regex(pattern)?), after);
        }
        if let ["s", from, to, after] = rest.splitn(4, '/').collect::<Vec<_>>()[..] {
            let from = regex(from)?;
            let to = from.replacement(to)?;
            substitution = Some((from, to));
            (replaces_all, rest) = after.strip_prefix('g').map_or((false, after), |rest| (true, rest));
        }
        let (case, "") = Case::parse(rest.strip_prefix('/').unwrap_or(rest)) else {
            return Err(EXPECTED.to_owned());
        };
        Ok(Self { components, format, condition, substitution, replaces_all, case })
    }

    fn apply(&self, parts: &[&str]) -> Option<String> {
        if parts.len() - 1 != self.components {
            return None;
        }
        let expand = |piece: &Piece| match piece {
            Piece::Text(character) => character.to_string(),
            Piece::Group(number) => parts[*number].to_owned(),
        };
        let text: String = self.format.iter().map(expand).collect();
        if self.condition.as_ref().is_some_and(|pattern| !pattern.matches(&text)) {
            return None;
        }
        Some(self.case.apply(match &self.substitution {
            Some((from, to)) if self.replaces_all => from.replace_all(&text, to),
            Some((from, to)) => from.replace_first(&text, to),
            None => text,
        }))
    }
}

fn parse_format(format: &str, components: usize) -> Option<Vec<Piece>> {
    let mut sections = format.split('$');
    let mut pieces: Vec<Piece> = sections.next()?.chars().map(Piece::Text).collect();
    for section in sections {
        let (digits, text) = section.split_at(section.bytes().take_while(u8::is_ascii_digit).count());
        pieces.push(Piece::Group(digits.parse().ok().filter(|number| *number <= components)?));
        pieces.extend(text.chars().map(Piece::Text));
    }
    Some(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_rule_names_the_user() {
        let check = |rules: &str, principal, expected| {
            let parsed = KerberosRules::parse(rules.split(',')).unwrap();
            assert_eq!(parsed.apply(principal, "HOME").as_deref(), expected, "{rules} {principal}");
        };
        check("DEFAULT", "ann@HOME", Some("ann"));
        check("DEFAULT", "kafka/host@HOME", Some("kafka"));
        for refused in ["ann@OTHER", "a/b/c@HOME", r"ann\/x@HOME", "ann@x@HOME", "@HOME"] {
            check("DEFAULT", refused, None);
        }
        let partners = "RULE:[1:$1@$0](.*@OTHER)s/@.*/-other/L,DEFAULT";
        check(partners, "Ann@OTHER", Some("ann-other"));
        check(partners, "Ann@HOME", Some("Ann"));
        check(partners, "Ann/host@OTHER", None);
        check("RULE:[2:$2.$1]s/a/o/", "anna/h@X", Some("h.onna"));
        check("RULE:[2:$2.$1]s/(a)/$1$1/g/U", "anna/h@X", Some("H.AANNAA"));
        check("RULE:[1:$1@$0],DEFAULT", "ann@HOME", None);
    }

    #[test]
    fn invalid_rules_are_refused() {
        for rule in [
            "default",
            "RULE:[1:$2]",
            "RULE:[1:$]",
            "RULE:[:$1]",
            "RULE:[1:$1](",
            "RULE:[1:$1]s/a/b",
            "RULE:[1:$1]/LU",
        ] {
            assert!(KerberosRules::parse([rule].into_iter()).is_err(), "{rule}");
        }
    }
}
