//! Gives the form and the Records screen the schemas of their topics.

use crate::model::Model;
use crate::overlays::Dialog;
use kafkarium_view::{TopicEncodings, TopicEncodingsRequest};

/// The schemas that the console waits for: first those of a form.
pub(crate) fn pending_request(model: &Model) -> Option<TopicEncodingsRequest> {
    if let Some(Dialog::Form(form)) = model.overlays.last()
        && let Some(request) = form.encodings_request()
    {
        return Some(request);
    }

    let screen = model.records.as_ref().filter(|screen| screen.encodings.is_none())?;
    Some(TopicEncodingsRequest { topic: screen.topic.to_string(), record: None })
}

pub(super) fn on_encodings(
    model: &mut Model,
    request: TopicEncodingsRequest,
    encodings: TopicEncodings,
) {
    if let Some(screen) = &mut model.records
        && *screen.topic == request.topic
        && request.record.is_none()
    {
        screen.encodings = Some(encodings.clone());
    }
    if let Some(Dialog::Form(form)) = model.overlays.last_mut()
        && form.encodings_request().as_ref() == Some(&request)
    {
        form.set_encodings(request.topic, encodings);
    }
}
