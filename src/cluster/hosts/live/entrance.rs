//! A further listener of every broker: its address, its advertised address, and its security.
//!
//! Invariants: a broker keeps this port when it restarts. Clients get the addresses of the listener that they are
//! connected to.
//!
//! Not here: connections (`conn.rs`), and the changed responses (`second_name.rs`).

use crate::cluster::hosts::live::listener;
use crate::cluster::hosts::live::sealed::Sealed;
use crate::cluster::hosts::live::supervisor::StartError;
use crate::cluster::hosts::options::{ClusterOptions, ListenerOptions, SecondName};
use crate::cluster::security::authority::Authority;
use crate::cluster::security::showcase::Showcase;
use crate::engine::access::{Arrival, Login};
use crate::protocol::ids::BrokerId;
use crate::sorted::SortedMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// See the module.
#[derive(Debug)]
pub struct Entrance {
    /// The advertised host of the brokers.
    pub host: String,
    /// Broker 1's port, the others follow; 0: each has a free one.
    first_port: u16,
    /// How its connections are announced to the broker; `None`: like those of the plain listener.
    terms: Option<Terms>,
    places: Mutex<SortedMap<BrokerId, BrokerPort>>,
}

/// The security of a listener.
#[derive(Debug)]
struct Terms {
    listener: String,
    login: Login,
    /// The CA of the brokers' certificates; `None`: it speaks plain text.
    tls: Option<Arc<Authority>>,
    options: ListenerOptions,
    /// The host names of the brokers.
    names: Vec<String>,
    /// The address to listen on; `None`: that of the plain listener.
    listen: Option<IpAddr>,
}

/// A broker's port of the listener.
#[derive(Debug, Default)]
struct BrokerPort {
    /// A free port that it was given, kept while it is down.
    kept: Option<listener::Kept>,
    port: u16,
    showcase: Option<Arc<Showcase>>,
}

/// What a connection keeps of its listener.
#[derive(Debug, Clone)]
pub struct Way {
    /// The listener.
    pub entrance: Arc<Entrance>,
    showcase: Option<Arc<Showcase>>,
}

/// Every name and address that a client may use for a broker.
fn names(options: &ClusterOptions) -> Vec<String> {
    let here = ["localhost".to_owned(), Ipv4Addr::LOCALHOST.to_string(), Ipv6Addr::LOCALHOST.to_string()];
    let told = [Some(options.secured_listen.unwrap_or(options.listen).to_string()), options.advertise.clone()];
    let second = options.second_name.as_ref().map(|name| name.host.clone());
    let told =
        told.into_iter().flatten().chain(second).chain(options.listeners.iter().filter_map(|one| one.host.clone()));
    let mut names = here.to_vec();
    for name in
        told.filter(|name| name.parse::<IpAddr>().is_ok_and(|address| !address.is_unspecified()) || is_name(name))
    {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

fn is_name(host: &str) -> bool {
    host.is_ascii() && host.parse::<IpAddr>().is_err()
}

impl Entrance {
    /// Second ports, whose clients know the cluster by another name.
    pub fn named(name: &SecondName) -> Entrance {
        Entrance { host: name.host.clone(), first_port: name.first_port, terms: None, places: Mutex::default() }
    }

    /// All listeners of the options. `authority` signs the certificates where TLS is spoken.
    pub fn all(options: &ClusterOptions, authority: Option<&Arc<Authority>>) -> Vec<Arc<Entrance>> {
        let second = options.second_name.as_ref().map(Entrance::named);
        let further = options.listeners.iter().map(|listener| Entrance {
            host: listener.host.clone().unwrap_or_else(|| options.advertised_host()),
            first_port: listener.first_port,
            terms: Some(Terms {
                listener: listener.name.clone(),
                login: if listener.protocol.has_login() {
                    Login::Sasl { mechanisms: listener.mechanisms.clone() }
                } else {
                    Login::None
                },
                tls: authority.filter(|_| listener.protocol.is_encrypted()).cloned(),
                options: listener.clone(),
                names: names(options),
                listen: options.secured_listen.filter(|_| listener.is_secured()),
            }),
            places: Mutex::default(),
        });
        second.into_iter().chain(further).map(Arc::new).collect()
    }

    fn places(&self) -> MutexGuard<'_, SortedMap<BrokerId, BrokerPort>> {
        self.places.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Its options; `None`: it is a second port of the plain listener.
    pub fn listener(&self) -> Option<&ListenerOptions> {
        self.terms.as_ref().map(|terms| &terms.options)
    }

    /// Whether it has TLS or a login.
    pub fn is_secured(&self) -> bool {
        self.listener().is_some_and(ListenerOptions::is_secured)
    }

    /// A broker's port; 0 if it has none.
    pub fn port_of(&self, broker: BrokerId) -> u16 {
        if self.first_port > 0 {
            return SecondName { host: String::new(), first_port: self.first_port }.port_of(broker);
        }
        self.places().get(&broker).map_or(0, |place| place.port)
    }

    /// Binds a broker's port. `listen` is the address of the plain listener.
    ///
    /// # Errors
    /// If it is in use, or cannot be bound for another reason.
    pub fn bind(&self, listen: IpAddr, broker: BrokerId) -> Result<TcpListener, StartError> {
        let listen = self.terms.as_ref().and_then(|terms| terms.listen).unwrap_or(listen);
        let mut address = SocketAddr::new(listen, self.port_of(broker));
        if address.port() == 0
            && let Some(kept) = listener::keep(address)
        {
            address = kept.address;
            self.places().entry(broker).or_default().kept = Some(kept);
        }
        let refused = |error| StartError::Listen { address, error };
        let bound = listener::bind(address).map_err(refused)?;
        self.places().entry(broker).or_default().port = bound.local_addr().map_err(refused)?.port();
        Ok(bound)
    }

    /// The [`Way`] of connections to a broker's port.
    pub fn way(self: &Arc<Self>, broker: BrokerId) -> Way {
        Way { entrance: Arc::clone(self), showcase: self.showcase(broker) }
    }

    /// The host names in its certificates; `None`: it speaks plain text.
    pub fn certified(&self) -> Option<&[String]> {
        let Terms { tls: Some(_), names, .. } = self.terms.as_ref()? else { return None };
        Some(names)
    }

    /// A broker's certificate there; `None`: it speaks plain text.
    pub fn showcase(&self, broker: BrokerId) -> Option<Arc<Showcase>> {
        let Terms { tls: Some(authority), options, names, .. } = self.terms.as_ref()? else { return None };
        let mut places = self.places();
        let shown = places.entry(broker).or_default().showcase.get_or_insert_with(|| {
            let name = format!("broker {broker}");
            Arc::new(Showcase::new(Arc::clone(authority), name, names.clone(), options.client_auth))
        });
        Some(Arc::clone(shown))
    }
}

impl Way {
    /// The session of a new connection; `None`: it speaks plain text.
    pub fn seal(&self) -> Option<Sealed> {
        self.showcase.as_ref().map(|showcase| Sealed::new(showcase.config()))
    }

    /// Whether clients have to log in with SASL.
    pub fn has_login(&self) -> bool {
        self.entrance.listener().is_some_and(|listener| listener.protocol.has_login())
    }

    /// The announcement of a client to the broker; `None`: there is none.
    pub fn arrival(&self, host: IpAddr, certificate: Option<String>) -> Option<Arc<Arrival>> {
        let Terms { listener, login, .. } = self.entrance.terms.as_ref()?;
        Some(Arc::new(Arrival { listener: listener.clone(), host, login: login.clone(), certificate }))
    }
}
