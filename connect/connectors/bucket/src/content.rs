//! The content of one object. It is compressed when it is complete, because a compressor for each open object would
//! take more memory than the records of many small ones.

use apache_avro::Codec;
use klamm_connect_columns::{LogicalTypes, Rows};
use klamm_connect_converters::{avro, json};
use klamm_connect_core::{Data, DataError, Kind, Schema, SchemaRef, Value};
use parquet::{arrow::ArrowWriter, basic::Compression, file::properties::WriterProperties};
use std::{error::Error, io::Write};

/// Readers decompress a whole block of Avro at once.
const AVRO_BLOCK_BYTES: usize = 256 * 1024;

#[derive(Clone)]
pub enum Format {
    Json { numeric_decimals: bool, gzip: Option<flate2::Compression> },
    Bytes { separator: String, extension: String, gzip: Option<flate2::Compression> },
    Avro(Codec, avro::FileStyle),
    Parquet(Compression, LogicalTypes),
}

impl Format {
    pub fn extension(&self) -> String {
        let with =
            |plain: &str, gzip: &Option<_>| format!("{plain}{}", if gzip.is_some() { ".gz" } else { "" });
        match self {
            Self::Json { gzip, .. } => with(".json", gzip),
            Self::Bytes { extension, gzip, .. } => with(extension, gzip),
            Self::Avro(..) => ".avro".to_owned(),
            Self::Parquet(Compression::SNAPPY, _) => ".snappy.parquet".to_owned(),
            Self::Parquet(Compression::GZIP(_), _) => ".gz.parquet".to_owned(),
            Self::Parquet(Compression::ZSTD(_), _) => ".zstd.parquet".to_owned(),
            Self::Parquet(..) => ".parquet".to_owned(),
        }
    }
}

pub struct Content {
    /// That of the first record.
    pub schema: Option<SchemaRef>,
    format: Format,
    body: Body,
}

enum Body {
    /// `ends` has the end of each record.
    Bytes {
        bytes: Vec<u8>,
        ends: Vec<usize>,
        avro: Option<Box<avro::Writer>>,
    },
    Rows(Box<Rows>),
}

impl Content {
    pub fn new(format: &Format, schema: Option<&SchemaRef>) -> Result<Self, DataError> {
        let required = || {
            let message =
                "Avro and Parquet need records with a schema. Use JsonFormat, or another converter.";
            schema.ok_or_else(|| DataError(message.to_owned()))
        };
        let bytes = |avro| Body::Bytes { bytes: Vec::new(), ends: Vec::new(), avro };
        let body = match format {
            Format::Json { .. } | Format::Bytes { .. } => bytes(None),
            Format::Avro(_, style) => {
                // Readers expect a record at the top, and not a union with null.
                let schema = Schema::clone(required()?);
                let optional = schema.optional && !matches!(schema.kind, Kind::Struct(_));
                bytes(Some(Box::new(avro::Writer::for_file(&schema.optional(optional), *style)?)))
            }
            Format::Parquet(_, types) => Body::Rows(Box::new(Rows::new(required()?, *types)?)),
        };
        Ok(Self { schema: schema.cloned(), format: format.clone(), body })
    }

    /// After an error the caller must truncate the content.
    pub fn push(&mut self, data: &Data) -> Result<(), DataError> {
        let (bytes, ends, writer) = match &mut self.body {
            Body::Rows(rows) => return rows.push(&data.value),
            Body::Bytes { bytes, ends, avro } => (bytes, ends, avro),
        };
        match (&self.format, writer, &data.value) {
            (_, Some(writer), value) => writer.write(value, bytes)?,
            (&Format::Json { numeric_decimals, .. }, ..) => {
                json::write(data, json::Style { numeric_decimals, defaults: false }, bytes)?;
                bytes.push(b'\n');
            }
            (Format::Bytes { separator, .. }, _, Value::Bytes(value)) => {
                bytes.extend_from_slice(value);
                bytes.extend_from_slice(separator.as_bytes());
            }
            (Format::Bytes { separator, .. }, _, Value::String(value)) => {
                bytes.extend_from_slice(value.as_bytes());
                bytes.extend_from_slice(separator.as_bytes());
            }
            _ => {
                return Err(DataError(
                    "ByteArrayFormat needs ByteArrayConverter or StringConverter".to_owned(),
                ));
            }
        }
        ends.push(bytes.len());
        Ok(())
    }

    pub fn truncate(&mut self, records: usize) {
        match &mut self.body {
            Body::Rows(rows) => rows.truncate(records),
            Body::Bytes { bytes, ends, .. } => {
                ends.truncate(records);
                bytes.truncate(ends.last().copied().unwrap_or(0));
            }
        }
    }

    pub fn bytes(&self) -> usize {
        match &self.body {
            Body::Rows(rows) => rows.bytes(),
            Body::Bytes { bytes, ends, .. } => bytes.len() + size_of_val(ends.as_slice()),
        }
    }

    pub fn finish(self) -> Result<Vec<u8>, Box<dyn Error + Send + Sync>> {
        Ok(match (self.body, self.format) {
            (Body::Rows(rows), format) => {
                let codec =
                    if let Format::Parquet(codec, _) = format { codec } else { Compression::UNCOMPRESSED };
                let (batch, properties) =
                    (rows.finish()?, WriterProperties::builder().set_compression(codec).build());
                let mut writer = ArrowWriter::try_new(Vec::new(), batch.schema(), Some(properties))?;
                writer.write(&batch)?;
                writer.into_inner()?
            }
            (Body::Bytes { bytes, ends, avro: Some(writer) }, Format::Avro(codec, _)) => {
                avro_container(writer.schema(), codec, &bytes, &ends)?
            }
            (
                Body::Bytes { bytes, .. },
                Format::Json { gzip: Some(level), .. } | Format::Bytes { gzip: Some(level), .. },
            ) => {
                let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level);
                encoder.write_all(&bytes)?;
                encoder.finish()?
            }
            (Body::Bytes { bytes, .. }, _) => bytes,
        })
    }
}

/// The library's writer takes only its own values, and would drop the attributes of the schema that it does not know.
fn avro_container(
    schema: &str,
    codec: Codec,
    records: &[u8],
    ends: &[usize],
) -> Result<Vec<u8>, apache_avro::Error> {
    // A hash makes a repeated object equal to the first, and does not occur in the records.
    let digest = ring::digest::digest(&ring::digest::SHA256, records);
    let marker = &digest.as_ref()[..16];
    let mut file = b"Obj\x01".to_vec();
    put_length(&mut file, 2);
    for text in ["avro.schema", schema, "avro.codec", codec.into()] {
        put_length(&mut file, text.len());
        file.extend_from_slice(text.as_bytes());
    }
    put_length(&mut file, 0);
    file.extend_from_slice(marker);
    let (mut start, mut rest) = (0, ends);
    while !rest.is_empty() {
        let count = rest.partition_point(|end| end - start <= AVRO_BLOCK_BYTES).max(1);
        let mut block = records[start..rest[count - 1]].to_vec();
        (start, rest) = (rest[count - 1], &rest[count..]);
        codec.compress(&mut block)?;
        put_length(&mut file, count);
        put_length(&mut file, block.len());
        file.extend_from_slice(&block);
        file.extend_from_slice(marker);
    }
    Ok(file)
}

fn put_length(file: &mut Vec<u8>, length: usize) {
    let mut zigzag = length << 1;
    while zigzag >= 0x80 {
        file.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    file.push(zigzag as u8);
}
