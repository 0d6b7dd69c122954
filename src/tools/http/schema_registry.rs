//! The schema registry's REST interface for the serializers of Kafka's clients, with the paths,
//! fields and error codes of Confluent's registry.
//!
//! Invariants: access control is that of the HTTP API (`guard`). An invalid request gets an error
//! code and a sentence. No read waits for a change or a comparison. A path is divided before its
//! parts are decoded, so the name of a subject can contain a slash.
//!
//! Not here: the registry itself (`kafkarium_schemas`).

use super::guard::HttpAccessGuard;
use super::request::{HttpError, UrlQueryParams, read_body};
use axum::body::Bytes;
use axum::extract::{FromRequest, Path, Query, Request, State};
use axum::http::{StatusCode, Uri, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{RequestExt, Router};
use futures_util::future::BoxFuture;
use kafkarium_schemas::registry::{
    LENIENT, REQUEST_BYTES_MAX, RegisterSchemaRequest, RegistryError, RegistryMode, RegistryState,
    SchemaRegistry, SchemaVersion, SoftDeleteFilter, SubjectConfig, compatibility_policy_name,
    without_default_context,
};
use kafkarium_schemas::{CompatibilityLevel, Json, RawSchema, SchemaType};
use serde::Deserialize;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The registry's type of JSON.
const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
/// The most changes and comparisons that run at once. The server has more threads than this.
const SLOW_THREADS_MAX: usize = 8;

type HandlerResult<T = Json> = Result<T, RegistryError>;

fn registry_error(code: u32, message: impl Into<String>) -> RegistryError {
    RegistryError { code, message: message.into() }
}

/// A response with the registry's media type, or an error.
fn to_response(result: HandlerResult<String>) -> Response {
    let (status, body) = match result {
        Ok(body) => (StatusCode::OK, body),
        Err(RegistryError { code, message }) => {
            // A code of five digits begins with its HTTP status.
            let status = u16::try_from(if code < 1_000 { code } else { code / 100 }).unwrap_or(500);
            let code = i32::try_from(code).unwrap_or(i32::MAX);
            let body =
                Json::from_fields([("error_code", code.into()), ("message", message.into())]);
            (
                StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
                body.to_string(),
            )
        }
    };
    (status, [(header::CONTENT_TYPE, MEDIA_TYPE)], body).into_response()
}

fn error_response(code: u32, message: impl Into<String>) -> Response {
    to_response(Err(registry_error(code, message)))
}

/// The parts of the path that the route leaves open. Those that it does not have are empty.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RegistryPathParams {
    subject: String,
    version: String,
    id: String,
    guid: String,
}

/// The path parameters, the query and the body of a request.
struct SchemaRegistryRequest {
    path_params: RegistryPathParams,
    query: UrlQueryParams,
    /// Empty for `GET` and `DELETE`.
    json_body: Result<Bytes, HttpError>,
}

impl<S: Sync> FromRequest<S> for SchemaRegistryRequest {
    type Rejection = Response;

    async fn from_request(mut request: Request, _: &S) -> Result<SchemaRegistryRequest, Response> {
        let Path(path_params) = request
            .extract_parts::<Path<RegistryPathParams>>()
            .await
            .map_err(|_| error_response(400, "the path is not UTF-8 text"))?;
        let Query(query) = Query::try_from_uri(request.uri())
            .map_err(|error| error_response(400, error.body_text()))?;
        Ok(SchemaRegistryRequest {
            path_params,
            query,
            json_body: read_body(request, REQUEST_BYTES_MAX).await,
        })
    }
}

impl SchemaRegistryRequest {
    /// The subject; empty for the settings of all.
    fn subject(&self) -> &str {
        &self.path_params.subject
    }

    /// The prefix of the subjects to list.
    fn subject_prefix(&self) -> &str {
        without_default_context(self.query_param("subjectPrefix").unwrap_or_default())
    }

    fn version(&self) -> HandlerResult<Option<i32>> {
        parse_version(&self.path_params.version)
    }

    /// The schema's number.
    fn schema_id(&self) -> HandlerResult<i32> {
        let text = &self.path_params.id;
        text.parse().map_err(|_| registry_error(404, format!("{text} is not the id of a schema")))
    }

    /// The object in the body.
    fn json_body(&self) -> HandlerResult {
        let body = self.json_body.as_ref().map_err(|HttpError(status, reason)| match *status {
            StatusCode::PAYLOAD_TOO_LARGE => {
                registry_error(413, format!("it exceeds the limit `request size`: {reason}"))
            }
            status => registry_error(status.as_u16().into(), reason),
        })?;

        let text = std::str::from_utf8(body)
            .map_err(|_| registry_error(400, "the request is not UTF-8 text"))?;
        let json = Json::parse(text.trim_start_matches('\u{feff}')).map_err(|parse_error| {
            registry_error(400, format!("the request is not JSON: {parse_error}"))
        })?;
        if matches!(json, Json::Object(_)) {
            Ok(json)
        } else {
            Err(registry_error(42201, "the request is not an object"))
        }
    }

    fn query_param(&self, name: &str) -> Option<&str> {
        self.query.values(name).next()
    }

    fn bool_param(&self, name: &str) -> bool {
        self.query_param(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    fn deleted_filter(&self) -> SoftDeleteFilter {
        match (self.bool_param("deletedOnly"), self.bool_param("deleted")) {
            (true, _) => SoftDeleteFilter::Only,
            (false, true) => SoftDeleteFilter::Include,
            (false, false) => SoftDeleteFilter::Exclude,
        }
    }

    /// The requested part of a list.
    fn paginate<T: Into<Json>>(&self, items: impl Iterator<Item = T>) -> Json {
        let number = |name| self.query_param(name).and_then(|text| text.parse::<usize>().ok());
        Json::from_items(
            items.skip(number("offset").unwrap_or(0)).take(number("limit").unwrap_or(usize::MAX)),
        )
    }
}

/// `latest`, or a number.
fn parse_version(text: &str) -> HandlerResult<Option<i32>> {
    match text {
        "latest" | "-1" => Ok(None),
        number => match number.parse::<i32>() {
            Ok(number) if number > 0 => Ok(Some(number)),
            _ => Err(registry_error(
                42202,
                format!(
                    "The specified version '{text}' is not a valid version id: write a number \
                     from 1 on, or latest"
                ),
            )),
        },
    }
}

fn guid_field(schema: &RawSchema) -> (String, Json) {
    ("guid".to_owned(), schema.guid().to_string().into())
}

/// A version as the registry returns it. `shown` is its schema in the requested format.
fn version_json(subject: &str, version: i32, entry: &SchemaVersion, shown: &RawSchema) -> Json {
    let mut fields =
        vec![("subject".to_owned(), subject.into()), ("version".to_owned(), version.into())];
    fields.extend([("id".to_owned(), entry.id.into()), guid_field(&entry.source)]);
    fields.extend(shown.json_fields());
    if entry.is_deleted {
        fields.push(("deleted".to_owned(), true.into()));
    }
    Json::Object(fields)
}

fn list_subjects(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let prefix = request.subject_prefix();
    registry.query(|state| {
        Ok(request.paginate(state.subjects_with_prefix(prefix, request.deleted_filter())))
    })
}

/// Finds the version of a subject that has the schema in the request.
fn lookup_schema(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let subject = request.subject();
    let registration =
        RegisterSchemaRequest::from_json(&request.json_body()?, request.bool_param("normalize"))?;

    registry.query(|state| {
        // An unknown subject has an error of its own.
        state.versions(subject, request.deleted_filter())?;

        let sorts = registration.normalize || state.effective_config(subject).normalize;
        let find = |mut registration: RegisterSchemaRequest| {
            state.parse_and_canonicalize(&mut registration.source, sorts)?;
            Ok(state.version_with_schema(
                subject,
                &registration.source,
                request.bool_param("deleted"),
                sorts,
            ))
        };

        // A schema without metadata of its own has that of the version before.
        let last = state.version(subject, None, false).ok().map(|(_, entry)| &*entry.source);
        let found = match find(registration.clone())? {
            None => find(registration.inherit_from(last)?)?,
            found => found,
        };

        let (version, entry) =
            found.ok_or_else(|| registry_error(40403, format!("Schema not found in {subject}")))?;
        Ok(version_json(subject, version, entry, &entry.source))
    })
}

fn delete_subject(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    registry
        .update(|state| {
            state.plan_delete_subject(request.subject(), request.bool_param("permanent"))
        })
        .map(Json::from_items)
}

fn list_versions(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    registry.query(|state| {
        let versions = state.versions(request.subject(), request.deleted_filter())?;
        Ok(request.paginate(versions.into_iter().map(|(version, _)| version)))
    })
}

/// Registers the schema in the request, and returns it with its id and version.
fn register_schema(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    if request.subject().is_empty() || request.subject().chars().any(char::is_control) {
        return Err(registry_error(
            42208,
            "a subject's name is not empty, and has no control characters",
        ));
    }

    let registration =
        RegisterSchemaRequest::from_json(&request.json_body()?, request.bool_param("normalize"))?;
    let (version, entry) = registry.register(request.subject(), registration)?;

    let mut fields = vec![
        ("id".to_owned(), entry.id.into()),
        ("version".to_owned(), version.into()),
        guid_field(&entry.source),
    ];
    // Python's clients take the schema in this response for the one they sent, a descriptor and no
    // source.
    let is_included =
        |(name, _): &(String, Json)| name != "schema" || entry.source.kind != SchemaType::Protobuf;
    fields.extend(entry.source.json_fields().into_iter().filter(is_included));
    Ok(Json::Object(fields))
}

fn get_version(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let version = request.version()?;
    registry.query(|state| {
        let (version, entry) =
            state.version(request.subject(), version, request.bool_param("deleted"))?;
        let source = state.format_schema(&entry.source, request.query_param("format"))?;
        Ok(version_json(request.subject(), version, entry, &source))
    })
}

fn get_version_schema_text(
    registry: &SchemaRegistry,
    request: &SchemaRegistryRequest,
) -> HandlerResult<String> {
    let version = request.version()?;
    registry.query(|state| {
        let (_, entry) =
            state.version(request.subject(), version, request.bool_param("deleted"))?;
        Ok(entry.source.schema.clone())
    })
}

/// The latest version whose metadata has all requested properties: `?key=owner&value=billing`.
fn get_version_by_metadata(
    registry: &SchemaRegistry,
    request: &SchemaRegistryRequest,
) -> HandlerResult {
    let pairs: Vec<(&str, &str)> =
        request.query.values("key").zip(request.query.values("value")).collect();
    registry.query(|state| {
        let (version, entry) = state.version_with_metadata(
            request.subject(),
            &pairs,
            request.bool_param("deleted"),
        )?;
        let source = state.format_schema(&entry.source, request.query_param("format"))?;
        Ok(version_json(request.subject(), version, entry, &source))
    })
}

fn list_referencing_ids(
    registry: &SchemaRegistry,
    request: &SchemaRegistryRequest,
) -> HandlerResult {
    let version = request.version()?;
    registry.query(|state| {
        let (version, _) = state.version(request.subject(), version, true)?;
        Ok(request.paginate(
            state
                .referencing_schema_ids(request.subject(), version, request.bool_param("deleted"))
                .into_iter(),
        ))
    })
}

fn delete_version(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let version = request.version()?;
    let deleted = registry.update(|state| {
        state.plan_delete_version(request.subject(), version, request.bool_param("permanent"))
    });
    deleted.map(Json::from)
}

fn list_schemas(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let deleted = request.deleted_filter();
    let prefix = request.subject_prefix();
    registry.query(|state| {
        let mut found = Vec::new();
        for subject in state.subjects_with_prefix(prefix, deleted) {
            let versions = state.versions(subject, deleted)?;
            let first =
                if request.bool_param("latestOnly") { versions.len().saturating_sub(1) } else { 0 };
            found.extend(
                versions[first..]
                    .iter()
                    .map(|(version, entry)| version_json(subject, *version, entry, &entry.source)),
            );
        }
        Ok(request.paginate(found.into_iter()))
    })
}

fn list_schema_types(_: &SchemaRegistry, _: &SchemaRegistryRequest) -> HandlerResult {
    Ok(Json::from_items(SchemaType::ALL.iter().map(|kind| kind.name())))
}

fn get_schema(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    registry.query(|state| {
        let id = match request.path_params.guid.as_str() {
            "" => request.schema_id()?,
            guid => state.ids_of_guid(guid)?[0],
        };
        let mut fields =
            state.format_schema(state.schema(id)?, request.query_param("format"))?.json_fields();
        fields.push(guid_field(state.schema(id)?));
        if request.bool_param("fetchMaxId") {
            fields.push(("maxId".to_owned(), state.max_schema_id().into()));
        }
        Ok(Json::Object(fields))
    })
}

fn list_ids_of_guid(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let to_json = |id: i32| Json::from_fields([("context", ".".into()), ("id", id.into())]);
    registry.query(|state| {
        Ok(Json::from_items(state.ids_of_guid(&request.path_params.guid)?.into_iter().map(to_json)))
    })
}

fn get_schema_text(
    registry: &SchemaRegistry,
    request: &SchemaRegistryRequest,
) -> HandlerResult<String> {
    let id = request.schema_id()?;
    registry.query(|state| Ok(state.schema(id)?.schema.clone()))
}

fn list_schema_subjects(
    registry: &SchemaRegistry,
    request: &SchemaRegistryRequest,
) -> HandlerResult {
    let id = request.schema_id()?;
    registry.query(|state| {
        state.schema(id)?;
        let mut subjects: Vec<&str> = state
            .versions_with_schema_id(id, request.bool_param("deleted"))
            .map(|(subject, _)| subject)
            .collect();
        subjects.dedup();
        Ok(request.paginate(subjects.into_iter()))
    })
}

fn list_schema_versions(
    registry: &SchemaRegistry,
    request: &SchemaRegistryRequest,
) -> HandlerResult {
    let id = request.schema_id()?;
    registry.query(|state| {
        state.schema(id)?;
        let to_json = |(subject, version): (&str, i32)| {
            Json::from_fields([("subject", subject.into()), ("version", version.into())])
        };
        Ok(request.paginate(
            state.versions_with_schema_id(id, request.bool_param("deleted")).map(to_json),
        ))
    })
}

/// Whether a schema is compatible with a subject, or with one of its versions.
fn check_compatibility(
    registry: &SchemaRegistry,
    request: &SchemaRegistryRequest,
) -> HandlerResult {
    let version =
        if request.path_params.version.is_empty() { None } else { Some(request.version()?) };
    let subject = request.subject();
    let mut registration =
        RegisterSchemaRequest::from_json(&request.json_body()?, request.bool_param("normalize"))?
            .inherit_from(None)?;

    let compared = registry.query(|state: &RegistryState| {
        let only = match version {
            // Every schema is compatible with a new subject.
            Some(None) => state.version(subject, None, false).ok().map(|(version, _)| version),
            Some(Some(version)) => Some(state.version(subject, Some(version), false)?.0),
            None => None,
        };
        let new = state.parse_and_canonicalize(&mut registration.source, registration.normalize)?;
        state.find_incompatibilities(subject, &new, only)
    });

    // A verbose response reports an invalid schema as a message, not as an error.
    let is_verbose = request.bool_param("verbose");
    let problems = match compared {
        Err(error) if error.code == 42201 && is_verbose => vec![error.message],
        compared => compared?,
    };

    let mut fields = vec![("is_compatible".to_owned(), Json::from(problems.is_empty()))];
    if is_verbose {
        fields.push(("messages".to_owned(), Json::from_items(problems)));
    }
    Ok(Json::Object(fields))
}

/// The configuration of a subject. Requests and responses have different names for the same fields.
fn config_json(name: &str, config: SubjectConfig) -> Json {
    let mut fields = Vec::new();
    fields.extend(config.normalize.map(|normalize| ("normalize".to_owned(), normalize.into())));
    fields.extend(config.compatibility.map(|level| (name.to_owned(), level.name().into())));
    let policy = config.is_lenient.map(|is_lenient| {
        ("compatibilityPolicy".to_owned(), compatibility_policy_name(is_lenient).into())
    });
    fields.extend(policy);
    Json::Object(fields)
}

fn get_config(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let subject = request.subject();
    let or_all = request.bool_param("defaultToGlobal");
    registry.query(|state| {
        let own = state.explicit_config(subject);
        if own.is_none() && !or_all && !subject.is_empty() {
            return Err(registry_error(
                40408,
                format!("Subject '{subject}' does not have subject-level compatibility configured"),
            ));
        }

        let own = own.unwrap_or_default();
        let uses_global = or_all || subject.is_empty();
        let compatibility = own
            .compatibility
            .or_else(|| uses_global.then(|| state.effective_config(subject).compatibility));
        Ok(config_json("compatibilityLevel", SubjectConfig { compatibility, ..own }))
    })
}

/// Settings without effect in this registry, which it refuses.
const UNSUPPORTED_CONFIGS: [&str; 8] = [
    "alias",
    "compatibilityGroup",
    "defaultMetadata",
    "overrideMetadata",
    "defaultRuleSet",
    "overrideRuleSet",
    "validateFields",
    "validateRules",
];

/// Changes the compatibility settings of a subject, or the global ones.
fn set_config(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let body = request.json_body()?;
    if let Some(name) = UNSUPPORTED_CONFIGS
        .iter()
        .find(|name| body.get(name).is_some_and(|value| *value != Json::Null))
    {
        return Err(registry_error(42205, format!("`{name}` has no effect in this registry")));
    }

    let level = |name: &str| {
        let names = CompatibilityLevel::NAMES.join(", ");
        CompatibilityLevel::from_name(name).ok_or_else(|| {
            registry_error(42203, format!("Invalid compatibility level: {name} is none of {names}"))
        })
    };
    let compatibility = body.get_str("compatibility").map(level).transpose()?;

    let policy =
        body.get_str("compatibilityPolicy").map(|name| match name.to_ascii_uppercase().as_str() {
            LENIENT => Ok(true),
            "STRICT" => Ok(false),
            _ => Err(registry_error(
                42205,
                format!(
                    "the policy {name} has no effect in this registry: STRICT and LENIENT have"
                ),
            )),
        });
    let is_lenient = policy.transpose()?;

    let normalize = body
        .get("normalize")
        .filter(|value| **value != Json::Null)
        .map(|value| *value == Json::Bool(true));

    let config = SubjectConfig { compatibility, is_lenient, normalize };
    let config = registry.update(|state| state.plan_set_config(request.subject(), config))?;
    Ok(config_json("compatibility", config))
}

fn delete_config(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let config = registry.update(|state| state.plan_delete_config(request.subject()))?;
    Ok(config_json("compatibilityLevel", config))
}

fn mode_json(mode: RegistryMode) -> Json {
    Json::from_fields([("mode", mode.name().into())])
}

fn get_mode(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let subject = request.subject();
    registry.query(|state| match state.explicit_mode(subject) {
        Some(mode) => Ok(mode_json(mode)),
        None if request.bool_param("defaultToGlobal") || subject.is_empty() => {
            Ok(mode_json(state.effective_mode(subject)))
        }
        None => Err(registry_error(
            40409,
            format!("Subject '{subject}' does not have subject-level mode configured"),
        )),
    })
}

fn set_mode(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    let body = request.json_body()?;
    let name = body.get_str("mode").unwrap_or_default();
    registry
        .update(|state| state.plan_set_mode(request.subject(), name, request.bool_param("force")))
        .map(mode_json)
}

fn delete_mode(registry: &SchemaRegistry, request: &SchemaRegistryRequest) -> HandlerResult {
    registry.update(|state| state.plan_delete_mode(request.subject())).map(mode_json)
}

fn get_root(_: &SchemaRegistry, _: &SchemaRegistryRequest) -> HandlerResult {
    Ok(Json::from_fields([]))
}

/// Which program answers, and for which cluster.
fn get_server_id(registry: &SchemaRegistry, _: &SchemaRegistryRequest) -> HandlerResult {
    let clusters = [
        ("kafka-cluster", registry.cluster_id()?.into()),
        ("schema-registry-cluster", "schema-registry".into()),
    ];
    let scope = Json::from_fields([
        ("path", Json::List(Vec::new())),
        ("clusters", Json::from_fields(clusters)),
    ]);
    Ok(Json::from_fields([("scope", scope), ("id", "".into())]))
}

fn get_server_version(_: &SchemaRegistry, _: &SchemaRegistryRequest) -> HandlerResult {
    Ok(Json::from_fields([("version", env!("CARGO_PKG_VERSION").into()), ("commitId", "".into())]))
}

fn list_contexts(_: &SchemaRegistry, _: &SchemaRegistryRequest) -> HandlerResult {
    Ok(Json::from_items(["."]))
}

/// What the handlers share.
#[derive(Clone)]
struct RegistryService {
    registry: Arc<SchemaRegistry>,
    /// A permit for each thread that changes and comparisons may take. The other threads stay free
    /// for reads.
    slow_threads: Arc<Semaphore>,
}

type RegistryWork<T> = fn(&SchemaRegistry, &SchemaRegistryRequest) -> HandlerResult<T>;

/// Runs `work` on a thread of its own, because it may wait for brokers. The thread keeps the
/// permit, also if the client leaves.
async fn run_blocking<T: ToString + 'static>(
    work: RegistryWork<T>,
    registry: Arc<SchemaRegistry>,
    mut request: SchemaRegistryRequest,
    permit: Option<OwnedSemaphorePermit>,
) -> Response {
    let task = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        if request.subject().starts_with(':') {
            request.path_params.subject =
                registry.query(|state| Ok(state.resolve_subject(request.subject()).to_owned()))?;
        }
        work(&registry, &request).map(|body| body.to_string())
    });
    task.await
        .map_or_else(|_| error_response(500, "the registry has failed over this"), to_response)
}

/// Makes the handler of a request that only reads.
fn read_handler<T: ToString + 'static>(
    work: RegistryWork<T>,
) -> impl Fn(State<RegistryService>, SchemaRegistryRequest) -> BoxFuture<'static, Response> + Clone
{
    move |State(service), request| Box::pin(run_blocking(work, service.registry, request, None))
}

/// Makes the handler of a request that changes the registry or compares schemas.
fn slow_handler(
    work: RegistryWork<Json>,
) -> impl Fn(State<RegistryService>, SchemaRegistryRequest) -> BoxFuture<'static, Response> + Clone
{
    move |State(service), request| {
        Box::pin(async move {
            let permit = service.slow_threads.acquire_owned().await.ok();
            run_blocking(work, service.registry, request, permit).await
        })
    }
}

async fn not_found() -> Response {
    error_response(404, "the schema registry has no such page")
}

/// Refuses requests without access, and paths with an empty part, which the router would take for a
/// parameter. Removes a slash at the end: clients ask for `/config/` when they mean all subjects.
async fn check_access_and_path(
    State(guard): State<HttpAccessGuard>,
    mut request: Request,
    next: Next,
) -> Response {
    match guard.check(request.headers()) {
        Err(HttpError(status, reason)) => error_response(status.as_u16().into(), reason),
        Ok(()) if request.uri().path().contains("//") => not_found().await,
        Ok(()) => {
            if let Some(uri) = without_trailing_slash(request.uri()) {
                *request.uri_mut() = uri;
            }
            next.run(request).await
        }
    }
}

fn without_trailing_slash(uri: &Uri) -> Option<Uri> {
    let path = uri.path().strip_suffix('/').filter(|path| !path.is_empty())?;
    format!("{path}?{}", uri.query().unwrap_or_default()).parse().ok()
}

/// All endpoints of a schema registry.
pub(super) fn router(registry: Arc<SchemaRegistry>, guard: HttpAccessGuard) -> Router {
    let config = get(read_handler(get_config))
        .put(slow_handler(set_config))
        .delete(slow_handler(delete_config));
    let mode =
        get(read_handler(get_mode)).put(slow_handler(set_mode)).delete(slow_handler(delete_mode));

    let routes = Router::new()
        .route("/", get(read_handler(get_root)))
        .route("/subjects", get(read_handler(list_subjects)))
        .route(
            "/subjects/{subject}",
            post(read_handler(lookup_schema)).delete(slow_handler(delete_subject)),
        )
        .route("/subjects/{subject}/metadata", get(read_handler(get_version_by_metadata)))
        .route(
            "/subjects/{subject}/versions",
            get(read_handler(list_versions)).post(slow_handler(register_schema)),
        )
        .route(
            "/subjects/{subject}/versions/{version}",
            get(read_handler(get_version)).delete(slow_handler(delete_version)),
        )
        .route(
            "/subjects/{subject}/versions/{version}/schema",
            get(read_handler(get_version_schema_text)),
        )
        .route(
            "/subjects/{subject}/versions/{version}/referencedby",
            get(read_handler(list_referencing_ids)),
        )
        .route("/schemas", get(read_handler(list_schemas)))
        .route("/schemas/types", get(read_handler(list_schema_types)))
        .route("/schemas/guids/{guid}", get(read_handler(get_schema)))
        .route("/schemas/guids/{guid}/ids", get(read_handler(list_ids_of_guid)))
        .route("/schemas/ids/{id}", get(read_handler(get_schema)))
        .route("/schemas/ids/{id}/schema", get(read_handler(get_schema_text)))
        .route("/schemas/ids/{id}/subjects", get(read_handler(list_schema_subjects)))
        .route("/schemas/ids/{id}/versions", get(read_handler(list_schema_versions)))
        .route(
            "/compatibility/subjects/{subject}/versions",
            post(slow_handler(check_compatibility)),
        )
        .route(
            "/compatibility/subjects/{subject}/versions/{version}",
            post(slow_handler(check_compatibility)),
        )
        .route("/config", config.clone())
        .route("/config/{subject}", config)
        .route("/mode", mode.clone())
        .route("/mode/{subject}", mode)
        .route("/contexts", get(read_handler(list_contexts)))
        .route("/v1/metadata/id", get(read_handler(get_server_id)))
        .route("/v1/metadata/version", get(read_handler(get_server_version)))
        .method_not_allowed_fallback(|| async {
            error_response(405, "this path does not support the method")
        })
        .fallback(not_found)
        .with_state(RegistryService {
            registry,
            slow_threads: Arc::new(Semaphore::new(SLOW_THREADS_MAX)),
        });

    // The outer router runs the check before the routing, so that a refusal is the same for every
    // path and method.
    Router::new()
        .fallback_service(routes)
        .layer(middleware::from_fn_with_state(guard, check_access_and_path))
}
