//! The fields of PostgreSQL's messages. All numbers are big-endian.

use crate::lsn::Lsn;

/// PostgreSQL counts time from 2000.
pub const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// Why a message cannot be read. It never contains a value of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    #[error("it ends too early")]
    Truncated,
    #[error("it has bytes after its end")]
    TrailingBytes,
    #[error("it has text that is not UTF-8")]
    Encoding,
    #[error("it has the unknown {0} {1:#04x}")]
    Unknown(&'static str, u8),
    #[error("{0}")]
    Inconsistent(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub fn bytes(&mut self, count: usize) -> Result<&'a [u8], Damage> {
        self.0.split_off(..count).ok_or(Damage::Truncated)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Damage> {
        let (bytes, rest) = self.0.split_first_chunk().ok_or(Damage::Truncated)?;
        self.0 = rest;
        Ok(*bytes)
    }

    pub fn u8(&mut self) -> Result<u8, Damage> {
        self.array().map(u8::from_be_bytes)
    }

    pub fn u16(&mut self) -> Result<u16, Damage> {
        self.array().map(u16::from_be_bytes)
    }

    pub fn u32(&mut self) -> Result<u32, Damage> {
        self.array().map(u32::from_be_bytes)
    }

    pub fn lsn(&mut self) -> Result<Lsn, Damage> {
        self.array().map(u64::from_be_bytes).map(Lsn)
    }

    /// Returns microseconds since 1970.
    pub fn time(&mut self) -> Result<i64, Damage> {
        let micros = i64::from_be_bytes(self.array()?);
        micros.checked_add(EPOCH_MICROS).ok_or(Damage::Inconsistent("its time is out of range"))
    }

    pub fn text(&mut self, length: usize) -> Result<&'a str, Damage> {
        klamm_cdc::types::utf8(self.bytes(length)?).ok_or(Damage::Encoding)
    }

    /// Reads text that ends with a zero byte.
    pub fn name(&mut self) -> Result<&'a str, Damage> {
        let length = self.0.iter().position(|byte| *byte == 0).ok_or(Damage::Truncated)?;
        let name = self.text(length)?;

        self.u8()?;
        Ok(name)
    }

    pub fn finish(self) -> Result<(), Damage> {
        if self.0.is_empty() { Ok(()) } else { Err(Damage::TrailingBytes) }
    }
}
