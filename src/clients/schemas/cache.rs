//! The schemas that `produce`, `consume` and other readers and writers need. Each is requested from
//! the registry, ours or a remote one, and the `CACHED_SCHEMAS_MAX` that were used last are kept.
//!
//! Invariants: a record that does not fit its schema, or names an unknown one, is returned with the
//! reason. Every other failure is a [`RegistryError`], which is no statement about the record. If a
//! registry fails, a stream that only shows records waits once in `RETRY_BACKOFF`, not for each
//! record. Credentials are sent only to the registry.
//!
//! Not here: the use of the decoded text.

use super::local::SchemaFiles;
use super::wire::SchemaId;
use super::{Json, ParsedSchema, RawSchema, SchemaReference, SchemaSerializer, SchemaType, wire};
use kafkarium_net::config::{ConnectionConfig, SchemaRegistryClientConfig};
use kafkarium_net::http;
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};
use ureq::http::StatusCode;

/// The timeout of requests to the registry.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a missing schema is not requested again.
const RETRY_BACKOFF: Duration = Duration::from_secs(10);
/// How long a request is repeated if a command cannot continue without its response.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between those requests.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// The `error_code` of Confluent's API for a subject, version or schema that does not exist.
const NOT_FOUND_CODES: RangeInclusive<i64> = 40_400..=40_499;

/// The capacity of Confluent's clients. A parsed `.proto` file with its imports takes about 0.5 MB.
const CACHED_SCHEMAS_MAX: usize = 1_000;

/// A registry has not given the answer that a command needs, also after retries.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct RegistryError(pub(crate) String);

/// Why there is no schema for an id.
#[derive(Debug, Clone, thiserror::Error)]
enum SchemaLookupError {
    /// The registry reports that it has none.
    #[error("{0}")]
    UnknownId(String),
    /// Any other failure. The record may be valid.
    #[error("{0}")]
    Unavailable(String),
}

/// A schema, or why there is none and since when.
type CachedSchema = Result<Arc<ParsedSchema>, (SchemaLookupError, Instant)>;

/// Schemas by their ids, each with the number of its last lookup.
#[derive(Debug, Default)]
struct RecentSchemas {
    by_id: BTreeMap<SchemaId, (CachedSchema, u64)>,
    lookups: u64,
}

impl RecentSchemas {
    fn get(&mut self, id: SchemaId) -> Option<&CachedSchema> {
        self.lookups += 1;
        let (schema, last_lookup) = self.by_id.get_mut(&id)?;
        *last_lookup = self.lookups;
        Some(schema)
    }

    fn insert(&mut self, id: SchemaId, schema: CachedSchema) {
        self.by_id.insert(id, (schema, self.lookups));
        if self.by_id.len() > CACHED_SCHEMAS_MAX
            && let Some((&oldest, _)) =
                self.by_id.iter().min_by_key(|(_, (_, last_lookup))| *last_lookup)
        {
            self.by_id.remove(&oldest);
        }
    }
}

/// A schema of the registry, for a producer.
#[derive(Debug)]
pub struct RegisteredSerializer {
    pub kind: SchemaType,
    /// `orders-value, version 3`, or `schema 7`.
    pub origin: String,
    pub serializer: SchemaSerializer,
}

/// Fetches schemas from a schema registry, caches them by id, and decodes records with them.
#[derive(Debug)]
pub struct SchemaCache {
    config: Arc<SchemaRegistryClientConfig>,
    agent: ureq::Agent,
    entries: Mutex<RecentSchemas>,
}

impl SchemaCache {
    /// The cache for a cluster's registry; `None`: it has no registry configured. Fails if the
    /// configuration is invalid.
    ///
    /// # Errors
    /// What is wrong with the configuration.
    pub fn for_cluster(config: &ConnectionConfig) -> Result<Option<Arc<SchemaCache>>, String> {
        config.registry.clone().transpose()?.map(SchemaCache::new).transpose()
    }

    /// A cache for this registry.
    ///
    /// # Errors
    /// If it requires TLS, and the system has no trusted authorities.
    pub fn new(config: Arc<SchemaRegistryClientConfig>) -> Result<Arc<SchemaCache>, String> {
        let agent = http::build_agent(&config.url, config.trusted_cas.as_deref(), REQUEST_TIMEOUT)?;
        Ok(Arc::new(SchemaCache { config, agent, entries: Mutex::default() }))
    }

    fn fetch_json(&self, path: &str) -> Result<Json, String> {
        self.send_request(path, None)
    }

    /// Sends a GET, or a POST if there is a body.
    fn send_request(&self, path: &str, body: Option<&Json>) -> Result<Json, String> {
        let (status, text) = self.exchange(path, body)?;
        self.parse_response(status, &text)
    }

    /// Sends a GET. `None`: the registry has nothing at this path.
    fn fetch_if_exists(&self, path: &str) -> Result<Option<Json>, String> {
        let (status, text) = self.exchange(path, None)?;
        if is_not_found(status, &text) {
            return Ok(None);
        }
        self.parse_response(status, &text).map(Some)
    }

    /// The status and the body of the response to a request.
    fn exchange(&self, path: &str, body: Option<&Json>) -> Result<(StatusCode, String), String> {
        let url = &self.config.url;
        let mut request = ureq::http::Request::builder()
            .uri(format!("{url}{path}"))
            .header("Accept", "application/json");
        if let Some(login) = &self.config.authorization {
            request = request.header("Authorization", login.reveal());
        }

        let failed = |error: ureq::Error| {
            let reason = http::describe_error(&self.agent, &error);
            format!("the schema registry at {url} does not answer: {reason}")
        };
        let response = match body {
            Some(body) => {
                let request = request.method("POST").header("Content-Type", "application/json");
                request.body(body.to_string()).map(|request| self.agent.run(request))
            }
            None => request.body(()).map(|request| self.agent.run(request)),
        };
        let mut response = response.map_err(|error| failed(error.into()))?.map_err(failed)?;

        let text = response.body_mut().read_to_string().map_err(failed)?;
        Ok((response.status(), text))
    }

    fn parse_response(&self, status: StatusCode, text: &str) -> Result<Json, String> {
        let url = &self.config.url;
        let json = Json::parse(text);
        if status.is_success() {
            return json.map_err(|_| format!("{url} answers no JSON: it is not a schema registry"));
        }

        let message = json
            .ok()
            .and_then(|json| json.get_str("message").map(str::to_owned))
            .unwrap_or_default();
        Err(format!("the schema registry refuses ({}): {message}", status.as_u16()))
    }

    fn parse_schema(&self, json: &Json) -> Result<ParsedSchema, String> {
        let mut text = RawSchema::from_json(json).map_err(|error| error.message)?;
        let find = |reference: &SchemaReference| {
            let path = format!(
                "/subjects/{}/versions/{}?deleted=true",
                percent_encode(&reference.subject),
                reference.version
            );
            RawSchema::from_json(&self.fetch_json(&path)?)
                .map(Arc::new)
                .map_err(|error| error.message)
        };

        let others = text.resolve_references(find)?;
        ParsedSchema::parse(&mut text, &others, false)
    }

    /// The schema with an id. Waits for the registry if it is not known yet.
    fn get_or_fetch(&self, id: SchemaId) -> Result<Arc<ParsedSchema>, SchemaLookupError> {
        match self.entries.lock().get(id) {
            Some(Ok(schema)) => return Ok(Arc::clone(schema)),
            Some(Err((error, since))) if since.elapsed() < RETRY_BACKOFF => {
                return Err(error.clone());
            }
            _ => {}
        }
        self.fetch_into_cache(id)
    }

    /// Requests the schema with an id, and caches the outcome.
    fn fetch_into_cache(&self, id: SchemaId) -> Result<Arc<ParsedSchema>, SchemaLookupError> {
        let found = self.fetch_schema(id).map(Arc::new);
        self.entries.lock().insert(id, found.clone().map_err(|error| (error, Instant::now())));
        found
    }

    fn fetch_schema(&self, id: SchemaId) -> Result<ParsedSchema, SchemaLookupError> {
        use SchemaLookupError::{Unavailable, UnknownId};

        let kind = if matches!(id, SchemaId::Guid(_)) { "guids" } else { "ids" };
        let (status, text) =
            self.exchange(&format!("/schemas/{kind}/{id}"), None).map_err(Unavailable)?;
        match self.parse_response(status, &text) {
            Ok(json) => self.parse_schema(&json).map_err(Unavailable),
            Err(reason) if is_not_found(status, &text) => Err(UnknownId(reason)),
            Err(reason) => Err(Unavailable(reason)),
        }
    }

    /// Waits until the schema with an id is cached, or the registry has reported that it has none.
    ///
    /// # Errors
    /// If the registry still fails after some seconds of retries.
    pub(crate) fn require_answer(&self, id: SchemaId) -> Result<(), RegistryError> {
        if self.has_answer(id) {
            return Ok(());
        }
        with_retries(|| match self.fetch_into_cache(id) {
            Err(SchemaLookupError::Unavailable(reason)) => Err(format!("schema {id}: {reason}")),
            Ok(_) | Err(SchemaLookupError::UnknownId(_)) => Ok(()),
        })
    }

    /// The same without retries: whether the registry has answered.
    pub(crate) fn has_answer(&self, id: SchemaId) -> bool {
        !matches!(self.get_or_fetch(id), Err(SchemaLookupError::Unavailable(_)))
    }

    /// A key or value as JSON, or why it cannot be decoded. `None`: it has no schema. May wait for
    /// the registry. `id_header` is that of [`wire::id_header`].
    pub fn decode(&self, bytes: &[u8], id_header: Option<&[u8]>) -> Option<Result<String, String>> {
        let (id, value): (_, Cow<[u8]>) = match id_header.and_then(wire::split_id_header) {
            Some((id, indexes)) => (id, [indexes, bytes].concat().into()),
            None => wire::split_schema_id(bytes)
                .map(|(id, value)| (SchemaId::Number(id), value.into()))?,
        };

        let text = match self.get_or_fetch(id) {
            Ok(schema) => schema.decode_to_json(&value).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        Some(text.map_err(|reason| format!("schema {id}: {reason}")))
    }

    /// The id of the Kafka cluster that stores the schemas; `None` if the registry reports none.
    pub fn fetch_cluster_id(&self) -> Option<String> {
        let server = self.fetch_json("/v1/metadata/id").ok()?;
        let id = server.get("scope")?.get("clusters")?.get_str("kafka-cluster")?;
        (!id.is_empty()).then(|| id.to_owned())
    }

    /// The names of all subjects.
    ///
    /// # Errors
    /// If the registry does not respond.
    pub fn list_subjects(&self) -> Result<Vec<String>, String> {
        Ok(self
            .fetch_json("/subjects")?
            .items()
            .iter()
            .filter_map(Json::as_str)
            .map(str::to_owned)
            .collect())
    }

    /// A version of a subject as the registry describes it: with `version`, `id` and `schema`.
    /// `None` is the latest version.
    ///
    /// # Errors
    /// If there is none, or the registry does not respond.
    pub fn fetch_version(&self, subject: &str, version: Option<u32>) -> Result<Json, String> {
        let version = version.map_or_else(|| "latest".to_owned(), |number| number.to_string());
        self.fetch_json(&format!("/subjects/{}/versions/{version}", percent_encode(subject)))
    }

    /// Registers a schema unless the subject has it, and returns its version as
    /// [`SchemaCache::fetch_version`] does.
    ///
    /// # Errors
    /// Why the registry refuses it, or that it does not respond.
    pub fn register(&self, subject: &str, schema: &RawSchema) -> Result<Json, String> {
        let path = format!("/subjects/{}", percent_encode(subject));
        let body = Json::Object(schema.json_fields());
        self.send_request(&format!("{path}/versions"), Some(&body))?;
        // Older registries return only the id.
        self.send_request(&path, Some(&body))
    }

    /// Registers the files that a schema needs, each under its own subject, and then the schema.
    /// Returns their versions.
    ///
    /// # Errors
    /// Why the registry refuses one, or that it does not respond.
    pub fn register_files(&self, subject: &str, files: &SchemaFiles) -> Result<Vec<Json>, String> {
        let mut registered = Vec::new();
        let mut versions = BTreeMap::new();
        let imports = files.imports.iter().map(|(subject, schema)| (subject.as_str(), schema));
        for (subject, schema) in imports.chain([(subject, &files.root)]) {
            let mut schema = schema.clone();
            for reference in &mut schema.references {
                reference.version =
                    versions.get(reference.subject.as_str()).copied().unwrap_or(reference.version);
            }

            let is_root = registered.len() == files.imports.len();
            let of_import = |reason| if is_root { reason } else { format!("{subject}: {reason}") };
            let version = self.register(subject, &schema).map_err(of_import)?;

            let number = version
                .get("version")
                .and_then(Json::as_i64)
                .and_then(|number| i32::try_from(number).ok());
            if let Some(number) = number {
                versions.insert(subject, number);
            }
            registered.push(version);
        }
        Ok(registered)
    }

    /// The latest schema of a subject, for a producer.
    ///
    /// # Errors
    /// If there is none, or the registry does not respond.
    pub fn fetch_serializer(&self, subject: &str) -> Result<SchemaSerializer, String> {
        let json = self.fetch_version(subject, None)?;
        Ok(SchemaSerializer::for_registry(schema_id(&json, subject)?, self.parse_schema(&json)?))
    }

    /// Whether the registry has a subject.
    ///
    /// # Errors
    /// If it still fails after some seconds of retries.
    pub(crate) fn has_subject(&self, subject: &str) -> Result<bool, RegistryError> {
        let path = format!("/subjects/{}/versions/latest", percent_encode(subject));
        with_retries(|| Ok(self.fetch_if_exists(&path)?.is_some()))
    }

    /// The latest schema of a subject; `None` if there is no such subject.
    ///
    /// # Errors
    /// If the registry refuses or does not respond, or the schema is invalid.
    pub fn find_latest(&self, subject: &str) -> Result<Option<RegisteredSerializer>, String> {
        let path = format!("/subjects/{}/versions/latest", percent_encode(subject));
        let Some(json) = self.fetch_if_exists(&path)? else { return Ok(None) };

        let origin = match json.get("version").and_then(Json::as_i64) {
            Some(version) => format!("{subject}, version {version}"),
            None => subject.to_owned(),
        };
        self.to_serializer(schema_id(&json, subject)?, &json, origin).map(Some)
    }

    /// The schema with an id; `None` if there is none.
    ///
    /// # Errors
    /// As for [`SchemaCache::find_latest`].
    pub fn find_by_id(&self, id: i32) -> Result<Option<RegisteredSerializer>, String> {
        let json = self.fetch_if_exists(&format!("/schemas/ids/{id}"))?;
        json.map(|json| self.to_serializer(id, &json, format!("schema {id}"))).transpose()
    }

    fn to_serializer(
        &self,
        id: i32,
        json: &Json,
        origin: String,
    ) -> Result<RegisteredSerializer, String> {
        let kind = RawSchema::from_json(json).map_err(|error| error.message)?.kind;
        let serializer = SchemaSerializer::for_registry(id, self.parse_schema(json)?);
        Ok(RegisteredSerializer { kind, origin, serializer })
    }
}

/// Whether a registry reports that something does not exist. The status alone does not show that: a
/// proxy returns it too, and so does a registry for a wrong URL.
fn is_not_found(status: StatusCode, body: &str) -> bool {
    let error_code = || Json::parse(body).ok()?.get("error_code")?.as_i64();
    status == StatusCode::NOT_FOUND
        && error_code().is_some_and(|code| NOT_FOUND_CODES.contains(&code))
}

/// Repeats a request until it succeeds, or fails after [`RETRY_TIMEOUT`].
fn with_retries<T>(mut request: impl FnMut() -> Result<T, String>) -> Result<T, RegistryError> {
    let started_at = Instant::now();
    loop {
        match request() {
            Ok(response) => return Ok(response),
            Err(reason) if started_at.elapsed() >= RETRY_TIMEOUT => {
                return Err(RegistryError(reason));
            }
            Err(_) => std::thread::sleep(RETRY_INTERVAL),
        }
    }
}

/// The id in a version of a subject.
fn schema_id(version: &Json, subject: &str) -> Result<i32, String> {
    let id = version.get("id").and_then(Json::as_i64).and_then(|id| i32::try_from(id).ok());
    id.ok_or_else(|| format!("the schema registry reports no id for {subject}"))
}

/// A name, escaped for a path.
fn percent_encode(name: &str) -> String {
    /// All but the unreserved characters of RFC 3986.
    const ESCAPED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(name, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_cache_drops_the_schema_that_was_unused_longest() {
        let mut recent = RecentSchemas::default();
        for id in (0..2_000).map(SchemaId::Number) {
            if recent.get(id).is_none() {
                recent
                    .insert(id, Err((SchemaLookupError::UnknownId(String::new()), Instant::now())));
            }
            assert!(recent.get(SchemaId::Number(0)).is_some());
        }
        assert_eq!(recent.by_id.len(), CACHED_SCHEMAS_MAX);
        assert_eq!(
            [1_000, 1_001, 1_999].map(|id| recent.get(SchemaId::Number(id)).is_some()),
            [false, true, true]
        );
    }

    #[test]
    fn only_an_error_code_of_the_registry_shows_that_a_schema_is_unknown() {
        let unknown = r#"{"error_code":40403,"message":"Schema 7 not found"}"#;
        assert!(is_not_found(StatusCode::NOT_FOUND, unknown));
        for body in ["<h1>404</h1>", r#"{"error_code":404,"message":"HTTP 404 Not Found"}"#] {
            assert!(!is_not_found(StatusCode::NOT_FOUND, body), "{body}");
        }
        assert!(!is_not_found(StatusCode::TOO_MANY_REQUESTS, unknown));
    }

    #[test]
    fn a_subject_is_one_segment_of_a_path() {
        assert_eq!(percent_encode("a/b c-value"), "a%2Fb%20c-value");
        assert_eq!(percent_encode("a.b_~%+?#ü"), "a.b_~%25%2B%3F%23%C3%BC");
    }
}
