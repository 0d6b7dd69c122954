//! The error that a host chooses for a request, and the topics that it applies to.

use crate::controller::image::MetadataImage;
use kafkarium_base::injectable::ChosenError;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::TopicId;
use uuid::Uuid;

/// An error for one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InjectedError {
    pub error: ErrorCode,
    /// Only this topic of the request fails; `None`: all.
    pub topic: Option<String>,
}

impl From<&ChosenError> for InjectedError {
    fn from(chosen: &ChosenError) -> InjectedError {
        InjectedError { error: chosen.error, topic: chosen.topic.clone() }
    }
}

/// The name of a topic that a request gives by name or by id.
pub fn resolve_topic_name<'a>(image: &'a MetadataImage, name: &'a str, id: Uuid) -> &'a str {
    image.topics.get(&TopicId(id)).map_or(name, |topic| topic.name.as_str())
}

impl InjectedError {
    pub(crate) fn matches_topic(&self, image: &MetadataImage, name: &str, id: Uuid) -> bool {
        self.topic.as_deref().is_none_or(|topic| topic == resolve_topic_name(image, name, id))
    }
}
