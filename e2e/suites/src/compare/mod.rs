//! `cargo xtask compare`: sends the same requests to Apache Kafka and to Klamm, and reports the first difference between their answers.
//!
//! `generate` makes random sequences of requests from the schema of the protocol. `player` sends a sequence to one broker, and `names`
//! replaces the ids and times in the answers, so that `difference` can compare them. `shrink` finds a short sequence with the same
//! difference. `sequences.txt` has sequences that once showed a difference, and `known` the differences that are intended.
//! `messages` compares the error messages for the requests in `mistakes.txt`.

mod brokers;
mod decode;
mod difference;
mod encode;
mod generate;
mod groups;
mod known;
mod listing;
mod messages;
mod names;
mod peer;
mod player;
mod pools;
mod records;
mod request;
mod schema;
mod shrink;
mod text;
mod transactions;

use crate::{broker, protocol::KAFKA_VERSION, shell};
use anyhow::{Context, Result, bail};
use brokers::Brokers;
use difference::Difference;
use generate::Generator;
use klamm_launcher::Kind;
use klamm_tools::schema::read_schema;
use request::Request;
use std::fs;
use std::path::PathBuf;
use std::time::Instant;

/// Sequences that found something, and the features that they cover.
const FIXED: &str = include_str!("sequences.txt");

#[derive(clap::Args)]
pub struct Args {
    /// Number of random sequences
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Number of requests in a random sequence
    #[arg(long, default_value_t = 20)]
    length: usize,
    /// Continue after a difference, and report each kind of difference once
    #[arg(long)]
    all: bool,
    /// Send only sequences of a transactional producer, which are otherwise every fifth
    #[arg(long)]
    transactions: bool,
    /// Number of sequences that are sent, at most, to shrink one
    #[arg(long, default_value_t = 300)]
    shrink: usize,
    /// Send only sequences of a consumer group (KIP-848), which are otherwise every fifth
    #[arg(long)]
    groups: bool,
    /// Send the sequences that found something in the past, and compare the lists of APIs and the error messages
    #[arg(long, conflicts_with = "file")]
    fixed: bool,
    /// Send the sequences of a file, and print all answers
    #[arg(long)]
    file: Option<PathBuf>,
}

pub fn run(args: &Args) -> Result<()> {
    let jars = klamm_tools::installed::kafka_jars_of(
        KAFKA_VERSION,
        &shell::cache(),
        &shell::root().join("e2e/clients"),
    )?;
    let kinds = [Kind::Kafka(jars.clone()), broker::build_klamm()?];
    let folder = std::env::temp_dir().join(format!("klamm-compare-{}", std::process::id()));
    // The brokers choose different directories for new logs, which random requests would show.
    let has_two_dirs = args.fixed || args.file.is_some();
    let mut brokers = Brokers::start(&folder, kinds, &schema::apis(&read_schema()?), has_two_dirs)?;
    let began = Instant::now();
    let failed = match &args.file {
        Some(file) => run_fixed(&mut brokers, &fs::read_to_string(file)?, true)?,
        None if args.fixed => {
            check_lists(&brokers, &jars)
                + messages::compare(&mut brokers, &jars)?
                + run_fixed(&mut brokers, FIXED, false)?
        }
        None => run_random(&mut brokers, args)?,
    };
    println!("{:.1} s after the start of the brokers", began.elapsed().as_secs_f64());
    drop(brokers);
    if failed > 0 {
        bail!("Kafka and Klamm differ; the folder of the brokers is {}", folder.display());
    }
    Ok(fs::remove_dir_all(folder)?)
}

/// Returns the number of failed checks.
fn check_lists(brokers: &Brokers, jars: &str) -> usize {
    let checks = [
        ("kafka-broker-api-versions shows the same APIs and versions", listing::same_versions(brokers, jars)),
        ("Each API is in a sequence", listing::each_api_is_sent(brokers, FIXED)),
    ];
    for (name, outcome) in &checks {
        match outcome {
            Ok(()) => println!("ok       {name}"),
            Err(error) => println!("FAILED   {name}: {error:#}"),
        }
    }
    let failed = checks.iter().filter(|(_, outcome)| outcome.is_err()).count();
    println!("{} passed, {failed} failed", checks.len() - failed);
    failed
}

/// Runs sequences with a name, and returns the number of those with a difference.
fn run_fixed(brokers: &mut Brokers, text: &str, print: bool) -> Result<usize> {
    let sequences = request::parse_sequences(text)?;
    let mut failed = 0;
    for sequence in &sequences {
        let requests = &sequence.requests;
        if print {
            let answers = brokers.play(requests)?;
            for (request, (kafka, klamm)) in requests.iter().zip(answers.kafka.iter().zip(&answers.klamm)) {
                println!("{request}\n  Kafka {kafka}\n  Klamm {klamm}");
            }
        }
        match brokers.compare(requests, &[]).with_context(|| sequence.name.clone())? {
            None => println!("ok       {}", sequence.name),
            Some(difference) => {
                println!("FAILED   {}", sequence.name);
                report(requests, &difference);
                failed += 1;
            }
        }
    }
    println!("{} passed, {failed} failed", sequences.len() - failed);
    Ok(failed)
}

/// Runs random sequences, and returns the number of reported differences.
fn run_random(brokers: &mut Brokers, args: &Args) -> Result<usize> {
    let mut found: Vec<Difference> = Vec::new();
    let mut passed = 0;
    for seed in args.first..args.first + args.seeds {
        let sequence = if args.transactions || (seed % 5 == 4 && !args.groups) {
            transactions::Transactions::sequence(&brokers.apis, seed, args.length)
        } else if args.groups || seed % 5 == 3 {
            groups::Groups::sequence(seed, args.length)
        } else {
            Generator::new(&brokers.apis, seed).sequence(args.length)
        };
        let count = found.len();
        while let Some(difference) =
            brokers.compare(&sequence, &found).with_context(|| format!("seed {seed}"))?
        {
            println!("seed {seed}, {difference}");
            let shrunk = shrink(brokers, &sequence, &difference, args.shrink);
            let of_shrunk = brokers.find_similar(&shrunk, &difference)?;
            report(&shrunk, of_shrunk.as_ref().unwrap_or(&difference));
            found.push(difference);
            if !args.all {
                break;
            }
        }
        if found.len() == count {
            passed += 1;
        } else if !args.all {
            break;
        }
    }
    println!("{passed} passed, {} failed", found.len());
    Ok(found.len())
}

/// Shortens a sequence with up to `runs` attempts.
fn shrink(brokers: &mut Brokers, sequence: &[Request], difference: &Difference, runs: usize) -> Vec<Request> {
    let sequence = sequence[..=difference.at].to_vec();
    shrink::shrink(sequence, runs, &mut |candidate| {
        // A candidate that cannot be sent does not show the difference.
        brokers.find_similar(candidate, difference).is_ok_and(|found| found.is_some())
    })
}

/// Prints a sequence in the format of `sequences.txt`, and its difference.
fn report(sequence: &[Request], difference: &Difference) {
    sequence.iter().for_each(|request| println!("{request}"));
    println!("  {difference}\n");
}
