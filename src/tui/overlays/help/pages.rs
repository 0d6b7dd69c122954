//! The pages of the help, one for each screen: its keys and its explanation.

use crate::screen::Screen;
use crate::screens::{ScreenSpec, records};

/// Every page, in the order of the tabs; that of records follows that of topics.
pub const ALL: [&ScreenSpec; Screen::ALL.len() + 1] = {
    let mut all = [&records::SPEC; Screen::ALL.len() + 1];
    let mut screen = 0;
    let mut place = 0;
    while screen < Screen::ALL.len() {
        all[place] = Screen::ALL[screen].spec();
        place += if matches!(Screen::ALL[screen], Screen::Topics) { 2 } else { 1 };
        screen += 1;
    }
    all
};
