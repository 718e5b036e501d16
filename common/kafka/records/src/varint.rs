//! Zig-zag variable-length integers as in records: seven bits per byte, least significant first.

use klamm_types::Buf;
use std::ops::Deref;

pub(crate) fn put(buffer: &mut Vec<u8>, value: i64) {
    let mut bits = ((value << 1) ^ (value >> 63)) as u64;
    while bits >= 0x80 {
        buffer.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    buffer.push(bits as u8);
}

pub(crate) fn size(value: i64) -> usize {
    let bits = ((value << 1) ^ (value >> 63)) as u64;
    (64 - (bits | 1).leading_zeros() as usize).div_ceil(7)
}

/// Returns `None` if the bytes end early or the number has more than 64 bits.
pub(crate) fn get<B: Buf + Deref<Target = [u8]>>(bytes: &mut B) -> Option<i64> {
    let mut bits = 0u64;
    for (index, byte) in bytes.iter().enumerate().take(10) {
        if index == 9 && *byte > 1 {
            return None;
        }
        bits |= u64::from(byte & 0x7f) << (7 * index);
        if byte & 0x80 == 0 {
            bytes.advance(index + 1);
            return Some((bits >> 1) as i64 ^ -((bits & 1) as i64));
        }
    }
    None
}

/// Reads a number of at most `width` bits from single bytes. Returns `None` if they end early or it is wider.
#[inline(always)]
pub(crate) fn read(width: u32, mut next: impl FnMut() -> Option<u8>) -> Option<i64> {
    let mut byte = next()?;
    let (mut bits, mut shift) = (u64::from(byte & 0x7f), 7);
    while byte >= 0x80 {
        byte = next()?;
        // the last possible byte has the remaining bits, and no bit that announces another byte
        if shift + 7 > width && byte >> (width - shift) != 0 {
            return None;
        }
        bits |= u64::from(byte & 0x7f) << shift;
        shift += 7;
    }
    Some((bits >> 1) as i64 ^ -((bits & 1) as i64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::Bytes;

    #[test]
    fn round_trips() {
        for value in
            [0, -1, 1, 63, 64, -64, -65, 300, i64::from(i32::MAX), i64::from(i32::MIN), i64::MAX, i64::MIN]
        {
            let mut buffer = Vec::new();
            put(&mut buffer, value);
            assert_eq!(size(value), buffer.len(), "{value}");
            let read = |width| {
                let mut bytes = buffer.iter().copied();
                read(width, || bytes.next())
            };
            assert_eq!((read(64), read(32)), (Some(value), i32::try_from(value).ok().map(i64::from)));
            assert_eq!(get(&mut Bytes::from(buffer)), Some(value));
        }
        assert_eq!(get(&mut Bytes::from_static(&[0xff; 10])), None);
        assert_eq!(get(&mut Bytes::from_static(&[0x80])), None);
    }
}
