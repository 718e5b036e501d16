//! Lookups of hosts and users in a statically linked program.
//!
//! Static glibc loads the modules that the host's nsswitch.conf names, and crashes in many of them. So:
//!
//! 1. Before `main`, glibc is restricted to `files` and `dns`, which are built in from version 2.34 on.
//! 2. The linker sends each call of `getaddrinfo` here (build.rs), also those of libraries.
//! 3. If the host resolves names in another way, its own `getent` answers, which can load the modules.

#![cfg(all(target_os = "linux", target_env = "gnu", any(target_feature = "crt-static", clippy)))]
#![expect(unsafe_code, reason = "it configures and wraps functions of the C library")]

use libc::addrinfo;
use std::{
    ffi::{CStr, CString, c_char, c_int},
    fs,
    process::Command,
    ptr,
};

// Exit codes of getent.
const NOT_FOUND: i32 = 2;
const UNKNOWN_OPTION: i32 = 64;

unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
    fn __real_getaddrinfo(
        host: *const c_char,
        service: *const c_char,
        hints: *const addrinfo,
        list: *mut *mut addrinfo,
    ) -> c_int;
}

#[used]
#[unsafe(link_section = ".init_array")]
static BEFORE_MAIN: extern "C" fn() = exclude_modules;

extern "C" fn exclude_modules() {
    for database in [c"hosts", c"passwd", c"group", c"initgroups", c"services"] {
        let services = if database == c"hosts" { c"files dns" } else { c"files" };

        // SAFETY: both are C strings, and no other thread exists yet. It fails only if nsswitch.conf cannot be loaded,
        // in which case no module is loaded either.
        unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    }
}

/// # Safety
///
/// The arguments are those of `getaddrinfo`.
#[unsafe(no_mangle)]
unsafe extern "C" fn __wrap_getaddrinfo(
    host: *const c_char,
    service: *const c_char,
    hints: *const addrinfo,
    list: *mut *mut addrinfo,
) -> c_int {
    // SAFETY: a host is null or a C string.
    let name = (!host.is_null()).then(|| unsafe { CStr::from_ptr(host) });
    // SAFETY: each call passes a host and a place for the result, and the other arguments are the caller's.
    let built_in = |host, list| unsafe { __real_getaddrinfo(host, service, hints, list) };

    // Local clusters look this name up for each connection, which should not start a process.
    if name == Some(c"localhost") && built_in(host, list) == 0 {
        return 0;
    }
    let Some(addresses) = name.filter(|_| has_other_sources()).and_then(ask_getent) else {
        return built_in(host, list);
    };

    // `freeaddrinfo` frees each entry by itself, so the lists of several calls can be joined.
    let mut end = list;
    for address in addresses {
        let mut entries = ptr::null_mut();
        if built_in(address.as_ptr(), &raw mut entries) != 0 {
            continue; // the hints ask for the other address family
        }

        // SAFETY: `end` is the caller's place for the result, or the last link of a list from glibc.
        unsafe {
            *end = entries;
            while !(*end).is_null() {
                end = &raw mut (**end).ai_next;
            }
        }
    }

    if end == list { libc::EAI_NONAME } else { 0 }
}

fn has_other_sources() -> bool {
    let bytes = fs::read("/etc/nsswitch.conf").unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let mut lines = text.lines().filter_map(|line| line.split('#').next()?.split_once(':'));

    lines.any(|(database, sources)| {
        database.trim() == "hosts" && sources.split_whitespace().ne(["files", "dns"])
    })
}

/// Returns numeric addresses in the host's order of preference, or `None` if it has no getent that works.
fn ask_getent(name: &CStr) -> Option<Vec<CString>> {
    let name = name.to_str().ok()?;
    let run = |options: &[&str]| {
        let output = |program| Command::new(program).args(options).args(["--", "ahosts", name]).output();
        output("/usr/bin/getent").or_else(|_| output("getent")).ok()
    };

    // Without the option, which came with glibc 2.37, getent omits an address family that only loopback has.
    let mut output = run(&["--no-addrconfig"])?;
    if output.status.code() == Some(UNKNOWN_OPTION) {
        output = run(&[])?;
    }
    if !matches!(output.status.code(), Some(0 | NOT_FOUND)) {
        return None;
    }

    let text = String::from_utf8_lossy(&output.stdout);
    let addresses = text.lines().filter_map(|line| line.split_once(" STREAM"));
    addresses.map(|(address, _)| CString::new(address.trim()).ok()).collect()
}
