//! Keeps secrets out of a report.
//!
//! Brokers withhold the settings that they know to be sensitive, and do not log them. This is the second line of
//! defence, for what people put elsewhere: a password in a URL, a log of another program, a setting of a plug-in. It
//! prefers to hide too much.

use crate::connection::{Properties, read_unresolved};
use klamm_sdk::ConfigEntry;
use std::path::Path;

const HIDDEN: &str = "[hidden]";

/// Parts of the names of secrets, in lower case.
const WORDS: [&str; 11] = [
    "passw",
    "passphrase",
    "pwd",
    "secret",
    "token",
    "credential",
    "jaas",
    "key",
    "headers",
    "authorization",
    "user.info",
];

/// The secrets in the user's files of settings.
#[derive(Default)]
pub struct Secrets(Vec<String>);

impl Secrets {
    /// Reads the settings of a broker or a client that `klamm up` has written. Other files are ignored.
    pub fn learn_from(&mut self, file: &Path) {
        let settings: Option<Properties> = match file.extension().and_then(|extension| extension.to_str()) {
            Some("properties") => read_unresolved(file).ok(),
            Some("yaml") => {
                std::fs::read_to_string(file).ok().and_then(|text| serde_saphyr::from_str(&text).ok())
            }
            _ => None,
        };
        settings.iter().flatten().for_each(|(name, value)| self.learn(name, value));
    }

    pub fn learn(&mut self, name: &str, value: &str) {
        if !is_secret_name(name) {
            return;
        }
        // the options of a JAAS configuration: NAME="VALUE"
        let pieces: Vec<_> = value.split(['"', '\'']).collect();
        let options =
            pieces.chunks_exact(2).filter(|pair| !pair[0].ends_with("username=")).map(|pair| pair[1]);
        self.0.extend(options.chain(value.lines()).filter(|secret| secret.len() >= 4).map(str::to_owned));
        self.0.sort_by_key(|secret| std::cmp::Reverse(secret.len())); // one may contain another
    }

    /// Returns the lines of a log.
    pub fn remove_from(&self, log: &str) -> Vec<String> {
        let mut is_in_pem = false;
        let clean = |line: &str| {
            is_in_pem |= line.contains("-----BEGIN");
            if is_in_pem {
                is_in_pem = !line.contains("-----END");
                return HIDDEN.to_owned();
            }
            let line = self.0.iter().fold(line.to_owned(), |line, secret| line.replace(secret, HIDDEN));
            without_secrets(&line)
        };
        log.lines().map(clean).collect()
    }
}

pub fn shown_value(entry: &ConfigEntry) -> Option<String> {
    match entry.value.as_deref() {
        _ if entry.sensitive => Some(HIDDEN.to_owned()),
        Some(value) if is_secret_name(&entry.name) && !["true", "false"].contains(&value) => {
            Some(HIDDEN.to_owned())
        }
        value => value.map(without_secrets),
    }
}

fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    WORDS.iter().any(|word| name.contains(word)) && !name.ends_with(".type") && !name.ends_with(".location")
}

fn without_secrets(text: &str) -> String {
    let text = text.split(' ').map(without_url_secrets).collect::<Vec<_>>().join(" ");
    match start_of_secret(&text) {
        Some(start) => format!("{}{HIDDEN}", &text[..start]),
        None => text,
    }
}

/// Removes the login and the query of a URL.
fn without_url_secrets(word: &str) -> String {
    let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
    let rest = rest.rsplit_once('@').map_or_else(|| rest.to_owned(), |(_, host)| format!("{HIDDEN}@{host}"));
    match rest.split_once('?') {
        Some((path, _)) => format!("{scheme}://{path}?{HIDDEN}"),
        None => format!("{scheme}://{rest}"),
    }
}

/// Finds a value after the name of a secret and `=` or `:`, or after a scheme of HTTP's logins. Its end is unknown, so
/// the rest of the text goes with it.
fn start_of_secret(text: &str) -> Option<usize> {
    let is_in_name = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let assigned = text.match_indices(['=', ':']).map(|(at, _)| at + 1).find(|end| {
        let before = text[..end - 1].trim_end_matches([' ', '"', '\'', '\\']);
        is_secret_name(before.rsplit(|letter| !is_in_name(letter)).next().unwrap_or_default())
    });
    let schemes = ["Bearer ", "Basic "].map(|scheme| text.find(scheme).map(|at| at + scheme.len()));
    schemes.into_iter().chain([assigned]).flatten().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_lose_their_secrets_and_nothing_else() {
        let mut secrets = Secrets::default();
        secrets.learn("sasl.jaas.config", r#"Module required username="alice" password="tr0ub4dor";"#);
        for (line, expected) in [
            (
                "12:00:01 INFO listening address=127.0.0.1:9092",
                "12:00:01 INFO listening address=127.0.0.1:9092",
            ),
            ("alice has sent tr0ub4dor twice", "alice has sent [hidden] twice"),
            ("id=1 ssl.key.Password = a b", "id=1 ssl.key.Password =[hidden]"),
            (r#"{"client_secret": "x"}"#, r#"{"client_secret":[hidden]"#),
            (
                "GET https://ann:p/w@d@host/path?sig=1 failed",
                "GET https://[hidden]@host/path?[hidden] failed",
            ),
            ("sent Bearer abc.def", "sent Bearer [hidden]"),
            ("-----BEGIN X-----\nabc\n-----END X-----\nnext", "[hidden]\n[hidden]\n[hidden]\nnext"),
        ] {
            assert_eq!(secrets.remove_from(line).join("\n"), expected);
        }
    }
}
