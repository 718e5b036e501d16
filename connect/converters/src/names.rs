//! The names that Avro and Protobuf accept.

use crate::options::Options;

pub fn for_avro(name: &str, options: Options) -> String {
    let is_valid = name.starts_with(|letter: char| !letter.is_numeric())
        && name.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
    match options.scrubs_names {
        true => scrubbed(name),
        false if is_valid => name.to_owned(),
        false => plain(name),
    }
}

pub fn for_protobuf(name: &str, options: Options) -> String {
    match options.scrubs_names {
        true if name.starts_with('_') => scrubbed(&format!("x{name}")),
        true => scrubbed(name),
        false => plain(name),
    }
}

/// Returns true if a field of Connect with `name` becomes `written`, with any settings.
pub fn becomes(name: &str, written: &str) -> bool {
    plain(name) == written
        || scrubbed(name) == written
        || (name.starts_with('_') && scrubbed(&format!("x{name}")) == written)
}

fn plain(name: &str) -> String {
    let plain = name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    if plain.starts_with(|letter: char| !letter.is_ascii_digit()) { plain } else { format!("x{plain}") }
}

/// Confluent first encodes the name as for a URL, so `a/b` becomes `a_2Fb`.
fn scrubbed(name: &str) -> String {
    let encoded = name.bytes().map(|byte| match byte.is_ascii_alphanumeric() || b" *-._".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    });
    plain(&encoded.collect::<String>())
}
