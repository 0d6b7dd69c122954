//! The control socket, for commands from other processes of the same user: one line of JSON for
//! each request and each response.
//!
//! ```text
//! > {"line":"kill 2"}
//! < {"ok":true,"text":"Broker 2 is dead.","data":{"brokers":[2]},"exit_code":0}
//! ```
//!
//! Invariants: the socket always has mode 0600. Only the socket of a dead process is replaced,
//! never another file. An invalid request gets an error, or its connection is closed. The socket's
//! file is removed with its [`ControlSocketServer`]. Requests of one connection are executed in
//! order, those of several connections at the same time. A client that only ends its input still
//! gets its replies.
//!
//! Not here: the commands ([`ClusterApi`]).

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use kafkarium_command::{CommandReplyJson, Reply, ReplyData, execute_line};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_view::cluster_api::{Caller, ClusterApi};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{DirBuilder, Permissions};
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::net::Shutdown;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The longest request, bytes: far beyond any command.
const MAX_REQUEST_BYTES: u64 = 1 << 20;
/// A long response is written in pieces of this size, so that it is never whole in memory.
const WRITE_BUFFER_BYTES: usize = 64 << 10;
/// Connections served at once; further ones are closed.
const MAX_CONNECTIONS: usize = 64;
/// After running out of files: long enough for some to be closed.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);
/// The longest path a socket can have on the systems we run on (`sun_path`, its end included).
const MAX_PATH_BYTES: usize = 104;

/// A request: one line of the command language.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlSocketRequest {
    pub line: String,
    /// Returns the recording that the line names, in `data` as base64, instead of executing it. The
    /// client writes the file.
    #[serde(default)]
    pub recording: bool,
    /// Returns the recent events, as a list in `data`, instead of executing a line.
    #[serde(default)]
    pub facts: bool,
    /// Leaves out `data`, which a client that prints the text does not need.
    #[serde(default)]
    pub text_only: bool,
}

/// A response: the reply that `ctl` prints, and the error code by which a shell explains it.
#[derive(Serialize)]
struct ControlSocketResponse {
    #[serde(flatten)]
    reply: CommandReplyJson,
    #[serde(skip_serializing_if = "Option::is_none")]
    error_code: Option<i16>,
}

/// What a response has besides the reply. It is parsed on its own, because serde would build a tree
/// of a flattened reply.
#[derive(Deserialize)]
struct ResponseErrorCode {
    error_code: Option<i16>,
}

fn handle_request(request: &ControlSocketRequest, api: &dyn ClusterApi, caller: &Caller) -> Reply {
    if request.facts {
        return api.recent_events().map_or_else(Reply::failed, |events| {
            Reply::success_with_data("", Value::Array(events))
        });
    }
    if request.recording {
        return match api.recording_file_bytes() {
            Ok(file) => Reply::success_with_data("", Value::String(BASE64_STANDARD.encode(file))),
            Err(reason) => Reply::failed(reason),
        };
    }
    execute_line(&request.line, |command| api.execute_for(command, caller))
}

/// Listens until it is dropped.
pub struct ControlSocketServer {
    path: PathBuf,
    /// Identifies the socket's file.
    inode: u64,
    shared: Arc<ControlServerState>,
    accept_thread: Option<JoinHandle<()>>,
}

struct ControlServerState {
    api: Arc<dyn ClusterApi>,
    is_stopped: AtomicBool,
    /// Open connections, to be closed at the end. The key is a running number.
    connections: Mutex<BTreeMap<u64, UnixStream>>,
}

impl ControlSocketServer {
    /// Listens at `path`. Fails with `AddrInUse` if another process does.
    pub fn bind(path: &Path, api: Arc<dyn ClusterApi>) -> io::Result<ControlSocketServer> {
        if path.as_os_str().len() >= MAX_PATH_BYTES {
            let reason = format!(
                "the path of a socket can have {} bytes: name a shorter one with --socket",
                MAX_PATH_BYTES - 1
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        }

        remove_stale_socket(path)?;
        let listener = bind_private(path)?;
        let inode = std::fs::symlink_metadata(path)?.ino();

        let shared = Arc::new(ControlServerState {
            api,
            is_stopped: AtomicBool::new(false),
            connections: Mutex::new(BTreeMap::new()),
        });
        let accepting = {
            let shared = Arc::clone(&shared);
            thread::Builder::new()
                .name("control".to_owned())
                .spawn(move || accept_loop(&listener, &shared))?
        };
        Ok(ControlSocketServer {
            path: path.to_owned(),
            inode,
            shared,
            accept_thread: Some(accepting),
        })
    }

    /// Where it listens.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for ControlSocketServer {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::SeqCst);
        // Wakes `accept`. If no connection is possible, it has ended already.
        let woken = UnixStream::connect(&self.path).is_ok();
        if woken && let Some(accepting) = self.accept_thread.take() {
            let _ = accepting.join();
        }

        for stream in self.shared.connections.lock().values() {
            let _ = stream.shutdown(Shutdown::Both);
        }

        // Another process may have put its own socket there meanwhile.
        if std::fs::symlink_metadata(&self.path).is_ok_and(|file| file.ino() == self.inode) {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// Binds a socket that no other user can connect to at any time. It is created in a private folder
/// and made private there. Then it gets its name, unless the name was taken meanwhile. (A umask
/// would be simpler, but it also affects the files of all other threads.)
fn bind_private(path: &Path) -> io::Result<UnixListener> {
    // A killed process may have left its folder, and in a container every start has the same
    // process id.
    let mut names = (std::process::id()..).map(|number| path.with_file_name(format!(".k{number}")));
    let private_dir = names
        .find(|name| name.symlink_metadata().is_err())
        .expect("a folder has fewer files than that");
    DirBuilder::new().mode(0o700).create(&private_dir)?;

    let temporary = private_dir.join("s");
    let listener = bind_and_link(&temporary, path);

    // The private folder is not needed any more, after success or failure. What is left of it does
    // no harm.
    let _ = std::fs::remove_file(&temporary);
    let _ = std::fs::remove_dir(&private_dir);
    listener
}

/// Binds a socket at `temporary`, makes it private, and gives it the name `path`. Unlike a rename,
/// a hard link fails if that name exists.
fn bind_and_link(temporary: &Path, path: &Path) -> io::Result<UnixListener> {
    let listener = UnixListener::bind(temporary)?;
    std::fs::set_permissions(temporary, Permissions::from_mode(0o600))?;
    std::fs::hard_link(temporary, path)?;
    Ok(listener)
}

/// Removes the socket of a process that died.
fn remove_stale_socket(path: &Path) -> io::Result<()> {
    match std::fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
        Ok(file) if !file.file_type().is_socket() => Err(io::Error::new(
            io::ErrorKind::AlreadyExists,
            format!("{} exists and is not a socket", path.display()),
        )),
        Ok(_) => match UnixStream::connect(path) {
            Ok(_) => {
                let reason = format!("another kafkarium listens at {}", path.display());
                Err(io::Error::new(io::ErrorKind::AddrInUse, reason))
            }
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                std::fs::remove_file(path)
            }
            Err(error) => Err(error),
        },
    }
}

/// Serves each connection on a thread of its own, until the server is stopped.
fn accept_loop(listener: &UnixListener, shared: &Arc<ControlServerState>) {
    for (number, stream) in (0_u64..).zip(listener.incoming()) {
        if shared.is_stopped.load(Ordering::SeqCst) {
            return;
        }

        // An error here is that of one connection (it was aborted), or there are too many open
        // files. Then the connection is still to be accepted, and retrying without a pause would
        // use a full core.
        let Ok((stream, clone)) = stream.and_then(|stream| Ok((stream.try_clone()?, stream)))
        else {
            thread::sleep(ACCEPT_BACKOFF);
            continue;
        };

        {
            let mut connections = shared.connections.lock();
            if connections.len() >= MAX_CONNECTIONS {
                continue;
            }
            connections.insert(number, clone);
        }

        let shared_by_connection = Arc::clone(shared);
        let serving = move || {
            // The peer sees the connection end, whatever the reason. No other program needs the
            // error.
            let _ = serve_connection(stream, &*shared_by_connection.api);
            shared_by_connection.connections.lock().remove(&number);
        };
        if thread::Builder::new().name("control connection".to_owned()).spawn(serving).is_err() {
            shared.connections.lock().remove(&number);
        }
    }
}

/// Answers the requests of a connection one after the other, until it ends.
fn serve_connection(stream: UnixStream, api: &dyn ClusterApi) -> io::Result<()> {
    let stream = Arc::new(stream);
    let watched = Arc::clone(&stream);
    let caller = Caller::new(move || has_hung_up(&watched));

    let mut requests = BufReader::new(&*stream);
    let mut line = Vec::new();
    loop {
        line.clear();
        requests.by_ref().take(MAX_REQUEST_BYTES).read_until(b'\n', &mut line)?;
        if line.is_empty() {
            return Ok(());
        }

        let is_complete = line.last() == Some(&b'\n');
        let reply = match serde_json::from_slice::<ControlSocketRequest>(&line) {
            Ok(request) => {
                let mut reply = CommandReplyJson::from(handle_request(&request, api, &caller));
                if request.text_only {
                    reply.data = ReplyData::default();
                }
                reply
            }
            Err(error) => {
                Reply::failed_with_exit_code(Reply::USAGE, format!("no request: {error}")).into()
            }
        };

        let error_code = reply.error_code.map(ErrorCode::code);
        write_line(&stream, &ControlSocketResponse { reply, error_code })?;
        if !is_complete {
            // The rest of a request that was too long, or the end.
            return Ok(());
        }
    }
}

/// Whether the peer takes no more responses. A read could not distinguish that from the end of its
/// input, but a write of no bytes fails only then.
fn has_hung_up(mut stream: &UnixStream) -> bool {
    stream.write(&[]).is_err_and(|error| error.kind() != io::ErrorKind::Interrupted)
}

fn write_line(stream: &UnixStream, value: &impl Serialize) -> io::Result<()> {
    let mut line = BufWriter::with_capacity(WRITE_BUFFER_BYTES, stream);
    serde_json::to_writer(&mut line, value)?;
    line.write_all(b"\n")?;
    line.flush()
}

/// The error for a reply that is not what this program expects, as from another version. Its kind
/// is [`io::ErrorKind::InvalidData`].
pub fn unreadable_reply_error(socket: &Path) -> io::Error {
    let reason = format!(
        "the reply of the kafkarium at {} cannot be read: restart that cluster with this version",
        socket.display()
    );
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

/// A connection to a running kafkarium.
pub struct ControlSocketClient {
    path: PathBuf,
    requests: UnixStream,
    responses: BufReader<UnixStream>,
}

impl ControlSocketClient {
    /// Connects to the socket at `path`.
    pub fn connect(path: &Path) -> io::Result<ControlSocketClient> {
        let requests = UnixStream::connect(path)?;
        let responses = BufReader::new(requests.try_clone()?);
        Ok(ControlSocketClient { path: path.to_owned(), requests, responses })
    }

    /// Executes one line there and waits for its response, however long it takes.
    pub fn execute(&mut self, line: &str) -> io::Result<CommandReplyJson> {
        self.send(&ControlSocketRequest {
            line: line.to_owned(),
            ..ControlSocketRequest::default()
        })
    }

    /// The same for a caller that needs only the text: the `data` of the response is `null`.
    pub fn execute_for_text(&mut self, line: &str) -> io::Result<CommandReplyJson> {
        self.send(&ControlSocketRequest {
            line: line.to_owned(),
            text_only: true,
            ..ControlSocketRequest::default()
        })
    }

    /// Requests the recording that a line names. `Err`: the error response.
    pub fn fetch_recording(&mut self, line: &str) -> io::Result<Result<Vec<u8>, CommandReplyJson>> {
        let response = self.send(&ControlSocketRequest {
            line: line.to_owned(),
            recording: true,
            ..ControlSocketRequest::default()
        })?;

        if !response.ok {
            return Ok(Err(response));
        }
        let file = response.data.as_str().and_then(|file| BASE64_STANDARD.decode(file).ok());
        file.map(Ok).ok_or_else(|| unreadable_reply_error(&self.path))
    }

    /// Requests its recent events. `Err`: the error message.
    pub fn fetch_events(&mut self) -> io::Result<Result<Vec<Value>, String>> {
        let response =
            self.send(&ControlSocketRequest { facts: true, ..ControlSocketRequest::default() })?;
        match response.data.into_value() {
            _ if !response.ok => Ok(Err(response.text)),
            Value::Array(events) => Ok(Ok(events)),
            _ => Err(unreadable_reply_error(&self.path)),
        }
    }

    fn send(&mut self, request: &ControlSocketRequest) -> io::Result<CommandReplyJson> {
        write_line(&self.requests, request)?;
        let mut response = Vec::new();
        self.responses.read_until(b'\n', &mut response)?;
        if !response.ends_with(b"\n") {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "kafkarium ended before it answered",
            ));
        }

        let unreadable = |_| unreadable_reply_error(&self.path);
        let mut reply: CommandReplyJson = serde_json::from_slice(&response).map_err(unreadable)?;
        if !reply.ok {
            let ResponseErrorCode { error_code } =
                serde_json::from_slice(&response).map_err(unreadable)?;
            reply.error_code = error_code.map(ErrorCode::from_code);
        }
        Ok(reply)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::Command;
    use kafkarium_view::cluster_api::{ClusterReport, ClusterReportScope, EventPage};
    use serde_json::json;

    /// Repeats each command; `kill 9` fails. It has this recording.
    struct EchoExecutor(Result<Vec<u8>, String>);

    impl ClusterApi for EchoExecutor {
        fn execute(&self, command: Command) -> Reply {
            match command.to_string().as_str() {
                "kill 9" => Reply::failed("there is no broker 9"),
                line => Reply::success_with_data(line, json!({ "line": line })),
            }
        }

        fn recording_file_bytes(&self) -> Result<Vec<u8>, String> {
            self.0.clone()
        }

        fn report(&self, _: &ClusterReportScope) -> ClusterReport {
            unreachable!("the control socket reads no report")
        }

        fn events_after(&self, _: u64, _: Duration) -> EventPage {
            EventPage::default()
        }

        fn check_ready(&self) -> Result<(), String> {
            Ok(())
        }
    }

    fn server(folder: &tempfile::TempDir) -> ControlSocketServer {
        ControlSocketServer::bind(
            &folder.path().join("control.sock"),
            Arc::new(EchoExecutor(Ok(Vec::new()))),
        )
        .expect("bound")
    }

    #[test]
    fn lines_are_executed_in_order() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = server(&folder);
        let mut client = ControlSocketClient::connect(server.path()).expect("connected");
        let done = client.execute("kill leader of orders-0").expect("answered");
        assert!(done.ok && done.exit_code == 0);
        assert_eq!(
            (done.text.as_str(), done.data.into_value()),
            ("kill leader of orders-0", json!({"line": "kill leader of orders-0"}))
        );
        let done = client.execute_for_text("heal").expect("answered");
        assert_eq!((done.text.as_str(), done.data.is_null()), ("heal", true));
        for (line, exit_code, text) in [
            ("kill 9", Reply::FAILED, "there is no broker 9"),
            ("kil 9", Reply::USAGE, "no such command `kil`: did you mean `kill`?"),
            ("", Reply::USAGE, "no command"),
            (
                "theme dark",
                Reply::UNAVAILABLE,
                "`theme dark` works only in the console: type it at its `:` prompt",
            ),
        ] {
            let failed = client.execute(line).expect("answered");
            assert_eq!(
                (failed.ok, failed.exit_code, failed.text.as_str()),
                (false, exit_code, text)
            );
        }
        assert!(client.execute("kill --help").expect("answered").text.contains("Usage: kill"));
    }

    #[test]
    fn a_recording_is_returned_unchanged_or_with_an_error() {
        for recorded in [Ok(vec![0, 255, 10, 13]), Err("nothing is recorded".to_owned())] {
            let folder = tempfile::tempdir().expect("a temporary folder");
            let path = folder.path().join("control.sock");
            let server = ControlSocketServer::bind(&path, Arc::new(EchoExecutor(recorded.clone())))
                .expect("bound");
            let mut client = ControlSocketClient::connect(server.path()).expect("connected");
            let result = client.fetch_recording("keep crash.krec").expect("answered");
            assert_eq!(result.map_err(|response| response.text), recorded);
        }
    }

    #[test]
    fn the_socket_is_private_and_is_removed_with_its_server() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = server(&folder);
        let path = server.path().to_owned();
        assert_eq!(std::fs::metadata(&path).expect("there").permissions().mode() & 0o777, 0o600);
        let mut client = ControlSocketClient::connect(&path).expect("connected");
        drop(server);
        assert!(!path.exists());
        assert!(client.execute("heal").is_err(), "the connection was closed");
    }

    #[test]
    fn only_a_stale_socket_is_replaced() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("control.sock");
        drop(UnixListener::bind(&path).expect("bound, and left behind"));
        std::fs::create_dir(folder.path().join(format!(".k{}", std::process::id())))
            .expect("left behind too");
        let living = ControlSocketServer::bind(&path, Arc::new(EchoExecutor(Ok(Vec::new()))))
            .expect("the dead one is replaced");
        let Err(error) = ControlSocketServer::bind(&path, Arc::new(EchoExecutor(Ok(Vec::new()))))
        else {
            panic!("two at one path")
        };
        assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
        drop(living);
        std::fs::write(&path, "a letter").expect("written");
        let Err(error) = ControlSocketServer::bind(&path, Arc::new(EchoExecutor(Ok(Vec::new()))))
        else {
            panic!("a file was replaced")
        };
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
    }

    #[test]
    fn garbage_gets_an_error_and_endless_input_is_cut_off() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = server(&folder);
        let mut stream = UnixStream::connect(server.path()).expect("connected");
        stream.write_all(b"{\"line\":\n").expect("written");
        let mut responses = BufReader::new(stream.try_clone().expect("cloned"));
        let mut response = String::new();
        responses.read_line(&mut response).expect("answered");
        assert!(response.contains("no request"), "{response}");
        let endless = vec![b'x'; usize::try_from(MAX_REQUEST_BYTES).expect("small") + 10];
        // The server may close before it has read all of it.
        let _ = stream.write_all(&endless);
        let mut rest = Vec::new();
        let _ = responses.read_to_end(&mut rest);
        let mut client = ControlSocketClient::connect(server.path()).expect("others are served");
        assert!(client.execute("heal").expect("answered").ok);
    }

    #[test]
    fn the_end_of_the_input_is_no_hang_up() {
        let (ours, theirs) = UnixStream::pair().expect("two sockets");
        theirs.shutdown(Shutdown::Write).expect("shut down");
        assert!(!has_hung_up(&ours));
        theirs.shutdown(Shutdown::Read).expect("shut down");
        assert!(has_hung_up(&ours));
    }

    #[test]
    fn a_path_that_is_too_long_is_rejected() {
        let path = PathBuf::from(format!("/tmp/{}", "x".repeat(120)));
        let Err(error) = ControlSocketServer::bind(&path, Arc::new(EchoExecutor(Ok(Vec::new()))))
        else {
            panic!("bound")
        };
        assert!(error.to_string().contains("--socket"), "{error}");
    }
}
