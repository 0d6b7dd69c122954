//! An incident on real brokers for a class: the brokers publish it, each student's attached console
//! shows its page, and the teacher's console checks the repair.
//!
//! Invariant: no view waits for a broker. Each thread ends soon after its handle is dropped.
//!
//! Not here: the format on the wire (`kafkarium_cluster::published_incident`), and the pages
//! (`incident_progress`).

use super::incident::{IncidentBaseline, IncidentPlayer};
use super::incident_progress::{IncidentProgress, IncidentRole};
use super::lesson_backend::ClusterLesson;
use super::live_lesson::LiveLessonHost;
use kafkarium_attached::AttachedCluster;
use kafkarium_cluster::published_incident::{MEASUREMENTS, PublishedIncident};
use kafkarium_command::Reply;
use kafkarium_lessons::{parse_lesson, reseed_incident};
use kafkarium_live::{InterceptedRequest, LiveCluster, RequestAction, RequestInterceptor};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_view::{IncidentPhase, LessonReaderAction, LessonState, LessonView};
use parking_lot::Mutex;
use std::io;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

/// How often the measurements are taken, and how often a student asks whether the incident is
/// solved.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// How often a console checks whether its cluster runs an incident. That sends no request.
const DETECTION_INTERVAL: Duration = Duration::from_millis(100);

/// Answers the students' requests on the brokers' ports.
struct IncidentPublisher(Mutex<PublishedIncident>);

impl RequestInterceptor for IncidentPublisher {
    fn on_request(&self, _request: &InterceptedRequest) -> RequestAction {
        RequestAction::Execute
    }

    fn own_response(&self, request: &Request) -> Option<Response> {
        PublishedIncident::is_requested_by(request).then(|| self.0.lock().to_response())
    }
}

impl IncidentPublisher {
    fn measure(&self, cluster: &LiveCluster) {
        for query in MEASUREMENTS {
            let line = query.to_string();
            if let Reply::Done { text, .. } = cluster.execute(query) {
                self.0.lock().measurements.insert(line, text);
            }
        }
    }
}

/// The page of one console.
#[derive(Default)]
struct ClassPage {
    /// `None` until a student's console has the incident.
    progress: Option<IncidentProgress>,
    /// The cluster runs an incident that it has not published yet.
    is_starting: bool,
    is_checking: bool,
    has_changed: bool,
}

impl ClassPage {
    fn update(&mut self, change: impl FnOnce(&mut IncidentProgress)) {
        if let Some(progress) = &mut self.progress {
            change(progress);
            self.has_changed = true;
        }
    }
}

/// What a teacher's console needs for a check.
#[derive(Clone)]
struct RepairChecker {
    player: IncidentPlayer,
    baseline: IncidentBaseline,
    cluster: LiveCluster,
    publisher: Arc<IncidentPublisher>,
}

/// An incident as the console of a teacher or of a student has it.
pub struct ClassIncident {
    page: Arc<Mutex<ClassPage>>,
    /// Only the teacher has one.
    checker: Option<RepairChecker>,
}

impl ClassIncident {
    /// Publishes an incident that has started on a cluster. The measurements are renewed until the
    /// handle is dropped.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn for_teacher(
        player: IncidentPlayer,
        baseline: IncidentBaseline,
        cluster: &LiveCluster,
    ) -> io::Result<ClassIncident> {
        let lesson = player.lesson();
        let name = lesson.name.clone();
        let source = lesson.source.clone();
        let seed = lesson.seed;
        let published = PublishedIncident { name, source, seed, ..PublishedIncident::default() };
        let publisher = Arc::new(IncidentPublisher(Mutex::new(published)));
        publisher.measure(cluster);
        cluster.set_interceptor(Arc::clone(&publisher) as _);

        let progress = Some(IncidentProgress::new(player.clone(), IncidentRole::Teacher));
        let page = Arc::new(Mutex::new(ClassPage { progress, ..ClassPage::default() }));
        let checker = RepairChecker {
            player,
            baseline,
            cluster: cluster.clone(),
            publisher: Arc::clone(&publisher),
        };

        let handle = Arc::downgrade(&page);
        let cluster = cluster.clone();
        thread::Builder::new().name("measurements".to_owned()).spawn(move || {
            while handle.strong_count() > 0 {
                publisher.measure(&cluster);
                thread::sleep(REFRESH_INTERVAL);
            }
        })?;

        Ok(ClassIncident { page, checker: Some(checker) })
    }

    /// Follows the incident of an attached cluster. On any other cluster it has no view, and sends
    /// no request.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub fn for_student(cluster: &AttachedCluster) -> io::Result<ClassIncident> {
        let page = Arc::default();
        let handle = Arc::downgrade(&page);
        let cluster = cluster.clone();
        // If the cluster is known already, the first view has the page.
        refresh_student_page(&cluster, &handle);

        thread::Builder::new().name("incident".to_owned()).spawn(move || {
            while handle.strong_count() > 0 {
                refresh_student_page(&cluster, &handle);
                thread::sleep(if cluster.runs_incident() {
                    REFRESH_INTERVAL
                } else {
                    DETECTION_INTERVAL
                });
            }
        })?;
        Ok(ClassIncident { page, checker: None })
    }

    /// Checks the repair on a thread of its own, which then updates the page and the students.
    fn start_check(&self, page: &mut ClassPage, checker: RepairChecker) {
        let shared = Arc::clone(&self.page);
        let check = move || {
            let result = checker
                .player
                .check_repair(&checker.baseline, &mut LiveLessonHost::new(checker.cluster));
            checker.publisher.0.lock().is_solved = result.is_ok();

            let mut page = shared.lock();
            page.is_checking = false;
            page.update(|progress| progress.end_check(result));
        };

        // Without a thread the page stays as it is, and the teacher asks again.
        if thread::Builder::new().name("check".to_owned()).spawn(check).is_ok() {
            page.is_checking = true;
            page.update(IncidentProgress::begin_check);
        }
    }
}

/// Opens the page, or ends it if the teacher has solved the incident.
fn refresh_student_page(cluster: &AttachedCluster, page: &Weak<Mutex<ClassPage>>) {
    let runs_incident = cluster.runs_incident();
    let published = cluster.fetch_incident();

    let Some(page) = page.upgrade() else { return };
    let mut page = page.lock();
    page.is_starting = runs_incident && published.is_none();
    let Some(published) = published else { return };

    let is_known = |progress: &IncidentProgress| {
        let lesson = progress.player.lesson();
        (lesson.seed, &lesson.source) == (published.seed, &published.source)
    };
    if !page.progress.as_ref().is_some_and(is_known) {
        // Only its texts are used: a student's console runs none of its commands.
        let lesson = parse_lesson(&published.name, &published.source)
            .and_then(|one| reseed_incident(&one, published.seed));
        let player = lesson.ok().and_then(|lesson| IncidentPlayer::new(&Arc::new(lesson)));
        page.progress = player.map(|player| IncidentProgress::new(player, IncidentRole::Student));
        page.has_changed = true;
    }

    if published.is_solved
        && page.progress.as_ref().is_some_and(|progress| progress.phase.conceals_cause())
    {
        page.update(|progress| progress.end_check(Ok(())));
    }
}

impl ClusterLesson for ClassIncident {
    fn take_view(&self) -> Option<LessonView> {
        let mut page = self.page.lock();
        page.has_changed = false;
        let view = page.progress.as_ref()?.view();
        let state =
            if page.is_checking { LessonState::Running("check".to_owned()) } else { view.state };
        Some(LessonView { state, ..view })
    }

    fn has_changed(&self) -> bool {
        self.page.lock().has_changed
    }

    fn conceals_cause(&self) -> bool {
        let page = self.page.lock();
        page.is_starting
            || page.progress.as_ref().is_some_and(|progress| progress.phase.conceals_cause())
    }

    fn handle_action(&self, action: &LessonReaderAction) {
        let mut page = self.page.lock();
        match (action, page.progress.as_ref().map(|progress| progress.phase), &self.checker) {
            _ if page.is_checking => {}
            (LessonReaderAction::Next, Some(IncidentPhase::Repairing), Some(checker)) => {
                self.start_check(&mut page, checker.clone());
            }
            _ => page.update(|progress| progress.handle_action(action)),
        }
    }
}
