//! The subject of an X.509 certificate as text.

use std::fmt::Write as _;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the certificate has no readable subject")]
pub struct InvalidCertificate;

/// One element of DER.
struct Element<'a> {
    tag: u8,
    content: &'a [u8],
    /// Tag, length and content.
    all: &'a [u8],
}

const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const OBJECT_IDENTIFIER: u8 = 0x06;
/// Tag of the version, which old certificates do not have.
const VERSION: u8 = 0xa0;
/// Serial number, algorithm, issuer and validity.
const FIELDS_BEFORE_SUBJECT: usize = 4;

/// Subject of a certificate in DER, as Java's `X500Principal.getName()` writes it (RFC 2253), for example `CN=alice,O=Example`.
pub fn subject_of(certificate: &[u8]) -> Result<String, InvalidCertificate> {
    find_subject(certificate).and_then(write_name).ok_or(InvalidCertificate)
}

fn find_subject(certificate: &[u8]) -> Option<&[u8]> {
    let mut outer = read(certificate, SEQUENCE)?;
    let mut fields = take(&mut outer).filter(|one| one.tag == SEQUENCE)?.content;
    if fields.first() == Some(&VERSION) {
        take(&mut fields)?;
    }
    for _ in 0..FIELDS_BEFORE_SUBJECT {
        take(&mut fields)?;
    }
    take(&mut fields).filter(|one| one.tag == SEQUENCE).map(|subject| subject.content)
}

/// Writes the parts of a name. RFC 2253 begins with the last one.
fn write_name(mut name: &[u8]) -> Option<String> {
    let mut parts = Vec::new();
    while !name.is_empty() {
        let mut set = take(&mut name).filter(|one| one.tag == SET)?.content;
        let mut attributes = Vec::new();
        while !set.is_empty() {
            attributes.push(write_attribute(take(&mut set).filter(|one| one.tag == SEQUENCE)?.content)?);
        }
        parts.push(attributes.join("+"));
    }
    parts.reverse();
    Some(parts.join(","))
}

fn write_attribute(mut attribute: &[u8]) -> Option<String> {
    let identifier = take(&mut attribute).filter(|one| one.tag == OBJECT_IDENTIFIER)?.content;
    let value = take(&mut attribute)?;
    let keyword = keyword(identifier);
    let mut text = keyword.map_or_else(|| write_identifier(identifier), str::to_owned);
    text.push('=');
    if keyword.is_some() && is_string(value.tag) {
        escape(&String::from_utf8_lossy(value.content), &mut text);
    } else {
        text.push('#');
        value.all.iter().for_each(|byte| write!(text, "{byte:02x}").expect("a String takes any text"));
    }
    Some(text)
}

/// Types that RFC 2253 names. All others are written as numbers.
fn keyword(identifier: &[u8]) -> Option<&'static str> {
    Some(match identifier {
        [0x55, 4, 3] => "CN",
        [0x55, 4, 6] => "C",
        [0x55, 4, 7] => "L",
        [0x55, 4, 8] => "ST",
        [0x55, 4, 9] => "STREET",
        [0x55, 4, 10] => "O",
        [0x55, 4, 11] => "OU",
        [0x09, 0x92, 0x26, 0x89, 0x93, 0xf2, 0x2c, 0x64, 1, 25] => "DC",
        [0x09, 0x92, 0x26, 0x89, 0x93, 0xf2, 0x2c, 0x64, 1, 1] => "UID",
        _ => return None,
    })
}

/// Writes an object identifier with dots. Its first byte holds two numbers.
fn write_identifier(identifier: &[u8]) -> String {
    let mut numbers = Vec::new();
    let mut number = 0u64;
    for byte in identifier {
        number = number << 7 | u64::from(byte & 0x7f);
        if byte & 0x80 == 0 {
            if numbers.is_empty() {
                let first = (number / 40).min(2);
                numbers.push(first.to_string());
                number -= first * 40;
            }
            numbers.push(number.to_string());
            number = 0;
        }
    }
    numbers.join(".")
}

/// UTF8String, PrintableString, T61String, IA5String, GeneralString, UniversalString or BMPString. Java reads all as UTF-8.
fn is_string(tag: u8) -> bool {
    matches!(tag, 12 | 19 | 20 | 22 | 27 | 28 | 30)
}

/// Puts a backslash before special characters, and before spaces at both ends.
fn escape(value: &str, text: &mut String) {
    let is_space = |character: char| matches!(character, ' ' | '\r');
    let start = value.len() - value.trim_start_matches(is_space).len();
    let end = value.trim_end_matches(is_space).len();
    for (index, character) in value.char_indices() {
        let at_an_end = index < start || index >= end;
        match character {
            '\0' => text.push_str("\\00"),
            _ if at_an_end || ",=+<>#;\"\\".contains(character) => text.extend(['\\', character]),
            _ => text.push(character),
        }
    }
}

fn read(input: &[u8], tag: u8) -> Option<&[u8]> {
    let mut input = input;
    take(&mut input).filter(|one| one.tag == tag).map(|one| one.content)
}

/// Reads one element and moves `input` behind it.
fn take<'a>(input: &mut &'a [u8]) -> Option<Element<'a>> {
    let (&tag, &first) = (input.first()?, input.get(1)?);
    let (header, length) = if first < 0x80 {
        (2, usize::from(first))
    } else {
        let bytes =
            input.get(2..2 + usize::from(first & 0x7f)).filter(|bytes| (1..=4).contains(&bytes.len()))?;
        (2 + bytes.len(), bytes.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)))
    };
    let all = input.get(..header.checked_add(length)?)?;
    *input = &input[all.len()..];
    Some(Element { tag, content: &all[header..], all })
}
