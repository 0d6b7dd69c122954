//! The forms for a fault of one broker: a slow disk, a damaged batch, a skewed clock.

use crate::msg::{Cmd, DialogResponse};
use crate::overlays::form::{Field, Form, FormContent, Validation};
use crate::typed_values::{without_blanks, without_separators};
use kafkarium_command::parse_line;
use kafkarium_command::values::{SkewMillis, parse_duration};
use kafkarium_view::NodeName;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BrokerFault {
    SlowDisk,
    Corruption,
    ClockSkew,
}

#[derive(Debug)]
struct BrokerFaultForm {
    fault: BrokerFault,
    broker: NodeName,
}

pub(crate) fn broker_fault_form(fault: BrokerFault, broker: NodeName) -> Form {
    let fields = match fault {
        BrokerFault::SlowDisk => {
            vec![Field::text(
                "each write",
                "200ms",
                "The extra time of each write: 200ms, 2s. 0s: none.",
            )]
        }
        BrokerFault::Corruption => vec![
            Field::text("partition", "", "The partition: orders-0.")
                .with_placeholder("the largest one"),
            Field::text("offset", "", "The batch that holds this offset.")
                .with_placeholder("the last one"),
        ],
        BrokerFault::ClockSkew => {
            vec![Field::text(
                "ahead by",
                "+5s",
                "How far its clock is ahead (+5s) or behind (-500ms). +0s: correct.",
            )]
        }
    };

    Form::new(BrokerFaultForm { fault, broker }, fields)
}

impl FormContent for BrokerFaultForm {
    fn title(&self, _: &Form) -> String {
        match self.fault {
            BrokerFault::SlowDisk => format!("Slow disk of {}", self.broker),
            BrokerFault::Corruption => format!("Flip a byte on the disk of {}", self.broker),
            BrokerFault::ClockSkew => format!("Clock of {}", self.broker),
        }
    }

    fn verb(&self, _: &Form) -> &'static str {
        "apply"
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        match (label, form.value(label)) {
            ("each write", "") => Validation::Invalid("how long?".to_owned()),
            ("each write", time) => match parse_duration(&without_blanks(time)) {
                Ok(_) => Validation::Valid,
                Err(message) => Validation::from_parse_error(&message),
            },
            ("ahead by", skew) => {
                match without_blanks(skew).parse::<SkewMillis>().map(|skew| skew.millis) {
                    Ok(0) => Validation::Info("right again".to_owned()),
                    Ok(..0) => Validation::Info("behind".to_owned()),
                    Ok(_) => Validation::Info("ahead".to_owned()),
                    Err(message) => Validation::from_parse_error(&message),
                }
            }

            // The fields of a corruption are optional, and the command's parser checks them.
            (_, "") => Validation::Valid,
            ("offset", _) if form.value("partition").is_empty() => {
                Validation::Invalid("of which partition?".to_owned())
            }
            _ => match parse_line(&self.command_lines(form).concat()) {
                Ok(_) => Validation::Valid,
                Err(error) => Validation::from_parse_error(
                    error.to_string().lines().next().unwrap_or_default(),
                ),
            },
        }
    }

    fn command_lines(&self, form: &Form) -> Vec<String> {
        let id = self.broker.id;
        let delay = without_blanks(form.value("each write"));
        let option = |label: &str| match form.value(label) {
            "" => String::new(),
            value => format!(" --{label} {}", without_separators(value)),
        };

        vec![match self.fault {
            BrokerFault::SlowDisk if parse_duration(&delay).is_ok_and(|time| time.is_zero()) => {
                format!("disk heal {id}")
            }
            BrokerFault::SlowDisk => format!("disk slow {id} {delay}"),
            BrokerFault::Corruption => {
                format!("disk corrupt {id}{}{}", option("partition"), option("offset"))
            }
            BrokerFault::ClockSkew => {
                format!("clock skew {id} {}", without_blanks(form.value("ahead by")))
            }
        }]
    }

    fn submit(&self, form: &Form) -> DialogResponse {
        // The form has shown the effect, so there is no second question about damage that cannot be
        // undone.
        let to_cmd = if self.fault == BrokerFault::Corruption { Cmd::Submit } else { Cmd::Run };
        DialogResponse {
            close: true,
            cmds: self.command_lines(form).into_iter().map(to_cmd).collect(),
        }
    }
}
