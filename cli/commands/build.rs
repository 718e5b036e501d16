//! Tells the crate whether cargo's profile is `release`, or inherits from it. The crate's own level of optimisation
//! would say nothing about that of the broker.

fn main() {
    let profile = std::env::var("PROFILE").expect("cargo sets it for build scripts");

    println!("cargo::rustc-env=KLAMM_BASE_PROFILE={profile}");
    println!("cargo::rerun-if-changed=build.rs");
}
