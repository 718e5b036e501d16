//! The program `klamm`.

mod name_service;

fn main() -> std::process::ExitCode {
    klamm_world::real::panics::abort();
    klamm_world::real::platform::prepare_terminal();
    klamm_commands::main()
}
