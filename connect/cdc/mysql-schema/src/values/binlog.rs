//! The cells of row images.

use super::{
    Codec, decimal, json,
    time::{self, Civil},
};
use crate::{
    error::{Error, Result},
    input::{Input, big_endian, little_endian},
    table::Type,
    table_map::Storage,
};
use flate2::bufread::{DeflateDecoder, ZlibDecoder};
use klamm_cdc::types::SECOND;
use klamm_connect_core::Value;
use std::io::Read;

impl Storage {
    /// Returns the next cell, without its length.
    pub fn take_cell<'a>(&self, input: &mut &'a [u8]) -> Result<&'a [u8]> {
        let fraction = self.size.div_ceil(2);
        let length = match self.kind {
            Type::Integer(width) => width.into(),
            Type::Float => 4,
            Type::Double => 8,
            Type::Decimal => decimal::width(self.size, self.scale),
            Type::Bit => self.size.div_ceil(8),
            Type::Enum | Type::Set => self.size,
            Type::Year => 1,
            Type::Date | Type::Time => 3 + fraction,
            Type::Timestamp => 4 + fraction,
            Type::DateTime if self.legacy => 8,
            Type::DateTime => 5 + fraction,
            Type::Char | Type::VarChar => match input.unsigned(if self.size < 256 { 1 } else { 2 })? as usize
            {
                length if length <= self.size => length,
                _ => return Err(Error::Damaged("row: a string is longer than its column")),
            },
            _ => input.unsigned(self.size)? as usize,
        };

        input.slice(length)
    }
}

impl Codec {
    /// Converts a result of [`Storage::take_cell`].
    pub fn binlog_value(&self, storage: &Storage, mut cell: &[u8]) -> Result<Value> {
        match storage.kind {
            Type::Integer(_) if self.column.unsigned => self.integer(little_endian(cell).into()),
            Type::Integer(width) => self.integer(cell.signed(width.into())?.into()),
            Type::Float => Ok(self.float(f32::from_bits(little_endian(cell) as u32).into())),
            Type::Double => Ok(self.float(f64::from_bits(little_endian(cell)))),
            Type::Decimal => self.decimal(decimal::decode(cell, storage.size, storage.scale)?),
            Type::Bit => Ok(self.bits(big_endian(cell))),
            Type::Enum | Type::Set => self.members(little_endian(cell)),
            Type::Json => json::from_binary(cell).map(Value::String),

            Type::Year if cell == [0] => self.integer(0),
            Type::Year => self.integer(1900 + i128::from(cell.byte()?)),
            Type::Date => self.date(Civil::of_date_bits(little_endian(cell) as i64)),
            Type::Time if storage.legacy => self.time(time::duration_of_digits(cell.signed(3)?)?),
            Type::Time => self.time(time::duration_of_packed(time::unpack(cell, 3))?),
            Type::DateTime if storage.legacy => self.date(Civil::of_digits(cell.signed(8)?)),
            Type::DateTime => self.date(Civil::of_packed(time::unpack(cell, 5))),
            Type::Timestamp => {
                let seconds = if storage.legacy { cell.unsigned(4)? } else { big_endian(cell.slice(4)?) };
                let micros = seconds as i64 * SECOND + time::fraction(big_endian(cell), cell.len());
                self.instant(micros).filter(|_| micros != 0).map_or_else(|| self.date(Civil::default()), Ok)
            }

            _ if storage.compressed => self.bytes(&decompress(cell)?),
            _ => self.bytes(cell),
        }
    }
}

/// The header of MariaDB's `COMPRESSED` has the method, a flag for raw deflate, and the width of the plain length.
fn decompress(cell: &[u8]) -> Result<Vec<u8>> {
    let Some((header, mut rest)) = cell.split_first() else { return Ok(Vec::new()) };
    if *header == 0 {
        return Ok(rest.to_vec());
    }

    let length = big_endian(rest.slice((header & 7).into())?);
    let mut plain = Vec::new();
    let read = match header >> 3 {
        0b1_0000 => ZlibDecoder::new(rest).take(length + 1).read_to_end(&mut plain).ok(),
        0b1_0001 => DeflateDecoder::new(rest).take(length + 1).read_to_end(&mut plain).ok(),
        _ => None,
    };

    if read == Some(length as usize) { Ok(plain) } else { Err(Error::Damaged("compressed value")) }
}
