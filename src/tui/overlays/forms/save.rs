//! The form that saves the latest commands as a lesson.

use crate::commands::is_valid_lesson_name;
use crate::msg::Cmd;
use crate::overlays::form::{Field, Form, FormContent, Validation};

const OVERWRITE: &str = "write over it";

#[derive(Debug)]
struct SaveLessonForm;

pub(crate) fn save_lesson_form() -> Form {
    let fields = vec![
        Field::text("name", "faults", "Writes NAME.md in this folder; kafkarium play NAME.md --check checks it."),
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
