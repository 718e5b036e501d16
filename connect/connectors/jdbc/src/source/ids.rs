//! Finds out that the ids of a table have started again, as after `TRUNCATE` (docs/internals/polling.md).

use super::{
    cursor::Cursor,
    overlap::{Overlap, Place},
    scan::Scan,
    tables::Input,
};
use crate::database::{Connection, Dialect, Failure, Statement};
use klamm_connect_api::Position;
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

pub const ENTRY: &str = "klamm_first_rows";
const ROWS: usize = 4;
const COLUMNS: usize = 16;

const POSTGRES_NEXT_ID: &str = "SELECT (pg_sequence_last_value(id)::numeric + 1)::text \
     FROM pg_get_serial_sequence($1, $2) id WHERE has_sequence_privilege(id, 'SELECT, USAGE')";

/// New ids can pass the cursor between two polls. Then only the rows with the lowest ids show that they are others.
#[derive(Serialize, Deserialize)]
pub struct FirstRows {
    /// A hash of the columns' names and types.
    layout: u32,
    storage: Option<String>,
    /// Each id with a hash of each other value, which is 0 for NULL.
    rows: Vec<(i128, Vec<u16>)>,
}

impl FirstRows {
    pub async fn read(
        connection: &mut Connection,
        scan: &Scan,
        storage: Option<String>,
    ) -> Result<Self, Failure> {
        let columns =
            Vec::from_iter((0..scan.columns.len()).filter(|index| scan.id != Some(*index)).take(COLUMNS));
        let mut rows = Vec::new();

        // Without the storage, the rows of a view or a query tell nothing: any may come, go or change.
        if storage.is_some() || is_table(scan) {
            for row in connection.run(scan.first_rows(ROWS)).await? {
                let hash = |bytes| (XxHash3_64::oneshot(bytes) as u16).max(1);
                let hashes = columns.iter().map(|index| Ok(row.bytes(*index)?.map_or(0, hash)));
                rows.push((scan.place(&row)?.1, hashes.collect::<Result<_, Failure>>()?));
            }
        }

        let types = scan.columns.iter().map(|column| (&column.name, column.column_type(), column.number));
        let layout = serde_json::json!([Vec::from_iter(types), scan.expressions()]).to_string();
        Ok(Self { layout: XxHash3_64::oneshot(layout.as_bytes()) as u32, storage, rows })
    }

    pub fn of_offset(offset: &Position) -> Option<Self> {
        serde_json::from_str(offset.get(ENTRY)?.as_str()?).ok()
    }

    /// `floor` is the id below which no row commits late.
    fn replace(&self, old: &Self, floor: i128) -> bool {
        let (Some((first, _)), Some((old_first, _))) = (self.rows.first(), old.rows.first()) else {
            return false;
        };
        let has_storage = self.storage.is_some() && old.storage.is_some();
        if has_storage && self.storage == old.storage {
            return false;
        }

        let pairs = Vec::from_iter(self.rows.iter().filter_map(|(id, new)| {
            old.rows.iter().find(|(other, _)| other == id).map(|(_, old)| (new, old))
        }));
        let Some((sample, _)) = pairs.first() else { return first < old_first && *first <= floor };
        if self.layout != old.layout || pairs.iter().all(|(new, old)| new == old) {
            return false;
        }

        // MySQL shows no trace of a TRUNCATE. But an UPDATE leaves some column as it is, and where columns tell the
        // rows apart, one of those.
        let varies = |index: &usize| pairs.iter().any(|(new, _)| new[*index] != sample[*index]);
        let is_kept = |index: usize| pairs.iter().all(|(new, old)| new.get(index) == old.get(index));
        let mut telling = Vec::from_iter((0..sample.len()).filter(varies));
        if telling.is_empty() {
            telling.extend((0..sample.len()).filter(|index| sample[*index] != 0));
        }
        has_storage || !telling.into_iter().any(is_kept)
    }
}

/// Returns the cursor from which no row is skipped, unless that is the present one.
pub async fn find_restart(
    connection: &mut Connection,
    scan: &Scan,
    overlap: &Overlap,
    greatest: Option<i128>,
    first_rows: &FirstRows,
    former_rows: Option<&FirstRows>,
) -> Result<Option<Cursor>, Failure> {
    let (Some(last), Place(_, floor)) = (overlap.cursor.id, overlap.floor) else { return Ok(None) };
    let is_behind = is_table(scan) && greatest < Some(last);

    if former_rows.is_some_and(|former| first_rows.replace(former, floor))
        || (is_behind
            && next_id(connection, scan).await?.is_some_and(|next| greatest < Some(next) && next <= last))
    {
        tracing::info!(table = scan.input.name(), last, "the ids have started again, so all rows are read");
        return Ok(Some(Cursor::default()));
    }

    // The newest rows are gone. Going back repeats none, and finds their ids if they are given out again.
    Ok(is_behind.then_some(Cursor { time: None, id: greatest }))
}

/// A view has neither a key nor a counter.
pub fn is_table(scan: &Scan) -> bool {
    scan.columns.iter().any(|column| column.is_key || column.is_auto_increment)
}

/// The id that the table's counter gives to the next row.
async fn next_id(connection: &mut Connection, scan: &Scan) -> Result<Option<i128>, Failure> {
    let column = scan.id.map(|index| &scan.columns[index]).filter(|column| column.is_auto_increment);
    let (Input::Table(table), Some(column)) = (&scan.input, column) else { return Ok(None) };
    let table = table.quoted(connection.dialect);

    if connection.dialect == Dialect::Postgres {
        let row =
            connection.row_if_allowed(Statement::new(POSTGRES_NEXT_ID, &[&table, &column.name])).await?;
        return Ok(row.and_then(|row| row.text(0).ok()?.parse().ok()));
    }

    // MySQL's information_schema has a value that is up to a day old.
    let shown = connection.row_if_allowed(Statement::new(format!("SHOW CREATE TABLE {table}"), &[])).await?;
    let Some(row) = shown else { return Ok(None) };
    let options = row.text(1)?.lines().find(|line| line.starts_with(')')).unwrap_or_default();
    Ok(options.split(' ').find_map(|option| option.strip_prefix("AUTO_INCREMENT=")?.parse().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a row: the digit of its id, and a letter for each value.
    fn rows(text: &str, storage: Option<&str>) -> FirstRows {
        let row = |word: &str| (word[..1].parse().unwrap(), word[1..].encode_utf16().collect());
        FirstRows { layout: 0, storage: storage.map(str::to_owned), rows: text.split(' ').map(row).collect() }
    }

    #[test]
    fn an_update_or_a_purge_is_no_restart() {
        for (before, after, in_mysql, in_new_file) in [
            ("1ax 2bx", "1cx 2dx 3ex", true, true),
            ("1ax 2bx", "1cy", true, true),
            ("7ax 8bx", "1ax 2bx", true, true),
            ("1ax 2bx", "1ay 2bz", false, true),
            ("1ax 2bx", "2bx 3cx", false, false),
            ("2bx 3cx", "1ax 2bx 3cx", false, false),
            ("1ax 2bx", "5cx", false, false),
        ] {
            let check = |old, new| rows(after, new).replace(&rows(before, old), 9);
            let found = [check(None, None), check(Some("1"), Some("2")), check(Some("1"), Some("1"))];
            assert_eq!(found, [in_mysql, in_new_file, false], "{before} to {after}");
        }
    }
}
