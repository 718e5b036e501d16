//! Prints the Rust code for the proto file in the argument, without protoc. `cargo xtask gen control` runs it.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let file = std::path::PathBuf::from(std::env::args_os().nth(1).ok_or("the proto file is missing")?);
    let descriptors = protox::compile([&file], file.parent())?;
    let package = descriptors.file.last().ok_or("nothing was compiled")?.package().to_owned();
    let out = std::env::temp_dir().join(format!("klamm-control-{}", std::process::id()));
    std::fs::create_dir_all(&out)?;
    tonic_prost_build::configure().btree_map(".klamm.control").out_dir(&out).compile_fds(descriptors)?;
    let generated = std::fs::read_to_string(out.join(format!("{package}.rs")))?;
    std::fs::remove_dir_all(&out)?;
    print!("{generated}");
    Ok(())
}
