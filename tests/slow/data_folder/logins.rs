//! A login fault revives no password and no user, and a forgotten `--secure` opens no data.

use crate::support::runner::RunToEnd;
use crate::support::secure::run_with_config;
use crate::support::{ServerProcess, assert_contains, free_ports, kafkarium_command};
use std::fs;

fn secured_server() -> ServerProcess {
    ServerProcess::start_on(1, &[&format!("--secure={}", free_ports(1))], |_| ())
}

/// Whether the password in a user's files is valid.
fn logs_in(server: &ServerProcess, user: &str) -> bool {
    let settings = server.folder().join(format!("data/secure/{user}/client.properties"));
    run_with_config(server.folder(), &settings, &["topics", "list"], "").is_success()
}

fn replace_password(server: &ServerProcess, user: &str) {
    let mut command = kafkarium_command(server.folder());
    // Kafka's tools have as many iterations as a start, so that number shows no change.
    command.args(["users", "add", user, "--iterations=4096", "-b", &server.bootstrap()]);
    command.run_with_input("another").assert_success();
}

#[test]
fn a_user_that_was_changed_gets_no_login_fault() {
    let server = secured_server();
    replace_password(&server, "app");
    server.ctl("user remove reader");

    for user in ["app", "reader"] {
        for action in ["lock", "password", "restore"] {
            let refusal = server.try_ctl(&format!("user {action} {user}")).expect_err(action);
            assert_contains(&refusal, &format!("users add {user}"));
        }
    }
    server.ctl("heal");
    assert_eq!(["app", "reader"].map(|user| logs_in(&server, user)), [false; 2]);
}

#[test]
fn the_end_of_a_login_fault_keeps_what_was_changed_meanwhile() {
    let server = secured_server();
    for line in ["lock app", "password reader", "lock admin", "password admin", "lock admin"] {
        server.ctl(&format!("user {line}"));
    }
    replace_password(&server, "app");
    server.ctl("user remove reader");

    server.ctl("heal");
    assert_eq!(["admin", "app", "reader"].map(|user| logs_in(&server, user)), [true, false, false]);
    let users = server.ctl("user list");
    assert!(users.contains("app") && !users.contains("reader"), "{users}");
}

#[test]
fn the_passwords_may_begin_with_a_byte_order_mark() {
    let mut server = secured_server();
    server.stop_process();
    let passwords = "\u{feff}{\"app\": \"edited\"}";
    fs::write(server.folder().join("data/secure/passwords.json"), passwords).expect("written");

    server.start_process();
    let settings = fs::read_to_string(server.folder().join("data/secure/app/client.properties"));
    assert_contains(&settings.expect("the settings"), "edited");
    assert!(logs_in(&server, "app"));
}

#[test]
fn a_start_without_secure_does_not_open_a_folder_that_has_had_it() {
    let mut server = secured_server();
    server.stop_process();

    for line in ["serve --listen=0.0.0.0", "up --plain --listen=0.0.0.0", "serve --from-env"] {
        let mut command = kafkarium_command(server.folder());
        command.args(line.split(' ')).args(["--data=data", "--port=0"]);
        if line.ends_with("--from-env") {
            command.env("KAFKA_LISTENERS", format!("PLAINTEXT://0.0.0.0:{}", server.port(1)));
        }

        let ended = command.run_to_end();
        assert_eq!(ended.code, Some(2), "{ended:?}");
        assert_contains(&ended.stderr, "add --secure");
        assert_contains(&ended.stderr, "--set listeners=PLAINTEXT://0.0.0.0:");
    }

    // On loopback it is as open as it was with the option.
    server.start_process_with(1, Vec::new());
}
