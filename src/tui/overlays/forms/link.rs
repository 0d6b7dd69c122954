//! The form for the faults of a link. It sends commands only for the fields that were changed.

use crate::overlays::form::{Field, Form, FormContent, Validation};
use kafkarium_command::values::{
    ByteRate, ByteSize, Percentage, format_duration_arg, format_link_end, parse_duration,
};
use kafkarium_faults::LinkFaults;
use kafkarium_view::{BrokerId, ClusterView};
use std::time::Duration;

const BOTH_DIRECTIONS: &str = "both directions";

#[derive(Debug)]
struct LinkForm {
    from: BrokerId,
    to: BrokerId,
    /// The faults of the link when the form was opened.
    before: LinkFaults,
    /// `replica.lag.time.max.ms`, if it is known.
    lag_time_max_ms: Option<u64>,
}

/// The form for one direction of a link, with its present faults.
pub(crate) fn link_form(from: BrokerId, to: BrokerId, view: &ClusterView) -> Form {
    let link = view.link.as_deref().filter(|link| link.ends == (from, to));
    let before = link.map_or(LinkFaults::default(), |link| link.faults);

    let time =
        |time: Duration| if time.is_zero() { String::new() } else { format_duration_arg(time) };
    let share = |per_million: u32| {
        if per_million == 0 { String::new() } else { Percentage { per_million }.to_string() }
    };
    let rate =
        before.bytes_per_s.map(|rate| ByteRate(ByteSize(rate)).to_string()).unwrap_or_default();
    let traffic = match (before.is_cut, before.is_held) {
        (true, _) => 1,
        (false, true) => 2,
        (false, false) => 0,
    };
    let optional =
        |label, value: String, help| Field::text(label, value, help).with_placeholder("none");

    let fields = vec![
        Field::choice(
            "applies to",
            &["this direction", BOTH_DIRECTIONS],
            0,
            "One direction, or both.",
        ),
        Field::choice(
            "traffic",
            &["deliver", "cut", "hold"],
            traffic,
            "cut: messages are lost. hold: they wait until released.",
        ),
        optional("delay", time(before.delay), "The delay of each message: 120ms, 2s."),
        optional(
            "jitter",
            time(before.jitter),
            "A random delay on top, for each message: up to 40ms.",
        ),
        optional(
            "loss",
            share(before.loss_per_million),
            "The share of messages that are lost: 5%, 0.5%.",
        ),
        optional(
            "reorder",
            share(before.reordered_per_million),
            "The share that arrives seconds late, out of order: 5%.",
        ),
        Field::text("rate", rate, "The bandwidth: 64KiB/s.").with_placeholder("no limit"),
    ];
    Form::new(
        LinkForm { from, to, before, lag_time_max_ms: link.map(|link| link.lag_time_max_ms) },
        fields,
    )
}

/// A share, with or without its `%`, in millionths.
fn parse_per_million(text: &str) -> Result<u32, String> {
    format!("{}%", text.strip_suffix('%').unwrap_or(text))
        .parse()
        .map(|share: Percentage| share.per_million)
}

impl LinkForm {
    /// The faults that the fields describe.
    fn after(&self, form: &Form) -> LinkFaults {
        let mut after = self.before;
        after.is_cut = form.value("traffic") == "cut";
        after.is_held = form.value("traffic") == "hold";
        after.delay = parse_duration(form.value("delay")).unwrap_or_default();
        after.jitter = parse_duration(form.value("jitter")).unwrap_or_default();
        after.loss_per_million = parse_per_million(form.value("loss")).unwrap_or(0);
        after.reordered_per_million = parse_per_million(form.value("reorder")).unwrap_or(0);
        after.bytes_per_s = form.value("rate").parse::<ByteRate>().ok().map(|rate| rate.0.0);
        after
    }

    fn exceeds_replica_lag_time(&self, delay: Duration) -> bool {
        self.lag_time_max_ms.is_some_and(|most| delay.as_millis() >= u128::from(most))
    }
}

impl FormContent for LinkForm {
    fn title(&self, _: &Form) -> String {
        format!("Link {} → {}", format_link_end(self.from), format_link_end(self.to))
    }

    fn verb(&self, _: &Form) -> &'static str {
        "apply"
    }

    fn validate(&self, form: &Form, label: &str) -> Validation {
        let value = form.value(label);
        let validation = match label {
            _ if value.is_empty() => Ok(Validation::Valid),
            "delay" | "jitter" => parse_duration(value).map(|time| match label {
                "delay" if self.exceeds_replica_lag_time(time) => {
                    Validation::Warning("followers leave the ISR".to_owned())
                }
                _ => Validation::Valid,
            }),
            "loss" | "reorder" => parse_per_million(value).map(|share| match share {
                1_000_000 if label == "loss" => {
                    Validation::Warning("all of them: like a cut".to_owned())
                }
                0 => Validation::Valid,
                share => Validation::Info(format!("one of {}", (1_000_000 + share / 2) / share)),
            }),
            "rate" => value.parse::<ByteRate>().map(|_| Validation::Valid),
            _ => Ok(Validation::Valid),
        };

        validation.unwrap_or_else(|message| Validation::from_parse_error(&message))
    }

    /// The commands that turn the link's earlier faults into those of the fields.
    fn command_lines(&self, form: &Form) -> Vec<String> {
        let is_both = form.value("applies to") == BOTH_DIRECTIONS;
        let between = if is_both { " " } else { " to " };
        let link = format!("{}{between}{}", format_link_end(self.from), format_link_end(self.to));
        let after = self.after(form);
        let mut before = self.before;
        let mut lines = Vec::new();

        // Only `link heal` ends a cut and a limit, so the other faults are set again after it.
        if (before.is_cut && !after.is_cut)
            || (before.bytes_per_s.is_some() && after.bytes_per_s.is_none())
        {
            lines.push(format!("link heal {link}"));
            before = LinkFaults::default();
        } else if before.is_held && !after.is_held {
            lines.push(format!("link release {link}"));
        }

        // The other direction may have other faults, so for both each one that is set is sent.
        let is_new = |is_changed: bool, is_set: bool| is_changed || (is_both && is_set);
        let is_delayed = !after.delay.is_zero() || !after.jitter.is_zero();
        if is_new((before.delay, before.jitter) != (after.delay, after.jitter), is_delayed) {
            let jitter = format!(" --jitter {}", format_duration_arg(after.jitter));
            let jitter = if after.jitter.is_zero() { "" } else { &jitter };
            lines.push(format!("link delay {link} {}{jitter}", format_duration_arg(after.delay)));
        }

        let shares = [
            ("lose", before.loss_per_million, after.loss_per_million),
            ("reorder", before.reordered_per_million, after.reordered_per_million),
        ];
        for (verb, before, per_million) in shares {
            if is_new(before != per_million, per_million > 0) {
                lines.push(format!("link {verb} {link} {}", Percentage { per_million }));
            }
        }

        if let Some(rate) =
            after.bytes_per_s.filter(|rate| is_new(before.bytes_per_s != Some(*rate), true))
        {
            lines.push(format!("link throttle {link} {}", ByteRate(ByteSize(rate))));
        }

        for (verb, was_set, is_set) in
            [("cut", before.is_cut, after.is_cut), ("hold", before.is_held, after.is_held)]
        {
            if is_set && is_new(!was_set, true) {
                lines.push(format!("link {verb} {link}"));
            }
        }
        lines
    }
}
