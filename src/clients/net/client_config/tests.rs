//! Typical configurations, and their results.

use super::*;
use kafkarium_client::sasl::{SaslCredentials, SaslMechanism};

const OPTIONS: ClientConfigOverrides<'_> = ClientConfigOverrides {
    servers: None,
    fallback_servers: None,
    client_id: "test",
    is_insecure: false,
};

/// A certificate and its key, in PEM.
fn certificate() -> (String, String) {
    let made = rcgen::generate_simple_self_signed(["broker".to_owned()]).expect("a certificate");
    (made.cert.pem(), made.signing_key.serialize_pem())
}

struct ConfigDir(tempfile::TempDir);

impl ConfigDir {
    fn new() -> ConfigDir {
        ConfigDir(tempfile::tempdir().expect("a folder"))
    }

    fn write(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        let path = self.0.path().join(name);
        fs::write(&path, text).expect("written");
        path
    }

    fn connection_config(&self, text: &str) -> Result<ConnectionConfig, String> {
        ClientProperties::from_file(&self.write("client.properties", text))?
            .connection_config(OPTIONS)
    }
}

#[tokio::test]
async fn a_java_configuration_of_a_cloud_works_as_it_is() {
    let folder = ConfigDir::new();
    let (ca, _) = certificate();
    folder.write("ca.pem", ca);
    let config = folder
        .connection_config(
            "# Required connection configs\r\nbootstrap.servers=pkc-1.cloud:9092\r\nsecurity.protocol=SASL_SSL\r\nssl.truststore.type=PEM\r\n\
             ssl.truststore.location=ca.pem\r\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
             username='KEY' password='SECRET';\r\nsasl.mechanism=PLAIN\r\nclient.dns.lookup=use_all_dns_ips\r\nacks=all\r\n",
        )
        .expect("it works");
    assert_eq!(
        (config.bootstrap_servers().as_str(), config.client_id.as_str()),
        ("pkc-1.cloud:9092", "test")
    );
    assert!(config.tls.is_some() && !config.skips_certificate_check());
    let account = config.account.as_ref().expect("a login");
    let expected = SaslCredentials::Password {
        user: "KEY".to_owned(),
        password: "SECRET".into(),
        is_delegation_token: false,
    };
    assert_eq!(
        (account.mechanism, account.credentials().await),
        (SaslMechanism::Plain, Ok(expected))
    );
    assert!(!format!("{config:?}").contains("SECRET"), "{config:?}");
}

#[tokio::test]
async fn a_configuration_of_librdkafka_works_as_it_is() {
    let folder = ConfigDir::new();
    let (certificate, key) = certificate();
    let both = folder.write("both.pem", format!("{key}{certificate}"));
    let config = folder
        .connection_config(&format!(
            "metadata.broker.list=a:1,b:2\nsecurity.protocol=sasl_ssl\nsasl.mechanisms=SCRAM-SHA-512\nsasl.username=ada\n\
             sasl.password=a\\b=c\nssl.ca.location={0}\nssl.certificate.location={0}\nssl.key.location={0}\n",
            both.display()
        ))
        .expect("it works");
    assert_eq!(config.bootstrap_servers(), "a:1,b:2");
    let account = config.account.expect("a login");
    let expected = SaslCredentials::Password {
        user: "ada".to_owned(),
        password: "a\\b=c".into(),
        is_delegation_token: false,
    };
    assert_eq!(
        (account.mechanism, account.credentials().await),
        (SaslMechanism::ScramSha512, Ok(expected))
    );
}

#[test]
fn a_certificate_may_be_inline() {
    let folder = ConfigDir::new();
    let (certificate, key) = certificate();
    let lines = |text: &str| text.trim().replace('\n', " \\\n  ");
    let text = format!(
        "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.certificates={0}\nssl.keystore.type=PEM\n\
         ssl.keystore.certificate.chain={0}\nssl.keystore.key={1}\n",
        lines(&certificate),
        lines(&key)
    );
    folder.connection_config(&text).expect("it works");
}

#[test]
fn an_unsupported_security_setting_is_an_error_with_its_line() {
    let folder = ConfigDir::new();
    for (text, reason) in [
        (
            "security.protocol=SSL\nssl.engine.factory.class=x.Y",
            "line 2: ssl.engine.factory.class: this security setting is unknown",
        ),
        (
            "a=b\nsasl.username=ada\nsasl.password=hunter2",
            "sasl.password: it has no effect without security.protocol",
        ),
        ("security.protocol=TLS", "line 1: security.protocol: `TLS` is none of PLAINTEXT"),
        (
            "security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI",
            "line 2: sasl.mechanism: the mechanism GSSAPI is not supported",
        ),
        (
            "security.protocol=SASL_SSL\nsasl.mechanism=AWS_MSK_IAM",
            "sasl.oauthbearer.token.command",
        ),
        (
            "security.protocol=SASL_SSL\nsasl.username=ada\nsasl.password=hunter2",
            "sasl.mechanism is missing",
        ),
        (
            "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=ada",
            "ada needs a password",
        ),
        ("security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER", "OAUTHBEARER needs a token"),
        (
            "security.protocol=SSL\nssl.truststore.location=missing.jks",
            "line 2: ssl.truststore.location: missing.jks: No such file",
        ),
        ("security.protocol=SSL\nssl.enabled.protocols=TLSv1.1", "TLSv1.1 is not supported"),
        ("bootstrap.servers=SSL://a:1\nsecurity.protocol=SASL_SSL", "names another protocol"),
        ("hunter2", "line 1 is not a setting"),
    ] {
        let refused = folder.connection_config(text).expect_err(text);
        assert!(refused.contains(reason), "{refused}");
        assert!(!refused.contains("hunter2"), "{refused}");
    }
}

#[test]
fn an_unknown_harmless_setting_is_a_warning_with_its_line() {
    let folder = ConfigDir::new();
    let path = folder
        .write("client.properties", "acks=all\nbootstrap.server=a:1\nssl.key.password=\"x\"\n");
    let warnings = ClientProperties::from_file(&path).expect("read").warnings();
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(
        warnings[0].ends_with("line 2: bootstrap.server: it is unknown, and ignored"),
        "{warnings:?}"
    );
    assert!(warnings[1].contains("line 3: ssl.key.password: the quotes"), "{warnings:?}");
}

#[tokio::test]
async fn a_password_may_come_from_an_external_source() {
    let folder = ConfigDir::new();
    folder.write("password", "hunter2\n");
    let login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=ada\n";
    for source in [
        "sasl.password.file=password",
        "sasl.password.command=echo hunter2",
        "sasl.password.env=KAFKARIUM_TEST_PASSWORD",
    ] {
        let config = folder.connection_config(&format!("{login}{source}"));
        if source.contains("env") {
            assert!(
                config
                    .expect_err("not set")
                    .contains("the variable KAFKARIUM_TEST_PASSWORD is not set")
            );
            continue;
        }
        let Ok(SaslCredentials::Password { password, .. }) =
            config.expect(source).account.expect("a login").credentials().await
        else {
            panic!("no password")
        };
        assert_eq!(password.reveal(), "hunter2", "{source}");
    }
    let failed = folder
        .connection_config(&format!("{login}sasl.password.command=exit 3"))
        .expect_err("it fails");
    assert!(
        failed.contains("line 4: sasl.password.command: the command failed (exit status: 3)"),
        "{failed}"
    );
}

#[test]
fn a_listener_name_selects_the_security_protocol() {
    let folder = ConfigDir::new();
    let config =
        folder.connection_config("bootstrap.servers=SSL://a:1,SSL://b:1").expect("it works");
    assert!(config.tls.is_some() && config.account.is_none());
    assert!(
        folder
            .connection_config("bootstrap.servers=PLAINTEXT://a:1")
            .expect("it works")
            .tls
            .is_none()
    );
}

#[tokio::test]
async fn tokens_of_kafka_4_1_and_of_google_s_tools_are_understood() {
    let folder = ConfigDir::new();
    let login = "security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n";
    let endpoint = "sasl.oauthbearer.token.endpoint.url=https://127.0.0.1:9/token\n\
                    sasl.oauthbearer.client.credentials.client.id=shop\nsasl.oauthbearer.client.credentials.client.secret=x\n\
                    sasl.oauthbearer.header.urlencode=true\nssl.truststore.certificates=";
    let endpoint = format!("{endpoint}{}\n", certificate().0.trim().replace('\n', " \\\n  "));
    let with = |class: &str| {
        let package = "org.apache.kafka.common.security.oauthbearer";
        let classes =
            format!("sasl.oauthbearer.jwt.validator.class={package}.DefaultJwtValidator\n");
        folder.connection_config(&format!(
            "{login}{endpoint}{classes}sasl.oauthbearer.jwt.retriever.class={package}.{class}"
        ))
    };
    with("ClientCredentialsJwtRetriever").expect("it is what we do");
    let refused = with("JwtBearerJwtRetriever").expect_err("nobody signs an assertion here");
    assert!(refused.contains("JwtBearerJwtRetriever runs in Java only"), "{refused}");
    let google = "bootstrap.servers=bootstrap.shop.europe-west1.managedkafka.p1.cloud.goog:9092\nsasl.username=me@example.org\n\
                  ssl.truststore.location=authority.pem\nsasl.oauthbearer.token.command=echo ya29.a0\n";
    folder.write("authority.pem", &certificate().0);
    let config = folder.connection_config(&format!("{login}{google}")).expect("it works");
    let Ok(SaslCredentials::Token { token, .. }) =
        config.account.expect("a login").credentials().await
    else {
        panic!("no token")
    };
    assert_eq!(token.reveal().split('.').count(), 3, "the token of the tool is in another");
}
