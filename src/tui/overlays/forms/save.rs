//! The forms that write a file: the latest commands as a lesson, or records.

use crate::commands::is_valid_lesson_name;
use crate::msg::{Cmd, DialogResponse};
use crate::overlays::form::{Field, Form, FormContent, Validation};
use kafkarium_view::{RecordFileFormat, SaveRecordsRequest, TopicTailRequest};

const OVERWRITE: &str = "write over it";
const JSON: &str = "json";

#[derive(Debug)]
struct SaveLessonForm;

pub(crate) fn save_lesson_form() -> Form {
    let fields = vec![
        Field::text(
            "name",
            "faults",
            "Writes NAME.md in this folder; kafkarium play NAME.md --check checks it.",
        ),
        Field::choice(
            "file",
            &["keep a file that exists", OVERWRITE],
            0,
            "Whether a file that exists is kept or overwritten.",
        ),
    ];
    Form::new(SaveLessonForm, fields)
}

impl FormContent for SaveLessonForm {
    fn title(&self, _: &Form) -> String {
        "Save what was done as a demo".to_owned()
    }

    fn verb(&self, _: &Form) -> &'static str {
        "save"
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        match (label, form.value(label)) {
            ("name", name) if is_valid_lesson_name(name) => Validation::Info(format!("{name}.md")),
            ("name", _) => Validation::Invalid("letters, digits, . _ - only".to_owned()),
            _ => Validation::Valid,
        }
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
        let force = if form.value("file") == OVERWRITE { " --force" } else { "" };
        vec![format!("save {}{force}", form.value("name"))]
    }

    fn requests(&self, _: &Form) -> Vec<Cmd> {
        Vec::new()
    }

    fn changes_cluster(&self, _: &Form) -> bool {
        false
    }
}

#[derive(Debug)]
struct SaveRecordsForm(TopicTailRequest);

pub(crate) fn save_records_form(records: TopicTailRequest) -> Form {
    let fields = vec![
        Field::text(
            "file",
            format!("{}.jsonl", records.topic),
            "A new file, for all records that match, from the start that you chose.",
        ),
        Field::choice(
            "format",
            &[JSON, "text"],
            0,
            "As consume --output: json has every part of a record, text its value.",
        ),
    ];
    Form::new(SaveRecordsForm(records), fields)
}

impl FormContent for SaveRecordsForm {
    fn title(&self, _: &Form) -> String {
        "Save the records".to_owned()
    }

    fn verb(&self, _: &Form) -> &'static str {
        "save"
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        match (label, form.value(label)) {
            ("file", "") => Validation::Invalid("needs a name".to_owned()),
            _ => Validation::Valid,
        }
    }

    fn command_lines(&self, _: &Form) -> Vec<String> {
        Vec::new()
    }

    fn requests(&self, _: &Form) -> Vec<Cmd> {
        Vec::new()
    }

    fn submit(&self, form: &Form) -> DialogResponse {
        let format = if form.value("format") == JSON {
            RecordFileFormat::Json
        } else {
            RecordFileFormat::Text
        };
        let path = form.value("file").into();
        DialogResponse::close_with(Cmd::SaveRecords(SaveRecordsRequest {
            records: self.0.clone(),
            format,
            path,
        }))
    }

    fn changes_cluster(&self, _: &Form) -> bool {
        false
    }
}
