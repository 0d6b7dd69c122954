//! The data folder of the real program: one for each compose project, and a store that cannot be
//! opened.

mod projects;

use crate::support::{ServerProcess, eventually};

#[test]
fn serve_reports_a_broker_that_crashes() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    std::fs::remove_dir_all(server.folder().join("data/broker-1")).expect("removed");
    // The next segment of the journal finds no folder.
    drop(server.try_ctl("topic create orders"));
    drop(server.try_ctl("produce orders --rate 100/s"));
    eventually("the notice", || {
        server.stderr().contains("kafkarium: broker 1 crashed: ").then_some(())
    });
}
