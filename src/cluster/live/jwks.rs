//! Fetches the keys of the identity provider again: every
//! `sasl.oauthbearer.jwks.endpoint.refresh.ms`, and when a token fits none of the keys (Kafka's
//! `RefreshingHttpsJwks`). That token is refused, and the client's next attempt succeeds.
//!
//! Invariants: no broker waits for the provider. Clients cause at most one fetch in
//! [`MIN_INTERVAL`]. If a fetch fails, the previous keys stay.
//!
//! Not here: the request (`security/jwks.rs`), and the checks of a token (`engine/access/jwt.rs`).

use crate::start_error::ClusterStartError;
use kafkarium_base::config::ClusterConfig;
use kafkarium_config::security::jwks;
use kafkarium_engine::access::failure::LoginError;
use kafkarium_engine::access::jwt::JwtValidator;
use parking_lot::Mutex;
use std::io;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The minimum time between two fetches, unless the refresh interval is shorter.
const MIN_INTERVAL: Duration = Duration::from_secs(5);
/// Kafka's default for `sasl.oauthbearer.jwks.endpoint.refresh.ms`.
const REFRESH_MS: u64 = 3_600_000;

/// The latest keys, for all brokers of a cluster.
#[derive(Default)]
pub(crate) struct JwksCache {
    /// `None` until the first refresh: the brokers have the keys of the start.
    latest: Mutex<Option<Arc<JwtValidator>>>,
    /// Wakes the thread that fetches. The thread ends when this is dropped.
    refresh: OnceLock<SyncSender<()>>,
}

impl JwksCache {
    /// The keys of the last refresh.
    pub(crate) fn latest_validator(&self) -> Option<Arc<JwtValidator>> {
        self.latest.lock().clone()
    }

    /// Requests a fetch if a new key could explain a refused login. A provider may keep the key id,
    /// or use none.
    pub(crate) fn on_login_error(&self, error: LoginError) {
        if let (LoginError::UnknownKey | LoginError::WrongSignature, Some(refresh)) =
            (error, self.refresh.get())
        {
            // A full channel has a request already.
            let _ = refresh.try_send(());
        }
    }
}

/// Fetches the keys for the start of a cluster; `None` if tokens are unsecured.
///
/// # Errors
/// If they cannot be read, or none is supported.
pub(crate) fn load_initial_keys(
    config: &ClusterConfig,
) -> Result<Option<Arc<JwtValidator>>, ClusterStartError> {
    let refused =
        |reason| ClusterStartError::Setting { name: jwks::JWKS_URL_KEY.to_owned(), reason };
    let keys = jwks::load_validator(config).map_err(refused)?;
    if keys.as_ref().is_some_and(JwtValidator::is_empty) {
        return Err(refused(
            "the JSON Web Key Set has no key of the types RSA, P-256, P-384 and Ed25519".to_owned(),
        ));
    }
    Ok(keys.map(Arc::new))
}

/// Starts the thread that refreshes the keys. It passes failures to `warn`.
///
/// # Errors
/// If the operating system gives no thread.
pub(crate) fn start_refresh(
    keys: &Arc<JwksCache>,
    config: &ClusterConfig,
    warn: impl Fn(String) + Send + 'static,
) -> io::Result<()> {
    let refresh_ms = config
        .properties
        .get("sasl.oauthbearer.jwks.endpoint.refresh.ms")
        .and_then(|ms| ms.parse().ok());
    let interval = Duration::from_millis(refresh_ms.unwrap_or(REFRESH_MS));
    let backoff = MIN_INTERVAL.min(interval);

    let (refresh, requests) = sync_channel(1);
    keys.refresh.get_or_init(|| refresh);

    let keys = Arc::downgrade(keys);
    let config = config.clone();
    let run = move || {
        // An interval consists of this wait, which a refused login can end, and the backoff, which
        // nothing shortens.
        while requests.recv_timeout(interval - backoff) != Err(RecvTimeoutError::Disconnected) {
            match (jwks::load_validator(&config), keys.upgrade()) {
                (Ok(loaded), Some(keys)) => {
                    *keys.latest.lock() = loaded.map(Arc::new);
                }
                (Err(reason), Some(_)) => {
                    // The URL may contain a password.
                    let reason =
                        reason.replace(&config.properties[jwks::JWKS_URL_KEY], jwks::JWKS_URL_KEY);
                    warn(format!("the keys of the identity provider are not refreshed: {reason}"));
                }
                (_, None) => return,
            }
            std::thread::sleep(backoff);
        }
    };
    std::thread::Builder::new().name("jwks".to_owned()).spawn(run).map(drop)
}
