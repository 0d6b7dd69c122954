//! The entrances of the command language, and the few defaults in which they differ.
//!
//! Invariant: every difference that programs rely on is in [`Entrance::defaults`], and in the table
//! of `docs/reference/commands.md`.

/// The way by which a command reaches a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Entrance {
    /// `kafkarium COMMAND`.
    Shell,
    /// `kafkarium COMMAND` with `--socket` or `--data`, or with a command that is made for a
    /// kafkarium cluster, such as `kill`, `wait` or `produce --name`.
    ShellToHost,
    /// `kafkarium ctl COMMAND`, the console's prompt, lessons, HTTP and the kits.
    Language,
}

/// What a command does at an entrance unless an option says otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EntranceDefaults {
    /// `consume` prints only the value of a record, without its partition, offset and key.
    pub prints_values_only: bool,
    /// JSON is wrapped in an object with `ok`, `text`, `data` and `exit_code`.
    pub wraps_json: bool,
    /// The value of `%n` in the first record.
    pub first_record_number: u64,
    /// The start of a value of `produce --size`, and the byte that fills the rest.
    pub sized_value: (&'static str, u8),
    /// `produce` continues after a record has failed, and `--within` is the time for each record.
    /// Otherwise it ends at the first failure, and `--within` is the time for all records.
    pub fails_records_one_by_one: bool,
    /// `consume` follows a topic and waits for a rebalance without a time limit, and a start at the
    /// end implies `--follow`.
    pub waits_until_interrupted: bool,
    /// `produce --rate` starts a load in the cluster's process, and returns at once.
    pub runs_rate_in_background: bool,
    /// `status` has the exit code 1 if the cluster is degraded.
    pub fails_if_degraded: bool,
    /// `group list` has `--lag` on a terminal and in JSON.
    pub lists_lag: bool,
    /// `acl remove` asks for confirmation if standard input is a terminal.
    pub confirms_acl_removal: bool,
}

impl Entrance {
    /// The defaults of this entrance.
    pub const fn defaults(self) -> EntranceDefaults {
        match self {
            Entrance::Shell => EntranceDefaults {
                prints_values_only: true,
                wraps_json: false,
                first_record_number: 0,
                sized_value: ("record %n ", b'x'),
                fails_records_one_by_one: true,
                waits_until_interrupted: true,
                runs_rate_in_background: false,
                fails_if_degraded: true,
                lists_lag: true,
                confirms_acl_removal: true,
            },
            Entrance::ShellToHost => {
                EntranceDefaults { fails_if_degraded: true, ..Entrance::Language.defaults() }
            }
            Entrance::Language => EntranceDefaults {
                prints_values_only: false,
                wraps_json: true,
                first_record_number: 1,
                sized_value: ("record %n", b'.'),
                fails_records_one_by_one: false,
                waits_until_interrupted: false,
                runs_rate_in_background: true,
                fails_if_degraded: false,
                lists_lag: false,
                confirms_acl_removal: false,
            },
        }
    }
}
