//! The settings of Kafka's clients that affect the connection to a cluster.

/// Only librdkafka has these: they determine the format of a file.
pub(crate) const LIBRDKAFKA_ONLY: &[&str] = &[
    "enable.sasl.oauthbearer.unsecure.jwt",
    "enable.ssl.certificate.verification",
    "metadata.broker.list",
    "sasl.mechanisms",
    "sasl.oauthbearer.client.id",
    "sasl.oauthbearer.client.secret",
    "sasl.oauthbearer.config",
    "sasl.oauthbearer.method",
    "sasl.password",
    "sasl.username",
    "ssl.ca.location",
    "ssl.ca.pem",
    "ssl.certificate.location",
    "ssl.certificate.pem",
    "ssl.key.location",
    "ssl.key.pem",
];

/// Only Java's clients have these.
pub(crate) const JAVA_ONLY: &[&str] = &[
    "sasl.client.callback.handler.class",
    "sasl.jaas.config",
    "sasl.login.callback.handler.class",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.jwt.retriever.class",
    "sasl.oauthbearer.jwt.validator.class",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.type",
];

/// These settings are supported.
const SUPPORTED_KEYS: &[&str] = &[
    "basic.auth.user.info",
    "bearer.auth.token",
    "bootstrap.servers",
    "client.id",
    "enable.sasl.oauthbearer.unsecure.jwt",
    "enable.ssl.certificate.verification",
    "metadata.broker.list",
    "sasl.jaas.config",
    "sasl.login.callback.handler.class",
    "sasl.mechanism",
    "sasl.mechanisms",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.client.id",
    "sasl.oauthbearer.client.secret",
    "sasl.oauthbearer.config",
    "sasl.oauthbearer.extensions",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.jwt.retriever.class",
    "sasl.oauthbearer.method",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.token.command",
    "sasl.oauthbearer.token.endpoint.url",
    "sasl.oauthbearer.token.file",
    "sasl.password",
    "sasl.username",
    "schema.registry.basic.auth.user.info",
    "schema.registry.bearer.auth.token",
    "schema.registry.ssl.ca.location",
    "schema.registry.ssl.ca.pem",
    "schema.registry.ssl.truststore.certificates",
    "schema.registry.ssl.truststore.location",
    "schema.registry.ssl.truststore.password",
    "schema.registry.url",
    "security.protocol",
    "ssl.ca.location",
    "ssl.ca.pem",
    "ssl.certificate.location",
    "ssl.certificate.pem",
    "ssl.cipher.suites",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.location",
    "ssl.key.password",
    "ssl.key.pem",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// Their values may come from another source, by a suffix: `.env` names a variable, `.file` a file,
/// and `.command` a command that prints the value.
pub(crate) const SECRET_KEYS: &[&str] = &[
    "basic.auth.user.info",
    "bearer.auth.token",
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.client.secret",
    "sasl.password",
    "schema.registry.basic.auth.user.info",
    "schema.registry.bearer.auth.token",
    "schema.registry.ssl.truststore.password",
    "ssl.key.password",
    "ssl.keystore.password",
    "ssl.truststore.password",
];

/// Settings about security that cannot make our connections less secure: Kerberos is only for
/// GSSAPI, which is refused; logins are renewed in time without settings; the brokers check the
/// claims of a token; some are settings of brokers, which no client reads; the rest configures
/// Java.
const IGNORED_SECURITY_PREFIXES: &[&str] = &[
    "sasl.enabled.mechanisms",
    "sasl.kerberos.",
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.login.refresh.",
    "sasl.login.retry.backoff.",
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "sasl.oauthbearer.clock.skew.seconds",
    "sasl.oauthbearer.expected.",
    "sasl.oauthbearer.jwks.",
    "sasl.oauthbearer.jwt.validator.class",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
    "sasl.server.",
    "security.inter.broker.protocol",
    "ssl.allow.dn.changes",
    "ssl.allow.san.changes",
    "ssl.client.auth",
    "ssl.keymanager.algorithm",
    "ssl.principal.mapping.rules",
    "ssl.protocol",
    "ssl.secure.random.implementation",
    "ssl.trustmanager.algorithm",
];

/// The prefixes of settings about security.
const SECURITY_PREFIXES: &[&str] =
    &["config.providers", "enable.sasl.", "enable.ssl.", "sasl.", "security.", "ssl.", "ssl_"];

/// The prefixes of settings about reading, writing and metrics, which do not affect the connection.
const IGNORED_PREFIXES: &[&str] = &[
    "acks",
    "allow.",
    "api.",
    "auto.",
    "batch.",
    "broker.",
    "buffer.",
    "builtin.",
    "check.",
    "client.",
    "compression.",
    "confluent.",
    "connections.",
    "consume.",
    "coordinator.",
    "debug",
    "default.",
    "delivery.",
    "dr.",
    "enable.",
    "exclude.",
    "fetch.",
    "group.",
    "heartbeat.",
    "interceptor.",
    "internal.",
    "isolation.",
    "key.",
    "linger.",
    "log",
    "max.",
    "message.",
    "metadata.",
    "metric",
    "min.",
    "msg.",
    "offset",
    "partition",
    "plugin.",
    "produce.",
    "queue",
    "receive.",
    "reconnect.",
    "request.",
    "resolve.",
    "retries",
    "retry.",
    "schema.registry.",
    "basic.auth.",
    "send.",
    "session.",
    "share.",
    "socket.",
    "statistics.",
    "sticky.",
    "topic.",
    "transaction",
    "value.",
];

/// How to treat a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientPropertySupport {
    Supported,
    /// It does not affect the connection.
    Ignored,
    /// It is about security, and ignoring it could be unsafe.
    Unsafe,
    Unknown,
}

/// How to treat a setting with this name.
pub(crate) fn classify_property(key: &str) -> ClientPropertySupport {
    let begins = |names: &[&str]| names.iter().any(|name| key.starts_with(name));
    let elsewhere =
        [".env", ".file", ".command"].into_iter().find_map(|ending| key.strip_suffix(ending));
    match key {
        _ if SUPPORTED_KEYS.contains(&key)
            || elsewhere.is_some_and(|name| SECRET_KEYS.contains(&name)) =>
        {
            ClientPropertySupport::Supported
        }
        _ if begins(IGNORED_SECURITY_PREFIXES) => ClientPropertySupport::Ignored,
        _ if begins(SECURITY_PREFIXES) => ClientPropertySupport::Unsafe,
        _ if begins(IGNORED_PREFIXES) => ClientPropertySupport::Ignored,
        _ => ClientPropertySupport::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_security_settings_are_never_ignored() {
        for (key, expected) in [
            ("bootstrap.servers", ClientPropertySupport::Supported),
            ("bootstrap.server", ClientPropertySupport::Unknown),
            ("sasl.password.command", ClientPropertySupport::Supported),
            ("sasl.username.command", ClientPropertySupport::Unsafe),
            ("ssl.crl.location", ClientPropertySupport::Unsafe),
            ("ssl.engine.factory.class", ClientPropertySupport::Unsafe),
            ("enable.sasl.oauthbearer.unsecure.jwt", ClientPropertySupport::Supported),
            ("sasl.kerberos.service.name", ClientPropertySupport::Ignored),
            ("ssl.client.auth", ClientPropertySupport::Ignored),
            ("security.inter.broker.protocol", ClientPropertySupport::Ignored),
            ("enable.idempotence", ClientPropertySupport::Ignored),
            ("group.id", ClientPropertySupport::Ignored),
            ("secruity.protocol", ClientPropertySupport::Unknown),
        ] {
            assert_eq!(classify_property(key), expected, "{key}");
        }
        for key in JAVA_ONLY.iter().chain(LIBRDKAFKA_ONLY).chain(SECRET_KEYS) {
            assert_ne!(classify_property(key), ClientPropertySupport::Unknown, "{key}");
        }
    }
}
