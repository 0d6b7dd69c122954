//! The users in the JAAS configurations of brokers: `user_NAME="PASSWORD"` of Kafka's
//! `PlainLoginModule`.
//!
//! They become SCRAM users, because the brokers check PLAIN logins against those. So they can use
//! every listener.

use super::settings::{BrokerSetting, BrokerSettings};
use crate::options::ClusterOptions;
use crate::security::state::add_anonymous_super_user;
use kafkarium_base::config::ClusterConfig;
use kafkarium_client::secret::Secret;
use kafkarium_net::client_config::jaas::{self, JaasConfig};
use kafkarium_net::client_config::read_text_file;
use std::path::Path;

/// The key of the setting that names a JAAS file. Kafka has it as a property of Java.
pub(super) const JAAS_FILE: &str = "java.security.auth.login.config";
/// The prefix of the JAAS options with users. A setting with such a key is one user.
pub(super) const USER_PREFIX: &str = "user_";
/// The login modules of Kafka that brokers can do without.
const KNOWN_MODULES: [&str; 3] = ["OAuthBearerLoginModule", "PlainLoginModule", "ScramLoginModule"];

/// Applies the JAAS settings that are for all listeners.
pub(super) fn apply_general(options: &mut ClusterOptions, settings: &mut BrokerSettings) {
    for user in settings.take_where(|key| key.starts_with(USER_PREFIX)) {
        let name = &user.key[USER_PREFIX.len()..];
        add_user(name, user.value.as_str().into(), &user, options, settings);
    }
    if let Some(line) = settings.take("sasl.jaas.config") {
        apply_line(&line, options, settings);
    }

    let Some(file) = settings.take(JAAS_FILE) else { return };
    let text = read_text_file(Path::new(&file.value)).map_err(|error| error.to_string());
    match text.and_then(|text| jaas::parse_file(&text)) {
        Ok(sections) => {
            // A section for one listener is `NAME.KafkaServer`. The others are for the broker's own
            // clients.
            for (_, login) in sections.iter().filter(|(name, _)| name.ends_with("KafkaServer")) {
                apply_login(login, &file, options, settings);
            }
        }
        Err(reason) => settings.refuse(&file, format!("{}: {reason}", file.value)),
    }
}

/// Applies a `sasl.jaas.config`.
pub(super) fn apply_line(
    line: &BrokerSetting,
    options: &mut ClusterOptions,
    settings: &mut BrokerSettings,
) {
    match jaas::parse(&line.value) {
        Ok(login) => apply_login(&login, line, options, settings),
        Err(reason) => settings.refuse(line, reason),
    }
}

fn apply_login(
    login: &JaasConfig,
    origin: &BrokerSetting,
    options: &mut ClusterOptions,
    settings: &mut BrokerSettings,
) {
    let class =
        login.module.strip_prefix("org.apache.kafka.").and_then(|name| name.rsplit('.').next());
    if !class.is_some_and(|class| KNOWN_MODULES.contains(&class)) {
        let reason = "the brokers cannot run its login module: use Kafka's PlainLoginModule with \
                      user_NAME=\"PASSWORD\", or `kafkarium users add`";
        settings.refuse(origin, reason);
        return;
    }

    // `username` and `password` are the broker's login at other brokers, which it does not need
    // here.
    for (option, password) in &login.options {
        if let Some(user) = option.strip_prefix(USER_PREFIX) {
            add_user(user, password.clone(), origin, options, settings);
        }
    }
}

fn add_user(
    user: &str,
    password: Secret,
    origin: &BrokerSetting,
    options: &mut ClusterOptions,
    settings: &mut BrokerSettings,
) {
    if user.is_empty() || password.reveal().is_empty() {
        settings.refuse(origin, "each user needs a name and a password");
        return;
    }

    let earlier = options.users.insert(user.to_owned(), password.clone());
    if earlier.is_some_and(|earlier| earlier != password) {
        settings.refuse(
            origin,
            format!("{user} has another password on another listener: a user has one for all"),
        );
    }
}

/// Refuses ACL settings under which the cluster could not create the users. It does that without a
/// login.
pub(super) fn check_provisioning(
    options: &ClusterOptions,
    config: &ClusterConfig,
    settings: &mut BrokerSettings,
) {
    if options.users.is_empty()
        || !config.has_authorizer
        || config.access.allow_everyone_if_no_acl_found
    {
        return;
    }

    let mut super_users = config.access.super_users.clone();
    let is_added = add_anonymous_super_user(options, &mut super_users).is_ok();
    if !(is_added && super_users.contains("User:ANONYMOUS")) {
        settings.refuse_at(
            "super.users",
            "add User:ANONYMOUS: the cluster creates its users through a plain listener",
        );
    }
}
