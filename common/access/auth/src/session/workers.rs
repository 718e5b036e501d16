//! The threads for the expensive steps of logins, such as the derivation of a key from a password.

use klamm_world::World;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// The logins of one listener may use one in this many cores, and at least one.
const CORE_SHARE: usize = 4;

/// Runs the work of one listener in the order of arrival, outside of the threads that serve requests.
pub(super) struct Workers {
    world: World,
    places: Arc<Semaphore>,
}

impl Workers {
    pub fn new(world: &World) -> Self {
        let places = Semaphore::new((world.spawn.cores() / CORE_SHARE).max(1));
        Self { world: world.clone(), places: Arc::new(places) }
    }

    pub async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let place = Arc::clone(&self.places).acquire_owned().await;
        // the work keeps the place, because it continues after its connection has ended
        let working = move || {
            let _place = place;
            work()
        };
        self.world.blocking(working).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use std::sync::mpsc;

    #[tokio::test]
    async fn busy_workers_delay_only_their_own_listener() {
        let world = klamm_world::real::world();
        let (flooded, other) = (Workers::new(&world), Workers::new(&world));
        let occupy = |_| {
            let (release, released) = mpsc::channel::<()>();
            assert!(flooded.run(move || released.recv()).now_or_never().is_none());
            release
        };
        let releases: Vec<_> = (0..flooded.places.available_permits()).map(occupy).collect();
        assert_eq!(flooded.places.available_permits(), 0, "abandoned work keeps its place");
        assert_eq!(other.run(|| 1).await, 1);
        drop(releases);
        assert_eq!(flooded.run(|| 2).await, 2);
    }
}
