//! The meaning of object_store's errors for the caller.

use klamm_world::ObjectError;
use object_store::Error;

const MESSAGE_BYTES_MAX: usize = 500;
/// Keys, tokens and signatures have at least this length.
const SECRET_BYTES_MIN: usize = 40;

const METADATA: &str = "the cloud's metadata service";

/// A part of the description of a request, and the service that gets it. Of Amazon's, only STS has a hidden URL.
const IDENTITY_SERVICES: [(&str, &str); 6] = [
    ("S3 error: Error performing POST REDACTED", "AWS STS"),
    ("//169.254.169.254/", METADATA),
    ("/latest/api/token ", METADATA),
    ("/latest/meta-data/iam/", METADATA),
    ("//169.254.170.", "the credentials agent of ECS or EKS"),
    ("Error performing token request", "the cloud's token service"),
];

/// STS sends these with the status 400, although a later attempt can succeed.
const TRANSIENT_AT_STS: [&str; 5] = [
    "Throttling",
    "ThrottlingException",
    "RequestLimitExceeded",
    "IDPCommunicationError",
    "InvalidIdentityToken",
];

/// The body of an answer can repeat the signed request with its token, so only its status, code and message are shown.
pub fn classify(url: &str, error: &Error) -> ObjectError {
    let text = error.to_string();
    let code = between(&text, "<Code>", "</Code>").filter(|code| code.chars().all(char::is_alphanumeric));
    let status = between(&text, "status code: ", ":");
    let message = message(&text).filter(|_| code != Some("SignatureDoesNotMatch"));
    let answer = [status, code, message.as_deref()].into_iter().flatten().collect::<Vec<_>>().join(", ");
    let refused = |cause: &str| ObjectError::Refused(format!("{url}: {cause} ({answer})"));
    let number = status.and_then(|status| status.get(..3)?.parse::<u16>().ok());
    let hint = if url.starts_with("s3:") { "; AWS_PROFILE=default takes those in ~/.aws" } else { "" };

    if let Some(service) = identity_service(&text) {
        let is_transient = code.is_some_and(|code| TRANSIENT_AT_STS.contains(&code))
            || matches!(number, None | Some(408 | 429 | 500..));
        let answer = if number.is_some() { answer.clone() } else { root_cause(error) };
        let cause = match service {
            METADATA => format!("{url}: no keys are set, and {service} gives none ({answer}){hint}"),
            _ => format!("{url}: {service} gives no credentials ({answer})"),
        };
        return if is_transient { ObjectError::Unavailable(cause) } else { ObjectError::Refused(cause) };
    }

    match (code, number, error) {
        (Some("NoSuchBucket" | "ContainerNotFound"), ..) => refused("the bucket does not exist"),
        // Azure sends its codes with 409, which would otherwise count as a false condition.
        (Some("InvalidObjectState" | "BlobArchived" | "BlobBeingRehydrated"), ..) => ObjectError::Archived,
        (Some("RetentionPolicyNotMet" | "BlobImmutableDueToPolicy" | "BlobImmutableDueToLegalHold"), ..) => {
            refused("a retention policy forbids replacing or deleting objects")
        }
        // S3 answers so while another conditional write is in progress, which may still fail.
        (Some("ConditionalRequestConflict" | "OperationAborted" | "RequestTimeout"), ..)
        | (_, Some(408 | 429 | 500 | 502..), _) => {
            ObjectError::Unavailable(format!("{url}: the object storage is busy or down ({answer})"))
        }
        (.., Error::NotFound { .. }) => ObjectError::NotFound,
        (.., Error::AlreadyExists { .. } | Error::Precondition { .. }) => ObjectError::Conflict,
        (Some("RequestTimeTooSkewed"), ..) => {
            refused("the clocks of this machine and of the object storage differ")
        }
        (
            Some("InvalidAccessKeyId" | "SignatureDoesNotMatch" | "AuthenticationFailed" | "ExpiredToken"),
            ..,
        )
        | (_, Some(401), _) => refused("the object storage does not accept the key"),
        (_, Some(403), _) => refused("the key is wrong or lacks a permission"),
        (_, Some(501), _) => refused("the object storage lacks a feature, such as conditional writes"),
        (Some("AuthorizationHeaderMalformed" | "PermanentRedirect"), ..) => refused("AWS_REGION is wrong"),
        (_, Some(_), _) => refused("the object storage refuses the request"),
        (_, None, _) if text.contains("redirect without LOCATION") => {
            ObjectError::Refused(format!("{url}: AWS_REGION is not the region of the bucket"))
        }
        (_, None, _) => ObjectError::Unavailable(format!("{url}: {}", root_cause(error))),
    }
}

/// Names the service if the failed request was one for credentials. object_store tells that only in its text.
fn identity_service(text: &str) -> Option<&'static str> {
    let request = text.split(" - ").next()?;
    IDENTITY_SERVICES.iter().find(|(sign, _)| request.contains(sign)).map(|(_, service)| *service)
}

/// Returns the first line of the service's message, without the words that could be secrets.
fn message(text: &str) -> Option<String> {
    let in_json = |name: &str| between(text.split_once(name)?.1, "\"", "\"")?.split('\\').next();
    let whole = between(text, "<Message>", "</Message>")
        .or_else(|| in_json("\"error_description\""))
        .or_else(|| in_json("\"message\""))?;

    let line = whole.split(char::is_control).next()?.replace("&quot;", "");
    let is_harmless = |word: &str| {
        word.len() < SECRET_BYTES_MIN
            || word.trim_start_matches('"').starts_with("arn:")
            || word.contains('@')
    };
    let words: Vec<_> =
        line.split(' ').map(|word| if is_harmless(word) { word } else { "[hidden]" }).collect();

    let mut shown = words.join(" ");
    shown.truncate(shown.floor_char_boundary(MESSAGE_BYTES_MAX));
    (!shown.is_empty()).then_some(shown)
}

/// A range that begins at or after the end of the object.
pub fn is_past_the_end(error: &Error) -> bool {
    error.to_string().contains("status code: 416")
}

/// S3's code is only `InvalidRequest`, but its message names the header.
pub fn lacks_checksum(error: &Error) -> bool {
    let text = error.to_string().to_ascii_lowercase();

    text.contains("status code: 400")
        && ["content-md5", "x-amz-checksum"].iter().any(|name| text.contains(name))
}

pub fn is_too_frequent(error: &Error) -> bool {
    error.to_string().contains("status code: 429")
}

fn between<'a>(text: &'a str, from: &str, to: &str) -> Option<&'a str> {
    Some(text.split_once(from)?.1.split_once(to)?.0)
}

/// The errors above it have the URL of the request, which can be signed.
fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_service_and_its_message() {
        let xml = |code: &str, message: &str| format!("<Code>{code}</Code><Message>{message}</Message>");
        let bucket = "PUT http://127.0.0.1/acme/a";
        let token = "hunter2".repeat(9);

        for (request, status, body, kind, expected) in [
            ("POST REDACTED", 400, xml("Throttling", "Rate exceeded"), "Unavailable", "AWS STS gives no"),
            ("POST REDACTED", 403, xml("AccessDenied", "Not authorized"), "Refused", "Not authorized"),
            (
                "GET http://127.0.0.1/latest/meta-data/iam/x",
                404,
                String::new(),
                "Refused",
                "metadata service",
            ),
            (
                "token request",
                401,
                r#"{"error_description": "No match\r\nId"}"#.into(),
                "Refused",
                "No match)",
            ),
            (bucket, 403, xml("AccessDenied", "no kms:GenerateDataKey"), "Refused", "kms:GenerateDataKey"),
            (bucket, 400, xml("InvalidToken", &format!("bad {token}")), "Refused", "bad [hidden]"),
        ] {
            let text = format!("Error performing {request} in 1ms - status code: {status} X: {body}");
            let error = classify("s3://acme", &Error::Generic { store: "S3", source: text.into() });

            let shown = format!("{error:?}");
            assert!(shown.starts_with(kind) && shown.contains(expected), "{shown}");
        }
    }
}
