//! The syntax of arrays and of `hstore`, as the server prints them.

use super::Refusal::{self, Malformed};
use klamm_connect_core::carried::Cause;
use std::{borrow::Cow, str::FromStr};

/// `None` is NULL.
pub type Item<'a> = Option<Cow<'a, str>>;

pub fn number<T: FromStr>(text: &str) -> Result<T, Refusal> {
    text.parse().map_err(|_| Malformed)
}

pub fn between(text: &str, open: char, close: char) -> Result<&str, Refusal> {
    text.strip_prefix(open).and_then(|rest| rest.strip_suffix(close)).ok_or(Malformed)
}

pub fn split(text: &str, separator: char) -> Result<(&str, &str), Refusal> {
    text.split_once(separator).ok_or(Malformed)
}

pub fn array_items(text: &str, delimiter: char) -> Result<Vec<Item<'_>>, Refusal> {
    // Bounds such as `[3:4]=` come first unless the array begins at 1.
    let text = if text.starts_with('[') { split(text, '=')?.1 } else { text };
    let mut rest = between(text, '{', '}')?;
    if rest.starts_with('{') {
        return Err(Refusal::Misfit(Cause::Matrix));
    }

    let mut items = Vec::new();
    while !rest.is_empty() {
        if !items.is_empty() {
            rest = rest.strip_prefix(delimiter).ok_or(Malformed)?;
        }
        items.push(take_item(&mut rest, delimiter)?);
    }
    Ok(items)
}

pub fn hstore_entries(mut rest: &str) -> Result<Vec<(Cow<'_, str>, Item<'_>)>, Refusal> {
    let mut entries = Vec::new();

    while !rest.is_empty() {
        if !entries.is_empty() {
            rest = rest.strip_prefix(", ").ok_or(Malformed)?;
        }
        let key = take_item(&mut rest, '=')?.ok_or(Malformed)?;
        rest = rest.strip_prefix("=>").ok_or(Malformed)?;
        entries.push((key, take_item(&mut rest, ',')?));
    }
    Ok(entries)
}

fn take_item<'a>(rest: &mut &'a str, delimiter: char) -> Result<Item<'a>, Refusal> {
    let Some(quoted) = rest.strip_prefix('"') else {
        let (item, tail) = rest.split_at(rest.find(delimiter).unwrap_or(rest.len()));
        *rest = tail;
        return if item.is_empty() { Err(Malformed) } else { Ok((item != "NULL").then_some(item.into())) };
    };

    let mut item = String::new();
    let mut characters = quoted.chars();
    loop {
        match characters.next().ok_or(Malformed)? {
            '"' => break,
            '\\' => item.push(characters.next().ok_or(Malformed)?),
            other => item.push(other),
        }
    }

    *rest = characters.as_str();
    Ok(Some(item.into()))
}
