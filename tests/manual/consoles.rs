//! Every command of the README and of `docs/start.md` that opens the console, in a terminal: the
//! keys that the text names show what it promises.

use crate::home::Home;
use crate::terminal::{CommandLine, Terminal};

/// Keys, and a text that the screen has after them.
type Promise = (&'static str, &'static str);

/// `Esc` in a form that cannot be taken for `Alt` with the next key.
const ESCAPE: &str = "\x1b[27u";

/// The commands in their order. One that starts a cluster ends the earlier ones.
const CONSOLES: [(&str, &[Promise]); 6] = [
    (
        "kafkarium",
        &[
            ("", "orders-app"),
            ("", "HEALTHY"),
            ("l", "K to kill 2"),
            ("h", "K to kill 1"),
            ("K", "Broker 1 died"),
            ("", "new leader"),
            ("", " 0 lost"),
            ("R", "HEALTHY"),
            ("w", "╭ Why?"),
            (ESCAPE, ""),
            ("p", "╭ Produce"),
            (ESCAPE, ""),
            ("c", "╭ Consume"),
            (ESCAPE, ""),
            ("?", "Keys on Cluster"),
            (ESCAPE, ""),
            ("9", "The leader dies"),
        ],
    ),
    ("kafkarium attach -b HOST:PORT", &[("", "orders-app")]),
    ("kafkarium play what-kafka-is-for", &[("", "continue")]),
    ("kafkarium play leader-failover", &[("", "continue")]),
    ("kafkarium up --compose compose.yaml", &[("", "invoices")]),
    ("kafkarium --empty --data shop", &[("", "9092")]),
];

const COMPOSE_FILE: &str = "services:
  kafka: {image: apache/kafka, ports: ['9092:9092']}
  topics: {image: apache/kafka, command: kafka-topics.sh --create --topic invoices}
";

/// Runs the commands in a home folder that has the files of the pages.
pub(crate) fn check_consoles(home: &Home, pages: &str) -> Result<(), String> {
    // A command is a line of a block, or stands between backticks.
    let mut commands = pages.split(['`', '\n']).filter(|text| {
        let rest = text.strip_prefix("kafkarium ").unwrap_or_default();
        ["--", "up", "play", "attach", "open"].iter().any(|start| rest.starts_with(start))
    });
    if let Some(command) =
        commands.find(|command| CONSOLES.iter().all(|(known, _)| known != command))
    {
        return Err(format!("tests/manual/consoles.rs lacks `{command}`."));
    }
    std::fs::write(home.inside("compose.yaml"), COMPOSE_FILE).map_err(|error| error.to_string())?;
    // The text describes a first start.
    std::fs::remove_dir_all(home.inside(".local/share/kafkarium"))
        .map_err(|error| error.to_string())?;
    let mut terminals = Vec::new();
    for (line, promises) in CONSOLES {
        let command =
            CommandLine::parse(&line.replace("HOST:PORT", "localhost:9092")).expect("one command");
        if command.starts_cluster() {
            terminals.drain(..).rev().try_for_each(Terminal::end)?;
        }
        let terminal = Terminal::start(home, &command)?;
        for (keys, expected) in promises {
            terminal
                .press_and_expect(keys, expected)
                .map_err(|screen| format!("{line}\n{screen}"))?;
        }
        terminals.push(terminal);
    }
    terminals.into_iter().rev().try_for_each(Terminal::end)
}
