//! Requests to the HTTP API, and a process that serves it.

use super::child_process::ChildProcess;
use super::{TIMEOUT, eventually, kafkarium_command};
use serde_json::{Value, json};
use std::fs;
use std::io::{BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

/// What a program sends besides what it asks for.
pub type Headers<'a> = &'a [(&'a str, &'a str)];

pub const JSON: (&str, &str) = ("content-type", "application/json");

/// Sends a request; the stream is at the answer.
pub fn send(url: &str, line: &str, headers: Headers, body: &str) -> BufReader<TcpStream> {
    let address = url.strip_prefix("http://").expect("an address");
    let mut stream = TcpStream::connect(address).expect("connected");
    stream.set_read_timeout(Some(TIMEOUT)).expect("a limit");
    let mut head =
        format!("{line} HTTP/1.1\r\nconnection: close\r\ncontent-length: {}\r\n", body.len());
    if !headers.iter().any(|(name, _)| *name == "host") {
        head += &format!("host: {address}\r\n");
    }
    headers.iter().for_each(|(name, value)| head += &format!("{name}: {value}\r\n"));
    // Who is refused may be answered before everything has come.
    let _ = stream.write_all(format!("{head}\r\n{body}").as_bytes());
    BufReader::new(stream)
}

/// The status of an answer, and its body.
pub fn http_request(url: &str, line: &str, headers: Headers, body: &str) -> (u16, String) {
    let mut response = Vec::new();
    let _ = send(url, line, headers, body).read_to_end(&mut response);
    let response = String::from_utf8(response).expect("text");
    let (head, body) = response
        .split_once("\r\n\r\n")
        .unwrap_or_else(|| panic!("no answer to `{line}`: {response:?}"));
    (head[9..12].parse().expect("a status"), body.to_owned())
}

pub fn get_json(url: &str, path: &str) -> Value {
    // On a busy machine, a report may take longer than the server waits for it.
    let (status, body) = eventually(path, || {
        Some(http_request(url, &format!("GET {path}"), &[], ""))
            .filter(|(status, _)| *status != 503)
    });
    assert_eq!(status, 200, "{path}: {body}");
    serde_json::from_str(&body).expect("JSON")
}

pub fn post_command(url: &str, line: &str) -> Value {
    let (status, body) =
        http_request(url, "POST /command", &[JSON], &json!({ "line": line }).to_string());
    assert_eq!(status, 200, "{line}: {body}");
    serde_json::from_str(&body).expect("JSON")
}

/// The value of a metric, by its name and labels as they are written.
pub fn metric(url: &str, name: &str) -> Option<f64> {
    let (status, page) = http_request(url, "GET /metrics", &[], "");
    assert_eq!(status, 200);
    page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok())
}

/// A program that ends with its value, and a file of what it has said.
pub struct BackgroundProcess {
    _child: ChildProcess,
    home: tempfile::TempDir,
}

impl BackgroundProcess {
    pub fn start(args: &[&str]) -> BackgroundProcess {
        let home = tempfile::tempdir().expect("a temporary folder");
        let mut command: Command = kafkarium_command(home.path());
        let stderr = fs::File::create(home.path().join("said")).expect("a file");
        command.args(args).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(stderr);
        BackgroundProcess { _child: ChildProcess::spawn(&mut command), home }
    }

    /// The address on which it answers.
    pub fn url(&self) -> String {
        eventually("it says where it answers", || {
            let stderr = fs::read_to_string(self.home.path().join("said")).ok()?;
            stderr
                .lines()
                .find_map(|line| line.strip_prefix("kafkarium: HTTP at ").map(str::to_owned))
        })
    }
}
