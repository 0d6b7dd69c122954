//! Explains the state of the metadata quorum: why there is no controller, the candidates, the
//! refused votes, and what happens next.
//!
//! Invariants: as in `explain`. A step is marked as observed or expected.

use super::{Explainer, expected_step, explanation_of, observed_step};
use kafkarium_command::values::join_ids;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{
    CandidateVotes, CausalExplanation, CausalExplanationStep, QuorumOutage, TimelineEventKind,
    VoterAnswer,
};

/// The most candidates whose votes are listed.
const CANDIDATES_MAX: usize = 2;

impl Explainer<'_> {
    /// Why this controller was elected, or why there is none.
    pub(crate) fn explain_quorum(&self) -> CausalExplanation {
        let Some(election) = self.quorum.quorum_outage() else {
            return self.explain_commit_stall().unwrap_or_else(|| self.explain_controller());
        };
        let lost = self.controller.lost_event();
        let (question, from) = match (&election.cut_off, &election.split) {
            (Some((leader, _)), _) => {
                (format!("Why can controller {leader} decide nothing?"), None)
            }
            (None, _) if election.reachable < election.needed => {
                ("Why can no controller be elected?".to_owned(), lost)
            }
            (None, Some(_)) => {
                (format!("Why did no candidate win epoch {}?", election.epoch), lost)
            }
            (None, None) => ("Why is there no controller?".to_owned(), lost),
        };

        let mut explanation = self.build_explanation(question, from, None);
        explanation.steps.extend(self.election_steps(&election));
        self.insert_diagnoses(&mut explanation, |_| true);
        explanation
    }

    /// The measured faults of disks and links, if the controller cannot commit. The finding adds
    /// the effect.
    fn explain_commit_stall(&self) -> Option<CausalExplanation> {
        let stall = self.controller.commit_stall(self.is_attached)?;
        let mut explanation = explanation_of(
            format!("Why does controller {} commit nothing?", stall.controller),
            Vec::new(),
        );
        self.insert_diagnoses(&mut explanation, |_| true);
        Some(explanation)
    }

    /// The advice for a hosted cluster whose quorum has ended with its brokers.
    pub(super) fn dedicated_controllers_step(&self) -> Option<CausalExplanationStep> {
        let is_combined =
            !self.is_attached && self.brokers.iter().all(|node| !node.is_controller_only);
        self.quorum.quorum_outage().filter(|outage| is_combined && outage.up < outage.needed)?;

        // A data folder keeps its roles.
        let host = if self.setup.can.rewind { "--sim" } else { "--ephemeral" };
        let text = format!(
            "The quorum was lost with the brokers, because they are its voters too. Production \
             clusters avoid this with dedicated controllers: kafkarium up {host} \
             --dedicated-controllers 3"
        );
        Some(self.present_step(TimelineEventKind::ControllerLost, text))
    }

    /// That the quorum has no majority, if that is so, and the `effect` of that on the subject.
    pub(super) fn no_majority_step(&self, effect: &str) -> Option<CausalExplanationStep> {
        let QuorumOutage { voters, up, needed, .. } =
            self.quorum.quorum_outage().filter(|election| election.reachable < election.needed)?;

        let cause = match voters - up {
            _ if up >= needed => {
                "No majority of the quorum's voters can talk to each other".to_owned()
            }
            _ if voters == 1 => "The quorum's only voter is down".to_owned(),
            1 => format!("1 of the quorum's {voters} voters is down"),
            down => format!("{down} of the quorum's {voters} voters are down"),
        };
        Some(self.present_step(TimelineEventKind::ControllerLost, format!("{cause}, so {effect}.")))
    }

    /// The state of an election, and what happens next.
    fn election_steps(&self, election: &QuorumOutage) -> Vec<CausalExplanationStep> {
        let mut steps = Vec::new();
        let QuorumOutage { voters, needed, up, reachable, .. } = election;

        if reachable < needed {
            let subject = match up {
                _ if up >= needed && *reachable <= 1 => {
                    format!("None of the {voters} voters reaches another one")
                }
                _ if up >= needed => {
                    format!("No more than {reachable} of {voters} voters can talk to each other")
                }
                1 => format!("1 of {voters} voters runs"),
                _ => format!("{up} of {voters} voters run"),
            };
            let text = format!(
                "{subject}, and a majority is {needed}: no controller is elected, and no metadata \
                 changes."
            );
            steps.push(self.present_step(TimelineEventKind::ControllerLost, text));
        }
        if let Some(split) = &election.split {
            let tally: Vec<String> =
                split.iter().map(|(broker, votes)| format!("{votes} for {broker}")).collect();
            let text = format!(
                "Each voter votes once an epoch. In this one: {}; {needed} are needed.",
                tally.join(", ")
            );
            steps.push(self.present_step(TimelineEventKind::ControllerLost, text));
        }

        let ballots = self.quorum.votes_by_candidate(&self.brokers.voters(self.image));
        let open_ballots = ballots.iter().filter(|ballot| !ballot.is_won).take(CANDIDATES_MAX);
        steps.extend(open_ballots.map(|ballot| self.candidate_step(ballot, *needed)));

        let expected =
            |at_ms, text: String| expected_step(at_ms, TimelineEventKind::CandidateStands, text);
        if let Some((leader, Some(at_ms))) = election.cut_off {
            steps.push(expected(
                at_ms,
                format!(
                    "If nothing changes, {leader} resigns: a majority has not fetched from it."
                ),
            ));
        }
        if reachable < needed {
            let text = "A controller is elected as soon as a majority of the voters runs and can \
                        talk."
                .to_owned();
            steps.push(expected(self.time.at_ms, text));
        } else if let Some((broker, at_ms)) = election.next {
            steps.push(expected(
                at_ms,
                format!("If no candidate wins before, {broker} asks for votes next."),
            ));
        }
        steps
    }

    /// The votes of a candidate, and why it lacks the others.
    fn candidate_step(&self, ballot: &CandidateVotes, needed: usize) -> CausalExplanationStep {
        let candidate = self.brokers.name_of(ballot.candidate);
        let role = if ballot.is_pre_vote { "asks for pre-votes in" } else { "is a candidate in" };
        let mut text = format!(
            "{candidate:#} {role} epoch {} and has {} of {needed} votes.",
            ballot.epoch,
            ballot.granted_count()
        );

        let refusal = |(voter, answer): &(BrokerId, VoterAnswer)| match answer {
            VoterAnswer::Refused(reason) => Some(format!("{voter} refuses: {reason}")),
            VoterAnswer::Silent(reason) => Some(format!("{voter} does not answer: {reason}")),
            VoterAnswer::Granted | VoterAnswer::Requested | VoterAnswer::Unknown => None,
        };
        let refusals: Vec<String> = ballot.votes.iter().filter_map(refusal).collect();
        if !refusals.is_empty() {
            text.push_str(&format!(" {}.", refusals.join("; ")));
        }
        self.present_step(TimelineEventKind::CandidateStands, text)
    }

    fn explain_controller(&self) -> CausalExplanation {
        let Some(controller) = self.controller.active() else {
            return self.build_explanation(
                "Why is no controller known?".to_owned(),
                self.controller.lost_event(),
                None,
            );
        };

        let history = self.controller.history();
        let question = format!("Why is {controller} the controller?");
        let mut explanation = self.build_explanation(question, history.election_event(), None);

        let ballots = self.quorum.votes_by_candidate(&self.brokers.voters(self.image));
        if let Some(won) = ballots.iter().find(|ballot| ballot.candidate == controller) {
            let granted = won.votes.iter().filter(|(_, answer)| *answer == VoterAnswer::Granted);
            let voters: Vec<BrokerId> = granted.map(|(voter, _)| *voter).collect();
            let text = format!("It has the votes of {} in epoch {}.", join_ids(&voters), won.epoch);
            let at_ms = history.led_since_ms(controller).unwrap_or(self.time.at_ms);
            explanation.steps.push(observed_step(
                at_ms,
                TimelineEventKind::ControllerElected,
                text,
            ));
        }
        explanation
    }
}
