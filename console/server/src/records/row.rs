//! A record as a row of a table.

use super::decoder::{Decoded, Part};
use crate::ui::{self, Tone};
use klamm_console_core::{text, units, url};
use maud::{Markup, html};

pub const COLUMNS: [&str; 6] = ["Time (UTC)", ">Partition", ">Offset", "Key", "Value", ">Size"];

const KEY_BYTES: usize = 60;
const VALUE_BYTES: usize = 200;
const HEADER_BYTES: usize = 40;
const HEADERS_MAX: usize = 3;

pub fn address(topic: &str, partition: i32, offset: i64) -> String {
    format!("{}/record?partition={partition}&offset={offset}", url::page("topics", topic))
}

pub fn row(topic: &str, partition: i32, decoded: &Decoded, search: Option<&str>) -> Markup {
    let record = &decoded.record;
    let cell = |part: Part, limit| {
        html! {
            @if let Some(schema) = &decoded.schemas[part as usize] { (ui::badge(Tone::Plain, schema)) " " }
            @match decoded.part(part) {
                Some(bytes) => (preview(bytes, limit, search)),
                None if part == Part::Key => { span.muted { (ui::UNKNOWN) } }
                None => (ui::badge(Tone::Plain, "tombstone")),
            }
        }
    };
    html! { tr {
        td { a href=(address(topic, partition, record.offset.0)) { (units::time(record.timestamp.0)) } }
        td.number { (partition) }
        td.number { (units::count(record.offset.0)) }
        td.key.code { (cell(Part::Key, KEY_BYTES)) }
        td.value.code {
            (cell(Part::Value, VALUE_BYTES))
            @if !record.headers.is_empty() {
                div.muted {
                    @for header in record.headers.iter().take(HEADERS_MAX) {
                        (preview(&header.key, HEADER_BYTES, search)) "="
                        (preview(header.value.as_deref().unwrap_or_default(), HEADER_BYTES, search)) "  "
                    }
                    @if record.headers.len() > HEADERS_MAX { "…" }
                }
            }
        }
        td.number { (units::bytes(decoded.size(Part::Key) + decoded.size(Part::Value))) }
    } }
}

pub fn preview(bytes: &[u8], limit: usize, search: Option<&str>) -> Markup {
    let text::Preview { text, is_binary } = text::preview(bytes, limit);
    let hit = search.and_then(|search| {
        let start = text.to_lowercase().find(&search.to_lowercase())?;
        // a few letters change their length with their case
        Some(start..start + search.len()).filter(|hit| text.get(hit.clone()).is_some())
    });
    html! {
        @if is_binary { (ui::badge(Tone::Plain, "hex")) " " (text) }
        @else if let Some(hit) = hit { (&text[..hit.start]) mark { (&text[hit.clone()]) } (&text[hit.end..]) }
        @else { (text) }
    }
}
