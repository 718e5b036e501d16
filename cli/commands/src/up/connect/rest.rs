//! The requests of `klamm up` to a worker.

use super::definition::Definition;
use anyhow::ensure;
use klamm_connect_client::{Client, Credentials, Error, Expand, Target, Validation};
use klamm_operator_connectors::{responses, send, target_of};
use klamm_plan::{
    connect::Settings,
    connector::{Instance, Step},
};
use std::{collections::BTreeMap, time::Duration};

/// Java's distributed workers answer 409 while they rebalance, which each new connector makes them do.
const CONFLICT: u16 = 409;
const CONFLICT_TRIES: u32 = 60;
const CONFLICT_PAUSE: Duration = Duration::from_millis(500);

/// A validation takes longer only if the system behind the connector is silent.
const VALIDATION_MAX: Duration = Duration::from_secs(10);

pub struct Rest(Client);

impl Rest {
    pub fn new(url: &str, credentials: Option<Credentials>) -> anyhow::Result<Self> {
        Ok(Self(Client::at(url)?.with_credentials(credentials)))
    }

    /// Java's workers before 3.9 have no `/health`, so this asks for the list.
    pub async fn is_ready(&self) -> bool {
        self.0.list(Expand::Info).await.is_ok()
    }

    /// One request for both parts would leave out the connectors of Java's worker that have no status yet.
    pub async fn connectors(&self) -> anyhow::Result<BTreeMap<String, Instance>> {
        let infos = after_rebalance(|| self.0.list(Expand::Info)).await?;
        let mut statuses = after_rebalance(|| self.0.list(Expand::Status)).await?;

        let mut all = BTreeMap::new();
        for (name, connector) in infos {
            let status = statuses.remove(&name).unwrap_or_default().status;
            all.insert(name, responses::instance(&connector.info, &status));
        }
        Ok(all)
    }

    /// Fails for settings that the worker refuses. If it takes too long, their creation decides.
    pub async fn validate(&self, config: &Settings) -> anyhow::Result<()> {
        let errors = self.validation(config).await?.map(errors).unwrap_or_default();
        ensure!(errors.is_empty(), "{}", errors.join("; "));
        Ok(())
    }

    /// Returns why a connector cannot use its system now. Its tasks may not notice that before their first record.
    pub async fn outage(&self, config: &Settings) -> Option<String> {
        match self.validation(config).await {
            Ok(Some(answer)) => {
                let outages = answer.outages.clone()?;
                let causes = [errors(answer), outages].concat();
                (!causes.is_empty()).then(|| causes.join("; "))
            }
            Ok(None) => Some(format!("its system has not answered for {VALIDATION_MAX:?}")),
            Err(error) => Some(format!("the worker cannot check it: {error:#}")),
        }
    }

    /// Returns `None` after [`VALIDATION_MAX`].
    async fn validation(&self, config: &Settings) -> anyhow::Result<Option<Validation>> {
        let class = config.get("connector.class").map_or("", String::as_str);
        let answer = after_rebalance(|| self.0.validate(class, config));
        tokio::time::timeout(VALIDATION_MAX, answer).await.ok().transpose()
    }

    pub async fn create(&self, name: &str, definition: &Definition) -> anyhow::Result<()> {
        let initial_state = Some(target_of(definition.state)).filter(|state| *state != Target::Running);
        after_rebalance(|| self.0.create(name, &definition.config, initial_state)).await
    }

    pub async fn send(&self, name: &str, step: &Step) -> anyhow::Result<()> {
        after_rebalance(|| send(&self.0, name, step)).await.map(drop)
    }

    pub async fn delete(&self, name: &str) -> anyhow::Result<()> {
        after_rebalance(|| self.0.delete(name)).await
    }
}

fn errors(answer: Validation) -> Vec<String> {
    responses::validation(answer).errors().collect()
}

async fn after_rebalance<T, F: Future<Output = Result<T, Error>>>(call: impl Fn() -> F) -> anyhow::Result<T> {
    for _ in 1..CONFLICT_TRIES {
        match call().await {
            Err(error) if error.status() == Some(CONFLICT) => tokio::time::sleep(CONFLICT_PAUSE).await,
            outcome => return Ok(outcome?),
        }
    }
    Ok(call().await?)
}
