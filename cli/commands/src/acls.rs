//! `klamm acls`. The options are those of `kafka-acls`.

use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::{bail, ensure};
use clap::{ArgGroup, Args, Subcommand};
use klamm_security::acl::{Acl, CLUSTER_NAME, Operation, Pattern, PatternType, Permission, ResourceType};
use serde_json::Value;
use std::collections::BTreeSet;

const PRINCIPALS: [&str; 2] = ["allow_principal", "deny_principal"];
const RESOURCES: [&str; 4] = ["topic", "group", "transactional_id", "cluster"];
const OPERATIONS: [&str; 3] = ["operation", "producer", "consumer"];

#[derive(Args)]
pub struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table, global = true)]
    output: Format,
}

#[derive(Subcommand)]
enum Action {
    /// List all ACLs (the default), or those that have what the options name
    List(Selection),
    /// Add an ACL for each principal, resource and operation, and list them
    #[command(group(required("who", &PRINCIPALS)), group(required("what", &RESOURCES)))]
    #[command(group(required("how", &OPERATIONS)))]
    Add(Selection),
    /// Delete the ACLs that `list` shows with the same options, and list them
    #[command(alias = "remove", group(required("which", &[&PRINCIPALS[..], &RESOURCES, &["principal"]].concat())))]
    Delete {
        #[command(flatten)]
        selection: Selection,
        /// Kafka's tool needs this to ask no question
        #[arg(long = "force", hide = true)]
        _force: bool,
    },
}

fn required(name: &'static str, arguments: &[&'static str]) -> ArgGroup {
    ArgGroup::new(name).required(true).multiple(true).args(arguments.iter().copied())
}

#[derive(Args, Default)]
struct Selection {
    /// Principal that gets the permission: User:ann, ann, or * for all users
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    allow_principal: Vec<String>,
    /// Principal that is refused, whatever other ACLs allow
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    deny_principal: Vec<String>,
    /// Principal of either kind, for `list` and `delete`
    #[arg(long, value_parser = parse_principal, conflicts_with_all = PRINCIPALS)]
    principal: Vec<String>,
    /// Name of a topic, or * for all
    #[arg(long, short)]
    topic: Vec<String>,
    /// Id of a group, or * for all
    #[arg(long, short)]
    group: Vec<String>,
    /// Transactional id, or * for all
    #[arg(long, value_name = "ID")]
    transactional_id: Vec<String>,
    /// The cluster as the resource
    #[arg(long)]
    cluster: bool,
    /// `prefixed` takes each name as the beginning of names [default for `add`: literal]
    #[arg(long, alias = "resource-pattern-type", value_name = "literal|prefixed", value_parser = parse_pattern)]
    pattern: Option<PatternType>,
    /// Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, All, …; separated by commas
    #[arg(long, value_delimiter = ',', value_parser = parse_operation)]
    operation: Vec<Operation>,
    /// What a producer needs: Write, Describe and Create on topics, Write and Describe on transactional ids
    #[arg(long, requires = "topic")]
    producer: bool,
    /// What a consumer needs: Read and Describe on topics, Read on groups
    #[arg(long, requires_all = ["topic", "group"])]
    consumer: bool,
    /// Address of the client [default for `add`: *]
    #[arg(long, value_name = "ADDRESS")]
    host: Vec<String>,
}

fn parse_principal(text: &str) -> Result<String, &'static str> {
    match text {
        "" => Err("the name is empty"),
        _ if text.contains(':') => Ok(text.to_owned()),
        _ => Ok(format!("User:{text}")),
    }
}

fn parse_pattern(text: &str) -> Result<PatternType, String> {
    parse_name(text, PatternType::from_code)
}

fn parse_operation(text: &str) -> Result<Operation, String> {
    parse_name(text, Operation::from_code)
}

/// Accepts `DescribeConfigs`, `describe-configs` and `DESCRIBE_CONFIGS`.
fn parse_name<T: std::fmt::Debug>(text: &str, from_code: fn(i8) -> Option<T>) -> Result<T, String> {
    let (wanted, all) = (text.trim().replace(['-', '_'], ""), || (0..=i8::MAX).filter_map(from_code));
    all().find(|one| format!("{one:?}").eq_ignore_ascii_case(&wanted)).ok_or_else(|| {
        format!("write one of {}", all().map(|one| format!("{one:?}")).collect::<Vec<_>>().join(", "))
    })
}

impl Selection {
    fn resources(&self) -> Vec<(ResourceType, &str)> {
        let named = [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
        ];
        let named =
            named.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name.as_str())));
        named.chain(self.cluster.then_some((ResourceType::Cluster, CLUSTER_NAME))).collect()
    }

    fn principals(&self) -> Vec<(Permission, &str)> {
        let mut principals = Vec::new();
        for (permission, names) in
            [(Permission::Allow, &self.allow_principal), (Permission::Deny, &self.deny_principal)]
        {
            principals.extend(names.iter().chain(&self.principal).map(|name| (permission, name.as_str())));
        }
        principals
    }

    fn operations(&self, resource: ResourceType) -> Vec<Operation> {
        use Operation::{Create, Describe, Read, Write};
        let (of_producer, of_consumer): (&[Operation], &[Operation]) = match resource {
            ResourceType::Topic => (&[Write, Describe, Create], &[Read, Describe]),
            ResourceType::Group => (&[], &[Read]),
            ResourceType::TransactionalId => (&[Write, Describe], &[]),
            _ => (&[], &[]),
        };
        let lists = [(true, &self.operation[..]), (self.producer, of_producer), (self.consumer, of_consumer)];
        lists
            .into_iter()
            .filter(|(is_wanted, _)| *is_wanted)
            .flat_map(|(_, list)| list.iter().copied())
            .collect()
    }

    fn matches(&self, acl: &Acl) -> bool {
        fn admits<T: PartialEq>(list: &[T], value: T) -> bool {
            list.is_empty() || list.contains(&value)
        }
        let Pattern { resource_type, pattern_type, name } = &acl.pattern;
        let names_operations = self.producer || self.consumer || !self.operation.is_empty();
        admits(&self.resources(), (*resource_type, name.as_str()))
            && admits(&self.principals(), (acl.permission, acl.principal.as_str()))
            && admits(self.pattern.as_slice(), *pattern_type)
            && admits(&self.host, acl.host.to_string())
            && (!names_operations || self.operations(*resource_type).contains(&acl.operation))
    }

    fn to_acls(&self) -> anyhow::Result<BTreeSet<Acl>> {
        let mut hosts: Vec<&str> = self.host.iter().map(String::as_str).collect();
        hosts.extend(hosts.is_empty().then_some("*"));
        let mut acls = BTreeSet::new();
        for (resource_type, name) in self.resources() {
            let pattern_type = self.pattern.filter(|_| resource_type != ResourceType::Cluster);
            let pattern_type = pattern_type.unwrap_or(PatternType::Literal);
            for operation in self.operations(resource_type) {
                let supported = klamm_security::acl::supported_operations(resource_type);
                if operation != Operation::All && !supported.contains(&operation) {
                    bail!("a resource of the type {resource_type:?} has no operation {operation:?}");
                }
                for (permission, principal) in self.principals() {
                    acls.extend(hosts.iter().map(|host| Acl {
                        pattern: Pattern { resource_type, pattern_type, name: name.into() },
                        principal: principal.into(),
                        host: (*host).into(),
                        operation,
                        permission,
                    }));
                }
            }
        }
        acls.iter().try_for_each(Acl::validate)?;
        Ok(acls)
    }
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let mut client = arguments.connection.client()?;
    let matching =
        |all: Vec<Acl>, selection: &Selection| all.into_iter().filter(|acl| selection.matches(acl)).collect();
    let mut acls: Vec<Acl>;
    match arguments.action.unwrap_or_else(|| Action::List(Selection::default())) {
        Action::List(selection) => acls = matching(client.acls().await?, &selection),
        Action::Add(selection) => {
            acls = selection.to_acls()?.into_iter().collect();
            client.create_acls(&acls).await?;
        }
        Action::Delete { selection, .. } => {
            acls = matching(client.acls().await?, &selection);
            ensure!(!acls.is_empty(), "no ACL has what the options name; `klamm acls` lists all");
            client.delete_acls(&acls).await?;
        }
    }
    acls.sort_by(|a, b| (&a.principal, a).cmp(&(&b.principal, b)));
    let headers = ["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME", "HOST"];
    output::rows(arguments.output, &headers, &acls.iter().map(row).collect::<Vec<_>>())
}

fn row(Acl { pattern, principal, host, operation, permission }: &Acl) -> Vec<Value> {
    vec![
        principal.as_str().into(),
        format!("{permission:?}").into(),
        format!("{operation:?}").into(),
        format!("{:?}", pattern.resource_type).into(),
        format!("{:?}", pattern.pattern_type).into(),
        pattern.name.as_str().into(),
        host.as_str().into(),
    ]
}
