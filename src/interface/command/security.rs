//! Commands for secured clusters: the brokers' certificates, and the passwords of users.
//!
//! Not here: the users' rights.

use super::access::ScramUserCommand;
use super::broker_selector::BrokerSelector;
use super::command_line::CommandLine;
use clap::Subcommand;

/// The subcommands of `cert`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum CertCommand {
    /// Let a broker's certificate expire
    Expire {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Give a broker a valid certificate
    Renew {
        /// The brokers.
        #[command(flatten)]
        who: BrokerSelector,
    },
    /// Replace the certificates and keys of all brokers
    Rotate,
}

/// The subcommands of `user`.
#[derive(Debug, Clone, PartialEq, Eq, Subcommand)]
pub enum UserLoginFaultCommand {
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
    /// The subcommands that work on any cluster.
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

impl UserLoginFaultCommand {
    /// The user; empty: all of them.
    pub fn user_name(&self) -> &str {
        match self {
            UserLoginFaultCommand::Lock { name }
            | UserLoginFaultCommand::Password { name }
            | UserLoginFaultCommand::Restore { name }
            | UserLoginFaultCommand::Scram(ScramUserCommand::Remove { name }) => name,
            UserLoginFaultCommand::Scram(ScramUserCommand::List) => "",
        }
    }

    /// The command that reverts this one.
    pub fn undo_command(&self) -> Option<UserLoginFaultCommand> {
        match self {
            UserLoginFaultCommand::Lock { name } | UserLoginFaultCommand::Password { name } => {
                Some(UserLoginFaultCommand::Restore { name: name.clone() })
            }
            UserLoginFaultCommand::Restore { .. } | UserLoginFaultCommand::Scram(_) => None,
        }
    }

    pub(super) fn to_line(&self) -> CommandLine {
        let verb = match self {
            UserLoginFaultCommand::Lock { .. } => "user lock",
            UserLoginFaultCommand::Password { .. } => "user password",
            UserLoginFaultCommand::Restore { .. } => "user restore",
            UserLoginFaultCommand::Scram(command) => return command.to_line(),
        };
        CommandLine::new(verb).arg(self.user_name())
    }
}
