//! `kafkarium play`: plays and checks lessons.
//!
//! Invariants: with `--check` no question is asked, and the output is one line per lesson. The exit
//! code is 1 if a lesson fails.
//!
//! Not here: the format of a lesson (`kafkarium_lessons`) and the player (`cluster::player`).

use super::lesson_output::{
    check_lesson, format_check_progress, play_to_end, print_ignored_fields, print_lesson,
    print_next_lesson, remove_seed_dependent_outputs,
};
use super::lesson_source::{check_simulated, find_lesson};
use super::play_attached::AttachedLessonCluster;
use super::play_recorder::{self, LessonRecorder};
use super::{incident, play_live, sim_progress};
use crate::cli::common::console::ConsoleArgs;
use crate::cli::common::input::read_text_file;
use crate::cli::common::output;
use crate::cli::common::signals::InterruptNotice;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::hosting::host::TimingArg;
use crate::cli::hosting::hosted::{bind_control_socket, start_brokers};
use crate::cli::hosting::http::{HttpArgs, RegistryServerArgs};
use crate::cli::remote::connection::ConnectionArgs;
use clap::Args;
use kafkarium_attached::NodeCommand;
use kafkarium_base::format::format_counted_noun;
use kafkarium_cluster::control_socket::ControlSocketServer;
use kafkarium_config::StartMessages;
use kafkarium_config::data_dir::DataDir;
use kafkarium_config::options::{ClusterOptions, DataDirLocation, ExtraListenerOptions};
use kafkarium_lessons::course::{COURSES, Course};
use kafkarium_lessons::lessons_and_incidents;
use kafkarium_live::{LiveBackend, LiveCluster};
use kafkarium_player::LiveLesson;
use kafkarium_player::LiveLessonHost;
use kafkarium_player::{
    IncidentPlayer, LessonBackend, LessonHost, LessonPlayer, RunLinkReplay, initial_timeline,
};
use kafkarium_sim::backend::SimConsoleBackend;
use kafkarium_sim::interactive::RunLink;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_sql::repeating_query::RepeatingQuery;
use kafkarium_text::FileSizeLimit;
use kafkarium_tui::terminal::formats;
use kafkarium_tui::terminal::run::{self, ConsoleExitReason, ConsoleOptions, StartMessage};
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction};
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a live cluster may take until it is ready.
const READY_TIMEOUT: Duration = Duration::from_mins(1);

/// Arguments of `play`.
#[derive(Debug, Args)]
pub(crate) struct PlayLessonArgs {
    /// Lessons or incidents, by name (see `kafkarium lessons`) or by file [default with --check:
    /// all]
    #[arg(value_name = "LESSON", required_unless_present_any = ["check", "course"])]
    lessons: Vec<String>,
    /// Test the lesson: play it without pauses, and check every claim in it
    #[arg(long, conflicts_with_all = ["record", "asciicast_version"])]
    check: bool,
    /// The seed of an incident, which varies its brokers and names; with --check also of a lesson
    /// [default: a new one; with --check the lesson's, or 1]
    #[arg(long, value_name = "N", conflicts_with_all = ["update", "course"])]
    seed: Option<u64>,
    /// With --check, test each lesson and incident with this many seeds in a row
    #[arg(long, value_name = "N", default_value_t = 1, requires = "check", value_parser = clap::value_parser!(u16).range(1..))]
    seeds: u16,
    /// Write the cluster's output into the file, after `----`
    #[arg(long, conflicts_with_all = ["check", "live", "record", "asciicast_version"])]
    update: bool,
    /// Play on real brokers instead of a simulated cluster; --check without a name takes the
    /// lessons with `live: true`
    #[arg(long)]
    live: bool,
    /// With --live, the port of the first broker; the others get the next ports [default: free
    /// ports]
    #[arg(long, value_name = "PORT", requires = "live")]
    port: Option<u16>,
    /// With --live, the defaults of timeouts and intervals [default: those of the lesson]
    #[arg(long, value_enum, requires = "live")]
    timing: Option<TimingArg>,
    /// Play on an existing cluster, such as Apache Kafka: a lesson changes and deletes only the
    /// topics and groups that it creates
    #[arg(long, conflicts_with_all = ["live", "update", "course", "screenshots", "sandbox", "seed", "seeds", "size"])]
    attached: bool,
    /// With --attached, also allow changes of what the lesson has not created; they are not
    /// reverted
    #[arg(long, requires = "attached")]
    operate: bool,
    /// With --attached, the shell command that stops and starts nodes: {verb} is kill, stop,
    /// suspend, resume or start, and {id} is the node; with {peer} it also gets cut and heal
    #[arg(long, value_name = "COMMAND", requires = "attached")]
    node_command: Option<NodeCommand>,
    #[command(flatten)]
    cluster: ConnectionArgs,
    /// Show the lesson to a class, with only the presenter's keys; Ctrl-Up enlarges its letters
    #[arg(long, conflicts_with_all = ["check", "update"])]
    present: bool,
    /// Show only the picture and the lesson's text, without any keys: for --record and
    /// --screenshots
    #[arg(long, conflicts_with_all = ["check", "update", "sandbox"])]
    picture: bool,
    /// Present the lessons of a course, one after the other
    #[arg(long, value_name = "LENGTH", conflicts_with_all = ["lessons", "check", "update", "live"])]
    #[arg(value_parser = clap::builder::PossibleValuesParser::new(COURSES.each_ref().map(|course| course.name)))]
    course: Option<String>,
    /// Play without a terminal, and write the file of each `screenshot` line into this folder
    #[arg(long, value_name = "DIR", conflicts_with_all = ["check", "update", "live"])]
    screenshots: Option<PathBuf>,
    /// The size of screenshots and recordings; the lesson then plays without a terminal [default:
    /// 132x32]
    #[arg(long, value_name = "COLUMNSxROWS", value_parser = play_recorder::parse_size, conflicts_with_all = ["check", "update", "live"])]
    size: Option<(u16, u16)>,
    /// Let the reader change the lesson's cluster at every pause; the lesson then continues from
    /// its own state
    #[arg(long, conflicts_with_all = ["check", "update", "live", "screenshots"])]
    sandbox: bool,
    #[command(flatten)]
    http: HttpArgs,
    #[command(flatten)]
    registry: RegistryServerArgs,
    #[command(flatten)]
    pub(crate) console: ConsoleArgs,
}

impl PlayLessonArgs {
    /// Whether it checks or updates lessons on clusters of its own.
    pub(crate) fn checks_or_updates(&self) -> bool {
        (self.check || self.update) && !self.attached
    }

    /// Plays the lessons.
    pub(crate) fn run(&self) -> CliResult {
        let mut lessons = self
            .lessons
            .iter()
            .chain(&self.course_lessons())
            .map(|name| find_lesson(name))
            .collect::<Result<Vec<Lesson>, CliError>>()?;
        self.validate_http()?;
        self.validate_options(&lessons)?;
        if self.live {
            let has_reader = !self.check && std::io::stdin().is_terminal();
            for name in &self.lessons {
                play_live::check_playable(name, has_reader)?;
            }
            output::print_warnings(lessons.iter().flat_map(play_live::script_warnings));
        } else if !self.attached {
            lessons.iter().try_for_each(check_simulated)?;
        }
        if self.cluster.is_named() && !self.attached {
            output::print_notice(
                "kafkarium: the lesson has a cluster of its own: --attached plays it on the named one",
            );
        }

        if self.check {
            lessons.iter().for_each(print_ignored_fields);

            // An incident takes half a minute on real brokers, so it is checked there only if it is
            // named.
            let all = lessons_and_incidents()
                .filter(|lesson| !self.live || (lesson.is_live && lesson.incident.is_none()));
            let lessons = if lessons.is_empty() {
                all.map(|lesson| Lesson::clone(lesson)).collect()
            } else {
                lessons
            };
            return if self.attached {
                self.attached_cluster()?.check(lessons)
            } else {
                self.check_lessons(lessons)
            };
        }
        if self.attached {
            let cluster = self.attached_cluster()?;
            for (index, lesson) in lessons.iter().enumerate() {
                let console = (!self.console.is_line_mode())
                    .then(|| self.console_options(lessons.get(index + 1)));
                cluster.play(lesson.clone(), console)?;
            }
            return Ok(());
        }

        lessons = lessons
            .into_iter()
            .map(|lesson| incident::with_seed(lesson, self.seed))
            .collect::<Result<_, _>>()?;
        if !self.update && self.record_without_terminal(&lessons)? && !self.console.is_line_mode() {
            return Ok(());
        }
        if self.course.is_some() && !self.console.is_line_mode() {
            // The console opens the others.
            lessons.truncate(1);
        }

        let mut lessons = lessons.into_iter().peekable();
        while let Some(lesson) = lessons.next() {
            if lesson.incident.is_some() && (self.update || self.live || self.http.is_enabled()) {
                let reason = "an incident takes none of --update, --live and --http: `kafkarium \
                              up --incident NAME` runs it on real brokers";
                return Err(CliError::usage(reason));
            }
            match (self.update, self.console.is_line_mode()) {
                (true, _) => update_lesson_outputs(lesson)?,
                (false, true) if lesson.incident.is_some() => incident::play_in_line_mode(lesson)?,
                (false, true) => self.play_in_line_mode(lesson)?,
                (false, false) => {
                    // A signal ends the program, and not only this lesson.
                    if self.play_in_console(lesson, lessons.peek())? != ConsoleExitReason::Quit {
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    fn attached_cluster(&self) -> Result<AttachedLessonCluster<'_>, CliError> {
        AttachedLessonCluster::new(&self.cluster, self.node_command.as_ref(), self.operate)
    }

    fn course_lessons(&self) -> Vec<String> {
        self.course
            .as_deref()
            .and_then(Course::by_name)
            .into_iter()
            .flat_map(Course::lesson_names)
            .map(str::to_owned)
            .collect()
    }

    /// The options of a console, after which the lesson `next` is played.
    fn console_options(&self, next: Option<&Lesson>) -> ConsoleOptions {
        let is_presenting = self.present || self.course.is_some();
        ConsoleOptions {
            starts_in_lesson: true,
            is_presenting,
            is_picture_only: self.picture,
            course: self.course_lessons(),
            next_title: next.map(|lesson| lesson.title.clone()),
            ..self.console.options()
        }
    }

    /// Writes screenshots, and a recording that no terminal can make. Returns whether the options
    /// have requested either.
    fn record_without_terminal(&self, lessons: &[Lesson]) -> Result<bool, CliError> {
        let has_screenshots = lessons
            .iter()
            .flat_map(Lesson::command_lines)
            .any(|line| matches!(line.action, LessonScriptAction::Screenshot(_)));
        match (has_screenshots, &self.screenshots) {
            (true, None) => output::print_notice(
                "kafkarium: `screenshot` writes its file only with --screenshots DIR",
            ),
            (false, Some(_)) => {
                return Err(CliError::usage(
                    "--screenshots needs a line such as `screenshot failover.svg` in the lesson",
                ));
            }
            _ => {}
        }
        if !self.needs_recorder(lessons) {
            return Ok(false);
        }

        let recorder = LessonRecorder {
            console: self.console_options(None),
            size: self.size.unwrap_or(play_recorder::DEFAULT_SIZE),
            screenshot_folder: self.screenshots.as_deref(),
        };
        recorder.record(lessons).map(|()| true)
    }

    /// Whether the recorder plays the lessons, in place of a user at a terminal. It can do that
    /// only in the simulator.
    fn needs_recorder(&self, lessons: &[Lesson]) -> bool {
        let is_simulated =
            !self.live && !self.attached && lessons.iter().all(|lesson| lesson.incident.is_none());
        let is_unattended = |path: &Path| {
            self.console.is_line_mode()
                || formats::is_svg(path)
                || self.picture
                || self.size.is_some()
        };
        is_simulated
            && (self.screenshots.is_some()
                || self.console.record.as_deref().is_some_and(is_unattended))
    }

    fn varies_seed(&self) -> bool {
        self.seed.is_some() || self.seeds > 1
    }

    /// Refuses the options that would have no effect on these lessons.
    fn validate_options(&self, lessons: &[Lesson]) -> CliResult {
        let has_recorder = self.needs_recorder(lessons);
        let has_console = !has_recorder && !self.console.is_line_mode();
        let has_incident = lessons.iter().any(|lesson| lesson.incident.is_some());
        let varies_seed = self.varies_seed();

        let refusals = [
            (
                self.screenshots.is_some() && has_incident,
                "--screenshots does not apply to an incident",
            ),
            (self.picture && has_incident, "--picture does not apply to an incident"),
            (
                self.sandbox && has_recorder,
                "--sandbox needs a reader at the console, and this recording plays without one",
            ),
            (
                self.size.is_some() && !has_recorder,
                "--size applies to --screenshots and to --record of a simulated lesson",
            ),
            (
                self.picture && !has_recorder && !has_console,
                "--picture needs --record, --screenshots or a terminal",
            ),
            (
                self.console.record.is_some() && !has_recorder && !has_console,
                "--record needs a terminal with --live, --attached or an incident",
            ),
            (
                varies_seed && self.live && lessons.iter().any(|lesson| lesson.incident.is_none()),
                "with --live, a seed varies only incidents: real brokers have none",
            ),
            (
                varies_seed && lessons.iter().any(|lesson| lesson.plan.is_some()),
                "a lesson that repeats a run of `kafkarium sim` takes no other seed",
            ),
            (
                self.cluster.names_host() && !self.attached,
                "--socket and --data need --attached: without it, a lesson has a cluster of its own",
            ),
            (
                self.cluster.explicit_servers().is_some() && !self.attached,
                "--bootstrap-server needs --attached: without it, a lesson has a cluster of its \
                 own",
            ),
        ];
        refusals
            .into_iter()
            .find(|(applies, _)| *applies)
            .map_or(Ok(()), |(_, reason)| Err(CliError::usage(reason)))
    }

    /// Checks that `--http` has a cluster to serve.
    fn validate_http(&self) -> CliResult {
        let is_over_at_once = self.check
            || self.update
            || self.attached
            || (self.console.is_line_mode() && !self.live);
        if self.http.is_enabled() && is_over_at_once {
            let reason = "--http answers while a lesson is read: in the console of a simulated \
                          cluster, or with --live";
            return Err(CliError::usage(reason));
        }
        if self.registry.is_enabled() && (!self.live || is_over_at_once) {
            let reason =
                "--schema-registry is for your own clients, while a lesson is read with --live";
            return Err(CliError::usage(reason));
        }
        Ok(())
    }

    /// Starts the cluster that a lesson describes: a simulated one, or with `--live` real brokers,
    /// for which it waits.
    fn start_cluster(&self, lesson: &Lesson) -> Result<LessonClusterHandle, CliError> {
        if !self.live {
            return Ok(LessonClusterHandle {
                host: Box::new(timeline_with_progress(lesson)),
                cluster: None,
                control: None,
            });
        }

        let mut options = ClusterOptions {
            brokers: lesson.brokers,
            dedicated_controllers: Some(lesson.dedicated_controllers),
            racks: Some(kafkarium_player::lesson_racks(lesson)),
            timing: lesson.timing,
            first_port: self.port.unwrap_or(0),
            data_location: DataDirLocation::Ephemeral,
            durability: play_live::required_durability(lesson),
            demo_load: false,
            settings: lesson.settings.clone(),
            listeners: lesson
                .is_secure
                .then(|| ExtraListenerOptions::sasl_ssl(None, 0))
                .into_iter()
                .collect(),
            is_secure: lesson.is_secure,
            ..ClusterOptions::default()
        };
        if let Some(timing) = self.timing {
            timing.apply(&mut options);
        }

        // Other commands find the cluster of a talk, as they find that of `up`. A check is over too
        // soon for that.
        let mut data = DataDir::open(&options.data_location).map_err(CliError::from)?;
        let socket = (!self.check).then(|| data.default_socket_path());
        if let Some(socket) = &socket {
            data.register_running();
            data.record_lock_owner(Some(std::path::absolute(socket)?)).map_err(CliError::from)?;
        }

        let cluster = start_brokers(options, StartMessages::default(), data)?;
        let host = Box::new(LiveLessonHost::new(cluster.clone()));
        let mut hosted =
            LessonClusterHandle { host, cluster: Some(cluster.clone()), control: None };
        hosted.control = socket
            .map(|socket| bind_control_socket(&socket, cluster.control_socket_api()))
            .transpose()?;
        cluster.wait_ready(READY_TIMEOUT).map_err(CliError::failed)?;
        if lesson.is_secure {
            let ready = cluster.create_users().and_then(|()| cluster.set_workload_user("app"));
            ready.map_err(CliError::failed)?;
        }
        Ok(hosted)
    }

    /// Tests an incident with each seed, and prints whether it holds.
    fn check_incident(&self, incident: &Lesson) -> Result<bool, CliError> {
        let first = self.seed.unwrap_or(1);
        let started_at = Instant::now();
        let mut shortcuts = 0;

        for seed in (0..self.seeds).map(|offset| first.wrapping_add(offset.into())) {
            let varied = Arc::new(incident::with_seed(incident.clone(), Some(seed))?);
            let player = IncidentPlayer::new(&varied).expect("the caller has an incident");
            match player.verify(&mut *self.start_cluster(&varied)?.host) {
                Ok(refused) => shortcuts += refused.len(),
                Err(mismatch) => {
                    return output::print_text(&format!("NO  {}\n{mismatch}", incident.name))
                        .map(|()| false);
                }
            }
        }

        let seeds = format_counted_noun(self.seeds, "seed");
        let took = started_at.elapsed().as_secs_f64();
        let refused =
            if shortcuts > 0 { format!(", {shortcuts} shortcuts refused") } else { String::new() };
        output::print_text(&format!(
            "ok  {:<28} an incident, {seeds} in {took:.2} s{refused}",
            incident.name
        ))
        .map(|()| true)
    }

    /// Tests a lesson with each seed, and prints with which ones it fails.
    fn check_with_seeds(&self, lesson: &Lesson) -> Result<bool, CliError> {
        let first = self.seed.unwrap_or(lesson.seed);
        let started_at = Instant::now();

        let mut failures = Vec::new();
        for seed in (0..self.seeds).map(|offset| first.wrapping_add(offset.into())) {
            let mut varied = Lesson { seed, ..lesson.clone() };
            if self.lessons.is_empty() && seed != lesson.seed {
                remove_seed_dependent_outputs(&mut varied);
            }

            let varied = Arc::new(varied);
            let mut host = timeline_with_progress(&varied);
            let mismatch = play_to_end(&mut LessonPlayer::new(varied), &mut host, |_, _| Ok(()))?;
            failures.extend(mismatch.map(|mismatch| (seed.to_string(), mismatch)));
        }

        let seeds = format_counted_noun(self.seeds, "seed");
        let text = match failures.first() {
            None => format!(
                "ok  {:<28} {seeds} in {:.2} s",
                lesson.name,
                started_at.elapsed().as_secs_f64()
            ),
            Some((_, mismatch)) => {
                let failed: Vec<&str> = failures.iter().map(|(seed, _)| seed.as_str()).collect();
                format!(
                    "NO  {} fails with {} of {seeds}: {}\n{mismatch}",
                    lesson.name,
                    failed.len(),
                    failed.join(", ")
                )
            }
        };
        output::print_text(&text).map(|()| failures.is_empty())
    }

    /// Checks whether every lesson holds.
    fn check_lessons(&self, lessons: Vec<Lesson>) -> CliResult {
        let started_at = Instant::now();
        let mut passed = 0;
        let mut failed = 0;
        let total = lessons.len();
        let interrupt = InterruptNotice::register(format_check_progress(passed, failed, total))?;

        for lesson in lessons {
            let holds = match lesson.incident {
                Some(_) => self.check_incident(&lesson)?,
                None if self.varies_seed() => self.check_with_seeds(&lesson)?,
                None => check_lesson(lesson.clone(), &mut *self.start_cluster(&lesson)?.host)?,
            };
            if holds {
                passed += 1;
            } else {
                failed += 1;
            }
            interrupt.update(format_check_progress(passed, failed, total));
        }

        let host = if self.live { "on real sockets" } else { "in the simulator" };
        let took = started_at.elapsed().as_secs_f64();
        output::print_text(&format!(
            "lessons {host}: {passed} passed, {failed} failed, {took:.1} s"
        ))?;
        if failed > 0 { Err(CliError::failed("")) } else { Ok(()) }
    }

    /// Plays a lesson in the console.
    fn play_in_console(
        &self,
        lesson: Lesson,
        next: Option<&Lesson>,
    ) -> Result<ConsoleExitReason, CliError> {
        let console = self.console_options(next);
        let lesson = Arc::new(lesson);
        let listener = self.http.bind()?;

        if self.live {
            // The console hides the warnings that were printed.
            let warning = play_live::script_warnings(&lesson).into_iter().next();
            let title = "The script has a warning".to_owned();
            let start_message = warning.map(|text| StartMessage { title, text, stays: true });
            let console = ConsoleOptions { start_message, ..console };

            let hosted = self.start_cluster(&lesson)?;
            let cluster = hosted.cluster.as_ref().expect("a live cluster");
            let _http =
                listener.map(|listener| listener.serve_live_cluster(cluster)).transpose()?;
            let _registry = self
                .registry
                .bind(&self.http, None)?
                .map(|listener| listener.serve_registry(cluster))
                .transpose()?;
            let mut backend =
                LessonBackend::new(LiveBackend::open(cluster)?.with_sql(RepeatingQuery::start));
            let host = LiveLessonHost::new(cluster.clone());
            backend.cluster_lesson = Some(Box::new(LiveLesson::open(lesson, host)?));
            return run::run_console(backend, console).map_err(CliError::from);
        }

        // After the lesson its reader can use the cluster.
        let home =
            SimConsoleBackend::open(RunLinkReplay::new(RunLink::demo(lesson.seed)).finish())?;
        let api = home.api();
        let mut lesson_backend = LessonBackend::new(home);
        let _http = listener
            .map(|listener| listener.serve_without_tls(lesson_backend.install_forwarding_api(api)))
            .transpose()?;
        lesson_backend.open_lesson(lesson, self.sandbox)?;
        run::run_console(lesson_backend, console).map_err(CliError::from)
    }

    /// Prints a lesson as lines.
    fn play_in_line_mode(&self, lesson: Lesson) -> CliResult {
        let listener = self.http.bind()?;
        let mut hosted = self.start_cluster(&lesson)?;

        let http = listener
            .zip(hosted.cluster.as_ref())
            .map(|(listener, cluster)| listener.serve_live_cluster(cluster))
            .transpose()?;
        if let Some(http) = &http {
            output::print_notice(&format!("kafkarium: HTTP at {}", http.url()));
        }

        let for_schemas = self.registry.bind(&self.http, None)?.zip(hosted.cluster.as_ref());
        let registry =
            for_schemas.map(|(listener, cluster)| listener.serve_registry(cluster)).transpose()?;
        if let Some((registry, _)) = &registry {
            output::print_notice(&format!("kafkarium: schema registry at {}", registry.url()));
        }

        if let Some(cluster) = &hosted.cluster {
            output::print_notice(&format!(
                "kafkarium: your own clients can connect to {}",
                cluster.bootstrap_servers()
            ));
        }

        let name = lesson.name.clone();
        print_lesson(lesson, &mut *hosted.host)?;
        match self.course_lessons().last() {
            None => print_next_lesson(&name),
            Some(last) if *last == name => output::print_text("\nThis is the end of the course."),
            Some(_) => Ok(()),
        }
    }
}

/// The cluster on which a lesson runs.
struct LessonClusterHandle {
    host: Box<dyn LessonHost>,
    cluster: Option<LiveCluster>,
    control: Option<ControlSocketServer>,
}

impl Drop for LessonClusterHandle {
    fn drop(&mut self) {
        if let Some(cluster) = &self.cluster {
            cluster.shut_down();
        }
    }
}

/// The simulated cluster at the start of a lesson. It reports the progress of a long line.
fn timeline_with_progress(lesson: &Lesson) -> SimTimeline {
    let mut timeline = initial_timeline(lesson);
    timeline.on_progress = sim_progress::report;
    timeline
}

/// Writes the cluster's output into the lesson's file.
fn update_lesson_outputs(lesson: Lesson) -> CliResult {
    let file = lesson.file.clone();
    let before = lesson.source.clone();
    let mut host = timeline_with_progress(&lesson);
    let mut player = LessonPlayer::for_output_capture(Arc::new(lesson));
    if let Some(mismatch) = play_to_end(&mut player, &mut host, |_, _| Ok(()))? {
        return Err(CliError::failed(mismatch));
    }
    let after = player.updated_source().map_err(CliError::failed)?;
    if before == after {
        return output::print_text(&format!("{file}: nothing to change"));
    }
    // As it was saved: an editor that wrote Windows line ends finds them again.
    let saved = read_text_file(Path::new(&file), FileSizeLimit::COMMANDS)
        .map_or_else(|_| after.clone().into_bytes(), |page| page.encode_text(&after));
    kafkarium_text::replace_file(&file, saved)
        .map_err(|error| CliError::new(ExitStatus::Io, format!("{file}: {error}")))?;
    output::print_text(&format!("{file}: answers written"))
}
