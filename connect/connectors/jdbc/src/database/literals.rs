//! MySQL takes several statements in one request only without parameters, so their values become literals.

use super::{Parameter, Statement};

/// A record chooses the scale of a decimal, and so the length of its plain form.
const MOST_PLACES: u64 = 100;

impl Statement {
    /// Appends the statement for MySQL. Its SQL must have no quotes except around names. Returns `None` if a value has
    /// no literal.
    pub fn inline(&self, out: &mut String) -> Option<()> {
        let mut parameters = self.parameters.iter();
        let (mut is_in_name, mut start) = (false, 0);

        for (at, byte) in self.sql.bytes().enumerate() {
            is_in_name ^= byte == b'`';
            if byte == b'?' && !is_in_name {
                out.push_str(&self.sql[start..at]);
                push_literal(out, parameters.next()?)?;
                start = at + 1;
            }
        }
        out.push_str(&self.sql[start..]);
        parameters.next().is_none().then_some(())
    }
}

/// Each has the type of its parameter. None has a backslash, whose meaning depends on the SQL mode.
fn push_literal(out: &mut String, parameter: &Parameter) -> Option<()> {
    match parameter {
        Parameter::Null => out.push_str("NULL"),
        Parameter::Signed(number) => out.push_str(&number.to_string()),
        Parameter::Unsigned(number) => out.push_str(&number.to_string()),
        Parameter::Float(number) if number.is_finite() => out.push_str(&format!("{number:e}")),
        Parameter::Decimal(number) if number.fractional_digit_count().unsigned_abs() <= MOST_PLACES => {
            out.push_str(&number.to_plain_string());
        }
        Parameter::Text(text) if text.bytes().any(|byte| matches!(byte, b'\\' | b'\'' | 0)) => {
            out.extend(["_utf8mb4 X'", &hex::encode(text), "'"]);
        }
        Parameter::Text(text) => out.extend(["'", text, "'"]),
        Parameter::Bytes(bytes) => out.extend(["_binary X'", &hex::encode(bytes), "'"]),
        Parameter::Float(_) | Parameter::Decimal(_) | Parameter::Texts(_) => return None,
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_name_nor_a_value_becomes_sql() {
        let mut statement =
            Statement::new("UPDATE `a?``?` SET `?` = ?, b = ?, c = ?, d = ?", &["?`é", "'\\"]);
        statement.parameters.extend([Parameter::Float(-0.5), Parameter::Bytes(vec![0, 255])]);

        let mut sql = String::new();
        statement.inline(&mut sql).unwrap();
        assert_eq!(
            sql,
            "UPDATE `a?``?` SET `?` = '?`é', b = _utf8mb4 X'275c', c = -5e-1, d = _binary X'00ff'"
        );
    }
}
