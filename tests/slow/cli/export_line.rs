//! A start beside another program on the default port shows how commands reach the new cluster.

use crate::support::child_process::ChildProcess;
use crate::support::cli::home;
use crate::support::runner::RunToEnd;
use crate::support::{
    assert_contains, eventually, free_ports, isolated_command, kafkarium_command, program_path,
};
use std::fs::{self, File};
use std::path::Path;
use std::process::Stdio;
use tokio::net::TcpSocket;

#[test]
fn the_export_line_selects_the_cluster_in_a_shell() {
    // It does not listen, so that the commands of other tests find no cluster there.
    let taken = TcpSocket::new_v4().expect("a socket");
    eventually("port 9092 is free", || taken.bind(([127, 0, 0, 1], 9092).into()).ok());

    for storage in ["--data=Ann's shop", "--ephemeral"] {
        let [own, other] = [home(), home()];
        let port = free_ports(1).to_string();
        let errors = own.path().join("errors");
        let mut serve = kafkarium_command(own.path());
        serve.args(["serve", "--brokers=1", "--timing=tolerant", "--port", &port, storage]);
        serve.stdout(Stdio::null()).stderr(File::create(&errors).expect("a file"));
        let _server = ChildProcess::spawn(&mut serve);
        let printed = eventually("the start", || {
            fs::read_to_string(&errors).ok().filter(|printed| printed.contains("ready at"))
        });
        let line = printed.lines().find(|line| line.starts_with("export ")).expect(&printed);

        // In another home folder, only the variable leads to the cluster.
        let mut shell = isolated_command(Path::new("/bin/sh"), other.path());
        shell.args(["-c", &format!("{line}; \"$0\" brokers")]).arg(program_path());
        let output = shell.run_to_end();
        assert_contains(&output.stdout, &port);
    }
}
