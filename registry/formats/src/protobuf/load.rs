//! Loads a file and its imports into a pool of descriptors.

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorError, DescriptorPool, ReflectMessage};
use protox::file::File;

use super::guard::{self, Guard};
use super::indexes::{self, Entries};
use super::{Model, tolerance, well_known};
use crate::error::shorten;
use crate::limits::MAX_TOTAL_BYTES;
use crate::schema::{Order, check_sizes};
use crate::{Import, Invalid};

/// The name that Confluent's clients give to the file of a schema.
const ROOT: &str = "default";

/// With positions, the library takes quadratic time for options and errors. Larger files go without.
const MAX_BYTES_WITH_POSITIONS: usize = 32 << 10;

/// The model comes from the printed text. So text and descriptor give the same schema, and the stored text is known
/// to parse.
pub fn parse(text: &str, imports: &[Import<'_>]) -> Result<Model, Invalid> {
    let (given, options) = load(text, imports)?;
    let is_from_descriptor = given.is_from_descriptor;
    let printed = given.print(Order::AsWritten);
    let mut model = if printed == text {
        given
    } else {
        drop(given);
        check_sizes(&printed, imports)?;
        Loader::new(imports, options).root(&printed)?
    };
    model.is_from_descriptor = is_from_descriptor;

    if model.written_entries.is_empty() && printed.strip_suffix(indexes::NOTE) == Some(text) {
        model.counts_hidden_entries = true;
    } else if indexes::leading_entries(&model.file) != model.written_entries {
        model.file = Loader::new(imports, Options { moves_entries: true, ..options }).root(&printed)?.file;
    }
    Ok(model)
}

/// Returns the strictest options with which the text loads.
fn load(text: &str, imports: &[Import<'_>]) -> Result<(Model, Options), Invalid> {
    let strict = Options::default();
    for options in [
        strict,
        Options { simplifies_imports: true, ..strict },
        Options { simplifies_imports: true, simplifies_root: true, ..strict },
    ] {
        match Loader::new(imports, options).root(text) {
            Ok(model) => return Ok((model, options)),
            Err(invalid) if invalid.is_past_limit() => return Err(invalid),
            Err(_) => {}
        }
    }
    Loader::new(imports, Options { keeps_positions: true, ..strict }).root(text).map(|model| (model, strict))
}

#[derive(Clone, Copy, Default)]
struct Options {
    /// Positions only serve error messages.
    keeps_positions: bool,
    simplifies_imports: bool,
    simplifies_root: bool,
    moves_entries: bool,
}

struct Loader<'a> {
    imports: &'a [Import<'a>],
    options: Options,
    pool: DescriptorPool,
    guard: Guard,
    /// The chain of files that wait for an import.
    loading: Vec<String>,
    hidden_entries: Entries,
    /// What the simplified texts may have together. Lists of options make them longer.
    simplified_bytes_left: usize,
}

impl<'a> Loader<'a> {
    fn new(imports: &'a [Import<'a>], options: Options) -> Loader<'a> {
        Loader {
            imports,
            options,
            pool: DescriptorPool::new(),
            guard: Guard::default(),
            loading: Vec::new(),
            hidden_entries: Entries::new(),
            simplified_bytes_left: MAX_TOTAL_BYTES,
        }
    }

    fn root(mut self, text: &str) -> Result<Model, Invalid> {
        self.add(ROOT, text)?;
        let file = self.pool.get_file_by_name(ROOT).expect("the file was just added");
        Ok(Model {
            written_entries: &indexes::leading_entries(&file) - &self.hidden_entries,
            declared: file.clone(),
            file,
            counts_hidden_entries: false,
            is_from_descriptor: is_base64(text),
            verbatim: self.options.simplifies_root.then(|| with_line_feeds(text)),
        })
    }

    /// Returns the text for the library's parser.
    fn source(&mut self, name: &str, text: &str) -> Result<String, Invalid> {
        let text = with_line_feeds(text);
        let simplifies =
            if name == ROOT { self.options.simplifies_root } else { self.options.simplifies_imports };
        if !simplifies {
            return Ok(text);
        }

        let simplified = tolerance::simplify(&text, |path| {
            self.imports.iter().any(|import| import.name == path)
                || DescriptorPool::global().get_file_by_name(path).is_some()
                || well_known::text(path).is_some()
        });
        let left = self.simplified_bytes_left.checked_sub(simplified.len());
        self.simplified_bytes_left =
            left.ok_or_else(|| Invalid::past_limit("bytes in a schema and its references", MAX_TOTAL_BYTES))?;
        Ok(simplified)
    }

    fn add(&mut self, name: &str, text: &str) -> Result<(), Invalid> {
        let encoded = as_descriptor(name, text)?;
        let mut file = match &encoded {
            Some(encoded) => decode(encoded)?,
            None => parse_text(name, &self.source(name, text)?)?,
        };
        self.guard.check(&file)?;
        if name == ROOT && encoded.is_none() {
            indexes::collect_hidden(file.package(), &file.message_type, &mut self.hidden_entries);
            if self.options.moves_entries {
                indexes::move_hidden_last(&mut file.message_type);
            }
        }
        self.loading.push(name.to_owned());
        file.dependency.iter().try_for_each(|import| self.import(import))?;
        self.loading.pop();
        if !self.options.keeps_positions || text.len() > MAX_BYTES_WITH_POSITIONS {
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

/// With CR as the end of lines, the first comment would hide the rest.
fn with_line_feeds(text: &str) -> String {
    if text.contains('\n') { text.to_owned() } else { text.replace('\r', "\n") }
}

/// No valid text is base64, because each statement has `;` or `{`.
fn is_base64(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=\r\n".contains(&byte))
}

/// Returns the descriptor under the name `name`: of two values of a field, the last one counts.
fn as_descriptor(name: &str, text: &str) -> Result<Option<Vec<u8>>, Invalid> {
    if !is_base64(text) {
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
