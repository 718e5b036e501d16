//! The pipes on standard input and output. Only Linux tells what is in one.

#[cfg(target_os = "linux")]
pub use linux::{await_input, mark_output, marked_input, unread_output};

#[cfg(target_os = "linux")]
mod linux {
    use rustix::{
        event::{PollFd, PollFlags, poll},
        fs::{FileType, FlockOperation, flock, fstat},
        io::{Errno, ioctl_fionread},
        pipe::{SpliceFlags, tee},
    };
    use std::{
        fs::File,
        io::{self, PipeReader, PipeWriter, Read},
        os::fd::AsFd,
    };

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

    /// Tells the reader of standard output that what it takes counts as delivered. The mark is a lock on the pipe.
    pub fn mark_output() {
        if content_bytes(io::stdout()).is_some() {
            let _ = flock(io::stdout(), FlockOperation::NonBlockingLockShared); // only a reader's trial holds it
        }
    }

    /// Returns standard input if it is a pipe with that mark. A writer sets the mark before its first byte.
    ///
    /// The bytes of a read stay in the pipe until the next read, so the caller can deliver them before it takes them.
    pub fn marked_input() -> io::Result<Option<impl Read + Send + 'static>> {
        let input = io::stdin();
        if content_bytes(&input).is_none() {
            return Ok(None);
        }
        if flock(&input, FlockOperation::NonBlockingLockExclusive) != Err(Errno::WOULDBLOCK) {
            let _ = flock(&input, FlockOperation::Unlock); // it ends with the process at the latest
            return Ok(None);
        }
        Ok(Some(Peeking { input: input.as_fd().try_clone_to_owned()?.into(), copy: io::pipe()?, lent: 0 }))
    }

    struct Peeking {
        /// Without the buffer of `io::stdin`.
        input: File,
        copy: (PipeReader, PipeWriter),
        /// The bytes that were returned, and are still in the input.
        lent: u64,
    }

    impl Read for Peeking {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            io::copy(&mut (&self.input).take(std::mem::take(&mut self.lent)), &mut io::sink())?;

            let count = tee(&self.input, &self.copy.1, buffer.len(), SpliceFlags::empty())?;
            self.copy.0.read_exact(&mut buffer[..count])?;
            self.lent = count as u64;
            Ok(count)
        }
    }
}

#[cfg(not(target_os = "linux"))]
pub fn mark_output() {}

#[cfg(not(target_os = "linux"))]
#[expect(clippy::unnecessary_wraps, reason = "it has the signature of the one for Linux")]
pub fn marked_input() -> std::io::Result<Option<std::io::Empty>> {
    Ok(None)
}

#[cfg(not(target_os = "linux"))]
pub fn unread_output() -> u64 {
    0
}

#[cfg(not(target_os = "linux"))]
pub fn await_input() -> bool {
    false
}
