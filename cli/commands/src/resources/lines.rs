//! The lines on which the values of a YAML document stand.

use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, SeqAccess, Visitor},
};
use serde_path_to_error::{Path, Segment};
use serde_saphyr::Spanned;
use std::{collections::BTreeMap, fmt};

/// Returns the line of the value at `path`, counted from 1, or else that of its nearest parent.
pub fn find(document: &str, path: &Path) -> Option<usize> {
    let documents: Vec<Spanned<Node>> =
        serde_saphyr::from_multiple_with_options(document, super::options()).ok()?;

    let mut node = documents.first()?;
    for segment in path {
        let child = match segment {
            Segment::Seq { index } => node.value.items.get(*index),
            Segment::Map { key } | Segment::Enum { variant: key } => node.value.fields.get(key),
            Segment::Unknown => None,
        };
        let Some(child) = child else { break };
        node = child;
    }
    Some(node.referenced.line() as usize)
}

/// The children of a value. One type serves all resources, since the YAML reader is compiled again for each type.
#[derive(Default)]
struct Node {
    items: Vec<Spanned<Node>>,
    fields: BTreeMap<String, Spanned<Node>>,
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self::default())
    }
}

impl<'de> Visitor<'de> for Node {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut items: A) -> Result<Self, A::Error> {
        while let Some(item) = items.next_element()? {
            self.items.push(item);
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        while let Some((name, value)) = fields.next_entry()? {
            self.fields.insert(name, value);
        }
        Ok(self)
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_bool<E>(self, _: bool) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_f64<E>(self, _: f64) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_str<E>(self, _: &str) -> Result<Self, E> {
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use klamm_operator_api::Cluster;

    #[test]
    fn errors_have_the_line_of_their_value() {
        let head =
            "kind: Pod\n---\n# note\nkind: Cluster\nmetadata: {name: a}\nother: [~, 1.5, -1, true, {1: a}]\n";
        for (spec, line) in [
            ("spec:\n  listeners:\n    - {name: a, port: 1}\n    - name: b\n      port: many\n", 11),
            ("spec:\n  listeners:\n    - {name: a, port: 1}\n    - {port: 2}\n", 10),
            ("spec:\r\n\r\n  listeners: 3\r\n", 9),
        ] {
            let text = format!("{head}{spec}");
            let error = crate::resources::parse(&text).unwrap()[1].read::<Cluster>().unwrap_err().to_string();
            assert!(error.starts_with(&format!("line {line}: Cluster a: ")), "{error}");
        }
    }
}
