//! Loads a file and its imports into a pool of descriptors.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorError, DescriptorPool, ReflectMessage};
use protox::file::File;

use super::guard::{self, Guard};
use super::{Model, print, well_known};
use crate::error::shorten;
use crate::schema::Order;
use crate::{Import, Invalid};

/// The name that Confluent's clients give to the file of a schema.
const ROOT: &str = "default";

/// With positions, the library takes quadratic time for options and errors. Larger files go without.
const MAX_BYTES_WITH_POSITIONS: usize = 32 << 10;

/// The model comes from the printed text. So text and descriptor give the same schema, and the stored text is known
/// to parse.
pub fn parse(text: &str, imports: &[Import<'_>]) -> Result<Model, Invalid> {
    let given = load(text, imports)?;
    let printed = print(&given, Order::AsWritten);
    if printed == text {
        return Ok(given);
    }
    crate::schema::check_sizes(&printed, imports)?;
    Loader::new(imports, false).root(&printed)
}

fn load(text: &str, imports: &[Import<'_>]) -> Result<Model, Invalid> {
    // Positions only serve error messages.
    Loader::new(imports, false).root(text).or_else(|_| Loader::new(imports, true).root(text))
}

struct Loader<'a> {
    imports: &'a [Import<'a>],
    keeps_positions: bool,
    pool: DescriptorPool,
    guard: Guard,
    /// The chain of files that wait for an import.
    loading: Vec<String>,
}

impl<'a> Loader<'a> {
    fn new(imports: &'a [Import<'a>], keeps_positions: bool) -> Loader<'a> {
        Loader {
            imports,
            keeps_positions,
            pool: DescriptorPool::new(),
            guard: Guard::default(),
            loading: Vec::new(),
        }
    }

    fn root(mut self, text: &str) -> Result<Model, Invalid> {
        self.add(ROOT, text)?;
        Ok(Model { file: self.pool.get_file_by_name(ROOT).expect("the file was just added") })
    }

    fn add(&mut self, name: &str, text: &str) -> Result<(), Invalid> {
        let encoded = as_descriptor(name, text)?;
        let mut file = match &encoded {
            Some(encoded) => decode(encoded)?,
            None if text.contains('\n') => parse_text(name, text)?,
            // with CR as the end of lines, the first comment would hide the rest
            None => parse_text(name, &text.replace('\r', "\n"))?,
        };
        self.guard.check(&file)?;
        self.loading.push(name.to_owned());
        file.dependency.iter().try_for_each(|import| self.import(import))?;
        self.loading.pop();
        if !self.keeps_positions || text.len() > MAX_BYTES_WITH_POSITIONS {
            file.source_code_info = None;
        }
        match encoded {
            // Only the bytes have the custom options.
            Some(encoded) => self.pool.decode_file_descriptor_proto(encoded.as_slice()),
            None => self.pool.add_file_descriptor_proto(file),
        }
        .map_err(|error| explain(&error))
    }

    fn import(&mut self, name: &str) -> Result<(), Invalid> {
        let shown = shorten(name);
        if self.loading.iter().any(|waiting| waiting == name) {
            return Err(Invalid::new(format!("the imports form a cycle through {shown}")));
        }
        if self.pool.get_file_by_name(name).is_some() {
            return Ok(());
        }
        if let Some(file) = DescriptorPool::global().get_file_by_name(name) {
            file.dependencies().try_for_each(|import| self.import(import.name()))?;
            let file = FileDescriptorProto { source_code_info: None, ..file.file_descriptor_proto().clone() };
            return self.pool.add_file_descriptor_proto(file).map_err(|error| explain(&error));
        }
        let given =
            self.imports.iter().find(|import| import.name == name).map(|import| import.text.to_owned());
        let text = given.or_else(|| well_known::text(name));
        let text =
            text.ok_or_else(|| Invalid::new(format!("the import {shown} needs a reference of that name")))?;
        self.add(name, &text).map_err(|invalid| invalid.within(format_args!("reference {shown}")))
    }
}

/// No valid text is base64, because each statement has `;` or `{`. Returns the descriptor under the name `name`: of
/// two values of a field, the last one counts.
fn as_descriptor(name: &str, text: &str) -> Result<Option<Vec<u8>>, Invalid> {
    if !text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=\r\n".contains(&byte)) {
        return Ok(None);
    }
    let mut encoded =
        STANDARD_NO_PAD.decode(text.replace(['\r', '\n', '='], "")).map_err(|_| not_protobuf())?;
    // A last field that is cut short would take the added name as its content.
    FileDescriptorProto::decode(encoded.as_slice()).map_err(|_| not_protobuf())?;
    encoded.extend(FileDescriptorProto { name: Some(name.to_owned()), ..Default::default() }.encode_to_vec());
    Ok(Some(encoded))
}

fn decode(encoded: &[u8]) -> Result<FileDescriptorProto, Invalid> {
    let file = FileDescriptorProto::decode(encoded).map_err(|_| not_protobuf())?;
    if guard::has_uninterpreted_option(&file.transcode_to_dynamic()) {
        return Err(Invalid::new("the descriptor has uninterpreted options; send the text of the schema"));
    }
    Ok(file)
}

fn not_protobuf() -> Invalid {
    Invalid::new("the schema is neither the text of a .proto file nor a file descriptor in base64")
}

fn parse_text(name: &str, text: &str) -> Result<FileDescriptorProto, Invalid> {
    let scanned = super::scan::scan(text)?;
    let parsed = File::from_source(name, &scanned.text).map_err(|error| {
        // Only the debug form has the line and the column, after the name of the file.
        // The library has the same words for both mistakes.
        let text = format!("{error:?}").replace("invalid group name", "invalid group name or import path");
        let position = text.strip_prefix(name).and_then(|rest| rest.strip_prefix(':'));
        Invalid::new(position.map_or(error.to_string(), |rest| format!("line {}", rest.trim_start())))
    })?;
    let mut file = FileDescriptorProto::from(parsed);
    // Confluent's parser accepts its options without the import.
    if scanned.uses_confluent_meta && !file.dependency.iter().any(|name| name == well_known::CONFLUENT_META) {
        file.dependency.push(well_known::CONFLUENT_META.to_owned());
    }
    Ok(file)
}

fn explain(error: &DescriptorError) -> Invalid {
    match error.line() {
        Some(line) => Invalid::new(format!("line {}: {error}", line + 1)),
        None => Invalid::new(error.to_string()),
    }
}
