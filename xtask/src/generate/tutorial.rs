//! The listings of `docs/start/tutorial.md`, from the programs in `docs/start/tutorial`. The page has copies, because
//! only the site could include files.

use std::fs::read_to_string;
use std::path::Path;

use anyhow::{Context, Result};

use super::Generated;
use crate::shell;

const PROGRAMS: &[&str] = &["producer.py", "consumer.py", "OrderProducer.java", "OrderConsumer.java"];

pub fn generate() -> Result<Generated> {
    let path = Path::new("docs/start/tutorial.md");
    let mut page = read_to_string(shell::root().join(path))?;
    for name in PROGRAMS {
        let program = read_to_string(shell::root().join("docs/start/tutorial").join(name))?;
        page = replace_listing(&page, name, &program)
            .with_context(|| format!("the tutorial has no listing after its link to {name}"))?;
    }
    Ok(Generated { files: vec![(path.to_owned(), page)], folder: None })
}

/// Replaces the content of the first code block after the link to a program.
fn replace_listing(page: &str, name: &str, program: &str) -> Option<String> {
    let find = |from: usize, text: &str| Some(from + page[from..].find(text)?);
    let link = find(0, &format!("(tutorial/{name})"))?;
    let start = find(find(link, "```")?, "\n")? + 1;
    let end = find(start, "```")?;
    Some([&page[..start], program, &page[end..]].concat())
}
