//! The changes of settings, nodes, ACLs, quotas and credentials.

use super::{Audited, Change, Codes, list};
use crate::api::{
    call::Call,
    cluster::{loggers, resource},
};
use klamm_metadata::ResourceKind;
use klamm_private::{ChangeHold, ChangeStandby, Declared, ListHolds, PrivateRequest};
use klamm_protocol::{
    AlterClientQuotasRequest, AlterConfigsRequest, AlterUserScramCredentialsRequest, CreateAclsRequest,
    CreateDelegationTokenRequest, DeleteAclsRequest, IncrementalAlterConfigsRequest, UpdateFeaturesRequest,
};
use klamm_security::{
    acl::{Operation, PatternType, Permission, ResourceType},
    redaction::shown_value,
};
use klamm_settings::{broker_def, client_metrics_def, group_def, topic_def};
use klamm_types::Str;
use std::{collections::BTreeSet, fmt::Debug};

/// For requests with one change and one error code.
macro_rules! single {
    ($($request:ident: |$one:ident| $change:expr;)*) => {$(
        impl Audited for klamm_protocol::$request {
            fn changes(&self, _: &Call) -> Vec<Change> {
                let $one = self;
                vec![$change]
            }

            fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
                codes.set_only(response.error_code);
            }
        }
    )*};
}

single! {
    UnregisterBrokerRequest: |one| Change::new("Broker", &one.broker_id.to_string(), "");
    UnregisterControllerRequest: |one| Change::new("Controller", &one.controller_id.to_string(), "");
    AddRaftVoterRequest: |one| Change::new("Controller", &one.voter_id.to_string(), "");
    RemoveRaftVoterRequest: |one| Change::new("Controller", &one.voter_id.to_string(), "");
    RenewDelegationTokenRequest: |one| of_token(one.renew_period_ms);
    ExpireDelegationTokenRequest: |one| of_token(one.expiry_time_period_ms);
}

/// These requests name a token only by its secret. The controller's event in the timeline has its id.
fn of_token(period_ms: i64) -> Change {
    Change::new("DelegationToken", "*", format!("period {period_ms} ms"))
}

impl Audited for CreateDelegationTokenRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        let owner = self.owner_principal_name.as_deref().filter(|name| !name.is_empty());
        vec![Change::new("User", owner.unwrap_or(call.client.principal.name()), "")]
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        codes.set_only(response.error_code);
    }
}

fn of_settings(call: &Call, kind: i8, name: &str, settings: impl Iterator<Item = String>) -> Change {
    // The look-up of an unknown setting is slow, because it searches for similar names.
    let is_permitted = resource::may_alter(call, kind, name);
    let detail = if is_permitted { list(settings) } else { String::new() };

    let label = match kind {
        loggers::RESOURCE_TYPE => "BrokerLogger".to_owned(),
        _ => name_of(ResourceKind::from_wire(kind)),
    };
    Change::new(&label, if name.is_empty() { "*" } else { name }, detail).with_key(settings_key(kind, name))
}

fn settings_key(kind: i8, name: &str) -> String {
    format!("{kind} {name}")
}

/// Leaves out the value of a sensitive setting, and that of a custom one, which may be a password.
fn setting(kind: i8, name: &str, value: Option<&Str>) -> String {
    let definition = ResourceKind::from_wire(kind).and_then(|kind| match kind {
        ResourceKind::Topic => topic_def(name).ok(),
        ResourceKind::Group => group_def(name).ok(),
        ResourceKind::Broker => broker_def(name).ok(),
        ResourceKind::ClientMetrics => client_metrics_def(name).ok(),
    });
    let is_public = kind == loggers::RESOURCE_TYPE || definition.is_some_and(|found| !found.is_sensitive());

    match value {
        Some(value) if is_public => format!("{name}={:.200}", shown_value(name, value)),
        _ => name.to_owned(),
    }
}

impl Audited for AlterConfigsRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        let changes = self.resources.iter().filter(|_| !self.validate_only).map(|resource| {
            let kind = resource.resource_type;
            let settings = resource.configs.iter().map(|one| setting(kind, &one.name, one.value.as_ref()));
            of_settings(call, kind, &resource.resource_name, settings)
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        for one in &response.responses {
            codes.add(settings_key(one.resource_type, &one.resource_name), [one.error_code]);
        }
    }
}

impl Audited for IncrementalAlterConfigsRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        if let Some(Ok(hold)) = ChangeHold::from_carrier(self) {
            let change = match hold {
                ChangeHold::Hold { name, .. } => Change::new("Hold", &name, "hold"),
                ChangeHold::Release { name } => Change::new("Hold", &name, "release"),
            };
            return vec![Change { operation: Some(ChangeHold::NAME), ..change.with_key("") }];
        }
        if let Some(Ok(ChangeStandby { action, topics, is_forced, to, .. })) =
            ChangeStandby::from_carrier(self)
        {
            let words = topics.iter().chain(&to).map(ToString::to_string);
            let words = Vec::from_iter(words.chain(is_forced.then(|| "forced".to_owned())));
            let change = Change::new("Standby", action.name(), list(words.into_iter()));
            return vec![Change { operation: Some(ChangeStandby::NAME), ..change.with_key("") }];
        }
        if self.validate_only || ListHolds::from_carrier(self).is_some() {
            return Vec::new();
        }

        let changes = self.resources.iter().map(|resource| {
            let kind = resource.resource_type;
            let settings = resource.configs.iter().map(|one| {
                let verb = ["set", "delete", "append", "subtract"].get(one.config_operation as usize);
                format!("{} {}", verb.unwrap_or(&"change"), setting(kind, &one.name, one.value.as_ref()))
            });
            of_settings(call, kind, &resource.resource_name, settings)
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        for one in &response.responses {
            codes.add(settings_key(one.resource_type, &one.resource_name), [one.error_code]);
            codes.add("", [one.error_code]);
        }
    }
}

impl Audited for UpdateFeaturesRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let updates = self.feature_updates.iter().filter(|_| !self.validate_only);
        updates
            .map(|one| Change::new("Feature", &one.feature, format!("to level {}", one.max_version_level)))
            .collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        codes.set_only(response.error_code);
        response.results.iter().for_each(|one| codes.add(&one.feature, [one.error_code]));
    }
}

fn name_of(variant: Option<impl Debug>) -> String {
    variant.map_or_else(|| "Any".to_owned(), |variant| format!("{variant:?}"))
}

fn of_acl([kind, pattern, permission, operation]: [i8; 4], [name, principal, host]: [&str; 3]) -> Change {
    let detail = format!(
        "{} {principal} from host {host} to {} ({})",
        name_of(Permission::from_code(permission)),
        name_of(Operation::from_code(operation)),
        name_of(PatternType::from_code(pattern)),
    );
    Change::new(&name_of(ResourceType::from_code(kind)), name, detail)
}

impl Audited for CreateAclsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let changes = self.creations.iter().enumerate().map(|(index, one)| {
            let numbers = [one.resource_type, one.resource_pattern_type, one.permission_type, one.operation];
            of_acl(numbers, [&one.resource_name, &one.principal, &one.host].map(Str::as_str)).with_key(index)
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        response.results.iter().enumerate().for_each(|(index, one)| codes.add(index, [one.error_code]));
    }
}

impl Audited for DeleteAclsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let changes = self.filters.iter().enumerate().map(|(index, one)| {
            let numbers =
                [one.resource_type_filter, one.pattern_type_filter, one.permission_type, one.operation];
            let names = [&one.resource_name_filter, &one.principal_filter, &one.host_filter];
            of_acl(numbers, names.map(|name| name.as_deref().unwrap_or("(any)"))).with_key(index)
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        response
            .filter_results
            .iter()
            .enumerate()
            .for_each(|(index, one)| codes.add(index, [one.error_code]));
    }
}

fn entity<'a>(parts: impl Iterator<Item = (&'a Str, &'a Option<Str>)>) -> String {
    let parts = parts.map(|(kind, name)| format!("{kind}={}", name.as_deref().unwrap_or("(default)")));
    list(BTreeSet::from_iter(parts).into_iter())
}

impl Audited for AlterClientQuotasRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let changes = self.entries.iter().filter(|_| !self.validate_only).map(|entry| {
            let name = entity(entry.entity.iter().map(|part| (&part.entity_type, &part.entity_name)));
            let operations = entry.ops.iter().map(|one| match one.remove {
                true => format!("delete {}", one.key),
                false => format!("set {}={}", one.key, one.value),
            });
            Change::new("Quota", &name, list(operations))
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        for entry in &response.entries {
            let name = entity(entry.entity.iter().map(|part| (&part.entity_type, &part.entity_name)));
            codes.add(name, [entry.error_code]);
        }
    }
}

impl Audited for AlterUserScramCredentialsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let deleted = self.deletions.iter().map(|one| Change::new("User", &one.name, "delete the password"));
        let set = self.upsertions.iter().map(|one| Change::new("User", &one.name, "set the password"));
        deleted.chain(set).collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        response.results.iter().for_each(|one| codes.add(&one.user, [one.error_code]));
    }
}
