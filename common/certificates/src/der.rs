//! Reading and writing of single values in DER.

pub const INTEGER: u8 = 0x02;
pub const BIT_STRING: u8 = 0x03;
pub const OCTET_STRING: u8 = 0x04;
pub const SEQUENCE: u8 = 0x30;

/// The tag of a value with a number in its context.
pub const fn numbered(number: u8) -> u8 {
    0xA0 + number
}

/// Splits the first value into its tag and content, and returns the bytes after it, too.
pub fn split(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (tag, rest) = bytes.split_first()?;
    let (first, rest) = rest.split_first()?;
    let (length, rest) = if *first < 0x80 {
        (usize::from(*first), rest)
    } else {
        let (digits, rest) = rest.split_at_checked(usize::from(first & 0x7F).min(4))?;
        (digits.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)), rest)
    };
    let (content, rest) = rest.split_at_checked(length)?;
    Some((*tag, content, rest))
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

    #[test]
    fn values_of_any_length_are_read_back() {
        for length in [0, 1, 127, 128, 255, 256, 70_000] {
            let content = vec![7; length];
            let encoded = [value(SEQUENCE, &[&content]), vec![1, 2]].concat();
            assert_eq!(split(&encoded), Some((SEQUENCE, content.as_slice(), &[1, 2][..])), "{length}");
            assert_eq!(split(&encoded[..length / 2 + 1]), None, "{length}");
        }
    }
}
