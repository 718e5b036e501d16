//! Limits of schemas and records.

use crate::{BadRecord, Fault};

pub const MAX_SCHEMA_BYTES: usize = 1 << 20;
/// A schema together with all that it references.
pub const MAX_TOTAL_BYTES: usize = 4 << 20;
/// Direct and indirect references of one schema.
pub const MAX_REFERENCES: usize = 100;
/// Levels of objects and arrays in the text of an Avro or JSON schema.
pub const MAX_NESTING: usize = 100;
/// Levels of braces in a Protobuf schema. protoc stops at the same depth.
pub const MAX_PROTOBUF_NESTING: usize = 31;
/// A full name, or the JSON pointer of a subschema. Each definition holds a copy of the names around it.
pub const MAX_NAME_BYTES: usize = 1000;
/// All full names of an Avro schema and its references. Each alias and each use repeats its namespace.
pub const MAX_ALL_NAMES_BYTES: usize = 16 << 20;
/// Converting a decimal takes quadratic time.
pub const MAX_DECIMAL_DIGITS: usize = 1000;
/// Subschemas of a JSON schema, or messages, fields and values of a Protobuf schema, with those of its references.
pub const MAX_DEFINITIONS: usize = 50_000;
/// Different regular expressions in a JSON schema and its references.
pub const MAX_PATTERNS: usize = 500;
pub const MAX_RECORD_DEPTH: usize = 100;
/// Values in a JSON text. Each takes about 50 bytes of memory.
pub const MAX_JSON_VALUES: usize = 1_000_000;
/// A record after its conversion to or from JSON.
pub const MAX_CONVERTED_BYTES: usize = 64 << 20;

/// The steps that a search may still take. Types can be shared, so a small schema can describe exponential work.
#[derive(Debug)]
pub struct Budget(usize);

impl Budget {
    /// For all records of one batch, which compression can make far larger than its request. Usual records take less
    /// than one step for each byte.
    pub fn for_batch() -> Budget {
        Budget(100_000_000)
    }

    /// Runs the check of one record with the steps for `bytes`, as far as this budget has them.
    pub(crate) fn lend(
        &mut self,
        bytes: usize,
        check: impl FnOnce(&mut Budget) -> Result<(), BadRecord>,
    ) -> Result<(), BadRecord> {
        let lent = Budget::for_record(bytes).0.min(self.0);
        let mut own = Budget(lent);
        let result = check(&mut own);

        if self.spend(lent - own.0) {
            result
        } else {
            Err(BadRecord::of(Fault::PastLimit, "the batch takes too many steps; send smaller batches"))
        }
    }

    pub(crate) fn left(&self) -> usize {
        self.0
    }

    pub(crate) fn for_comparison() -> Budget {
        Budget(2_000_000)
    }

    /// Grows with the record, so that the work for a batch is linear in its size.
    pub(crate) fn for_record(bytes: usize) -> Budget {
        Budget(bytes.saturating_mul(128).saturating_add(2000))
    }

    /// Returns false when the budget is used up, and from then on.
    pub(crate) fn spend(&mut self, steps: usize) -> bool {
        self.0 = self.0.saturating_sub(steps);
        self.0 > 0
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.0 == 0
    }
}

#[cfg(test)]
mod tests {
    use super::Budget;
    use crate::{Format, Schema};

    #[test]
    fn the_records_of_a_batch_share_its_steps() {
        let nulls = Schema::parse(Format::Avro, r#"{"type":"array","items":"null"}"#, &[]).unwrap();
        let fifty = [100, 0];
        let mut batch = Budget(120);
        let results = [(); 3].map(|()| nulls.check_within(&fifty, &mut batch).map_err(|bad| bad.to_string()));
        assert_eq!(
            results,
            [Ok(()), Ok(()), Err("the batch takes too many steps; send smaller batches".into())]
        );
    }
}
