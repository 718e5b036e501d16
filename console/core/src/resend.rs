//! A record in the form that sends it again.
//!
//! A field that the person leaves alone is never converted back: its original bytes are sent. The form has a
//! [`digest`] of each field for that, and one of the record, which proves that the log still has what the person saw.

use crate::{decoders, form::Invalid, text};
use klamm_records::{Header, Record};
use sha2::{Digest, Sha256};
use std::fmt::Write;

/// Null and empty parts differ, and so do the borders between parts.
pub fn digest<'a>(parts: impl IntoIterator<Item = Option<&'a [u8]>>) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part.map_or(u64::MAX, |bytes| bytes.len() as u64).to_be_bytes());
        hasher.update(part.unwrap_or_default());
    }
    decoders::hex(&hasher.finalize()[..16])
}

/// A topic that is created again has another id.
pub fn identity(topic_id: &str, record: &Record) -> String {
    let time = record.timestamp.0.to_be_bytes();
    let fixed = [Some(topic_id.as_bytes()), Some(&time[..]), record.key.as_deref(), record.value.as_deref()];
    let headers = record.headers.iter().flat_map(|header| [Some(&header.key[..]), header.value.as_deref()]);
    digest(fixed.into_iter().chain(headers))
}

/// Returns the bytes as text if a text area shows all of it and keeps it. It would change each CR.
pub fn editable(bytes: &[u8]) -> Option<&str> {
    str::from_utf8(bytes).ok().filter(|source| text::block(source).len() == source.len())
}

/// Writes `name=value` in each line, and only the name for null. Returns `None` if a line would be blank.
pub fn write_headers(headers: &[Header]) -> Option<String> {
    let mut lines = Vec::new();
    for header in headers {
        let mut line = escape(&header.key).replace('=', "\\x3d");
        if let Some(value) = &header.value {
            line.extend(["=", &escape(value)]);
        }
        lines.push(Some(line).filter(|line| !line.trim().is_empty())?);
    }
    Some(lines.join("\n"))
}

fn escape(bytes: &[u8]) -> String {
    let mut out = String::new();
    let push_bytes = |bytes: &[u8], out: &mut String| {
        for byte in bytes {
            let _ = write!(out, "\\x{byte:02x}");
        }
    };

    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter {
                '\\' => out.push_str("\\\\"),
                _ if text::is_hidden(letter) => {
                    push_bytes(letter.encode_utf8(&mut [0; 4]).as_bytes(), &mut out)
                }
                _ => out.push(letter),
            }
        }
        push_bytes(chunk.invalid(), &mut out);
    }
    out
}

/// Reads the lines of [`write_headers`]. Spaces belong to names and values.
pub fn read_headers(lines: &str) -> Result<Vec<Header>, Invalid> {
    let mut headers = Vec::new();
    for line in lines.lines().filter(|line| !line.trim().is_empty()) {
        let read = |text: &str| {
            let invalid = || {
                Invalid(format!("In the header \"{line}\", a backslash must begin \\\\ or a byte, as \\x0a."))
            };
            unescape(text).map(Into::into).ok_or_else(invalid)
        };
        let (name, value) = line.split_once('=').map_or((line, None), |(name, value)| (name, Some(value)));
        headers.push(Header { key: read(name)?, value: value.map(read).transpose()? });
    }
    Ok(headers)
}

fn unescape(mut text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some((plain, escape)) = text.split_once('\\') {
        bytes.extend_from_slice(plain.as_bytes());
        if let Some(rest) = escape.strip_prefix('\\') {
            bytes.push(b'\\');
            text = rest;
        } else {
            let (digits, rest) = escape.strip_prefix('x')?.split_at_checked(2)?;
            bytes.push(*decoders::Codec::Hex.encode(digits)?.first()?);
            text = rest;
        }
    }
    bytes.extend_from_slice(text.as_bytes());
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_come_back_from_their_lines() {
        let header = |name: &'static str, value: Option<&'static [u8]>| Header {
            key: name.into(),
            value: value.map(Into::into),
        };
        let headers = [
            header("a=b", Some(b" c=\\\r\n\xff")),
            header("null", None),
            header("", Some(b"")),
            header("null", None),
        ];

        let lines = write_headers(&headers).unwrap();
        assert_eq!(lines, "a\\x3db= c=\\\\\\x0d\\x0a\\xff\nnull\n=\nnull");
        assert_eq!(read_headers(&lines).unwrap(), headers);
        assert_eq!(write_headers(&[header("", None)]), None);
        assert!(["a=C:\\dir", "a=\\x1", "a=\\x  "].iter().all(|line| read_headers(line).is_err()));
    }

    #[test]
    fn null_empty_and_borders_differ() {
        let of = |parts: [Option<&str>; 2]| digest(parts.map(|part| part.map(str::as_bytes)));
        assert_ne!(of([None, Some("a")]), of([Some(""), Some("a")]));
        assert_ne!(of([Some("a"), Some("")]), of([Some(""), Some("a")]));
        assert_eq!([&b"a\n\tb"[..], b"a\r\n", b"\0"].map(editable), [Some("a\n\tb"), None, None]);
    }
}
