//! The options of `check` for its input records: values, headers and schemas.

use crate::cli::common::input::read_text_file;
use crate::cli::common::schema_files::{SchemaPathArgs, to_cli_error};
use crate::cli::exit::{CliError, ExitStatus};
use clap::Args;
use kafkarium_check::{InputTemplates, InputValues, split_templates};
use kafkarium_command::values::KeyValueArg;
use kafkarium_schemas::cache::SchemaCache;
use kafkarium_schemas::local::SchemaFiles;
use kafkarium_text::FileSizeLimit;
use std::path::{Path, PathBuf};

/// The subject of a schema for input whose topic is not named.
const UNNAMED_SUBJECT: &str = "kafkarium-check-value";

#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct CheckInputArgs {
    /// The value of the input records; {key} is the record's key. With several --reads, TOPIC=TEXT
    /// is for one of them [default: {"id":"{key}"}]
    #[arg(long, value_name = "TEXT", help_heading = "Input")]
    value: Vec<String>,
    /// A file with up to 50 such values, which are used in turn: one per line, or indented JSON.
    /// Also as TOPIC=FILE
    #[arg(long, value_name = "FILE", help_heading = "Input")]
    input: Vec<PathBuf>,
    /// Encode the input with this schema: .avsc, .proto, or .json for JSON Schema. Without values,
    /// they are made from it. Also as TOPIC=FILE
    #[arg(long, value_name = "FILE", help_heading = "Input")]
    schema: Vec<PathBuf>,
    #[command(flatten)]
    schema_path: SchemaPathArgs,
    /// A header of the input records, which can have {key}; repeat the option for more
    #[arg(long = "header", value_name = "NAME=VALUE", help_heading = "Input")]
    headers: Vec<KeyValueArg>,
    /// Put the key into this JSON field of an input without {key}, such as order.id, and prefer
    /// that field of an output
    #[arg(long = "match", value_name = "FIELD", help_heading = "Input")]
    pub field: Option<String>,
}

/// The argument for a topic without its `TOPIC=`; for `None`, the argument that names no topic.
fn argument_for<'a>(
    arguments: &[&'a str],
    reads: &[String],
    topic: Option<&str>,
) -> Result<Option<&'a str>, CliError> {
    let split = |argument: &'a str| match argument.split_once('=') {
        Some((name, rest)) if reads.len() > 1 && reads.iter().any(|read| read == name) => {
            (Some(name), rest)
        }
        _ => (None, argument),
    };

    let mut found =
        arguments.iter().map(|argument| split(argument)).filter(|(name, _)| *name == topic);
    match (found.next(), found.next()) {
        (_, Some(_)) => Err(CliError::usage(
            "a topic takes one --value, --input or --schema: put several values into a file",
        )),
        (first, None) => Ok(first.map(|(_, rest)| rest)),
    }
}

impl CheckInputArgs {
    /// Whether the user has described any input.
    pub(super) fn is_given(&self) -> bool {
        self.value.len() + self.input.len() + self.schema.len() + self.headers.len() > 0
            || self.field.is_some()
    }

    /// Reads the files, and registers the schemas.
    pub(super) fn load(
        &self,
        reads: &[String],
        schemas: &SchemaCache,
    ) -> Result<InputValues, CliError> {
        let of_topic =
            |topic: &String| Ok((topic.clone(), self.load_templates(reads, Some(topic), schemas)?));
        Ok(InputValues {
            by_topic: reads.iter().map(of_topic).collect::<Result<_, CliError>>()?,
            common: match reads {
                [] => self.load_templates(reads, None, schemas)?,
                _ => InputTemplates::new(Vec::new(), None, None).map_err(CliError::internal)?,
            },
            headers: self
                .headers
                .iter()
                .map(|header| (header.key.clone(), header.value.clone()))
                .collect(),
        })
    }

    /// The templates of the input values for `topic`, or for all topics if it is `None`. A schema
    /// is registered, and gives a sample value if neither `--value` nor `--input` has one.
    fn load_templates(
        &self,
        reads: &[String],
        topic: Option<&str>,
        schemas: &SchemaCache,
    ) -> Result<InputTemplates, CliError> {
        let values: Vec<&str> = self.value.iter().map(String::as_str).collect();
        let [inputs, files] = [&self.input, &self.schema]
            .map(|paths| paths.iter().map(|path| path.to_str()).collect());
        let not_text =
            || CliError::usage("the names of the files of --input and --schema have to be UTF-8");
        let (inputs, files): (Vec<&str>, Vec<&str>) =
            Option::zip(inputs, files).ok_or_else(not_text)?;

        let source = |topic| {
            Ok::<_, CliError>((
                argument_for(&values, reads, topic)?,
                argument_for(&inputs, reads, topic)?,
            ))
        };
        // The arguments for this topic override those that name no topic.
        let own = source(topic)?;
        let shared = source(None)?;
        let mut templates = match if own == (None, None) { shared } else { own } {
            (Some(_), Some(_)) => return Err(CliError::usage("use --value or --input, not both")),
            (_, Some(path)) => read_templates(Path::new(path))?,
            (value, None) => value.map(str::to_owned).into_iter().collect(),
        };

        let mut serializer = None;
        if let Some(path) = argument_for(&files, reads, topic)?
            .or(argument_for(&files, reads, None)?)
            .map(Path::new)
        {
            let subject =
                topic.map_or(UNNAMED_SUBJECT.to_owned(), |topic| format!("{topic}-value"));
            let sample = register_schema(path, self.schema_path.folders()?, &subject, schemas)?;
            if templates.is_empty() {
                let no_sample = |reason| {
                    format!("no value can be made from it ({reason}): use --value or --input")
                };
                templates.push(sample.map_err(|reason| {
                    CliError::at_path(ExitStatus::Usage, path, no_sample(reason))
                })?);
            }
            serializer = Some(schemas.fetch_serializer(&subject).map_err(CliError::internal)?);
        }

        InputTemplates::new(templates, self.field.clone(), serializer).map_err(CliError::usage)
    }
}

fn read_templates(path: &Path) -> Result<Vec<String>, CliError> {
    let templates = split_templates(&read_text_file(path, FileSizeLimit::RECORD_VALUES)?.text);
    let templates = templates
        .and_then(|all| if all.is_empty() { Err("it has no records".to_owned()) } else { Ok(all) });
    templates.map_err(|reason| CliError::at_path(ExitStatus::Usage, path, reason))
}

/// Registers the schema of a file with its imports. Returns an example value, or why there is none.
fn register_schema(
    path: &Path,
    import_paths: &[PathBuf],
    subject: &str,
    schemas: &SchemaCache,
) -> Result<Result<String, String>, CliError> {
    let invalid = |reason: String| CliError::at_path(ExitStatus::Usage, path, reason);
    let files =
        SchemaFiles::load(path, None, import_paths).map_err(|error| to_cli_error(&error))?;
    let schema = files.parse().map_err(invalid)?;
    schemas.register_files(subject, &files).map_err(invalid)?;
    Ok(schema
        .sample(&files.root.schema)
        .map(|sample| sample.to_string())
        .map_err(|error| error.to_string()))
}
