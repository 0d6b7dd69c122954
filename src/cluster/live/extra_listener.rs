//! A further listener of every broker: its address, its advertised address, and its security.
//!
//! Invariants: a broker keeps this port when it restarts. Clients get the addresses of the listener
//! that they are connected to.
//!
//! Not here: connections (`connection.rs`), and the changed responses (`advertised.rs`).

use crate::ports::{self, BoundPort};
use crate::start_error::ClusterStartError;
use crate::tls::TlsSession;
use kafkarium_config::options::{
    ClusterOptions, ExtraAdvertisedListener, ExtraListenerOptions, port_at,
};
use kafkarium_config::security::authority::CertAuthority;
use kafkarium_config::security::cert_resolver::CertResolver;
use kafkarium_engine::access::{ListenerAuth, SecuredConnectionInfo};
use kafkarium_protocol::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

/// An additional listener of all brokers, with its advertised host, its ports and its security.
#[derive(Debug)]
pub(crate) struct ExtraListener {
    /// The advertised host of the brokers.
    pub host: String,
    /// Broker 1's port, the others follow; 0: each has a free one.
    first_port: u16,
    /// The brokers in the order of their ports. Any other id counts on from the one before it.
    port_order: Vec<BrokerId>,
    /// How its connections are announced to the broker; `None`: like those of the plain listener.
    security: Option<ListenerSecurity>,
    ports: Mutex<BTreeMap<BrokerId, ExtraListenerPort>>,
}

/// The security of a listener.
#[derive(Debug)]
struct ListenerSecurity {
    listener_name: String,
    login: ListenerAuth,
    /// The CA of the brokers' certificates; `None`: it speaks plain text.
    tls: Option<Arc<CertAuthority>>,
    options: ExtraListenerOptions,
    /// The host names of the brokers.
    names: Vec<String>,
}

/// A broker's port of the listener.
#[derive(Debug, Default)]
struct ExtraListenerPort {
    /// A free port that it was given, kept while it is down.
    reserved: Option<ports::ReservedPort>,
    port: u16,
    cert_resolver: Option<Arc<CertResolver>>,
}

/// One broker's end of a listener: the listener, and the broker's certificate there.
#[derive(Debug, Clone)]
pub(crate) struct ExtraListenerEndpoint {
    pub listener: Arc<ExtraListener>,
    cert_resolver: Option<Arc<CertResolver>>,
}

/// Every name and address that a client may use for a broker.
fn certificate_hosts(options: &ClusterOptions) -> Vec<String> {
    let secured = options.listeners.iter().filter(|listener| listener.is_secured());
    let configured = secured
        .map(|listener| listener.listen.unwrap_or(options.listen).to_string())
        .chain(options.advertise.clone())
        .chain(options.advertised_listener.as_ref().map(|listener| listener.host.clone()))
        .chain(options.listeners.iter().filter_map(|listener| listener.host.clone()));

    let mut names = vec![
        "localhost".to_owned(),
        Ipv4Addr::LOCALHOST.to_string(),
        Ipv6Addr::LOCALHOST.to_string(),
    ];
    for name in configured {
        // No client connects to 0.0.0.0.
        let is_specific_address =
            name.parse::<IpAddr>().is_ok_and(|address| !address.is_unspecified());
        if (is_specific_address || is_host_name(&name)) && !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

fn is_host_name(host: &str) -> bool {
    host.is_ascii() && host.parse::<IpAddr>().is_err()
}

impl ExtraListener {
    /// Second ports, whose clients know the cluster by another name.
    pub(crate) fn from_advertised(
        name: &ExtraAdvertisedListener,
        port_order: &[BrokerId],
    ) -> ExtraListener {
        let host = name.host.clone();
        let port_order = port_order.to_vec();
        ExtraListener {
            host,
            first_port: name.first_port,
            port_order,
            security: None,
            ports: Mutex::default(),
        }
    }

    /// All listeners of the options. `authority` signs the certificates where TLS is spoken.
    pub(crate) fn from_options(
        options: &ClusterOptions,
        port_order: &[BrokerId],
        authority: Option<&Arc<CertAuthority>>,
    ) -> Vec<Arc<ExtraListener>> {
        let second = options
            .advertised_listener
            .as_ref()
            .map(|name| ExtraListener::from_advertised(name, port_order));

        let further = options.listeners.iter().map(|listener| ExtraListener {
            host: listener.host.clone().unwrap_or_else(|| options.advertised_host()),
            first_port: listener.first_port,
            port_order: port_order.to_vec(),
            security: Some(ListenerSecurity {
                listener_name: listener.name.clone(),
                login: if listener.protocol.uses_sasl() {
                    ListenerAuth::Sasl { mechanisms: listener.mechanisms.clone() }
                } else {
                    ListenerAuth::None
                },
                tls: if listener.protocol.uses_tls() { authority.cloned() } else { None },
                options: listener.clone(),
                names: certificate_hosts(options),
            }),
            ports: Mutex::default(),
        });

        second.into_iter().chain(further).map(Arc::new).collect()
    }

    /// Its options; `None`: it is a second port of the plain listener.
    pub(crate) fn options(&self) -> Option<&ExtraListenerOptions> {
        self.security.as_ref().map(|security| &security.options)
    }

    /// Whether it has TLS or a login.
    pub(crate) fn is_secured(&self) -> bool {
        self.options().is_some_and(ExtraListenerOptions::is_secured)
    }

    /// A broker's port; 0 if it has none.
    pub(crate) fn port_of(&self, broker: BrokerId) -> u16 {
        let ports = self.options().map_or(&[][..], |options| &options.ports);
        match port_at(self.first_port, ports, self.port_index(broker)) {
            0 => self.ports.lock().get(&broker).map_or(0, |entry| entry.port),
            port => port,
        }
    }

    /// The distance of a broker's port from the first one: the place of the last id in `port_order`
    /// that is not above the broker's, and the difference of the two ids.
    fn port_index(&self, broker: BrokerId) -> u16 {
        let nearest = (0_i32..).zip(&self.port_order).filter(|(_, id)| **id <= broker).last();
        let Some((index, id)) = nearest else { return 0 };
        u16::try_from(index.saturating_add(broker.0 - id.0)).unwrap_or(0)
    }

    /// The port of a broker that clients receive.
    pub(crate) fn advertised_port_of(&self, broker: BrokerId) -> u16 {
        match self.options().and_then(|options| options.advertised_port) {
            Some(first_port) if self.first_port == 0 => {
                first_port.saturating_add(self.port_index(broker))
            }
            // A container maps all its ports by the same distance.
            Some(first_port) => {
                self.port_of(broker).wrapping_sub(self.first_port).wrapping_add(first_port)
            }
            None => self.port_of(broker),
        }
    }

    /// Binds a broker's port. Without an address of its own, it has that of the cluster.
    ///
    /// # Errors
    /// If it is in use, or cannot be bound for another reason.
    pub(crate) fn bind(
        &self,
        cluster: &ClusterOptions,
        broker: BrokerId,
    ) -> Result<BoundPort, ClusterStartError> {
        let listen = self.options().and_then(|options| options.listen).unwrap_or(cluster.listen);
        let mut address = SocketAddr::new(listen, self.port_of(broker));
        if address.port() == 0
            && let Some(reserved) = ports::reserve_port(address, cluster.adds_ipv6_loopback)
        {
            address = reserved.address;
            self.ports.lock().entry(broker).or_default().reserved = Some(reserved);
        }

        let refused = |error| ClusterStartError::Listen { address, error };
        let bound = BoundPort::listen(address, cluster.adds_ipv6_loopback).map_err(refused)?;
        self.ports.lock().entry(broker).or_default().port = bound.address.port();
        Ok(bound)
    }

    /// The [`ExtraListenerEndpoint`] of connections to a broker's port.
    pub(crate) fn for_broker(self: &Arc<Self>, broker: BrokerId) -> ExtraListenerEndpoint {
        ExtraListenerEndpoint {
            listener: Arc::clone(self),
            cert_resolver: self.ensure_cert_resolver(broker),
        }
    }

    /// The host names in its certificates; `None`: it speaks plain text.
    pub(crate) fn certificate_host_names(&self) -> Option<&[String]> {
        let ListenerSecurity { tls: Some(_), names, .. } = self.security.as_ref()? else {
            return None;
        };
        Some(names)
    }

    /// A broker's certificate there; `None`: it speaks plain text.
    pub(crate) fn ensure_cert_resolver(&self, broker: BrokerId) -> Option<Arc<CertResolver>> {
        let ListenerSecurity { tls: Some(authority), options, names, .. } =
            self.security.as_ref()?
        else {
            return None;
        };

        let mut ports = self.ports.lock();
        let resolver = ports.entry(broker).or_default().cert_resolver.get_or_insert_with(|| {
            let name = format!("broker {broker}");
            Arc::new(CertResolver::new(
                Arc::clone(authority),
                name,
                names.clone(),
                options.client_auth,
                options.stores.clone(),
            ))
        });
        Some(Arc::clone(resolver))
    }
}

impl ExtraListenerEndpoint {
    /// The session of a new connection; `None`: it speaks plain text.
    pub(crate) fn new_tls_session(&self) -> Option<TlsSession> {
        self.cert_resolver
            .as_ref()
            .map(|cert_resolver| TlsSession::new(cert_resolver.server_config()))
    }

    /// Whether clients have to log in with SASL.
    pub(crate) fn uses_sasl(&self) -> bool {
        self.listener.options().is_some_and(|listener| listener.protocol.uses_sasl())
    }

    /// The announcement of a client to the broker; `None`: there is none.
    pub(crate) fn connection_info(
        &self,
        host: IpAddr,
        certificate: Option<String>,
    ) -> Option<Arc<SecuredConnectionInfo>> {
        let ListenerSecurity { listener_name, login, .. } = self.listener.security.as_ref()?;
        Some(Arc::new(SecuredConnectionInfo {
            listener: listener_name.clone(),
            host,
            auth: login.clone(),
            certificate,
        }))
    }
}
