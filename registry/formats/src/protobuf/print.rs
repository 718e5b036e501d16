//! The stored text of a file, printed from its descriptor. All names of types are absolute.
//!
//! Messages keep their order even in the normalized form, because a record names its message by position.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::Label;
use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FieldDescriptor, FileDescriptor, Kind,
    MessageDescriptor, ServiceDescriptor, Syntax,
};

use super::indexes::Entries;
use super::options::{self, camel_case, quote};
use super::{oneof_of, type_name};
use crate::schema::Order;

const MAX_FIELD_NUMBER: i32 = (1 << 29) - 1;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    Declared,
    /// Public imports follow the others, and oneofs the plain fields, as Confluent's Java library prints them.
    ByKind,
}

/// The entries in `written` are printed as messages, and others as `map<…>`.
pub fn print(file: &FileDescriptor, order: Order, layout: Layout, written: &Entries) -> String {
    let mut printer = Printer { file, order, layout, written, out: String::new(), depth: 0 };
    printer.file();
    printer.out
}

struct Printer<'a> {
    file: &'a FileDescriptor,
    order: Order,
    layout: Layout,
    written: &'a Entries,
    out: String,
    depth: usize,
}

/// A field or an extension.
struct Field {
    proto: FieldDescriptorProto,
    kind: Kind,
    options: DynamicMessage,
    /// The message that the field declares too: its group, or the entry of its map.
    declares: Option<MessageDescriptor>,
}

impl Field {
    fn of(field: &FieldDescriptor, written: &Entries) -> Field {
        let is_plain_map = |entry: &MessageDescriptor| {
            field.is_map()
                && !written.contains(entry.full_name())
                && entry.parent_message().as_ref() == Some(field.parent_message())
                && entry.name() == camel_case(field.name(), true) + "Entry"
        };
        let declares =
            field.kind().as_message().filter(|message| field.is_group() || is_plain_map(message)).cloned();
        Field {
            proto: field.field_descriptor_proto().clone(),
            kind: field.kind(),
            options: field.options(),
            declares,
        }
    }

    fn of_extension(field: &ExtensionDescriptor) -> Field {
        let declares = field.kind().as_message().filter(|_| field.is_group()).cloned();
        Field {
            proto: field.field_descriptor_proto().clone(),
            kind: field.kind(),
            options: field.options(),
            declares,
        }
    }
}

impl Printer<'_> {
    fn file(&mut self) {
        let (file, proto) = (self.file, self.file.file_descriptor_proto());
        self.line(&format!(
            "syntax = \"{}\";",
            if file.syntax() == Syntax::Proto3 { "proto3" } else { "proto2" }
        ));
        if !file.package_name().is_empty() {
            self.line(&format!("package {};", file.package_name()));
        }
        let mut imports: Vec<(&String, i32)> = proto.dependency.iter().zip(0..).collect();
        if self.order == Order::Sorted {
            imports.sort();
        }
        if self.layout == Layout::ByKind {
            imports.sort_by_key(|(_, index)| proto.public_dependency.contains(index));
        }
        for (name, index) in imports {
            let public = if proto.public_dependency.contains(&index) { "public " } else { "" };
            self.line(&format!("import {public}{};", quote(name)));
        }
        self.options(&file.options());
        self.out.push('\n');
        self.definitions(file.messages().collect(), Vec::new(), file.extensions().collect());
        file.enums().for_each(|enumeration| self.enumeration(&enumeration));
        file.services().for_each(|service| self.service(&service));
    }

    /// Prints the fields, extensions and messages of one scope. Maps and groups take a position among the messages,
    /// so each other message must follow as many of them as it did in the descriptor.
    fn definitions(
        &mut self,
        messages: Vec<MessageDescriptor>,
        fields: Vec<Unit>,
        extensions: Vec<ExtensionDescriptor>,
    ) {
        let extensions = extensions.iter().map(|extension| Unit {
            head: Some(format!("extend .{}", extension.containing_message().full_name())),
            options: None,
            fields: vec![Field::of_extension(extension)],
        });
        let units: Vec<Unit> = fields.into_iter().chain(extensions).collect();
        let declared: BTreeSet<&str> =
            units.iter().flat_map(Unit::declared).map(|one| one.full_name()).collect();
        let mut written_out =
            messages.iter().enumerate().filter(|(_, one)| !declared.contains(one.full_name())).peekable();
        let mut position = 0;
        for unit in &units {
            let count = unit.declared().count();
            while let Some((_, message)) = written_out.next_if(|(at, _)| count > 0 && *at <= position) {
                self.message(&format!("message {}", message.name()), message);
                position += 1;
            }
            position += count;
            self.unit(unit);
        }
        written_out.for_each(|(_, message)| self.message(&format!("message {}", message.name()), message));
    }

    fn message(&mut self, head: &str, message: &MessageDescriptor) {
        let proto = message.descriptor_proto();
        self.block(head, |printer| {
            printer.options(&message.options());
            let reserved =
                proto.reserved_range.iter().map(|range| (range.start(), range.end().saturating_sub(1)));
            printer.ranges("reserved", reserved.collect(), MAX_FIELD_NUMBER);
            printer.reserved_names(proto.reserved_name.clone());
            let open =
                proto.extension_range.iter().map(|range| (range.start(), range.end().saturating_sub(1)));
            printer.ranges("extensions", open.collect(), MAX_FIELD_NUMBER);
            let mut units = units_of(message, printer.order, printer.written);
            if printer.layout == Layout::ByKind {
                units.sort_by_key(|unit| unit.head.is_some());
            }
            printer.definitions(
                message.child_messages().collect(),
                units,
                message.child_extensions().collect(),
            );
            message.child_enums().for_each(|enumeration| printer.enumeration(&enumeration));
        });
    }

    fn unit(&mut self, unit: &Unit) {
        let body = |printer: &mut Self| {
            unit.options.iter().for_each(|options| printer.options(options));
            unit.fields.iter().for_each(|field| printer.field(field));
        };
        match &unit.head {
            Some(head) => self.block(head, body),
            None => body(self),
        }
    }

    fn field(&mut self, field: &Field) {
        let Field { proto, kind, .. } = field;
        let label = match proto.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if oneof_of(proto).is_some() => "",
            Label::Optional if proto.proto3_optional() || self.file.syntax() == Syntax::Proto2 => "optional ",
            Label::Optional => "",
        };
        let options = bracketed(&options::of_field(proto, &field.options, self.file.package_name()));
        let (name, number) = (proto.name(), proto.number());
        match &field.declares {
            Some(entry) if entry.is_map_entry() => {
                let [key, value] =
                    [entry.map_entry_key_field(), entry.map_entry_value_field()].map(|f| absolute(&f.kind()));
                self.line(&format!("map<{key}, {value}> {name} = {number}{options};"));
            }
            Some(group) => self.message(&format!("{label}group {} = {number}{options}", group.name()), group),
            None => self.line(&format!("{label}{} {name} = {number}{options};", absolute(kind))),
        }
    }

    fn enumeration(&mut self, enumeration: &EnumDescriptor) {
        let proto = enumeration.enum_descriptor_proto();
        self.block(&format!("enum {}", enumeration.name()), |printer| {
            printer.options(&enumeration.options());
            let reserved = proto.reserved_range.iter().map(|range| (range.start(), range.end()));
            printer.ranges("reserved", reserved.collect(), i32::MAX);
            printer.reserved_names(proto.reserved_name.clone());
            let mut values: Vec<_> =
                proto.value.iter().filter_map(|v| enumeration.get_value_by_name(v.name())).collect();
            // The first value is the default.
            if let (Order::Sorted, [_, others @ ..]) = (printer.order, values.as_mut_slice()) {
                others.sort_by_key(|value| value.number());
            }
            for value in values {
                let options = bracketed(&options::assignments(&value.options(), printer.file.package_name()));
                printer.line(&format!("{} = {}{options};", value.name(), value.number()));
            }
        });
    }

    fn service(&mut self, service: &ServiceDescriptor) {
        let side = |is_stream, message: MessageDescriptor| {
            format!("({}.{})", if is_stream { "stream " } else { "" }, message.full_name())
        };
        self.block(&format!("service {}", service.name()), |printer| {
            printer.options(&service.options());
            for method in service.methods() {
                let input = side(method.is_client_streaming(), method.input());
                let output = side(method.is_server_streaming(), method.output());
                let head = format!("rpc {}{input} returns {output}", method.name());
                printer.block(&head, |printer| printer.options(&method.options()));
            }
        });
    }

    /// Both ends belong to a range.
    fn ranges(&mut self, keyword: &str, mut ranges: Vec<(i32, i32)>, max: i32) {
        if self.order == Order::Sorted {
            ranges.sort_unstable();
        }
        for (first, last) in ranges {
            match last {
                _ if last == first => self.line(&format!("{keyword} {first};")),
                _ if last >= max => self.line(&format!("{keyword} {first} to max;")),
                _ => self.line(&format!("{keyword} {first} to {last};")),
            }
        }
    }

    fn reserved_names(&mut self, mut names: Vec<String>) {
        if self.order == Order::Sorted {
            names.sort();
        }
        names.iter().for_each(|name| self.line(&format!("reserved {};", quote(name))));
    }

    fn options(&mut self, options: &DynamicMessage) {
        for assignment in options::assignments(options, self.file.package_name()) {
            self.line(&format!("option {assignment};"));
        }
    }

    fn block(&mut self, head: &str, body: impl FnOnce(&mut Self)) {
        self.line(&format!("{head} {{"));
        self.depth += 1;
        body(self);
        self.depth -= 1;
        self.line("}");
    }

    fn line(&mut self, text: &str) {
        self.out.extend(std::iter::repeat_n("  ", self.depth).chain([text, "\n"]));
    }
}

/// One field, or the fields of a block `oneof` or `extend`.
struct Unit {
    head: Option<String>,
    options: Option<DynamicMessage>,
    fields: Vec<Field>,
}

impl Unit {
    fn declared(&self) -> impl Iterator<Item = &MessageDescriptor> {
        self.fields.iter().filter_map(|field| field.declares.as_ref())
    }
}

/// A oneof stands at the place of its first field.
fn units_of(message: &MessageDescriptor, order: Order, entries: &Entries) -> Vec<Unit> {
    let written = message.descriptor_proto().field.iter();
    let mut fields: Vec<FieldDescriptor> =
        written.filter_map(|f| message.get_field(f.number() as u32)).collect();
    if order == Order::Sorted {
        fields.sort_by_key(FieldDescriptor::number);
    }
    let (mut units, mut unit_of_oneof) = (Vec::new(), BTreeMap::new());
    for field in fields {
        let index = oneof_of(field.field_descriptor_proto());
        let at = index.map_or(units.len(), |index| *unit_of_oneof.entry(index).or_insert(units.len()));
        if at == units.len() {
            let oneof = index.and(field.containing_oneof());
            let head = oneof.as_ref().map(|oneof| format!("oneof {}", oneof.name()));
            units.push(Unit { head, options: oneof.map(|oneof| oneof.options()), fields: Vec::new() });
        }
        units[at].fields.push(Field::of(&field, entries));
    }
    units
}

fn absolute(kind: &Kind) -> String {
    format!("{}{}", if matches!(kind, Kind::Message(_) | Kind::Enum(_)) { "." } else { "" }, type_name(kind))
}

fn bracketed(options: &[String]) -> String {
    if options.is_empty() { String::new() } else { format!(" [{}]", options.join(", ")) }
}
