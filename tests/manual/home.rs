//! The home folder and the environment of a reader, and how the test waits.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// How long a command, a start or an end may take on a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_mins(3);

/// Polls until `check` returns a value; `None` after [`TIMEOUT`].
pub(crate) fn wait_for<T>(mut check: impl FnMut() -> Option<T>) -> Option<T> {
    let started = Instant::now();
    loop {
        let found = check();
        if found.is_some() || started.elapsed() > TIMEOUT {
            return found;
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A new home folder, and beside it the files of the test.
pub(crate) struct Home(TempDir);

impl Home {
    pub(crate) fn new() -> Home {
        let home = Home(TempDir::new().expect("a temporary folder"));
        for folder in ["home", "bin", "run"] {
            fs::create_dir(home.beside(folder)).expect("a folder");
        }
        let program =
            std::env::var_os("KAFKARIUM").unwrap_or_else(|| env!("CARGO_BIN_EXE_kafkarium").into());
        let program = fs::canonicalize(&program)
            .unwrap_or_else(|error| panic!("{}: {error}", program.display()));
        std::os::unix::fs::symlink(program, home.beside("bin/kafkarium")).expect("a link");
        home
    }

    /// A path in the home folder.
    pub(crate) fn inside(&self, name: impl AsRef<Path>) -> PathBuf {
        self.beside("home").join(name)
    }

    /// A path that the reader does not see.
    pub(crate) fn beside(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// A bash in the home folder, in which `kafkarium` is the program under test.
    pub(crate) fn bash(&self) -> Command {
        let mut bash = Command::new("bash");
        bash.args(["--noprofile", "--norc"]).env_clear().current_dir(self.beside("home"));
        bash.env("PATH", format!("{}:/usr/local/bin:/usr/bin:/bin", self.beside("bin").display()));
        bash.env("HOME", self.beside("home"))
            .env("XDG_RUNTIME_DIR", self.beside("run"))
            .env("LANG", "C.UTF-8");
        bash
    }
}
