//! The program `klamm`.

fn main() -> std::process::ExitCode {
    klamm_commands::main()
}
