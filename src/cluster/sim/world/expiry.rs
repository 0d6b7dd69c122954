//! Drops messages that have waited for minutes: for a suspended broker, on a stopped link, or for a
//! command that has timed out. Their senders retry for as long as the fault lasts, so the queues
//! would grow without a bound.
//!
//! Invariant: timers and completed writes of a suspended broker never expire.
//!
//! Not here: when this happens (`run`), and messages on a held link between brokers
//! (`faults/links.rs`).

use super::{ScheduledSimEvent, World};
use kafkarium_base::time::Instant;

/// How long a message waits at most, in milliseconds: far longer than its sender waits for a
/// response.
const WAIT_MAX_MS: u64 = 120_000;

impl World {
    /// Drops the messages that have waited too long.
    pub(crate) fn expire_waiting_messages(&mut self) {
        let now = self.now;
        let is_old = |since: Instant| since.plus_millis(WAIT_MAX_MS) < now;

        let mut expired = Vec::new();
        for node in self.nodes.values_mut() {
            let old =
                node.deferred.extract_if(.., |(since, event)| is_old(*since) && is_message(event));
            expired.extend(old.map(|(_, event)| event));
        }
        let old = self.stalled_messages.extract_if(.., |(since, _, _)| is_old(*since));
        expired.extend(old.map(|(_, _, event)| event));

        for event in expired {
            if let ScheduledSimEvent::Disconnected { connection, .. } = event {
                self.traffic.on_connection_closed(connection);
            }
        }

        self.admin_responses.retain(|_, (since, _)| !is_old(*since));
        self.quotas.remove_ended_mutes(now);
    }
}

/// Whether an event reaches a broker over the network.
fn is_message(event: &ScheduledSimEvent) -> bool {
    matches!(
        event,
        ScheduledSimEvent::Deliver { .. }
            | ScheduledSimEvent::Request(_)
            | ScheduledSimEvent::Disconnected { .. }
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::SimRun;
    use crate::run::timeline::SimTimeline;
    use kafkarium_command::parse_line;

    fn execute_line(timeline: &mut SimTimeline, line: &str) {
        assert!(timeline.execute(parse_line(line).expect("a command")).is_success(), "{line}");
    }

    #[test]
    #[ignore = "slow"]
    fn messages_for_a_suspended_broker_expire_and_it_recovers_without_them() {
        let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
        for line in [
            "topic create orders --replicas 3",
            "produce orders --rate 1/s",
            "suspend leader of orders-0",
        ] {
            execute_line(&mut timeline, line);
        }
        let mut waiting_at = |at_ms| {
            timeline.run_to_time(Instant::from_millis(at_ms));
            timeline.world().nodes.values().map(|node| node.deferred.len()).sum::<usize>()
        };
        let early = waiting_at(WAIT_MAX_MS);
        let late = waiting_at(2 * WAIT_MAX_MS);
        assert!(early > 20 && late < early + early / 4, "{early}, then {late}");
        execute_line(&mut timeline, "heal");
        execute_line(&mut timeline, "wait isr orders-0 = 1,2,3 --within 10s");
        assert_eq!(timeline.first_violation(), None);
    }
}
