//! The login of a client configuration: Java's `sasl.jaas.config`, or the settings of librdkafka,
//! which `clusters.toml` uses too.

use super::jaas::{self, JaasConfig};
use super::{ClientProperties, unsecured_jwt};
use crate::account::{SaslAccount, SaslCredentialSource};
use crate::address::BrokerAddress;
use crate::token::{OAuthTokenProvider, OAuthTokenSource, TokenEndpoint};
use kafkarium_client::sasl::SaslMechanism;
use kafkarium_client::secret::Secret;
use std::path::PathBuf;
use std::sync::Arc;

const JAAS_CONFIG: &str = "sasl.jaas.config";
const LOGIN_HANDLER: &str = "sasl.login.callback.handler.class";
/// Since Kafka 4.1 (KIP-1139).
const JWT_RETRIEVER: &str = "sasl.oauthbearer.jwt.retriever.class";
const URL_ENCODED: &str = "sasl.oauthbearer.header.urlencode";
const TOKEN_ENDPOINT: &str = "sasl.oauthbearer.token.endpoint.url";
const TOKEN_COMMAND: &str = "sasl.oauthbearer.token.command";
/// librdkafka's switch for tokens without a signature, and their content.
const UNSECURED: &str = "enable.sasl.oauthbearer.unsecure.jwt";
const UNSECURED_CONFIG: &str = "sasl.oauthbearer.config";

/// Whether a host is a broker of Google's managed Kafka:
/// `bootstrap.CLUSTER.REGION.managedkafka.PROJECT.cloud.goog`.
fn is_google_broker(host: &str) -> bool {
    host.contains(".managedkafka.") && host.trim_end_matches('.').ends_with(".cloud.goog")
}

impl ClientProperties {
    /// The account to log in with at these addresses.
    ///
    /// # Errors
    /// What is missing or not supported.
    pub(super) fn sasl_account(&self, addresses: &[BrokerAddress]) -> Result<SaslAccount, String> {
        let jaas =
            self.get(JAAS_CONFIG).filter(|text| !text.is_empty()).map(jaas::parse).transpose();
        let jaas = jaas.map_err(|reason| self.config_error(JAAS_CONFIG, reason))?;
        let mechanism = self.sasl_mechanism(jaas.as_ref())?;
        let source = match mechanism {
            SaslMechanism::OauthBearer => {
                let google = addresses
                    .iter()
                    .any(|address| is_google_broker(&address.host))
                    .then(|| self.google_account_name());
                let mut token_provider = self.token_provider(jaas.as_ref())?;
                token_provider.google = google;
                SaslCredentialSource::Tokens(token_provider)
            }
            _ => self.password_credentials(jaas.as_ref())?,
        };
        Ok(SaslAccount::new(mechanism, source))
    }

    fn sasl_mechanism(&self, jaas: Option<&JaasConfig>) -> Result<SaslMechanism, String> {
        let module = jaas.map(|jaas| jaas.module.as_str()).unwrap_or_default();
        let Some((key, name)) = self.first_non_empty(&["sasl.mechanism", "sasl.mechanisms"]) else {
            // If only one mechanism fits, Kafka's default (Kerberos) is not meant.
            return match module {
                module if module.ends_with("PlainLoginModule") => Ok(SaslMechanism::Plain),
                module if module.ends_with("OAuthBearerLoginModule") => {
                    Ok(SaslMechanism::OauthBearer)
                }
                _ => {
                    Err(format!("{}: sasl.mechanism is missing, such as SCRAM-SHA-512", self.name))
                }
            };
        };

        let instead = "set sasl.mechanism=OAUTHBEARER and \
                       sasl.oauthbearer.token.command=aws_msk_get_auth_token --region REGION";
        name.parse().map_err(|reason| match name {
            "AWS_MSK_IAM" => self.config_error(key, format!("it runs in Java only; {instead}")),
            _ => self.config_error(key, reason),
        })
    }

    fn password_credentials(
        &self,
        jaas: Option<&JaasConfig>,
    ) -> Result<SaslCredentialSource, String> {
        let option = |name: &str| jaas.and_then(|jaas| jaas.options.get(name)).cloned();
        let user = option("username").map(|user| user.reveal().to_owned());
        let user = user
            .or_else(|| self.get("sasl.username").map(str::to_owned))
            .filter(|user| !user.is_empty());
        let user =
            user.ok_or_else(|| format!("{}: a login needs a name: sasl.username", self.name))?;

        let password = match option("password") {
            Some(password) => Some(password),
            None => self.resolve_secret("sasl.password")?,
        };
        let password = password.ok_or_else(|| {
            format!(
                "{}: {user} needs a password: sasl.password, or sasl.password.env, .file or \
                 .command",
                self.name
            )
        })?;

        let is_delegation_token =
            option("tokenauth").is_some_and(|value| value.reveal().eq_ignore_ascii_case("true"));
        Ok(SaslCredentialSource::Password { user, password, is_delegation_token })
    }

    /// The source of OAUTHBEARER tokens that the settings and the JAAS options describe. An error
    /// names the setting that is missing or invalid.
    fn token_provider(&self, jaas: Option<&JaasConfig>) -> Result<OAuthTokenProvider, String> {
        let option = |name: &str| jaas.and_then(|jaas| jaas.options.get(name)).cloned();
        let configured = jaas.iter().flat_map(|jaas| &jaas.options);
        let configured = configured
            .filter_map(|(name, value)| Some((name.strip_prefix("extension_")?, value.reveal())));
        let listed = self.get("sasl.oauthbearer.extensions").unwrap_or_default().split(',');
        let listed = listed
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name.trim(), value.trim()));
        let extensions = configured
            .chain(listed)
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();

        // The sources of a token are tried in order: a file, a command, no signature, an endpoint.
        if let Some(path) = self.resolve_path("sasl.oauthbearer.token.file") {
            return Ok(OAuthTokenProvider::new(OAuthTokenSource::File(path), extensions));
        }
        if let Some((_, command)) = self.first_non_empty(&[TOKEN_COMMAND]) {
            return Ok(OAuthTokenProvider::new(
                OAuthTokenSource::Command(command.to_owned()),
                extensions,
            ));
        }

        self.check_oauth_classes()?;
        if self.first_non_empty(&[TOKEN_ENDPOINT]).is_none() {
            if let Some(jaas) = jaas.filter(|jaas| unsecured_jwt::is_requested(jaas)) {
                return unsecured_jwt::from_jaas(jaas)
                    .map_err(|reason| self.config_error(JAAS_CONFIG, reason));
            }
            if self.get(UNSECURED).is_some_and(|text| text.eq_ignore_ascii_case("true")) {
                let config = self.get(UNSECURED_CONFIG).unwrap_or_default();
                return unsecured_jwt::from_librdkafka(config)
                    .map_err(|reason| self.config_error(UNSECURED_CONFIG, reason));
            }
        }

        let (_, url) = self.first_non_empty(&[TOKEN_ENDPOINT]).ok_or_else(|| {
            format!(
                "{}: OAUTHBEARER needs a token: {TOKEN_ENDPOINT}, sasl.oauthbearer.token.file or \
                 {TOKEN_COMMAND}",
                self.name
            )
        })?;
        if let Some(path) = url.strip_prefix("file:") {
            let path = path.strip_prefix("//").unwrap_or(path);
            return Ok(OAuthTokenProvider::new(
                OAuthTokenSource::File(PathBuf::from(path)),
                extensions,
            ));
        }
        if !url.starts_with("https://") && !url.starts_with("http://") {
            return Err(self.config_error(
                TOKEN_ENDPOINT,
                "it begins with none of https://, http:// and file:",
            ));
        }

        let id = ["sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"];
        let id = self
            .first_non_empty(&id)
            .map(|(_, id)| id.to_owned())
            .or_else(|| Some(option("clientId")?.reveal().to_owned()));
        let secret =
            match self.resolve_secret("sasl.oauthbearer.client.credentials.client.secret")? {
                Some(secret) => Some(secret),
                None => self.resolve_secret("sasl.oauthbearer.client.secret")?,
            };

        let missing = |what: &str| {
            self.config_error(
                TOKEN_ENDPOINT,
                format!("it needs a client id and a secret, and the {what} is missing"),
            )
        };
        let scope =
            self.get("sasl.oauthbearer.scope").map(Secret::from).or_else(|| option("scope"));
        let endpoint = TokenEndpoint {
            url: url.to_owned(),
            client_id: id.ok_or_else(|| missing("id"))?,
            client_secret: secret
                .or_else(|| option("clientSecret"))
                .ok_or_else(|| missing("secret"))?,
            scope: scope.map(|scope| scope.reveal().to_owned()).filter(|scope| !scope.is_empty()),
            is_url_encoded: self
                .get(URL_ENCODED)
                .is_some_and(|text| text.eq_ignore_ascii_case("true")),
            trusted: self.load_trusted_certificates("")?,
        };
        Ok(OAuthTokenProvider::new(OAuthTokenSource::TokenEndpoint(Arc::new(endpoint)), extensions))
    }

    /// Checks that the classes with which Java's clients get a token do the same as this program:
    /// ask the endpoint, or read a file.
    fn check_oauth_classes(&self) -> Result<(), String> {
        let known = [
            (
                LOGIN_HANDLER,
                &["OAuthBearerLoginCallbackHandler", "OAuthBearerUnsecuredLoginCallbackHandler"][..],
            ),
            (
                JWT_RETRIEVER,
                &["DefaultJwtRetriever", "ClientCredentialsJwtRetriever", "FileJwtRetriever"][..],
            ),
        ];
        for (key, known) in known {
            let Some(class) = self.get(key).filter(|class| !class.is_empty()) else { continue };
            let name = class.rsplit('.').next().unwrap_or(class);
            if known.contains(&name) {
                continue;
            }

            let such_as = match name {
                "GcpLoginCallbackHandler" => {
                    ", such as `gcloud config config-helper --format=json`"
                }
                "IAMOAuthBearerLoginCallbackHandler" => {
                    ", such as `aws_msk_get_auth_token --region REGION`"
                }
                _ => "",
            };
            let reason = format!(
                "{name} runs in Java only: set {TOKEN_COMMAND} to a command that prints a \
                 token{such_as}"
            );
            return Err(self.config_error(key, reason));
        }
        Ok(())
    }

    /// The account of a Google token, from this setting or from the environment variable of
    /// Google's own tools.
    fn google_account_name(&self) -> Option<String> {
        let configured =
            self.get("sasl.username").filter(|name| !name.is_empty()).map(str::to_owned);
        configured.or_else(|| std::env::var("GOOGLE_MANAGED_KAFKA_AUTH_PRINCIPAL").ok())
    }
}
