//! Can a reader's file read all records of a writer's file? Messages match by name, and fields by number.
//!
//! Protobuf's parsers skip what they do not understand. So a change is refused not only if a reader fails, but also
//! if it would silently drop or misread a value.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::{Cardinality, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor};

use super::{Model, oneof_of, type_name};
use crate::Direction;
use crate::changes::Outline;
use crate::limits::Budget;
use crate::verdict::{MAX_PROBLEMS, Problem, Problems};

pub fn problems(reader: &Model, writer: &Model, direction: Direction) -> Problems {
    let (reader, writer) = (&reader.file, &writer.file);
    let (old, new) = direction.pick((writer, reader), (reader, writer));
    if old.package_name() != new.package_name() {
        let text =
            format!("the package changes from \"{}\" to \"{}\"", old.package_name(), new.package_name());
        return Problems::from([Problem::new("package", "package-changed", text, "keep the package")]);
    }
    let mut comparison = Comparison { direction, open: Vec::new(), problems: Problems::new() };
    // A record can be any message of the file. Groups and entries of maps are compared through their fields.
    for message in messages_of(writer).into_iter().filter(|message| !is_part_of_field(message)) {
        match reader.parent_pool().get_message_by_name(message.full_name()) {
            Some(same) => comparison.open.push((same, message)),
            None => comparison.missing_message(&message),
        }
    }
    let mut seen = BTreeSet::new();
    let mut budget = Budget::for_comparison();
    while let Some((reader, writer)) =
        comparison.open.pop().filter(|_| comparison.problems.len() < MAX_PROBLEMS)
    {
        if seen.insert((reader.full_name().to_owned(), writer.full_name().to_owned())) {
            if !budget.spend(8 + reader.fields().len() + writer.fields().len()) {
                return Problems::from([Problem::too_complex(reader.full_name())]);
            }
            comparison.message(&reader, &writer);
        }
    }
    comparison.problems
}

struct Comparison {
    direction: Direction,
    /// The reader's message and the writer's.
    open: Vec<(MessageDescriptor, MessageDescriptor)>,
    problems: Problems,
}

impl Comparison {
    fn missing_message(&mut self, message: &MessageDescriptor) {
        let text = format!("{} lacks this message", self.direction.reader());
        let remedy = self.direction.pick(
            "keep the message",
            "define it in a referenced schema, or use the level BACKWARD_TRANSITIVE",
        );
        self.report(message.full_name(), "missing-message", text, remedy);
    }

    fn message(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        for field in reader.fields() {
            let written = writer.get_field(field.number());
            if field.is_required() && !written.as_ref().is_some_and(FieldDescriptor::is_required) {
                let text = format!("{} requires the field, and records can lack it", self.direction.reader());
                let remedy = self.direction.pick("make it optional", "keep it required");
                self.report(&path(&field), "required-field", text, remedy);
            }
            match (written, writer.get_extension(field.number())) {
                (Some(written), _) => self.field(&field, &written),
                (None, Some(extension)) => {
                    let same = extension.cardinality() == field.cardinality()
                        && extension.is_group() == field.is_group();
                    self.extension(&path(&field), same, &field.kind(), &extension.kind());
                }
                (None, None) => {}
            }
        }
        for extension in reader.extensions() {
            let as_field =
                writer.get_field(extension.number()).map(|f| (f.cardinality(), f.is_group(), f.kind()));
            let as_extension =
                writer.get_extension(extension.number()).map(|f| (f.cardinality(), f.is_group(), f.kind()));
            if let Some((cardinality, is_group, kind)) = as_field.or(as_extension) {
                let same = extension.cardinality() == cardinality && extension.is_group() == is_group;
                self.extension(extension.full_name(), same, &extension.kind(), &kind);
            }
        }
        self.oneofs(reader, writer);
    }

    fn extension(&mut self, path: &str, has_same_label: bool, reader: &Kind, writer: &Kind) {
        if !has_same_label || type_name(reader) != type_name(writer) {
            self.report(
                path,
                "type-mismatch",
                "the number of an extension gets another type",
                "use a new number",
            );
        } else if let (Kind::Message(reader), Kind::Message(writer)) = (reader, writer) {
            self.open.push((reader.clone(), writer.clone()));
        }
    }

    fn field(&mut self, reader: &FieldDescriptor, writer: &FieldDescriptor) {
        let (old, new) = self.direction.pick((writer, reader), (reader, writer));
        let path = path(new);
        let change = || {
            format!("field {} changes from {} to {}", old.number(), describe_type(old), describe_type(new))
        };
        let remedy = || format!("reserve {} and give the field a new number, or keep its type", old.number());
        match (reader.kind(), writer.kind()) {
            (Kind::Message(read), Kind::Message(written)) if reader.is_group() == writer.is_group() => {
                if local_name(&read) == local_name(&written) || read.is_map_entry() || written.is_map_entry()
                {
                    self.open.push((read, written));
                } else {
                    self.report(&path, "type-name-changed", change(), remedy());
                }
            }
            (Kind::String, Kind::Bytes) => {
                self.report(&path, "type-mismatch", change() + ", and bytes need not be UTF-8", remedy());
            }
            (read, written) if encoding(&read).is_none() || encoding(&read) != encoding(&written) => {
                self.report(&path, "type-mismatch", change(), remedy());
            }
            (read, _)
                if is_repeated(reader) != is_repeated(writer)
                    && !matches!(read, Kind::String | Kind::Bytes) =>
            {
                self.report(
                    &path,
                    "label-changed",
                    change() + ", and repeated numbers can be packed",
                    remedy(),
                );
            }
            // In proto2 an unknown value leaves the field unset.
            (Kind::Enum(read), written) if reader.is_required() => {
                let is_known = written
                    .as_enum()
                    .is_some_and(|e| e.values().all(|v| read.get_value(v.number()).is_some()));
                if !is_known {
                    let text =
                        format!("the field is required, and {} lacks values of it", self.direction.reader());
                    let remedy =
                        self.direction.pick("keep all values, or make the field optional", "add no value");
                    self.report(&path, "missing-enum-value", text, remedy);
                }
            }
            _ => {}
        }
    }

    fn oneofs(&mut self, reader: &MessageDescriptor, writer: &MessageDescriptor) {
        let oneof = |field: &FieldDescriptor| oneof_of(field.field_descriptor_proto());
        for read in reader.oneofs() {
            // A reader keeps one field of a oneof, so a writer must not be able to set two of them.
            let written = read.fields().filter_map(|field| writer.get_field(field.number()));
            let independent: BTreeMap<_, _> =
                written.map(|field| (oneof(&field).ok_or(field.number()), field)).collect();
            if independent.len() > 1 {
                let names: Vec<&str> = independent.values().take(10).map(FieldDescriptor::name).collect();
                let text =
                    format!("records can set {} together, and the oneof keeps one", names.join(" and "));
                let remedy =
                    self.direction.pick("move at most one old field into a new oneof", "keep the oneof");
                self.report(read.full_name(), "fields-share-oneof", text, remedy);
            }
        }
        let names: BTreeSet<String> = reader.oneofs().map(|oneof| oneof.name().to_owned()).collect();
        for written in writer.oneofs() {
            // Records do not have the name of a oneof. One that was renamed is known by its fields.
            let mut kept = written.fields().filter_map(|field| reader.get_field(field.number()));
            if !names.contains(written.name()) && !kept.any(|field| oneof(&field).is_some()) {
                continue;
            }
            for field in
                written.fields().filter(|f| oneof(f).is_some() && reader.get_field(f.number()).is_none())
            {
                let text = format!(
                    "{} takes the oneof {} with this field as unset",
                    self.direction.reader(),
                    written.name()
                );
                let remedy = self.direction.pick("keep the field", "add the field outside of the oneof");
                self.report(&path(&field), "missing-oneof-field", text, remedy);
            }
        }
    }

    fn report(&mut self, path: &str, rule: &'static str, text: impl Into<String>, remedy: impl Into<String>) {
        self.problems.insert(Problem::new(path, rule, text, remedy));
    }
}

/// Scalar types with the same encoding read each other, as Protobuf's language guide lists them.
fn encoding(kind: &Kind) -> Option<&'static str> {
    Some(match kind {
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => "varint",
        Kind::Sint32 | Kind::Sint64 => "zigzag",
        Kind::Fixed32 | Kind::Sfixed32 => "fixed32",
        Kind::Fixed64 | Kind::Sfixed64 => "fixed64",
        Kind::Float => "float",
        Kind::Double => "double",
        Kind::String | Kind::Bytes => "bytes",
        Kind::Message(_) => return None,
    })
}

/// The name without the package.
fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

fn is_repeated(field: &FieldDescriptor) -> bool {
    field.cardinality() == Cardinality::Repeated
}

fn is_part_of_field(message: &MessageDescriptor) -> bool {
    let field =
        message.parent_message().and_then(|parent| parent.get_field_by_name(&message.name().to_lowercase()));
    message.is_map_entry() || field.is_some_and(|field| field.is_group())
}

fn path(field: &FieldDescriptor) -> String {
    field.full_name().to_owned()
}

fn messages_of(file: &FileDescriptor) -> Vec<MessageDescriptor> {
    file.parent_pool().all_messages().filter(|message| message.parent_file() == *file).collect()
}

fn describe_type(field: &FieldDescriptor) -> String {
    let label = match field.cardinality() {
        Cardinality::Repeated => "repeated ",
        Cardinality::Required => "required ",
        Cardinality::Optional if field.field_descriptor_proto().proto3_optional() => "optional ",
        Cardinality::Optional => "",
    };
    match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            let [key, value] =
                [entry.map_entry_key_field(), entry.map_entry_value_field()].map(|f| type_name(&f.kind()));
            format!("map<{key}, {value}>")
        }
        kind => format!("{label}{}{}", if field.is_group() { "group " } else { "" }, type_name(&kind)),
    }
}

pub fn outline(model: &Model) -> Outline {
    let mut outline = Outline::from([("package".to_owned(), model.file.package_name().to_owned())]);
    for message in messages_of(&model.file).iter().filter(|message| !message.is_map_entry()) {
        outline.insert(message.full_name().to_owned(), "message".to_owned());
        for field in message.fields() {
            let oneof = oneof_of(field.field_descriptor_proto()).and(field.containing_oneof());
            let within = oneof.map(|oneof| format!(" in oneof {}", oneof.name())).unwrap_or_default();
            outline.insert(path(&field), format!("{} = {}{within}", describe_type(&field), field.number()));
        }
    }
    for enumeration in model.file.parent_pool().all_enums().filter(|one| one.parent_file() == model.file) {
        let name = enumeration.full_name();
        outline.insert(name.to_owned(), "enum".to_owned());
        outline
            .extend(enumeration.values().map(|v| (format!("{name}.{}", v.name()), v.number().to_string())));
    }
    outline
}
