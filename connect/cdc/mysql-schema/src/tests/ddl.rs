use super::{damage, server};
use crate::{Catalog, Change, ChangeKind, Columns, Error, Flavor, Mapping, Server, Statement, TableName};
use klamm_connect_core::java;

/// Statements, and the table `t` after them. `?` marks a nullable column, and `*` one of the key.
const CASES: &[(&str, &str)] = &[
    ("alter table t change a b text, change b a int first", "a INT?, b TEXT? latin1"),
    ("alter table t rename column a to b, rename column b to a", "b INT, a TEXT? latin1"),
    ("alter table t add c char after A, drop b, charset utf8", "a INT, c CHAR? utf8mb3"),
    ("alter table t convert to character set utf8mb4", "a INT, b MEDIUMTEXT? utf8mb4"),
    ("alter table t add unique (b(3)), add unique (a)", "*a INT, b TEXT? latin1"),
    ("alter table t add key (a), add unique (a); drop index a_2 on t", "a INT, b TEXT? latin1"),
    ("create index i on t (a); alter table t add unique if not exists i (gone)", "a INT, b TEXT? latin1"),
    ("alter table t add primary key (b(3))", "a INT, *b TEXT latin1"),
    ("alter table t /*!50100 drop a */ /*!90000 , drop b */ /*M! , drop b */", "b TEXT? latin1"),
    ("alter table t modify b int references o (i) on delete set null first", "b INT?, a INT"),
    ("alter table t modify b decimal(5,2) default -1.005 partition by key (a)", "a INT, b DECIMAL? = -1.01"),
    ("alter table t modify b set('x','y') default 'Y,x'", "a INT, b SET? latin1 = x,y"),
    ("alter table t modify b time default '-1 0:0:0.5'", "a INT, b TIME? = -86401000000"),
    (
        "alter table t modify b timestamp default '2024-01-01 00:00:00+01:00'",
        "a INT, b TIMESTAMP? = 2023-12-31T23:00:00Z",
    ),
    ("create table g like t; alter table g drop b; rename table t to old, g to shop.t", "a INT"),
    ("create table if not exists t (c int); drop temporary table t", "a INT, b TEXT? latin1"),
    ("drop schema shop; create schema shop; create table t (1e text)", "1e TEXT? utf8mb4"),
    (
        "create table o (x novel); alter table o novel; create procedure p() drop table t",
        "a INT, b TEXT? latin1",
    ),
    ("replace into sums select count(*) from t; update o set x = (select a from t)", "a INT, b TEXT? latin1"),
];

struct Replica {
    catalog: Catalog,
    server: Server,
}

fn table_name() -> TableName {
    TableName::new("shop", "t")
}

impl Replica {
    fn new(flavor: Flavor) -> Self {
        let mut replica = Self { catalog: Catalog::default(), server: server(flavor) };
        replica
            .run("create database shop collate latin1_bin; create table t (a int not null, b text)")
            .unwrap();
        replica
    }

    fn apply(&mut self, sql: &[u8], status: &[u8]) -> Result<Vec<Change>, Error> {
        self.catalog.apply(
            &Statement { sql, database: "shop", status, has_failed: false },
            &self.server,
            &|name| *name == table_name(),
        )
    }

    /// Returns the changes of the last statement.
    fn run(&mut self, script: &str) -> Result<Vec<Change>, Error> {
        script.split(';').try_fold(Vec::new(), |_, sql| self.apply(sql.as_bytes(), &[]))
    }

    fn describe(&self) -> Result<String, Error> {
        let table = self.catalog.table(&table_name())?;
        let columns = Columns::new(table, &Mapping::default(), &|_| true)?;

        let mut parts = Vec::new();
        for (position, column) in table.columns.iter().enumerate() {
            let key = if table.key().contains(&position) { "*" } else { "" };
            let mut part = format!("{key}{} {}", column.name, column.jdbc_type().0);
            part.extend(column.nullable.then_some("?"));
            part.extend(column.charset.iter().map(|name| format!(" {name}")));
            part.extend(
                columns.fields()[position]
                    .schema
                    .default
                    .iter()
                    .map(|value| format!(" = {}", java::text(value))),
            );
            parts.push(part);
        }
        Ok(parts.join(", "))
    }
}

#[test]
fn statements_are_followed() {
    for (script, expected) in CASES {
        let mut replica = Replica::new(Flavor::MySql);
        replica.run(script).expect(script);

        assert_eq!(replica.describe().as_deref(), Ok(*expected), "{script}");
    }
}

#[test]
fn doubt_about_a_captured_table_is_an_error_and_lasts() {
    for sql in [
        "alter table t novel",
        "alter table t add c int novel",
        "alter table t drop c",
        "alter table t add a int",
    ] {
        let mut replica = Replica::new(Flavor::MySql);
        assert!(matches!(replica.run(sql), Err(Error::Ddl { .. })), "{sql}");

        replica.run("create table if not exists t (a int)").unwrap();
        assert_eq!(replica.describe(), Err(Error::UnknownTable(table_name())));
    }

    let mut replica = Replica::new(Flavor::MySql);
    let changes = replica.run("rename table t to g; alter table g novel, rename t").unwrap();
    assert_eq!(changes[0].kind, ChangeKind::Renamed { from: TableName::new("shop", "g") });
    assert_eq!(replica.describe(), Err(Error::UnknownTable(table_name())));
}

#[test]
fn rows_that_change_without_events_are_reported() {
    let run = |sql| Replica::new(Flavor::MySql).run(sql).map(|mut changes| changes.pop().unwrap().kind);

    for sql in [
        "insert ignore t values (1)",
        "update o join shop.t using (a) set b = 1",
        "delete x from o, t x",
        "delete from t limit 1",
    ] {
        assert_eq!(run(sql), Err(Error::StatementFormat(table_name())));
    }
    for sql in ["alter table t drop partition p, q", "alter table o exchange partition p with table t"] {
        assert_eq!(run(sql), Ok(ChangeKind::RowsReplaced));
    }
    assert_eq!(run("truncate t"), Ok(ChangeKind::Truncated));
    assert_eq!(run("DELETE FROM `shop`.`t`"), Ok(ChangeKind::Truncated));
    assert_eq!(run("drop database shop"), Ok(ChangeKind::Dropped));
}

#[test]
fn the_session_decides_what_a_statement_means() {
    let latin1_client = [4, 8, 0, 8, 0, 8, 0];
    let start_of_two_phases = [130, 2];
    let mut replica = Replica::new(Flavor::MariaDb);
    replica.server.lower_case_names = true;

    replica.apply(b"alter table t drop a", &start_of_two_phases).unwrap();
    replica.apply(b"alter table SHOP.T change b gr\xfcn json", &latin1_client).unwrap();
    assert_eq!(replica.describe().unwrap(), "a INT, grün LONGTEXT? utf8mb4");

    replica.run("alter table t add system versioning").unwrap();
    assert!(matches!(replica.describe(), Err(Error::Unsupported(_))));
}

#[test]
fn a_failed_statement_defines_no_table() {
    for sql in ["create or replace table t (c int)", "alter table t add c int"] {
        let Replica { mut catalog, server } = Replica::new(Flavor::MariaDb);
        let statement = Statement { sql: sql.as_bytes(), database: "shop", status: &[], has_failed: true };

        catalog.apply(&statement, &server, &|_| false).unwrap();
        assert!(catalog.table(&table_name()).is_err(), "{sql}");
    }
}

#[test]
fn the_stored_format_stays() {
    let stored = concat!(
        r#"1:{"databases":{"shop":{"charset":"latin1","tables":{"t":{"columns":[{"name":"a","kind":{"Integer":4}},"#,
        r#"{"name":"b","kind":{"Text":2},"charset":"latin1","nullable":true}],"indexes":[],"charset":"latin1"}}}}}"#,
    );

    assert_eq!(Catalog::decode(stored), Ok(Replica::new(Flavor::MySql).catalog));
    assert_eq!(Catalog::decode("2:{}"), Err(Error::NewerFormat));
}

#[test]
fn a_damaged_statement_changes_a_table_only_if_it_says_so() {
    let mut dice = fastrand::Rng::with_seed(81);
    let intact = [Replica::new(Flavor::MySql), Replica::new(Flavor::MariaDb)];

    for round in 0..10_000 {
        let Replica { catalog, server } = &intact[dice.usize(..2)];
        let mut replica = Replica { catalog: catalog.clone(), server: server.clone() };
        let sql = damage(dice.choice(CASES).unwrap().0.as_bytes(), &mut dice);
        let status =
            if round % 8 == 0 { damage(b"\x04\x08\0\x08\0\x08\0\x0c\x01a\0", &mut dice) } else { Vec::new() };

        let changes = replica.apply(&sql, &status);
        if replica.describe() != intact[0].describe() {
            assert_ne!(changes, Ok(Vec::new()));
            assert!(
                Statement { sql: &sql, database: "shop", status: &status, has_failed: false }
                    .affects(&table_name(), server)
            );
            assert_eq!(Catalog::decode(&replica.catalog.encode()), Ok(replica.catalog));
        }
    }
}

#[test]
fn the_inputs_of_a_generated_column_follow_renames() {
    let mut replica = Replica::new(Flavor::MariaDb);
    replica
        .run("alter table t add upper int, add g text as (upper(`B`) + A + 'upper'); alter table t change b c text")
        .unwrap();

    assert_eq!(replica.catalog.table(&table_name()).unwrap().columns[3].inputs, ["a", "c"]);
}
