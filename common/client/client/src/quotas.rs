//! Quotas of users.

use crate::{Client, ClientError, connection::check_error_code};
use klamm_protocol::{
    AlterClientQuotasRequest, DescribeClientQuotasRequest,
    alter_client_quotas_request::{EntityData, EntryData, OpData},
    describe_client_quotas_request::ComponentData,
};
use klamm_types::Str;
use klamm_world::BoxFuture;
use std::collections::BTreeMap;

const USER: &str = "user";
/// The match type for entities of any name.
const ANY_NAME: i8 = 2;

type QuotasByUser = BTreeMap<String, BTreeMap<String, f64>>;

impl Client {
    /// Returns the quotas of all users, by user and quota name. Defaults and quotas of client ids are left out.
    pub fn user_quotas(&mut self) -> BoxFuture<'_, Result<QuotasByUser, ClientError>> {
        Box::pin(async move {
            let users =
                ComponentData { entity_type: Str::from_static(USER), match_type: ANY_NAME, r#match: None };
            let response =
                self.ask(&DescribeClientQuotasRequest { components: vec![users], strict: true }).await?;
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                "list quotas".to_owned()
            })?;
            let users = response.entries.iter().flatten().filter_map(|entry| {
                let values = entry.values.iter().map(|quota| (quota.key.to_string(), quota.value));
                Some((entry.entity.first()?.entity_name.as_ref()?.to_string(), values.collect()))
            });
            Ok(users.collect())
        })
    }

    /// Changes quotas of a user. `None` removes a quota.
    pub fn alter_user_quotas<'a>(
        &'a mut self,
        user: &'a str,
        quotas: &'a [(&'a str, Option<f64>)],
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let entity =
                vec![EntityData { entity_type: Str::from_static(USER), entity_name: Some(Str::from(user)) }];
            let ops = quotas.iter().map(|(key, value)| OpData {
                key: Str::from(*key),
                value: value.unwrap_or_default(),
                remove: value.is_none(),
            });
            let entries = vec![EntryData { entity, ops: ops.collect() }];
            let response = self.ask(&AlterClientQuotasRequest { entries, validate_only: false }).await?;
            response.entries.iter().try_for_each(|result| {
                check_error_code(result.error_code, result.error_message.as_ref(), || {
                    format!("change the quotas of user {user}")
                })
            })
        })
    }
}
