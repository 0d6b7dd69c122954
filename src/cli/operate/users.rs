//! `kafkarium users add`: sets the SCRAM password of a user.
//!
//! Invariant: a password comes from standard input or a file, never from the command line, which
//! other users of the machine can read.
//!
//! Not here: the requests (`kafkarium_net::scram_users`).

use crate::cli::common::input;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::reply::ReplyPrinter;
use clap::{Args, ValueEnum};
use kafkarium_client::sasl::NewScramCredential;
use kafkarium_client::sasl::SaslMechanism;
use kafkarium_client::secret::Secret;
use kafkarium_net::scram_users::{DEFAULT_ITERATIONS, PasswordScope};
use kafkarium_text::{FileSizeLimit, read_utf8_file, read_whole_utf8};
use std::io::{ErrorKind, IsTerminal};
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};

/// Add a user or change a password, which is read from standard input
#[derive(Debug, Args)]
pub(super) struct AddUserArgs {
    /// The user
    name: String,
    /// Read the password from a file
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Set the password only for this SASL mechanism [default: SCRAM-SHA-512, and each that the
    /// user has]
    #[arg(long, value_enum)]
    mechanism: Option<ScramMechanismArg>,
    /// The number of SCRAM iterations
    #[arg(long, value_name = "N", default_value_t = DEFAULT_ITERATIONS)]
    iterations: NonZeroU32,
}

/// The SCRAM mechanisms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ScramMechanismArg {
    /// SCRAM-SHA-256
    #[value(name = "SCRAM-SHA-256")]
    Sha256,
    /// SCRAM-SHA-512
    #[value(name = "SCRAM-SHA-512")]
    Sha512,
}

impl ScramMechanismArg {
    fn mechanism(self) -> SaslMechanism {
        match self {
            ScramMechanismArg::Sha256 => SaslMechanism::ScramSha256,
            ScramMechanismArg::Sha512 => SaslMechanism::ScramSha512,
        }
    }
}

/// The password, without the end of its line.
fn read_password(file: Option<&PathBuf>) -> Result<Secret, CliError> {
    let text = match file {
        Some(path) => {
            read_utf8_file(path, FileSizeLimit::SETTINGS).map_err(|error| match error.kind() {
                ErrorKind::FileTooLarge => input::read_error(path, &error),
                _ => CliError::at_path(ExitStatus::NoInput, path, error),
            })?
        }
        None if std::io::stdin().is_terminal() => {
            let how = "the password is read from standard input or --password-file: `pass show \
                       app | kafkarium users add app`";
            return Err(CliError::usage(how));
        }
        None => read_whole_utf8(std::io::stdin(), FileSizeLimit::SETTINGS)
            .map_err(|error| input::read_error(Path::new(input::STDIN_NAME), &error))?,
    };
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(CliError::usage("the password is empty")),
        text => Ok(Secret::from(text)),
    }
}

impl AddUserArgs {
    /// Reads the password, and sets it.
    pub(super) fn run(&self, cluster: &ConnectionArgs, printer: ReplyPrinter) -> CliResult {
        cluster.check_writable()?;
        let (mechanism, scope) = match self.mechanism {
            Some(named) => (named.mechanism(), PasswordScope::NamedMechanism),
            None => (SaslMechanism::ScramSha512, PasswordScope::AllMechanisms),
        };
        let new = NewScramCredential {
            user: self.name.clone(),
            mechanism,
            password: read_password(self.password_file.as_ref())?,
        };
        printer.print(cluster.connect()?.set_scram_password_for(&new, self.iterations, scope))
    }
}
