//! A pass over the text before the library parses it.

use crate::Invalid;
use crate::limits::MAX_PROTOBUF_NESTING;

pub struct Scanned {
    pub text: String,
    pub uses_confluent_meta: bool,
}

/// Limits the nesting of a text. Also makes Confluent's names absolute: their parser finds `confluent.field_meta`
/// in a package like `io.confluent.shop`, where protoc's rules look for `io.confluent.field_meta`.
pub fn scan(text: &str) -> Result<Scanned, Invalid> {
    let mut scanned = Scanned { text: String::with_capacity(text.len()), uses_confluent_meta: false };
    let (mut rest, mut depth, mut dots) = (text, 0usize, 0);
    while !rest.is_empty() {
        let (token, after) = rest.split_at(token_length(rest));
        match token {
            "{" | "<" => depth += 1,
            "}" | ">" => depth = depth.saturating_sub(1),
            ";" | "=" | "," | ":" => dots = 0,
            // Each part of an option's name is a level of its value, and the library panics past 100 levels.
            _ if token.starts_with(is_in_name) => dots += token.matches('.').count(),
            _ => {}
        }
        if depth > MAX_PROTOBUF_NESTING || dots > 2 * MAX_PROTOBUF_NESTING {
            return Err(too_deep());
        }
        let name = token.strip_prefix("confluent.").and_then(|name| name.split('.').next());
        let is_meta = matches!(
            name,
            Some("file_meta" | "message_meta" | "field_meta" | "enum_meta" | "enum_value_meta")
        );
        scanned.uses_confluent_meta |= is_meta;
        scanned.text.extend([if is_meta || token == "confluent.type.Decimal" { "." } else { "" }, token]);
        rest = after;
    }
    Ok(scanned)
}

fn is_in_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_' || c == '.'
}

pub fn token_length(text: &str) -> usize {
    let end = match text.as_bytes() {
        [b'/', b'/', ..] | [b'#', ..] => text.find('\n'),
        [b'/', b'*', ..] => text[2..].find("*/").map(|at| at + 4),
        [quote @ (b'"' | b'\''), inner @ ..] => {
            let mut is_escaped = false;
            let end = inner.iter().position(|byte| {
                let ends = *byte == b'\n' || (byte == quote && !is_escaped);
                is_escaped = *byte == b'\\' && !is_escaped;
                ends
            });
            end.map(|at| at + 2)
        }
        _ if text.starts_with(is_in_name) => text.find(|c| !is_in_name(c)),
        _ => text.chars().next().map(char::len_utf8),
    };
    end.unwrap_or(text.len())
}

pub fn too_deep() -> Invalid {
    Invalid::past_limit("levels of nesting", MAX_PROTOBUF_NESTING)
}
