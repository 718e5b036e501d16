//! Key stores and logins in files that variables name.

use super::{Environment, Pairs, defaults::set_default};
use anyhow::{Context, ensure};
use klamm_settings::parse_listeners;
use klamm_types::decode_text;

const SECRETS: &str = "/etc/kafka/secrets";
const JAAS_OPTION: &str = "-Djava.security.auth.login.config=";

/// The end of the name of each login module, and its mechanisms.
const MODULES: [(&str, &[&str]); 4] = [
    ("PlainLoginModule", &["plain"]),
    ("ScramLoginModule", &["scram-sha-256", "scram-sha-512"]),
    ("OAuthBearerLoginModule", &["oauthbearer"]),
    ("Krb5LoginModule", &["gssapi"]),
];

/// `KAFKA_SSL_KEYSTORE_FILENAME`, `KAFKA_SSL_KEYSTORE_CREDENTIALS` and the like name files in [`SECRETS`].
pub fn add_stores(environment: &Environment, pairs: &mut Pairs) -> anyhow::Result<()> {
    for store in ["ssl.keystore", "ssl.truststore", "ssl.key"] {
        let mut take =
            |name: &str| pairs.remove(&format!("{store}.{name}")).map(|file| format!("{SECRETS}/{file}"));
        let (location, credentials) = (take("filename"), take("credentials"));
        pairs.extend(location.map(|file| (format!("{store}.location"), file)));
        if let Some(file) = credentials {
            let password = read_text(environment, &file)?.trim_end_matches(['\r', '\n']).to_owned();
            pairs.insert(format!("{store}.password"), password);
        }
    }
    Ok(())
}

/// Gives each listener the login modules of the JAAS file in `KAFKA_OPTS`. As in Kafka, `sasl.jaas.config` wins over
/// the section `LISTENER.KafkaServer`, and that over `KafkaServer`.
pub fn add_logins(environment: &Environment, pairs: &mut Pairs) -> anyhow::Result<()> {
    let mut options = environment.get("KAFKA_OPTS").unwrap_or_default().split_whitespace();
    let Some(file) = options.find_map(|option| option.strip_prefix(JAAS_OPTION)) else { return Ok(()) };
    pairs.remove("opts");
    let sections = sections(&read_text(environment, file)?).with_context(|| file.to_owned())?;
    let listeners = pairs["listeners"].to_lowercase();
    // a broker logs in at the controllers with the settings of their listener
    let controllers =
        pairs.get("controller.listener.names").map(|names| names.to_lowercase()).unwrap_or_default();
    let own = parse_listeners(&listeners).unwrap_or_default().into_iter().map(|listener| listener.name);
    for listener in own.chain(klamm_settings::elements(&controllers)) {
        let section = |name: &str| sections.iter().find(|section| section.name == name);
        let own = section(&format!("{listener}.KafkaServer")).or_else(|| section("KafkaServer"));
        for module in own.iter().flat_map(|section| &section.modules) {
            let class = module.split_whitespace().next().unwrap_or_default();
            let known = MODULES.iter().find(|(name, _)| class.ends_with(name));
            let (_, mechanisms) =
                known.with_context(|| format!("{file} has a login module that Klamm lacks"))?;
            for mechanism in *mechanisms {
                set_default(pairs, &format!("listener.name.{listener}.{mechanism}.sasl.jaas.config"), module);
            }
        }
    }
    Ok(())
}

fn read_text(environment: &Environment, file: &str) -> anyhow::Result<String> {
    let content = (environment.read)(file).with_context(|| format!("cannot read {file}"))?;
    decode_text(&content).with_context(|| file.to_owned())
}

struct Section {
    name: String,
    /// Each in the form of `sasl.jaas.config`.
    modules: Vec<String>,
}

/// Splits a JAAS file, `NAME { MODULE; MODULE; };`, and drops its comments. Quoted text can contain any character.
fn sections(mut text: &str) -> anyhow::Result<Vec<Section>> {
    let (mut sections, mut open, mut words) = (Vec::new(), None, String::new());
    while let Some(first) = text.chars().next() {
        let mut length = first.len_utf8();
        match (first, &mut open) {
            ('/', _) if text.starts_with("//") => length = text.find('\n').unwrap_or(text.len()),
            ('/', _) if text.starts_with("/*") => {
                length = text.find("*/").context("a comment has no end")? + 2
            }
            ('"', _) => {
                length = quoted_length(text).context("a quotation mark is missing")?;
                words.push_str(&text[..length]);
            }
            ('{', None) => {
                open = Some(Section { name: std::mem::take(&mut words).trim().into(), modules: vec![] })
            }
            (';', Some(section)) => section.modules.push(format!("{};", std::mem::take(&mut words).trim())),
            ('}', Some(_)) => {
                ensure!(words.trim().is_empty(), "a semicolon is missing after a login module");
                sections.extend(open.take());
            }
            (';', None) => {}
            _ => words.push(if first.is_whitespace() { ' ' } else { first }),
        }
        text = &text[length..];
    }
    ensure!(open.is_none(), "a section has no end");
    Ok(sections)
}

/// The length of the quoted text at the start of `text`, with both quotation marks.
fn quoted_length(text: &str) -> Option<usize> {
    let mut letters = text.char_indices().skip(1);
    loop {
        match letters.next()? {
            (at, '"') => return Some(at + 1),
            (_, '\\') => drop(letters.next()),
            _ => {}
        }
    }
}
