//! All addresses of the console. A GET changes nothing in the cluster.

use crate::{
    connectors::{choice, edit},
    layout,
    pages::{acls, connectors, groups, login, overview, quotas, reset, schemas, settings, topic, topics},
    pages::{
        deleted_topics, discards, empty, flow, max_lag, register, timeline, topic_uses, transactions, users,
    },
    problem::Problem,
    records,
};
use axum::{
    Router,
    routing::{get, post},
};

pub fn all() -> Router {
    Router::new()
        .route("/", get(overview::page))
        .route("/stream", get(overview::stream))
        .route("/assets/{name}", get(layout::asset))
        .route("/login", get(login::page).post(login::log_in))
        .route("/login/start", get(login::start))
        .route("/login/callback", get(login::callback))
        .route("/logout", post(login::log_out))
        .route("/brokers/{name}", get(settings::of_broker))
        .route("/flow", get(flow::page))
        .route("/flow/picture/stream", get(flow::stream))
        .route("/flow/topics/stream", get(topics::stream))
        .route("/flow/groups/stream", get(groups::stream))
        .route("/timeline", get(timeline::page))
        .route("/topics", get(topics::page).post(topics::create))
        .route("/topics/{name}", get(topic::page))
        .route("/topics/{name}/stream", get(topic_uses::stream))
        .route("/topics/{name}/empty", get(empty::page).post(empty::apply))
        .route("/topics/{name}/grow", post(topic::grow))
        .route("/topics/{name}/delete", post(topic::delete))
        .route("/topics/{name}/settings", get(settings::of_topic).post(settings::change))
        .route("/topics/{name}/records", get(records::list::page).post(records::produce::send))
        .route("/topics/{name}/records/stream", get(records::stream::start))
        .route("/topics/{name}/records/export", get(records::export::start))
        .route("/topics/{name}/redrive", get(records::redrive::page).post(records::redrive::send))
        .route("/topics/{name}/record", get(records::single::page))
        .route("/topics/{name}/record/again", get(records::again::page).post(records::again::send))
        .route("/topics/{name}/record/bytes", get(records::single::download))
        .route("/topics/{name}/record/header", get(records::headers::page))
        .route("/topics/{name}/record/header/bytes", get(records::headers::download))
        .route("/deleted-topics", get(deleted_topics::page).post(deleted_topics::restore))
        .route("/groups", get(groups::list))
        .route("/groups/{name}", get(groups::page))
        .route("/groups/{name}/delete", post(groups::delete))
        .route("/groups/{name}/discards", post(discards::change))
        .route("/groups/{name}/max-lag", post(max_lag::change))
        .route("/groups/{name}/reset", get(reset::page).post(reset::apply))
        .route("/schemas", get(schemas::list))
        .route("/schemas/{name}", get(schemas::page))
        .route("/schemas/{name}/new", get(register::page).post(register::submit))
        .route("/schemas/{name}/level", post(register::set_level))
        .route("/new-schema", get(register::page).post(register::submit))
        .route("/new-connector", get(choice::page).post(edit::create))
        .route("/connectors/{name}/edit", get(edit::page).post(edit::save))
        .route("/connectors", get(connectors::list))
        .route("/connectors/{name}", get(connectors::page).post(connectors::act))
        .route("/transactions", get(transactions::page).post(transactions::abort))
        .route("/users", get(users::page).post(users::set))
        .route("/users/delete", post(users::delete))
        .route("/acls", get(acls::page).post(acls::add))
        .route("/acls/delete", post(acls::delete))
        .route("/quotas", get(quotas::page).post(quotas::set))
        .fallback(async || Problem::not_found("There is no such page."))
}
