//! The addresses of pages. The name of a group, a subject or a connector may be any text.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

pub fn escape(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// Returns `/section/name`. A browser removes the segments `.` and `..` even if they are escaped, and a route has no
/// empty segment. These names get a tilde in front, and so does a name that begins with one.
pub fn page(section: &str, name: &str) -> String {
    let mark = if matches!(name, "" | "." | "..") || name.starts_with('~') { "~" } else { "" };
    format!("/{section}/{mark}{}", escape(name))
}

/// Returns the name in a decoded segment of [`page`].
pub fn name_of(segment: &str) -> &str {
    segment.strip_prefix('~').unwrap_or(segment)
}

/// Returns `target` if it stays on this site, and else the first page. Browsers read a backslash as a slash, and
/// drop tabs and line ends.
pub fn local(target: &str) -> &str {
    let is_plain = target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_plain && target.starts_with('/') && !target.starts_with("//") { target } else { "/" }
}

/// Returns a name for a download that is safe in a header and in a shell.
pub fn file_name(name: &str) -> String {
    let safe =
        name.chars().map(|one| if one.is_ascii_alphanumeric() || "._-".contains(one) { one } else { '_' });
    safe.skip_while(|one| ".-".contains(*one)).take(200).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_name_has_an_address() {
        for (name, segment) in
            [("a.b", "a.b"), ("..", "~.."), ("", "~"), ("~a", "~%7Ea"), ("a/b?", "a%2Fb%3F")]
        {
            assert_eq!(page("groups", name), format!("/groups/{segment}"));
            assert_eq!(name_of(&percent_encoding::percent_decode_str(segment).decode_utf8_lossy()), name);
        }
    }

    #[test]
    fn a_login_leads_only_to_this_site() {
        assert_eq!(local("/topics?a=b"), "/topics?a=b");
        for target in ["//a.example", "/\\a.example", "/\t/a.example", "https://a.example", ""] {
            assert_eq!(local(target), "/");
        }
    }

    #[test]
    fn names_of_downloads_are_plain() {
        assert_eq!(file_name("-.a\"\r\n/b.c"), "a____b.c");
    }
}
