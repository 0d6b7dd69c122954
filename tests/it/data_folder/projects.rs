//! The data folders of compose projects.

use crate::support::projects::{run, run_project, write_project};
use std::path::Path;

#[test]
fn each_project_has_a_folder_and_a_reset_takes_one_or_all() {
    let temporary = tempfile::tempdir().expect("a folder");
    // `data reset` prints paths without links, and on macOS `TMPDIR` has one.
    let home = &temporary.path().canonicalize().expect("it exists");
    // The folders have the same name, which is too long for the path of a socket.
    let [shop, logs] = ["shop", "logs"].map(|name| format!("{name}/{}", "docker".repeat(8)));
    write_project(home, &shop, "");
    write_project(home, &logs, "");
    run_project(home, &shop, "produce invoices --value first");
    assert!(!run_project(home, &logs, "produce lines\ntopic list").contains("invoices"));
    let paths = [&shop, &logs]
        .map(|project| run(home, &format!("data path --compose {project}"), "").printed());
    let ended = run(home, "data reset", "");
    let question = ended.printed();
    assert!(
        ended.exit_code() != 0 && paths.iter().all(|path| question.contains(path.trim())),
        "{question}"
    );

    assert_eq!(
        run(home, &format!("data reset --yes --compose {logs}/compose.yaml"), "").exit_code(),
        0
    );
    assert_eq!(paths.map(|path| Path::new(path.trim()).exists()), [true, false]);
    assert!(
        run_project(home, &format!("./{shop}/compose.yaml"), "consume invoices")
            .contains("invoices-0@0 first")
    );
    assert_eq!(run(home, "data reset --yes", "").exit_code(), 0);
    assert!(!run_project(home, &shop, "topic list").contains("invoices"));
}
