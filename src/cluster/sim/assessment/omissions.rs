//! Judges whether findings are complete: a problem that lasts for the tolerance has a finding of
//! its own kind.
//!
//! Invariant: a problem needs no finding only while the console cannot observe it. That is decided
//! by the truth, never by another finding.

use super::COMPLETE;
use super::conditions::{has_unreadable, is_leaderless, is_stale_leader};
use super::judge::Judge;
use super::truth::{PartitionTruth, Truth};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::assessment::{Finding, FindingLevel, Problem};
use kafkarium_view::{DiagnosisCause, FaultSuspect, LONG_TRANSACTION_MS, PartitionName};
use std::sync::Arc;

/// A lag grows if it has risen by this many records in each of two such periods, in milliseconds.
const GROWTH_RECORDS: i64 = 40;
const GROWTH_PERIOD_MS: u64 = 6_000;

/// A group at one moment, summed over its partitions.
#[derive(Clone, Copy)]
struct GroupProgress {
    position: i64,
    lag: i64,
}

fn has(findings: &[Finding], is_wanted: impl Fn(&Problem) -> bool) -> bool {
    findings.iter().any(|finding| is_wanted(&finding.problem))
}

/// Whether a diagnosis has such a suspect.
fn suspects(findings: &[Finding], is_wanted: impl Fn(&FaultSuspect) -> bool) -> bool {
    findings
        .iter()
        .filter_map(Finding::any_diagnosis)
        .flat_map(|diagnosis| &diagnosis.suspects)
        .any(is_wanted)
}

impl Judge<'_> {
    pub(super) fn require_findings(&mut self, findings: &[Finding]) {
        let says_no_broker = has(findings, |problem| {
            matches!(problem, Problem::NoBroker { .. } | Problem::NoResponse)
        });
        let has_no_broker = |truth: &Truth| !truth.brokers().any(|id| truth.is_observable(id));
        self.require("missing no_broker", "the cluster", says_no_broker, has_no_broker);

        self.require_node_findings(findings);
        for name in self.now().partition_names() {
            self.require_partition_findings(findings, &name);
        }
        if self.tolerances.is_hosted {
            self.require_client_findings(findings);
        }
    }

    /// Requires the findings about the quorum, and about each node that is down or does not serve.
    fn require_node_findings(&mut self, findings: &[Finding]) {
        let is_hosted = self.tolerances.is_hosted;
        let sees_cluster =
            move |truth: &Truth| is_hosted || truth.brokers().any(|id| truth.is_observable(id));

        let says_no_controller = has(findings, |problem| match problem {
            // Timeouts alone prove to an attached console only after 30 s that there is none.
            Problem::NotObserved(kafkarium_view::AttachedClusterDataKind::Quorum) => !is_hosted,
            problem => matches!(problem, Problem::NoController { .. }),
        });
        self.require("missing no_controller", "the quorum", says_no_controller, |truth| {
            truth.controller.is_none() && sees_cluster(truth)
        });

        let says_no_spare = has(findings, |problem| matches!(problem, Problem::NoSpareVoter(_)));
        self.require("missing no_spare_voter", "the quorum", says_no_spare, |truth| {
            let voters = truth.voters();
            let running = voters.iter().filter(|id| truth.runs(**id)).count();
            let is_bare_majority = running < voters.len() && running == voters.len() / 2 + 1;
            is_bare_majority && truth.reaches_controller() && !truth.has_faulty_link()
        });

        for (&id, node) in &self.now().nodes {
            let is_down = has(findings, |problem| match problem {
                Problem::NodeDown { node, .. } => node.id == id,
                Problem::BrokerSilent(silent) => silent.broker == id,
                _ => false,
            });
            let is_idle = has(
                findings,
                |problem| matches!(problem, Problem::NotServing { node, .. } if node.id == id),
            );

            // A client learns of a broker from the partitions that it has, and of a dedicated
            // controller from the active one.
            let is_known = |truth: &Truth| {
                if is_hosted {
                    true
                } else if node.is_dedicated_controller {
                    truth.reaches_controller()
                } else {
                    sees_cluster(truth) && has_replica(truth, id)
                }
            };
            self.require("missing node_down", id, is_down, |truth| {
                !truth.runs(id) && is_known(truth)
            });

            let is_out =
                |truth: &Truth| !truth.is_observable(id) || truth.fencing(id).all(|fenced| fenced);
            self.require("missing not_serving", id, is_down || is_idle, |truth| {
                !node.is_dedicated_controller && truth.runs(id) && is_out(truth) && is_known(truth)
            });
        }
    }

    /// Requires the findings about the leader, the ISR and the writes of one partition.
    fn require_partition_findings(&mut self, findings: &[Finding], name: &PartitionName) {
        let is_hosted = self.tolerances.is_hosted;
        let brokers = self.brokers.clone();
        let mut require = |kind, is_shown, holds: &dyn Fn(PartitionTruth<'_>) -> bool| {
            let sees_cluster =
                |truth: &Truth| is_hosted || truth.brokers().any(|id| truth.is_observable(id));
            self.require(kind, name, is_shown, |truth| {
                truth.must_be(name, holds) && sees_cluster(truth)
            });
        };
        let is_led = |partition: PartitionTruth<'_>| !is_leaderless(partition);

        require(
            "missing no_leader",
            has(findings, |one| matches!(one, Problem::NoLeader { .. })),
            &|one| brokers.must_lack_leader(one),
        );

        // A stalled partition is counted as that, also if it lacks a replica.
        let says_stalled = has(findings, |problem| matches!(problem, Problem::Stalled { .. }));
        let says_unreadable =
            has(findings, |problem| matches!(problem, Problem::UnreadableRecords(_)));
        let says_short = says_stalled
            || says_unreadable
            || has(findings, |problem| matches!(problem, Problem::UnderReplicated { .. }));
        require("missing under_replicated", says_short, &|one| {
            is_led(one) && one.state.is_under_replicated()
        });

        let says_moving = has(findings, |problem| matches!(problem, Problem::Reassigning { .. }));
        require("missing reassigning", says_moving, &|one| {
            one.state.is_reassigning() && one.truth.reaches_controller()
        });

        // An attached console asks for the offsets and settings of an internal topic only while
        // that is in view.
        let knows_offsets = is_hosted || !name.is_internal();
        if knows_offsets {
            let mut diagnoses = findings.iter().filter_map(Finding::any_diagnosis);
            let says_refused =
                diagnoses.any(|diagnosis| diagnosis.cause == DiagnosisCause::NotEnoughReplicas);
            require("missing refused writes", says_refused, &|one| {
                is_led(one) && one.is_below_min_isr()
            });
            require("missing unreadable_records", says_unreadable, &|one| {
                one.has_observable_high_watermark() && has_unreadable(one)
            });
        }

        let Some(present) = self.now().partition(name).first().copied() else { return };
        let stuck_at = if knows_offsets { present.pending_high_watermark() } else { None };
        self.require("missing stalled", name, says_stalled || stuck_at.is_none(), |truth| {
            truth.must_be(name, |one| {
                one.has_observable_high_watermark()
                    && !one.is_below_min_isr()
                    && one.pending_high_watermark() == stuck_at
            })
        });

        for id in &present.state.replicas {
            let says_stale = has(findings, |problem| matches!(problem, Problem::StaleLeader(_)));
            self.require("missing stale_leader", format!("{name} on {id}"), says_stale, |truth| {
                truth.is_observable(*id)
                    && truth.must_be(name, |one| is_stale_leader(one, *id) && is_led(one))
            });
        }

        if is_hosted {
            for id in &present.state.replicas {
                self.require_replica_findings(findings, name, *id);
            }
        }
    }

    /// Requires the findings that need a broker's own reports and measurements.
    fn require_replica_findings(
        &mut self,
        findings: &[Finding],
        name: &PartitionName,
        id: BrokerId,
    ) {
        let subject = format!("{name} on {id}");

        // A fault needs a finding once it has an effect: here, it keeps a running replica out of
        // the ISR.
        let is_kept_out = |one: PartitionTruth<'_>| {
            one.is_out_of_sync(id) && one.leader_state().is_some() && one.follows(id)
        };
        let names_link = suspects(findings, |one| {
            matches!(one, FaultSuspect::Link { .. }) && one.involves_broker(id)
        });
        self.require("missing faulty link", &subject, names_link, |truth| {
            let is_cut = |one: PartitionTruth<'_>| {
                one.leader.is_some_and(|leader| truth.is_link_blocked(leader, id))
            };
            truth.must_be(name, |one| is_kept_out(one) && is_cut(one))
        });
    }

    /// Requires the findings that need the requests of other clients, or groups that are not in
    /// view.
    fn require_client_findings(&mut self, findings: &[Finding]) {
        let has_problem = findings.iter().any(|finding| finding.level() != FindingLevel::Unknown);
        for (client, acked) in &self.now().waiting_producers {
            let waits = |truth: &Truth| truth.waiting_producers.get(client) == Some(acked);
            self.require("missing cause of a waiting producer", client, has_problem, waits);
        }

        let says_open = has(findings, |problem| matches!(problem, Problem::OpenTransaction(_)));
        let history = self.history;
        for name in self.now().partition_names() {
            let blocked_offset = |truth: &Truth| truth.partition(&name).first()?.blocked_offset();
            self.require("missing open_transaction", &name, says_open, |truth| {
                let Some(offset) = blocked_offset(truth) else { return false };
                truth.at_ms.checked_sub(LONG_TRANSACTION_MS).is_some_and(|from_ms| {
                    history
                        .period(from_ms, truth.at_ms)
                        .all(|one| blocked_offset(one) == Some(offset))
                })
            });
        }

        let says_none = has(findings, |problem| matches!(problem, Problem::NoCoordinator(_)));
        let says_beyond =
            has(findings, |problem| matches!(problem, Problem::CommitBeyondLogEnd(_)));
        for (name, group) in &self.now().groups {
            // A console cannot know a group whose coordinator failed right after creating it.
            if group.has_coordinator && !group.positions.is_empty() {
                self.verdicts.observable_groups.insert(Arc::clone(name));
            }
            let is_known =
                !group.positions.is_empty() && self.verdicts.observable_groups.contains(name);

            self.require("missing no_coordinator", name, says_none, |truth| {
                is_known && truth.must_be(&group.offsets_partition, is_leaderless)
            });

            self.require("missing commit_beyond_log_end", name, says_beyond, |truth| {
                let is_beyond = |one: PartitionTruth<'_>| {
                    !is_leaderless(one) && one.has_commit_beyond_end(name)
                };
                let has_coordinator =
                    truth.groups.get(name).is_some_and(|group| group.has_coordinator);
                has_coordinator
                    && truth
                        .partition_names()
                        .iter()
                        .any(|partition| truth.must_be(partition, is_beyond))
            });
        }

        self.require_lag_findings(findings);
    }

    /// Requires a finding for each group without members whose lag grows while its position stays.
    fn require_lag_findings(&mut self, findings: &[Finding]) {
        let history = self.history;
        let says_lag = has(findings, |problem| {
            matches!(problem, Problem::GroupLag(_) | Problem::GroupStuck(_))
        });

        for name in self.now().groups.keys() {
            let progress_at = |at_ms: u64| {
                let truth = history.period(at_ms, at_ms).samples().next()?;
                let bounds = truth.group_lag(name)?;
                if !truth.groups[name].has_coordinator {
                    return None;
                }
                let position = *bounds.position.end();
                Some(GroupProgress { position, lag: bounds.end.start() - position })
            };

            let falls_behind = |truth: &Truth| {
                let samples = [2, 1, 0].map(|periods| {
                    progress_at(truth.at_ms.checked_sub(periods * GROWTH_PERIOD_MS)?)
                });
                let grows = samples.windows(2).all(|pair| {
                    let [Some(old), Some(new)] = pair else { return false };
                    new.position == old.position && new.lag >= old.lag + GROWTH_RECORDS
                });
                // A group whose members do not commit may only have a long commit interval.
                grows && truth.groups[name].members == 0
            };
            self.require("missing group_lag", name, says_lag, falls_behind);
        }
    }

    /// Requires that every lost record is counted whose acknowledgement a client has received.
    pub(super) fn require_lost_records(&mut self, findings: &[Finding]) {
        let count = |finding: &Finding| {
            if let Problem::RecordsLost(lost) = &finding.problem {
                lost.count.value()
            } else {
                None
            }
        };
        let shown: u64 = findings.iter().filter_map(count).sum();
        let least = *self.history.lost_records(self.world).start();

        if self.tolerances.is_hosted && shown < least {
            let describe =
                || format!("{least} acknowledged records are lost, and the findings have {shown}");
            self.verdicts.record(
                COMPLETE,
                "missing records_lost",
                self.history.now().at_ms,
                Some(describe),
            );
        }
    }
}

fn has_replica(truth: &Truth, id: BrokerId) -> bool {
    truth
        .partition_names()
        .iter()
        .any(|name| truth.must_be(name, |partition| partition.state.replicas.contains(&id)))
}
