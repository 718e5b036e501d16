//! The clients of the example Application `shop-staging` in `manifests/gitops`.

use anyhow::{Result, ensure};

use crate::{Clients, Space, clients::records, user::UserSecret};

pub async fn clients(space: &Space) -> Result<Clients> {
    let clients = UserSecret::read(space, "staging-checkout").await?.clients();
    clients.wait_until_reachable().await?;
    Ok(clients)
}

/// Fails unless the topic has exactly the first `count` records.
pub async fn check_records(space: &Space, count: u32) -> Result<()> {
    let (mut read, mut expected) = (clients(space).await?.consume("payments").await?, records(0..count));
    read.sort();
    expected.sort();
    ensure!(read == expected, "the topic has the records {read:?}");
    Ok(())
}
