//! Requests and responses as closed enums, and their encoding: decoding by key and version,
//! encoding into pieces.
//!
//! Invariant: `kafka-protocol` decodes bytes from a connection only after they were checked,
//! because it does not limit the number of elements. An unsupported API or version is refused here,
//! with the reason for the connection.

use crate::api::{ApiKey, for_each_admin_api, for_each_api};
use crate::fetch::{self, ClientFetchResponse};
use crate::messages::*;
use crate::{schema, varint, walk};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use core::net::IpAddr;
use core::ops::Range;
use kafka_protocol::messages as m;
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion};

/// The header of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestHeader {
    pub api: ApiKey,
    /// The version of request and response.
    pub version: i16,
    /// Pairs the response with the request.
    pub correlation_id: i32,
    pub client_id: Option<String>,
    /// The address of its connection, from the host. It is not part of the request, and decoding
    /// does not set it.
    pub client_host: Option<IpAddr>,
}

/// Why a frame is not a valid, supported request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestDecodeError {
    /// The key is not in the table: Kafka closes the connection.
    #[error("API key {0} is not served")]
    UnknownApi(i16),
    /// The version is not supported. Kafka closes the connection, except for ApiVersions, which
    /// gets version 0 with error 35.
    #[error("{} version {version} is not served", api.name())]
    UnsupportedVersion {
        api: ApiKey,
        /// The requested version.
        version: i16,
        /// The correlation id for the response.
        correlation_id: i32,
    },
    /// The bytes do not match the API and version.
    #[error("malformed {what}: {reason}")]
    Malformed {
        /// The part that was read.
        what: &'static str,
        /// Why it cannot be.
        reason: String,
    },
}

/// Why a response cannot be encoded: it has a value without a field in its version, or lacks a
/// required one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no {} response of version {version} can say this: {reason}", api.name())]
pub struct ResponseEncodeError {
    pub api: ApiKey,
    /// The requested version.
    pub version: i16,
    pub reason: String,
}

/// An encoded frame with its length, in pieces that are sent in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedKafkaFrame {
    pub chunks: Vec<Bytes>,
}

impl EncodedKafkaFrame {
    /// Puts the length and the header before the pieces of a body. Large pieces are not copied.
    fn new(head: BytesMut, body: Vec<Bytes>) -> EncodedKafkaFrame {
        const JOINED_BYTES_MAX: usize = 4096;

        let size = head.len() + body.iter().map(Bytes::len).sum::<usize>();
        let mut first =
            BytesMut::with_capacity(head.len() + 4 + body.first().map_or(0, Bytes::len));
        first.put_i32(i32::try_from(size).expect("a frame below 2 GiB"));
        first.put_slice(&head);

        let mut body = body.into_iter();
        // Joins the first piece, which is small unless it has records, to save a write.
        let mut chunks = Vec::with_capacity(body.len() + 1);
        match body.next() {
            Some(chunk) if chunk.len() <= JOINED_BYTES_MAX => first.put_slice(&chunk),
            Some(chunk) => {
                chunks.push(first.split().freeze());
                chunks.push(chunk);
            }
            None => {}
        }

        if !first.is_empty() {
            chunks.push(first.freeze());
        }
        chunks.extend(body);
        EncodedKafkaFrame { chunks }
    }

    /// Its size with the length, in bytes.
    pub fn size(&self) -> usize {
        self.chunks.iter().map(Bytes::len).sum()
    }

    /// All bytes in one copy.
    pub fn to_bytes(&self) -> Bytes {
        Bytes::from(self.chunks.concat())
    }
}

/// A message that can be encoded: by `kafka-protocol`, or by us for [`ClientFetchResponse`].
trait EncodableKafkaMessage: Sized {
    fn header_version(version: i16) -> i16;
    fn decode_body(bytes: &mut Bytes, version: i16) -> Result<Self, String>;
    fn encode_body(&self, version: i16) -> Result<Vec<Bytes>, String>;
}

impl<T: Encodable + Decodable + HeaderVersion> EncodableKafkaMessage for T {
    fn header_version(version: i16) -> i16 {
        <T as HeaderVersion>::header_version(version)
    }

    fn decode_body(bytes: &mut Bytes, version: i16) -> Result<T, String> {
        T::decode(bytes, version).map_err(|error| error.to_string())
    }

    fn encode_body(&self, version: i16) -> Result<Vec<Bytes>, String> {
        let mut to = BytesMut::with_capacity(256);
        self.encode(&mut to, version).map_err(|error| error.to_string())?;
        Ok(vec![to.freeze()])
    }
}

impl EncodableKafkaMessage for ClientFetchResponse {
    fn header_version(version: i16) -> i16 {
        <m::FetchResponse as HeaderVersion>::header_version(version)
    }

    fn decode_body(bytes: &mut Bytes, version: i16) -> Result<ClientFetchResponse, String> {
        let response =
            m::FetchResponse::decode(bytes, version).map_err(|error| error.to_string())?;
        Ok(fetch::response_from_wire(response))
    }

    fn encode_body(&self, version: i16) -> Result<Vec<Bytes>, String> {
        Ok(fetch::encode_response_body(self, version))
    }
}

macro_rules! define_messages {
    ($($name:ident = $key:literal, $min:literal, $max:literal, $by:ident, $request:ident, $response:ident;)*) => {
        /// A request of a client.
        #[derive(Debug, Clone, PartialEq)]
        #[expect(missing_docs, reason = "the names are Kafka's own")]
        pub enum Request { $($name($request),)* }

        impl Request {
            pub fn api(&self) -> ApiKey {
                match self { $(Request::$name(_) => ApiKey::$name,)* }
            }

            /// Reads the body of a request, after its header.
            fn decode(api: ApiKey, version: i16, bytes: &mut Bytes) -> Result<Request, String> {
                Ok(match api {
                    $(ApiKey::$name => Request::$name(<$request as EncodableKafkaMessage>::decode_body(bytes, version)?),)*
                })
            }

            fn encode(&self, version: i16) -> Result<Vec<Bytes>, String> {
                match self { $(Request::$name(request) => request.encode_body(version),)* }
            }
        }

        /// A response to a client.
        #[derive(Debug, Clone, PartialEq)]
        #[expect(missing_docs, reason = "the names are Kafka's own")]
        pub enum Response { $($name($response),)* }

        $(impl From<$response> for Response {
            fn from(response: $response) -> Response {
                Response::$name(response)
            }
        })*

        impl Response {
            pub fn api(&self) -> ApiKey {
                match self { $(Response::$name(_) => ApiKey::$name,)* }
            }

            fn decode(api: ApiKey, version: i16, bytes: &mut Bytes) -> Result<Response, String> {
                Ok(match api {
                    $(ApiKey::$name => Response::$name(<$response as EncodableKafkaMessage>::decode_body(bytes, version)?),)*
                })
            }

            fn encode(&self, version: i16) -> Result<Vec<Bytes>, String> {
                match self { $(Response::$name(response) => response.encode_body(version),)* }
            }
        }

        fn request_header_version(api: ApiKey, version: i16) -> i16 {
            match api { $(ApiKey::$name => <$request as EncodableKafkaMessage>::header_version(version),)* }
        }

        fn response_header_version(api: ApiKey, version: i16) -> i16 {
            match api { $(ApiKey::$name => <$response as EncodableKafkaMessage>::header_version(version),)* }
        }
    };
}
for_each_api!(define_messages);

macro_rules! define_admin_requests {
    ($($name:ident, $by:ident, $request:ident;)*) => {
        /// A client's request that the controller's broker answers: other brokers forward it.
        #[derive(Debug, Clone, PartialEq)]
        #[expect(missing_docs, reason = "the names are Kafka's own")]
        pub enum AdminRequest { $($name($request),)* }

        $(impl From<$request> for AdminRequest {
            fn from(request: $request) -> AdminRequest {
                AdminRequest::$name(request)
            }
        })*
    };
}
for_each_admin_api!(define_admin_requests);

/// Reads a request's frame (without its length).
///
/// # Errors
/// If it is invalid or not supported; [`RequestDecodeError`] says how to handle the connection.
pub fn decode_request(mut frame: Bytes) -> Result<(RequestHeader, Request), RequestDecodeError> {
    let (header, body_at) = read_request_header(&frame)?;
    frame.advance(body_at);
    let api = header.api;
    let version = header.version;
    let malformed = |reason: String| RequestDecodeError::Malformed { what: api.name(), reason };

    match walk::validate(&frame, schema::request(api), version, walk::MAX_REQUEST_ELEMENTS) {
        // Kafka ignores bytes after the last field. librdkafka depends on that: it adds three bytes
        // to a request for the metadata of all topics.
        Ok(()) | Err(walk::WireDecodeError::TrailingBytes(_)) => {}
        Err(error) => return Err(malformed(error.to_string())),
    }

    let request = Request::decode(api, version, &mut frame).map_err(malformed)?;
    Ok((header, request))
}

/// The position of the client id in a request: after the API key, the version and the correlation
/// id.
const CLIENT_ID_POSITION: usize = 8;

/// Takes the bytes of the client id of a request header.
fn take_client_id<'a>(rest: &mut &'a [u8]) -> Result<Option<&'a [u8]>, &'static str> {
    // A negative length stands for null.
    let length = rest.try_get_i16().map_err(|_| "cut short")?;
    let Ok(length) = usize::try_from(length) else { return Ok(None) };

    rest.split_off(..length).ok_or("the client id is cut short").map(Some)
}

/// Decodes a client id as Kafka does, with U+FFFD for bytes that are not UTF-8. That character has
/// three bytes, so the result is cut to the length that responses and records can hold.
fn decode_client_id(bytes: &[u8]) -> String {
    let mut id = String::from_utf8_lossy(bytes).into_owned();
    while i16::try_from(id.len()).is_err() {
        id.pop();
    }
    id
}

/// Where the bytes of a request's client id are; `None` if it is null or cut short.
pub(crate) fn client_id_range(frame: &[u8]) -> Option<Range<usize>> {
    let mut rest = frame.get(CLIENT_ID_POSITION..)?;
    let id = take_client_id(&mut rest).ok()??;
    let end = frame.len() - rest.len();
    Some(end - id.len()..end)
}

/// The client id of a request, even if its version is not supported.
pub fn peek_client_id(frame: &[u8]) -> Option<String> {
    Some(decode_client_id(&frame[client_id_range(frame)?]))
}

/// Reads a request's header, and returns where its body starts.
///
/// # Errors
/// As [`decode_request`].
pub fn read_request_header(frame: &[u8]) -> Result<(RequestHeader, usize), RequestDecodeError> {
    let malformed = |reason: &str| RequestDecodeError::Malformed {
        what: "request header",
        reason: reason.to_owned(),
    };

    let mut rest = frame;
    let truncated = |_| malformed("cut short");
    let key = rest.try_get_i16().map_err(truncated)?;
    let version = rest.try_get_i16().map_err(truncated)?;
    let correlation_id = rest.try_get_i32().map_err(truncated)?;

    let api = ApiKey::from_key(key).ok_or(RequestDecodeError::UnknownApi(key))?;
    if !api.supports_version(version) {
        return Err(RequestDecodeError::UnsupportedVersion { api, version, correlation_id });
    }

    let client_id = take_client_id(&mut rest).map_err(malformed)?.map(decode_client_id);

    if request_header_version(api, version) >= 2 {
        skip_tagged_fields(&mut rest).ok_or_else(|| malformed("bad tagged fields"))?;
    }
    Ok((
        RequestHeader { api, version, correlation_id, client_id, client_host: None },
        frame.len() - rest.len(),
    ))
}

fn skip_tagged_fields(rest: &mut &[u8]) -> Option<()> {
    let take_varint = |rest: &mut &[u8]| varint::take_u64(rest, varint::MAX_BYTES_32).ok();
    let count = take_varint(rest)?;
    for _ in 0..count {
        let _tag = take_varint(rest)?;
        let size = usize::try_from(take_varint(rest)?).ok()?;
        rest.split_off(..size)?;
    }
    Some(())
}

/// The frame of a response.
///
/// # Errors
/// If the response is another API's, or has a value its version cannot carry: a bug of the handler,
/// which has to respect the version. Kafka closes the connection then
/// (`UnsupportedVersionException` of its generated writers).
pub fn encode_response(
    header: &RequestHeader,
    response: &Response,
) -> Result<EncodedKafkaFrame, ResponseEncodeError> {
    let encode_error =
        |reason| ResponseEncodeError { api: header.api, version: header.version, reason };
    if header.api != response.api() {
        return Err(encode_error(format!("it is one of {}", response.api().name())));
    }

    let mut head = BytesMut::with_capacity(5);
    head.put_i32(header.correlation_id);
    if response_header_version(header.api, header.version) >= 1 {
        // No tagged fields.
        head.put_u8(0);
    }

    let body = response.encode(header.version).map_err(encode_error)?;

    // `kafka-protocol` also writes null in fields that are not nullable. Fetch has our own encoder,
    // and is large.
    if !matches!(response, Response::Fetch(_)) {
        let schema = schema::response(header.api);
        for chunk in &body {
            let walked = walk::validate(chunk, schema, header.version, walk::MAX_RESPONSE_ELEMENTS);
            walked.map_err(|error| encode_error(error.to_string()))?;
        }
    }

    Ok(EncodedKafkaFrame::new(head, body))
}

/// The frame of a request, as our own clients send it.
///
/// # Errors
/// If the request has a value its version cannot carry.
pub fn encode_request(
    header: &RequestHeader,
    request: &Request,
) -> Result<EncodedKafkaFrame, RequestDecodeError> {
    let malformed =
        |reason: String| RequestDecodeError::Malformed { what: header.api.name(), reason };

    let mut head = BytesMut::with_capacity(32);
    head.put_i16(header.api.key());
    head.put_i16(header.version);
    head.put_i32(header.correlation_id);
    match &header.client_id {
        Some(id) => {
            head.put_i16(
                i16::try_from(id.len())
                    .map_err(|_| malformed("the client id is too long".to_owned()))?,
            );
            head.put_slice(id.as_bytes());
        }
        None => head.put_i16(-1),
    }
    if request_header_version(header.api, header.version) >= 2 {
        // No tagged fields.
        head.put_u8(0);
    }

    let body = request.encode(header.version).map_err(malformed)?;
    Ok(EncodedKafkaFrame::new(head, body))
}

/// The correlation id of a response's frame (without its length).
pub fn response_correlation_id(frame: &Bytes) -> Option<i32> {
    frame.get(..4).map(|bytes| i32::from_be_bytes(bytes.try_into().expect("four bytes")))
}

/// Reads a response's frame (without its length), as our own clients do.
///
/// # Errors
/// If the bytes are no such response.
pub fn decode_response(
    api: ApiKey,
    version: i16,
    mut frame: Bytes,
) -> Result<(i32, Response), RequestDecodeError> {
    let (correlation_id, body_at) = read_response_header(api, version, &frame)?;
    frame.advance(body_at);

    let malformed = |reason: String| RequestDecodeError::Malformed { what: api.name(), reason };
    walk::validate(&frame, schema::response(api), version, walk::MAX_RESPONSE_ELEMENTS)
        .map_err(|error| malformed(error.to_string()))?;

    Ok((correlation_id, Response::decode(api, version, &mut frame).map_err(malformed)?))
}

/// Reads a response's header: the correlation id, and where the body starts.
///
/// # Errors
/// If the header is invalid.
pub(crate) fn read_response_header(
    api: ApiKey,
    version: i16,
    frame: &[u8],
) -> Result<(i32, usize), RequestDecodeError> {
    let malformed = || RequestDecodeError::Malformed {
        what: "response header",
        reason: "cut short".to_owned(),
    };

    let mut rest = frame;
    let correlation_id = rest.try_get_i32().map_err(|_| malformed())?;
    if response_header_version(api, version) >= 1 {
        skip_tagged_fields(&mut rest).ok_or_else(malformed)?;
    }
    Ok((correlation_id, frame.len() - rest.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn header(api: ApiKey, version: i16) -> RequestHeader {
        RequestHeader {
            api,
            version,
            correlation_id: 7,
            client_id: Some("test".to_owned()),
            client_host: None,
        }
    }

    #[test]
    fn a_request_and_its_response_round_trip() {
        for version in 0..=13 {
            let request = Request::Metadata(m::MetadataRequest::default());
            let frame = encode_request(&header(ApiKey::Metadata, version), &request)
                .expect("encodes")
                .to_bytes();
            let (read_header, read) = decode_request(frame.slice(4..)).expect("decodes");
            assert_eq!(
                (read_header, read.api()),
                (header(ApiKey::Metadata, version), ApiKey::Metadata)
            );
            let response = Response::Metadata(m::MetadataResponse::default());
            let frame = encode_response(&header(ApiKey::Metadata, version), &response)
                .expect("encodes")
                .to_bytes();
            assert_eq!(
                usize::try_from(i32::from_be_bytes(frame[..4].try_into().expect("4"))),
                Ok(frame.len() - 4)
            );
            let (id, read) =
                decode_response(ApiKey::Metadata, version, frame.slice(4..)).expect("decodes");
            assert_eq!((id, read.api()), (7, ApiKey::Metadata));
        }
    }

    #[test]
    fn a_client_id_that_is_not_utf8_is_decoded_and_can_be_encoded_again() {
        let longest = vec![0xe9; 32_767];
        for (id, expected) in
            [(&b"caf\xe9"[..], "caf\u{fffd}".to_owned()), (&longest, "\u{fffd}".repeat(10_922))]
        {
            // ApiVersions in version 0 has no body.
            let length = i16::try_from(id.len()).expect("a valid length").to_be_bytes();
            let frame = [&[0, 18, 0, 0, 0, 0, 0, 7][..], &length, id].concat();
            let (header, request) = decode_request(frame.clone().into()).expect("decodes");

            assert_eq!(header.client_id, Some(expected));
            assert_eq!(peek_client_id(&frame), header.client_id);
            assert_eq!(client_id_range(&frame), Some(10..frame.len()));
            assert!(encode_request(&header, &request).is_ok());
        }
    }

    #[test]
    fn a_value_that_the_version_lacks_is_an_encode_error() {
        let response =
            Response::ElectLeaders(m::ElectLeadersResponse::default().with_error_code(7));
        assert!(encode_response(&header(ApiKey::ElectLeaders, 1), &response).is_ok());
        let refused = encode_response(&header(ApiKey::ElectLeaders, 0), &response)
            .expect_err("no such field");
        assert_eq!((refused.api, refused.version), (ApiKey::ElectLeaders, 0));
        // Null in a field that is not nullable, and a response to another API.
        let result = m::delete_topics_response::DeletableTopicResult::default().with_name(None);
        let response =
            Response::DeleteTopics(m::DeleteTopicsResponse::default().with_responses(vec![result]));
        assert!(encode_response(&header(ApiKey::DeleteTopics, 5), &response).is_err());
        assert!(encode_response(&header(ApiKey::DeleteTopics, 6), &response).is_ok());
        assert!(encode_response(&header(ApiKey::Metadata, 6), &response).is_err());
    }

    #[test]
    fn bytes_after_the_last_field_are_ignored() {
        let mut frame = BytesMut::new();
        put_header(&mut frame, 3, 12);
        // No tagged fields, then librdkafka's request for all topics: null, no, no, no tagged
        // fields, three more bytes.
        frame.put_slice(&[0, 0, 0, 0, 0, 1, 0, 0]);
        let (_, request) = decode_request(frame.freeze()).expect("decodes");
        let expected =
            m::MetadataRequest::default().with_topics(None).with_allow_auto_topic_creation(false);
        assert_eq!(request, Request::Metadata(expected));
    }

    fn put_header(bytes: &mut BytesMut, key: i16, version: i16) {
        bytes.put_i16(key);
        bytes.put_i16(version);
        bytes.put_i32(3);
        bytes.put_i16(-1);
    }

    #[test]
    fn unsupported_apis_and_versions_are_reported() {
        let frame = |key: i16, version: i16| {
            let mut bytes = BytesMut::new();
            put_header(&mut bytes, key, version);
            bytes.freeze()
        };
        assert_eq!(decode_request(frame(93, 0)), Err(RequestDecodeError::UnknownApi(93)));
        let unsupported = RequestDecodeError::UnsupportedVersion {
            api: ApiKey::ApiVersions,
            version: 9,
            correlation_id: 3,
        };
        assert_eq!(decode_request(frame(18, 9)), Err(unsupported));
        assert_matches!(decode_request(frame(3, 9)), Err(RequestDecodeError::Malformed { .. }));
    }
}
