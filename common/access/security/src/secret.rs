//! Values that must not appear in logs.

use std::fmt;
use subtle::{Choice, ConstantTimeEq as _};

/// A password, key or token. `Debug` prints no part of it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret<T>(T);

impl<T> Secret<T> {
    #[must_use]
    pub fn new(value: T) -> Self {
        Self(value)
    }

    /// The value, for its one purpose. It must not be printed.
    #[must_use]
    pub fn expose(&self) -> &T {
        &self.0
    }
}

impl<T: AsRef<[u8]>> Secret<T> {
    /// Compares the secret with the bytes that a client sent. The time depends on the length of `sent` only.
    #[must_use]
    pub fn matches(&self, sent: &[u8]) -> bool {
        let own = self.0.as_ref();
        let mut equal = Choice::from(u8::from(own.len() == sent.len()));
        for (index, byte) in sent.iter().enumerate() {
            equal &= byte.ct_eq(own.get(index).unwrap_or(&0));
        }
        equal.into()
    }
}

impl<T> fmt::Debug for Secret<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_matches_only_itself_and_is_not_printed() {
        let secret = Secret::new("abc");
        for (sent, expected) in [("abc", true), ("abd", false), ("ab", false), ("abc\0", false), ("", false)]
        {
            assert_eq!(secret.matches(sent.as_bytes()), expected, "{sent}");
        }
        assert!(Secret::new("").matches(b""));
        assert_eq!(format!("{secret:?}"), "[hidden]");
    }
}
