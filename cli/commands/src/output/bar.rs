//! A progress bar on standard error. It appears only on a terminal, and disappears when it is dropped.

use super::{escape, progress_part};
use std::{fmt::Display, io::IsTerminal};

const WIDTH: usize = 30;
const CLEAR_LINE: &str = "\r\x1b[K";

pub struct Bar {
    label: String,
    is_visible: bool,
}

impl Bar {
    pub fn new(label: impl Display) -> Self {
        let is_visible =
            std::io::stderr().is_terminal() && std::env::var_os("TERM").is_none_or(|term| term != "dumb");
        Self { label: escape(&label.to_string()).into_owned(), is_visible }
    }

    pub fn show(&self, done: u64, total: u64) {
        if self.is_visible {
            let share = (done as f64 / total.max(1) as f64).min(1.0);
            let full = "#".repeat((share * WIDTH as f64) as usize);
            progress_part(format_args!("{CLEAR_LINE}{} [{full:WIDTH$}] {:.0}%", self.label, share * 100.0));
        }
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        if self.is_visible {
            progress_part(CLEAR_LINE);
        }
    }
}
