//! The source and the sink for files, with the classes, settings and offsets of Kafka's.

mod sink;
mod source;

use klamm_connect_api::Plugin;
use std::sync::Arc;

#[must_use]
pub fn plugins() -> Vec<Arc<dyn Plugin>> {
    vec![Arc::new(source::FileSource), Arc::new(sink::FileSink)]
}

/// Runs file I/O on a thread that may block.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> std::io::Result<T> {
    klamm_connect_api::panics::blocking(work).await.map_err(std::io::Error::other)?
}
