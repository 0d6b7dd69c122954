//! [`RunLinkReplay`]: runs a simulation up to the moment of a link.
//!
//! Invariant: with the same version, the result has the state of the run that wrote the link.
//!
//! Not here: the format of a link (`sim::interactive`).

use super::sim_lesson::build_interactive_sim;
use kafkarium_command::{Command, Reply, RunCommandDuration};
use kafkarium_lessons::{parse_builtin, reseed_incident};
use kafkarium_sim::interactive::{InteractiveSim, RunLink, SimOrigin};
use kafkarium_sim::run::{SimOptions, SimRun};
use kafkarium_sim::world::NodeCounts;
use kafkarium_view::{ConsoleBackend, LessonReaderAction, LessonState, ViewRequest};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most events in one call of [`RunLinkReplay::advance`], so that a front end can show the
/// progress.
const ROUND_EVENTS_MAX: u32 = 20_000;

/// The choices of a lesson's reader, each by the number of steps that were played at its question.
pub type QuizAnswers = BTreeMap<usize, usize>;

/// A simulation on its way to the moment of a link.
pub struct RunLinkReplay {
    sim: InteractiveSim,
    link: RunLink,
    /// How many of the link's commands, inputs or pages are done.
    done: usize,
    answers: QuizAnswers,
    /// The commands of the link that have failed, each with its reason.
    failures: Vec<(Command, String)>,
}

impl RunLinkReplay {
    /// The start of the link's run.
    ///
    /// # Panics
    /// If the link names a lesson that is neither built in nor valid. A parsed link does not.
    pub fn new(link: RunLink) -> RunLinkReplay {
        let builtin = |name| parse_builtin(name).expect("the link names a built-in lesson");
        let sim = match &link.origin {
            SimOrigin::Cluster { seed, brokers, dedicated_controllers, racks, log_dirs } => {
                let counts = NodeCounts {
                    brokers: (*brokers).into(),
                    dedicated_controllers: *dedicated_controllers,
                };
                InteractiveSim::new(
                    SimRun::interactive_in_racks(*seed, counts, racks, *log_dirs),
                    *seed,
                )
            }
            SimOrigin::RandomFaults { seed } => {
                InteractiveSim::new(SimRun::new(SimOptions::for_seed(*seed), None), *seed)
            }
            SimOrigin::Lesson { name, text: Some(text), .. } => build_interactive_sim(Arc::new(
                crate::parse_lesson(name, text).expect("the link has a valid lesson"),
            )),
            SimOrigin::Lesson { name, .. } => build_interactive_sim(Arc::new(builtin(name))),
            SimOrigin::Incident { name, seed } => {
                let incident = reseed_incident(&builtin(name), *seed)
                    .expect("a built-in incident takes every seed");
                build_interactive_sim(Arc::new(incident))
            }
        };

        RunLinkReplay {
            sim: sim.with_origin(link.origin.clone()),
            link,
            done: 0,
            answers: QuizAnswers::new(),
            failures: Vec::new(),
        }
    }

    /// Gives these answers to the questions on the way to a lesson's page.
    #[must_use]
    pub fn with_answers(self, answers: QuizAnswers) -> RunLinkReplay {
        RunLinkReplay { answers, ..self }
    }

    /// Why the run so far may not be what the link means: it is from another version, or has
    /// commands that fail.
    pub fn warning(&self) -> Option<String> {
        let mut sentences = Vec::from_iter(self.link.version_warning());
        if let [(command, reason), others @ ..] = &self.failures[..] {
            let reason = reason.trim_end_matches('.');
            sentences.push(format!("`{command}` in the link has failed: {reason}."));
            match others.len() {
                0 => {}
                1 => sentences.push("So has 1 later command.".to_owned()),
                count => sentences.push(format!("So have {count} later commands.")),
            }
        }
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }

    /// Runs a part of the way. Returns whether the moment is reached.
    pub fn advance(&mut self) -> bool {
        if let SimOrigin::Lesson { page, .. } = self.link.origin {
            return self.turn_page(page);
        }

        if let Some((moment, input)) = self.link.inputs.get(self.done) {
            if self.sim.timeline_mut().run_towards(*moment, ROUND_EVENTS_MAX) {
                observe(&mut self.sim);
                self.sim.apply_incident_input(input);
                self.done += 1;
            }
            return false;
        }

        let Some((moment, command)) = self.link.commands.get(self.done) else {
            let Some(until) = self.link.until else { return true };
            return self.sim.timeline_mut().run_towards(until, ROUND_EVENTS_MAX);
        };
        if self.sim.timeline_mut().run_towards(*moment, ROUND_EVENTS_MAX) {
            observe(&mut self.sim);
            // The run continues, because the command may have failed in the original one too.
            if let Reply::Failed { reason, .. } = self.sim.timeline_mut().execute(command.clone()) {
                self.failures.push((command.clone(), reason));
            }
            self.done += 1;
        }
        false
    }

    /// Takes one step towards a page of the lesson. Returns whether it is reached.
    fn turn_page(&mut self, page: usize) -> bool {
        let Some(lesson) = self.sim.lesson_view() else { return true };
        if lesson.state == LessonState::Asking
            && let Some(&choice) = self.answers.get(&lesson.progress.0)
        {
            self.sim.handle_lesson_action(&LessonReaderAction::Choose(choice));
        }

        match lesson.state {
            LessonState::Running(_) => {}
            LessonState::Waiting | LessonState::Asking if self.done + 1 < page => {
                observe(&mut self.sim);
                self.done += 1;
            }
            _ => return true,
        }
        self.sim.handle_lesson_action(&LessonReaderAction::Next);
        false
    }

    /// How much of the way is done, from 0 to 100.
    pub fn percent_done(&self) -> u64 {
        let last = self.link.until.or(self.link.commands.last().map(|(moment, _)| *moment));
        let (done, total) = match self.link.origin {
            SimOrigin::Lesson { page, .. } => (self.done as u64, page as u64),
            SimOrigin::Incident { .. } => (self.done as u64, self.link.inputs.len() as u64),
            _ => (
                self.sim.timeline().now().as_millis(),
                last.map_or(0, |moment| moment.at.as_millis()),
            ),
        };
        (100 * done / total.max(1)).min(100)
    }

    /// Runs the rest of the way. The simulation is paused if the link names a moment.
    pub fn finish(mut self) -> InteractiveSim {
        while !self.advance() {}
        if !self.link.origin.is_lesson() {
            // Real time counts from here.
            self.sim.pause_at_current_time();
            if self.link.until.is_none() {
                self.sim.execute(Command::Run { far: RunCommandDuration::Unlimited });
            }
        }
        self.sim
    }
}

/// Takes a view, as the console of the original run did before each input. Otherwise the observer
/// would lack what a broker has done since its last periodic report, if that input kills it.
fn observe(sim: &mut InteractiveSim) {
    sim.view(&ViewRequest::default());
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::time::Instant;
    use kafkarium_command::parse_line;
    use kafkarium_view::{PartitionDetailRequest, PartitionName};
    use std::time::Duration;

    fn open(text: &str) -> InteractiveSim {
        RunLinkReplay::new(text.parse().expect(text)).finish()
    }

    fn execute(sim: &mut InteractiveSim, line: &str) -> Reply {
        sim.execute(parse_line(line).expect(line))
    }

    fn state(sim: &InteractiveSim) -> (Instant, u64, u64) {
        (sim.timeline().now(), sim.timeline().step_count(), sim.timeline().world().trace.hash())
    }

    /// Opens what `url` prints.
    fn reopen(sim: &mut InteractiveSim) -> InteractiveSim {
        let Reply::Done { text, .. } = execute(sim, "url") else { panic!("the run has no link") };
        assert!(text.starts_with("kafkarium.html#v="), "{text}");
        open(&text)
    }

    #[test]
    #[ignore = "slow"]
    fn a_link_restores_the_moment_after_commands_single_steps_and_a_rewind() {
        for start in [
            RunLink::demo(3).to_string(),
            "seed=4&brokers=5&racks=a,b".into(),
            "seed=4&dedicated-controllers=3".into(),
            "faults=2".into(),
        ] {
            let mut sim = open(&start);
            let lines = [
                "kill 2",
                "kill 9",
                "step 7",
                "link cut 1 3",
                "run 700ms",
                "rewind 900ms",
                "suspend 1",
                "step 3",
            ];
            for line in lines {
                sim.advance(Duration::from_nanos(333_333_333));
                execute(&mut sim, line);
                let opened = reopen(&mut sim);
                assert_eq!(
                    (state(&opened), opened.is_paused()),
                    (state(&sim), true),
                    "{start}: {line}"
                );
            }
        }
    }

    #[test]
    fn a_link_without_a_moment_runs_after_its_last_command() {
        let mut sim = open("seed=1&do=2+kill+2");
        assert_eq!((sim.timeline().now().as_millis(), sim.is_paused()), (2_000, false));
        assert!(execute(&mut sim, "expect alive = 2").is_success());
        sim.advance(Duration::from_millis(100));
        assert_eq!(sim.timeline().now().as_millis(), 2_100);
    }

    #[test]
    #[ignore = "slow"]
    fn a_link_restores_the_page_of_a_lesson_and_the_seed_of_an_incident() {
        let mut sim = open("lesson=what-kafka-is-for&page=4");
        let origin = sim.run_link().map(|link| link.origin);
        assert_eq!(
            origin,
            Ok(SimOrigin::Lesson { name: "what-kafka-is-for".into(), text: None, page: 4 })
        );
        let opened = reopen(&mut sim);
        assert_eq!((state(&opened), opened.lesson_view()), (state(&sim), sim.lesson_view()));
        let last = open("lesson=what-kafka-is-for&page=1000").lesson_view();
        assert_eq!(last.map(|lesson| lesson.state), Some(LessonState::Finished));

        let mut sim = open(&format!("incident={}&seed=5", kafkarium_lessons::incidents()[0].name));
        let opened = reopen(&mut sim);
        assert_eq!(
            (state(&opened), opened.lesson_view().map(|view| view.lesson.seed)),
            (state(&sim), Some(5))
        );
    }

    #[test]
    fn a_link_shows_the_last_high_watermark_of_a_dead_leader() {
        for (link, topic, number, expected) in [
            ("lesson=the-group-that-died&page=4", "__consumer_offsets", 9, 4),
            (
                "seed=1&do=2+topic+create+t+--assignment+3&do=3+produce+t+--count+5&do=3+kill+3&at=5",
                "t",
                0,
                5,
            ),
        ] {
            let partition = PartitionName::new(topic, number);
            let partition_detail = Some(PartitionDetailRequest { partition, from: 0, to: 0 });
            let view = open(link).view(&ViewRequest { partition_detail, ..ViewRequest::default() });
            let detail = view.partition_detail.as_ref().expect(link);
            assert_eq!((detail.leader, detail.high_watermark), (None, Some(expected)), "{link}");
        }
    }

    #[test]
    fn a_command_that_fails_gets_a_warning() {
        let warning = |text: &str| {
            let mut replay = RunLinkReplay::new(text.parse().expect(text));
            while !replay.advance() {}
            replay.warning().unwrap_or_default()
        };
        assert_eq!(warning("seed=7&do=1+kill+2"), "");

        let text = warning("v=0.0.1&seed=7&do=1+kill+9&do=1+kill+2&do=1+start+8");
        assert!(text.starts_with("The link is from kafkarium 0.0.1"), "{text}");
        assert!(text.contains("`kill 9` in the link has failed: there is no broker 9"), "{text}");
        assert!(text.ends_with("So has 1 later command."), "{text}");
    }

    #[test]
    fn the_link_of_a_file_does_not_open_the_built_in_lesson_of_its_name() {
        let lesson = crate::parse_lesson("leader-failover.md", "```kafkarium\nkill 1\n```\n")
            .expect("a lesson");
        let opened = reopen(&mut build_interactive_sim(Arc::new(lesson.clone())));
        assert_eq!(opened.lesson_view().expect("a lesson").lesson.source, lesson.source);
    }

    #[test]
    fn a_link_holds_a_lesson_of_the_user_within_its_limits() {
        let link = |command: &str| {
            format!("text=%3Cb%3EMine%0A%0A```kafkarium%0A{command}%0A```%0ADone.&page=9")
        };
        let mut opened = reopen(&mut open(&link("kill+2")));
        assert!(opened.lesson_view().is_some_and(|view| view.lesson.source.starts_with("<b>Mine")));
        assert!(execute(&mut opened, "expect alive = 2").is_success());
        for refused in ["run+100h", "kil+2", "screenshot+/etc/x"] {
            assert!(link(refused).parse::<RunLink>().is_err(), "{refused}");
        }
    }
}
