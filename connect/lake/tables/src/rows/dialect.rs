//! The names and types that a format allows.

use klamm_connect_columns::Primitive;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    Iceberg,
    Delta,
    Hudi,
}

impl Dialect {
    pub fn column_name(self, name: &str) -> String {
        let allows = |c: char| match self {
            Self::Iceberg => !".\0".contains(c),
            Self::Delta => !" ,;{}()\n\t=.\0".contains(c),
            Self::Hudi => c.is_ascii_alphanumeric(),
        };
        let needs_prefix = name.chars().next().is_none_or(|c| self == Self::Hudi && c.is_ascii_digit());
        needs_prefix
            .then_some('_')
            .into_iter()
            .chain(name.chars().map(|c| if allows(c) { c } else { '_' }))
            .collect()
    }

    /// Most readers of Delta and Hudi cannot promote a type, so their columns are wide from the start. A timestamp
    /// without a zone would need a newer reader.
    pub fn column_type(self, kind: Primitive) -> Primitive {
        match kind {
            _ if self == Self::Iceberg => kind,
            Primitive::Int | Primitive::Time => Primitive::Long,
            Primitive::Float => Primitive::Double,
            Primitive::LocalTimestamp => Primitive::Instant,
            _ => kind,
        }
    }
}
