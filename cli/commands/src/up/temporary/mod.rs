//! `klamm up --temporary`: a cluster for a test, which ends with its owner and leaves nothing behind
//! (docs/internals/local-clusters.md).

pub mod defaults;
mod directory;
pub mod run;
mod users;

use super::{
    Arguments, admin_settings, broker, endpoints::Endpoints, manifest::Manifest, ready::Style,
    security::ADMIN, start,
};
use crate::{
    local::{Folder, Parent, Supervisor, stop_cluster},
    output::{self, Format},
};
use anyhow::{bail, ensure};
use directory::Directory;
use klamm_world::real::platform::{self, Shutdown};
use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use users::Users;

const INTERVAL: Duration = Duration::from_millis(100);

const INPUT_CLOSED: &str = "the temporary cluster ends, because the pipe on its standard input is closed";
const PARENT_ENDED: &str =
    "the temporary cluster ends, because its parent process has; `klamm up --detach` starts one that stays";

pub async fn serve(arguments: Arguments) -> anyhow::Result<()> {
    ensure!(
        !arguments.given.typed.contains("path"),
        "--temporary takes no --data; TMPDIR sets the place of its data"
    );
    let mut parent = Parent::find();
    let watches_input = platform::stdin_is_pipe() && arguments.file.iter().all(|file| file != Path::new("-"));
    let format = arguments.output;

    let manifest = defaults::manifest(&arguments.file)?;
    let mut shutdown = Shutdown::listen()?;
    let mut cluster = TemporaryCluster::create(&manifest)?;
    let serving = async {
        let endpoints = cluster.start(arguments, manifest).await?;
        match format {
            Format::Json => endpoints.print()?,
            Format::Table => output::write(message(&endpoints).as_bytes())?,
        }

        tokio::select! {
            () = end_of_input(), if watches_input => output::progress(INPUT_CLOSED),
            () = wait_while(|| cluster.supervisor.is_running()) => {}
        }
        anyhow::Ok(())
    };

    let outcome = tokio::select! {
        _ = shutdown.requested() => Ok(()),
        () = wait_while(|| !parent.has_ended()) => {
            output::progress(PARENT_ENDED);
            Ok(())
        }
        outcome = serving => outcome,
    };
    outcome.and(cluster.delete())
}

struct TemporaryCluster {
    supervisor: Supervisor,
    directory: Directory,
    /// The cluster's folder in the directory.
    path: PathBuf,
}

impl TemporaryCluster {
    /// The supervisor comes before all other processes and files, because it cleans up if this process is killed.
    fn create(manifest: &Manifest) -> anyhow::Result<Self> {
        klamm_world::real::disable_fsync();

        let directory = Directory::create()?;
        let path = directory.path.join(manifest.name());
        let supervisor = Supervisor::launch(&path, Some(&directory.path))?;

        Ok(Self { supervisor, directory, path })
    }

    /// Unlike [`start::run`], it has no earlier data to upgrade, and fails unless all of the file is applied.
    async fn start(&self, mut arguments: Arguments, manifest: Manifest) -> anyhow::Result<Endpoints> {
        let users = Users::read(&manifest)?;
        arguments.options = defaults::options(&arguments)?;
        arguments.options.is_temporary = true;
        arguments.options.secure |= !users.is_empty();
        arguments.data.path.clone_from(&self.directory.path);

        let mut deployment = start::prepare(&arguments, Some(manifest), &self.path).await?;
        let registry = &deployment.record.options.registry;
        ensure!(
            registry.no_registry || deployment.access.registry.is_some(),
            "another process uses port {} (--registry-port), and the tests would reach it",
            registry.registry_port
        );
        start::start_brokers(&mut deployment).await?;

        let credentials = users.create(&deployment).await?;
        if let Some(security) = &deployment.access.security {
            // It waits until each broker knows the admin, and so the users before it in the metadata log.
            security.create_admin(&admin_settings(&deployment.folder)?).await?;
        }
        deployment.apply_resources().await?;

        let served = deployment.serve(Style::Silent).await?; // prints the failures
        let Ok(mut endpoints) = served.into_result() else {
            bail!("a Connector or a table of the file has failed")
        };
        endpoints.users.extend(credentials);

        tokio::task::spawn_blocking(directory::delete_abandoned);
        Ok(endpoints)
    }

    /// Returns when all processes have ended and all files are deleted.
    fn delete(mut self) -> anyhow::Result<()> {
        let folder = Folder::read(&self.path).unwrap_or_default();
        folder.iter().for_each(report_crashes);

        self.directory.unlock();
        let stopped = self.supervisor.stop();
        if let Some(mut folder) = folder.filter(|_| stopped.is_err()) {
            stop_cluster(&mut folder)?; // the brokers of a killed supervisor are still shutting down
        }
        stopped
    }
}

/// The log is about to be deleted, and may explain why a test has failed.
fn report_crashes(folder: &Folder) {
    for id in folder.stopped() {
        if folder.node(id).is_ok_and(|node| node.pid.is_some()) && !broker::has_stopped_cleanly(folder, id) {
            output::progress(broker::unexpected_exit(id, &folder.home(id)));
        }
    }
}

fn message(endpoints: &Endpoints) -> String {
    let settings = endpoints.users.get(ADMIN).map(|admin| admin.client_properties.display().to_string());
    let places = [
        ("schema registry", &endpoints.registry_url),
        ("Connect worker", &endpoints.connect_url),
        ("console", &endpoints.console_url),
        ("client configuration", &settings),
    ];
    let places =
        places.iter().filter_map(|(name, place)| Some(format!("Its {name} is at {}\n", place.as_ref()?)));

    format!(
        "\nThe temporary cluster is ready at {}\n{}\nCtrl-C stops it, and deletes {}\n",
        endpoints.bootstrap_servers,
        places.collect::<String>(),
        endpoints.data_dir.display()
    )
}

async fn wait_while(mut condition: impl FnMut() -> bool) {
    while condition() {
        tokio::time::sleep(INTERVAL).await;
    }
}

/// It reads in a plain thread, because a pending read of Tokio's would delay the exit.
async fn end_of_input() {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || sender.send(io::copy(&mut io::stdin(), &mut io::sink())));

    let _ = receiver.await; // a pipe that cannot be read has ended too
}
