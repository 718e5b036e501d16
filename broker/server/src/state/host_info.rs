//! Properties of the host that the settings do not contain.

/// The limits and the name of the host, read once at start.
#[derive(Clone, Debug)]
pub struct HostInfo {
    /// The memory that this process may use, in bytes.
    pub memory_bytes: u64,
    /// The host's name.
    pub hostname: String,
    /// The maximum number of files that this process may open.
    pub files_max: u64,
}
