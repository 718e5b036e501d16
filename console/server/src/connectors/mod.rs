//! The forms that create and edit connectors. `pages::connectors` shows and controls those that exist.

pub mod choice;
pub mod copies;
pub mod edit;
mod fields;
mod hints;
pub mod model;
mod resource;

use crate::{connect, layout::Answer, problem::Problem, rights::Operation, visit::Visit, workers::Worker};
use futures::future::join_all;
use klamm_connect_client::{Info, optional};

pub const CLASS: &str = "connector.class";

/// Connect has no conditional change. So the comparison with a form's stamp and the change happen under this lock.
pub static CHANGE: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

/// A connector with the pool that has it.
pub struct Found {
    pub pool: usize,
    pub worker: Worker,
    pub info: Info,
}

/// Finds the connector of the path. The field `pool` decides between two of one name.
pub async fn find(visit: &Visit, needed: Operation) -> Answer<Found> {
    find_named(visit, &visit.name, visit.form.number("pool")?, needed).await
}

/// Looks in the `wanted` pool, or else in all.
pub async fn find_named(
    visit: &Visit,
    name: &str,
    wanted: Option<usize>,
    needed: Operation,
) -> Answer<Found> {
    let mut pools = Vec::from_iter(connect::open(visit, needed).await?.into_iter().enumerate());
    pools.retain(|(pool, _)| wanted.is_none_or(|wanted| wanted == *pool));

    let answers = join_all(pools.iter().map(|(_, worker)| worker.client.info(name))).await;
    let mut problem = Problem::not_found("There is no such connector.");
    for ((pool, worker), answer) in pools.into_iter().zip(answers) {
        match optional(answer) {
            Ok(Some(info)) => return Ok(Found { pool, worker, info }),
            Err(error) if !worker.is_absent(&error) => problem = worker.problem(error),
            _ => {}
        }
    }
    Err(problem)
}

/// Returns the address of a connector's page, or with `rest` of one below it.
pub fn address(visit: &Visit, name: &str, pool: usize, rest: &str) -> String {
    let page = klamm_console_core::url::page("connectors", name);
    match visit.settings().connect.len() {
        1 => format!("{page}{rest}"),
        _ => format!("{page}{rest}?pool={pool}"),
    }
}

/// Returns the name of a class without its package.
pub fn short(class: &str) -> &str {
    class.trim().rsplit('.').next().unwrap_or_default()
}
