//! Settings that several connectors share.

use klamm_connect_core::{Key, Settings, Type};

pub const REPAIR: Key = Key::optional(
    "klamm.repair",
    Type::Choice(&["auto", "manual"]),
    "Whether the stale copies of its tables are compared and repaired without a command. The default is auto, except \
     for a table that gets no snapshot.",
);
pub const SINK_REPAIR: Key = Key {
    doc: "Whether a stale copy of a database table is compared and repaired without a command, unless its source says \
          manual. The default is auto, except with auto.offset.reset=latest.",
    ..REPAIR
};

/// `skips_old_rows` says that the user has chosen a start without them. A repair would bring them all.
#[must_use]
pub fn repairs_unasked(settings: &Settings, skips_old_rows: bool) -> bool {
    settings.given(&REPAIR).map_or(!skips_old_rows, |_| settings.choice(&REPAIR) == "auto")
}
