//! Finds a time that can be restored if the bucket lacks objects of the wanted one, as a lagging replica of it does.

use super::{ids, read_head};
use crate::{
    Host,
    choice::{LoadedPoint, Scope, iso},
    error::{BucketError, Result, if_present},
    history,
    source::Source,
    store::Store,
    until_error,
};
use klamm_archive::PointRef;
use klamm_types::{Mono, Wall};
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// A refused restore is tried again each second, and a search checks all partitions.
const SEARCH_AGAIN_AFTER: Duration = Duration::from_secs(300);

#[derive(Default)]
pub(crate) struct LastSearch(Mutex<Option<Search>>);

#[derive(Clone, Copy)]
struct Search {
    from: PointRef,
    scope: Scope,
    ended: Mono,
    found: Option<Wall>,
}

/// Adds the remedies to the `cause` for which `point` cannot be restored.
pub(crate) async fn refuse_incomplete(
    broker: &dyn Host,
    store: &Arc<Store>,
    point: Option<PointRef>,
    scope: Scope,
    cause: &str,
) -> BucketError {
    let earlier = match earlier_time(broker, store, point, scope).await {
        Ok(Some(time)) => {
            format!("The restore point of {} is complete: restore that time, or let", iso(time))
        }
        Ok(None) => "No earlier restore point was found complete. Put the objects back, or let".to_owned(),
        Err(error) => {
            format!("The search for an earlier time has failed ({error}). Put the objects back, or let")
        }
    };
    BucketError::Refused(format!(
        "{cause}. {earlier} a new cluster take what is there with klamm.restore.partial=true"
    ))
}

async fn earlier_time(
    broker: &dyn Host,
    store: &Arc<Store>,
    from: Option<PointRef>,
    scope: Scope,
) -> Result<Option<Wall>> {
    let Some(from) = from else { return Ok(None) };
    let last_search = &broker.bucket().last_search.0;

    let same = last_search.lock().filter(|search| search.from == from && search.scope == scope);
    if let Some(search) = same.filter(|search| broker.now().since(search.ended) < SEARCH_AGAIN_AFTER) {
        return Ok(search.found);
    }

    let found = search(store, from, scope).await?;
    *last_search.lock() = Some(Search { from, scope, ended: broker.now(), found });
    Ok(found)
}

/// Goes back in steps that grow by a quarter of the distance, so a day of history takes about 40.
async fn search(store: &Arc<Store>, from: PointRef, scope: Scope) -> Result<Option<Wall>> {
    let Some(last) = history::last_entry(store).await? else { return Ok(None) };

    let mut before = from.sampled;
    while let Some(point) =
        history::last_point_with(store, &last, &move |point| point.sampled < before).await?
    {
        if is_complete(store, point, scope).await? {
            return Ok(Some(point.time));
        }
        before = point.sampled.saturating_sub((from.sampled - point.sampled) / 4);
    }
    Ok(None)
}

async fn is_complete(store: &Arc<Store>, point: PointRef, scope: Scope) -> Result<bool> {
    let loaded = if_present(LoadedPoint::read(store, point).await)?;
    let Some(loaded) = loaded.filter(|loaded| loaded.is_exact_for(scope)) else { return Ok(false) };

    let source = &Source::new(Arc::clone(store), Some(loaded.reference));
    let mut checks = Vec::new();
    for topic in &loaded.backup.topics {
        for id in ids(topic).filter(|id| scope.has(*id)) {
            checks.push(async move { read_head(source, &topic.name, id, false).await.map(drop) });
        }
    }

    match until_error(checks).await.1 {
        Err(BucketError::Incomplete(_)) => Ok(false),
        result => result.map(|()| true),
    }
}
