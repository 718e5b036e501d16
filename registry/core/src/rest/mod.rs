//! The routes of Confluent's REST API.

mod parameters;

use crate::{
    Code, Command, Error, Query,
    content::Guid,
    query::{IdQuery, Kind, SchemaName, SubjectQuery},
    subject::Subject,
};
use parameters::{Parameters, version};
use percent_encoding::percent_decode_str;

#[derive(Clone, Debug, PartialEq)]
pub enum Request {
    Read(Query),
    Write(Command),
}

impl Request {
    /// `target` is the path with the query.
    pub fn parse(method: &str, target: &str, body: &[u8]) -> Result<Self, Error> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segments =
            path.split('/').filter(|one| !one.is_empty()).map(|one| percent_decode_str(one).decode_utf8());
        let segments: Result<Vec<_>, _> = segments.collect();
        let segments = segments.map_err(|_| Code::BadRequest.because("The path is not UTF-8."))?;
        let segments: Vec<&str> = segments.iter().map(|one| &**one).collect();
        let mut parameters = Parameters::new(query, body);
        parameters.refuse_unsupported()?;
        let path = match &segments[..] {
            // a client whose URL ends with /contexts/NAME works within that context
            ["contexts", context, rest @ ..] if !rest.is_empty() => {
                parameters.context = context_name(context);
                rest
            }
            all => all,
        };
        let method = if method == "HEAD" { "GET" } else { method };
        route(method, path, &parameters)?.ok_or_else(|| {
            let is_known = |other: &&str| !matches!(route(other, path, &parameters), Ok(None));
            match ["GET", "POST", "PUT", "DELETE"].iter().any(is_known) {
                true => Code::UnknownMethod.because("HTTP 405 Method Not Allowed"),
                false => Code::UnknownPath.because("HTTP 404 Not Found"),
            }
        })
    }
}

fn context_name(segment: &str) -> String {
    format!(".{}", segment.trim_matches(':').trim_start_matches('.'))
}

fn route(method: &str, path: &[&str], with: &Parameters<'_>) -> Result<Option<Request>, Error> {
    if let Some(command) = command(method, path, with)? {
        return Ok(Some(Request::Write(command)));
    }
    let kind = match (method, path) {
        ("GET", _) => get(path, with)?,
        ("POST", _) => post(path, with)?,
        ("DELETE", ["contexts", name]) => Some(Kind::DeleteContext(context_name(name))),
        _ => None,
    };
    let Some(kind) = kind else { return Ok(None) };
    let options = with.options(path.len() > 3 && path.ends_with(&["schema"]))?;
    Ok(Some(Request::Read(Query { kind, options })))
}

/// The subject, context or registry that follows `/config` or `/mode`.
fn scope(rest: &[&str], with: &Parameters<'_>) -> Subject {
    with.subject(rest.first().unwrap_or(&""))
}

fn command(method: &str, path: &[&str], with: &Parameters<'_>) -> Result<Option<Command>, Error> {
    let (permanent, force) = (with.flag("permanent"), with.flag("force"));
    Ok(Some(match (method, path) {
        ("POST", ["subjects", name, "versions"]) => {
            Command::Register { subject: with.subject(name), sent: with.submission()? }
        }
        ("DELETE", ["subjects", name]) => Command::DeleteSubject { subject: with.subject(name), permanent },
        ("DELETE", ["subjects", name, "versions", number]) => {
            Command::DeleteVersion { subject: with.subject(name), version: version(number)?, permanent }
        }
        ("PUT" | "DELETE", ["config", rest @ ..]) if rest.len() <= 1 => Command::Configure {
            scope: scope(rest, with),
            change: (method == "PUT").then(|| with.config()).transpose()?,
            cleared: if method == "PUT" { with.cleared_settings()? } else { Vec::new() },
        },
        ("PUT" | "DELETE", ["mode", rest @ ..]) if rest.len() <= 1 => Command::SetMode {
            scope: scope(rest, with),
            mode: (method == "PUT").then(|| with.mode()).transpose()?,
            force,
        },
        _ => return Ok(None),
    }))
}

fn get(path: &[&str], with: &Parameters<'_>) -> Result<Option<Kind>, Error> {
    let of_subject = |name, query| Kind::OfSubject(with.subject(name), query);
    let inherits = |rest: &[&str]| rest.is_empty() || with.flag("defaultToGlobal");
    Ok(Some(match path {
        [] => Kind::Root,
        ["schemas", "types"] => Kind::Formats,
        ["schemas"] => Kind::Schemas(with.filter("")),
        ["schemas", kind @ ("ids" | "guids"), name, rest @ ..] => {
            let query = match rest {
                [] | ["schema"] => IdQuery::Schema,
                ["subjects"] => IdQuery::Subjects,
                ["versions"] => IdQuery::Versions,
                ["ids"] => IdQuery::Ids,
                _ => return Ok(None),
            };
            Kind::ById(schema_name(kind, name, with)?, query)
        }
        ["contexts"] => Kind::Contexts(with.text("contextPrefix").unwrap_or_default().to_owned()),
        ["subjects"] => Kind::Subjects(with.filter(":*:")),
        ["subjects", name, "metadata"] => of_subject(name, SubjectQuery::WithMetadata(with.properties())),
        ["subjects", name, "versions"] => of_subject(name, SubjectQuery::Versions),
        ["subjects", name, "versions", number] | ["subjects", name, "versions", number, "schema"] => {
            of_subject(name, SubjectQuery::Version(version(number)?))
        }
        ["subjects", name, "versions", number, "referencedby"] => {
            of_subject(name, SubjectQuery::Referrers(version(number)?))
        }
        ["config", rest @ ..] if rest.len() <= 1 => {
            Kind::Config { scope: scope(rest, with), inherits: inherits(rest) }
        }
        ["mode", rest @ ..] if rest.len() <= 1 => {
            Kind::Mode { scope: scope(rest, with), inherits: inherits(rest) }
        }
        _ => return Ok(None),
    }))
}

fn schema_name(kind: &str, name: &str, with: &Parameters<'_>) -> Result<SchemaName, Error> {
    let hint = with.subject(with.text("subject").unwrap_or_default());
    let parsed = match kind {
        "ids" => name.parse().ok().map(|id| SchemaName::Id { id, hint }),
        _ => Guid::try_from(name.to_owned()).ok().map(SchemaName::Guid),
    };
    parsed.ok_or_else(|| Code::SchemaNotFound.because("Schema not found: its id or GUID is malformed."))
}

/// The queries that have a schema in their body.
fn post(path: &[&str], with: &Parameters<'_>) -> Result<Option<Kind>, Error> {
    let (name, query) = match path {
        [] => return Ok(Some(Kind::Root)),
        ["subjects", name] => (name, SubjectQuery::Lookup(with.submission()?)),
        ["compatibility", "subjects", name, "versions", rest @ ..] if rest.len() <= 1 => {
            let version = rest.first().copied().map(version).transpose()?;
            (
                name,
                SubjectQuery::Compatibility {
                    sent: with.submission()?,
                    version,
                    verbose: with.flag("verbose"),
                },
            )
        }
        _ => return Ok(None),
    };
    Ok(Some(Kind::OfSubject(with.subject(name), query)))
}
