//! The search for a text in the bytes of records, whatever its case.

use memchr::memmem::Finder;

/// A large record is searched in pieces of this size, so its copy stays small.
const PIECE_BYTES: usize = 64 << 10;

pub struct Search {
    finder: Finder<'static>,
    is_ascii: bool,
    /// A piece in lower case.
    buffer: Vec<u8>,
}

impl Search {
    pub fn new(text: &str) -> Self {
        let lower: String = text.chars().flat_map(char::to_lowercase).collect();
        Self { finder: Finder::new(&lower).into_owned(), is_ascii: text.is_ascii(), buffer: Vec::new() }
    }

    pub fn matches(&mut self, bytes: &[u8]) -> bool {
        // a letter in upper case has at most three times the bytes of its lower case
        let overlap = self.finder.needle().len() * 3;
        let piece = |start: usize| &bytes[start..bytes.len().min(start + PIECE_BYTES + overlap)];
        (0..bytes.len()).step_by(PIECE_BYTES).any(|start| self.matches_piece(piece(start)))
    }

    fn matches_piece(&mut self, bytes: &[u8]) -> bool {
        self.buffer.clear();
        if self.is_ascii || bytes.is_ascii() {
            self.buffer.extend(bytes.iter().map(u8::to_ascii_lowercase));
        } else {
            for letter in String::from_utf8_lossy(bytes).chars().flat_map(char::to_lowercase) {
                self.buffer.extend(letter.encode_utf8(&mut [0; 4]).as_bytes());
            }
        }
        self.finder.find(&self.buffer).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_and_binary_neighbours_do_not_matter() {
        let check = |text, bytes: &[u8], found| assert_eq!(Search::new(text).matches(bytes), found, "{text}");
        check("Order", b"\xff\0an oRDER", true);
        check("münchen", "MÜNCHEN".as_bytes(), true);
        check("a.c", b"abc", false);
        check("a", b"", false);
        check("needle", &[&vec![b'x'; PIECE_BYTES - 3], &b"needle"[..]].concat(), true);
    }
}
