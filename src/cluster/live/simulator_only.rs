//! The commands that a live cluster refuses, because only the simulator has them.

use crate::clock::NORMAL_SPEED;
use kafkarium_command::{Command, RunCommandDuration};

/// The lowest speed of a live cluster, in thousandths of real time.
const MIN_SPEED: u32 = 100;

/// Why a live cluster refuses a command that a simulated one executes; `None` if it does not.
pub fn simulator_only_reason(command: &Command) -> Option<&'static str> {
    Some(match command {
        Command::Run { far: RunCommandDuration::Unlimited } => return None,
        Command::Run { .. } | Command::Step { .. } | Command::Rewind { .. } | Command::Branch => {
            "only a simulated world can be stepped and rewound: `kafkarium up --sim` has one"
        }
        Command::Speed { speed } if !(MIN_SPEED..=NORMAL_SPEED).contains(&speed.permille) => {
            "a live cluster runs at 1 to 0.1: slower worlds are simulated ones"
        }
        Command::Url { .. } => {
            "only the run of a simulated cluster has a link: `kafkarium up --sim` has one"
        }
        Command::Plant { .. } => {
            "only a simulated world's brokers can be given a bug of Kafka's history: `kafkarium up \
             --sim` has one"
        }
        Command::Message(_) | Command::Break { .. } => {
            "only a simulated world's messages can be stopped one by one: `kafkarium up --sim` has \
             one"
        }
        _ => return None,
    })
}
