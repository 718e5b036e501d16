//! The stores of `klamm.bucket.url`, `klamm.restore.url` and `klamm.replication.bucket.url`.

use crate::{OpenStore, Stores};
use klamm_bucket::{OnOwnThreads, Options};
use klamm_settings::{Key, Settings, keys};
use klamm_tiering::OpenUrl;
use klamm_types::Str;
use std::sync::Arc;

/// A wrong URL or missing keys do not stop the broker. Its status names them.
pub(super) fn of(settings: &Settings) -> Stores {
    let own = opener(settings, keys::KLAMM_BUCKET_URL.name, keys::KLAMM_BUCKET_CREDENTIALS_DIR);
    let source = opener(settings, keys::KLAMM_RESTORE_URL.name, keys::KLAMM_RESTORE_CREDENTIALS_DIR);
    let transit = opener(
        settings,
        keys::KLAMM_REPLICATION_BUCKET_URL.name,
        keys::KLAMM_REPLICATION_BUCKET_CREDENTIALS_DIR,
    );
    let url = |key: Key<Option<Str>>| settings.read(key).filter(|url| !url.trim().is_empty());

    Stores {
        own: url(keys::KLAMM_BUCKET_URL).map(|url| own(&url)),
        source: url(keys::KLAMM_RESTORE_URL).map(|url| source(&url)),
        parents: Some(source),
        transit: url(keys::KLAMM_REPLICATION_BUCKET_URL).map(|url| transit(&url)),
    }
}

fn opener(settings: &Settings, setting: &'static str, folder: Key<Option<Str>>) -> OpenUrl {
    let folder = settings.read(folder);
    Arc::new(move |url| store(url.into(), setting, folder.clone()))
}

fn store(url: Str, setting: &'static str, folder: Option<Str>) -> OpenStore {
    Arc::new(move || {
        let mut options = Options::from_environment();
        if let Some(folder) = &folder {
            // The folder of a missing Secret is empty. Without keys the client would ask the cloud for others.
            if Options::default().with_folder(folder.as_str())? == Options::default() {
                return Err(format!("the directory {folder} has no credentials for {setting}"));
            }
            options = options.with_folder(folder.as_str())?;
        }

        let store = klamm_bucket::open(&url, &options).map_err(|cause| format!("{setting}: {cause}"))?;
        Ok(Arc::new(OnOwnThreads(store)) as _)
    })
}
