//! DescribeConfigs (KIP-133, KIP-226, KIP-569): the settings of resources, with values, sources and documentation.

use super::{loggers, resource};
use crate::api::{call::Call, limits::remove_repeated, private};
use klamm_metadata::{
    Image, Resource, ResourceKind,
    decide::{Refused, check_legal, waits_for_disk},
};
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::{
        DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
    },
};
use klamm_security::acl::Operation;
use klamm_settings::{ConfigDescription, Layers, Scope, Source, SynonymValue, TopicSettings, keys};
use klamm_types::{BrokerId, Str};
use std::sync::Arc;

pub async fn handle(call: Arc<Call>, mut request: DescribeConfigsRequest) -> DescribeConfigsResponse {
    if let Some(response) = private::describe_configs(&call, &request).await {
        return response;
    }

    remove_repeated(&mut request.resources, |one| {
        // a broker's id can be written in many ways
        let is_broker = ResourceKind::from_wire(one.resource_type) == Some(ResourceKind::Broker);
        let id = one.resource_name.parse::<i32>().ok().filter(|_| is_broker);
        (one.resource_type, id.ok_or_else(|| one.resource_name.clone()), one.configuration_keys.clone())
    });
    let image = call.broker.metadata.image();
    let layers = image.layers(call.broker.node.id, call.broker.node.settings.values());
    let configs = |one: &DescribeConfigsResource| match one.resource_type {
        loggers::RESOURCE_TYPE => loggers::describe(&call, one),
        _ => describe_allowed(&call, &image, layers, one)
            .map(|settings| settings.into_iter().map(|setting| config_result(setting, &request)).collect()),
    };
    let results = request.resources.iter().map(|one| match configs(one) {
        Ok(configs) => DescribeConfigsResult {
            resource_type: one.resource_type,
            resource_name: one.resource_name.clone(),
            configs,
            ..Default::default()
        },
        Err(error) => DescribeConfigsResult {
            error_code: error.code.code(),
            error_message: Some(Str::from(error.message)),
            resource_type: one.resource_type,
            resource_name: one.resource_name.clone(),
            ..Default::default()
        },
    });
    DescribeConfigsResponse { results: results.collect(), ..Default::default() }
}

fn describe_allowed(
    call: &Call,
    image: &Image,
    layers: Layers<'_>,
    one: &DescribeConfigsResource,
) -> Result<Vec<ConfigDescription>, Refused> {
    resource::check_permission(call, Operation::DescribeConfigs, one.resource_type, &one.resource_name)?;
    describe(image, layers, call.broker.node.id, one)
}

/// Shows the default durability as what it means for the topic. It stays `auto` if the partitions differ.
pub(in crate::api) fn describe_topic(
    image: &Image,
    layers: Layers<'_>,
    name: &Str,
) -> Vec<ConfigDescription> {
    let own = image.config(&Resource::topic(name.clone()));
    let mut all = layers.describe_topic(own);

    let durability = all.iter_mut().find(|one| one.name == keys::KLAMM_DURABILITY.name);
    if let Some(durability) = durability.filter(|one| one.source == Source::Default)
        && let Some(topic) = image.topic(name)
    {
        let settings = TopicSettings::of(own, layers);
        let waiting = topic.partitions.iter().filter(|one| waits_for_disk(image, &settings, one)).count();
        if waiting == 0 || waiting == topic.partitions.len() {
            durability.value = Some(Str::from_static(if waiting == 0 { "replicated" } else { "fsync" }));
        }
    }
    all
}

/// Describes the settings of a resource, all or those that the request names.
fn describe(
    image: &Image,
    layers: Layers<'_>,
    me: BrokerId,
    one: &DescribeConfigsResource,
) -> Result<Vec<ConfigDescription>, Refused> {
    let resource = resource::of_request(one.resource_type, &one.resource_name)?;
    let name = &resource.name;
    let mut all = match resource.kind {
        ResourceKind::Topic if image.topic(name).is_none() => {
            check_legal(name)?;
            return Err(Refused::unknown_topic(name));
        }
        ResourceKind::Topic => describe_topic(image, layers, name),
        ResourceKind::Group if name.is_empty() => {
            return Err(Refused::new(ErrorCode::InvalidRequest, "Group name must not be empty"));
        }
        ResourceKind::Group => layers.describe_group(image.config(&resource)),
        ResourceKind::ClientMetrics if name.is_empty() => {
            return Err(Refused::new(
                ErrorCode::InvalidRequest,
                "Client metrics subscription name must not be empty",
            ));
        }
        ResourceKind::ClientMetrics => layers.describe_client_metrics(image.config(&resource)),
        // as in Kafka, without defaults and settings in files
        ResourceKind::Broker if name.is_empty() => {
            ConfigDescription::all_set(image.config(&resource), Source::AllBrokers).collect()
        }
        ResourceKind::Broker if name.parse() == Ok(me.0) => layers.describe_broker(),
        ResourceKind::Broker => {
            let text = match name.parse::<i32>() {
                Ok(_) => format!("Unexpected broker id, expected {me} or empty string, but received {name}"),
                Err(_) => format!("Broker id must be an integer, but it is: {name}"),
            };
            return Err(Refused::new(ErrorCode::InvalidRequest, text));
        }
    };
    // Kafka's clients also send an empty list to request all
    if let Some(keys) = one.configuration_keys.as_ref().filter(|keys| !keys.is_empty()) {
        all.retain(|setting| keys.contains(&setting.name));
    }
    Ok(all)
}

fn config_result(
    setting: ConfigDescription,
    request: &DescribeConfigsRequest,
) -> DescribeConfigsResourceResult {
    let definition = setting.definition;
    let synonym = |one: SynonymValue| DescribeConfigsSynonym {
        name: one.name,
        value: one.value,
        source: one.source.wire(),
    };
    DescribeConfigsResourceResult {
        name: setting.name,
        value: setting.value,
        read_only: definition.scope == Scope::ReadOnly,
        config_source: setting.source.wire(),
        is_sensitive: definition.is_sensitive(),
        synonyms: if request.include_synonyms {
            setting.synonyms.into_iter().map(synonym).collect()
        } else {
            Vec::new()
        },
        config_type: definition.kind.wire(),
        documentation: request.include_documentation.then(|| Str::from(definition.explanation())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::samples;
    use klamm_settings::Values;

    fn describe_names(kind: i8, name: &str, keys: Option<&[&str]>) -> Result<Vec<String>, ErrorCode> {
        let image = samples::image();
        let file: Values = [("num.io.threads".into(), "16".into())].into();
        let configuration_keys = keys.map(|keys| keys.iter().map(|key| Str::from(*key)).collect());
        let one =
            DescribeConfigsResource { resource_type: kind, resource_name: name.into(), configuration_keys };
        let described = describe(&image, image.layers(samples::ME, &file), samples::ME, &one)
            .map_err(|error| error.code)?;
        let shown = |one: &ConfigDescription| {
            format!(
                "{}={} from {}",
                one.definition.name,
                one.value.as_deref().unwrap_or("null"),
                one.source.wire()
            )
        };
        Ok(described.iter().map(shown).collect())
    }

    #[test]
    fn a_broker_describes_its_own_settings() {
        let described = describe_names(4, "3", Some(&["num.io.threads", "log.retention.ms"]));
        assert_eq!(
            described,
            Ok(vec!["log.retention.ms=null from 5".to_owned(), "num.io.threads=16 from 4".to_owned()])
        );
        assert!(describe_names(4, "3", None).is_ok_and(|all| all.len() > 100));
        assert!(describe_names(4, "3", Some(&[])).is_ok_and(|all| all.len() > 100));
        assert_eq!(describe_names(4, "", None), Ok(Vec::new()), "nothing is set on all brokers");
        assert_eq!(describe_names(4, "4", None), Err(ErrorCode::InvalidRequest));
        assert_eq!(describe_names(2, "absent", None), Err(ErrorCode::UnknownTopicOrPartition));
        assert_eq!(describe_names(2, "", None), Err(ErrorCode::InvalidTopicException));
        assert_eq!(describe_names(8, "3", None), Err(ErrorCode::InvalidRequest));
    }
}
