//! The pipes on standard input and output. Only Linux tells what is in one.

#[cfg(target_os = "linux")]
pub use linux::{await_input, unread_output};

#[cfg(target_os = "linux")]
mod linux {
    use rustix::{
        event::{PollFd, PollFlags, poll},
        fs::{FileType, fstat},
        io::ioctl_fionread,
    };
    use std::{io, os::fd::AsFd};

    /// Also works after the other end is closed. Returns `None` for anything but a pipe.
    fn content_bytes(stream: impl AsFd) -> Option<u64> {
        let is_pipe = FileType::from_raw_mode(fstat(&stream).ok()?.st_mode) == FileType::Fifo;
        is_pipe.then(|| ioctl_fionread(stream).ok()).flatten()
    }

    /// Returns the number of written bytes that the reader of standard output has not taken.
    pub fn unread_output() -> u64 {
        content_bytes(io::stdout()).unwrap_or_default()
    }

    /// Waits until a pipe on standard input has data or ends, and takes nothing from it. Returns true if it has data.
    pub fn await_input() -> bool {
        let input = io::stdin();
        content_bytes(&input).is_some()
            && poll(&mut [PollFd::new(&input, PollFlags::IN)], None).is_ok()
            && content_bytes(&input).is_some_and(|bytes| bytes > 0)
    }
}

#[cfg(not(target_os = "linux"))]
pub fn unread_output() -> u64 {
    0
}

#[cfg(not(target_os = "linux"))]
pub fn await_input() -> bool {
    false
}
