//! Messages that name the right that a connection's user lacks, and the command that grants it.

use crate::account::SaslCredentialSource;
use crate::config::ConnectionConfig;
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_command::quote_word;
use kafkarium_protocol::error::ErrorCode;

impl ConnectionConfig {
    /// The command of Kafka's own tool that grants a right to this connection's user.
    pub fn acl_grant_command(&self, right: &RequiredAcl) -> String {
        let RequiredAcl { operation, resource } = right;
        let principal = quote_word(&format!("User:{}", self.user_name().unwrap_or("NAME")));
        let server = self.kafka_tool_options();
        let options = resource.kafka_acls_options();
        format!(
            "kafka-acls.sh --bootstrap-server {server} --add --allow-principal {principal} \
             --operation {operation} {options}"
        )
    }

    /// An error message that names a missing right and how to get it.
    pub fn denial_message(&self, right: &RequiredAcl) -> String {
        let principal = self.user_name().unwrap_or("this user");
        let code = right.resource.authorization_error();
        format!(
            "{principal} lacks the right {right} ({code}). An administrator gives it:\n  {}",
            self.acl_grant_command(right)
        )
    }

    /// The error of a producer or consumer of a topic, with the missing right by its name: on the
    /// topic, or on its group if it has one. An error about the cluster, when a producer may not
    /// write to a topic, concerns its producer id (KIP-679), not its user.
    pub fn explain_denial(
        &self,
        reason: String,
        code: Option<ErrorCode>,
        topic_acl: RequiredAcl,
        group: Option<&str>,
    ) -> String {
        let (code, missing) = match (code, group) {
            (Some(code @ ErrorCode::GroupAuthorizationFailed), Some(group)) => {
                (code, RequiredAcl::group_read(group))
            }
            (
                Some(
                    code @ (ErrorCode::TopicAuthorizationFailed
                    | ErrorCode::ClusterAuthorizationFailed),
                ),
                _,
            ) => (code, topic_acl),
            _ => return reason,
        };
        // The new text has the code's name too.
        let context = reason.rsplit_once(code.name()).map_or("", |(context, _)| context);
        format!("{context}{}", self.denial_message(&missing))
    }

    /// The user's name, if it is known here: only the cluster knows the user of a token or a
    /// certificate.
    fn user_name(&self) -> Option<&str> {
        match self.account.as_deref().map(|account| &account.source) {
            Some(SaslCredentialSource::Password { user, is_delegation_token: false, .. }) => {
                Some(user)
            }
            None if self.tls.is_none() => Some("ANONYMOUS"),
            _ => None,
        }
    }
}
