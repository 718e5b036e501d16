//! The program `klamm-broker`.

#[path = "../allocator.rs"]
mod allocator;
#[path = "../name_service.rs"]
mod name_service;

use klamm_world::real::platform;
use std::{env, ffi::OsStr, process::Command, process::ExitCode, thread};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    if let Some(first) = env::args_os().nth(1)
        && let Some(mut other) = other_program(&first)
    {
        let error = platform::hand_over(other.args(env::args_os().skip(2)), &first);
        eprintln!("klamm-broker: cannot start {}: {error}", other.get_program().display());
        return ExitCode::FAILURE;
    }
    thread::spawn(allocator::return_free_memory);
    klamm_server::program::main()
}

/// This program is the entry point of the image, so `docker run IMAGE klamm up` calls `klamm-broker klamm up`. In the
/// image the first argument can name any program, such as `sh`.
fn other_program(first: &OsStr) -> Option<Command> {
    if first == "klamm" {
        return Some(Command::new(platform::program_beside("klamm")));
    }
    let is_own = first == "format" || first == "help" || first.as_encoded_bytes().starts_with(b"-");
    (!is_own && env::var_os("KLAMM_IN_IMAGE").is_some()).then(|| Command::new(first))
}
