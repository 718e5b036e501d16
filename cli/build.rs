//! The linker's options for the programs.

use std::env;

/// Gives the main thread on Windows the stack that it has on Linux and macOS. The linker's default is 1 or 2 MiB.
const STACK_BYTES: usize = 8 << 20;

fn main() {
    if env::var_os("CARGO_CFG_WINDOWS").is_some() {
        let option = if target_has("ENV", "msvc") { "/STACK:" } else { "-Wl,--stack," };

        println!("cargo::rustc-link-arg-bins={option}{STACK_BYTES}");
    }

    // See src/name_service.rs.
    if target_has("OS", "linux") && target_has("ENV", "gnu") && target_has("FEATURE", "crt-static") {
        println!("cargo::rustc-link-arg-bins=-Wl,--wrap=getaddrinfo");
    }
    println!("cargo::rerun-if-changed=Cargo.toml"); // without any such line, each changed file would count
}

fn target_has(key: &str, value: &str) -> bool {
    env::var(format!("CARGO_CFG_TARGET_{key}")).is_ok_and(|values| values.split(',').any(|one| one == value))
}
