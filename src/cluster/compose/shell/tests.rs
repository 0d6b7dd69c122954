//! Compares the evaluation with Bash, on scripts that the tests generate.

use super::*;
use proptest::prelude::*;
use proptest::sample::select;

/// The arguments of each call of the program `x`, and the remarks.
fn calls(script: &str) -> (Vec<String>, Vec<String>) {
    let mut calls = Vec::new();
    let evaluation = evaluate(
        &["bash", "-c", script].map(str::to_owned),
        &Service::new("setup"),
        &mut |words| {
            if words[0] != "x" {
                return ProgramResult::Unknown;
            }
            calls.push(words[1..].join("|").replace(UNKNOWN, "?"));
            ProgramResult::Output(String::new())
        },
    );
    (calls, evaluation.remarks.iter().map(|(what, place)| format!("{place}: {what}")).collect())
}

fn calls_in_bash(script: &str) -> Vec<String> {
    let script = format!(
        "exec 3>&1 >/dev/null\nx() {{ local IFS='|'; printf '%s\\0' \"$*\" >&3; }}\nexport -f x\n{script}"
    );
    // The scripts wait for nothing, so a limit of their processor time ends each of them.
    let script = format!("ulimit -t 60\n{script}");
    let output =
        std::process::Command::new("bash").args(["-c", &script]).output().expect("bash runs");
    String::from_utf8_lossy(&output.stdout).split_terminator('\0').map(str::to_owned).collect()
}

const PRELUDE: &str = "a=orders:3:compact; b='p q'; n=2; T=(one 'two 2'); set -- first second\n";
const WORDS: [&str; 28] = [
    "orders",
    "'a b'",
    "\"\"",
    "$a",
    "$b",
    "\"$b\"",
    "$a.$n.c",
    "--t=$a-b,$n/d",
    "${a%%:*}",
    "${a%:*}",
    "${a#*:}",
    "${a##*:}",
    "${a//:/ }",
    "${u:-5}",
    "${b:+set}",
    "$u",
    "\"$@\"",
    "$1",
    "$#",
    "\"${T[@]}\"",
    "${T[1]}",
    "${#T[@]}",
    "$((n * 3 + 1))",
    "t{1..2}",
    "{p,q}.log",
    "$(echo $a | cut -d: -f2)",
    "`seq 2`",
    "\"$(echo \"$b\" | tr ' ' -)\"",
];
const CONDITIONS: [&str; 10] = [
    "true",
    "false",
    "[ \"$b\" = 'p q' ]",
    "[ -z \"$u\" -a $n -gt 2 ]",
    "[[ $a == ord* ]]",
    "[[ ! $a == *:3 || -n $u ]]",
    "((n < 3))",
    "echo $a | grep -q orders",
    "! echo $a 2>/dev/null | grep -qx orders",
    "test -n \"$2\"",
];
/// `W` stands for a word.
const COMMANDS: [&str; 13] = [
    "x W",
    "x 1 \\\n W >/dev/null 2>&1",
    "b=W",
    "T+=(W)",
    "a+=W",
    "n=$((n + 1))",
    "shift",
    "IFS=: read -r b u <<< \"$a\"",
    "IFS=: read -ra T <<< \"$a\"",
    "cat <<END\nit's $a\nEND\nx after",
    "eval \"x $n\"",
    "export b; bash -c 'x \"$b\" \"$n\" $1' _ W",
    "true # it's a comment",
];
/// `C` stands for a condition, and `A` and `B` for statements.
const COMPOUNDS: [&str; 11] = [
    "if «C»; then\n«A»\nelse\n«B»\nfi",
    "if false; then :\nelif «C»; then\n«A»\nfi",
    "«C» && {\n«A»\n} || {\n«B»\n}",
    "for b in W; do\n«A»\n«C» && continue\n«B»\ndone",
    "case $a in\n*:4|pay*)\n«A»\n;;\n*)\n«B»\n;;\nesac",
    "f() {\nlocal b=$1\n«A»\n«C» || return 0\nx \"$@\"\n}\nf W",
    "(\n«A»\n)\n«B»",
    "while IFS=, read -r b u; do\n«A»\ndone <<END\nk,$n\nl,m,o\nEND",
    "echo W | while read -r b; do\n«A»\ndone",
    "for ((i = 0; i < 2; i++)); do\n«A»\ndone",
    "«A»\n«B»",
];

fn any_script() -> impl Strategy<Value = String> {
    let command = (select(&COMMANDS[..]), select(&WORDS[..]))
        .prop_map(|(command, word)| command.replace('W', word));
    command.prop_recursive(3, 12, 2, |inner| {
        (select(&COMPOUNDS[..]), select(&WORDS[..]), select(&CONDITIONS[..]), inner.clone(), inner)
            .prop_map(|(compound, word, condition, first, second)| {
                compound
                    .replace('W', word)
                    .replace("«C»", condition)
                    .replace("«A»", &first)
                    .replace("«B»", &second)
            })
    })
}

fn with_prelude(script: &str) -> String {
    format!("{PRELUDE}{script}\nx \"$a\" \"$b\" \"$u\" $n \"${{T[@]}}\"")
}

#[test]
fn each_supported_form_has_the_result_of_bash_without_a_remark() {
    let words = WORDS.map(|word| format!("x {word}"));
    let conditions =
        CONDITIONS.map(|condition| format!("if {condition}; then x yes; else x no; fi"));
    let statements = COMMANDS.iter().chain(&COMPOUNDS).map(|form| {
        form.replace('W', "$b")
            .replace("«C»", "true")
            .replace("«A»", "x $b")
            .replace("«B»", "x other")
    });
    for script in
        words.into_iter().chain(conditions).chain(statements).map(|script| with_prelude(&script))
    {
        assert_eq!(calls(&script), (calls_in_bash(&script), Vec::new()), "{script}");
    }
    // The Bash of macOS has no such arrays.
    assert_eq!(
        calls("declare -A m=([a]=1 [\"b.c\"]=2); m[d]=3; for k in \"${!m[@]}\"; do x $k ${m[$k]}; done").0,
        ["a|1", "b.c|2", "d|3"]
    );
}

#[test]
fn standard_input_is_redirected_with_its_descriptor_and_after_a_compound_statement() {
    for script in [
        "x a 0< /dev/null",
        "0</dev/null x a",
        "x a 2>/dev/null 0</dev/null",
        "for t in a b; do x $t; done 0< /dev/null",
        "IFS=. read t 0<<< a.b; x $t",
        "while read t; do x $t; done <<< one",
        "echo outer | { if read t; then x $t; fi <<< inner; }",
        // These zeros are no descriptors.
        "x 0 </dev/null",
        "x ' 0<a' t-0</dev/null",
    ] {
        assert_eq!(calls(script), (calls_in_bash(script), Vec::new()), "{script}");
    }
}

#[test]
fn what_is_unknown_is_named_with_its_line() {
    let (found, remarks) = calls(
        "p=delete\nif curl host; then p=compact; fi\nx $p $(jq .n)\nselect s in a; do :; done",
    );
    assert_eq!(found, ["?|?"]);
    for expected in [
        "line 2: curl",
        "line 2: the result of a condition",
        "line 3: jq",
        "line 4: a statement beyond",
    ] {
        assert!(remarks.concat().contains(expected), "{expected}: {remarks:?}");
    }
}

#[test]
#[ignore = "slow"]
fn endless_scripts_end_with_a_remark() {
    let nested =
        |open: &str, close: &str| format!("x {}{}", open.repeat(2_000), close.repeat(2_000));
    for script in [
        "f() { f; f; }; f".to_owned(),
        format!("A=aa; {}", "A=$A$A; ".repeat(99)),
        "while :; do n=$((n+1)); done".to_owned(),
        nested("${u:-", "}"),
        nested("; { :", "; }"),
    ] {
        assert_ne!(calls(&script).1, [""; 0], "{script:.40}");
    }
}

proptest! {
    #[test]
    #[ignore = "slow"]
    fn a_script_has_the_calls_of_bash_or_a_remark(script in any_script()) {
        let script = with_prelude(&script);
        let (found, remarks) = calls(&script);
        if remarks.is_empty() {
            prop_assert_eq!(found, calls_in_bash(&script), "{}", script);
        }
    }

    #[test]
    fn no_script_causes_a_panic(script in r#"(for|in|do|done|x|é|sh -c|[ \n;&|(){}$"'`\\#=@\[\]:<%!-]){0,40}"#) {
        calls(&script);
    }
}
