//! `klamm migrate strimzi`: translates Strimzi's resources into Klamm's (docs/internals/migration.md).

mod connect;
mod field;
mod input;
mod kafka;
mod listeners;
mod logins;
mod metrics;
mod mirror;
mod node_ids;
mod pods;
mod pools;
mod resource;
mod secrets;
mod selectors;
mod settings;
#[cfg(test)]
mod tests;
mod topics;
mod translation;
mod users;

use crate::{output, plan::kubectl::Kubectl};
use anyhow::bail;
use field::Weight;
use std::path::PathBuf;

#[derive(clap::Args)]
pub struct Arguments {
    /// Files or directories with Strimzi's resources, or - for standard input [default: the resources in the namespace]
    #[arg(long, short, value_name = "FILE", num_args = 1..)]
    file: Vec<PathBuf>,
    #[command(flatten)]
    kubectl: Kubectl,
    /// Write Clusters that take over Strimzi's volumes and addresses, with spec.adopt
    #[arg(long)]
    adopt: bool,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let documents = match arguments.file.is_empty() {
        true => input::of_namespace(&arguments.kubectl)?,
        false => input::of_files(&arguments.file, arguments.kubectl.namespace())?,
    };
    let translation = translation::translate(documents, arguments.adopt)?;
    translation.remarks.iter().for_each(output::progress);

    let worst = translation.remarks.iter().map(|remark| remark.weight).max();
    if worst == Some(Weight::Obstacle) {
        bail!(
            "nothing was printed; change the fields with an obstacle in a copy of the resources, and translate that"
        );
    }
    output::write(translation.yaml.as_bytes())?;
    if worst == Some(Weight::Refused) {
        bail!("the operator would refuse a Cluster as it is printed; correct the field that is named above");
    }
    Ok(())
}
