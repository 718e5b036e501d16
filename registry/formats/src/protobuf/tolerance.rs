//! Texts that Confluent's parser takes and protoc does not. That parser resolves no options, and no import that the
//! types do not need.

use std::collections::BTreeMap;

use super::scan::token_length;

const QUOTES: [char; 2] = ['"', '\''];

/// Returns the text without custom options other than Confluent's, and without the imports that `is_known` denies.
/// An option with a list becomes one option for each item. None of this changes how records are read.
pub fn simplify(text: &str, is_known: impl Fn(&str) -> bool) -> String {
    let tokens = tokens(text);
    let mut rest = tokens.as_slice();
    let mut out = String::new();
    let mut previous = ";";
    while let Some(&token) = rest.split_off_first() {
        let begins_statement = matches!(previous, ";" | "{" | "}");
        previous = token;
        match token {
            "import" if begins_statement => {
                let import = take_until(&mut rest, ";");
                let is_unknown = matches!(import, [path] | ["public" | "weak", path]
                    if path.starts_with(QUOTES) && !is_known(path.trim_matches(QUOTES)));
                if !is_unknown {
                    out += &format!("import {};", join(import));
                }
                previous = ";";
            }
            "option" if begins_statement => {
                out.extend(kept(take_until(&mut rest, ";")).iter().map(|option| format!("option {option};")));
                previous = ";";
            }
            "[" => {
                let options: Vec<String> = items(take_until(&mut rest, "]")).flat_map(kept).collect();
                if !options.is_empty() {
                    out += &format!("[{}]", options.join(","));
                }
            }
            _ => out += &join(&[token]),
        }
    }
    out
}

/// Returns the imports and the options of a valid text, by the definition that has them. The order of the definitions
/// and the optional signs in values make no difference.
pub fn imports_and_options(text: &str) -> String {
    let tokens = tokens(text);
    let mut rest = tokens.as_slice();
    let mut by_block: BTreeMap<String, Vec<(&str, String)>> = BTreeMap::new();
    // The blocks around this place: their full names, and what they have so far.
    let mut open = vec![(String::new(), Vec::new())];
    let mut statement = Vec::new();
    while let (Some(&token), Some((block, found))) = (rest.split_off_first(), open.last_mut()) {
        match token {
            "import" | "option" if statement.is_empty() => {
                found.push((token, words(take_until(&mut rest, ";"))))
            }
            // NAME = NUMBER [
            "[" => {
                let name = statement.iter().rev().skip_while(|word| **word != "=").nth(1);
                found.push((name.copied().unwrap_or_default(), words(take_until(&mut rest, "]"))));
            }
            "{" => {
                let name = format!("{block}.{}", statement.get(1).unwrap_or(&""));
                open.push((name, Vec::new()));
                statement.clear();
            }
            "}" => {
                if !found.is_empty() {
                    by_block.entry(std::mem::take(block)).or_default().append(found);
                }
                open.pop();
            }
            ";" => statement.clear(),
            _ => statement.push(token),
        }
    }

    by_block.extend(open);
    by_block.values_mut().for_each(|found| found.sort_by_key(|(owner, _)| *owner));
    format!("{by_block:?}")
}

fn words(tokens: &[&str]) -> String {
    join(&Vec::from_iter(tokens.iter().copied().filter(|token| !matches!(*token, "," | ":" | ";"))))
}

fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while !text.is_empty() {
        let (token, rest) = text.split_at(token_length(text));
        if !token.trim().is_empty() && !token.starts_with("//") && !token.starts_with("/*") {
            tokens.push(token);
        }
        text = rest;
    }
    tokens
}

/// A sign gets no space, because it may be part of a number such as `1e-5`.
fn join(tokens: &[&str]) -> String {
    let mut out = String::new();
    for token in tokens {
        let is_at_sign = matches!(*token, "-" | "+") || out.ends_with(['-', '+']);
        out.extend([if is_at_sign { "" } else { " " }, token]);
    }
    out
}

fn kept(mut option: &[&str]) -> Vec<String> {
    let name = take_until(&mut option, "=").concat();
    let is_custom = name.starts_with('(') && !name.trim_start_matches(['(', '.']).starts_with("confluent.");
    if is_custom && !name.contains(';') && is_one_value(option) {
        return Vec::new();
    }
    match option {
        // Each item gets a copy of the name, and none of Confluent's is longer.
        ["[", list @ .., "]"] if name.len() <= 40 => {
            items(list).map(|item| format!("{name} ={}", join(item))).collect()
        }
        value => vec![format!("{name} ={}", join(value))],
    }
}

/// After a forgotten `;` the tokens include the next definition, which must not vanish with the option.
fn is_one_value(tokens: &[&str]) -> bool {
    match tokens {
        ["{" | "[", rest @ ..] => {
            let end = if tokens[0] == "{" { "}" } else { "]" };
            take_until(&mut { rest }, end).len() + 1 == rest.len()
        }
        [] => false,
        [_] | ["-", _] => true,
        _ => tokens.iter().all(|token| token.starts_with(QUOTES)) || tokens.concat().parse::<f64>().is_ok(),
    }
}

fn items<'a>(mut list: &'a [&'a str]) -> impl Iterator<Item = &'a [&'a str]> {
    std::iter::from_fn(move || (!list.is_empty()).then(|| take_until(&mut list, ",")))
}

/// Takes the tokens before the first `end` outside of brackets, and skips that.
fn take_until<'a, 't>(tokens: &mut &'a [&'t str], end: &str) -> &'a [&'t str] {
    let mut depth = 0;
    for (at, token) in tokens.iter().enumerate() {
        match *token {
            _ if depth == 0 && *token == end => {
                let taken = &tokens[..at];
                *tokens = &tokens[at + 1..];
                return taken;
            }
            "[" | "{" | "(" => depth += 1,
            "]" | "}" | ")" => depth -= 1,
            _ => {}
        }
    }
    std::mem::take(tokens)
}
