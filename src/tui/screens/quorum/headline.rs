//! Headlines about the metadata quorum: a controller that is cut off, a lost quorum, a split vote,
//! an election; on the Quorum screen also the healthy state.

use crate::headline::sentence::{
    StatusHeadline, error_span, new_headline, plain_span, strong_span, waiting_span,
};
use crate::numbers::format_duration;
use kafkarium_base::format::capitalize;
use kafkarium_view::{
    BrokerId, ClusterView, ExplanationSubject, PartitionSeverity, QuorumMemberView, QuorumOutage,
    QuorumState,
};

/// How long the headline reports an election.
const RECENT_ELECTION_MS: u64 = 5_000;

/// The problem that stops the quorum.
pub(crate) fn problem_headline(
    view: &ClusterView,
    since_ms: Option<u64>,
    election: Option<&QuorumOutage>,
) -> StatusHeadline {
    let ago = format_duration(since_ms.map_or(0, |since_ms| view.at_ms.saturating_sub(since_ms)));
    let Some(election) = election else { return no_controller_headline(&ago) };
    match (&election.split, election.cut_off) {
        (_, Some((leader, resigns))) => isolated_leader_headline(view, election, leader, resigns),
        _ if election.reachable < election.needed => quorum_lost_headline(view, election, &ago),
        (Some(split), None) => split_vote_headline(view, election, split),
        (None, None) if !election.candidates.is_empty() => election_headline(election, &ago),
        (None, None) => no_controller_headline(&ago),
    }
}

fn quorum_lost_headline(view: &ClusterView, election: &QuorumOutage, ago: &str) -> StatusHeadline {
    let QuorumOutage { up, voters, needed, reachable, .. } = election;
    let votes = match (up, voters) {
        (0, 1) => "the only voter is down".to_owned(),
        (0, _) => format!("all {voters} voters are down"),
        (1, _) if up < needed => {
            format!("only 1 of {voters} voters is up, and {needed} are needed")
        }
        _ if up < needed => format!("only {up} of {voters} voters are up, and {needed} are needed"),
        _ if *reachable <= 1 => "the voters cannot reach each other".to_owned(),
        _ => format!("only {reachable} of {voters} voters are connected, and {needed} are needed"),
    };

    let leaderless = view.partition_count(PartitionSeverity::NoLeader).shortened();
    let consequence = plain_span(match leaderless.is_zero() {
        true => " Nothing can be elected or changed.".to_owned(),
        false => format!(" {} no leader.", leaderless.with_verb("has", "have")),
    });

    let short = error_span(format!("{}.", capitalize(&votes)));
    let long = vec![
        error_span(format!("There has been no controller for {ago}: {votes}.")),
        consequence.clone(),
    ];
    new_headline("NO CONTROLLER", [vec![short.clone()], vec![short, consequence], long])
}

/// The active controller reaches no majority. `resigns` is the time at which it gives up, in
/// milliseconds. Once another voter is a candidate, the headline is about that election.
fn isolated_leader_headline(
    view: &ClusterView,
    election: &QuorumOutage,
    leader: BrokerId,
    resigns: Option<u64>,
) -> StatusHeadline {
    let resigns = resigns.map_or_else(
        || "It resigns soon.".to_owned(),
        |at_ms| format!("It resigns in {}.", format_duration(at_ms.saturating_sub(view.at_ms))),
    );
    let Some((broker, votes, _)) =
        election.candidates.iter().find(|(broker, ..)| *broker != leader)
    else {
        return new_headline(
            "CUT OFF",
            [
                vec![error_span(format!("Controller {leader} reaches no majority of voters."))],
                vec![
                    error_span(format!("Controller {leader} reaches no majority of voters. ")),
                    plain_span(resigns.clone()),
                ],
                vec![
                    error_span(format!(
                        "The active controller {leader} reaches no majority, so it can commit \
                         nothing. "
                    )),
                    plain_span(resigns),
                ],
            ],
        );
    };

    let QuorumOutage { epoch, needed, .. } = election;
    let own = match votes {
        0 => "and writes its own vote".to_owned(),
        1 => "with its own vote".to_owned(),
        votes => format!("with {votes} votes"),
    };

    new_headline(
        "ELECTION",
        [
            vec![strong_span(format!(
                "{leader} is cut off; {broker} has {votes} of {needed} votes."
            ))],
            vec![
                strong_span(format!("Controller {leader} is cut off. ")),
                plain_span(format!("Voter {broker} is a candidate in epoch {epoch}: ")),
                waiting_span(format!("{votes} of {needed} votes.")),
            ],
            vec![
                strong_span(format!("The active controller {leader} is cut off. ")),
                plain_span(format!("Voter {broker} is a candidate in epoch {epoch} {own}; ")),
                waiting_span(describe_missing_votes(*votes, *needed)),
            ],
        ],
    )
}

/// No candidate has won. `split` has each candidate with the number of its votes.
fn split_vote_headline(
    view: &ClusterView,
    election: &QuorumOutage,
    split: &[(BrokerId, usize)],
) -> StatusHeadline {
    let needed = election.needed;
    // A pre-vote is already for the epoch after the one in which the votes were split.
    let epoch = if election.candidates.iter().any(|(.., is_pre_vote)| *is_pre_vote) {
        election.epoch - 1
    } else {
        view.quorum.as_ref().map_or(election.epoch, |quorum| quorum.epoch)
    };

    let score: Vec<String> = split.iter().map(|(_, votes)| votes.to_string()).collect();
    let tally: Vec<String> =
        split.iter().map(|(broker, votes)| format!("{votes} for {broker}")).collect();
    let tally = tally.join(", ");
    let next = match election.next {
        Some((broker, at_ms)) => {
            format!(
                "Voter {broker} tries again in {}.",
                format_duration(at_ms.saturating_sub(view.at_ms))
            )
        }
        None => "Each tries again after a wait of its own.".to_owned(),
    };

    new_headline(
        "SPLIT VOTE",
        [
            vec![strong_span(format!(
                "Epoch {epoch}: votes split {}, no winner.",
                score.join(" to ")
            ))],
            vec![
                strong_span(format!("No winner in epoch {epoch}: {tally}, {needed} needed. ")),
                waiting_span(next.clone()),
            ],
            vec![
                strong_span(format!(
                    "The votes for epoch {epoch} are split: {tally}, and {needed} are needed. "
                )),
                waiting_span(next),
            ],
        ],
    )
}

/// The progress of the first candidate. `ago` is the time without a controller.
fn election_headline(election: &QuorumOutage, ago: &str) -> StatusHeadline {
    let QuorumOutage { epoch, needed, .. } = election;
    let (broker, votes, is_pre_vote) = election.candidates[0];
    let stands = if is_pre_vote { "asks for pre-votes in" } else { "is a candidate in" };
    let own =
        if votes == 1 { "with its own vote".to_owned() } else { format!("with {votes} votes") };

    new_headline(
        "ELECTION",
        [
            vec![strong_span(format!(
                "Voter {broker} is a candidate in epoch {epoch}: {votes} of {needed}."
            ))],
            vec![
                strong_span(format!("No controller for {ago}. ")),
                plain_span(format!(
                    "Voter {broker} {stands} epoch {epoch}: {votes} of {needed} votes."
                )),
            ],
            vec![
                strong_span(format!("No controller for {ago}. ")),
                plain_span(format!("Voter {broker} {stands} epoch {epoch} {own}; ")),
                waiting_span(describe_missing_votes(votes, *needed)),
            ],
        ],
    )
}

/// The end of a sentence about a candidate's votes: how far they are from a majority.
fn describe_missing_votes(votes: usize, needed: usize) -> String {
    match needed.saturating_sub(votes) {
        0 => "that is a majority.".to_owned(),
        1 => "one more makes a majority.".to_owned(),
        missing => format!("{missing} more are needed."),
    }
}

fn no_controller_headline(ago: &str) -> StatusHeadline {
    new_headline(
        "ELECTION",
        [
            vec![strong_span(format!("No controller for {ago}; the voters elect one."))],
            vec![
                strong_span(format!("No controller for {ago}. ")),
                plain_span("The voters elect a new one."),
            ],
            vec![
                strong_span(format!("No controller for {ago}. ")),
                plain_span(
                    "The voters elect a new one. Until then, no partition can get a new leader.",
                ),
            ],
        ],
    )
}

/// On the Quorum screen: a new leader was elected.
pub(crate) fn new_controller_headline(view: &ClusterView) -> Option<StatusHeadline> {
    let quorum = view.quorum.as_ref()?;
    let [.., before, term] = quorum.terms.as_slice() else { return None };
    let ago_ms = view.at_ms.saturating_sub(term.from_ms);
    if term.until_ms.is_some() || ago_ms >= RECENT_ELECTION_MS {
        return None;
    }

    let leader = term.leader;
    let epoch = term.epoch;
    let ago = format_duration(ago_ms);
    let gap_ms = term.from_ms.saturating_sub(before.until_ms.unwrap_or(term.from_ms));
    let gap = format_duration(gap_ms);
    // A leader that is cut off keeps its epoch until another one is elected.
    let (took, gap) = match gap_ms {
        0 => (
            format!("Before it {} led.", before.leader),
            format!("Voter {} led before and had lost the majority.", before.leader),
        ),
        _ => (
            format!("It took {gap}."),
            format!("There was no controller for {gap}, so changes had to wait."),
        ),
    };
    let votes = quorum.ballots.iter().find(|ballot| ballot.is_won && ballot.epoch == epoch);
    let votes = votes.map_or_else(String::new, |ballot| {
        let granted = ballot.granted_count();
        format!(" with {granted} of {} votes", ballot.votes.len())
    });

    let headline = new_headline(
        "ELECTED",
        [
            vec![strong_span(format!("Voter {leader} has led epoch {epoch} for {ago}."))],
            vec![
                strong_span(format!(
                    "Voter {leader} was elected for epoch {epoch} {ago} ago{votes}. "
                )),
                plain_span(took),
            ],
            vec![
                strong_span(format!(
                    "Voter {leader} was elected for epoch {epoch} {ago} ago{votes}. "
                )),
                plain_span(gap),
            ],
        ],
    );
    Some(headline.with_explanation_subject(ExplanationSubject::Quorum))
}

/// On the Quorum screen, when nothing is wrong.
pub(crate) fn healthy(view: &ClusterView) -> Option<StatusHeadline> {
    if view.host.attached.as_ref().is_some_and(|attached| attached.has_no_quorum) {
        return None;
    }

    let is_electing = |replica: &QuorumMemberView| {
        matches!(replica.state, QuorumState::Prospective | QuorumState::Candidate)
    };
    let quorum = view.quorum.as_ref().filter(|quorum| !quorum.replicas.iter().any(is_electing))?;
    let term = quorum.terms.last().filter(|term| term.until_ms.is_none())?;

    let since = format_duration(view.at_ms.saturating_sub(term.from_ms));
    // When its epoch began is unknown from outside.
    let since = if view.host.attached.is_some() { format!("at least {since}") } else { since };
    let leader = term.leader;
    let epoch = term.epoch;
    let voters = quorum.replicas.iter().filter(|replica| replica.is_voter).count();
    let spare = voters.saturating_sub(quorum.needed);
    let may = if spare == 1 { "1 may fail".to_owned() } else { format!("{spare} may fail") };

    let healthy_headline = new_headline(
        "QUORUM",
        [
            vec![strong_span(format!("{leader} is the controller, epoch {epoch}, for {since}."))],
            vec![
                strong_span(format!(
                    "Voter {leader} has been the controller for {since}, epoch {epoch}. "
                )),
                plain_span(format!("Of {voters} voters {may}.")),
            ],
            vec![
                strong_span(format!(
                    "Voter {leader} has been the active controller for {since}, in epoch {epoch}. "
                )),
                plain_span(format!("Of {voters} voters {may} before changes stop.")),
            ],
        ],
    );
    Some(healthy_headline.with_explanation_subject(ExplanationSubject::Quorum))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_votes_are_not_confused_with_the_majority() {
        assert_eq!(describe_missing_votes(1, 3), "2 more are needed.");
        assert_eq!(describe_missing_votes(2, 3), "one more makes a majority.");
        assert_eq!(describe_missing_votes(3, 3), "that is a majority.");
    }
}
