//! The values of input records, and how an output names its input.

use kafkarium_schemas::cache::SchemaCache;
use kafkarium_schemas::{Json, SchemaSerializer};
use std::sync::Arc;

/// Stands for the record's key in a template.
const KEY_PLACEHOLDER: &str = "{key}";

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
    /// The first template that has no place for the key, or does not fit the schema, with its number.
    pub fn new(
        mut templates: Vec<String>,
        key_field: Option<String>,
        serializer: Option<SchemaSerializer>,
    ) -> Result<InputTemplates, String> {
        if templates.is_empty() {
            templates.push(if key_field.is_some() { "{}" } else { r#"{"id":"{key}"}"# }.to_owned());
        }
        let input = InputTemplates { templates, key_field, serializer };
        (0..input.templates.len()).try_for_each(|index| input.value(index, "1").map(drop))?;
        Ok(input)
    }

    /// The value of the record with an index and a key.
    pub(crate) fn value(&self, index: usize, key: &str) -> Result<Vec<u8>, String> {
        let index = index % self.templates.len();
        let (template, failed) = (&self.templates[index], |reason| format!("input record {}: {reason}", index + 1));
        let text = match self.key_field.as_deref().filter(|_| !template.contains(KEY_PLACEHOLDER)) {
            None => template.replace(KEY_PLACEHOLDER, key),
            Some(path) => {
                let mut json = Json::parse(template).unwrap_or(Json::Null);
                let reason = || format!("it has neither {KEY_PLACEHOLDER} nor a JSON object for the field {path}");
                set_field(&mut json, path, key).ok_or_else(|| failed(reason()))?;
                json.to_string()
            }
        };
        match &self.serializer {
            Some(serializer) => serializer.serialize(text.as_bytes()).map_err(failed),
            None => Ok(text.into_bytes()),
        }
    }
}

/// Sets a field to a key. A number stays a number. `None` if the path leads through something that is not an object.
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

/// Finds the key of its input in an output record.
pub struct OutputMatcher {
    /// The path of a JSON field in the value, with dots; `None`: the record's key.
    pub field: Option<String>,
    /// Decodes keys and values that have a schema.
    pub schemas: Arc<SchemaCache>,
}

impl OutputMatcher {
    pub(crate) fn input_key(&self, key: Option<&[u8]>, value: Option<&[u8]>) -> Option<String> {
        let bytes = if self.field.is_some() { value? } else { key? };
        let decoded = self.schemas.decode(bytes).and_then(Result::ok);
        let text = decoded.unwrap_or_else(|| String::from_utf8_lossy(bytes).into_owned());
        let Some(path) = &self.field else { return Some(text.trim_matches('"').to_owned()) };
        let json = Json::parse(&text).ok()?;
        let found = path.split('.').try_fold(&json, |json, name| json.get(name))?;
        Some(found.as_str().map_or_else(|| found.to_string(), str::to_owned))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_gets_the_key_at_its_placeholder_or_in_its_field() {
        let value = |template: &[&str], field: Option<&str>| {
            let templates = template.iter().map(|template| (*template).to_owned()).collect();
            let value = InputTemplates::new(templates, field.map(str::to_owned), None)?.value(1, "42")?;
            Ok::<_, String>(String::from_utf8(value).expect("text"))
        };
        assert_eq!(value(&[], None).as_deref(), Ok(r#"{"id":"42"}"#));
        assert_eq!(value(&[], Some("order.id")).as_deref(), Ok(r#"{"order":{"id":"42"}}"#));
        assert_eq!(value(&["a", "b {key}"], None).as_deref(), Ok("b 42"));
        assert_eq!(value(&[r#"{"z":1.50,"id":7}"#], Some("id")).as_deref(), Ok(r#"{"z":1.50,"id":42}"#));
        assert!(value(&["{key}", "2 coffee"], Some("id")).is_err_and(|reason| reason.starts_with("input record 2: ")));
    }
}
