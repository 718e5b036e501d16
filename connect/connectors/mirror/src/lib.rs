//! The three connectors of MirrorMaker 2, with its settings, offsets and internal topics.

mod checkpoint;
mod clusters;
mod copy;
mod formats;
mod heartbeat;
mod keys;
mod names;
mod plugin;
mod retention;
mod syncs;
mod topics;
mod translate;

use klamm_connect_api::Plugin;
use plugin::Mirror;
use std::sync::Arc;

#[must_use]
pub fn plugins() -> Vec<Arc<dyn Plugin>> {
    vec![Arc::new(Mirror::Source), Arc::new(Mirror::Checkpoint), Arc::new(Mirror::Heartbeat)]
}
