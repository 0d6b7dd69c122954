//! The pages of the help, one for each screen: its keys and its explanation.

use crate::screen::Screen;
use crate::screens::{ScreenSpec, application, broker, events, records};

/// Every page, in the order of the tabs. Those without a tab follow the screen that they replace.
pub const ALL: [&ScreenSpec; Screen::ALL.len() + 5] = {
    let mut all = [&records::SPEC; Screen::ALL.len() + 5];
    let mut screen = 0;
    let mut place = 0;
    while screen < Screen::ALL.len() {
        all[place] = Screen::ALL[screen].spec();
        place += 1;
        if matches!(Screen::ALL[screen], Screen::Cluster) {
            all[place] = &broker::SPEC;
            all[place + 1] = &events::SPEC;
            place += 2;
        } else if matches!(Screen::ALL[screen], Screen::Topics) {
            all[place + 1] = &records::RECORD_SPEC;
            place += 2;
        } else if matches!(Screen::ALL[screen], Screen::Pipelines) {
            all[place] = &application::SPEC;
            place += 1;
        }
        screen += 1;
    }
    all
};
