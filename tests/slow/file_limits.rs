//! Every input that the program reads into memory has a limit: in the source, and in the built
//! program.

use crate::support::kafkarium_command;
use crate::support::runner::{Ended, RunToEnd};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// The calls that read an input to its end.
const WHOLE_READS: [&str; 3] = ["fs::read(", "read_to_string(", "read_to_end("];

/// What shows in the same statement that a read is bounded: a count, a file of the kernel, or a
/// body of HTTP, which `ureq` limits.
const BOUNDS: [&str; 3] = [".take(", "\"/proc/", ".body_mut()"];

/// The code that may read without a limit, and why.
const EXEMPT: [(&str, &str); 4] = [
    ("src/storage", "the files of a store"),
    ("src/cluster/config/data_dir.rs", "the lock of a data folder"),
    ("src/cluster/live/procfs.rs", "files of the kernel"),
    ("src/tools/check/process.rs", "a method of that name, which keeps the last lines"),
];

fn source_files(folder: &Path) -> Vec<PathBuf> {
    let paths =
        fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
    let paths = paths.filter(|path| {
        !path.file_stem().is_some_and(|name| name.to_string_lossy().ends_with("tests"))
    });
    let files = paths.flat_map(|path| if path.is_dir() { source_files(&path) } else { vec![path] });
    files.filter(|path| path.extension().is_some_and(|ending| ending == "rs")).collect()
}

/// The lines above a file's tests that read without a limit. A chain of calls counts as one line.
fn unbounded_reads(source: &str) -> Vec<String> {
    let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let mut lines: Vec<String> = Vec::new();
    for line in code.lines().map(str::trim).filter(|line| !line.starts_with("//")) {
        match lines.last_mut() {
            Some(chain) if line.starts_with('.') => chain.push_str(line),
            _ => lines.push(line.to_owned()),
        }
    }

    let has_any = |line: &str, parts: &[&str]| parts.iter().any(|part| line.contains(part));
    lines.retain(|line| has_any(line, &WHOLE_READS) && !has_any(line, &BOUNDS));
    lines
}

#[test]
fn no_code_reads_a_whole_file_without_a_limit() {
    assert_eq!(
        unbounded_reads("fs::read(path)?;\nfile.take(9)\n    .read_to_end(&mut bytes)?;"),
        ["fs::read(path)?;"]
    );
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut found = Vec::new();
    for path in source_files(&root.join("src")) {
        if !EXEMPT.iter().any(|(exempt, _)| path.starts_with(root.join(exempt))) {
            let source = fs::read_to_string(&path).expect("a source file");
            found.extend(
                unbounded_reads(&source).iter().map(|line| format!("{}: {line}", path.display())),
            );
        }
    }
    assert!(
        found.is_empty(),
        "reads that bypass `kafkarium_text::read_whole`:\n{}",
        found.join("\n")
    );
}

/// Runs a command with endless standard input, and checks that it refuses an input by its name and
/// limit.
fn assert_refused(home: &Path, line: &str, name: &str, limit_mib: u32) {
    let mut command = kafkarium_command(home);
    command.args(line.split(' ')).stdin(Stdio::from(File::open("/dev/zero").expect("a device")));
    let Ended { code, stderr: error, .. } = command.run_to_end();
    assert!(code.is_some_and(|code| code != 0), "{line}: {code:?}");
    for part in [name, "it is too large: ", &format!("has at most {limit_mib} MiB")] {
        assert!(error.contains(part), "{line}: {error}");
    }
}

#[test]
fn a_large_file_and_an_endless_device_are_refused() {
    let home = tempfile::tempdir().expect("a folder");
    File::create(home.path().join("dump.md"))
        .and_then(|file| file.set_len(600 << 20))
        .expect("a sparse file");
    for file in ["dump.md", "/dev/zero"] {
        for (line, limit_mib) in [
            ("serve --brokers 1 --port 0 --ephemeral --init FILE", 64),
            ("serve --brokers 1 --port 0 --ephemeral --config FILE", 16),
            ("play --check FILE", 64),
            ("handout FILE", 64),
            ("sim --plan FILE", 64),
            ("group reset billing --from-file FILE -b 127.0.0.1:1", 64),
            ("schemas register orders FILE --type avro --schema-registry http://127.0.0.1:1", 16),
            ("users add app --password-file FILE -b 127.0.0.1:1", 16),
            ("topics list -b 127.0.0.1:1 --command-config FILE", 16),
        ] {
            assert_refused(home.path(), &line.replace("FILE", file), file, limit_mib);
        }
    }
}

#[test]
fn endless_standard_input_is_refused() {
    let home = tempfile::tempdir().expect("a folder");
    for (line, limit_mib) in [
        ("sql -b 127.0.0.1:1", 64),
        ("schemas register orders - --type avro --schema-registry http://127.0.0.1:1", 16),
        ("users add app -b 127.0.0.1:1", 16),
    ] {
        assert_refused(home.path(), line, "standard input", limit_mib);
    }
}

#[test]
fn a_file_that_a_setting_names_has_a_limit() {
    let home = tempfile::tempdir().expect("a folder");
    let provider = "config.providers=file\nconfig.providers.file.class=FileConfigProvider\n";
    for settings in [
        "security.protocol=SSL\nssl.ca.location=/dev/zero\n".to_owned(),
        format!("{provider}client.id=${{file:/dev/zero:id}}\n"),
    ] {
        fs::write(home.path().join("client.properties"), settings).expect("written");
        assert_refused(
            home.path(),
            "topics list -b 127.0.0.1:1 --command-config client.properties",
            "/dev/zero",
            16,
        );
    }
}

#[test]
fn a_large_recording_is_refused() {
    let home = tempfile::tempdir().expect("a folder");
    let path = home.path().join("large.krec");
    fs::write(&path, b"\x89KREC\r\n\x01").expect("written");
    File::options()
        .write(true)
        .open(&path)
        .and_then(|file| file.set_len(600 << 20))
        .expect("a sparse file");
    assert_refused(home.path(), "open large.krec", "large.krec", 64);
}
