//! The options that name local schema files, for the commands that read and write records.
//!
//! Not here: the files' formats (`kafkarium_schemas::local`), and registries (`schemas`).

use crate::cli::exit::{CliError, ExitStatus};
use clap::Args;
use kafkarium_schemas::local::{LocalSchema, SchemaFileError};
use kafkarium_schemas::{KeyOrValue, TopicSchemaFile};
use std::io::ErrorKind;
use std::path::PathBuf;

const VALUE_NAME: &str = "[TOPIC=]FILE[:MESSAGE]";

/// The options that name schema files.
#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct SchemaFileArgs {
    /// Decode and encode values without a registry: with a .proto, a descriptor set, an .avsc or a
    /// JSON schema (.json). 'orders-*' matches a prefix; repeat the option for more topics [default
    /// topic: all]
    #[arg(long, value_name = VALUE_NAME, value_parser = parse_schema_file, help_heading = "Schema files")]
    schema_file: Vec<SchemaFileArg>,
    /// Decode and encode keys with such a file
    #[arg(long, value_name = VALUE_NAME, value_parser = parse_schema_file, help_heading = "Schema files")]
    key_schema_file: Vec<SchemaFileArg>,
    #[command(flatten)]
    schema_path: SchemaPathArgs,
}

/// The option that names the folders with the files that a schema file needs.
#[derive(Debug, Clone, Args)]
#[group(skip)]
pub(crate) struct SchemaPathArgs {
    /// Search this folder first for the imports, types and references of a schema file; repeat the
    /// option for more
    #[arg(
        long,
        visible_alias = "schema-path",
        value_name = "FOLDER",
        help_heading = "Schema files"
    )]
    proto_path: Vec<PathBuf>,
}

impl SchemaPathArgs {
    /// The folders.
    ///
    /// # Errors
    /// If one does not exist.
    pub(crate) fn folders(&self) -> Result<&[PathBuf], CliError> {
        match self.proto_path.iter().find(|path| !path.is_dir()) {
            Some(path) => {
                Err(CliError::at_path(ExitStatus::NoInput, path, "there is no such folder"))
            }
            None => Ok(&self.proto_path),
        }
    }
}

/// `--schema-file` or `--key-schema-file`.
#[derive(Debug, Clone, PartialEq, Eq)]
struct SchemaFileArg {
    /// A topic's name, or a prefix and `*`.
    topics: String,
    path: PathBuf,
    message: Option<String>,
}

fn parse_schema_file(text: &str) -> Result<SchemaFileArg, String> {
    let is_name = |text: &str, signs: &str| {
        !text.is_empty()
            && text.chars().all(|sign| sign.is_ascii_alphanumeric() || signs.contains(sign))
    };

    let (topics, file) =
        text.split_once('=').filter(|(topics, _)| is_name(topics, "._-*")).unwrap_or(("*", text));
    let (path, message) = match file.rsplit_once(':').filter(|(_, message)| is_name(message, "._"))
    {
        Some((path, message)) => (path, Some(message.to_owned())),
        None => (file, None),
    };

    if path.is_empty() || topics.strip_suffix('*').unwrap_or(topics).contains('*') {
        return Err("write it as order.avsc, orders=shop.proto:Order or \
                    'orders-*=shop.proto:Order'"
            .to_owned());
    }

    // A shell does not expand it after an equals sign.
    let in_home = path.strip_prefix("~/").and_then(|rest| Some(std::env::home_dir()?.join(rest)));
    Ok(SchemaFileArg {
        topics: topics.to_owned(),
        path: in_home.unwrap_or_else(|| path.into()),
        message,
    })
}

pub(crate) fn to_cli_error(error: &SchemaFileError) -> CliError {
    let status = match error {
        SchemaFileError::Unreadable { error, .. } if error.kind() == ErrorKind::NotFound => {
            ExitStatus::NoInput
        }
        SchemaFileError::Unreadable { .. } => ExitStatus::Io,
        SchemaFileError::Invalid { .. } => ExitStatus::Usage,
    };
    CliError::new(status, error.to_string())
}

impl SchemaFileArgs {
    /// Reads the files.
    ///
    /// # Errors
    /// If one cannot be used, or two are for the same records.
    pub(crate) fn load(&self) -> Result<Vec<TopicSchemaFile>, CliError> {
        let folders = self.schema_path.folders()?;

        let mut files = Vec::new();
        for (part, args) in
            [(KeyOrValue::Value, &self.schema_file), (KeyOrValue::Key, &self.key_schema_file)]
        {
            for (index, SchemaFileArg { topics, path, message }) in args.iter().enumerate() {
                if args[..index].iter().any(|earlier| earlier.topics == *topics) {
                    let topics =
                        if topics == "*" { "all topics: write TOPIC=FILE" } else { topics };
                    return Err(CliError::usage(format!(
                        "two schema files are for the {}s of {topics}",
                        part.name()
                    )));
                }

                let schema = LocalSchema::load(path, message.as_deref(), folders);
                files.push(TopicSchemaFile::new(
                    topics.clone(),
                    part,
                    schema.map_err(|error| to_cli_error(&error))?,
                ));
            }
        }
        Ok(files)
    }

    /// Reads the files for a command with one topic.
    ///
    /// # Errors
    /// Also if an option names only other topics: its records would be written without their
    /// schema.
    pub(crate) fn load_for_topic(&self, topic: &str) -> Result<Vec<TopicSchemaFile>, CliError> {
        let files = self.load()?;
        for (part, args) in
            [(KeyOrValue::Value, &self.schema_file), (KeyOrValue::Key, &self.key_schema_file)]
        {
            if let Some(first) = args.first()
                && !files.iter().any(|file| file.applies_to(topic, part))
            {
                let part = part.name();
                let topics = &first.topics;
                return Err(CliError::usage(format!(
                    "the schema file for {part}s is for {topics}, and not for {topic}"
                )));
            }
        }
        Ok(files)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_and_message_are_optional() {
        for (text, topics, path, message) in [
            ("a.avsc", "*", "a.avsc", None),
            ("orders=api/a.proto:shop.Order", "orders", "api/a.proto", Some("shop.Order")),
            ("eu.orders-*=a.desc", "eu.orders-*", "a.desc", None),
            ("./v=1/12:00/a.proto", "*", "./v=1/12:00/a.proto", None),
        ] {
            let expected = SchemaFileArg {
                topics: topics.into(),
                path: path.into(),
                message: message.map(str::to_owned),
            };
            assert_eq!(parse_schema_file(text), Ok(expected));
        }
        for wrong in ["", "orders=", ":Order", "*-eu=a.proto"] {
            assert!(parse_schema_file(wrong).is_err(), "{wrong}");
        }
    }
}
