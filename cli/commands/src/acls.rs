//! `klamm acls`. The options are those of `kafka-acls`.

use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::{bail, ensure};
use clap::{ArgGroup, Args, Subcommand, ValueEnum};
use klamm_sdk::Cluster;
use klamm_security::acl::{
    Acl, CLUSTER_NAME, Operation, Pattern, PatternType, Permission, ResourceType, Role,
};
use serde_json::Value;
use std::collections::BTreeSet;

const WILDCARD: &str = "*";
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
    /// Delete the ACLs that `add` creates with the same options, all of a resource, or all of a --principal
    #[command(alias = "remove", group(required("which", &[&PRINCIPALS[..], &RESOURCES, &["principal"]].concat())))]
    Delete {
        #[command(flatten)]
        selection: Selection,
        /// Delete all ACLs that `list` shows with the same options; without this option the further ones are only shown
        #[arg(long)]
        execute: bool,
        /// Kafka's tool needs this to ask no question
        #[arg(long, hide = true)]
        force: bool,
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
    /// Meaning of the names [default: literal, but any for `list`]
    #[arg(long, alias = "resource-pattern-type", value_enum, ignore_case = true)]
    pattern: Option<Patterns>,
    /// Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, All, …; separated by commas
    #[arg(long, value_delimiter = ',', value_parser = parse_operation)]
    operation: Vec<Operation>,
    /// What a producer needs: Write, Describe and Create on topics, Write and Describe on transactional ids
    #[arg(long, requires = "topic")]
    producer: bool,
    /// What a consumer needs: Read and Describe on topics, Read on groups
    #[arg(long, requires_all = ["topic", "group"])]
    consumer: bool,
    /// With --producer, also IdempotentWrite on the cluster, which Kafka needs before 2.8
    #[arg(long, requires = "producer")]
    idempotent: bool,
    /// IP address or CIDR network of the client as brokers see it, which for users of the console is the console's
    /// address [default with --allow-principal and --deny-principal: *]
    #[arg(long, value_name = "ADDRESS")]
    host: Vec<String>,
    /// The same only for --allow-principal
    #[arg(long, value_name = "ADDRESS", requires = "allow_principal")]
    allow_host: Vec<String>,
    /// The same only for --deny-principal
    #[arg(long, value_name = "ADDRESS", requires = "deny_principal")]
    deny_host: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Patterns {
    /// The whole name
    Literal,
    /// The beginning of names
    Prefixed,
    /// Either of them
    Any,
    /// All ACLs that apply to the name: also those for * and for shorter prefixes
    Match,
}

impl Patterns {
    fn admits(self, name: &str, pattern: &Pattern) -> bool {
        let is_prefixed = pattern.pattern_type == PatternType::Prefixed;
        let is_equal = pattern.name.as_str() == name;
        match self {
            Self::Literal => is_equal && !is_prefixed,
            Self::Prefixed => is_equal && is_prefixed,
            Self::Any => is_equal,
            Self::Match if is_prefixed => name.starts_with(pattern.name.as_str()),
            Self::Match => is_equal || pattern.name.as_str() == WILDCARD,
        }
    }
}

fn parse_principal(text: &str) -> Result<String, &'static str> {
    match text {
        "" => Err("the name is empty"),
        _ if text.contains(':') => Ok(text.to_owned()),
        _ => Ok(format!("User:{text}")),
    }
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
        let has_cluster = self.cluster || self.idempotent;
        named.chain(has_cluster.then_some((ResourceType::Cluster, CLUSTER_NAME))).collect()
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
        let is_idempotent = self.idempotent && resource == ResourceType::Cluster;
        let lists = [
            (true, &self.operation[..]),
            (self.producer, Role::Producer.operations(resource)),
            (self.consumer, Role::Consumer.operations(resource)),
            (is_idempotent, &[Operation::IdempotentWrite][..]),
        ];
        lists
            .into_iter()
            .filter(|(is_wanted, _)| *is_wanted)
            .flat_map(|(_, list)| list.iter().copied())
            .collect()
    }

    fn hosts(&self, permission: Permission) -> Vec<&str> {
        let own = if permission == Permission::Allow { &self.allow_host } else { &self.deny_host };
        self.host.iter().chain(own).map(String::as_str).collect()
    }

    fn names_operations(&self) -> bool {
        self.producer || self.consumer || !self.operation.is_empty()
    }

    fn has_resource(&self, pattern: &Pattern, patterns: Patterns) -> bool {
        let resources = self.resources();
        if resources.is_empty() {
            return patterns.admits(pattern.name.as_str(), pattern);
        }
        resources.iter().any(|(kind, name)| *kind == pattern.resource_type && patterns.admits(name, pattern))
    }

    /// An option that is omitted matches everything.
    fn matches(&self, acl: &Acl) -> bool {
        fn admits<T: PartialEq>(list: &[T], value: T) -> bool {
            list.is_empty() || list.contains(&value)
        }
        self.has_resource(&acl.pattern, self.pattern.unwrap_or(Patterns::Any))
            && admits(&self.principals(), (acl.permission, acl.principal.as_str()))
            && admits(&self.hosts(acl.permission), acl.host.as_str())
            && (!self.names_operations()
                || self.operations(acl.pattern.resource_type).contains(&acl.operation))
    }

    /// Of the ACLs that match, `delete` takes these without a preview. They are never more than `kafka-acls` removes
    /// with the same options, for which an omitted option has the default of `--add`. To delete one more Deny would
    /// give somebody access. `--principal`, which that tool has only for lists, asks for all operations and hosts.
    fn is_named(&self, acl: &Acl, is_forced: bool) -> bool {
        if self.resources().is_empty() {
            return !self.principal.is_empty();
        }

        let patterns = match self.pattern.unwrap_or(Patterns::Literal) {
            Patterns::Literal => Patterns::Literal,
            _ if acl.pattern.resource_type == ResourceType::Cluster => return false,
            // `match` reaches the ACLs of other resources.
            Patterns::Match if !is_forced => Patterns::Any,
            patterns => patterns,
        };

        let has_defaults = !self.allow_principal.is_empty() || !self.deny_principal.is_empty();
        let has_host = !self.hosts(acl.permission).is_empty() || acl.host.as_str() == WILDCARD;
        let has_operation = self.names_operations() || acl.operation == Operation::All;
        self.has_resource(&acl.pattern, patterns) && (!has_defaults || (has_host && has_operation))
    }

    fn to_acls(&self) -> anyhow::Result<BTreeSet<Acl>> {
        let of_names = match self.pattern {
            None | Some(Patterns::Literal) => PatternType::Literal,
            Some(Patterns::Prefixed) => PatternType::Prefixed,
            Some(Patterns::Any | Patterns::Match) => bail!("a new ACL has the pattern literal or prefixed"),
        };

        let mut acls = BTreeSet::new();
        for (resource_type, name) in self.resources() {
            let pattern_type =
                if resource_type == ResourceType::Cluster { PatternType::Literal } else { of_names };
            for operation in self.operations(resource_type) {
                let supported = klamm_security::acl::supported_operations(resource_type);
                // Only Klamm has this one: it lets a standby copy the SCRAM users.
                let is_own = (resource_type, operation) == (ResourceType::Cluster, Operation::Read);
                if operation != Operation::All && !is_own && !supported.contains(&operation) {
                    bail!("a resource of the type {resource_type:?} has no operation {operation:?}");
                }
                for (permission, principal) in self.principals() {
                    let mut hosts = self.hosts(permission);
                    hosts.extend(hosts.is_empty().then_some(WILDCARD));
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
    let is_listing = matches!(arguments.action, None | Some(Action::List(_)));
    let cluster = arguments.connection.cluster()?;
    act(&cluster, arguments).await?;

    if is_listing {
        crate::staleness::note(&cluster).await;
    }
    Ok(())
}

async fn act(cluster: &Cluster, arguments: Arguments) -> anyhow::Result<()> {
    let matching =
        |all: Vec<Acl>, selection: &Selection| all.into_iter().filter(|acl| selection.matches(acl)).collect();
    let mut acls: Vec<Acl>;
    match arguments.action.unwrap_or_else(|| Action::List(Selection::default())) {
        Action::List(selection) => acls = matching(cluster.acls().await?, &selection),
        Action::Add(selection) => {
            acls = selection.to_acls()?.into_iter().collect();
            cluster.create_acls(&acls).await?;
            warn_of_unmatched(&acls);
        }
        Action::Delete { selection, execute, force } => {
            let listed: Vec<Acl> = matching(cluster.acls().await?, &selection);
            ensure!(!listed.is_empty(), "no ACL has what the options name; `klamm acls` lists all");

            let wider: Vec<Acl>;
            (acls, wider) = listed.into_iter().partition(|acl| execute || selection.is_named(acl, force));
            preview(&wider);
            // A script that takes a permission away must not go on as if it had.
            ensure!(!acls.is_empty(), "no ACL was deleted");
            cluster.delete_acls(&acls).await?;
        }
    }
    acls.sort_by(|a, b| (&a.principal, a).cmp(&(&b.principal, b)));
    let headers = ["PRINCIPAL", "PERMISSION", "OPERATION", "RESOURCE", "PATTERN", "NAME", "HOST"];
    output::rows(arguments.output, &headers, &acls.iter().map(row).collect::<Vec<_>>())
}

/// Only the brokers know whether tokens have groups, so `klamm doctor` reports those.
fn warn_of_unmatched(acls: &[Acl]) {
    for principal in BTreeSet::from_iter(acls.iter().map(|acl| &acl.principal)) {
        if let Some(reason) = klamm_security::principal::why_unmatched(principal, true) {
            output::progress(output::escape(&format!(
                "warning: {principal} matches nobody, because {reason}"
            )));
        }
    }
}

fn preview(wider: &[Acl]) {
    if wider.is_empty() {
        return;
    }

    output::progress(
        "These ACLs stay, because the options do not name them exactly. --execute deletes them:",
    );
    for Acl { pattern, principal, host, operation, permission } in wider {
        let Pattern { resource_type, pattern_type, name } = pattern;
        output::progress(output::escape(&format!(
            "  {principal}: {permission:?} {operation:?} on {resource_type:?} {name} ({pattern_type:?}) from {host}"
        )));
    }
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

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        selection: Selection,
        #[arg(long)]
        force: bool,
    }

    /// The options that add each ACL, after its letter.
    const ACLS: [(char, &str); 9] = [
        ('a', "--deny-principal ann --operation Read -t pay"),
        ('b', "--deny-principal ann --operation Read -t pay --pattern prefixed"),
        ('c', "--deny-principal ann --operation Read -t pay --deny-host 10.0.0.1"),
        ('d', "--deny-principal ann --operation All -t pay"),
        ('e', "--deny-principal ann --operation Read -t *"),
        ('f', "--deny-principal ann --operation Read -t p --pattern prefixed"),
        ('g', "--allow-principal ann --operation Read -g pay"),
        ('h', "--allow-principal bob --operation Write -t pay"),
        ('i', "--allow-principal bob --operation Alter --cluster"),
    ];

    fn parse(options: &str) -> Line {
        Line::try_parse_from(["klamm"].into_iter().chain(options.split(' '))).unwrap()
    }

    fn check(options: &str, deleted: &str, previewed: &str) {
        let Line { selection, force } = parse(options);
        let mut found = [String::new(), String::new()];
        for (letter, added) in ACLS {
            let acl = parse(added).selection.to_acls().unwrap().pop_first().unwrap();
            if selection.matches(&acl) {
                found[usize::from(!selection.is_named(&acl, force))].push(letter);
            }
        }
        assert_eq!(found, [deleted, previewed], "{options}");
    }

    #[test]
    fn an_omitted_option_has_kafkas_default() {
        check("--deny-principal ann --operation Read -t pay --force", "a", "bc");
        check("--deny-principal ann -t pay", "d", "abc");
        check("--deny-principal ann --operation Read -t pay --deny-host 10.0.0.1", "c", "");
        check("--deny-principal ann --operation Read --force", "", "abcef");
        check("-t pay", "acdh", "b");
        check("--cluster", "i", "");
    }

    #[test]
    fn a_pattern_selects_as_in_kafka() {
        check("-t pay --resource-pattern-type PREFIXED", "b", "");
        check("-t pay --cluster --pattern any", "abcdh", "i");
        check("-t pay --pattern match", "abcdh", "ef");
        check("-t pay --pattern match --force", "abcdefh", "");
    }

    #[test]
    fn a_principal_loses_all_operations_and_hosts() {
        check("--principal ann", "abcdefg", "");
        check("--principal ann --pattern prefixed", "bf", "");
        check("--principal ann -t pay", "acd", "b");
    }
}
