//! Rust code of the gRPC services. It is committed, so that a build needs no protoc.

use std::path::PathBuf;

use anyhow::Result;

use super::Generated;
use crate::shell;

/// The folder of a crate, its proto file and the generated file.
const SERVICES: [(&str, &str, &str); 2] = [
    ("broker/operator-protocol", "proto/control.proto", "src/generated.rs"),
    ("operator/controller", "proto/external_scaler.proto", "src/autoscaling/generated.rs"),
];

pub fn generate() -> Result<Generated> {
    let mut files = Vec::new();
    for (folder, proto, file) in SERVICES {
        let rust = shell::read(shell::example("generate")?.arg(shell::root().join(folder).join(proto)))?;
        let head = format!("// Generated from {proto} by `cargo xtask gen control`.\n");
        files.push((PathBuf::from(folder).join(file), format!("{head}{rust}")));
    }
    Ok(Generated { files, folder: None })
}
