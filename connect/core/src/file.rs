//! A file of settings as people save it: copied from a course, edited on Windows, or with notes between the lines.
//!
//! No message repeats a line or a value, except for a path, because any of them may be a secret.

pub use crate::worker_file::check_worker;
use crate::{Problem, Settings, Severity};
use klamm_types::{NotText, decode_text, decode_with_nulls};
use serde_json::Value;
use std::collections::BTreeMap;

const SMART_QUOTES: [char; 5] = ['“', '”', '„', '‘', '’'];

#[derive(Clone, Debug, Default)]
pub struct File {
    pub name: String,
    pub settings: Settings,
    /// Those of the text. Further checks add theirs.
    pub problems: Vec<Problem>,
    /// Of a JSON file: `RUNNING`, `PAUSED` or `STOPPED`.
    pub initial_state: Option<String>,
    /// It is false if nothing could be read, so that further checks would only report missing settings.
    pub is_readable: bool,
    lines: BTreeMap<String, usize>,
}

impl File {
    /// The content decides between properties and JSON, not the name.
    #[must_use]
    pub fn read(name: &str, bytes: &[u8]) -> Self {
        let mut file = Self { name: name.to_owned(), is_readable: true, ..Self::default() };
        let text = decode_with_nulls(bytes).replace("\r\n", "\n").replace('\r', "\n");
        if text.starts_with("{\\rtf") || text.starts_with("PK\u{3}") {
            file.refuse("is a document of a word processor; save it as plain text".to_owned());
        } else if text.trim_start().starts_with('{') {
            match decode_text(bytes) {
                Ok(_) => file.read_json(&text),
                Err(error) => file.refuse(error.to_string()),
            }
        } else {
            let lines = logical_lines(&text);
            match lines.iter().find(|(_, line)| line.contains('\0')) {
                Some(&(line, _)) => file.refuse(NotText { line }.to_string()),
                None => lines.iter().for_each(|(number, line)| file.read_line(*number, line)),
            }
        }
        file
    }

    #[must_use]
    pub fn has_errors(&self) -> bool {
        self.problems.iter().any(|problem| problem.severity == Severity::Error)
    }

    /// One line for each problem, in the order of the file.
    #[must_use]
    pub fn report(&self) -> Vec<String> {
        let mut problems: Vec<_> = self.problems.iter().map(|one| (self.lines.get(&one.key), one)).collect();
        problems.sort_by_key(|(line, _)| (line.is_none(), *line));
        problems.dedup();
        let describe = |(line, problem): (Option<&usize>, &Problem)| {
            let line = line.map(|line| format!(":{line}")).unwrap_or_default();
            let severity = if problem.severity == Severity::Error { "error" } else { "warning" };
            format!("{}{line}: {severity}: {problem}", self.name).replace(char::is_control, " ")
        };
        problems.into_iter().map(describe).collect()
    }

    fn refuse(&mut self, reason: String) {
        self.is_readable = false;
        self.problems.push(Problem::error("the file", reason));
    }

    fn read_json(&mut self, text: &str) {
        let document: Value = match serde_json::from_str(text) {
            Ok(document) => document,
            Err(error) => {
                let hint = if text.contains(SMART_QUOTES) || text.contains('\u{a0}') {
                    "; replace its typographic quotes or spaces by plain ones"
                } else {
                    ""
                };
                return self.refuse(format!("is not valid JSON: {error}{hint}"));
            }
        };
        self.initial_state = document["initial_state"].as_str().map(str::to_owned);
        let config = document["config"].as_object().or(document.as_object());
        let name = document.as_object().and_then(|members| members.get_key_value("name"));
        for (key, value) in config.into_iter().flatten().chain(name) {
            let quoted = format!("\"{key}\"");
            self.lines
                .extend(text.lines().position(|line| line.contains(&quoted)).map(|at| (key.clone(), at + 1)));
            match value {
                Value::Null => {}
                Value::Array(_) | Value::Object(_) => {
                    self.problems.push(Problem::error(
                        key,
                        "must be a string; separate the items of a list by commas",
                    ));
                }
                _ => {
                    _ = self
                        .settings
                        .0
                        .insert(key.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned))
                }
            }
        }
    }

    fn read_line(&mut self, number: usize, line: &str) {
        if is_prose(line) {
            let key = format!("line {number}");
            self.lines.insert(key.clone(), number);
            return self
                .problems
                .push(Problem::warning(key, "is not a setting and is skipped; begin a comment with #"));
        }
        // `C:\users` is no valid escape sequence.
        let parsed = klamm_settings::parse_properties_text(line);
        let is_broken = parsed.is_err();
        let parsed = parsed.or_else(|_| klamm_settings::parse_properties_text(&line.replace("\\u", "u")));
        let Some((key, mut value)) = parsed.ok().and_then(|mut pairs| pairs.pop_first()) else { return };
        let key = key.trim_matches(is_space).to_owned();
        self.problems.extend(backslashes(&key, line, &value, is_broken));
        let is_verbatim =
            ["password", "secret", "static.value", "literal"].iter().any(|word| key.contains(word));
        let inner = value.trim().strip_prefix(SMART_QUOTES).and_then(|rest| rest.strip_suffix(SMART_QUOTES));
        let note = if let Some(inner) = inner.filter(|_| !is_verbatim) {
            value = inner.to_owned();
            Some("stands between typographic quotes, which are left out")
        } else if value.contains(SMART_QUOTES) {
            Some("has typographic quotes, which are a part of the value; did you mean plain ones?")
        } else if value.starts_with(['"', '\'']) && value.trim_end().ends_with(['"', '\'']) {
            Some("stands between quotes, which are a part of the value in a properties file")
        } else {
            value.contains(" #").then_some("has a # in its value; a comment needs a line of its own")
        };
        self.problems.extend(note.map(|note| Problem::warning(&key, note)));
        let earlier = self.lines.insert(key.clone(), number);
        if let (Some(earlier), Some(old)) = (earlier, self.settings.0.insert(key.clone(), value.clone()))
            && old != value
        {
            self.problems.push(Problem::warning(key, format!("replaces the value of line {earlier}")));
        }
    }
}

fn is_space(letter: char) -> bool {
    letter.is_whitespace() || matches!(letter, '\u{feff}' | '\u{200b}')
}

/// The lines without comments, with their continuations, and the number of each.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let (mut lines, mut is_continued) = (Vec::<(usize, String)>::new(), false);
    for (at, line) in text.lines().enumerate() {
        let start = line.trim_start_matches(is_space);
        match lines.last_mut() {
            Some((_, last)) if is_continued => last.extend(["\n", line]),
            _ if start.is_empty() || start.starts_with(['#', '!']) => continue,
            _ => lines.push((at + 1, start.to_owned())),
        }
        is_continued = line.chars().rev().take_while(|letter| *letter == '\\').count() % 2 == 1;
    }
    lines
}

/// Java reads any line as a setting whose name is the first word, so `name the file as you like` renames a connector.
fn is_prose(line: &str) -> bool {
    let (word, rest) = line
        .split_at(line.find(|letter| is_space(letter) || matches!(letter, '=' | ':')).unwrap_or(line.len()));
    let rest = rest.trim_matches(is_space);
    let is_name = word.starts_with(|letter: char| letter.is_ascii_lowercase())
        && !word.ends_with('.')
        && word.chars().all(|letter| letter.is_ascii_alphanumeric() || "._->$\\".contains(letter));
    match rest.chars().next() {
        Some('=') => word.is_empty(),
        Some(':') => !is_name || rest.starts_with("://"),
        Some(_) => !(is_name && (word.contains('.') || word == "query" || !rest.contains(' '))),
        None => true,
    }
}

fn backslashes(key: &str, line: &str, value: &str, is_broken: bool) -> Option<Problem> {
    let single = line.replace("\\\\", "");
    let escaped = || single.split('\\').skip(1).filter_map(|rest| rest.chars().next());
    let is_path = ["file", "filename", "path", "dir", "location"].contains(&key.rsplit('.').next()?);
    let has_foreign_drive =
        !cfg!(windows) && matches!(value.as_bytes(), [b'A'..=b'Z' | b'a'..=b'z', b':', b'/' | b'\\', ..]);
    if is_path
        && (is_broken
            || has_foreign_drive
            || escaped().any(|letter| letter.is_alphanumeric() && letter != 'u'))
    {
        let reading = if escaped().next().is_some() || is_broken {
            format!(", and the properties format drops its backslashes: it reads {value:?}")
        } else {
            String::new()
        };
        let message =
            format!("is a Windows path{reading}. Write a path of this machine, with forward slashes");
        // These two do no harm, and the file with the odd name may hold the offsets of earlier runs.
        let works = !is_broken && ["plugin.path", "offset.storage.file.filename"].contains(&key);
        return Some(if works { Problem::warning(key, message) } else { Problem::error(key, message) });
    }
    let message = "has a backslash, which the properties format drops; write it twice";
    if is_broken {
        return Some(Problem::error(key, message));
    }
    escaped().any(|letter| !"tnrfu=:#! \n\"".contains(letter)).then(|| Problem::warning(key, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_problems_have_their_line_and_no_secret() {
        let text = "\u{feff}name=a\r\nname the file as you like, hunter2\r\nfile=C:\\users\\in.txt\r\ntopic=“t”\r\n\
                    list=a,\\\r\n  b\r\nconnection.password=hunter2\\d\r\nmode bulk\r\n";
        let file = File::read("f", text.as_bytes());
        let starts =
            ["f:2: warning: line 2", "f:3: error: file: is a Windows", "f:4: warning: topic", "f:7: warning"];
        let report = file.report();
        assert_eq!(report.len(), starts.len(), "{report:?}");
        assert!(
            report
                .iter()
                .zip(starts)
                .all(|(line, start)| line.starts_with(start) && !line.contains("hunter2"))
        );
        assert_eq!(
            ["name", "topic", "list", "mode"].map(|key| &*file.settings.0[key]),
            ["a", "t", "a,b", "bulk"]
        );
        let wide: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(File::read("f", &wide).report(), report);
    }

    #[test]
    fn json_has_both_forms() {
        let expected = Settings::from([("name", "a"), ("tasks.max", "2")]);
        for text in [r#"{"name":"a","tasks.max":2}"#, r#"{"name":"a","config":{"tasks.max":"2"}}"#] {
            assert_eq!(File::read("f", text.as_bytes()).settings, expected);
        }
        assert!(File::read("f", b"{\n\"name\": \"a\",}").report()[0].contains("line 2"));
        assert!(File::read("f", "{“name”:“a”}".as_bytes()).report()[0].contains("typographic quotes"));
    }

    #[test]
    fn only_comments_may_be_in_another_encoding() {
        let file = File::read("f", b"# J\xfcrgen\r\nname=\xc3\xbc\r\n");
        assert_eq!(file.settings, Settings::from([("name", "ü")]));
        assert!(file.problems.is_empty());
        for bytes in [&b"# \xfc\nname=\xfc"[..], b"{\n\"name\": \"\xfc\"}"] {
            let report = File::read("f", bytes).report();
            assert_eq!(report, ["f: error: the file: line 2 is not UTF-8; save the file as UTF-8"]);
        }
    }
}
