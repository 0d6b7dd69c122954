//! `kafkarium acls remove` in a terminal first shows the ACLs and asks; in a script it does not.
//!
//! Not here: the requests (`kafkarium_admin::acls`).

use crate::cli::common::input;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use clap::Args;
use kafkarium_admin::acls;
use kafkarium_command::access::AclChangeArgs;

// clap would show a doc comment in place of the command's summary.
#[derive(Debug, Args)]
pub(super) struct ConfirmationArgs {
    /// Do not ask for confirmation
    #[arg(long)]
    pub(super) yes: bool,
}

/// Shows the ACLs that would be removed, and asks for confirmation.
pub(super) fn confirm_removal(cluster: &ConnectionArgs, change: &AclChangeArgs) -> CliResult {
    cluster.check_writable()?;
    let matching =
        acls::preview_removal(change, &mut cluster.connect()?).map_err(CliError::failed)?;
    if matching.is_empty() {
        // The command itself reports it.
        return Ok(());
    }
    let question = format!(
        "Clients that need these ACLs are refused without them:\n{matching}\nType yes to \
         remove them: "
    );
    if input::confirm(&question)? { Ok(()) } else { Err(CliError::failed("nothing was removed")) }
}
