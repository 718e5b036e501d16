//! The example of docs/guides/webhook-example.md holds through a killed worker, and a receiver that is down, slow and
//! throttles.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use klamm_e2e::connect::Connect;
use klamm_e2e::kubernetes::CONTROL_PLANE;
use klamm_e2e::poll::until;
use klamm_e2e::{faults, inside, operator, scenario};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::debezium::Shop;

const EXAMPLE: &str = include_str!("../../../manifests/examples/webhook.yaml");
const TABLE: &str = "CREATE TABLE purchases (id bigint PRIMARY KEY, customer text, total decimal(10, 2)); \
                     GRANT ALL ON shop.* TO shop IDENTIFIED BY 'open-sesame'";
const RECEIVER_PORT: u16 = 8310;

#[derive(Default)]
struct Calls {
    count: u64,
    /// The id of each accepted order, with its `Idempotency-Key`.
    accepted: BTreeSet<(u64, String)>,
}

#[test]
fn orders_reach_a_table_and_a_webhook() -> Result<()> {
    scenario("webhook", async |space| {
        faults::machine()?;
        operator::install().await?;
        let shop = Shop::start(space, "3310").await?;
        shop.run(TABLE).await?;

        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "destinations"}, "stringData": {
            "database": format!("jdbc:mariadb://{CONTROL_PLANE}:3310/shop"), "user": "shop", "password": "open-sesame",
            "webhook": format!("http://{CONTROL_PLANE}:{RECEIVER_PORT}/large-orders"),
        }});
        space.apply(&format!("{EXAMPLE}---\n{secret}")).await?;
        space.kubectl("wait --for=condition=Applied -f - --timeout=5m", EXAMPLE).await?;

        let url = space.kubectl("get kcl orders -o jsonpath={.status.registry.url}", "").await?;
        let wait_for_rows = async |count: u64| {
            let matching = "SELECT COUNT(*) FROM purchases WHERE total = id + 0.25 AND customer = 'ann'";
            until("all are in the table", async || Ok(shop.run(matching).await?.trim() == count.to_string()))
                .await
        };
        post(&url, 0..150).await?;
        wait_for_rows(150).await?;
        let status = Connect::of(space).await?.wait("webhook", "Retrying").await?;

        let calls = Arc::<Mutex<Calls>>::default();
        let accepted = || calls.lock().unwrap().accepted.clone();
        tokio::spawn(receive(TcpListener::bind((CONTROL_PLANE, RECEIVER_PORT)).await?, Arc::clone(&calls)));
        post(&url, 150..300).await?;
        until("the webhook is halfway", async || Ok(accepted().len() >= 60)).await?;
        faults::kill_pod(space, status["tasks"][0]["worker"].as_str().unwrap()).await?;
        post(&url, 300..350).await?;

        wait_for_rows(350).await?;
        let ids = || BTreeSet::from_iter(accepted().into_iter().map(|(id, _)| id));
        until("the large ones have arrived", async || Ok(ids() == BTreeSet::from_iter(100..350))).await?;
        ensure!(accepted().len() == 250, "a repeated order has another key");
        Ok(())
    })
}

async fn post(url: &str, ids: Range<u64>) -> Result<()> {
    let order =
        |id: u64| json!({"key": id, "value": {"id": id, "customer": "ann", "total": id as f64 + 0.25}});
    let body = json!({"records": Vec::from_iter(ids.map(order))}).to_string();

    let mut curl = inside::command("curl");
    curl.args(["-sS", "--fail-with-body", "--noproxy", "*", "--max-time", "60", "--data", &body]);
    curl.args(["-H", "Content-Type: application/vnd.kafka.json.v2+json", &format!("{url}/topics/purchases")]);
    inside::output(&mut curl).await.map(drop)
}

async fn receive(listener: TcpListener, calls: Arc<Mutex<Calls>>) {
    while let Ok((stream, _)) = listener.accept().await {
        tokio::spawn(answer(stream, Arc::clone(&calls)));
    }
}

async fn answer(stream: TcpStream, calls: Arc<Mutex<Calls>>) -> Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        ensure!(stream.read_line(&mut head).await? > 0, "the worker has left");
    }
    let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    let mut body = vec![0; header("content-length: ").parse()?];
    stream.read_exact(&mut body).await?;
    let id = serde_json::from_slice::<Value>(&body)?["id"].as_u64().context("an order has an id")?;

    let is_throttled = {
        let mut calls = calls.lock().expect("no task panics");
        calls.count += 1;
        let is_throttled = calls.count % 40 == 20;
        calls.accepted.extend((!is_throttled).then(|| (id, header("idempotency-key: ").to_owned())));
        is_throttled
    };
    tokio::time::sleep(Duration::from_millis(300)).await;

    let status = if is_throttled { "429 -\r\nRetry-After: 1" } else { "200 -" };
    let response = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    Ok(stream.write_all(response.as_bytes()).await?)
}
