//! DescribeClientQuotas (KIP-546): the limits of the entities that a filter selects.

use crate::api::call::Call;
use klamm_metadata::{QuotaEntity, QuotaValues, decide::Refused};
use klamm_protocol::{
    DescribeClientQuotasRequest, DescribeClientQuotasResponse, ErrorCode,
    describe_client_quotas_request::ComponentData,
    describe_client_quotas_response::{EntityData, EntryData, ValueData},
};
use klamm_types::Str;
use std::{collections::BTreeSet, sync::Arc};

/// Kafka's numbers of the ways in which a component selects names.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const SPECIFIED: i8 = 2;

const IP: &str = "ip";
const ENTITY_TYPES: [&str; 3] = ["user", "client-id", IP];

pub async fn handle(call: Arc<Call>, request: DescribeClientQuotasRequest) -> DescribeClientQuotasResponse {
    if let Err(error) = check(&request.components) {
        return DescribeClientQuotasResponse {
            error_code: error.code.code(),
            error_message: Some(Str::from(error.message)),
            ..Default::default()
        };
    }
    let image = call.broker.metadata.image();
    let selected = image.security().quotas().filter(|(entity, _)| matches(&request, entity));
    let entries = selected.map(|(entity, values)| describe(entity, values)).collect();
    DescribeClientQuotasResponse { entries: Some(entries), ..Default::default() }
}

fn check(components: &[ComponentData]) -> Result<(), Refused> {
    let invalid = |message: String| Err(Refused::new(ErrorCode::InvalidRequest, message));
    let mut kinds = BTreeSet::new();
    for one in components {
        let kind = one.entity_type.as_str();
        if kind.is_empty() {
            return invalid("Invalid empty entity type.".to_owned());
        }
        if !kinds.insert(kind) {
            return invalid(format!("Entity type {kind} cannot appear more than once in the filter."));
        }
        if !ENTITY_TYPES.contains(&kind) {
            let message = format!("Unsupported entity type {kind}");
            return Err(Refused::new(ErrorCode::UnsupportedVersion, message));
        }
        match (one.match_type, &one.r#match) {
            (EXACT, Some(_)) | (DEFAULT | SPECIFIED, None) => {}
            (EXACT, None) => return invalid(format!("the filter names no {kind}")),
            (DEFAULT | SPECIFIED, Some(_)) => return invalid(format!("the filter must not name a {kind}")),
            (other, _) => return invalid(format!("Unknown match type {other}")),
        }
    }
    match kinds.contains(IP) && kinds.len() > 1 {
        true => invalid(
            "Invalid entity filter component combination. IP filter component should not be used with \
             user or clientId filter component."
                .to_owned(),
        ),
        false => Ok(()),
    }
}

fn matches(request: &DescribeClientQuotasRequest, entity: &QuotaEntity) -> bool {
    let matches_one = |one: &ComponentData| match entity.get(&one.entity_type) {
        Some(name) => one.match_type == SPECIFIED || *name == one.r#match,
        None => false,
    };
    (!request.strict || entity.len() == request.components.len())
        && request.components.iter().all(matches_one)
}

fn describe(entity: &QuotaEntity, values: &QuotaValues) -> EntryData {
    let part = |(kind, name): (&Str, &Option<Str>)| EntityData {
        entity_type: kind.clone(),
        entity_name: name.clone(),
    };
    let value = |(key, value): (&Str, &f64)| ValueData { key: key.clone(), value: *value };
    EntryData { entity: entity.iter().map(part).collect(), values: values.iter().map(value).collect() }
}
