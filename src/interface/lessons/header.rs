//! Parses the header of a lesson.
//!
//! It is read line by line and not as YAML, in which `title: Failover: part 1` would be an error.
//! Editors and site generators add fields of their own, with lists and comments.
//!
//! Invariants: a field that is not ours is ignored, unless it is a likely mistake for one of ours.
//! What Markdown takes for text is a header only if all of its fields are ours.

use crate::incident_parts::parse_standard_checks;
use crate::markdown::ErrorAtLine;
use kafkarium_base::config::{ClusterConfig, DEDICATED_CONTROLLERS_MAX, Timing};
use kafkarium_base::spelling::nearest_within;
use kafkarium_base::static_config::set_static_config;
use kafkarium_command::values::KeyValueArg;
use kafkarium_view::lesson_model::Lesson;
use pulldown_cmark::{Event, MetadataBlockKind, Options, Parser, Tag};
use std::ops::Range;
use std::str::FromStr;

/// The names of our fields.
const FIELDS: [&str; 14] = [
    "title",
    "teaches",
    "level",
    "needs",
    "dedicated-controllers",
    "racks",
    "timing",
    "set",
    "at-most",
    "seed",
    "vary",
    "checks",
    "live",
    "secure",
];
/// The fields in whose values `#` is text.
const TEXT_FIELDS: [&str; 3] = ["title", "teaches", "vary"];
/// Other words for our fields.
const SYNONYMS: [(&str, &str); 7] = [
    ("controller", "dedicated-controllers"),
    ("controllers", "dedicated-controllers"),
    ("config", "set"),
    ("configs", "set"),
    ("setting", "set"),
    ("settings", "set"),
    ("zones", "racks"),
];
/// Fields of other programs that differ from one of ours by only a letter.
const SIMILAR_FOREIGN_FIELDS: [&str; 5] = ["feed", "like", "see", "teacher", "tracks"];
/// From this length on, two wrong letters in a name still are a mistake.
const LONG_NAME_LETTERS: usize = 10;

/// The lines between the `---` at the beginning of a file.
#[derive(Debug, Default)]
pub(crate) struct Header {
    pub(crate) fields: Vec<HeaderField>,
    /// Its bytes in the source, with both `---`; empty without a header.
    pub(crate) range: Range<usize>,
    /// Our fields in a block that stays text, because it also has other ones.
    pub(crate) unread_fields: Vec<String>,
    /// The lines that are no field, and belong to none.
    pub(crate) errors: Vec<ErrorAtLine>,
}

/// A line such as `seed: 7`, with the indented lines and the items of a list below it.
#[derive(Debug)]
pub(crate) struct HeaderField {
    pub(crate) name: String,
    /// Its first line, from 1.
    pub(crate) line: usize,
    indent: usize,
    /// The text after the colon, and that of each further line.
    parts: Vec<String>,
}

impl Header {
    /// Divides the header of a source into fields.
    pub(crate) fn read(source: &str) -> Header {
        // The main parser lacks this option, with which it would take the text between two later
        // rules for a header too.
        let parser = Parser::new_ext(source, Options::ENABLE_YAML_STYLE_METADATA_BLOCKS);
        let Some((Event::Start(Tag::MetadataBlock(MetadataBlockKind::YamlStyle)), range)) =
            parser.into_offset_iter().next()
        else {
            return Header::read_loose(source).unwrap_or_default();
        };
        Header::split(source, range)
    }

    /// The header that Markdown takes for text, if the source begins with one.
    fn read_loose(source: &str) -> Option<Header> {
        let header = Header::split(source, find_loose_block(source)?);
        if !header.errors.is_empty() {
            return None;
        }

        let names = header.fields.iter().map(|field| field.name.clone());
        let ours = Vec::from_iter(names.filter(|name| FIELDS.contains(&name.as_str())));

        if !ours.is_empty() && ours.len() == header.fields.len() {
            Some(header)
        } else {
            Some(Header { unread_fields: ours, ..Header::default() })
        }
    }

    /// Divides the lines between the `---` at both ends of a range into fields.
    fn split(source: &str, range: Range<usize>) -> Header {
        let first_line = source[..range.start].matches('\n').count() + 1;
        let mut lines = source[range.clone()].lines().zip(first_line..).collect::<Vec<_>>();
        lines.pop();

        let mut fields: Vec<HeaderField> = Vec::new();
        let mut errors = Vec::new();
        for (line, number) in lines.into_iter().skip(1) {
            let text = line.trim();
            let indent = line.len() - line.trim_start().len();
            if text.is_empty() || text.starts_with('#') {
                continue;
            }

            if let Some(field) = fields.last_mut()
                && field.is_continued_by(text, indent)
            {
                field.parts.push(text.strip_prefix("- ").unwrap_or(text).trim_start().to_owned());
                continue;
            }

            let Some((name, value)) = text.split_once(':') else {
                let reason = format!("`{text}` is not a line of a header: write `seed: 7`");
                errors.push((number, reason));
                continue;
            };
            let parts = vec![value.trim().to_owned()];
            fields.push(HeaderField { name: unquote(name.trim()), line: number, indent, parts });
        }
        Header { fields, range, unread_fields: Vec::new(), errors }
    }

    /// The fields with this name.
    pub(crate) fn named(&self, name: &str) -> impl Iterator<Item = &HeaderField> {
        self.fields.iter().filter(move |field| field.name == name)
    }
}

impl HeaderField {
    /// Whether a line belongs to this field.
    fn is_continued_by(&self, text: &str, indent: usize) -> bool {
        let is_item = text == "-" || text.starts_with("- ");
        if is_item || text.starts_with([']', '}']) {
            return true;
        }

        // A field may be indented below a complete one. Below a name alone, it is nested in that.
        let name = text.split_once(':').map(|(name, _)| name.trim());
        let is_ours = name.is_some_and(|name| FIELDS.contains(&name));
        let may_nest = !FIELDS.contains(&self.name.as_str()) && begins_block(&self.parts[0]);
        indent > self.indent && (may_nest || !is_ours)
    }

    /// Its value in one line, without a comment and without quotes around it.
    pub(crate) fn value(&self) -> String {
        let is_text = TEXT_FIELDS.contains(&self.name.as_str());
        let has_block = self.parts.len() > 1 && begins_block(&self.parts[0]);
        let parts = &self.parts[usize::from(has_block)..];
        if is_text {
            let text = parts.join(" ");
            let unquoted = unquote(without_comment(&text));
            return if unquoted == without_comment(&text) { text } else { unquoted };
        }

        let separator = if self.name == "racks" { "," } else { " " };
        let mut items: Vec<&str> = parts.iter().map(|part| without_comment(part)).collect();
        if let [only] = items[..]
            && let Some(list) = only.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'))
        {
            items = list.split(',').collect();
        }
        Vec::from_iter(items.into_iter().map(|item| unquote(item.trim()))).join(separator)
    }
}

/// The first block between two `---`, if only empty lines and comments come before it. Markdown has
/// no header after a comment, and none that begins with an empty line.
fn find_loose_block(source: &str) -> Option<Range<usize>> {
    let mut rest = source.trim_start();
    while !rest.starts_with("---") {
        let comment_end = match rest {
            _ if rest.starts_with("<!--") => "-->",
            _ if rest.starts_with('#') => "\n",
            _ => return None,
        };
        rest = rest.split_once(comment_end)?.1.trim_start();
    }

    let start = source.len() - rest.len();
    let mut lines = rest.split_inclusive('\n');
    let mut end = start + lines.next().filter(|line| line.trim_end() == "---")?.len();
    for line in lines {
        if matches!(line.trim_end(), "---" | "...") {
            return Some(start..end + line.trim_end().len());
        }
        end += line.len();
    }
    None
}

/// Whether the text after a colon leaves the value to the following lines.
fn begins_block(value: &str) -> bool {
    let value = without_comment(value);
    matches!(value.trim_end_matches(['-', '+']), "" | ">" | "|" | "{" | "[")
}

/// A value without the comment after it. A `#` inside quotes that enclose the value begins none.
fn without_comment(value: &str) -> &str {
    if value.starts_with('#') {
        return "";
    }

    let mut ends = value.match_indices(" #").map(|(at, _)| value[..at].trim_end());
    let found = match value.chars().next() {
        Some(quote @ ('"' | '\'')) => ends.find(|text| text.len() > 1 && text.ends_with(quote)),
        _ => ends.next(),
    };
    found.unwrap_or(value)
}

/// A value without the quotes that enclose all of it. Inside them, YAML writes a quote as `\"` or
/// `''`.
fn unquote(value: &str) -> String {
    for (quote, escaped) in [("\"", "\\\""), ("'", "''")] {
        let inside = value.strip_prefix(quote).and_then(|rest| rest.strip_suffix(quote));
        if let Some(inside) = inside
            && !inside.replace(escaped, "").contains(quote)
        {
            return inside.replace(escaped, quote);
        }
    }
    value.to_owned()
}

/// Sets what a field of the header says, or notes that it is ignored.
pub(crate) fn apply_header_field(lesson: &mut Lesson, field: &HeaderField) -> Result<(), String> {
    let value = &field.value()[..];
    let number = |text: &str| text.parse::<u64>().map_err(|_| format!("`{text}` is not a number"));

    match field.name.as_str() {
        "title" => lesson.title = value.to_owned(),
        "teaches" => lesson.teaches = value.to_owned(),
        "set" => lesson.settings = parse_broker_settings(value)?,
        "at-most" => lesson.setting_limits = parse_setting_limits(value)?,
        "racks" if value.split(',').any(|name| name.split_whitespace().count() != 1) => {
            return Err(format!("racks are names with commas between, as a,b,c, not `{value}`"));
        }
        "racks" => lesson.racks = value.to_owned(),
        "timing" => {
            lesson.timing = match value {
                "lab" => Timing::Lab,
                "kafka" => Timing::Kafka,
                _ => return Err(format!("timing is lab or kafka, not `{value}`")),
            }
        }
        // The parser draws them when it knows the seed.
        "vary" => {}
        "checks" => {
            lesson.incident.get_or_insert_default().standard_checks = parse_standard_checks(value)?
        }
        "level" => lesson.level = Some(value.parse()?),
        "seed" => lesson.seed = number(value)?,
        "live" => {
            lesson.is_live =
                value.parse().map_err(|_| format!("live is true or false, not `{value}`"))?
        }
        "secure" => {
            lesson.is_secure =
                value.parse().map_err(|_| format!("secure is true or false, not `{value}`"))?;
            // A simulated cluster has neither TLS nor users.
            lesson.is_live |= lesson.is_secure;
        }
        "dedicated-controllers" => {
            let count = u8::try_from(number(value)?)
                .ok()
                .filter(|count| *count <= DEDICATED_CONTROLLERS_MAX);
            lesson.dedicated_controllers =
                count.ok_or("a cluster has 0 to 9 dedicated controllers")?;
        }
        "needs" => {
            let count = value.split_whitespace().next().unwrap_or_default();
            lesson.brokers = u8::try_from(number(count)?)
                .ok()
                .filter(|brokers| (1..=9).contains(brokers))
                .ok_or("a cluster has 1 to 9 brokers: needs: 3 brokers")?;
        }
        name => {
            refuse_likely_mistake(name, value)?;
            lesson.ignored_fields.push(name.to_owned());
        }
    }
    Ok(())
}

/// Fails if a field that is not ours was probably meant to be, so that the lesson would play on
/// another cluster than its author expects.
fn refuse_likely_mistake(name: &str, value: &str) -> Result<(), String> {
    let normal = name.to_lowercase().replace(['_', ' '], "-");
    if SIMILAR_FOREIGN_FIELDS.contains(&normal.as_str()) {
        return Ok(());
    }

    let edits_max = if normal.len() < LONG_NAME_LETTERS { 1 } else { 2 };
    let synonym = SYNONYMS.iter().find(|(word, _)| *word == normal).map(|(_, ours)| *ours);
    let is_count = nearest_within(&normal, ["brokers", "broker"], 1).is_some()
        || ["nodes", "broker-count", "num-brokers"].contains(&normal.as_str());

    let advice = if is_count {
        format!("write `needs: {} brokers`", value.parse::<u64>().unwrap_or(4))
    } else if let Some(ours) = synonym.or_else(|| nearest_within(&normal, FIELDS, edits_max)) {
        format!("did you mean `{ours}`?")
    } else if parse_broker_settings(&format!("{name}={value}")).is_ok() {
        format!("write `set: {name}={value}`")
    } else {
        return Ok(());
    };
    Err(format!("`{name}` is not a field of the header: {advice}"))
}

/// Settings of the brokers, separated by spaces: each as for `--set`.
pub(crate) fn parse_broker_settings(text: &str) -> Result<Vec<KeyValueArg>, String> {
    let mut config = ClusterConfig::for_timing(Timing::Lab, "", 3);
    let setting = |text: &str| {
        let setting = KeyValueArg::from_str(text)?;
        set_static_config(&mut config, &setting.key, &setting.value)
            .map_err(|error| error.to_string())?;
        Ok(setting)
    };
    text.split_whitespace().map(setting).collect()
}

/// Settings of the brokers whose values are numbers.
fn parse_setting_limits(text: &str) -> Result<Vec<KeyValueArg>, String> {
    let limits = parse_broker_settings(text)?;
    match limits.iter().find(|limit| limit.value.parse::<i64>().is_err()) {
        Some(limit) => Err(format!("at-most takes numbers, not `{limit}`")),
        None => Ok(limits),
    }
}

#[cfg(test)]
mod tests {
    use crate::{LessonParseError, parse_lesson};
    use kafkarium_view::lesson_model::Lesson;

    fn parse(header: &str) -> Result<Lesson, LessonParseError> {
        parse_lesson("a.md", &format!("---\n{header}\n---\n```kafkarium\nrun 1s\n```\n"))
    }

    fn lesson(header: &str) -> Lesson {
        parse(header).unwrap_or_else(|error| panic!("{header}: {error}"))
    }

    #[test]
    fn the_fields_of_other_programs_are_ignored_with_all_their_lines() {
        let lesson = lesson(
            "# A comment\ntitle: Failover\ntags:\n  - kafka\n- talks\ndate: 2026-05-04 10:30\n\
             author:\n  title: Dr\n  seed: x\n  vary: x\nmarp: true\nsize: 16:9\nteacher: Ann\n\
             style: |\n  h1 {\n    color: red\n  }\naliases: [\n  a,\n]\nseed: 7 # lucky\n  live: true",
        );
        assert_eq!((lesson.title.as_str(), lesson.seed, lesson.is_live), ("Failover", 7, true));
        assert_eq!(
            lesson.ignored_fields,
            ["tags", "date", "author", "marp", "size", "teacher", "style", "aliases"]
        );
    }

    #[test]
    fn a_header_of_our_fields_is_read_after_empty_lines_and_comments() {
        let text = "Text.\n```kafkarium\nrun 1s\n```\n";
        for start in [
            "---\n\n",
            "---\r\n  \r\n",
            "\n\n---\n\n# Four are needed.\n",
            "<!-- A talk -->\n---\n",
            "<!--\nA talk\n-->\n\n<!-- by Ann -->\n\n---\n\n",
            "# A talk\n---\n",
        ] {
            let source = format!("{start}needs: 4 brokers\n\nseed: 9\n---\n{text}");
            let lesson = parse_lesson("a.md", &source).expect(start);
            let prose = Vec::from_iter(lesson.prose().map(|paragraph| paragraph.text()));
            assert_eq!(
                (lesson.brokers, lesson.seed, prose),
                (4, 9, vec!["Text.".into()]),
                "{start}"
            );
        }

        let error =
            parse_lesson("a.md", &format!("---\n\nseed: x\n---\n{text}")).expect_err("a seed");
        assert_eq!(error.line, 3, "{error}");
    }

    #[test]
    fn our_fields_among_others_after_an_empty_line_are_named() {
        let lesson = lesson("\nauthor: Ann\nneeds: 4 brokers");
        assert_eq!(lesson.brokers, 3);
        assert!(lesson.ignored_fields[0].starts_with("needs ("), "{:?}", lesson.ignored_fields);
    }

    #[test]
    fn text_between_two_rules_is_no_header() {
        for between in ["Welcome.", "Note: it needs time", "seed: 9\n\nIt has grown."] {
            let source = format!("---\n\n{between}\n\n---\n```kafkarium\nrun 1s\n```\n");
            let lesson = parse_lesson("a.md", &source).expect(between);
            assert!(
                lesson
                    .prose()
                    .any(|text| between.ends_with(&text.text()) && !text.text().is_empty())
            );
        }
    }

    #[test]
    fn quotes_are_removed_only_around_a_whole_value() {
        for (written, title) in [
            (r#""Failover: part 1""#, "Failover: part 1"),
            ("Failover: part #1", "Failover: part #1"),
            ("'It''s #1' # a comment", "It's #1"),
            (r#""The \"zombie\"""#, r#"The "zombie""#),
            (r#""Zombies" and "ghosts""#, r#""Zombies" and "ghosts""#),
            (r#"The "zombie""#, r#"The "zombie""#),
            ("[Draft] one, two [v2]", "[Draft] one, two [v2]"),
            (">-\n  A long\n  story: part 2", "A long story: part 2"),
            ("\"A long\n  story\"", "A long story"),
        ] {
            assert_eq!(lesson(&format!("title: {written}")).title, title);
        }
        assert_eq!(lesson("seed: '7'").seed, 7);
    }

    #[test]
    fn a_list_is_the_same_as_its_items_in_one_line() {
        for header in ["racks:\n  - a\n  - \"b\"", "racks: [a, b]"] {
            assert_eq!(lesson(header).racks, "a,b");
        }
        assert_eq!(
            lesson("set:\n- num.partitions=2\n- min.insync.replicas=1").settings,
            lesson("set: num.partitions=2 min.insync.replicas=1").settings
        );
    }

    #[test]
    fn a_likely_mistake_for_one_of_our_fields_is_refused() {
        for (line, advice) in [
            ("brokers: 5", "write `needs: 5 brokers`"),
            ("Brokers: 5", "write `needs: 5 brokers`"),
            ("sead: 5", "did you mean `seed`?"),
            ("Title: a", "did you mean `title`?"),
            ("dedicated_controller: 3", "did you mean `dedicated-controllers`?"),
            ("controllers: 3", "did you mean `dedicated-controllers`?"),
            ("min.insync.replicas: 1", "write `set: min.insync.replicas=1`"),
            ("seed 7", "write `seed: 7`"),
        ] {
            let error = parse(&format!("tags:\n  - a\n{line}")).expect_err(line);
            assert!(error.line == 4 && error.reason.ends_with(advice), "{error}");
        }
    }
}
