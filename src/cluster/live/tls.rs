//! TLS on a client's connection: decrypts and encrypts on the thread that reads or writes.
//!
//! Invariants: it uses the socket only on request, so a suspended broker or a cut link delays the
//! handshake too. Invalid input is answered with a TLS alert, and reported as text.
//!
//! Not here: certificates (`security/cert_resolver.rs`).

use bytes::BytesMut;
use kafkarium_config::security::subject::distinguished_name;
use kafkarium_net::x509::{self, SUPPORTED_KEYS};
use kafkarium_observer::client_errors::CERTIFICATE_EXPIRED;
use parking_lot::Mutex;
use rustls::{AlertDescription, Error, ServerConfig, ServerConnection};
use std::cell::RefCell;
use std::io::{self, BufRead, IoSlice, Write};
use std::sync::Arc;
use tokio::net::TcpStream;

/// The most bytes that are read from a socket at once.
const READ_BYTES: usize = 64 * 1024;

thread_local! {
    /// The last encrypted input. All connections of a thread share it, since none keeps data there.
    static READ_BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// The server side of the TLS session on one client connection.
pub(crate) struct TlsSession {
    session: Mutex<ServerConnection>,
}

/// A socket that takes what it can at once.
struct NonBlockingSocketWriter<'a>(&'a TcpStream);

impl Write for NonBlockingSocketWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(pieces)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl TlsSession {
    /// A session that begins with the client's message.
    pub(crate) fn new(config: Arc<ServerConfig>) -> TlsSession {
        let session = ServerConnection::new(config).expect("no fragments of a size of ours");
        TlsSession { session: Mutex::new(session) }
    }

    /// Decrypts input into a buffer. `Ok(0)`: the client has ended; `WouldBlock`: no data for the
    /// broker has arrived yet.
    ///
    /// # Errors
    /// Of the socket; `InvalidData` with a description if the client breaks TLS' rules or does not
    /// accept ours.
    pub(crate) fn try_read(&self, stream: &TcpStream, buffer: &mut BytesMut) -> io::Result<usize> {
        READ_BUFFER.with_borrow_mut(|input| {
            input.resize(READ_BYTES, 0);
            let read = stream.try_read(input)?;

            let mut session = self.session.lock();
            let decrypted = decrypt(&mut session, &input[..read], buffer);
            if decrypted.is_err() {
                // The alert. A client that does not read it sees the connection end.
                drop(flush_tls(&mut session, stream));
            }

            // Input that has only a part of a record, or of the handshake, must not look like the
            // end of the stream.
            let Decrypted { bytes, is_closed } = decrypted?;
            if bytes == 0 && !is_closed && read > 0 {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            Ok(bytes)
        })
    }

    /// Encrypts as much as its buffer holds, and writes what the socket takes. Returns how much was
    /// encrypted.
    ///
    /// # Errors
    /// Of the socket; `WouldBlock` if the buffer is full.
    pub(crate) fn try_write_vectored(
        &self,
        stream: &TcpStream,
        pieces: &[IoSlice<'_>],
    ) -> io::Result<usize> {
        let mut session = self.session.lock();
        let encrypted = session.writer().write_vectored(pieces)?;
        let is_flushed = flush_tls(&mut session, stream)?;
        match encrypted {
            // The buffer was full, and has space now.
            0 if is_flushed => Ok(session.writer().write_vectored(pieces)?),
            0 => Err(io::ErrorKind::WouldBlock.into()),
            encrypted => Ok(encrypted),
        }
    }

    /// Whether the handshake is not complete yet.
    pub(crate) fn is_handshaking(&self) -> bool {
        self.session.lock().is_handshaking()
    }

    /// Whether encrypted data was not written yet.
    pub(crate) fn wants_write(&self) -> bool {
        self.session.lock().wants_write()
    }

    /// Writes encrypted data. True when nothing is left.
    ///
    /// # Errors
    /// Of the socket.
    pub(crate) fn flush(&self, stream: &TcpStream) -> io::Result<bool> {
        flush_tls(&mut self.session.lock(), stream)
    }

    /// Sends `close_notify`, if the socket takes it.
    pub(crate) fn send_close_notify(&self, stream: &TcpStream) {
        let mut session = self.session.lock();
        session.send_close_notify();
        drop(flush_tls(&mut session, stream));
    }

    /// The subject of the client's certificate; `None`: it has sent none.
    pub(crate) fn client_subject(&self) -> Option<String> {
        distinguished_name(self.session.lock().peer_certificates()?.first()?)
    }
}

/// The result of decrypting input.
struct Decrypted {
    bytes: usize,
    /// Whether the client has sent `close_notify`.
    is_closed: bool,
}

/// Decrypts input, and appends it to `buffer`.
fn decrypt(
    session: &mut ServerConnection,
    mut input: &[u8],
    buffer: &mut BytesMut,
) -> io::Result<Decrypted> {
    let before = buffer.len();
    while !input.is_empty() {
        session.read_tls(&mut input)?;
        session.process_new_packets().map_err(|error| {
            io::Error::new(io::ErrorKind::InvalidData, describe_tls_error(&error))
        })?;

        let mut reader = session.reader();
        // An error: the input has no more data.
        while let Ok(decrypted) = reader.fill_buf() {
            let count = decrypted.len();
            if count == 0 {
                return Ok(Decrypted { bytes: buffer.len() - before, is_closed: true });
            }
            buffer.extend_from_slice(decrypted);
            reader.consume(count);
        }
    }
    Ok(Decrypted { bytes: buffer.len() - before, is_closed: false })
}

/// Writes the encrypted data that the socket takes. True when nothing is left.
fn flush_tls(session: &mut ServerConnection, stream: &TcpStream) -> io::Result<bool> {
    while session.wants_write() {
        match session.write_tls(&mut NonBlockingSocketWriter(stream)) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
            Err(error) => return Err(error),
        }
    }
    Ok(true)
}

/// Describes a TLS error for the user.
fn describe_tls_error(error: &Error) -> String {
    match error {
        Error::AlertReceived(alert) => match alert {
            AlertDescription::UnknownCA => "it does not trust this cluster's authority".to_owned(),
            AlertDescription::CertificateExpired => CERTIFICATE_EXPIRED.to_owned(),
            alert => format!("it does not accept this broker's certificate ({alert:?})"),
        },
        Error::InvalidMessage(_) => "it speaks no TLS on a port of TLS".to_owned(),
        Error::NoCertificatesPresented => {
            format!(
                "it shows no certificate, and this listener requires one, with a key of \
                 {SUPPORTED_KEYS}"
            )
        }
        Error::InvalidCertificate(reason) => x509::explain_unsupported_certificate(reason)
            .unwrap_or_else(|| format!("its certificate is not accepted ({reason})")),
        error => format!("TLS failed: {error}"),
    }
}
