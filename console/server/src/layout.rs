//! The frame around each page, and the files that it loads.

use crate::{problem::Problem, ui, visit::Visit};
use axum::response::{IntoResponse, Redirect, Response};
use hyper::header;
use klamm_console_core::text::{self, Name};
use maud::{DOCTYPE, Html, html};
use std::{
    hash::{DefaultHasher, Hash, Hasher},
    sync::LazyLock,
};

/// Names, media types and contents.
const ASSETS: [(&str, &str, &str); 5] = [
    ("console.css", "text/css; charset=utf-8", include_str!("../assets/console.css")),
    ("console.js", "text/javascript; charset=utf-8", include_str!("../assets/console.js")),
    ("forms.css", "text/css; charset=utf-8", include_str!("../assets/forms.css")),
    ("forms.js", "text/javascript; charset=utf-8", include_str!("../assets/forms.js")),
    ("icon.svg", "image/svg+xml", include_str!("../assets/icon.svg")),
];

/// The addresses of the assets change with their content, so browsers may keep them.
static VERSION: LazyLock<u64> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    ASSETS.hash(&mut hasher);
    hasher.finish()
});

/// Labels, with the first segments of their pages.
const SECTIONS: [(&str, &[&str]); 9] = [
    ("Overview", &["", "brokers"]),
    ("Flow", &["flow"]),
    ("Timeline", &["timeline"]),
    ("Topics", &["topics", "deleted-topics"]),
    ("Groups", &["groups"]),
    ("Schemas", &["schemas", "new-schema"]),
    ("Connectors", &["connectors", "new-connector"]),
    ("Transactions", &["transactions"]),
    ("Access", &["users", "acls", "quotas"]),
];

/// Returns the first segments of all addresses.
pub fn first_segments<'a>() -> impl Iterator<Item = &'a str> {
    let sections = SECTIONS.into_iter().flat_map(|(_, segments)| segments.iter().copied());
    sections.chain(["assets", "healthz", "login", "logout", "stream"]).map(|segment| -> &'a str { segment })
}

pub type Answer<T = Page> = Result<T, Problem>;

#[derive(Clone)]
pub struct Page {
    title: String,
    body: Html,
}

impl Page {
    pub fn new(title: &str, body: Html) -> Self {
        Self { title: title.to_owned(), body }
    }

    pub fn of_problem(problem: &Problem) -> Self {
        let body = html! {
            div.card.empty {
                h1 { (problem.title()) }
                p role="alert" { (text::line(&problem.message)) }
                p { a href="/" { "Go to the overview" } }
            }
        };
        Self::new(problem.title(), body)
    }
}

/// The gate adds the frame.
impl IntoResponse for Page {
    fn into_response(self) -> Response {
        axum::Extension(self).into_response()
    }
}

/// The confirmation of a change. The address carries only its number, so a link cannot put words on a page.
#[derive(Clone, Copy)]
pub enum Done {
    Created,
    Saved,
    Deleted,
    Produced,
    Reset,
    Requested,
    Aborted,
    Emptied,
    Undeleted,
    RestoredWithoutOffsets,
    RestoredWithWarnings,
    Redriven,
    Redelivered,
    RedeliveredInPart,
}

impl Done {
    const TEXTS: [&str; 14] = [
        "Created.",
        "Saved.",
        "Deleted.",
        "The record is written.",
        "The offsets are reset.",
        "Kafka Connect has accepted the request.",
        "The transaction is aborted, and its producer is fenced.",
        "The records are deleted.",
        "The topic is restored. Its groups continue at their former offsets in a moment.",
        "The topic is restored, without consumer group offsets.",
        "The topic is restored, with the warnings below.",
        "The dead letters are sent.",
        "The group gets its discarded records again.",
        "The group gets some of its discarded records again. The command klamm groups discarded explains the rest.",
    ];

    pub fn at(self, address: &str) -> Answer<Redirect> {
        let separator = if address.contains('?') { '&' } else { '?' };
        Ok(Redirect::to(&format!("{address}{separator}done={}", self as usize)))
    }
}

pub fn document(visit: &Visit, page: &Page) -> axum::response::Html<String> {
    let asset = |name: &str| format!("/assets/{name}?{:x}", *VERSION);
    let done = visit.form.number::<usize>("done").ok().flatten().and_then(|index| Done::TEXTS.get(index));
    let document = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (Name(&page.title)) " · Klamm" }
                link rel="icon" href=(asset("icon.svg"));
                link rel="stylesheet" href=(asset("console.css"));
                link rel="stylesheet" href=(asset("forms.css"));
                script defer src=(asset("console.js")) {}
                script defer src=(asset("forms.js")) {}
            }
            body {
                a.skip href="#main" { "Skip to the content" }
                header.top {
                    a.brand href="/" { img src=(asset("icon.svg")) alt="" width="20" height="20"; "Klamm" }
                    (navigation(visit))
                }
                main #main {
                    p #lost .notice.warn role="status" hidden { "The page is no longer live. Reload it." }
                    @if let Some(done) = done { p.notice.good role="status" { (done) } }
                    (page.body)
                }
            }
        }
    };
    axum::response::Html(document.into_string())
}

fn navigation(visit: &Visit) -> Html {
    let current = visit.path.split('/').nth(1).unwrap_or_default();
    html! {
        @if !visit.settings().has_logins() || visit.user.name().is_some() {
            nav aria-label="Sections" {
                @for (label, segments) in SECTIONS {
                    a href={ "/" (segments[0]) } aria-current=[segments.contains(&current).then_some("page")] {
                        (label)
                    }
                }
            }
        }
        div.context {
            @if !visit.may_change() { (ui::badge(ui::Tone::Plain, "Read-only")) }
            span.cluster { (Name(&visit.settings().name)) }
            @if let Some(name) = visit.user.display_name() {
                b { (Name(name)) }
                form method="post" action="/logout" { button.small { "Log out" } }
            }
        }
    }
}

pub async fn asset(visit: Visit) -> Answer<Response> {
    let found = ASSETS.into_iter().find(|(name, ..)| visit.name == *name);
    let (_, media_type, content) = found.ok_or_else(|| Problem::not_found("There is no such file."))?;
    let headers =
        [(header::CONTENT_TYPE, media_type), (header::CACHE_CONTROL, "max-age=31536000, immutable")];
    Ok((headers, content).into_response())
}
