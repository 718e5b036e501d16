//! The path below which a proxy serves the console.
//!
//! Pages write their addresses as if the console were at the root. The server moves them as it sends the markup, so a
//! new page cannot forget the path.

use std::borrow::Cow;

/// The attributes that hold an address, beside those whose name ends in `-href`.
const ATTRIBUTES: [&str; 5] = ["href", "src", "action", "formaction", "data-stream"];

/// Empty, or segments with a slash before each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Base(String);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadBase {
    #[error("it is not like /kafka or /tools/kafka, with letters, digits and - . _ ~ between the slashes")]
    Shape,
    #[error("/{0} is a page of the console")]
    Taken(String),
}

impl Base {
    /// `taken` are the first segments of the console's own addresses. With one of them a request would not show
    /// whether the proxy has removed the path.
    pub fn parse<'a>(text: &str, taken: impl IntoIterator<Item = &'a str>) -> Result<Self, BadBase> {
        let path = text.trim().trim_matches('/');
        if path.is_empty() {
            return Ok(Self::default());
        }

        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        if path.split('/').any(|segment| matches!(segment, "" | "." | "..") || !segment.bytes().all(is_plain))
        {
            return Err(BadBase::Shape);
        }

        match taken.into_iter().find(|segment| path.split('/').next() == Some(*segment)) {
            Some(segment) => Err(BadBase::Taken(segment.to_owned())),
            None => Ok(Self(format!("/{path}"))),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the path of a request from the console's root, whether or not the proxy has removed the base.
    pub fn strip<'a>(&self, path: &'a str) -> &'a str {
        match path.strip_prefix(&self.0) {
            Some("") => "/",
            Some(rest) if rest.starts_with('/') => rest,
            _ => path,
        }
    }

    /// Moves the addresses in the attributes of `html` below the base.
    ///
    /// The templates write a quote in text and in values as `&quot;`, and never a slash after the end of a value. So
    /// `="/` is always the start of a value, and no text of a user changes.
    pub fn apply<'a>(&self, html: &'a str) -> Cow<'a, str> {
        if self.0.is_empty() {
            return Cow::Borrowed(html);
        }

        let mut moved = String::with_capacity(html.len() + html.len() / 8);
        let mut copied = 0;
        for (at, _) in html.match_indices("=\"/") {
            let name = html[..at].rsplit(' ').next().unwrap_or_default();
            if ATTRIBUTES.contains(&name) || name.ends_with("-href") {
                let value = at + "=\"".len();
                moved.push_str(&html[copied..value]);
                moved.push_str(&self.0);
                copied = value;
            }
        }

        moved.push_str(&html[copied..]);
        Cow::Owned(moved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base(text: &str) -> Result<Base, BadBase> {
        Base::parse(text, ["", "topics"])
    }

    #[test]
    fn a_base_is_plain_and_no_page() {
        for (text, path) in [("", ""), ("/", ""), ("kafka", "/kafka"), ("/a/topics/", "/a/topics")] {
            assert_eq!(base(text).unwrap().as_str(), path);
        }
        for text in ["/a//b", "/a/..", "/a b", "/a\"", "/a;b", "https://a.example/b", "/ä"] {
            assert_eq!(base(text), Err(BadBase::Shape), "{text}");
        }
        assert_eq!(base("/topics/a"), Err(BadBase::Taken("topics".into())));
    }

    #[test]
    fn requests_come_with_and_without_the_base() {
        let base = base("/top").unwrap();
        for (path, own) in [("/top", "/"), ("/top/", "/"), ("/top/topics", "/topics"), ("/topics", "/topics")]
        {
            assert_eq!(base.strip(path), own);
        }
        assert_eq!(Base::default().strip("/topics"), "/topics");
    }

    #[test]
    fn only_addresses_move() {
        let html = |base: &str| {
            format!(
                r##"<a href="{base}/" data-next-href="{base}/a">href=&quot;/b</a><a href="#main"></a>
                <form action="{base}/c"><input value="/d" data-name="/e" title="a href="></form>"##
            )
        };
        assert_eq!(base("/k").unwrap().apply(&html("")), html("/k"));
    }
}
