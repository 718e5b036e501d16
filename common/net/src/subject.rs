//! The distinguished name in a certificate as text.

use std::fmt::Write;

/// The attributes that RFC 2253 names: the last bytes of their object identifiers, and the name.
const IN_X500: &[(&[u8], &str)] = &[
    (&[0x55, 4, 3], "CN"),
    (&[0x55, 4, 6], "C"),
    (&[0x55, 4, 7], "L"),
    (&[0x55, 4, 8], "ST"),
    (&[0x55, 4, 9], "STREET"),
    (&[0x55, 4, 10], "O"),
    (&[0x55, 4, 11], "OU"),
    (&[0x09, 0x92, 0x26, 0x89, 0x93, 0xF2, 0x2C, 0x64, 1, 1], "UID"),
    (&[0x09, 0x92, 0x26, 0x89, 0x93, 0xF2, 0x2C, 0x64, 1, 25], "DC"),
];

/// Writes a distinguished name as Java's `X500Principal.getName` does, since Kafka's `ssl.principal.mapping.rules` and ACLs refer to that
/// text. `name` is the content of the sequence in DER. `None` if it is malformed.
pub fn subject_name(mut name: &[u8]) -> Option<String> {
    let mut parts = Vec::new();
    while !name.is_empty() {
        let (set, rest) = value(name)?;
        parts.push(relative_name(set.content)?);
        name = rest;
    }
    parts.reverse(); // the text begins with the last part
    Some(parts.join(","))
}

/// One part of a name. It usually has one attribute.
fn relative_name(mut attributes: &[u8]) -> Option<String> {
    let mut texts = Vec::new();
    while !attributes.is_empty() {
        let (attribute, rest) = value(attributes)?;
        let (kind, after_kind) = value(attribute.content)?;
        let (text, _) = value(after_kind)?;
        texts.push(attribute_text(kind.content, &text)?);
        attributes = rest;
    }
    Some(texts.join("+"))
}

fn attribute_text(kind: &[u8], value: &Value<'_>) -> Option<String> {
    let name = IN_X500.iter().find(|(one, _)| *one == kind).map(|(_, name)| *name);
    match (name, value.text()) {
        (Some(name), Some(text)) => Some(format!("{name}={}", escaped(&text))),
        _ => {
            let digits = value.whole.iter().fold(String::new(), |mut digits, byte| {
                let _ = write!(digits, "{byte:02x}"); // writing to a string cannot fail
                digits
            });
            Some(format!("{}=#{digits}", name.map_or_else(|| dotted(kind), |name| Some(name.to_owned()))?))
        }
    }
}

fn escaped(text: &str) -> String {
    let inner = text.trim_matches(' ');
    let leading = text.len() - text.trim_start_matches(' ').len();
    let trailing = text.len() - leading - inner.len();
    let mut escaped = "\\ ".repeat(leading);
    for letter in inner.chars() {
        if ",=+<>#;\"\\".contains(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped + &"\\ ".repeat(trailing)
}

/// An object identifier with dots. The first byte contains two numbers.
fn dotted(identifier: &[u8]) -> Option<String> {
    let mut numbers = Vec::new();
    let mut number = 0_u64;
    for byte in identifier {
        number = number.checked_mul(128)? + u64::from(byte & 0x7F);
        if byte & 0x80 == 0 {
            numbers.push(std::mem::take(&mut number));
        }
    }
    let (first, rest) = numbers.split_first()?;
    let root = (first / 40).min(2);
    let all = [root, first - root * 40].into_iter().chain(rest.iter().copied());
    Some(all.map(|number| number.to_string()).collect::<Vec<_>>().join("."))
}

/// A value in DER.
struct Value<'a> {
    tag: u8,
    content: &'a [u8],
    /// With tag and length.
    whole: &'a [u8],
}

impl Value<'_> {
    /// The text of a string type.
    fn text(&self) -> Option<String> {
        const UTF8: u8 = 12;
        const PRINTABLE: u8 = 19;
        const TELETEX: u8 = 20;
        const IA5: u8 = 22;
        const BMP: u8 = 30;
        match self.tag {
            UTF8 | PRINTABLE | IA5 => std::str::from_utf8(self.content).ok().map(str::to_owned),
            TELETEX => Some(self.content.iter().copied().map(char::from).collect()),
            BMP => {
                let (units, _) = self.content.as_chunks::<2>();
                String::from_utf16(&units.iter().copied().map(u16::from_be_bytes).collect::<Vec<_>>()).ok()
            }
            _ => None,
        }
    }
}

/// Splits the first value from the bytes after it.
fn value(bytes: &[u8]) -> Option<(Value<'_>, &[u8])> {
    let (tag, after_tag) = bytes.split_first()?;
    let (first, after_first) = after_tag.split_first()?;
    let (length, from_content) = if *first < 0x80 {
        (usize::from(*first), after_first)
    } else {
        let (digits, rest) = after_first.split_at_checked(usize::from(first & 0x7F).min(4))?;
        (digits.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)), rest)
    };
    let (content, rest) = from_content.split_at_checked(length)?;
    Some((Value { tag: *tag, content, whole: &bytes[..bytes.len() - rest.len()] }, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn der(tag: u8, content: &[u8]) -> Vec<u8> {
        [&[tag, content.len() as u8], content].concat()
    }

    /// An attribute with the given last bytes of its object identifier.
    fn attribute(kind: &[u8], tag: u8, text: &str) -> Vec<u8> {
        der(0x30, &[der(6, kind), der(tag, text.as_bytes())].concat())
    }

    /// `expected` is what Java 17 writes for the same certificate.
    #[test]
    fn names_are_written_as_in_java() {
        let check = |parts: &[Vec<Vec<u8>>], expected: &str| {
            let name: Vec<u8> = parts.iter().flat_map(|part| der(0x31, &part.concat())).collect();
            assert_eq!(subject_name(&name).as_deref(), Some(expected));
        };
        let (cn, o, c) = ([0x55, 4, 3], [0x55, 4, 10], [0x55, 4, 6]);
        let uid = [0x09, 0x92, 0x26, 0x89, 0x93, 0xF2, 0x2C, 0x64, 1, 1];
        let email = [0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 9, 1];
        check(&[], "");
        check(&[vec![attribute(&c, 19, "DE")], vec![attribute(&cn, 12, "ann")]], "CN=ann,C=DE");
        check(
            &[
                vec![attribute(&o, 12, "Klamm, \"Inc\" = <a")],
                vec![attribute(&cn, 12, "#broker 1"), attribute(&uid, 12, "u7")],
            ],
            "CN=\\#broker 1+UID=u7,O=Klamm\\, \\\"Inc\\\" \\= \\<a",
        );
        check(&[vec![attribute(&email, 22, "a@b.c")]], "1.2.840.113549.1.9.1=#16056140622e63");
        check(&[vec![attribute(&cn, 12, " Ölpumpe  ")]], "CN=\\ Ölpumpe\\ \\ ");
        assert_eq!(subject_name(&[0x31, 9, 0]), None, "it is cut off");
    }
}
