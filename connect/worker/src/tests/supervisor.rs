//! The supervisor on real threads, because a single one cannot interrupt it.

use super::{
    worker,
    world::{self, Shared, World},
};
use crate::supervisor::{Share, supervise};
use klamm_connect_core::Properties;
use klamm_connect_state::{Configs, Jobs, Target};
use std::time::Duration;
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

const CONNECTORS: usize = 5;
const STARTS: usize = 1000;
const HANG: Duration = Duration::from_secs(30);

/// Each connector stores its task while the supervisor starts those of the others.
async fn start_connectors() {
    let worker = worker(&Shared::new(World::default()));
    let pairs = [("connector.class", "Memory"), ("topics", world::TOPIC)];
    let config = Properties::from(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
    for name in (0..CONNECTORS).map(|number| number.to_string()) {
        let entries = [Configs::put_target(&name, Target::Paused), Configs::put_connector(&name, &config)];
        worker.configs.write(&entries).await.unwrap();
    }

    let share = watch::Sender::new(Share::All);
    let running = watch::Sender::new(Jobs::new());
    let stop = CancellationToken::new();
    let check = async {
        let mut started = running.subscribe();
        let has_all = timeout(HANG, started.wait_for(|jobs| jobs.len() == 2 * CONNECTORS)).await.is_ok();
        assert!(has_all, "never started: {:?}", &worker.configs.read().jobs() - &running.borrow());

        stop.cancel();
    };
    tokio::join!(supervise(&worker, share.subscribe(), &running, &stop), check);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_task_starts_whenever_its_connector_defines_it() {
    for _ in 0..STARTS {
        start_connectors().await;
    }
}
