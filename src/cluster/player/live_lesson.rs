//! A lesson on a live or an attached cluster: it pauses as every lesson does, and the cluster
//! continues meanwhile.
//!
//! Invariants: one thread plays it, a step at a time. No view waits for a broker.
//!
//! Not here: going back, which is impossible with real sockets, and simulated clusters
//! (`sim_lesson`).

use crate::{ClusterLesson, LessonHost, LessonSession};
use kafkarium_cluster::execute::{HostQueries, read_status};
use kafkarium_cluster::status::ClusterStatus;
use kafkarium_command::predicate::PredicateResult;
use kafkarium_command::{ClusterPredicate, Command, Reply, StatusOptions};
use kafkarium_live::LiveCluster;
use kafkarium_view::lesson_model::{Lesson, LessonScriptAction};
use kafkarium_view::{LessonReaderAction, LessonState, LessonView};
use kafkarium_workload::inventory::ClusterInventory;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

/// A live cluster as the host of a lesson.
pub struct LiveLessonHost {
    cluster: LiveCluster,
    started_at: Instant,
}

impl LiveLessonHost {
    /// A cluster that runs and is ready.
    pub fn new(cluster: LiveCluster) -> LiveLessonHost {
        LiveLessonHost { cluster, started_at: Instant::now() }
    }
}

impl LessonHost for LiveLessonHost {
    fn execute(&mut self, command: Command) -> Reply {
        self.cluster.execute(command)
    }

    fn advance_time(&mut self, time: Duration) {
        std::thread::sleep(time);
    }

    fn elapsed(&self) -> Duration {
        self.started_at.elapsed()
    }

    fn inventory(&mut self) -> ClusterInventory {
        self.cluster.inventory()
    }

    fn check_predicate(&mut self, predicate: &ClusterPredicate) -> PredicateResult {
        self.cluster.evaluate(predicate).with_expectation(predicate)
    }

    fn status(&mut self) -> Option<ClusterStatus> {
        read_status(&mut self.cluster, StatusOptions::default()).ok()
    }
}

/// The lesson's latest view, and whether it changed since it was last read.
#[derive(Debug)]
struct SharedLessonView {
    view: LessonView,
    is_new: bool,
}

/// The handle of a lesson that a thread plays on a live cluster.
#[derive(Debug)]
pub struct LiveLesson {
    actions: Sender<LessonReaderAction>,
    shared_view: Arc<Mutex<SharedLessonView>>,
}

impl LiveLesson {
    /// A lesson on a cluster that runs and is ready.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn open(
        lesson: Arc<Lesson>,
        mut host: impl LessonHost + Send + 'static,
    ) -> std::io::Result<LiveLesson> {
        let progress = LessonSession::new(lesson);
        let shared_view =
            Arc::new(Mutex::new(SharedLessonView { view: progress.view(), is_new: true }));

        let (actions, receiver) = channel();
        let thread_view = Arc::clone(&shared_view);
        std::thread::Builder::new()
            .name("lesson".to_owned())
            .spawn(move || run_lesson(progress, &mut host, &receiver, &thread_view))?;
        Ok(LiveLesson { actions, shared_view })
    }
}

impl ClusterLesson for LiveLesson {
    fn take_view(&self) -> Option<LessonView> {
        let mut shared_view = self.shared_view.lock();
        shared_view.is_new = false;
        Some(shared_view.view.clone())
    }

    fn has_changed(&self) -> bool {
        self.shared_view.lock().is_new
    }

    fn conceals_cause(&self) -> bool {
        false
    }

    fn can_be_left(&self) -> bool {
        true
    }

    fn handle_action(&self, action: &LessonReaderAction) {
        // Without the thread the cluster is gone, and the console ends soon.
        let _ = self.actions.send(action.clone());
    }
}

/// Plays a lesson until its handle is dropped.
fn run_lesson(
    mut progress: LessonSession,
    host: &mut dyn LessonHost,
    actions: &Receiver<LessonReaderAction>,
    shared_view: &Mutex<SharedLessonView>,
) {
    let show = |progress: &LessonSession| {
        *shared_view.lock() = SharedLessonView { view: progress.view(), is_new: true };
    };

    if progress.show_text_until_stop(host) {
        play_until_stop(&mut progress, host, &show);
    }
    show(&progress);

    while let Ok(action) = actions.recv() {
        match (action, progress.state()) {
            (LessonReaderAction::Choose(choice), _) => progress.choose_answer(choice),
            (LessonReaderAction::Next, LessonState::Asking) => progress.reveal_answer(),
            (LessonReaderAction::Next, LessonState::Waiting) => {
                progress.mark_all_read();
                play_until_stop(&mut progress, host, &show);
                // Keys that were pressed too early were not meant for the next step.
                while actions.try_recv().is_ok() {}
            }
            _ => {}
        }
        show(&progress);
    }
}

/// Executes the next lines and shows the text after them, up to the next stop.
fn play_until_stop(
    progress: &mut LessonSession,
    host: &mut dyn LessonHost,
    show: &impl Fn(&LessonSession),
) {
    loop {
        while let Some(line) = progress.begin_line() {
            // A view of a running `screenshot` is a slide, and only the recorder takes those.
            if !matches!(line.action, LessonScriptAction::Screenshot(_)) {
                show(progress);
            }
            progress.play_line(host);
            if !progress.is_line_running() {
                return;
            }
        }
        if !progress.show_text_until_stop(host) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;

    #[test]
    fn no_view_of_a_talk_is_a_slide() {
        let source = "```kafkarium\nkill 1\nscreenshot a.svg\nrun 1ms\nscreenshot b.svg\n```\n\
                      One is dead (`alive = 2`).\n";
        let lesson = Arc::new(kafkarium_lessons::parse_lesson("a.md", source).expect("a lesson"));
        let mut host = crate::initial_timeline(&lesson);
        let mut progress = LessonSession::new(lesson);
        assert!(progress.show_text_until_stop(&mut host));

        let shown = RefCell::new(Vec::new());
        play_until_stop(&mut progress, &mut host, &|progress| {
            shown.borrow_mut().extend(progress.view().running_line().map(|line| line.text.clone()));
        });
        assert_eq!(shown.into_inner(), ["kill 1", "run 1ms"]);
        assert_eq!(*progress.state(), LessonState::Finished);
    }
}
