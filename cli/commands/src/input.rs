//! Files that the command line names, where `-` stands for standard input.

use crate::output;
use std::{
    fs::File,
    io::{self, IsTerminal, Read},
    path::Path,
};

pub fn open(file: &Path) -> io::Result<Box<dyn Read>> {
    if file != Path::new("-") {
        return Ok(Box::new(File::open(file)?));
    }
    prompt("reading standard input");
    Ok(Box::new(io::stdin()))
}

/// Tells a person that the command waits for them.
pub fn prompt(text: &str) {
    if io::stdin().is_terminal() {
        let end = if cfg!(windows) { "Ctrl-Z and Enter end it" } else { "Ctrl-D ends it" };
        output::progress(format_args!("klamm: {text}; {end}"));
    }
}

pub fn read(file: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(file)?.read_to_end(&mut bytes)?;

    Ok(bytes)
}
