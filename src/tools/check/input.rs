//! The values of input records, and how an output names its input.

use bytes::Bytes;
use kafkarium_protocol::records::Record;
use kafkarium_schemas::cache::SchemaCache;
use kafkarium_schemas::{Json, KeyOrValue, SchemaSerializer, wire};
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Stands for the record's key in a template.
const KEY_PLACEHOLDER: &str = "{key}";
/// The most values of a topic. The run without faults needs two records of each.
const TEMPLATES_MAX: usize = 50;

/// The values of input records, which are used in turn.
pub struct InputTemplates {
    templates: Vec<String>,
    /// The path of the JSON field that gets the key, in a template without a placeholder.
    key_field: Option<String>,
    serializer: Option<SchemaSerializer>,
}

impl InputTemplates {
    /// Values from templates; without one, `{"id":"KEY"}` or an object with the key's field.
    ///
    /// # Errors
    /// The first template that has no place for the key, or does not fit the schema, with its
    /// number.
    pub fn new(
        mut templates: Vec<String>,
        key_field: Option<String>,
        serializer: Option<SchemaSerializer>,
    ) -> Result<InputTemplates, String> {
        if templates.is_empty() {
            templates.push(if key_field.is_some() { "{}" } else { r#"{"id":"{key}"}"# }.to_owned());
        }
        templates.truncate(TEMPLATES_MAX);

        let input = InputTemplates { templates, key_field, serializer };
        (0..input.templates.len()).try_for_each(|index| input.value(index, "1").map(drop))?;
        Ok(input)
    }

    pub(crate) fn count(&self) -> usize {
        self.templates.len()
    }

    /// The value from the template with an index.
    pub(crate) fn value(&self, index: usize, key: &str) -> Result<Vec<u8>, String> {
        let index = index % self.templates.len();
        let template = &self.templates[index];
        let failed = |reason| format!("input record {}: {reason}", index + 1);

        let text = match &self.key_field {
            Some(path) if !template.contains(KEY_PLACEHOLDER) => {
                let mut json = Json::parse(template).unwrap_or(Json::Null);
                let reason = || {
                    format!(
                        "it has neither {KEY_PLACEHOLDER} nor a JSON object for the field {path}"
                    )
                };
                set_field(&mut json, path, key).ok_or_else(|| failed(reason()))?;
                json.to_string()
            }
            _ => template.replace(KEY_PLACEHOLDER, key),
        };

        match &self.serializer {
            Some(serializer) => serializer.serialize(text.as_bytes()).map_err(failed),
            None => Ok(text.into_bytes()),
        }
    }
}

/// Sets a field to a key. A number stays a number. `None` if the path leads through something that
/// is not an object.
fn set_field(json: &mut Json, path: &str, key: &str) -> Option<()> {
    let mut place = json;
    for name in path.split('.') {
        let Json::Object(fields) = place else { return None };
        let index = fields.iter().position(|(field, _)| field == name).unwrap_or_else(|| {
            fields.push((name.to_owned(), Json::Object(Vec::new())));
            fields.len() - 1
        });
        place = &mut fields[index].1;
    }

    *place = if matches!(place, Json::Number(_)) { Json::parse(key).ok()? } else { key.into() };
    Some(())
}

/// Splits the text of a file into values: a line each, or JSON values that are indented over
/// several lines.
///
/// # Errors
/// If it starts like indented JSON, and is none.
pub fn split_templates(text: &str) -> Result<Vec<String>, String> {
    let lines = || text.lines().filter(|line| !line.trim().is_empty());

    // A number of the same length keeps the positions, and is valid with and without quotes.
    let json = text.replace(KEY_PLACEHOLDER, &"1".repeat(KEY_PLACEHOLDER.len()));
    let mut values = serde_json::Deserializer::from_str(&json).into_iter::<IgnoredAny>();
    let mut templates = Vec::new();
    let mut start = 0;
    while let Some(value) = values.next() {
        match value {
            Err(error) if lines().next().is_some_and(|line| ["{", "["].contains(&line.trim())) => {
                return Err(format!("it is not valid JSON: {error}"));
            }
            Err(_) => return Ok(lines().map(str::to_owned).collect()),
            Ok(_) => {
                let end = values.byte_offset();
                templates.push(text[start..end].trim());
                start = end;
            }
        }
    }

    let is_indented = templates.iter().any(|template| template.contains('\n'));
    let to_line = |template: &&str| template.lines().map(str::trim).collect();
    Ok(if is_indented {
        templates.iter().map(to_line).collect()
    } else {
        lines().map(str::to_owned).collect()
    })
}

/// The values and headers of all input records.
pub struct InputValues {
    /// For the topics that have none of their own, and for the input command.
    pub common: InputTemplates,
    pub by_topic: BTreeMap<String, InputTemplates>,
    /// Names and values, which may have the placeholder for the key.
    pub headers: Vec<(String, String)>,
}

impl InputValues {
    pub(crate) fn of_topic(&self, topic: &str) -> &InputTemplates {
        self.by_topic.get(topic).unwrap_or(&self.common)
    }

    pub(crate) fn headers(&self, key: &str) -> Vec<(String, Option<Bytes>)> {
        let fill = |value: &str| Some(value.replace(KEY_PLACEHOLDER, key).into());
        self.headers.iter().map(|(name, value)| (name.clone(), fill(value))).collect()
    }
}

/// Turns an output record into texts, in which the keys of inputs are searched.
pub struct OutputMatcher {
    /// The path of the only JSON field that names the input, with dots; `None`: any part of a
    /// record does.
    pub field: Option<String>,
    /// Decodes keys and values that have a schema.
    pub schemas: Arc<SchemaCache>,
}

/// An output record as text.
#[derive(Debug, Default)]
pub(crate) struct OutputText {
    /// The field of `--match`, or else the record's key. If it names an input, the rest does not
    /// count.
    pub id: String,
    /// The key, the headers and the value.
    pub all: String,
}

impl OutputMatcher {
    /// Decodes each part of a record by its schema, as a binary integer, or else as UTF-8.
    pub(crate) fn to_text(&self, record: &Record) -> OutputText {
        let decode = |bytes: &Option<Bytes>, part: Option<KeyOrValue>| {
            let id_header = part.and_then(|part| wire::id_header(&record.headers, part));
            let bytes = bytes.as_deref().unwrap_or_default();
            match (self.schemas.decode(bytes, id_header.map(|header| &header[..])), bytes) {
                (Some(Ok(text)), _) => text,
                // The format of Kafka's serializers for integers.
                (_, [0, 0, 0, 0, a, b, c, d] | [a, b, c, d])
                    if !bytes.iter().all(u8::is_ascii_graphic) =>
                {
                    u32::from_be_bytes([*a, *b, *c, *d]).to_string()
                }
                _ => String::from_utf8_lossy(bytes).into_owned(),
            }
        };

        let key = decode(&record.key, Some(KeyOrValue::Key));
        let value = decode(&record.value, Some(KeyOrValue::Value));
        let field = self.field.as_ref().and_then(|path| {
            let json = Json::parse(&value).ok()?;
            path.split('.').try_fold(&json, |json, name| json.get(name)).map(Json::to_string)
        });

        let headers =
            record.headers.iter().map(|(name, value)| format!("{name} {} ", decode(value, None)));
        OutputText {
            all: format!("{key} {}{value}", headers.collect::<String>()),
            id: field.unwrap_or(key),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_a_value_in_each_line_or_indented_json() {
        let split = |text| split_templates(text).map(|templates| templates.join("|"));
        assert_eq!(split("2 coffee\r\n\r\n1 2\n").as_deref(), Ok("2 coffee|1 2"));
        assert_eq!(split("1 2\n3\n").as_deref(), Ok("1 2|3"));
        assert_eq!(split("{\"a\": 1}\n{broken\n").as_deref(), Ok(r#"{"a": 1}|{broken"#));
        let indented =
            "{\r\n  \"id\": {key},\r\n  \"city\": \"Tromsø\"\r\n}\r\n{\"id\": \"{key}\"}";
        assert_eq!(
            split(indented).as_deref(),
            Ok(r#"{"id": {key},"city": "Tromsø"}|{"id": "{key}"}"#)
        );
        assert!(split("{\n  \"id\": 1,\n}").is_err_and(|reason| reason.contains("line 3")));
    }

    #[test]
    fn a_value_gets_the_key_at_its_placeholder_or_in_its_field() {
        let value = |template: &[&str], field: Option<&str>| {
            let templates = template.iter().map(|template| (*template).to_owned()).collect();
            let value =
                InputTemplates::new(templates, field.map(str::to_owned), None)?.value(1, "42")?;
            Ok::<_, String>(String::from_utf8(value).expect("text"))
        };
        assert_eq!(value(&[], None).as_deref(), Ok(r#"{"id":"42"}"#));
        assert_eq!(value(&[], Some("order.id")).as_deref(), Ok(r#"{"order":{"id":"42"}}"#));
        assert_eq!(value(&["a", "b {key}"], None).as_deref(), Ok("b 42"));
        assert_eq!(
            value(&[r#"{"z":1.50,"id":7}"#], Some("id")).as_deref(),
            Ok(r#"{"z":1.50,"id":42}"#)
        );
        assert!(
            value(&["{key}", "2 coffee"], Some("id"))
                .is_err_and(|reason| reason.starts_with("input record 2: "))
        );
    }
}
