//! The listings of the course, from its files. The pages have copies, because only the site could include files.

use std::fs::read_to_string;
use std::path::Path;

use anyhow::{Context, Result};

use super::Generated;
use crate::shell;

const FOLDER: &str = "docs/start/course";

pub fn generate() -> Result<Generated> {
    let folder = shell::root().join(FOLDER);
    let read = |name: &str| read_to_string(folder.join("files").join(name)).context(name.to_owned());
    let mut files = Vec::new();

    for entry in std::fs::read_dir(&folder)? {
        let path = Path::new(FOLDER).join(entry?.file_name());
        if path.extension().is_some_and(|extension| extension == "md") {
            let page = read_to_string(shell::root().join(&path))?;
            let page = fill_listings(&page, read).with_context(|| path.display().to_string())?;
            files.push((path, page));
        }
    }

    Ok(Generated { files, folder: None })
}

/// Replaces the content of the code block below each line `<!-- listing: NAME -->`.
fn fill_listings(page: &str, read: impl Fn(&str) -> Result<String>) -> Result<String> {
    let mut filled = String::new();
    let mut lines = page.split_inclusive('\n');

    while let Some(line) = lines.next() {
        filled += line;
        let Some(name) = line.strip_prefix("<!-- listing: ").and_then(|rest| rest.strip_suffix(" -->\n"))
        else {
            continue;
        };

        let start = lines.next().filter(|line| line.starts_with("```"));
        filled += start.with_context(|| format!("no code block follows the comment for {name}"))?;
        filled += &read(name)?;

        let end = lines.find(|line| line.starts_with("```"));
        filled += end.with_context(|| format!("the code block for {name} has no end"))?;
    }

    Ok(filled)
}
