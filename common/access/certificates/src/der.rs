//! Writing of single values in DER.

pub const INTEGER: u8 = 0x02;
pub const BIT_STRING: u8 = 0x03;
pub const OCTET_STRING: u8 = 0x04;
pub const SEQUENCE: u8 = 0x30;

/// The tag of a value with a number in its context.
pub const fn numbered(number: u8) -> u8 {
    0xA0 + number
}

/// Encodes a value whose content consists of `parts`.
pub fn value(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = (content.len() as u32).to_be_bytes();
    let zeros = length.iter().take_while(|byte| **byte == 0).count().min(length.len() - 1);
    let digits = &length[zeros..];
    let mut encoded = vec![tag];
    if content.len() >= 0x80 {
        encoded.push(0x80 + digits.len() as u8);
    }
    encoded.extend_from_slice(digits);
    encoded.extend(content);
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;
    use x509_parser::asn1_rs::{Any, FromDer, Tag};

    #[test]
    fn values_of_any_length_are_read_back() {
        for length in [0, 1, 127, 128, 255, 256, 70_000] {
            let content = vec![7; length];
            let encoded = [value(SEQUENCE, &[&content]), vec![1, 2]].concat();
            let (rest, read) = Any::from_der(&encoded).unwrap();
            assert_eq!((read.tag(), read.data, rest), (Tag::Sequence, &content[..], &[1, 2][..]), "{length}");
        }
    }
}
