//! Values from their text.

use super::{
    Codec,
    Refusal::{self, Malformed},
    TypeOptions,
    text::{self, between, number, split},
    time,
};
use bigdecimal::BigDecimal;
use klamm_cdc::DecimalMode;
use klamm_connect_core::{Kind, SchemaRef, Struct, Value, carried::Cause, java};

const NO_DECIMAL: Refusal = Refusal::Misfit(Cause::NotADecimal);
const TOO_SPARSE: Refusal = Refusal::Misfit(Cause::Overflow);

impl Codec {
    /// Says why the value that [`Codec::read`] returns is not that of the text.
    pub fn loss(&self, text: &str, options: &TypeOptions) -> Option<Cause> {
        match self {
            Self::Interval if !options.interval_as_text && !options.interval_as_number => {
                let calendar = text.split('T').next().unwrap_or_default();
                let has_days = calendar.contains('D').then_some(Cause::Spelling);
                if calendar.contains(['Y', 'M']) { Some(Cause::Months) } else { has_days }
            }
            Self::ZonedTime => (!text.ends_with("+00")).then_some(Cause::Spelling),
            Self::Array(..) => text.starts_with('[').then_some(Cause::Spelling),
            _ => None,
        }
    }

    /// `schema` is that of the field.
    pub fn read(&self, text: &str, schema: &SchemaRef, options: &TypeOptions) -> Result<Value, Refusal> {
        let record = |values| Value::Struct(Struct { schema: schema.clone(), values });
        let decimals = options.mapping.decimal;

        match self {
            Self::Boolean | Self::Bits(1) => match text {
                "t" | "true" | "1" => Ok(Value::Boolean(true)),
                "f" | "false" | "0" | "" => Ok(Value::Boolean(false)),
                _ => Err(Malformed),
            },
            Self::Int16 => number(text).map(Value::Int16),
            Self::Int32 => number(text).map(Value::Int32),
            Self::Int64 => number(text).map(Value::Int64),
            Self::Float32 => number(text).map(Value::Float32),
            Self::Float64 => number(text).map(Value::Float64),
            Self::Text(_) | Self::Enum(_) => Ok(Value::String(text.to_owned())),
            Self::Bytea => {
                let digits = text.strip_prefix("\\x").ok_or(Malformed)?;
                Ok(options.mapping.binary.value(from_hex(digits)?))
            }
            Self::Unknown => Ok(options.mapping.binary.value(text.into())),
            Self::Bits(_) => bits(text),

            Self::Numeric(_) if decimals == DecimalMode::Double => number(text).map(Value::Float64),
            Self::Numeric(size) if decimals == DecimalMode::String => {
                numeric_text(text, *size).map(Value::String)
            }
            Self::Numeric(Some((_, scale))) => rescale(decimal(text)?, *scale).map(Value::Decimal),
            Self::Numeric(None) => variable_decimal(text).map(record),
            Self::Money => money(text, options),

            Self::Date(form) => time::date(text, *form),
            Self::Time(form) => time::time(text, *form),
            Self::Timestamp(form) => time::timestamp(text, *form),
            Self::ZonedTime => time::zoned_time(text),
            Self::ZonedTimestamp(places) => time::zoned_timestamp(text, *places),
            Self::Interval => time::interval(text, options.interval_as_text),

            Self::Point => point(text).map(record),
            Self::Geometry | Self::Geography => shape(text).map(record),
            Self::Hstore => Ok(hstore(text::hstore_entries(text)?, options)),
            Self::Vector | Self::HalfVector => {
                let element = if *self == Self::Vector { Self::Float64 } else { Self::Float32 };
                let items = between(text, '[', ']')?.split_terminator(',');
                items
                    .map(|item| element.read(item, schema, options))
                    .collect::<Result<_, _>>()
                    .map(Value::Array)
            }
            Self::SparseVector => sparse_vector(text).map(record),
            Self::Array(element, delimiter) => {
                let Kind::Array(schema) = &schema.kind else { return Err(Malformed) };
                let read = |item: text::Item<'_>| match item {
                    Some(text) => element.read(&text, schema, options),
                    None => Ok(Value::Null),
                };
                text::array_items(text, *delimiter)?
                    .into_iter()
                    .map(read)
                    .collect::<Result<_, _>>()
                    .map(Value::Array)
            }
        }
    }
}

fn from_hex(digits: &str) -> Result<Vec<u8>, Refusal> {
    hex::decode(digits).map_err(|_| Malformed)
}

/// The bits as a little-endian number, in as few bytes as it needs.
fn bits(text: &str) -> Result<Value, Refusal> {
    let read_byte = |digits: &[u8]| u8::from_str_radix(str::from_utf8(digits).ok()?, 2).ok();
    let bytes: Option<_> = text.trim_start_matches('0').as_bytes().rchunks(8).map(read_byte).collect();

    bytes.map(Value::Bytes).ok_or(Malformed)
}

fn decimal(text: &str) -> Result<BigDecimal, Refusal> {
    if matches!(text, "NaN" | "Infinity" | "-Infinity") {
        return Err(NO_DECIMAL);
    }

    let unsigned = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let digits = whole.bytes().chain(fraction.bytes());
    if whole.is_empty() || !digits.clone().all(|digit| digit.is_ascii_digit()) {
        return Err(Malformed);
    }
    if unsigned.len() > 18 {
        return number(text);
    }

    let magnitude = digits.fold(0, |sum, digit| sum * 10 + i64::from(digit - b'0'));
    let unscaled = if text.starts_with('-') { -magnitude } else { magnitude };
    Ok(BigDecimal::new(unscaled.into(), fraction.len() as i64))
}

fn rescale(number: BigDecimal, scale: i32) -> Result<BigDecimal, Refusal> {
    if number.fractional_digit_count() == i64::from(scale) {
        return Ok(number);
    }

    let rescaled = number.with_scale(scale.into());
    if rescaled == number { Ok(rescaled) } else { Err(NO_DECIMAL) }
}

fn numeric_text(text: &str, size: Option<(i32, i32)>) -> Result<String, Refusal> {
    Ok(match (text, size) {
        ("NaN", _) => "NAN".to_owned(),
        ("Infinity", _) => "POSITIVE_INFINITY".to_owned(),
        ("-Infinity", _) => "NEGATIVE_INFINITY".to_owned(),
        (_, Some((_, scale))) => rescale(decimal(text)?, scale)?.to_plain_string(),
        (_, None) => decimal(text)?.to_plain_string(),
    })
}

fn variable_decimal(text: &str) -> Result<Vec<Value>, Refusal> {
    let shortest = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text };
    let (unscaled, scale) = decimal(shortest)?.into_bigint_and_scale();

    Ok(vec![Value::Int32(scale as i32), Value::Bytes(unscaled.to_signed_bytes_be().into())])
}

/// The symbols and separators depend on `lc_monetary`, but the digits do not.
fn money(text: &str, options: &TypeOptions) -> Result<Value, Refusal> {
    let digits: String = text.chars().filter(char::is_ascii_digit).collect();
    let magnitude: i128 = number(&digits)?;
    let unscaled = if text.contains(['-', '(', '−']) { -magnitude } else { magnitude };
    let amount = BigDecimal::new(unscaled.into(), options.server_money_scale.into());

    match options.mapping.decimal {
        DecimalMode::Precise => rescale(amount, options.money_scale).map(Value::Decimal),
        DecimalMode::Double => number(&amount.to_plain_string()).map(Value::Float64),
        DecimalMode::String => Ok(Value::String(amount.to_plain_string())),
    }
}

fn point(text: &str) -> Result<Vec<Value>, Refusal> {
    const LITTLE_ENDIAN_POINT: &[u8] = &[1, 1, 0, 0, 0];

    let (x, y) = split(between(text, '(', ')')?, ',')?;
    let x: f64 = number(x)?;
    let y: f64 = number(y)?;

    let wkb = [LITTLE_ENDIAN_POINT, &x.to_le_bytes(), &y.to_le_bytes()].concat();
    Ok(vec![Value::Float64(x), Value::Float64(y), Value::Bytes(wkb.into()), Value::Null])
}

/// PostGIS prints extended WKB: the byte order, the type with flags, and then the SRID if a flag says so.
fn shape(text: &str) -> Result<Vec<Value>, Refusal> {
    const HAS_SRID: i32 = 0x2000_0000;

    let wkb = from_hex(text)?;
    let (order, rest) = wkb.split_first().ok_or(Malformed)?;
    let [kind, srid, ..] = rest.as_chunks::<4>().0 else { return Err(Malformed) };
    let read = if *order == 0 { i32::from_be_bytes } else { i32::from_le_bytes };

    let srid = if read(*kind) & HAS_SRID == 0 { Value::Null } else { Value::Int32(read(*srid)) };
    Ok(vec![Value::Bytes(wkb.into()), srid])
}

/// Reads text such as `{1:0.5,3:2}/5`.
fn sparse_vector(text: &str) -> Result<Vec<Value>, Refusal> {
    let (items, dimensions) = split(text, '/')?;
    let dimensions = number::<u32>(dimensions)?.try_into().map_err(|_| TOO_SPARSE)?;

    let mut entries = Vec::new();
    for item in between(items, '{', '}')?.split_terminator(',') {
        let (index, value) = split(item, ':')?;
        entries.push((Value::Int16(number(index)?), Value::Float64(number(value)?)));
    }
    Ok(vec![Value::Int16(dimensions), Value::Map(entries)])
}

/// The entries get the order of Java's `HashMap`, because that decides the text of the JSON.
pub fn hstore(mut entries: Vec<(std::borrow::Cow<'_, str>, text::Item<'_>)>, options: &TypeOptions) -> Value {
    let count = entries.len();
    entries.sort_by_key(|(key, _)| java::hash_bucket(key, count));

    if options.hstore_as_map {
        let value = |item: text::Item<'_>| item.map_or(Value::Null, |text| Value::String(text.into()));
        return Value::Map(entries.into_iter().map(|(key, item)| (value(Some(key)), value(item))).collect());
    }

    let members: Vec<_> = entries
        .iter()
        .map(|(key, item)| format!("{}:{}", serde_json::json!(key), serde_json::json!(item)))
        .collect();
    Value::String(format!("{{{}}}", members.join(",")))
}
