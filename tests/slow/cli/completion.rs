//! The candidates that the completion scripts get.

use super::records::Shell;
use crate::support::eventually;
use std::net::TcpListener;

fn complete(shell: &Shell, name: &str, line: &str) -> String {
    let line = format!("kafkarium {line}");
    let line = shlex::try_quote(&line).expect("no NUL");
    shell.run(&format!("completions {name} --line {line}"), "").stdout
}

#[test]
fn commands_options_files_and_names_are_completed() {
    let shell = Shell::new();
    shell.run("group reset 'app:a b;$c' t --to 0 --execute", "");
    shell.run(&format!("clusters add staging -b {}", shell.0.bootstrap()), "");

    for (name, line, expected) in [
        ("bash", "powerl", "powerloss\n"),
        ("bash", "ctl link cu", "cut\n"),
        ("bash", "consume t --unt", "--until\n"),
        ("bash", "produce t --file numb", "numbers\n"),
        ("bash", "play leader-fail", "leader-failover\n"),
        ("bash", "attach st", "staging\n"),
        ("bash", "consume -n 1 -c staging ", "t\n"),
        ("bash", "copy staging staging --topics a,", "a,t\n"),
        ("bash", "broker describe ", "1\n2\n3\n"),
        ("bash", "kill leader of ", "t-0\n"),
        ("bash", "group reset g ", "t\n"),
        ("bash", "consume t --group=app:", "a\\ b\\;\\$c\n"),
        ("zsh", "group describe ap", "app\\:a b;$c\n"),
        ("fish", "group delete g 'ap", "app:a b;$c\t\n"),
    ] {
        // On a busy machine, the cluster may not answer in time.
        let found = eventually(line, || {
            Some(complete(&shell, name, line)).filter(|found| !found.is_empty())
        });
        assert_eq!(found, expected, "{line}");
    }

    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    let line = format!("consume -b {} ", silent.local_addr().expect("an address"));
    assert_eq!(complete(&shell, "bash", &line), "");
}
