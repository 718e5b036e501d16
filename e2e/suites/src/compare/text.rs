//! Bytes and UUIDs as text.

use std::fmt::Write;

/// Returns printable bytes as text, others as `0x…`.
pub fn from_bytes(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains(char::is_control) && !text.starts_with("0x") => text.to_owned(),
        _ => format!("0x{}", hex(bytes)),
    }
}

/// The inverse of [`from_bytes`].
pub fn to_bytes(text: &str) -> Vec<u8> {
    let digits = text.strip_prefix("0x").and_then(from_hex);
    digits.unwrap_or_else(|| text.as_bytes().to_vec())
}

/// Returns a UUID as `8-4-4-4-12` digits. The zero UUID is empty.
pub fn uuid_text(bytes: &[u8]) -> String {
    if bytes.iter().all(|byte| *byte == 0) {
        return String::new();
    }
    let digits = hex(bytes);
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-")
}

/// The inverse of [`uuid_text`]. Another text, such as a symbol without a value, gives a UUID that no broker has.
pub fn uuid_bytes(text: &str) -> [u8; 16] {
    let valid = from_hex(&text.replace('-', "")).and_then(|bytes| bytes.try_into().ok());
    valid.unwrap_or_else(|| {
        let mut id = [0; 16];
        id.iter_mut().zip(text.bytes()).for_each(|(place, byte)| *place = byte);
        id
    })
}

/// Returns the position of the first UUID in a text.
pub fn find_uuid(text: &str) -> Option<usize> {
    const LENGTH: usize = 36;
    let is_uuid = |candidate: &[u8]| {
        candidate.iter().enumerate().all(|(at, byte)| match at {
            8 | 13 | 18 | 23 => *byte == b'-',
            _ => byte.is_ascii_hexdigit(),
        })
    };
    text.as_bytes().windows(LENGTH).position(is_uuid)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let pairs = digits.as_bytes().chunks(2);
    pairs.map(|pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_survive_as_text() {
        for (bytes, text) in [(&b"a b"[..], "a b"), (&[0, 255], "0x00ff"), (b"0x", "0x3078")] {
            assert_eq!((from_bytes(bytes).as_str(), to_bytes(text).as_slice()), (text, bytes));
        }
    }

    #[test]
    fn uuids_are_found_in_names() {
        let id = uuid_text(&[0xab; 16]);
        assert_eq!((find_uuid(&format!("client-{id}")), uuid_bytes(&id)), (Some(7), [0xab; 16]));
        assert_eq!((find_uuid("client-1"), uuid_text(&[0; 16])), (None, String::new()));
        assert_eq!((uuid_bytes(""), uuid_bytes("<$t0>") == uuid_bytes("<$t1>")), ([0; 16], false));
    }
}
