//! Message indexes: the positions by which a record names its message.
//!
//! A map has a nested message for its entries. A text can write that message out, or hide it in `map<…>`. Confluent's
//! Java library counts the messages that the stored text writes out; serializers that send a descriptor count all of
//! it. Both agree with us if the stored text keeps the form that was sent. That matters only for a *leading* entry: one
//! that another message follows. All other entries are stored as `map<…>`.
//!
//! Release 309b13e5 hid all entries, and still counted them. Its texts are recognized by their exact spacing, and keep
//! that count. Today's texts with a hidden leading entry differ from them by [`NOTE`].

use std::collections::BTreeSet;

use prost_reflect::prost_types::DescriptorProto;
use prost_reflect::{FileDescriptor, MessageDescriptor};

use super::Model;
use crate::{BadRecord, wire};

pub const NOTE: &str = "// Message indexes do not count map<> fields.\n";

/// Full names of the entries of maps.
pub type Entries = BTreeSet<String>;

pub fn leading_entries(file: &FileDescriptor) -> Entries {
    let mut entries = Entries::new();
    for message in file.parent_pool().all_messages().filter(|message| message.parent_file() == *file) {
        let nested: Vec<MessageDescriptor> = message.child_messages().collect();
        let leading =
            nested.iter().rev().skip_while(|one| one.is_map_entry()).filter(|one| one.is_map_entry());
        entries.extend(leading.map(|entry| entry.full_name().to_owned()));
    }
    entries
}

/// Adds the entries that a freshly parsed text hides. In those that it writes out, the option is still uninterpreted.
pub fn collect_hidden(scope: &str, messages: &[DescriptorProto], hidden: &mut Entries) {
    for message in messages {
        let name = [scope, if scope.is_empty() { "" } else { "." }, message.name()].concat();
        collect_hidden(&name, &message.nested_type, hidden);
        hidden.extend(is_hidden(message).then_some(name));
    }
}

/// Makes the positions in the descriptor of a freshly parsed text those of the text. Clients that ask for the
/// descriptor then count as Java does.
pub fn move_hidden_last(messages: &mut [DescriptorProto]) {
    messages.sort_by_key(is_hidden);
    for message in messages {
        move_hidden_last(&mut message.nested_type);
    }
}

fn is_hidden(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| options.map_entry())
}

/// The indexes are a count and a path of positions. The count 0 stands for the first message.
pub fn read(model: &Model, payload: &mut &[u8]) -> Result<MessageDescriptor, BadRecord> {
    let unknown = || BadRecord::new("the message indexes name no message of the schema");
    let count = wire::read_zigzag(payload)?;
    let mut next =
        || wire::read_zigzag(payload).and_then(|index| usize::try_from(index).map_err(|_| unknown()));
    let first = if count == 0 { 0 } else { next()? };
    let mut message = model.file.messages().nth(first).filter(|_| count >= 0).ok_or_else(unknown)?;

    for _ in 1..count {
        let index = next()?;
        let mut nested = message.child_messages().nth(index).filter(|nested| !nested.is_map_entry());
        if nested.is_none() && model.counts_hidden_entries {
            // No record is the entry of a map, so the writer has not counted them.
            nested = message.child_messages().filter(|one| !one.is_map_entry()).nth(index);
        }
        message = nested.ok_or_else(unknown)?;
    }
    Ok(message)
}

pub fn write(model: &Model, message: &MessageDescriptor) -> Result<Vec<u8>, BadRecord> {
    if model.counts_hidden_entries && follows_entry(message) {
        return Err(BadRecord::new(format!(
            "readers disagree on the position of {} in this version; \
             register one that declares its nested messages before its map fields",
            message.full_name()
        )));
    }

    let indexes: Vec<i32> = positions(message).collect();
    let indexes = if indexes == [0] { &[][..] } else { &indexes };
    let mut out = Vec::new();
    wire::write_zigzag(&mut out, indexes.len() as i64);
    indexes.iter().for_each(|index| wire::write_zigzag(&mut out, (*index).into()));
    Ok(out)
}

/// The path alternates between a field of the descriptor and a position in it.
pub fn positions(message: &MessageDescriptor) -> impl Iterator<Item = i32> {
    message.path().iter().skip(1).step_by(2).copied()
}

fn follows_entry(message: &MessageDescriptor) -> bool {
    message.parent_message().is_some_and(|parent| {
        parent.child_messages().take_while(|one| one != message).any(|one| one.is_map_entry())
            || follows_entry(&parent)
    })
}
