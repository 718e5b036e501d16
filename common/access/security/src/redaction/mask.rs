//! What a worker's REST API returns in place of a secret setting.
//!
//! A mask is `[hidden]` or `[hidden:DIGEST]`. With the digest, a client that knows the wanted value can tell whether
//! the worker has it. A weak password can be guessed from its digest, so nobody shows that to a person.

use super::HIDDEN;
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use ring::digest::SHA256;

/// The HTTP header with which a client asks for digests.
pub const DIGESTS_HEADER: &str = "klamm-digests";

const PREFIX: &str = "[hidden:";

/// Returns SHA-256 as letters, digits, `-` and `_`.
pub fn digest(bytes: &[u8]) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(ring::digest::digest(&SHA256, bytes))
}

pub fn mask_with_digest(value: &str) -> String {
    format!("{PREFIX}{}]", digest(value.as_bytes()))
}

pub fn is_mask(text: &str) -> bool {
    text == HIDDEN || (text.starts_with(PREFIX) && text.ends_with(']'))
}

/// Returns true if `shown` is this value, or has its digest. A mask without a digest proves nothing.
pub fn stands_for(shown: &str, value: &str) -> bool {
    shown == value || (is_mask(shown) && shown == mask_with_digest(value))
}
