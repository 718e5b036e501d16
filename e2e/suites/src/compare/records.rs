//! Record batches of version 2 as JSON. A request may contain any wrong field, and text in place of a batch.

use super::decode::Reader;
use super::encode::UNKNOWN_ID;
use super::text;
use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

/// Fields of the batch header after the CRC, with their sizes in bytes.
const BODY: [(&str, usize); 8] = [
    ("Attributes", 2),
    ("LastOffsetDelta", 4),
    ("BaseTimestamp", 8),
    ("MaxTimestamp", 8),
    ("ProducerId", 8),
    ("ProducerEpoch", 2),
    ("BaseSequence", 4),
    ("RecordCount", 4),
];

/// Bytes of a batch up to the end of its length.
const LENGTH_END: usize = 12;

const COMPRESSION: i64 = 7;

/// Encodes a list of batches. Omitted fields fit the records.
pub fn encode(batches: &Value) -> Result<Vec<u8>> {
    match batches {
        Value::String(text) => Ok(text::to_bytes(text)),
        Value::Array(batches) => Ok(batches.iter().map(batch).collect::<Result<Vec<_>>>()?.concat()),
        _ => bail!("{batches} is neither a list of batches nor text"),
    }
}

fn batch(batch: &Value) -> Result<Vec<u8>> {
    let none = Vec::new();
    let records = batch["Records"].as_array().unwrap_or(&none);
    let field = |name: &str, default: i64| match &batch[name] {
        Value::Null => default,
        value => value.as_i64().unwrap_or(UNKNOWN_ID),
    };
    let count = records.len() as i64;
    let base = field("BaseTimestamp", -1);
    let latest = records.iter().filter_map(|record| record["TimestampDelta"].as_i64()).max();
    let mut body = Vec::new();
    for (name, size) in BODY {
        let default = match name {
            "Attributes" => 0,
            "LastOffsetDelta" => count - 1,
            "BaseTimestamp" => base,
            "MaxTimestamp" => base + latest.unwrap_or(0),
            "RecordCount" => count,
            _ => -1,
        };
        put(&mut body, field(name, default), size);
    }
    for (index, record) in records.iter().enumerate() {
        let encoded = self::record(record, index as i64)?;
        put_varint(&mut body, encoded.len() as i64);
        body.extend(encoded);
    }
    let mut out = Vec::new();
    put(&mut out, field("BaseOffset", 0), 8);
    put(&mut out, field("BatchLength", body.len() as i64 + 9), 4);
    put(&mut out, field("PartitionLeaderEpoch", -1), 4);
    put(&mut out, field("Magic", 2), 1);
    put(&mut out, field("Crc", i64::from(crc32c::crc32c(&body))), 4);
    out.extend(body);
    Ok(out)
}

fn record(record: &Value, index: i64) -> Result<Vec<u8>> {
    let mut out = vec![0];
    put_varint(&mut out, record["TimestampDelta"].as_i64().unwrap_or(0));
    put_varint(&mut out, record["OffsetDelta"].as_i64().unwrap_or(index));
    put_text(&mut out, &record["Key"]);
    put_text(&mut out, &record["Value"]);
    let none = Vec::new();
    let headers = record["Headers"].as_array().unwrap_or(&none);
    put_varint(&mut out, headers.len() as i64);
    for header in headers {
        put_text(&mut out, &header["Key"]);
        put_text(&mut out, &header["Value"]);
    }
    Ok(out)
}

fn put(out: &mut Vec<u8>, number: i64, size: usize) {
    out.extend(&number.to_be_bytes()[8 - size..]);
}

fn put_text(out: &mut Vec<u8>, value: &Value) {
    match value.as_str() {
        Some(value) => {
            let bytes = text::to_bytes(value);
            put_varint(out, bytes.len() as i64);
            out.extend(bytes);
        }
        None => put_varint(out, -1),
    }
}

fn put_varint(out: &mut Vec<u8>, number: i64) {
    put_uvarint(out, ((number << 1) ^ (number >> 63)).cast_unsigned());
}

pub fn put_uvarint(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Decodes the batches of a fetched partition. The last one may be incomplete.
pub fn decode(bytes: &[u8]) -> Result<Value> {
    let mut reader = Reader(bytes);
    let mut batches = Vec::new();
    while !reader.0.is_empty() {
        let length = reader.0.get(8..LENGTH_END).map(|length| Reader(length).number(4)).transpose()?;
        let size = LENGTH_END.saturating_add(usize::try_from(length.unwrap_or(-1)).unwrap_or(usize::MAX));
        if size > reader.0.len() {
            batches.push(json!({ "IncompleteBytes": reader.0.len() }));
            break;
        }
        batches.push(decode_batch(reader.take(size)?).context("a fetched batch")?);
    }
    Ok(Value::Array(batches))
}

fn decode_batch(bytes: &[u8]) -> Result<Value> {
    let mut reader = Reader(bytes);
    let mut batch = json!({ "BaseOffset": reader.number(8)? });
    reader.take(4)?;
    batch["PartitionLeaderEpoch"] = json!(reader.number(4)?);
    batch["Magic"] = json!(reader.number(1)?);
    let crc = reader.number(4)? & 0xffff_ffff;
    if crc != i64::from(crc32c::crc32c(reader.0)) {
        batch["Crc"] = json!("wrong");
    }
    for (name, size) in BODY {
        batch[name] = json!(reader.number(size)?);
    }
    // Two correct programs may compress the same records to different bytes.
    batch["Records"] = match batch["Attributes"].as_i64().unwrap_or(0) & COMPRESSION {
        0 => decode_records(&mut reader)?,
        _ => json!("(compressed)"),
    };
    Ok(batch)
}

fn decode_records(reader: &mut Reader<'_>) -> Result<Value> {
    let mut records = Vec::new();
    while !reader.0.is_empty() {
        let length = varint(reader)? as usize;
        let mut record = Reader(reader.take(length)?);
        record.take(1)?;
        let (timestamp, offset) = (varint(&mut record)?, varint(&mut record)?);
        let (key, value) = (read_text(&mut record)?, read_text(&mut record)?);
        let mut headers = Vec::new();
        for _ in 0..varint(&mut record)? {
            headers.push(json!({ "Key": read_text(&mut record)?, "Value": read_text(&mut record)? }));
        }
        records.push(json!({
            "TimestampDelta": timestamp, "OffsetDelta": offset, "Key": key, "Value": value, "Headers": headers
        }));
    }
    Ok(Value::Array(records))
}

fn varint(reader: &mut Reader<'_>) -> Result<i64> {
    let value = reader.uvarint()?;
    Ok((value >> 1).cast_signed() ^ -(value & 1).cast_signed())
}

fn read_text(reader: &mut Reader<'_>) -> Result<Value> {
    match usize::try_from(varint(reader)?) {
        Ok(length) => Ok(json!(text::from_bytes(reader.take(length)?))),
        Err(_) => Ok(Value::Null),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_survive_as_json() {
        let sent = json!([{ "BaseTimestamp": 5, "Records": [
            { "Key": "k", "Value": "v", "Headers": [{ "Key": "h", "Value": null }] },
            { "TimestampDelta": 3, "Value": "0x00" },
        ] }]);
        let read = &decode(&encode(&sent).unwrap()).unwrap()[0];
        let header = ["BaseTimestamp", "MaxTimestamp", "LastOffsetDelta", "RecordCount", "ProducerId"];
        assert_eq!(header.map(|name| read[name].as_i64()), [5, 8, 1, 2, -1].map(Some));
        assert_eq!(read["Records"][0]["Headers"], sent[0]["Records"][0]["Headers"]);
        assert_eq!((&read["Records"][1]["Value"], &read["Crc"]), (&json!("0x00"), &Value::Null));
    }

    #[test]
    fn wrong_checksums_and_incomplete_batches_are_visible() {
        let bytes = encode(&json!([{ "Crc": 1, "Records": [{ "Value": "v" }] }])).unwrap();
        assert_eq!(decode(&bytes).unwrap()[0]["Crc"], "wrong");
        assert_eq!(decode(&bytes[..20]).unwrap(), json!([{ "IncompleteBytes": 20 }]));
    }
}
