//! The program `klamm`.

fn main() -> std::process::ExitCode {
    klamm_world::real::panics::abort();
    klamm_commands::main()
}
