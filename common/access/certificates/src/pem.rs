//! PEM text. As in Kafka, blanks may replace line breaks, because the text can be the value of a setting.

use crate::{StoreError, encrypted_key};
use base64::{Engine, prelude::BASE64_STANDARD};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

/// The content between a BEGIN and an END line.
pub struct Section {
    pub label: String,
    pub content: Vec<u8>,
}

/// Returns all sections. Text outside of them is ignored, and so are the byte order marks and null bytes of UTF-16.
pub fn sections(text: &[u8]) -> Result<Vec<Section>, StoreError> {
    let ascii: String =
        text.iter().filter(|byte| byte.is_ascii() && **byte != 0).copied().map(char::from).collect();
    let mut sections = Vec::new();
    let mut rest = ascii.as_str();
    while let Some((_, from_label)) = rest.split_once(BEGIN) {
        let (label, body) =
            from_label.split_once(DASHES).ok_or(StoreError::Damaged("a BEGIN line has no end"))?;
        let (body, after) = body.split_once(END).ok_or(StoreError::Damaged("an END line is missing"))?;
        sections.push(Section { label: label.to_owned(), content: decode(body)? });
        rest = after;
    }
    if sections.is_empty() {
        Err(StoreError::Damaged("it is no PEM text: it has no BEGIN line"))
    } else {
        Ok(sections)
    }
}

pub fn certificates(sections: &[Section]) -> Vec<Vec<u8>> {
    let certificates =
        sections.iter().filter(|one| matches!(one.label.as_str(), "CERTIFICATE" | "X509 CERTIFICATE"));
    certificates.map(|one| one.content.clone()).collect()
}

/// Returns the first private key, decrypted.
pub fn private_key(sections: &[Section], password: Option<&str>) -> Result<Vec<u8>, StoreError> {
    let key = sections.iter().find(|one| one.label.ends_with("PRIVATE KEY")).ok_or(StoreError::NoKey)?;
    if key.label.starts_with("ENCRYPTED") {
        encrypted_key::decrypt(&key.content, password)
    } else {
        Ok(key.content.clone())
    }
}

fn decode(body: &str) -> Result<Vec<u8>, StoreError> {
    if body.contains("Proc-Type:") {
        return Err(StoreError::Unsupported(
            "its key has the older encryption of OpenSSL: convert it with `openssl pkcs8 -topk8`",
        ));
    }
    let digits: String = body.split_ascii_whitespace().collect();
    BASE64_STANDARD.decode(digits).map_err(|_| StoreError::Damaged("its Base64 text is invalid"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_form_of_the_text_does_not_matter() {
        let check = |text: &[u8]| {
            let sections = sections(text).expect("it is valid");
            let found: Vec<_> =
                sections.iter().map(|one| (one.label.as_str(), one.content.as_slice())).collect();
            assert_eq!(found, [("CERTIFICATE", &b"abc"[..]), ("PRIVATE KEY", b"defg")]);
        };
        let text = "Bag Attributes\n-----BEGIN CERTIFICATE-----\nYW\nJj\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\nZGVmZw==\n-----END PRIVATE KEY-----\n";
        check(text.as_bytes());
        check(text.replace('\n', "\r\n").as_bytes());
        check(text.replace('\n', " ").as_bytes());
        check(text.trim_end().as_bytes());
        check(format!("\u{FEFF}{text}").as_bytes());
        check(&format!("\u{FEFF}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>());
    }

    #[test]
    fn errors_say_what_is_wrong() {
        let check = |text: &str, expected: &str| {
            assert_eq!(sections(text.as_bytes()).map(|_| ()).unwrap_err().to_string(), expected);
        };
        check("", "it is damaged: it is no PEM text: it has no BEGIN line");
        check("-----BEGIN A-----\nYWJj\n", "it is damaged: an END line is missing");
        check("-----BEGIN A-----\nYW!j\n-----END A-----", "it is damaged: its Base64 text is invalid");
        check(
            "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nYWJj\n-----END RSA PRIVATE KEY-----",
            "its key has the older encryption of OpenSSL: convert it with `openssl pkcs8 -topk8`",
        );
    }
}
