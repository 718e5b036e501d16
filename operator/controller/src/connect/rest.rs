//! The client for the REST API of a pool. Its errors can repeat secret settings, so only their status is logged.

use klamm_connect_client::{Client, Options};
use klamm_http::client::{BaseUrl, Credentials, Rules};
use klamm_operator_api::WorkerKind;
use klamm_plan::connect::Worker;
use std::time::Duration;

const CONNECT_MAX: Duration = Duration::from_secs(2);
const READ_MAX: Duration = Duration::from_secs(15);
const WRITE_MAX: Duration = Duration::from_secs(100);
const RESPONSE_BYTES_MAX: usize = 16 << 20;

/// Returns a client of the ready workers of a pool. Each of them takes all requests.
pub(crate) fn client(workers: &[Worker], kind: WorkerKind) -> Client {
    let addresses = workers.iter().filter(|worker| worker.kind == kind).filter_map(|worker| worker.address);
    let urls = addresses.filter_map(|address| BaseUrl::parse(&format!("http://{address}")).ok());

    let token = workers.iter().filter(|worker| worker.kind == kind).find_map(|worker| worker.token.as_ref());
    let credentials = token.map(|token| Credentials::Bearer(token.expose().clone()));
    let urls = urls.map(|url| url.or_credentials(credentials.as_ref()));

    let rules = Rules {
        connect_max: Some(CONNECT_MAX),
        answer_bytes_max: Some(RESPONSE_BYTES_MAX),
        ..Rules::default()
    };
    Client::new(urls.collect(), Options { rules, read_max: READ_MAX, write_max: WRITE_MAX })
}
