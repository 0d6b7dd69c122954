//! The one bash in which the commands of a page run, so that variables and jobs last from block to
//! block.
//!
//! Invariant: no job outlives its shell, also when the test is killed.

use crate::home::{Home, TIMEOUT, wait_for};
use rustix::process::{Pid, Signal, kill_process_group};
use std::fs;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Stdio};

/// The first command that fails ends the shell, and the shell ends its jobs. The loop ends them all
/// if the test is killed during a command.
const SETUP: &str = r#"( { while kill -0 $PPID; do sleep 1; done; kill 0; } & )
set -eE -o pipefail
trap 'echo "line $LINENO: exit code $? of: $BASH_COMMAND"' ERR
trap 'set +e; trap - ERR; trap "" TERM; kill 0; kill -CONT 0; wait' EXIT
"#;

pub(crate) struct Shell {
    bash: Child,
    /// Has the script, the output and the exit code of each run.
    folder: PathBuf,
    runs: usize,
}

impl Shell {
    pub(crate) fn open(home: &Home) -> Shell {
        let folder = home.beside("shell");
        fs::create_dir(&folder).expect("a folder");
        let mut bash = home.bash();
        bash.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        let mut shell = Shell { bash: bash.spawn().expect("bash starts"), folder, runs: 0 };
        shell.send(SETUP);
        shell
    }

    fn send(&mut self, text: &str) {
        // If bash has ended, the wait for the exit code reports it.
        let _ = self.bash.stdin.as_mut().expect("a pipe").write_all(text.as_bytes());
    }

    /// Runs commands that begin in this `line` of their page, and returns what they print, errors
    /// included.
    ///
    /// # Errors
    /// The output and the reason, after a timeout, or if a command fails without `may_fail`. The
    /// shell is then of no more use.
    pub(crate) fn run(
        &mut self,
        commands: &str,
        line: usize,
        may_fail: bool,
    ) -> Result<String, String> {
        self.runs += 1;
        let [script, output, done] =
            ["sh", "out", "done"].map(|end| self.folder.join(format!("{}.{end}", self.runs)));
        // With the empty lines, bash counts lines as the page does.
        fs::write(&script, "\n".repeat(line - 1) + commands).expect("a script");
        let otherwise = if may_fail { "|| true" } else { "" };
        self.send(&format!(
            "source {script:?} < /dev/null &> {output:?} {otherwise}; : > {done:?}\n"
        ));
        let has_ended = wait_for(|| (done.exists() || !self.is_running()).then_some(())).is_some();
        let printed =
            String::from_utf8_lossy(&fs::read(output).unwrap_or_default()).trim_end().to_owned();
        match (has_ended, done.exists()) {
            (_, true) => Ok(printed),
            (true, false) => Err(printed),
            (false, false) => Err(format!("{printed}\nIt still runs after {TIMEOUT:?}.")),
        }
    }

    fn is_running(&mut self) -> bool {
        self.bash.try_wait().expect("the state of bash").is_none()
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        // The group may be empty already.
        let group = Pid::from_child(&self.bash);
        drop(self.bash.stdin.take());
        let _ = kill_process_group(group, Signal::TERM);
        wait_for(|| (!self.is_running()).then_some(()));
        let _ = kill_process_group(group, Signal::KILL);
        let _ = self.bash.wait();
    }
}

#[test]
fn variables_last_and_the_first_failure_ends_a_script() {
    let home = Home::new();
    let mut shell = Shell::open(&home);
    assert_eq!(
        shell.run("sleep 1000 &\njob=$!; false; echo one >&2", 1, true),
        Ok("one".to_owned())
    );
    let job = shell.run("echo $job", 1, false).expect("a process id").parse().expect("a number");
    let failure =
        shell.run("echo two\nfalse | cat\necho three\n", 10, false).expect_err("a failure");
    assert!(
        failure.starts_with("two\nline 11: exit code 1") && !failure.contains("three"),
        "{failure}"
    );
    assert!(
        rustix::process::test_kill_process(Pid::from_raw(job).expect("not 0")).is_err(),
        "the job has ended"
    );
}
