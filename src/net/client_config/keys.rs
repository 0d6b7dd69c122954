//! The settings of Kafka's clients that affect the connection to a cluster.

/// Only librdkafka has these: they determine the format of a file.
pub const LIBRDKAFKA_ONLY: &[&str] = &[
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
pub const JAVA_ONLY: &[&str] = &[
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
const SUPPORTED: &[&str] = &[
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

/// Their values may come from another source, by a suffix: `.env` names a variable, `.file` a file, and `.command` a command that prints the value.
pub const SECRETS: &[&str] = &[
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

/// Settings about security that cannot make our connections less secure: Kerberos is only for GSSAPI, which is refused; logins are renewed in
/// time without settings; the brokers check the claims of a token; the rest configures Java.
const IGNORED_SECURITY_PREFIXES: &[&str] = &[
    "sasl.kerberos.",
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.login.refresh.",
    "sasl.login.retry.backoff.",
    "sasl.oauthbearer.clock.skew.seconds",
    "sasl.oauthbearer.expected.",
    "sasl.oauthbearer.jwks.",
    "sasl.oauthbearer.jwt.validator.class",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
    "ssl.keymanager.algorithm",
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
pub enum KeySupport {
    Supported,
    /// It does not affect the connection.
    Ignored,
    /// It is about security, and ignoring it could be unsafe.
    Unsafe,
    Unknown,
}

/// How to treat a setting with this name.
pub fn classify(key: &str) -> KeySupport {
    let begins = |names: &[&str]| names.iter().any(|name| key.starts_with(name));
    let elsewhere = [".env", ".file", ".command"].into_iter().find_map(|ending| key.strip_suffix(ending));
    match key {
        _ if SUPPORTED.contains(&key) || elsewhere.is_some_and(|name| SECRETS.contains(&name)) => KeySupport::Supported,
        _ if begins(IGNORED_SECURITY_PREFIXES) => KeySupport::Ignored,
        _ if begins(SECURITY_PREFIXES) => KeySupport::Unsafe,
        _ if begins(IGNORED_PREFIXES) => KeySupport::Ignored,
        _ => KeySupport::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn security_that_is_not_known_is_never_passed_over() {
        for (key, expected) in [
            ("bootstrap.servers", KeySupport::Supported),
            ("bootstrap.server", KeySupport::Unknown),
            ("sasl.password.command", KeySupport::Supported),
            ("sasl.username.command", KeySupport::Unsafe),
            ("ssl.crl.location", KeySupport::Unsafe),
            ("ssl.engine.factory.class", KeySupport::Unsafe),
            ("enable.sasl.oauthbearer.unsecure.jwt", KeySupport::Supported),
            ("sasl.kerberos.service.name", KeySupport::Ignored),
            ("enable.idempotence", KeySupport::Ignored),
            ("group.id", KeySupport::Ignored),
            ("secruity.protocol", KeySupport::Unknown),
        ] {
            assert_eq!(classify(key), expected, "{key}");
        }
        for key in JAVA_ONLY.iter().chain(LIBRDKAFKA_ONLY).chain(SECRETS) {
            assert_ne!(classify(key), KeySupport::Unknown, "{key}");
        }
    }
}
