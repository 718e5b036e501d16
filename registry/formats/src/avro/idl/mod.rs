//! Avro IDL (`.avdl`), as a protocol or in the syntax for schemas. Each declaration becomes the JSON of its type, and
//! the parser of JSON schemas resolves the names.

mod declarations;
mod tokens;

use std::collections::BTreeSet;

use super::print::{array, print_in_order_of_use};
use super::{Kind, Model, TypeId, parse, split_name};
use crate::error::shorten;
use crate::json;
use crate::schema::{Order, check_sizes};
use crate::{Import, Invalid};

/// The declarations of a file, and of the imports that were added to it.
#[derive(Debug, Default)]
pub struct Idl {
    /// The JSON of each named type of the file.
    types: Vec<String>,
    imported_types: Vec<String>,
    /// The JSON of the type after `schema`.
    main: Option<String>,
    namespace: String,
    /// This crate reads no files. The caller passes their texts to [`Idl::add`], or has references in their place.
    pub imports: Vec<IdlImport>,
}

#[derive(Debug, Clone)]
pub struct IdlImport {
    /// Relative to the file that has the import.
    pub path: String,
    kind: ImportKind,
}

#[derive(Debug, Clone, Copy)]
enum ImportKind {
    Idl,
    Protocol,
    Schema,
}

impl Idl {
    /// Returns true if the text begins as IDL does. No JSON does.
    pub fn recognizes(text: &str) -> bool {
        let mut tokens = tokens::Tokens::new(text);
        let starts = ["@", "protocol", "namespace", "schema", "import", "record", "error", "enum", "fixed"];
        starts.iter().any(|start| tokens.eat(start))
    }

    pub fn parse(text: &str) -> Result<Idl, Invalid> {
        check_sizes(text, &[])?;
        declarations::parse(text)
    }

    /// Adds the types of an imported file, and returns the imports of that file.
    pub fn add(&mut self, import: &IdlImport, text: &str) -> Result<Vec<IdlImport>, Invalid> {
        check_sizes(text, &[])?;
        match import.kind {
            ImportKind::Idl => {
                let file = Idl::parse(text)?;
                self.imported_types.extend(file.types);
                return Ok(file.imports);
            }
            ImportKind::Schema => self.imported_types.push(json::parse_schema(text)?.print(Order::AsWritten)),
            ImportKind::Protocol => self.imported_types.extend(types_of_protocol(text)?),
        }
        Ok(Vec::new())
    }

    /// Returns the JSON of one type with all that it uses: the one called `name`, else the one after `schema`, else the
    /// only one that no other uses. The types of `references` remain names.
    pub fn to_json(&self, name: Option<&str>, references: &[Import<'_>]) -> Result<String, Invalid> {
        // A type may be declared again in the same way.
        let mut seen = BTreeSet::new();
        let own: Vec<&String> = self.types.iter().filter(|text| seen.insert(*text)).collect();
        let imported = self.imported_types.iter().filter(|text| seen.insert(*text));
        let declared = imported.chain(own.iter().copied()).map(|text| (text.as_str(), ""));
        let main = self.main.iter().map(|text| (text.as_str(), self.namespace.as_str()));
        let (mut model, roots) = parse::parse_together(declared.chain(main), references)?;

        model.root = match name {
            Some(name) => only(&model, &named(&model, name), &format!("named {}", shorten(name)))?,
            None if self.main.is_some() => model.root,
            None => only(&model, &unused(&model, &roots[roots.len() - own.len()..]), "that no other uses")?,
        };
        print_in_order_of_use(&model)
    }
}

fn types_of_protocol(text: &str) -> Result<Vec<String>, Invalid> {
    let protocol = json::parse_schema(text)?;
    let protocol = protocol.as_object().ok_or_else(|| Invalid::new("a protocol is a JSON object"))?;
    let namespace = protocol.get("namespace").map_or("null".to_owned(), |name| name.print(Order::AsWritten));
    let types = protocol.get("types").and_then(json::Json::as_array).unwrap_or_default();
    // A type's own namespace comes later, and the last of two members counts.
    let start = format!("{{\"namespace\":{namespace},");
    Ok(types.iter().map(|one| one.print(Order::AsWritten).replacen('{', &start, 1)).collect())
}

fn named(model: &Model, wanted: &str) -> Vec<TypeId> {
    let all = model.first_own..model.types.len();
    all.filter(|id| {
        model.types[*id]
            .name
            .as_ref()
            .is_some_and(|name| name.full == wanted || split_name(&name.full).1 == wanted)
    })
    .collect()
}

/// Returns the declarations that no other one uses. Enums and errors count only if there is no such record.
fn unused(model: &Model, declared: &[TypeId]) -> Vec<TypeId> {
    let mut used = BTreeSet::new();
    for (at, id) in declared.iter().enumerate() {
        // The parts of a declaration follow it in the model.
        let end = declared.get(at + 1).copied().unwrap_or(model.types.len());
        used.extend((*id..end).map(|part| model.resolve(part)).filter(|target| target != id));
    }

    let (records, others): (Vec<TypeId>, _) = declared
        .iter()
        .filter(|id| !used.contains(id))
        .partition(|id| matches!(model.get(**id).kind, Kind::Record { is_error: false, .. }));
    if records.is_empty() { others } else { records }
}

fn only(model: &Model, candidates: &[TypeId], which: &str) -> Result<TypeId, Invalid> {
    let found = match candidates {
        [only] => return Ok(*only),
        [] => format!("no type {which}"),
        _ => format!(
            "several types {which}, {}",
            array(candidates.iter().take(10).map(|id| shorten(model.get(*id).label())))
        ),
    };
    Err(Invalid::new(format!(
        "the IDL has {found}; choose one with --record, or with `schema NAME;` at its top"
    )))
}
