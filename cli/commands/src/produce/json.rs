//! A record as a line of JSON, as `klamm consume -o json` and the console write it.

use anyhow::{Context, bail, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use serde::{Deserialize, de::IgnoredAny};

#[derive(Debug, Default, PartialEq, Eq)]
pub struct JsonRecord<'a> {
    pub topic: Option<String>,
    pub partition: Option<i32>,
    pub timestamp: Option<i64>,
    pub key: Field<'a>,
    pub value: Field<'a>,
    pub headers: Headers,
    /// The line has an offset, so it is a record of some cluster, and no person has written it.
    pub is_exported: bool,
    /// The console has found its transaction aborted or open, or has not found the outcome.
    pub is_uncommitted: bool,
    /// The line is no record: it names one on which the filter of an export could not decide.
    pub is_undecided: bool,
}

pub type Headers = Vec<(String, Option<Vec<u8>>)>;

/// A key or a value.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Field<'a> {
    /// As it is written, so that the order of its fields and its long numbers stay.
    json: Option<&'a str>,
    base64: Option<String>,
    pub schema: Option<i32>,
    /// The fingerprint of the schema, whose id is `schema` or in the bytes.
    pub schema_hash: Option<String>,
    /// The bytes are a number or the like, and have no schema id.
    pub format: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Header {
    key: String,
    value: Option<String>,
    value_base64: Option<String>,
}

impl<'a> Field<'a> {
    /// The JSON for a schema. `null` is a tombstone, unless the line names the schema.
    pub fn document(&self) -> Option<&'a str> {
        self.json.filter(|json| *json != "null" || self.schema.is_some())
    }

    /// The JSON that stands beside the exact bytes.
    pub fn meaning(&self) -> Option<&'a str> {
        self.json.filter(|_| self.base64.is_some())
    }

    /// The bytes without a schema: those of the base64, the content of a string, or any other JSON as it is.
    pub fn bytes(&self) -> anyhow::Result<Option<Vec<u8>>> {
        Ok(match (&self.base64, self.document()) {
            (Some(text), _) => Some(decode(text)?),
            (None, Some(json)) if json.starts_with('"') => Some(serde_json::from_str::<String>(json)?.into()),
            (None, json) => json.map(Into::into),
        })
    }
}

fn decode(text: &str) -> anyhow::Result<Vec<u8>> {
    BASE64_STANDARD.decode(text).context("invalid base64")
}

impl<'a> JsonRecord<'a> {
    pub fn parse(line: &'a [u8]) -> anyhow::Result<Self> {
        let line = str::from_utf8(line).context("JSON must be UTF-8")?;
        let (mut record, mut has_content) = (Self::default(), false);
        for (name, json) in fields(line.trim_start_matches('\u{feff}'))? {
            record.set(&name, json).with_context(|| format!("the field {name:?}"))?;
            has_content |= name.starts_with("key") || name.starts_with("value");
        }
        ensure!(has_content || record.is_undecided, "the record has neither a key nor a value");
        Ok(record)
    }

    fn set(&mut self, name: &str, json: &'a str) -> anyhow::Result<()> {
        let field = if name.starts_with("key") { &mut self.key } else { &mut self.value };
        match name {
            "topic" => self.topic = serde_json::from_str(json)?,
            "partition" => self.partition = serde_json::from_str(json)?,
            "timestamp" => {
                self.timestamp = serde_json::from_str::<Option<i64>>(json)?.filter(|time| *time >= 0)
            }
            "offset" => self.is_exported = true, // the leader chooses it
            "transaction" => self.is_uncommitted = true,
            "undecided" => self.is_undecided = true,
            "key" | "value" => field.json = Some(json),
            "keyBase64" | "valueBase64" => field.base64 = serde_json::from_str(json)?,
            "keySchema" | "valueSchema" => field.schema = serde_json::from_str(json)?,
            "keySchemaHash" | "valueSchemaHash" => field.schema_hash = serde_json::from_str(json)?,
            "keyFormat" | "valueFormat" => field.format = serde_json::from_str(json)?,
            "headers" if json.starts_with('{') => {
                for (key, json) in fields(json)? {
                    self.headers.push((key, Field { json: Some(json), ..Field::default() }.bytes()?));
                }
            }
            "headers" => {
                for header in serde_json::from_str::<Option<Vec<Header>>>(json)?.unwrap_or_default() {
                    let exact = header.value_base64.as_deref().map(decode).transpose()?;
                    self.headers.push((header.key, exact.or(header.value.map(Into::into))));
                }
            }
            _ => bail!("a record has only topic, partition, timestamp, key, value and headers"),
        }
        Ok(())
    }
}

/// Returns the fields of an object, each with the text of its value.
fn fields(text: &str) -> anyhow::Result<Vec<(String, &str)>> {
    serde_json::from_str::<IgnoredAny>(text).context("--json needs one JSON object on each line")?;
    let mut rest =
        text.trim_start().strip_prefix('{').context("--json needs one JSON object on each line")?;
    let mut fields = Vec::new();
    // The text is valid, so names and values alternate, with one separator before each.
    while let Some(name) = take_value(&mut rest) {
        fields.push((serde_json::from_str(name)?, take_value(&mut rest).context("a field has no value")?));
    }
    Ok(fields)
}

fn take_value<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let text = rest.trim_start_matches([',', ':', ' ', '\t', '\r', '\n']);
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    let (value, after) = text.split_at(values.byte_offset());
    *rest = after;
    Some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(line: &str, expected: Result<Option<&[u8]>, &str>) {
        match (JsonRecord::parse(line.as_bytes()).and_then(|record| record.value.bytes()), expected) {
            (Ok(value), Ok(expected)) => assert_eq!(value.as_deref(), expected, "{line}"),
            (value, expected) => {
                assert!(format!("{:#}", value.unwrap_err()).contains(expected.unwrap_err()), "{line}")
            }
        }
    }

    #[test]
    fn values_keep_their_bytes() {
        check("\u{feff} { \"value\" : \"a\\n\" , \"offset\": 1 }", Ok(Some(b"a\n")));
        check(
            r#"{"value":{"b":1.10,"a":123456789012345678901234}}"#,
            Ok(Some(br#"{"b":1.10,"a":123456789012345678901234}"#)),
        );
        check(r#"{"value":7}"#, Ok(Some(b"7")));
        check(r#"{"key":"k","value":null}"#, Ok(None));
        check(r#"{"value":{},"valueBase64":"/w=="}"#, Ok(Some(b"\xff")));
        check(r#"{"valueBase64":"?"}"#, Err("invalid base64"));
        check(r#"{"vaule":"a"}"#, Err("the field \"vaule\""));
        check("{}", Err("neither a key nor a value"));
        check("[1]", Err("one JSON object on each line"));
        check(r#"{"value":1} x"#, Err("one JSON object on each line"));
    }

    #[test]
    fn headers_are_a_list_or_an_object() {
        let expected = [("b".to_owned(), Some(b"1".to_vec())), ("a".to_owned(), None)];
        for headers in [r#"{"b":"1","a":null}"#, r#"[{"key":"b","valueBase64":"MQ=="},{"key":"a"}]"#] {
            let line = format!(r#"{{"value":"","headers":{headers}}}"#);
            assert_eq!(JsonRecord::parse(line.as_bytes()).unwrap().headers, expected);
        }
    }
}
