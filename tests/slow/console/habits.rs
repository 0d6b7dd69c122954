//! The header shows the number of faults at every width.

use crate::support::console::fake::Scenario;
use crate::support::console::{FakeConsole, patch_view};
use kafkarium_view::{ActiveFault, FaultKind};

#[test]
fn the_fault_count_is_shown_at_every_width() {
    for columns in 60..=200 {
        for count in [1, 2, 12] {
            let mut console = FakeConsole::dark(Scenario::Healthy, columns, 30);
            let fault = ActiveFault {
                ids: Vec::new(),
                kind: FaultKind::ClockSkew,
                label: "+5 s".into(),
                badges: Vec::new(),
                text: "clock of 2 +5 s".into(),
                since_ms: 0,
                undo: "clock skew 2 +0s".into(),
                process: None,
                consumer: None,
                links: Vec::new(),
            };
            patch_view(&mut console, |view| {
                view.faults = vec![fault; count];
                view.host.notice = Some("machine stalled 1.2 s".into());
            });
            let text = console.text();
            let header = text.lines().next().expect("a header");
            let chip =
                if count == 1 { " 1 fault ".to_owned() } else { format!(" {count} faults ") };
            assert!(header.contains(&chip), "{columns}\n{header}");
        }
    }
}
