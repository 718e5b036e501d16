//! Settings that several connectors share.

use klamm_connect_core::{Key, Settings, Type};

pub const REPAIR: Key = Key::optional(
    "klamm.repair",
    Type::Choice(&["auto", "manual"]),
    "Whether a stale copy of a database table is compared and repaired without a command. It is manual if the source \
     or the sink says so. The default is auto, unless a setting leaves out the old rows.",
);

/// `skips_old_rows` says that the user has chosen a start without them. A repair would bring them all.
#[must_use]
pub fn repairs_unasked(settings: &Settings, skips_old_rows: bool) -> bool {
    settings.given(&REPAIR).map_or(!skips_old_rows, |_| settings.choice(&REPAIR) == "auto")
}
