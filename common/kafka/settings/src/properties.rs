//! Reads `.properties` files with the syntax of `java.util.Properties`.

use klamm_types::{NotText, decode_with_nulls};
use std::{collections::BTreeMap, iter::Peekable, str::Chars};

/// Parses the content of a `.properties` file. As in Kafka, a comment may be in any encoding.
///
/// # Errors
/// The reason.
pub fn parse_properties(content: &[u8]) -> Result<BTreeMap<String, String>, String> {
    parse(&decode_with_nulls(content))
}

/// Reads all pairs. The last one counts if a key comes twice.
///
/// # Errors
/// The reason, with the number of the line.
pub fn parse(text: &str) -> Result<BTreeMap<String, String>, String> {
    let mut lines = Lines { text: text.chars().peekable(), number: 1 };
    let mut pairs = BTreeMap::new();
    while let Some((number, line)) = lines.next_logical() {
        if line.contains('\0') {
            return Err(NotText { line: number }.to_string());
        }
        let (key, value) = split(&line);
        let unescaped =
            |text| unescape(text).ok_or_else(|| format!("line {number}: \\u needs four hexadecimal digits"));
        pairs.insert(unescaped(key)?, unescaped(value)?);
    }
    Ok(pairs)
}

fn is_blank(letter: char) -> bool {
    matches!(letter, ' ' | '\t' | '\u{C}')
}

struct Lines<'a> {
    text: Peekable<Chars<'a>>,
    /// Number of the next line.
    number: usize,
}

impl Lines<'_> {
    /// The next logical line that is neither empty nor a comment, and the number of its first line. Lines that end with an odd number of
    /// backslashes are joined.
    fn next_logical(&mut self) -> Option<(usize, String)> {
        let mut logical = String::new();
        let mut first = self.number;
        while self.text.peek().is_some() {
            if logical.is_empty() {
                first = self.number;
            }
            let natural = self.next_natural();
            let natural = natural.trim_start_matches(is_blank);
            if logical.is_empty() && natural.starts_with(['#', '!']) {
                continue;
            }
            let backslashes = natural.chars().rev().take_while(|letter| *letter == '\\').count();
            let is_continued = backslashes % 2 == 1;
            logical.push_str(if is_continued { &natural[..natural.len() - 1] } else { natural });
            if !is_continued && !logical.is_empty() {
                return Some((first, logical));
            }
        }
        (!logical.is_empty()).then_some((first, logical))
    }

    /// A line without its end, which is LF, CR or CR LF.
    fn next_natural(&mut self) -> String {
        let mut line = String::new();
        self.number += 1;
        while let Some(letter) = self.text.next() {
            match letter {
                '\n' => break,
                '\r' => {
                    self.text.next_if_eq(&'\n');
                    break;
                }
                _ => line.push(letter),
            }
        }
        line
    }
}

/// Splits a line at the first `=`, `:` or blank without a backslash. Blanks around the separator belong to neither part.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|letter| {
        let is_separator = !is_escaped && (is_blank(letter) || matches!(letter, '=' | ':'));
        is_escaped = letter == '\\' && !is_escaped;
        is_separator
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(is_blank);
    let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, value.trim_start_matches(is_blank))
}

/// Replaces escape sequences. `\u` with four digits is a unit of UTF-16. `None` if it lacks digits.
fn unescape(text: &str) -> Option<String> {
    let mut units = Vec::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        let letter = match letter {
            '\\' => match letters.next()? {
                'u' => {
                    let digits: Option<Vec<u32>> =
                        (0..4).map(|_| letters.next().and_then(|digit| digit.to_digit(16))).collect();
                    let unit = digits?.into_iter().fold(0, |unit, digit| unit << 4 | digit);
                    units.push(u16::try_from(unit).ok()?);
                    continue;
                }
                't' => '\t',
                'r' => '\r',
                'n' => '\n',
                'f' => '\u{C}',
                other => other,
            },
            other => other,
        };
        units.extend_from_slice(letter.encode_utf16(&mut [0; 2]));
    }
    Some(String::from_utf16_lossy(&units))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `expected`: the pairs that `java.util.Properties` reads, in the order of their keys.
    fn check(text: &str, expected: &[(&str, &str)]) {
        let pairs = parse(text).expect("it is valid");
        let pairs: Vec<_> = pairs.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        assert_eq!(pairs, expected, "{text:?}");
    }

    #[test]
    fn lines_are_those_of_java() {
        check("a=1\rb=2\r\nc=3\n\n", &[("a", "1"), ("b", "2"), ("c", "3")]);
        check("# a=1\n ! b=2\\\nc=3", &[("c", "3")]);
        check("a=1,\\\r\n  2,\\\n\t3", &[("a", "1,2,3")]);
        check("a=x\\\\\nb=2", &[("a", "x\\"), ("b", "2")]);
        check("a=x\\\\\\\nb=2", &[("a", "x\\b=2")]);
        check("a=1\\\n# 2", &[("a", "1# 2")]);
        check("a=4\\", &[("a", "4")]);
        check("a=4\\\n", &[("a", "4")]);
        check("\\\n\n", &[]);
    }

    #[test]
    fn keys_end_at_the_first_separator() {
        check("a = 1", &[("a", "1")]);
        check("a:1\nb 2\nc\t:\t3 ", &[("a", "1"), ("b", "2"), ("c", "3 ")]);
        check("a==1\nb=:2\nc", &[("a", "=1"), ("b", ":2"), ("c", "")]);
        check("a\\ b\\=c\\:d=1", &[("a b=c:d", "1")]);
    }

    #[test]
    fn escapes_are_those_of_java() {
        check("a=PLAINTEXT\\://h\\:1\\=", &[("a", "PLAINTEXT://h:1=")]);
        check("a=\\u00fc\\uD83D\\uDE00\\t\\q\\\\", &[("a", "ü😀\tq\\")]);
        assert!(parse("a=1\nb=\\u00g0").unwrap_err().starts_with("line 2: "));
    }

    #[test]
    fn only_comments_may_be_in_another_encoding() {
        let pairs = parse_properties(b"# J\xfcrgen\r\na=\xc3\xbc\\u0000\r\n");
        assert_eq!(pairs, Ok([("a".to_owned(), "ü\0".to_owned())].into()));
        for content in [&b"# \xfc\na=\xfc"[..], b"a=1\r\xfc=2", b"#\0\n\0a\0=\0b\0"] {
            assert_eq!(parse_properties(content), Err(NotText { line: 2 }.to_string()));
        }
    }

    #[test]
    fn the_last_value_of_a_key_counts() {
        check("a=1\na=2", &[("a", "2")]);
    }
}
