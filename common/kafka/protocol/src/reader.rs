//! Decoder of the fields of a message. Strings and bytes share the input buffer. An array is allocated only if the
//! remaining bytes can contain its elements.

use crate::{DecodeError, ELEMENT_TEXT_BYTES, Records, RequestLimit, STRING_BYTES_MAX};
use klamm_types::{Bytes, Str, Uuid};

pub(crate) type DecodeResult<T> = Result<T, DecodeError>;

/// A position in the bytes of a message.
#[derive(Clone, Debug)]
pub struct Reader {
    bytes: Bytes,
    at: usize,
    end: usize,
    /// The elements so far, as [`RequestLimit::elements`] counts them.
    elements: usize,
    elements_max: usize,
    string_bytes_max: usize,
    /// The longest string so far of the current structure and of those around it.
    longest_string: usize,
}

macro_rules! numbers {
    ($($name:ident),*) => {$(
        pub(crate) fn $name(&mut self) -> DecodeResult<$name> {
            Ok($name::from_be_bytes(self.array_of()?))
        }
    )*};
}

impl Reader {
    #[must_use]
    pub fn new(bytes: Bytes) -> Self {
        let end = bytes.len();
        let (elements_max, string_bytes_max) = (usize::MAX, usize::MAX);
        Self { bytes, at: 0, end, elements: 0, elements_max, string_bytes_max, longest_string: 0 }
    }

    /// Applies the limit of a request to the remaining bytes.
    pub(crate) fn with_limit(self, limit: RequestLimit) -> DecodeResult<Self> {
        check_limit(self.remaining(), limit.bytes.unwrap_or(usize::MAX), "bytes")?;
        let (elements_max, string_bytes_max) = (limit.elements, STRING_BYTES_MAX);
        Ok(Self { elements: 0, elements_max, string_bytes_max, longest_string: 0, ..self })
    }

    #[must_use]
    pub fn remaining(&self) -> usize {
        self.end - self.at
    }

    /// Returns the remaining bytes.
    #[must_use]
    pub fn rest(self) -> Bytes {
        self.bytes.slice(self.at..self.end)
    }

    /// Checks that no bytes remain.
    pub fn finish(&self) -> Result<(), DecodeError> {
        match self.remaining() {
            0 => Ok(()),
            count => Err(DecodeError::TrailingBytes { at: self.at, count }),
        }
    }

    numbers!(i8, i16, i32, i64, u16, f64);

    pub(crate) fn bool(&mut self) -> DecodeResult<bool> {
        Ok(self.i8()? != 0)
    }

    pub(crate) fn uuid(&mut self) -> DecodeResult<Uuid> {
        Ok(Uuid(self.array_of()?))
    }

    /// Reads an unsigned variable-length number: seven bits per byte, least significant first (KIP-482).
    pub fn uvarint(&mut self) -> Result<u32, DecodeError> {
        let at = self.at;
        let mut value = 0u32;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.array_of()?;
            if shift == 28 && byte > 0x0f {
                return Err(DecodeError::BadVarint { at });
            }
            value |= u32::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                break;
            }
        }
        Ok(value)
    }

    pub(crate) fn str(&mut self, flexible: bool) -> DecodeResult<Str> {
        let at = self.at;
        self.nullable_str(flexible)?.ok_or(DecodeError::Null { at })
    }

    pub(crate) fn nullable_str(&mut self, flexible: bool) -> DecodeResult<Option<Str>> {
        let length = if flexible { self.compact_length()? } else { self.short_length()? };
        let Some(length) = length else { return Ok(None) };
        let at = self.at;
        let text = self.slice(length)?;
        check_limit(length, self.string_bytes_max, "bytes in one string")?;
        self.longest_string = self.longest_string.max(length);
        Str::from_utf8(text).map(Some).map_err(|_| DecodeError::NotUtf8 { at })
    }

    pub(crate) fn bytes(&mut self, flexible: bool) -> DecodeResult<Bytes> {
        let at = self.at;
        self.nullable_bytes(flexible)?.ok_or(DecodeError::Null { at })
    }

    pub(crate) fn nullable_bytes(&mut self, flexible: bool) -> DecodeResult<Option<Bytes>> {
        self.length(flexible)?.map(|length| self.slice(length)).transpose()
    }

    pub(crate) fn records(&mut self, flexible: bool) -> DecodeResult<Records> {
        Ok(Records::Bytes(self.bytes(flexible)?))
    }

    pub(crate) fn nullable_records(&mut self, flexible: bool) -> DecodeResult<Option<Records>> {
        Ok(self.nullable_bytes(flexible)?.map(Records::Bytes))
    }

    /// Reads an array. Each element has at least `least` bytes.
    pub(crate) fn array<T>(
        &mut self,
        flexible: bool,
        least: usize,
        element: impl FnMut(&mut Self) -> DecodeResult<T>,
    ) -> DecodeResult<Vec<T>> {
        let at = self.at;
        self.nullable_array(flexible, least, element)?.ok_or(DecodeError::Null { at })
    }

    pub(crate) fn nullable_array<T>(
        &mut self,
        flexible: bool,
        least: usize,
        mut element: impl FnMut(&mut Self) -> DecodeResult<T>,
    ) -> DecodeResult<Option<Vec<T>>> {
        let at = self.at;
        let Some(count) = self.length(flexible)? else { return Ok(None) };
        let remaining = self.remaining();
        if count > remaining / least.max(1) {
            return Err(DecodeError::BadLength { at, length: count as i64, remaining });
        }
        let outer_string = self.longest_string;
        let counted = count.saturating_mul(1 + outer_string / ELEMENT_TEXT_BYTES);
        self.elements = self.elements.saturating_add(counted);
        check_limit(self.elements, self.elements_max, "elements")?;
        let mut elements = Vec::with_capacity(count);
        for _ in 0..count {
            elements.push(element(self)?);
            self.longest_string = outer_string;
        }
        Ok(Some(elements))
    }

    /// Reads a structure that may be null. The first byte tells whether it is (KIP-893).
    pub(crate) fn nullable<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> DecodeResult<T>,
    ) -> DecodeResult<Option<T>> {
        if self.i8()? < 0 { Ok(None) } else { read(self).map(Some) }
    }

    /// Reads a structure that may be null and is a tagged field. There, Kafka marks null with 0 in place of −1.
    pub(crate) fn tagged_nullable<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> DecodeResult<T>,
    ) -> DecodeResult<Option<T>> {
        if self.i8()? == 0 { Ok(None) } else { read(self).map(Some) }
    }

    /// Reads the tagged fields at the end of a flexible structure. `known` reads a field and returns true, or returns
    /// false if it does not know the tag; the field is then skipped.
    pub(crate) fn tagged(
        &mut self,
        mut known: impl FnMut(&mut Self, u32) -> DecodeResult<bool>,
    ) -> DecodeResult<()> {
        for _ in 0..self.uvarint()? {
            let tag = self.uvarint()?;
            let size = self.uvarint()? as usize;
            self.need(size)?;
            let end = self.at + size;
            let outer = std::mem::replace(&mut self.end, end);
            if !known(self, tag)? {
                self.at = end;
            }
            if self.at != end {
                return Err(DecodeError::BadTagSize { tag, at: self.at, end });
            }
            self.end = outer;
        }
        Ok(())
    }

    fn length(&mut self, flexible: bool) -> DecodeResult<Option<usize>> {
        if flexible {
            return self.compact_length();
        }
        let at = self.at;
        let length = self.i32()?;
        self.checked(at, i64::from(length))
    }

    fn short_length(&mut self) -> DecodeResult<Option<usize>> {
        let at = self.at;
        let length = self.i16()?;
        self.checked(at, i64::from(length))
    }

    fn compact_length(&mut self) -> DecodeResult<Option<usize>> {
        Ok((self.uvarint()? as usize).checked_sub(1))
    }

    /// −1 means null. Other negative lengths are invalid.
    fn checked(&self, at: usize, length: i64) -> DecodeResult<Option<usize>> {
        match length {
            -1 => Ok(None),
            0.. => Ok(Some(length as usize)),
            _ => Err(DecodeError::BadLength { at, length, remaining: self.remaining() }),
        }
    }

    fn need(&self, needed: usize) -> DecodeResult<()> {
        let remaining = self.remaining();
        if needed > remaining {
            return Err(DecodeError::UnexpectedEnd { at: self.at, needed, remaining });
        }
        Ok(())
    }

    fn slice(&mut self, length: usize) -> DecodeResult<Bytes> {
        self.need(length)?;
        let start = self.at;
        self.at += length;
        Ok(self.bytes.slice(start..self.at))
    }

    fn array_of<const N: usize>(&mut self) -> DecodeResult<[u8; N]> {
        self.need(N)?;
        let mut array = [0; N];
        array.copy_from_slice(&self.bytes[self.at..self.at + N]);
        self.at += N;
        Ok(array)
    }
}

fn check_limit(count: usize, max: usize, unit: &'static str) -> DecodeResult<()> {
    if count > max { Err(DecodeError::ExceedsLimit { unit, max }) } else { Ok(()) }
}
