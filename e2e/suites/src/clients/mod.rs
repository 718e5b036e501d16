//! `cargo xtask clients`: tests a broker with clients and tools of other projects. The suites are in `e2e/clients/`. Each check must
//! also pass against Apache Kafka (`--broker kafka`).

mod beside;
mod librdkafka;
mod mirror;
mod mixed;
mod secured;
mod tap;
mod transcript;
mod up;

use crate::broker::{Broker, build_klamm};
use crate::shell::{self, program};
use anyhow::{Context, Result, anyhow, bail, ensure};
use klamm_launcher::{Kind, Signal};
use klamm_tools::installed::{Installed, ON_DEMAND_PROGRAMS, PROGRAMS, SECURED_PROGRAMS};
use klamm_tools::registry_clients;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Instant;
use transcript::{Check, Step};

/// Time limit of a check by a shell line. JVM tools take 1-3 s on two busy cores.
const CHECK_SECONDS: u32 = 300;

/// Time limit of a program with many checks, each of which has its own limit.
const PROGRAM_SECONDS: u32 = 1800;

#[derive(clap::Args)]
pub struct Args {
    /// Address of a running broker; leaves out checks that need its process or files
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap: Option<String>,
    /// Kind of the broker. Without --bootstrap, one is started on loopback
    #[arg(long, default_value = "klamm")]
    broker: Target,
    /// Install the clients and run nothing
    #[arg(long, conflicts_with_all = ["bootstrap", "suites"])]
    install: bool,
    /// Also run (or install) the long suites that e2e/clients/README.md lists
    #[arg(long)]
    long: bool,
    /// Run only the long suites
    #[arg(long, conflicts_with_all = ["long", "suites"])]
    only_long: bool,
    /// Suites by name; by default all but the long ones
    suites: Vec<String>,
}

/// Suites that take minutes.
const LONG: [&str; 11] = [
    "registry-serializer-checks",
    "registry-kill-checks",
    "franz-go",
    "confluent-kafka-python",
    "exactly-once-checks",
    "dashboard-checks",
    "security-switch-checks",
    "librdkafka",
    "beside",
    "mirror",
    "debezium",
];

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
enum Target {
    Klamm,
    Kafka,
}

impl Args {
    fn wants(&self, suite: &str) -> bool {
        match self.suites.is_empty() {
            true if self.only_long => LONG.contains(&suite),
            true => self.long || !LONG.contains(&suite),
            false => self.suites.iter().any(|wanted| wanted == suite),
        }
    }
}

enum Suite {
    /// One of our programs, which prints TAP.
    Program,
    /// A program in e2e/clients that starts secured brokers itself: those of Klamm or, with `--broker kafka`, of Kafka.
    Secured,
    /// Tests of librdkafka's own suite.
    Librdkafka,
    /// A file of shell lines with their expected output.
    Transcript(PathBuf),
    /// A program that starts its own nodes of Klamm, and prints TAP.
    ProgramWithNodes,
    /// `klamm up`, and a broker that is configured by hand.
    Up,
    /// Clusters with brokers of Klamm and of Apache Kafka.
    Beside,
    /// MirrorMaker 2 with a source and a target.
    Mirror,
}

impl Suite {
    fn has_own_brokers(&self) -> bool {
        matches!(self, Suite::ProgramWithNodes | Suite::Up | Suite::Beside | Suite::Mirror)
    }
}

/// All suites in order. Transcripts that restart the broker come last.
fn suites(sources: &Path) -> Result<Vec<(String, Suite)>> {
    let mut suites: Vec<_> = PROGRAMS.iter().map(|name| ((*name).to_owned(), Suite::Program)).collect();
    suites.extend(ON_DEMAND_PROGRAMS.map(|name| (name.to_owned(), Suite::Program)));
    suites.push(("librdkafka".to_owned(), Suite::Librdkafka));
    let entries = fs::read_dir(sources.join("checks"))?.map(|entry| Ok(entry?.path()));
    let mut files = entries.collect::<Result<Vec<PathBuf>>>()?;
    files.sort();
    for file in files {
        let stem = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        // The number in the file name only sets the order.
        let name = stem.trim_start_matches(|c: char| c.is_ascii_digit() || c == '-').to_owned();
        suites.push((name, Suite::Transcript(file)));
    }
    suites.push(("token-checks".to_owned(), Suite::ProgramWithNodes));
    suites.push(("otlp-checks".to_owned(), Suite::ProgramWithNodes));
    suites.push(("console-checks".to_owned(), Suite::ProgramWithNodes));
    suites.push(("dashboard-checks".to_owned(), Suite::ProgramWithNodes));
    suites.push(("exactly-once-checks".to_owned(), Suite::ProgramWithNodes));
    suites.extend(SECURED_PROGRAMS.map(|name| (name.to_owned(), Suite::Secured)));
    suites.extend(registry_clients::SUITES.map(|name| (name.to_owned(), Suite::ProgramWithNodes)));
    suites.push(("up".to_owned(), Suite::Up));
    suites.push(("beside".to_owned(), Suite::Beside));
    suites.push(("mirror".to_owned(), Suite::Mirror));
    Ok(suites)
}

/// The results of the checks.
#[derive(Default)]
pub struct Summary {
    passed: usize,
    failed: Vec<String>,
    left_out: Vec<String>,
}

impl Summary {
    fn passed(&mut self, name: &str, began: Instant) {
        println!("ok       {name} ({:.1} s)", began.elapsed().as_secs_f64());
        self.passed += 1;
    }

    fn failed(&mut self, name: &str, why: &str) {
        println!("FAILED   {name}\n{}", indented(why));
        self.failed.push(name.to_owned());
    }

    fn left_out(&mut self, name: &str, why: &str) {
        println!("left out {name}: {why}");
        self.left_out.push(name.to_owned());
    }

    fn add(&mut self, other: Summary) {
        self.passed += other.passed;
        self.failed.extend(other.failed);
        self.left_out.extend(other.left_out);
    }

    /// Records the outcome of a check and returns its value.
    fn note<T>(&mut self, name: &str, began: Instant, outcome: Result<T>) -> Option<T> {
        match outcome {
            Ok(value) => {
                self.passed(name, began);
                Some(value)
            }
            Err(why) => {
                self.failed(name, &format!("{why:#}"));
                None
            }
        }
    }
}

/// The last 40 lines of a tool's output, where its error is.
fn indented(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(40)..].iter().map(|line| format!("         | {line}\n")).collect()
}

/// A run of the suites.
struct Run {
    folder: PathBuf,
    sources: PathBuf,
    bootstrap: String,
    /// `klamm` or `kafka`, as in a check's `on` line.
    target: &'static str,
    /// Absent with --bootstrap.
    broker: Option<Broker>,
    summary: Summary,
}

pub fn run(args: &Args) -> Result<()> {
    let began = Instant::now();
    let sources = shell::root().join("e2e/clients");
    let installed = Installed::ensure(&shell::cache(), &sources)?;
    if args.install {
        installed.franz_go()?;
        ON_DEMAND_PROGRAMS.iter().try_for_each(|program| installed.on_demand(program))?;
        return if args.long {
            LONG.iter().try_for_each(|suite| installed.on_demand(suite))?;
            installed.librdkafka().and_then(|_| installed.mirror_maker()).map(drop)
        } else {
            Ok(())
        };
    }
    let folder = std::env::temp_dir().join(format!("klamm-clients-{}", std::process::id()));
    installed.write_wrappers(&folder.join("bin"))?;
    if args.wants("debezium") {
        fs::copy(klamm_tools::maven::debezium()?, folder.join("debezium.tar.gz"))?;
        fs::copy(sources.join("mariadb.sh"), folder.join("mariadb.sh"))?;
    }
    let mut run = Run::start(args, &installed, folder, sources)?;
    run.all(args, &installed)?;
    secured::search_secrets(&mut run)?;
    run.finish(began)
}

impl Run {
    fn start(args: &Args, installed: &Installed, folder: PathBuf, sources: PathBuf) -> Result<Run> {
        let (summary, kafka) = (Summary::default(), args.broker == Target::Kafka);
        if let Some(bootstrap) = args.bootstrap.clone() {
            let target = if kafka { "kafka" } else { "klamm" };
            return Ok(Run { folder, sources, bootstrap, target, broker: None, summary });
        }
        let kind = if kafka { Kind::Kafka(installed.jars()) } else { build_klamm()? };
        up::install(&folder.join("bin"), &[program("debug", "launch-broker")])?;
        if !kafka {
            shell::build(&["--bin", "klamm"])?;
            up::install(&folder.join("bin"), &[program("debug", "klamm"), program("debug", "klamm-broker")])?;
        }
        let target = kind.name();
        let broker = Broker::start(kind, &folder.join("broker"), "")?;
        Ok(Run { folder, sources, bootstrap: broker.bootstrap(), target, broker: Some(broker), summary })
    }

    fn all(&mut self, args: &Args, installed: &Installed) -> Result<()> {
        let suites = suites(&self.sources)?;
        let names: Vec<&str> = suites.iter().map(|(name, _)| name.as_str()).collect();
        let unknown = args.suites.iter().find(|wanted| !names.contains(&wanted.as_str()));
        ensure!(
            unknown.is_none(),
            "there is no suite {}; there are {}",
            unknown.map_or("", String::as_str),
            names.join(", ")
        );
        let wanted = suites.iter().filter(|(name, _)| args.wants(name));
        let (own, shared): (Vec<_>, Vec<_>) = wanted.partition(|(_, suite)| suite.has_own_brokers());
        let ours = self.broker.as_ref().is_some_and(|broker| matches!(broker.kind(), Kind::Klamm(_)));
        if !ours {
            let why = "it is about this checkout's Klamm";
            own.iter().for_each(|(name, _)| self.summary.left_out(name, why));
            return self.play(&shared, installed);
        }
        let mut beside = self.without_broker();
        thread::scope(|scope| {
            let others = scope.spawn(|| beside.play(&own, installed));
            let outcome = self.play(&shared, installed);
            others.join().map_err(|_| anyhow!("the suites beside panicked"))?.and(outcome)
        })?;
        self.summary.add(beside.summary);
        Ok(())
    }

    /// A run for the suites that start their own brokers. They run in parallel to the others, because all mostly wait.
    fn without_broker(&self) -> Run {
        let (folder, sources, bootstrap) =
            (self.folder.clone(), self.sources.clone(), self.bootstrap.clone());
        Run { folder, sources, bootstrap, target: self.target, broker: None, summary: Summary::default() }
    }

    fn play(&mut self, suites: &[&(String, Suite)], installed: &Installed) -> Result<()> {
        for (name, suite) in suites {
            println!("-- {name}");
            installed.on_demand(name)?;
            match suite {
                Suite::Program | Suite::ProgramWithNodes => {
                    if registry_clients::SUITES.contains(&name.as_str()) {
                        registry_clients::install(name, &self.folder.join("bin"), &installed.jars())?;
                    }
                    self.program(name, &[])?;
                }
                Suite::Secured => match self.broker {
                    Some(_) => secured::run(self, name, installed)?,
                    None => self.summary.left_out(name, "it starts its own brokers"),
                },
                Suite::Up => up::run(self),
                Suite::Beside => beside::run(self, &program("debug", "klamm-broker"), &installed.jars())?,
                Suite::Mirror => mirror::run(self, &program("debug", "klamm-broker"), installed)?,
                Suite::Librdkafka => self.librdkafka(&installed.librdkafka()?)?,
                Suite::Transcript(file) => {
                    let text = fs::read_to_string(file)?;
                    let checks = transcript::parse(&text).with_context(|| file.display().to_string())?;
                    checks.iter().for_each(|check| self.check(check));
                }
            }
        }
        Ok(())
    }

    fn check(&mut self, check: &Check) {
        if check.only_on.as_ref().is_some_and(|target| target != self.target) {
            return;
        }
        if check.needs_process() && self.broker.is_none() {
            return self
                .summary
                .left_out(&check.name, "needs the broker's process, and this one is someone else's");
        }
        let began = Instant::now();
        let outcome = check.steps.iter().try_for_each(|step| self.step(step));
        self.summary.note(&check.name, began, outcome);
    }

    fn step(&mut self, step: &Step) -> Result<()> {
        match step {
            Step::Restart => self.broker.as_mut().context("no process")?.restart(Signal::TERM),
            Step::Kill => self.broker.as_mut().context("no process")?.restart(Signal::KILL),
            Step::Run { script, expected, forbidden } => {
                let output =
                    self.shell(CHECK_SECONDS, &format!("exec 2>&1; set -o pipefail; {script}")).output()?;
                self.output_log()?.write_all(&output.stdout)?;
                let text = String::from_utf8_lossy(&output.stdout);
                ensure!(output.status.success(), "$ {script}\n{text}ended with {}", output.status);
                match transcript::mismatch(&text, expected, forbidden) {
                    Some(why) => bail!("$ {script}\n{text}{why}"),
                    None => Ok(()),
                }
            }
        }
    }

    /// librdkafka's tests expect auto-created topics with several partitions, so they get their own broker.
    fn librdkafka(&mut self, built: &Path) -> Result<()> {
        let Some(kind) = self.broker.as_ref().map(Broker::kind) else { return librdkafka::run(self, built) };
        let settings = "num.partitions=4\ngroup.share.min.record.lock.duration.ms=1000";
        let broker = Broker::start(kind, &self.folder.join("broker-of-librdkafka"), settings)?;
        let main = std::mem::replace(&mut self.bootstrap, broker.bootstrap());
        let outcome = librdkafka::run(self, built);
        self.bootstrap = main;
        outcome
    }

    /// Runs a program that prints TAP. Each of its checks counts.
    fn program(&mut self, program: &str, variables: &[(&str, String)]) -> Result<()> {
        let mut command = self.shell(PROGRAM_SECONDS, &format!("exec {program} \"$B\" \"$TARGET\" 2>&1"));
        let log = self.output_log()?;
        tap::follow(command.envs(variables.iter().cloned()), program, &mut self.summary, log)
    }

    /// The file with the output of all clients, for the search for secrets.
    fn output_log(&self) -> Result<fs::File> {
        Ok(fs::File::options().create(true).append(true).open(self.folder.join("output.log"))?)
    }

    /// Bash with the tools on the path. `timeout` also ends its children.
    fn shell(&self, seconds: u32, script: &str) -> Command {
        let path = std::env::var("PATH").unwrap_or_default();
        let mut command = Command::new("timeout");
        command.args(["-k", "1", &seconds.to_string(), "bash", "-c", script]).current_dir(&self.folder);
        command.env("PATH", format!("{}:{path}", self.folder.join("bin").display()));
        command.env("B", &self.bootstrap).env("TARGET", self.target).stdin(std::process::Stdio::null());
        if let Some(broker) = &self.broker {
            command.env("DATA", broker.data()).env("SECURE", broker.secure());
            command.env("SASL", broker.sasl()).env("SASL_SECURE", broker.sasl_secure());
        }
        command
    }

    fn finish(self, began: Instant) -> Result<()> {
        let Summary { passed, failed, left_out } = &self.summary;
        println!("\nclients against {} in {:.0} s", self.target, began.elapsed().as_secs_f64());
        failed.iter().for_each(|name| println!("  failed: {name}"));
        println!("{passed} passed, {} failed, {} skipped", failed.len(), left_out.len());
        let folder = self.folder.clone();
        if !failed.is_empty() {
            bail!("{} checks failed; the broker's folder is {}", failed.len(), folder.display());
        }
        drop(self.broker);
        Ok(fs::remove_dir_all(folder)?)
    }
}
