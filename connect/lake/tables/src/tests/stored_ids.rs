//! Tables of changes with column ids, which the writer of f4136dd8 has made of the events of [`history`]. It committed
//! them in the store in memory, once after the first two events and once at the end.

use super::{
    fixtures::load,
    stated::{Event, Source, complaints, new_column, read},
    *,
};
use serde_json::json;

/// Returns the source at the end, and its events. The last of them has the first names, and has not arrived yet.
fn history() -> (Source, [Event; 5]) {
    let mut source = Source::new(&["id", "region", "qty", "note"]);
    let [one, two, late] =
        [1, 2, 9].map(|id| source.event("c", &[json!(id), json!("north"), json!(id * 10), json!("old")]));

    source.alter(|columns| {
        columns[0].name = "no".to_owned();
        columns[2].name = "quantity".to_owned();
        columns[3] = new_column(4, "rank");
    });
    let update = source.event("u", &[json!(2), json!("north"), json!(21), json!(200)]);
    let three = source.event("c", &[json!(3), json!("north"), json!(30), json!(300)]);
    (source, [one, two, update, three, late])
}

#[tokio::test(start_paused = true)]
async fn a_table_of_f4136dd8_finds_its_columns_and_its_keys_by_their_ids() {
    for format in ["Iceberg", "Delta"] {
        let config = config(&load(&format!("{format}-ids"), 4), format, "changes");
        let mut writer = changes::open(&config).await;
        let rows = read(&writer, &["no", "quantity", "rank"]).await;
        assert_eq!(rows, ["[1,10,null]", "[2,21,200]", "[3,30,300]"], "{format}");

        // No name shows that two columns swap theirs, or that `note` is another column. Row 1 has the first key.
        let (mut source, [.., late]) = history();
        source.alter(|columns| {
            columns[2].name = "rank".to_owned();
            columns[3].name = "quantity".to_owned();
            columns.push(new_column(5, "note"));
        });
        let row = [json!(1), json!("north"), json!(11), json!(100), json!("new")];
        source.event("u", &row).apply(&mut writer, 0).await;
        late.apply(&mut writer, 1).await;
        writer.commit().await.unwrap();

        let writer = changes::open(&config).await;
        let rows = read(&writer, &["no", "rank", "quantity", "note"]).await;
        let expected = [r#"[1,11,100,"new"]"#, "[2,21,200,null]", "[3,30,300,null]", "[9,90,null,null]"];
        assert_eq!(rows, expected, "{format}");
        assert_eq!(complaints(&writer), "", "{format}");
    }
}
