//! The program `klamm-broker`.

use std::{env, os::unix::process::CommandExt, process::Command, process::ExitCode, thread, time::Duration};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // The image has one entry point and no shell: `docker run IMAGE klamm up` calls `klamm-broker klamm up`.
    let mut arguments = env::args_os().skip(1);
    if arguments.next().is_some_and(|first| first == "klamm") {
        return run_klamm(arguments);
    }
    thread::spawn(return_free_memory);
    klamm_server::program::main()
}

/// mimalloc returns free pages to the kernel only while it frees others, so an idle broker would keep the memory of its last peak.
#[expect(unsafe_code, reason = "mimalloc has no safe function for this")]
fn return_free_memory() {
    // SAFETY: the function has no preconditions. `mi_collect` does nothing on a thread without it.
    unsafe { libmimalloc_sys::mi_thread_init() };
    loop {
        thread::sleep(Duration::from_millis(500));
        // SAFETY: any thread may call the function at any time.
        unsafe { libmimalloc_sys::mi_collect(false) };
    }
}

/// Replaces this process with the program `klamm` from the same folder.
fn run_klamm(arguments: impl Iterator<Item = std::ffi::OsString>) -> ExitCode {
    let program = env::current_exe().unwrap_or_default().with_file_name("klamm");
    let error = Command::new(&program).arg0("klamm").args(arguments).exec();
    eprintln!("klamm-broker: cannot start {}: {error}", program.display());
    ExitCode::FAILURE
}
