//! `cargo xtask e2e`: runs the end-to-end tests on the cluster of KUBECONFIG, or on a local Kubernetes that it starts.

pub mod docker;
mod go;
mod kind;
mod kubectl;
mod local;
mod other_projects;
mod selection;

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::{images, installed, pinned, profile::Profile, shell};
use kind::Kind;
use local::Local;
use other_projects::OtherProjects;
pub use selection::{IPV6, LONG};

/// The registry in the operator's manifest. The images are loaded into the nodes, not pulled.
const REGISTRY: &str = "ghcr.io/klamm";

/// The test targets that this command runs.
pub const TARGETS: [&str; 2] = ["machine", "e2e"];

const SHAPES: [&str; 5] = ["combined", "separate", "volumes", "production", "shared"];

/// The chart's test runs Helm.
const HELM: &str = "helm.sh/helm/v3/cmd/helm";

#[derive(clap::Args)]
pub struct Args {
    /// Run only tests whose name contains one of these
    tests: Vec<String>,
    /// Kubernetes to start if KUBECONFIG is not set
    #[arg(long, default_value = "local")]
    on: On,
    /// Shape of the Clusters: separate roles, two volumes each, both as in production, or under quotas and policies
    #[arg(long, default_value = "combined", value_parser = SHAPES)]
    shape: String,
    /// Keep the local Kubernetes after the tests; `cargo xtask e2e --down` stops it
    #[arg(long)]
    keep: bool,
    /// Stop every local Kubernetes and run no test
    #[arg(long, conflicts_with_all = ["tests", "keep"])]
    down: bool,
    /// Only compile the tests and the local Kubernetes
    #[arg(long, conflicts_with_all = ["tests", "keep", "down"])]
    compile: bool,
    /// Number of nodes of the local Kubernetes
    #[arg(long, default_value_t = 3)]
    nodes: usize,
    /// Use the images of the last build
    #[arg(long)]
    as_built: bool,
    /// Give the images optimised, static programs, instead of those of the other tests
    #[arg(long, conflicts_with = "as_built")]
    release: bool,
}

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
enum On {
    /// e2e/kubernetes: starts in seconds, and nodes can fail
    Local,
    /// The same with IPv6 only
    Ipv6,
    /// kind: a few smoke tests
    Kind,
}

pub fn run(args: &Args) -> Result<()> {
    let harness = build()?;
    if args.down {
        return shell::run(Command::new(harness).arg("down"));
    }
    pinned::PROMETHEUS.command()?; // the network of the tests allows no download
    if args.compile {
        if !given() {
            shell::read(Command::new(&harness).arg("program"))?;
        }
        return go::tool(HELM).map(drop);
    }
    if !args.tests.is_empty() {
        selection::check(&args.tests, &shell::read(cargo_test().args(["--list", "--format=terse"]))?)?;
    }
    if given() {
        return test(args, None, &harness, &OtherProjects::prepare(&args.tests)?);
    }
    if args.on == On::Local && args.tests.is_empty() {
        shell::run(shell::cargo().args(["test", "--workspace", "--test", "machine"]))?;
    }
    if args.on != On::Kind || !kind::engine() {
        shell::read(Command::new(&harness).arg("program"))?; // installs buildah, which builds the images
    }
    let mut archives = images(args)?;
    let others = OtherProjects::prepare(&args.tests)?;
    archives.extend_from_slice(&others.images);
    let cluster = Cluster::start(args, &harness)?;
    let outcome = cluster.load(&archives).and_then(|()| test(args, Some(&cluster), &harness, &others));
    if args.keep {
        println!("it runs on: {} sh", cluster.enter());
        return outcome;
    }
    outcome.and(cluster.stop())
}

/// Runs a command in a local Kubernetes of one node, which has the images and definitions for all example manifests.
pub fn run_with_all_images(command: &Command) -> Result<()> {
    shell::build(&["--bin", "local-kubernetes"])?;
    let harness = shell::program("debug", "local-kubernetes");
    shell::read(Command::new(&harness).arg("program"))?; // installs buildah, which builds the images

    let names = [images::BASIC.as_slice(), &[images::WORKER]].concat();
    let mut archives = build_images(&names, Some(Profile::Dev))?;
    let needs = [selection::BACKUP, selection::CERT_MANAGER, selection::GATEWAY_API].map(String::from);
    let others = OtherProjects::prepare(&needs)?;
    archives.extend(others.images);
    let path = shell::path_with(go::tool(HELM)?.into_iter().chain(kubectl::folder(&harness)?))?;

    let local = Local::start(&harness, 1, false, None)?;
    let enter = local.enter();
    let mut inside = shell::wrapped(&Vec::from_iter(enter.split(' ')), command);
    inside.env("PATH", path).envs(others.sources);

    let outcome = local.load(&archives).and_then(|()| shell::run(&mut inside));
    outcome.and(local.stop())
}

/// A cluster that was started for the tests.
enum Cluster {
    Local(Local),
    Kind(Kind),
}

impl Cluster {
    fn start(args: &Args, harness: &Path) -> Result<Cluster> {
        Ok(match args.on {
            On::Local | On::Ipv6 => {
                let needs_image_volumes = selection::is_named(&args.tests, selection::DEBEZIUM);
                let containerd = needs_image_volumes.then(go::containerd).transpose()?;
                Cluster::Local(Local::start(harness, args.nodes, args.on == On::Ipv6, containerd)?)
            }
            On::Kind => Cluster::Kind(Kind::start(harness)?),
        })
    }

    fn load(&self, archives: &[PathBuf]) -> Result<()> {
        match self {
            Cluster::Local(local) => local.load(archives),
            Cluster::Kind(kind) => kind.load(archives),
        }
    }

    /// The command prefix that gives a program access to the cluster.
    fn enter(&self) -> String {
        match self {
            Cluster::Local(local) => local.enter(),
            Cluster::Kind(kind) => kind.enter(),
        }
    }

    fn stop(self) -> Result<()> {
        match self {
            Cluster::Local(local) => local.stop(),
            Cluster::Kind(kind) => kind.stop(),
        }
    }
}

/// Builds the tests and the program `local-kubernetes`, and returns the program's path.
fn build() -> Result<PathBuf> {
    shell::build(&["--bin", "local-kubernetes", "--bin", "klamm", "--test", "machine", "--test", "e2e"])?;
    Ok(shell::target().join("debug/local-kubernetes"))
}

/// Builds the images that the selected tests need.
fn images(args: &Args) -> Result<Vec<PathBuf>> {
    let is_named = |long: &&str| selection::is_named(&args.tests, long);
    let worker = [selection::NATIVE_WORKERS, selection::SITES, selection::UPGRADE]
        .iter()
        .any(is_named)
        .then_some(images::WORKER);
    let names: Vec<&str> = images::BASIC.into_iter().chain(worker).collect();
    let profile = if args.release { Profile::Release } else { Profile::Dev };
    build_images(&names, (!args.as_built).then_some(profile))
}

/// Returns the archives of images, under the names in the operator's manifest. Without a profile it builds none.
fn build_images(names: &[&str], profile: Option<Profile>) -> Result<Vec<PathBuf>> {
    let folder = shell::cache().join("images");
    if let Some(profile) = profile {
        let mut images = shell::command(std::env::current_exe()?);
        images.args(["images", "--registry", REGISTRY, "--archives"]).arg(&folder).args(names);
        shell::run(images.arg(profile.option()))?;
    }
    Ok(names.iter().map(|name| folder.join(format!("klamm-{name}.tar"))).collect())
}

/// Returns the command for the tests. Further arguments go to the test program.
fn cargo_test() -> Command {
    let mut cargo = shell::cargo();
    cargo.args(["test", "--workspace", "--test", "e2e", "--"]);
    cargo
}

/// Runs the tests, inside the cluster's network if this command started the cluster.
fn test(args: &Args, cluster: Option<&Cluster>, harness: &Path, others: &OtherProjects) -> Result<()> {
    let mut cargo = cargo_test();
    cargo.args(&args.tests).env("KLAMM_E2E_SHAPE", &args.shape);
    if args.tests.is_empty() && args.on == On::Kind {
        cargo.args(selection::SMOKE);
    }
    for long in selection::skipped(&args.tests) {
        cargo.args(["--skip", long]);
    }
    // Two cores are too slow for two Clusters at a time.
    cargo.args(["--test-threads=1", "--show-output"]).env("RUST_LIB_BACKTRACE", "0"); // tests print measured times
    let tools = std::iter::once(installed::wrappers()?).chain(go::tool(HELM)?).chain(others.programs.clone());
    let path = std::env::var_os("PATH").unwrap_or_default();
    // kubectl's folder has more programs, so it comes after the machine's own path.
    let path = tools.chain(std::env::split_paths(&path)).chain(kubectl::folder(harness)?);
    cargo.env("PATH", std::env::join_paths(path)?).envs(others.sources.clone());
    if let Some(cluster) = cluster {
        let triple = format!("{}_UNKNOWN_LINUX_GNU", std::env::consts::ARCH.to_uppercase());
        cargo.env(format!("CARGO_TARGET_{triple}_RUNNER"), cluster.enter());
    }
    if let Some(Cluster::Kind(kind)) = cluster {
        cargo.env("KUBECONFIG", kind.kubeconfig()).env("KLAMM_E2E_INSIDE", kind.inside());
    }
    shell::run(&mut cargo)
}

/// Returns true if KUBECONFIG names a cluster.
pub fn given() -> bool {
    std::env::var_os("KUBECONFIG").is_some_and(|path| !path.is_empty())
}
