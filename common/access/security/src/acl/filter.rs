//! Filters of `DescribeAcls` and `DeleteAcls`.

use super::{Acl, Operation, Pattern, PatternType, Permission, ResourceType, WILDCARD};
use klamm_types::Str;

/// Selects ACLs. `None` accepts any value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclFilter {
    pub resource_type: Option<ResourceType>,
    pub pattern_type: PatternFilter,
    pub name: Option<Str>,
    pub principal: Option<Str>,
    pub host: Option<Str>,
    pub operation: Option<Operation>,
    pub permission: Option<Permission>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatternFilter {
    /// Patterns of any type, whose name is the name of the filter.
    Any,
    /// Patterns that apply to the resource with the name of the filter.
    Match,
    Is(PatternType),
}

/// A filter with a number that Kafka does not define. Kafka's error code is `INVALID_REQUEST`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the filter has an unknown {0}")]
pub struct UnknownFilter(&'static str);

const ANY: i8 = 1;
const MATCH: i8 = 2;

impl Default for AclFilter {
    /// Selects all ACLs.
    fn default() -> Self {
        Self {
            resource_type: None,
            pattern_type: PatternFilter::Any,
            name: None,
            principal: None,
            host: None,
            operation: None,
            permission: None,
        }
    }
}

impl AclFilter {
    /// Reads the numbers of a request. `name`, `principal` and `host` are left out.
    pub fn from_codes(
        resource_type: i8,
        pattern_type: i8,
        operation: i8,
        permission: i8,
    ) -> Result<Self, UnknownFilter> {
        let pattern_type = match pattern_type {
            ANY => PatternFilter::Any,
            MATCH => PatternFilter::Match,
            code => PatternFilter::Is(PatternType::from_code(code).ok_or(UnknownFilter("pattern type"))?),
        };
        Ok(Self {
            resource_type: any_or(resource_type, ResourceType::from_code, "resource type")?,
            pattern_type,
            operation: any_or(operation, Operation::from_code, "operation")?,
            permission: any_or(permission, Permission::from_code, "permission type")?,
            ..Self::default()
        })
    }

    #[must_use]
    pub fn matches(&self, acl: &Acl) -> bool {
        self.matches_pattern(&acl.pattern)
            && accepts(&self.principal, &acl.principal)
            && accepts(&self.host, &acl.host)
            && accepts(&self.operation, &acl.operation)
            && accepts(&self.permission, &acl.permission)
    }

    fn matches_pattern(&self, pattern: &Pattern) -> bool {
        let Some(name) = self.name.as_ref().filter(|_| self.pattern_type == PatternFilter::Match) else {
            let is_type = !matches!(self.pattern_type, PatternFilter::Is(one) if one != pattern.pattern_type);
            return accepts(&self.resource_type, &pattern.resource_type)
                && is_type
                && accepts(&self.name, &pattern.name);
        };
        accepts(&self.resource_type, &pattern.resource_type)
            && match pattern.pattern_type {
                PatternType::Literal => pattern.name == *name || pattern.name == WILDCARD,
                PatternType::Prefixed => name.starts_with(pattern.name.as_str()),
            }
    }
}

fn accepts<T: PartialEq>(wanted: &Option<T>, value: &T) -> bool {
    wanted.as_ref().is_none_or(|wanted| wanted == value)
}

fn any_or<T>(code: i8, read: fn(i8) -> Option<T>, field: &'static str) -> Result<Option<T>, UnknownFilter> {
    match code {
        ANY => Ok(None),
        code => read(code).map(Some).ok_or(UnknownFilter(field)),
    }
}
