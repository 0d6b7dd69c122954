//! The form that changes the rate of a load.

use crate::overlays::form::{Field, Form, FormContent, Validation};
use crate::typed_values::parse_rate;
use kafkarium_command::{Command, LoadControlAction, ProduceOrStopCommand};
use kafkarium_view::OwnClient;

#[derive(Debug)]
struct LoadRateForm {
    name: String,
}

/// The form for a load; `None` for a consumer.
pub(crate) fn load_rate_form(load: &OwnClient) -> Option<Form> {
    let field =
        Field::text("rate", load.rate?.to_string(), "Records a second, or with a unit: 5/m.");
    Some(Form::new(LoadRateForm { name: load.name.to_string() }, vec![field]))
}

impl FormContent for LoadRateForm {
    fn title(&self, _: &Form) -> String {
        format!("Rate of {}", self.name)
    }

    fn verb(&self, _: &Form) -> &'static str {
        "change"
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        Validation::of_rate(form.value(label))
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
        let Ok(rate) = parse_rate(form.value("rate")) else { return Vec::new() };
        let control = ProduceOrStopCommand::Control {
            name: self.name.clone(),
            action: LoadControlAction::SetRate(rate),
        };
        vec![Command::Produce(control).to_string()]
    }
}
