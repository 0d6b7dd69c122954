//! Kafka's broker settings from a `server.properties`, from the variables of its container images,
//! and from `--set`.
//!
//! Kafka's settings describe one node. All brokers are in one process here, so they describe broker
//! 1, and the others get the next ports, unless there is a file for each node.
//!
//! Invariants: each setting but those for ZooKeeper is applied, listed as one without effect, or
//! refused. One error has all refusals. No message contains a value that may be secret.
//!
//! Not here: the meaning of the settings that the engine reads (`base/static_config.rs`).

mod declared_listeners;
mod files;
mod listeners;
mod logins;
mod nodes;
mod settings;
#[cfg(test)]
mod tests;
mod variables;

pub use files::read_config_files;
pub use nodes::{ClusterNodes, DeclaredListener, PublishedListener};
pub use settings::{BrokerSettings, SettingsError};
pub use variables::{ContainerFiles, unused_variables_warning};

use crate::StartMessages;
use crate::options::{ClusterOptions, InitialTopic};
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table::{AUTHORIZER, find_config_def, split_list};
use kafkarium_base::static_config::{StaticConfigError, has_no_effect, set_static_config};
use kafkarium_command::values::KeyValueArg;
use settings::BrokerSetting;

/// Settings that name a Java class which decides something, with the classes whose behaviour the
/// brokers have.
const PLUGIN_SETTINGS: [(&str, &[&str]); 7] = [
    ("alter.config.policy.class.name", &[]),
    ("client.quota.callback.class", &[]),
    ("create.topic.policy.class.name", &[]),
    ("principal.builder.class", &["DefaultKafkaPrincipalBuilder"]),
    (
        "sasl.server.callback.handler.class",
        &[
            "OAuthBearerUnsecuredValidatorCallbackHandler",
            "OAuthBearerValidatorCallbackHandler",
            "PlainServerCallbackHandler",
            "ScramServerCallbackHandler",
        ],
    ),
    ("security.providers", &[]),
    ("ssl.engine.factory.class", &["DefaultSslEngineFactory"]),
];

/// Features that the brokers do not have.
const MISSING_FEATURES: [(&str, &str); 2] = [
    ("remote.log.storage.system.enable", "tiered storage"),
    ("transaction.two.phase.commit.enable", "two-phase commits"),
];

/// Settings that need at least as many brokers as their value.
const REPLICATION_FACTORS: [&str; 4] = [
    "default.replication.factor",
    "offsets.topic.replication.factor",
    "share.coordinator.state.topic.replication.factor",
    "transaction.state.log.replication.factor",
];

/// The authorizers of clusters with ZooKeeper, which have the rules of the standard one.
const ZOOKEEPER_AUTHORIZERS: [&str; 2] =
    ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];
/// The prefixes of names that configure what surrounds a broker of Kafka: its JVM, its image,
/// ZooKeeper, or a vendor's additions.
const ENVIRONMENT_PREFIXES: &str = "broker.id.generation confluent. controller.password controller.user daemon. debug \
     enable.kraft gc.log heap.opts home inter.broker. jmx. jvm. kraft. log.message.format. log4j \
     opts reserved.broker. rest. schema.registry. tools.log4j version zookeeper.";
/// The longest cluster id. Kafka's own have 22 characters.
const CLUSTER_ID_LENGTH_MAX: usize = 64;

/// Applies the settings of `--set` that are in `options.settings`.
///
/// # Errors
/// All settings that cannot work.
pub fn apply_own_settings(
    options: ClusterOptions,
    messages: &mut StartMessages,
) -> Result<ClusterOptions, SettingsError> {
    apply_settings(options, BrokerSettings::default(), messages)
}

/// Applies the settings of a file and of variables, and over them those in `options.settings`. The
/// result keeps only the settings for the engine there, and `messages` lists those without effect.
///
/// # Errors
/// All settings that cannot work.
pub fn apply_settings(
    mut options: ClusterOptions,
    mut settings: BrokerSettings,
    messages: &mut StartMessages,
) -> Result<ClusterOptions, SettingsError> {
    settings.add_options(std::mem::take(&mut options.settings));
    note_default_min_isr(&options, &settings, messages);
    settings.complete_listeners(options.first_port);
    apply_node_settings(&mut options, &mut settings);
    check_replication_factors(options.brokers, &mut settings);
    options.topics.extend(take_topics(&mut settings));
    listeners::apply(&mut options, &mut settings);
    messages.notices.extend(options.keep_anonymous_on_loopback());

    // The remaining settings are for the engine, and are tried on a configuration of it.
    let mut scratch = ClusterConfig::for_timing(options.timing, "", usize::from(options.brokers));
    for setting in settings.take_all() {
        let is_imported = setting.is_imported();
        let Some(setting) = check_engine_setting(setting, &mut scratch, &mut settings) else {
            continue;
        };
        if is_imported {
            options.imported_keys.push(setting.key.clone());
        }
        options.settings.push(setting);
    }

    logins::check_provisioning(&options, &scratch, &mut settings);
    settings.finish(messages)?;
    Ok(options)
}

/// Names our default of `min.insync.replicas`, if a cluster that was configured for Kafka gets it
/// and Kafka has another one.
fn note_default_min_isr(
    options: &ClusterOptions,
    settings: &BrokerSettings,
    messages: &mut StartMessages,
) {
    const NAME: &str = "min.insync.replicas";
    let defaults = ClusterConfig::for_timing(options.timing, "", usize::from(options.brokers));
    let ours = defaults.min_insync_replicas;
    let is_for_kafka = settings.nodes.is_some() || settings.describes_node();

    if is_for_kafka && ours != 1 && settings.get(NAME).is_none() {
        messages.notices.push(format!(
            "{NAME} is {ours} here, and 1 in Kafka: for Kafka's value, add --set {NAME}=1"
        ));
    }
}

/// The number of brokers of the cluster that the settings of a file or of variables belong to.
/// `None`: they do not describe a node.
pub fn implied_broker_count(settings: &BrokerSettings) -> Option<u8> {
    if let Some(nodes) = &settings.nodes {
        return u8::try_from(nodes.ids.len()).ok();
    }

    let replicas =
        REPLICATION_FACTORS.iter().filter_map(|name| settings.get(name)?.value.trim().parse().ok());
    let count = voter_count(settings).or(settings.describes_node().then_some(1))?;
    Some(replicas.fold(count, u8::max).min(ClusterOptions::MAX_BROKERS))
}

fn voter_count(settings: &BrokerSettings) -> Option<u8> {
    let lists = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"]
        .map(|name| settings.get(name));
    let count = lists
        .into_iter()
        .flatten()
        .map(|list| split_list(&list.value).count())
        .find(|count| *count > 0)?;
    Some(u8::try_from(count).unwrap_or(u8::MAX))
}

/// Takes the voters from the settings, unless an option names them.
fn apply_controllers(options: &mut ClusterOptions, settings: &BrokerSettings) {
    if options.controllers.is_some() || options.dedicated_controllers.is_some() {
        return;
    }

    match &settings.nodes {
        None => options.controllers = voter_count(settings).map(|count| count.min(options.brokers)),
        Some(nodes) if nodes.controllers.is_empty() => {}
        Some(nodes) => {
            let combined = nodes.controllers.iter().filter(|id| nodes.ids.contains(id)).count();
            options.controllers = u8::try_from(combined).ok();
            options.dedicated_controllers = u8::try_from(nodes.controllers.len() - combined).ok();
            options.controller_ids.clone_from(&nodes.controllers);
        }
    }
}

/// Applies the settings about the node's identity and roles.
fn apply_node_settings(options: &mut ClusterOptions, settings: &mut BrokerSettings) {
    apply_controllers(options, settings);
    options.broker_ids = settings.nodes.as_ref().map(|nodes| nodes.ids.clone()).unwrap_or_default();
    for name in [
        "controller.quorum.voters",
        "controller.quorum.bootstrap.servers",
        "inter.broker.listener.name",
    ] {
        settings.take(name);
    }

    for name in ["node.id", "broker.id"] {
        if let Some(id) = settings.take(name)
            && id.value.trim() != "1"
            && settings.nodes.is_none()
        {
            settings.ignore_because(&id, "the ids begin at 1");
        }
    }
    if let Some(roles) = settings.take("process.roles")
        && split_list(&roles.value).eq(["controller"])
    {
        settings.refuse(
            &roles,
            "this node has no broker: use the settings of a broker, which start the controllers \
             too",
        );
    }

    if let Some(rack) = settings.take("broker.rack") {
        // A compose file has one for each broker.
        let has_all =
            options.brokers == 1 || split_list(&rack.value).count() == usize::from(options.brokers);
        match rack.value.parse() {
            Ok(racks) if has_all && options.racks.is_none() => options.racks = Some(racks),
            _ => settings.ignore_because(&rack, "use --racks"),
        }
    }

    for name in ["log.dirs", "log.dir", "metadata.log.dir"] {
        if let Some(folder) = settings.take(name) {
            settings.note_unneeded(&folder);
        }
    }

    if let Some(id) = settings.take("cluster.id") {
        let text = id.value.trim();
        let is_plain =
            text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_+/=.".contains(&byte));
        if is_plain && (1..=CLUSTER_ID_LENGTH_MAX).contains(&text.len()) {
            options.cluster_id = Some(text.to_owned());
        } else {
            settings.refuse(
                &id,
                format!(
                    "write 1 to {CLUSTER_ID_LENGTH_MAX} letters, digits and the characters -_+/=."
                ),
            );
        }
    }

    if let Some(protocols) = settings.take("group.coordinator.rebalance.protocols")
        && !["classic", "consumer", "streams"]
            .iter()
            .all(|name| split_list(&protocols.value).any(|one| one == *name))
    {
        settings.note_unneeded(&protocols);
    }
}

/// Refuses imported replication factors above the number of brokers. Kafka starts with them, and
/// fails when it creates such a topic.
fn check_replication_factors(brokers: u8, settings: &mut BrokerSettings) {
    for name in REPLICATION_FACTORS {
        let Some(factor) = settings.get(name).cloned() else { continue };
        let is_too_high = factor.value.trim().parse().is_ok_and(|n: u16| n > brokers.into());
        if !factor.is_imported() || !is_too_high {
            continue;
        }

        if settings.nodes.is_some() {
            // The number of brokers is no choice of the user here.
            settings.ignore_because(&factor, "it is more than the number of brokers");
            settings.add(BrokerSetting { value: brokers.to_string(), ..factor });
        } else {
            settings.refuse(
                &factor,
                format!("it is more than the {brokers} of the cluster: lower it, or use --brokers"),
            );
        }
    }
}

/// Parses `NAME:PARTITIONS:REPLICAS:POLICY`, in which all but the name may be empty or missing.
fn parse_topic(text: &str) -> Option<InitialTopic> {
    let mut fields = text.split(':');
    let mut next_field = || fields.next().filter(|field| !field.is_empty());

    let name = next_field()?.to_owned();
    let partitions = next_field().map(str::parse).transpose().ok()?;
    let replicas = next_field().map(str::parse).transpose().ok()?;
    let policy =
        next_field().map(|value| KeyValueArg { key: "cleanup.policy".into(), value: value.into() });
    Some(InitialTopic { name, partitions, replicas, config: policy.into_iter().collect() })
}

/// The topics of `KAFKA_CREATE_TOPICS`, each as `NAME:PARTITIONS:REPLICAS:POLICY`.
fn take_topics(settings: &mut BrokerSettings) -> Vec<InitialTopic> {
    let separators = settings
        .take("create.topics.separator")
        .map_or_else(|| ",".to_owned(), |setting| setting.value);
    let Some(list) = settings.take("create.topics") else { return Vec::new() };

    let entries = list
        .value
        .split(|character: char| character.is_whitespace() || separators.contains(character));
    let mut topics: Vec<InitialTopic> = Vec::new();
    for entry in entries
        .map(|entry| entry.trim_matches(['"', '\'']))
        .filter(|entry| !["", "--config"].contains(entry))
    {
        // The image's script evaluates the policy, so files append `--config KEY=VALUE` to it.
        if let Some((key, value)) = entry.trim_start_matches("--config=").split_once('=')
            && let Some(topic) = topics.last_mut()
        {
            topic.config.push(KeyValueArg { key: key.into(), value: value.into() });
            continue;
        }

        match parse_topic(entry) {
            Some(topic) => topics.push(topic),
            // The images start without such a topic too.
            None => {
                settings.ignore_because(&list, &format!("{entry} is not NAME:PARTITIONS:REPLICAS"))
            }
        }
    }
    topics
}

/// Returns the setting if the engine takes it, and reports it otherwise.
fn check_engine_setting(
    mut setting: BrokerSetting,
    scratch: &mut ClusterConfig,
    settings: &mut BrokerSettings,
) -> Option<KeyValueArg> {
    if let Some(reason) = unsupported_reason(&setting.key, &setting.value) {
        settings.refuse(&setting, reason);
        return None;
    }
    if setting.key == "authorizer.class.name"
        && ZOOKEEPER_AUTHORIZERS.contains(&setting.value.trim())
    {
        AUTHORIZER.clone_into(&mut setting.value);
    }

    match set_static_config(scratch, &setting.key, &setting.value) {
        Ok(()) => {
            if find_config_def(ConfigScope::Broker, &setting.key).is_some_and(has_no_effect) {
                settings.ignore(&setting);
            }
            return Some(KeyValueArg { key: setting.key, value: setting.value });
        }
        Err(StaticConfigError::NoEffect { .. }) => settings.ignore(&setting),
        // Kafka starts with unknown settings too. Files and variables have those of other versions,
        // vendors and programs.
        Err(StaticConfigError::UnknownName { .. })
            if setting.is_imported() && is_of_environment(&setting.key) =>
        {
            settings.note_unneeded(&setting);
        }
        Err(StaticConfigError::UnknownName { nearest, .. }) if setting.is_imported() => {
            match nearest.filter(|name| is_misspelling(&setting.key, name)) {
                Some(name) => settings.ignore_because(&setting, &format!("did you mean {name}?")),
                None => settings.ignore_because(&setting, "unknown"),
            }
        }
        Err(error) => settings.refuse(&setting, error),
    }
    None
}

/// Whether a name that Kafka 4 does not have is one of Java, an image, a vendor or an earlier
/// Kafka, and so no typo.
fn is_of_environment(key: &str) -> bool {
    ENVIRONMENT_PREFIXES.split(' ').any(|prefix| key.starts_with(prefix))
}

/// Whether an unknown name is close enough to a known one to suggest it, in a list of names of
/// other programs.
fn is_misspelling(unknown: &str, known: &str) -> bool {
    unknown.len().abs_diff(known.len()) <= 2 || known.ends_with(unknown)
}

/// Why the brokers cannot do what a setting asks for; `None` if they can, or if it is harmless to
/// ignore.
fn unsupported_reason(key: &str, value: &str) -> Option<String> {
    let value = value.trim();
    if let Some((_, feature)) = MISSING_FEATURES.iter().find(|(name, _)| *name == key) {
        return value
            .eq_ignore_ascii_case("true")
            .then(|| format!("the brokers have no {feature}: remove the setting"));
    }

    let (_, built_in) = PLUGIN_SETTINGS.iter().find(|(name, _)| *name == key)?;
    let class = value.rsplit('.').next().unwrap_or_default();
    let is_supported =
        value.is_empty() || (value.starts_with("org.apache.kafka.") && built_in.contains(&class));
    (!is_supported).then(|| "the brokers cannot run a Java class: remove the setting".to_owned())
}
