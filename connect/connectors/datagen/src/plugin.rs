//! The class.

use crate::{generator::Generator, keys, task::DatagenTask};
use klamm_connect_api::{About, Context, Direction, Plugin, Result, Task, async_trait};
use klamm_connect_core::{Problem, Properties, Settings};
use std::sync::Arc;

const ABOUT: About = About {
    classes: &["io.confluent.kafka.connect.datagen.DatagenConnector"],
    direction: Direction::Source,
    keys: keys::ALL,
    prefixes: &[],
    takes_bytes: false,
    reads_committed: false,
};

struct Datagen;

#[must_use]
pub fn plugins() -> Vec<Arc<dyn Plugin>> {
    vec![Arc::new(Datagen)]
}

#[async_trait]
impl Plugin for Datagen {
    fn about(&self) -> &About {
        &ABOUT
    }

    fn check(&self, settings: &Settings) -> Vec<Problem> {
        Generator::new(settings).map_or_else(|problem| vec![problem], |generator| generator.warnings)
    }

    fn java_only(&self, settings: &Settings) -> Vec<Problem> {
        Vec::from_iter(Generator::new(settings).err().filter(Problem::is_java_only))
    }

    async fn probe(&self, _settings: &Settings) -> Vec<Problem> {
        Vec::new()
    }

    async fn tasks(&self, _settings: &Settings, _context: &Context, most: usize) -> Result<Vec<Properties>> {
        Ok((0..most).map(|id| [(keys::TASK.name.to_owned(), id.to_string())].into()).collect())
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task> {
        Ok(Task::Source(Box::new(DatagenTask::open(settings, context).await?)))
    }
}
