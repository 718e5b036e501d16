//! Invalid settings in responses. These texts begin with Kafka's, unlike those for files and manifests.

use super::{ConfigDef, ConfigError, Kind, ValidValues, Value, check::hint, elements};
use klamm_protocol::{ErrorCode, Refused};

impl From<ConfigError> for Refused {
    fn from(error: ConfigError) -> Self {
        let code = match error {
            ConfigError::ReadOnly { .. } => ErrorCode::InvalidRequest,
            _ => ErrorCode::InvalidConfig,
        };
        let message = match error {
            ConfigError::Unknown { what: "client metrics", name } => {
                format!("Unknown client metrics configuration: {name}")
            }
            ConfigError::Unknown { what, name } => {
                format!("Unknown {what} config name: {name}{}", hint(what, &name))
            }
            ConfigError::Value { refusal, .. } => refusal,
            other => other.to_string(),
        };
        Refused::new(code, message)
    }
}

impl ConfigDef {
    /// Returns Kafka's message for a value that [`ConfigDef::parse`] has refused.
    pub(super) fn refuse_value(&self, text: &str) -> String {
        let name = self.name;
        let invalid =
            |value: &str, reason: &str| format!("Invalid value {value} for configuration {name}: {reason}");

        // Without its limits the definition checks only the type.
        let unlimited = ConfigDef { valid: ValidValues::Any, ..*self };
        let Some(value) = unlimited.value_of(text) else {
            let kind = format!("{:?}", self.kind).to_uppercase();
            return match self.kind {
                Kind::Boolean => invalid(text, "Expected value to be either true or false"),
                _ => invalid(text, &format!("Not a number of type {kind}; it takes {}", self.takes())),
            };
        };

        let mut shown = value.to_string();
        let reason = match self.valid {
            ValidValues::Between(low, high) if name == "interval.ms" => {
                return format!(
                    "Invalid value {shown} for {name}, interval must be between {low} and {high} (1 hour)"
                );
            }
            ValidValues::Between(_, high) if exceeds(&value, high) => {
                format!("Value must be no more than {high}")
            }
            ValidValues::From(low) | ValidValues::Between(low, _) => format!("Value must be at least {low}"),
            ValidValues::BetweenOr(low, high, other) => {
                format!("Value must be between {low} and {high} or equal to {other}")
            }
            ValidValues::OneOf(texts) => {
                if self.kind == Kind::List {
                    shown = elements(text).find(|one| !texts.contains(one)).unwrap_or(text).to_owned();
                }
                format!("String must be one of: {}", texts.join(", "))
            }
            ValidValues::OneOfAnyCase(texts) => {
                format!("String must be one of (case insensitive): {}", texts.join(", "))
            }
            ValidValues::Any | ValidValues::Check(..) | ValidValues::Normal(..) => {
                if let Value::List(list) = &value {
                    shown = format!("[{}]", list.join(", "));
                }
                self.describe_syntax(text)
            }
        };
        invalid(&shown, &reason)
    }

    /// The reason for a setting that has a validator of its own.
    fn describe_syntax(&self, text: &str) -> String {
        let name = self.name;
        match name {
            "leader.replication.throttled.replicas" | "follower.replication.throttled.replicas" => format!(
                "{name} must be the literal '*' or a list of replicas in the following format: \
                 [partitionId]:[brokerId],[partitionId]:[brokerId],..."
            ),
            "share.auto.offset.reset" => format!(
                "Invalid value `{text}` for configuration {name}. The value must be either 'earliest', 'latest' or \
                 of the format 'by_duration:<PnDTnHnMn.nS>'."
            ),
            _ => format!("It takes {}", self.takes()),
        }
    }
}

fn exceeds(value: &Value, limit: i64) -> bool {
    match *value {
        Value::Number(number) => number > limit,
        Value::Double(number) => number > limit as f64,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topic_def;

    fn check(name: &str, value: &str, expected: &str) {
        let error = topic_def(name).and_then(|definition| definition.check(value)).unwrap_err();
        assert_eq!(Refused::from(error).message, expected);
    }

    #[test]
    fn advice_follows_the_sentence_of_kafka() {
        check("retentoin.ms", "1", "Unknown topic config name: retentoin.ms; did you mean retention.ms?");
        check(
            "retention.ms",
            "7d",
            "Invalid value 7d for configuration retention.ms: Not a number of type LONG; it takes a whole number \
             of at least -1",
        );
    }
}
