//! Explains the state of the metadata quorum: why there is no controller, the candidates, the refused votes, and what
//! happens next.
//!
//! Invariants: as in `explain`. A step is marked as observed or expected.

use super::Explainer;
use kafkarium_command::values::join_ids;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{CausalExplanation, CausalExplanationStep, QuorumOutage, TimelineEventKind, VoterAnswer};

impl Explainer<'_> {
    /// Why this controller was elected, or why there is none.
    pub(crate) fn explain_quorum(&self) -> CausalExplanation {
        let Some(election) = self.quorum.quorum_outage() else { return self.explain_controller() };
        let lost = self.controller.lost_event();
        let (question, from) = match (&election.cut_off, &election.split) {
            (Some((leader, _)), _) => (format!("Why can controller {leader} decide nothing?"), None),
            (None, _) if election.reachable < election.needed => ("Why can no controller be elected?".to_owned(), lost),
            (None, Some(_)) => (format!("Why did no candidate win epoch {}?", election.epoch), lost),
            (None, None) => ("Why is there no controller?".to_owned(), lost),
        };
        let mut explanation = self.build_explanation(question, from, None);
        explanation.steps.extend(self.election_steps(&election));
        self.prepend_diagnoses(&mut explanation, |_| true);
        explanation
    }

    /// The advice for a hosted cluster whose quorum has ended with its brokers.
    pub(super) fn dedicated_controllers_step(&self) -> Option<CausalExplanationStep> {
        let is_combined = !self.is_attached && self.brokers.iter().all(|node| !node.is_controller_only);
        self.quorum.quorum_outage().filter(|outage| is_combined && outage.up < outage.needed)?;
        // A data folder keeps its roles.
        let host = if self.setup.can.rewind { "--sim" } else { "--ephemeral" };
        let text = format!(
            "These voters are brokers too. Production clusters avoid this with dedicated controllers: \
             kafkarium up {host} --dedicated-controllers 3"
        );
        Some(self.explanation_step_now(TimelineEventKind::ControllerLost, text))
    }

    fn explanation_step_now(&self, kind: TimelineEventKind, text: String) -> CausalExplanationStep {
        CausalExplanationStep { at_ms: self.time.at_ms, kind, text, expected: false }
    }

    fn election_steps(&self, election: &QuorumOutage) -> Vec<CausalExplanationStep> {
        let mut steps = Vec::new();
        let QuorumOutage { voters, needed, up, reachable, .. } = election;
        if reachable < needed {
            let subject = if up < needed {
                format!("{up} of {voters} voters run")
            } else {
                format!("No more than {reachable} of {voters} voters can talk to each other")
            };
            let text =
                format!("{subject}, and a majority is {needed}: no controller is elected, and no metadata changes.");
            steps.push(self.explanation_step_now(TimelineEventKind::ControllerLost, text));
        }
        if let Some(split) = &election.split {
            let votes_text: Vec<String> = split.iter().map(|(broker, votes)| format!("{votes} for {broker}")).collect();
            let text =
                format!("Each voter votes once an epoch. In this one: {}; {needed} are needed.", votes_text.join(", "));
            steps.push(self.explanation_step_now(TimelineEventKind::ControllerLost, text));
        }
        for ballot in self
            .quorum
            .votes_by_candidate(&self.brokers.voters(self.image))
            .iter()
            .filter(|ballot| !ballot.is_won)
            .take(2)
        {
            let refused = ballot.votes.iter().filter_map(|(voter, vote)| match vote {
                VoterAnswer::Refused(reason) => Some(format!("{voter} refuses: {reason}")),
                VoterAnswer::Silent(reason) => Some(format!("{voter} does not answer: {reason}")),
                VoterAnswer::Granted | VoterAnswer::Requested | VoterAnswer::Unknown => None,
            });
            let refused: Vec<String> = refused.collect();
            let what = if ballot.is_pre_vote { "asks for pre-votes in" } else { "is a candidate in" };
            let mut text = format!(
                "{:#} {what} epoch {} and has {} of {needed} votes.",
                self.brokers.name_of(ballot.candidate),
                ballot.epoch,
                ballot.granted_count()
            );
            if !refused.is_empty() {
                text.push_str(&format!(" {}.", refused.join("; ")));
            }
            steps.push(self.explanation_step_now(TimelineEventKind::CandidateStands, text));
        }
        let expected = |at_ms, text| CausalExplanationStep {
            at_ms,
            kind: TimelineEventKind::CandidateStands,
            text,
            expected: true,
        };
        if let Some((leader, Some(at_ms))) = election.cut_off {
            let text = format!("If nothing changes, {leader} resigns: a majority has not fetched from it.");
            steps.push(expected(at_ms, text));
        }
        match election.next {
            Some((broker, at_ms)) if reachable >= needed => {
                let text = format!("If no candidate wins before, {broker} asks for votes next.");
                steps.push(expected(at_ms, text));
            }
            _ if reachable < needed => {
                let text = "A controller is elected as soon as a majority of the voters runs and can talk.".to_owned();
                steps.push(expected(self.time.at_ms, text));
            }
            _ => {}
        }
        steps
    }

    fn explain_controller(&self) -> CausalExplanation {
        let Some(controller) = self.controller.active() else {
            return self.build_explanation(
                "Why is no controller known?".to_owned(),
                self.controller.lost_event(),
                None,
            );
        };
        let mut explanation = self.build_explanation(
            format!("Why is {controller} the controller?"),
            self.controller.history().election_event(),
            None,
        );
        let ballots = self.quorum.votes_by_candidate(&self.brokers.voters(self.image));
        if let Some(won) = ballots.iter().find(|ballot| ballot.candidate == controller) {
            let granted = won.votes.iter().filter(|(_, vote)| *vote == VoterAnswer::Granted).map(|(voter, _)| *voter);
            let granted: Vec<BrokerId> = granted.collect();
            let text = format!("It has the votes of {} in epoch {}.", join_ids(&granted), won.epoch);
            let at_ms = self.controller.history().led_since_ms(controller).unwrap_or(self.time.at_ms);
            explanation.steps.push(CausalExplanationStep {
                at_ms,
                kind: TimelineEventKind::ControllerElected,
                text,
                expected: false,
            });
        }
        explanation
    }
}
