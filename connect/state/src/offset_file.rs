//! The file of a standalone worker: a `HashMap<byte[], byte[]>` in the format of Java's object serialization.

use crate::Entry;

/// The header of the stream, and the description of the class with its two fields.
const MAP: &[u8] = b"\xac\xed\0\x05sr\0\x11java.util.HashMap\x05\x07\xda\xc1\xc3\x16\x60\xd1\x03\0\x02\
    F\0\x0aloadFactorI\0\x09thresholdxp";
/// The load factor, the threshold, the start of a block and the number of buckets. Java computes its own sizes.
const SIZES: &[u8] = b"\x3f\x40\0\0\0\0\0\x0cw\x08\0\0\0\x10";
/// The first array describes its class, and later ones refer to that description.
const FIRST_ARRAY: &[u8] = b"ur\0\x02[B\xac\xf3\x17\xf8\x06\x08\x54\xe0\x02\0\0xp";
const LATER_ARRAY: &[u8] = b"uq\0\x7e\0\x02";
const FIRST_ARRAY_HANDLE: usize = 0x7e_0003;
const NULL: &[u8] = b"p";
const REFERENCE: &[u8] = b"q";
const END: &[u8] = b"x";

#[must_use]
pub fn encode_offset_file(entries: &[Entry]) -> Vec<u8> {
    let mut file = [MAP, SIZES, &(entries.len() as u32).to_be_bytes()].concat();
    let arrays = entries.iter().flat_map(|entry| [Some(&entry.key), entry.value.as_ref()]);
    for (index, array) in arrays.enumerate() {
        let start = if index == 0 { FIRST_ARRAY } else { LATER_ARRAY };
        match array {
            Some(bytes) => {
                [start, &(bytes.len() as u32).to_be_bytes(), bytes]
                    .iter()
                    .for_each(|part| file.extend_from_slice(part));
            }
            None => file.extend(NULL),
        }
    }
    file.extend(END);
    file
}

/// Returns `None` if the file has another format, or is incomplete.
#[must_use]
pub fn decode_offset_file(file: &[u8]) -> Option<Vec<Entry>> {
    if file.is_empty() {
        return Some(Vec::new());
    }
    let mut input = Input { rest: file.strip_prefix(MAP)?.get(SIZES.len()..)?, arrays: Vec::new() };
    let mut entries = Vec::new();
    for _ in 0..input.number()? {
        let (key, value) = (input.array()?, input.array()?);
        entries.extend(key.map(|key| Entry { key: key.to_vec(), value: value.map(<[u8]>::to_vec) }));
    }
    input.skip(END).then_some(entries)
}

struct Input<'a> {
    rest: &'a [u8],
    arrays: Vec<&'a [u8]>,
}

impl<'a> Input<'a> {
    fn skip(&mut self, prefix: &[u8]) -> bool {
        self.rest.strip_prefix(prefix).inspect(|rest| self.rest = rest).is_some()
    }

    fn number(&mut self) -> Option<usize> {
        Some(u32::from_be_bytes(self.rest.split_off(..4)?.try_into().ok()?) as usize)
    }

    /// The inner `None` is Java's null.
    fn array(&mut self) -> Option<Option<&'a [u8]>> {
        if self.skip(NULL) {
            Some(None)
        } else if self.skip(REFERENCE) {
            let index = self.number()?.checked_sub(FIRST_ARRAY_HANDLE)?;
            self.arrays.get(index).copied().map(Some)
        } else if self.skip(FIRST_ARRAY) || self.skip(LATER_ARRAY) {
            let length = self.number()?;
            self.arrays.push(self.rest.split_off(..length)?);
            Some(self.arrays.last().copied())
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_whole_or_refused() {
        let entries = vec![
            Entry { key: b"a".to_vec(), value: None },
            Entry { key: b"b".to_vec(), value: Some(b"{}".to_vec()) },
        ];
        let file = encode_offset_file(&entries);
        assert_eq!(decode_offset_file(&file), Some(entries));
        (1..file.len()).for_each(|length| assert_eq!(decode_offset_file(&file[..length]), None));
    }
}
