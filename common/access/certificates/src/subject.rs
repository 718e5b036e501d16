//! The distinguished name in a certificate as text.

use x509_parser::{
    asn1_rs::{Any, Class, FromDer, Oid, Tag, ToDer},
    x509::{AttributeTypeAndValue, X509Name},
};

/// The attributes that RFC 2253 names.
const KEYWORDS: &[(&str, &str)] = &[
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

/// Writes a distinguished name as Java's `X500Principal.getName` does, since Kafka's `ssl.principal.mapping.rules` and
/// ACLs refer to that text. `name` is the content of the sequence in DER. `None` if it is malformed.
fn subject_name(name: &[u8]) -> Option<String> {
    let mut parts = name_parts(name)?;
    parts.reverse(); // the text begins with the last part
    Some(parts.join(","))
}

/// The text of a name in a certificate. `None` if it is malformed.
pub fn name_text(name: &X509Name<'_>) -> Option<String> {
    subject_name(Any::from_der(name.as_raw()).ok()?.1.data)
}

/// The parts of a name, from the country to the common name, in a form for comparisons: the type of a string, the
/// case of its letters and the number of its spaces do not matter (RFC 5280 §7.1).
pub fn comparable_name(name: &X509Name<'_>) -> Option<Vec<String>> {
    let parts = name_parts(Any::from_der(name.as_raw()).ok()?.1.data)?;
    let comparable = |part: &String| part.to_lowercase().split_whitespace().collect::<Vec<_>>().join(" ");
    Some(parts.iter().map(comparable).collect())
}

fn name_parts(mut name: &[u8]) -> Option<Vec<String>> {
    let mut parts = Vec::new();
    while !name.is_empty() {
        let (rest, set) = Any::from_der(name).ok()?;
        parts.push(relative_name(set.data)?);
        name = rest;
    }
    Some(parts)
}

/// One part of a name. It usually has one attribute. The library's parser of whole names would stop at a malformed
/// attribute without an error, and so give the client the principal of a shorter name.
fn relative_name(mut attributes: &[u8]) -> Option<String> {
    let mut texts = Vec::new();
    while !attributes.is_empty() {
        let (rest, attribute) = AttributeTypeAndValue::from_der(attributes).ok()?;
        texts.push(attribute_text(attribute.attr_type(), attribute.attr_value())?);
        attributes = rest;
    }
    Some(texts.join("+"))
}

fn attribute_text(kind: &Oid<'_>, value: &Any<'_>) -> Option<String> {
    let kind = dotted(kind)?;
    let keyword = KEYWORDS.iter().find(|(one, _)| *one == kind).map(|(_, keyword)| *keyword);
    if let (Some(keyword), Some(text)) = (keyword, text(value)) {
        return Some(format!("{keyword}={}", escaped(&text)));
    }
    let digits: String = value.to_der_vec().ok()?.iter().map(|byte| format!("{byte:02x}")).collect();
    Some(format!("{}=#{digits}", keyword.unwrap_or(&kind)))
}

/// The text of a string type. `None` for other types and for invalid text, so that different values stay different.
pub fn text(value: &Any<'_>) -> Option<String> {
    match (value.class() == Class::Universal).then(|| value.tag())? {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String => {
            String::from_utf8(value.data.to_vec()).ok()
        }
        Tag::TeletexString | Tag::GeneralString => Some(value.data.iter().copied().map(char::from).collect()),
        Tag::BmpString => {
            let (units, _) = value.data.as_chunks::<2>();
            String::from_utf16(&units.iter().copied().map(u16::from_be_bytes).collect::<Vec<_>>()).ok()
        }
        _ => None,
    }
}

/// Puts a backslash before special characters, and before spaces at both ends.
fn escaped(text: &str) -> String {
    const SPACES: [char; 2] = [' ', '\r'];
    let inner = text.len() - text.trim_start_matches(SPACES).len()..text.trim_end_matches(SPACES).len();
    let mut escaped = String::new();
    for (index, letter) in text.char_indices() {
        match letter {
            '\0' => escaped.push_str("\\00"),
            _ if !inner.contains(&index) || ",=+<>#;\"\\".contains(letter) => escaped.extend(['\\', letter]),
            _ => escaped.push(letter),
        }
    }
    escaped
}

/// An object identifier with dots. Its first number stands for two, which the library splits wrongly from 2.40 on.
fn dotted(identifier: &Oid<'_>) -> Option<String> {
    let numbers = Oid::new_relative(identifier.as_bytes().into()).to_id_string();
    let (first, rest) = numbers.split_at(numbers.find('.').unwrap_or(numbers.len()));
    let first: u64 = first.parse().ok()?;
    let root = (first / 40).min(2);
    Some(format!("{root}.{}{rest}", first - root * 40))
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
        check(&[vec![attribute(&cn, 12, "A+B>;\\")]], r"CN=A\+B\>\;\\");
        check(&[vec![attribute(&cn, 12, "  ")]], r"CN=\ \ ");
        check(&[vec![attribute(&cn, 12, "\ra\r\0b\r")]], "CN=\\\ra\r\\00b\\\r");
        check(&[vec![attribute(&cn, 27, "general")]], "CN=general");
        check(&[vec![attribute(&cn, 3, "\0x")]], "CN=#03020078");
        check(&[vec![attribute(&[0x55, 4, 5], 19, "42")]], "2.5.4.5=#13023432");
        check(&[vec![attribute(&[0x88, 0x37, 1], 19, "42")]], "2.999.1=#13023432");
    }

    /// Java 17 reads these types as UTF-8. Java 25 reads them in their own encodings.
    #[test]
    fn older_string_types_are_decoded() {
        let check = |tag, value: &[u8], expected| {
            let attribute = der(0x30, &[der(6, &[0x55, 4, 3]), der(tag, value)].concat());
            assert_eq!(subject_name(&der(0x31, &attribute)).as_deref(), Some(expected));
        };
        check(30, b"\0\xD6\0l", "CN=Öl");
        check(20, b"\xD6l", "CN=Öl");
    }

    #[test]
    fn a_malformed_name_has_no_text() {
        assert_eq!(subject_name(&[0x31, 9, 0]), None);
        let attributes = [attribute(&[0x55, 4, 3], 12, "ann"), der(0x30, &[6])].concat();
        assert_eq!(subject_name(&der(0x31, &attributes)), None);
    }
}
