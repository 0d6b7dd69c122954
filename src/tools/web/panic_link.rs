//! The link that repeats a panic. In WebAssembly a panic aborts while the session is borrowed, so
//! the link is kept outside it.

use kafkarium_base::time::Instant;
use kafkarium_command::Command;
use kafkarium_sim::interactive::{InteractiveSim, RunLink, SimOrigin};
use kafkarium_sim::run::timeline::SimMoment;
use std::cell::RefCell;

/// The link runs this far beyond the last known time, in virtual milliseconds: the panic comes
/// after that time.
const MARGIN_MS: u64 = 5_000;

thread_local! {
    static LINK: RefCell<Option<RunLink>> = const { RefCell::new(None) };
}

/// Keeps the link of the run that the console shows; `None` if it has none.
pub(crate) fn set(link: Option<RunLink>) {
    LINK.set(link);
}

/// Keeps the link to the next page or moment of a simulation.
pub(crate) fn follow(sim: &InteractiveSim) {
    let mut link = sim.run_link().ok();
    if let Some(RunLink { origin: SimOrigin::Lesson { page, .. }, .. }) = &mut link {
        *page += 1;
    }
    set(link);
    set_time(sim.timeline().now());
}

pub(crate) fn set_time(now: Instant) {
    LINK.with_borrow_mut(|link| {
        if let Some(until) = link.as_mut().and_then(|link| link.until.as_mut()) {
            *until = SimMoment { at: now.plus_millis(MARGIN_MS), step: None };
        }
    });
}

/// Adds a command that is about to run.
pub(crate) fn add_command(sim: &InteractiveSim, command: &Command) {
    follow(sim);
    LINK.with_borrow_mut(|link| {
        if let Some(link) = link
            && !command.is_for_sim_viewer()
        {
            link.commands.push((sim.timeline().moment(), command.clone()));
        }
    });
}

/// The part of the address after `#`.
pub fn text() -> Option<String> {
    LINK.with(|link| link.try_borrow().ok()?.as_ref().map(RunLink::to_string))
}
