//! Tests frames, fields and the codec: with samples of the schema, against two other codecs, and with damaged input.

mod codecs;
mod damage;
mod differential;
mod fields;
mod frames;
mod oracles;
mod tree;

use klamm_schema::Message;
use klamm_types::Bytes;

/// Reads the schema files.
#[expect(clippy::disallowed_methods, reason = "tests read files of the crate")]
fn schema() -> Vec<Message> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/schema");
    let files = std::fs::read_dir(folder).expect("the crate has a schema folder");
    let text = |file: std::io::Result<std::fs::DirEntry>| std::fs::read_to_string(file?.path());
    files
        .flat_map(|file| {
            klamm_schema::messages(&text(file).expect("a readable file")).expect("the schema is valid")
        })
        .collect()
}

/// Visits random messages of every kind and version.
fn samples(each: u64, mut visit: impl FnMut(&Message, i16, Bytes)) {
    klamm_schema::samples(&schema(), each, |message, version, bytes| {
        visit(message, version, Bytes::from(bytes))
    });
}
