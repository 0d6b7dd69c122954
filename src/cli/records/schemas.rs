//! `kafkarium schemas …`: lists, shows and registers the schemas of a schema registry.
//!
//! Not here: the requests (`kafkarium_schemas::cache`), and the option that names the registry
//! (`schemas`).

use crate::cli::common::input;
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::with_wait_notice;
use crate::cli::common::schema_files::{SchemaPathArgs, to_cli_error};
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::registry_url::RegistryUrlArgs;
use clap::{Args, Subcommand, ValueEnum};
use kafkarium_schemas::cache::SchemaCache;
use kafkarium_schemas::local::{SchemaFileError, SchemaFiles, type_of_file};
use kafkarium_schemas::{Json, RawSchema, SchemaReference, SchemaType};
use kafkarium_text::FileSizeLimit;
use std::path::{Path, PathBuf};

/// Arguments of `schemas`.
#[derive(Debug, Args)]
pub(crate) struct SchemasArgs {
    #[command(flatten)]
    cluster: ConnectionArgs,
    #[command(flatten)]
    registry: RegistryUrlArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    output: OutputFormat,
    #[command(subcommand)]
    command: SchemasCommand,
}

#[derive(Debug, Subcommand)]
enum SchemasCommand {
    /// List the subjects with their latest versions
    #[command(visible_alias = "ls")]
    List,
    /// Print a schema of a subject
    Show {
        /// The subject
        subject: String,
        /// The version [default: the latest]
        #[arg(long, value_name = "N")]
        version: Option<u32>,
    },
    /// Register a schema as the next version of a subject, unless the subject has it
    Register {
        /// The subject, as orders-value for the values of the topic orders
        subject: String,
        /// The file with the schema; - reads standard input
        #[arg(default_value = "-")]
        file: PathBuf,
        /// The schema's format [default: by the file's extension: .avsc, .json or .proto]
        #[arg(long = "type", value_enum, value_name = "TYPE")]
        kind: Option<SchemaTypeArg>,
        /// A schema that it imports, by its name there; repeat the option for more [default: the
        /// files that it names are registered too; default version: the latest]
        #[arg(long = "reference", value_name = "NAME=SUBJECT[:VERSION]", value_parser = parse_reference)]
        references: Vec<ReferenceArg>,
        #[command(flatten)]
        schema_path: SchemaPathArgs,
    },
}

/// `--type`.
#[derive(Debug, Clone, Copy, ValueEnum)]
enum SchemaTypeArg {
    /// Avro
    Avro,
    /// JSON Schema
    Json,
    /// Protobuf
    Protobuf,
}

/// `--reference`.
#[derive(Debug, Clone)]
struct ReferenceArg {
    name: String,
    subject: String,
    version: Option<u32>,
}

fn parse_reference(text: &str) -> Result<ReferenceArg, String> {
    let (name, target) =
        text.split_once('=').ok_or("write NAME=SUBJECT, as customer.proto=customer")?;
    let numbered = target
        .rsplit_once(':')
        .and_then(|(subject, version)| Some((subject, Some(version.parse().ok()?))));
    let (subject, version) = numbered.unwrap_or((target, None));
    Ok(ReferenceArg { name: name.to_owned(), subject: subject.to_owned(), version })
}

/// The number in a field of the registry's response.
fn number_in(response: &Json, field: &str) -> i64 {
    response.get(field).and_then(Json::as_i64).unwrap_or_default()
}

/// `orders-value: version 2, id 7, AVRO`
fn describe_version(version: &Json) -> String {
    let subject = version.get_str("subject").unwrap_or_default();
    let kind = version.get_str("schemaType");
    let number = number_in(version, "version");
    let id = number_in(version, "id");
    format!("{subject}: version {number}, id {id}, {}", kind.unwrap_or(SchemaType::Avro.name()))
}

impl SchemasArgs {
    /// Sends the requests and prints the result.
    pub(crate) fn run(&self) -> CliResult {
        with_wait_notice(
            || "the schema registry has not answered every request".to_owned(),
            || self.send_requests(),
        )
    }

    /// Runs the subcommand on the schema registry, and prints its result.
    fn send_requests(&self) -> CliResult {
        let registry = self.registry.build_schema_cache_or_default(&self.cluster)?;

        match &self.command {
            SchemasCommand::List => {
                let subjects = registry.list_subjects().map_err(CliError::failed)?;
                if subjects.is_empty() {
                    output::print_notice("The registry has no subjects.");
                }
                subjects.iter().try_for_each(|subject| {
                    let version =
                        registry.fetch_version(subject, None).map_err(CliError::failed)?;
                    self.print(&version, &describe_version(&version))
                })
            }
            SchemasCommand::Show { subject, version } => {
                let version =
                    registry.fetch_version(subject, *version).map_err(CliError::failed)?;
                self.print(&version, version.get_str("schema").unwrap_or_default())
            }
            SchemasCommand::Register { subject, file, kind, references, schema_path } => {
                self.cluster.check_writable()?;
                self.registry.check_default_registry(&self.cluster, &registry)?;
                let files =
                    read_schema(file, *kind, references, schema_path.folders()?, &registry)?;
                let versions =
                    registry.register_files(subject, &files).map_err(CliError::failed)?;

                for import in &files.removed_imports {
                    output::print_notice(&format!(
                        "The import {import} is not found, so the schema has no custom options: \
                         --proto-path names its folder."
                    ));
                }

                let (version, imports) = versions.split_last().expect("the schema itself is one");
                imports.iter().for_each(|import| output::print_notice(&describe_version(import)));
                self.print(version, &describe_version(version))
            }
        }
    }

    fn print(&self, json: &Json, text: &str) -> CliResult {
        match self.output {
            OutputFormat::Text => output::print_text(text),
            OutputFormat::Json => output::print_text(&json.to_string()),
        }
    }
}

/// Reads a schema from a file, or from standard input for `-`. The imports of a regular file are
/// loaded too, unless `references` names them in the registry.
fn read_schema(
    file: &Path,
    kind: Option<SchemaTypeArg>,
    references: &[ReferenceArg],
    import_paths: &[PathBuf],
    registry: &SchemaCache,
) -> Result<SchemaFiles, CliError> {
    let kind = match kind {
        Some(SchemaTypeArg::Avro) => SchemaType::Avro,
        Some(SchemaTypeArg::Json) => SchemaType::Json,
        Some(SchemaTypeArg::Protobuf) => SchemaType::Protobuf,
        None => (type_of_file(file)).ok_or_else(|| {
            CliError::usage("the schema's format is unknown: use --type avro, json or protobuf")
        })?,
    };

    if references.is_empty() && file.is_file() {
        return SchemaFiles::load(file, Some(kind), import_paths).map_err(|error| match error {
            // The exit code of a schema that the registry refuses.
            SchemaFileError::Invalid { .. } => CliError::failed(error),
            SchemaFileError::Unreadable { .. } => to_cli_error(&error),
        });
    }

    let schema = if file.as_os_str() == "-" {
        input::read_stdin_text(FileSizeLimit::SCHEMA)?
    } else {
        input::read_text_file(file, FileSizeLimit::SCHEMA)?.text
    };
    let resolve = |ReferenceArg { name, subject, version }: &ReferenceArg| {
        let found = registry.fetch_version(subject, *version).map_err(CliError::failed)?;
        let version = i32::try_from(number_in(&found, "version")).map_err(CliError::failed)?;
        Ok(SchemaReference { name: name.clone(), subject: subject.clone(), version })
    };
    let references = references.iter().map(resolve).collect::<Result<_, CliError>>()?;
    let root = RawSchema { references, ..RawSchema::from_text(kind, schema) };
    Ok(SchemaFiles { imports: Vec::new(), root, removed_imports: Vec::new() })
}
