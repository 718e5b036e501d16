//! The first page: brokers, quorum and health, with charts and advice that a stream keeps up to date.

mod advice;
mod charts;
mod status;

pub use advice::Advised;
pub use charts::History;

use crate::{
    events::{self, Sink},
    layout::Page,
    ui,
    visit::Visit,
};
use axum::response::Response;
use maud::{Markup, html};
use std::time::Duration;

const STATUS_EVERY: Duration = Duration::from_secs(5);

/// Also shows a cluster that does not answer, and fills in when it does.
pub async fn page(visit: Visit) -> Page {
    let status = status::Status::load(&visit).await;
    let body = html! {
        (ui::heading(None, "Overview", html! {}))
        div data-stream="/stream" data-pauses {
            (status::summary(&status))
            (charts::known(&visit))
            (status::brokers(&status))
            h2 { "Advice" }
            (advice::known(&visit))
        }
    };
    Page::new("Overview", body)
}

pub async fn stream(visit: Visit) -> Response {
    events::event_stream(events::body(&visit.clone(), |sink| async move {
        let status = || async {
            let status = status::Status::load(&visit).await;
            html! { (status::summary(&status)) (status::brokers(&status)) }
        };
        tokio::join!(
            repeat(&sink, charts::EVERY, || charts::sample(&visit)),
            repeat(&sink, advice::EVERY, || advice::refresh(&visit)),
            async {
                tokio::time::sleep(STATUS_EVERY).await;
                repeat(&sink, STATUS_EVERY, status).await;
            },
        );
        Ok(())
    }))
}

async fn repeat<F: Future<Output = Markup>>(sink: &Sink, pause: Duration, part: impl Fn() -> F) {
    loop {
        sink.replace(part().await).await;
        tokio::time::sleep(pause).await;
    }
}
