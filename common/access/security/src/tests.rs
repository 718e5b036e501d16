//! No text of a client or of a configuration makes a parser panic.

use crate::{Secret, jaas, oauth, plain, principal, scram};
use klamm_types::Wall;
use proptest::{prelude::*, sample::select};

/// Fragments that bring a text past the first checks of a parser.
const FRAGMENTS: &[&str] = &[
    "n,",
    ",",
    "n=",
    "r=",
    "a",
    "=2C",
    "=",
    "\x01",
    "auth=Bearer ",
    ".",
    "e30",
    "c=biws",
    ",p=",
    "AAAA",
    "\0",
    "RULE:",
    "/",
    "(.*)",
    "$1",
    "\\",
    "L",
    "DEFAULT",
    "a.B required ",
    "\"",
    "'",
    ";",
    "-",
    "1",
    "/*",
    "//",
    "\n",
    "é",
    "日",
    " ",
    "${",
    "}",
    "[",
    "?",
    "*",
];

fn parse(text: &[u8]) {
    _ = plain::Message::parse(text);
    _ = oauth::Message::parse(text);
    _ = scram::ClientFirst::parse(text);
    let password = Secret::new("pencil".to_owned());
    let client =
        || scram::Client::new(scram::Mechanism::Sha256, "a", password.clone(), false, "a".to_owned());
    _ = client().answer(text);
    if let Ok(first) = scram::ClientFirst::parse(client().first_message().as_bytes()) {
        let keys =
            scram::Credential::from_salted_password(scram::Mechanism::Sha256, b"salted", b"salt", 4096);
        let exchange = scram::Exchange::start(scram::Mechanism::Sha256, &first, keys.ok().as_ref(), "b");
        _ = exchange.map(|(exchange, _)| exchange.finish(text));
    }
    let text = String::from_utf8_lossy(text);
    _ = jaas::LoginModule::parse(&text);
    _ = oauth::Validator::default().validate(&text, &oauth::KeySet::default(), Wall(0));
    _ = principal::MappingRules::parse(&text).map(|rules| rules.apply("CN=ä,O=a"));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_text_makes_a_parser_panic(fragments in prop::collection::vec(select(FRAGMENTS), 0..16)) {
        parse(fragments.concat().as_bytes());
    }

    #[test]
    fn no_bytes_make_a_parser_panic(bytes: Vec<u8>) {
        parse(&bytes);
    }
}
