//! Arguments for Kafka's own tools, where those read more into a text than a shell does.

use crate::quote_word;
use crate::values::KeyValueArg;

/// The `--topic` of `kafka-topics.sh` for exactly these topics. Except with `--create`, that is a
/// regular expression, and the dot is the only character of a name with a meaning in it.
pub fn topic_pattern(names: &[String]) -> String {
    quote_word(&names.join(",").replace('.', "[.]"))
}

/// The list for `--add-config` of `kafka-configs.sh`, which splits it at commas outside brackets.
/// It is not quoted yet.
pub fn setting_list(settings: &[KeyValueArg]) -> String {
    let format = |KeyValueArg { key, value }: &KeyValueArg| {
        if value.contains(',') { format!("{key}=[{value}]") } else { format!("{key}={value}") }
    };
    Vec::from_iter(settings.iter().map(format)).join(",")
}
