//! The lines in which two texts differ.

use crate::text;
use maud::{Markup, html};
use similar::{ChangeTag, TextDiff};

/// The comparison takes quadratic time in the worst case.
const LINES_MAX: usize = 5000;
const CONTEXT_LINES: usize = 4;

/// Returns `None` if a text is too long.
pub fn lines(old: &str, new: &str) -> Option<Markup> {
    if old.lines().count().max(new.lines().count()) > LINES_MAX {
        return None;
    }
    let diff = TextDiff::from_lines(old, new);
    Some(html! {
        @for (index, group) in diff.grouped_ops(CONTEXT_LINES).iter().enumerate() {
            @if index > 0 { span { "  …" } }
            @for change in group.iter().flat_map(|operation| diff.iter_changes(operation)) {
                @let line = text::block(change.value().trim_end());
                @match change.tag() {
                    ChangeTag::Equal => { span { "  " (line) } }
                    ChangeTag::Delete => { del { "- " (line) } }
                    ChangeTag::Insert => { ins { "+ " (line) } }
                }
            }
        }
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn changed_lines_are_marked() {
        let shown = super::lines("a\nb\n", "a\n<c>\n").unwrap().into_string();
        assert_eq!(shown, "<span>  a</span><del>- b</del><ins>+ &lt;c&gt;</ins>");
    }
}
