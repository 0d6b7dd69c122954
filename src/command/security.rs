//! Commands for secured clusters: the brokers' certificates, and the passwords of users.
//!
//! Not here: the users' rights.

use super::access::ScramUserCommand;
use super::broker_selector::BrokerSelector;
use super::display::CommandLine;
use clap::Subcommand;

/// Verbs about certificates.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum CertCommand {
    /// Let a broker's certificate expire
    Expire {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Give a broker a valid certificate
    Renew {
        /// Which brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Replace the certificates and keys of all brokers
    Rotate,
}

/// Verbs about the users of a secured cluster.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum UserAccountCommand {
    /// Lock a user
    Lock {
        /// The user
        #[arg(value_name = "USER")]
        name: String,
    },
    /// Change a user's password
    Password {
        /// The user
        #[arg(value_name = "USER")]
        name: String,
    },
    /// Unlock a user, with the password in its settings
    Restore {
        /// The user
        #[arg(value_name = "USER")]
        name: String,
    },
    /// What can be done with the users of any cluster.
    #[command(flatten)]
    Scram(ScramUserCommand),
}

impl CertCommand {
    /// The brokers whose certificates the command changes; `None`: all.
    pub(crate) fn selector_mut(&mut self) -> Option<&mut BrokerSelector> {
        match self {
            CertCommand::Expire { who } | CertCommand::Renew { who } => Some(who),
            CertCommand::Rotate => None,
        }
    }

    /// The command that reverts this one.
    pub fn undo_command(&self) -> Option<CertCommand> {
        match self {
            CertCommand::Expire { who } => Some(CertCommand::Renew { who: who.clone() }),
            CertCommand::Renew { .. } | CertCommand::Rotate => None,
        }
    }

    pub(super) fn to_line(&self) -> CommandLine {
        match self {
            CertCommand::Expire { who } => CommandLine::new("cert expire").with_words(who),
            CertCommand::Renew { who } => CommandLine::new("cert renew").with_words(who),
            CertCommand::Rotate => CommandLine::new("cert rotate"),
        }
    }
}

impl UserAccountCommand {
    /// The user; empty: all of them.
    pub fn user_name(&self) -> &str {
        match self {
            UserAccountCommand::Lock { name }
            | UserAccountCommand::Password { name }
            | UserAccountCommand::Restore { name }
            | UserAccountCommand::Scram(ScramUserCommand::Remove { name }) => name,
            UserAccountCommand::Scram(ScramUserCommand::List) => "",
        }
    }

    /// The command that reverts this one.
    pub fn undo_command(&self) -> Option<UserAccountCommand> {
        match self {
            UserAccountCommand::Lock { name } | UserAccountCommand::Password { name } => {
                Some(UserAccountCommand::Restore { name: name.clone() })
            }
            UserAccountCommand::Restore { .. } | UserAccountCommand::Scram(_) => None,
        }
    }

    pub(super) fn to_line(&self) -> CommandLine {
        let verb = match self {
            UserAccountCommand::Lock { .. } => "user lock",
            UserAccountCommand::Password { .. } => "user password",
            UserAccountCommand::Restore { .. } => "user restore",
            UserAccountCommand::Scram(command) => return command.to_line(),
        };
        CommandLine::new(verb).arg(self.user_name())
    }
}
