//! The layout for each size of the terminal, with all breakpoints.
//!
//! Invariants: a pure function of the size and a few flags, which drawing and the mouse share.
//! Each part is always at the same place.
//!
//! ```text
//! header │ (tabs) │ headline │ (ledger) │ body │ timeline │ (notices) │ key bar
//! ```

use ratatui::layout::Rect;

/// The smallest size the cluster is drawn at.
pub(crate) const MIN_SIZE: (u16, u16) = (60, 16);

/// Classes of width.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum WidthBreakpoint {
    /// 60–99: one pane, the short headline.
    Narrow,
    /// 100–139: short labels, the medium headline.
    Medium,
    /// 140–179: everything.
    Full,
    /// 180 and more: wider bars.
    Wide,
}

impl WidthBreakpoint {
    fn from_columns(cells: u16) -> WidthBreakpoint {
        match cells {
            ..100 => WidthBreakpoint::Narrow,
            100..140 => WidthBreakpoint::Medium,
            140..180 => WidthBreakpoint::Full,
            _ => WidthBreakpoint::Wide,
        }
    }
}

/// Classes of height.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum HeightBreakpoint {
    /// 16–29: no borders, a timeline of up to 5 rows.
    Short,
    /// 30–39: a timeline of 4 rows.
    Middle,
    /// 40 and more: a timeline of 5 rows or more.
    Tall,
}

impl HeightBreakpoint {
    fn from_rows(rows: u16) -> HeightBreakpoint {
        match rows {
            ..30 => HeightBreakpoint::Short,
            30..40 => HeightBreakpoint::Middle,
            _ => HeightBreakpoint::Tall,
        }
    }
}

/// How many rows a screen leaves for the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimelineHeight {
    /// As usual, but with events in words even at 80 × 24: for the first screen. Two of them stay
    /// beside the notices of a failover.
    More,
    /// As usual for the height.
    Usual,
    /// Events in words on a tall terminal, else one row: for screens that use every row.
    Less,
    /// One row.
    Least,
}

/// The layout around every screen: header, headline, body, timeline and key bar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScreenLayout {
    pub area: Rect,
    /// Class of width.
    pub width: WidthBreakpoint,
    /// Class of height.
    pub height: HeightBreakpoint,
    /// Row of the header.
    pub header: u16,
    /// Row of the tabs: that of the header if rows are scarce.
    pub tabs: u16,
    /// Row of the headline.
    pub headline: u16,
    /// Row of the ledger's verdict, where there is room.
    pub ledger: Option<u16>,
    /// The area of the screen.
    pub body: Rect,
    /// The rows that the body has given up for notices.
    pub lent_rows: u16,
    pub timeline: Rect,
    /// The rows of the notices; none without any.
    pub message: Rect,
    /// Row of the key bar.
    pub hints: u16,
    /// Whether this is the view beside a lesson: larger, with fewer elements.
    pub is_lesson_view: bool,
}

impl ScreenLayout {
    /// The frame of a screen that is shown beside a lesson: all of `area` is its body.
    pub(crate) fn for_lesson_pane(area: Rect) -> ScreenLayout {
        let no_rows = Rect { y: area.bottom(), height: 0, ..area };
        ScreenLayout {
            area,
            width: WidthBreakpoint::from_columns(area.width),
            height: HeightBreakpoint::from_rows(area.height),
            header: area.y,
            tabs: area.y,
            headline: area.y,
            ledger: None,
            body: area,
            lent_rows: 0,
            timeline: no_rows,
            message: no_rows,
            hints: area.bottom(),
            is_lesson_view: true,
        }
    }

    /// The frame for an area, or `None` where it is too small.
    pub fn new(area: Rect, share: TimelineHeight) -> Option<ScreenLayout> {
        if area.width < MIN_SIZE.0 || area.height < MIN_SIZE.1 {
            return None;
        }

        let width = WidthBreakpoint::from_columns(area.width);
        let height = HeightBreakpoint::from_rows(area.height);
        let (headline, body_from) = if height == HeightBreakpoint::Short { (1, 2) } else { (2, 4) };
        let timeline_rows = match (height, share) {
            (HeightBreakpoint::Short, TimelineHeight::More) if area.height >= EVENT_ROWS_FROM => 5,
            (HeightBreakpoint::Short, _)
            | (_, TimelineHeight::Least)
            | (HeightBreakpoint::Middle, TimelineHeight::Less) => 1,
            (HeightBreakpoint::Middle, _) | (HeightBreakpoint::Tall, TimelineHeight::Less) => 4,
            (HeightBreakpoint::Tall, _) if area.height >= HISTORY_ROWS_FROM => 8,
            (HeightBreakpoint::Tall, TimelineHeight::More) => 5,
            (HeightBreakpoint::Tall, _) => 6,
        };

        let hints = area.bottom() - 1;
        let timeline = Rect { y: hints - timeline_rows, height: timeline_rows, ..area };
        let body_y = area.y + body_from;
        Some(ScreenLayout {
            area,
            width,
            height,
            header: area.y,
            tabs: area.y + headline - 1,
            headline: area.y + headline,
            ledger: (height != HeightBreakpoint::Short).then_some(area.y + 3),
            body: Rect {
                x: area.x,
                y: body_y,
                width: area.width,
                height: timeline.y.saturating_sub(body_y),
            },
            lent_rows: 0,
            timeline,
            message: Rect { y: hints, height: 0, ..area },
            hints,
            is_lesson_view: false,
        })
    }
}

/// With fewer rows the tabs and the ledger have no rows of their own.
const EXTRA_ROWS_FROM: u16 = 20;
/// With fewer rows no screen lists events.
const EVENT_ROWS_FROM: u16 = 24;
/// From this height on, the timeline has two more rows for its histories.
const HISTORY_ROWS_FROM: u16 = 50;

impl ScreenLayout {
    /// The area for dialogs. It leaves out the notices, which have the reply to a form that stays
    /// open.
    pub(crate) fn dialog_area(self) -> Rect {
        let y = self.header + 1;
        Rect { y, height: self.message.y.saturating_sub(y), ..self.area }
    }

    /// The same with rows for notices. They come from the timeline, which keeps its axis if
    /// `keeps_axis`, and then from the body.
    #[must_use]
    pub(crate) fn with_message_rows(self, rows: u16, keeps_axis: bool) -> ScreenLayout {
        let from_timeline = rows.min(self.timeline.height.saturating_sub(keeps_axis.into()));
        let from_body = rows - from_timeline;
        ScreenLayout {
            body: Rect { height: self.body.height.saturating_sub(from_body), ..self.body },
            lent_rows: self.lent_rows + from_body.min(self.body.height),
            timeline: Rect {
                y: self.timeline.y - from_body,
                height: self.timeline.height - from_timeline,
                ..self.timeline
            },
            message: Rect {
                y: self.message.y - rows,
                height: self.message.height + rows,
                ..self.area
            },
            ..self
        }
    }

    /// The same with a row for notices that the body gives up.
    #[must_use]
    pub(crate) fn with_message_row_from_body(self) -> ScreenLayout {
        ScreenLayout {
            body: Rect { height: self.body.height - 1, ..self.body },
            lent_rows: self.lent_rows + 1,
            timeline: Rect { y: self.timeline.y - 1, ..self.timeline },
            message: Rect { y: self.message.y - 1, height: self.message.height + 1, ..self.area },
            ..self
        }
    }

    /// The same for the page of a lesson: only so many rows for its title are above the body, and
    /// only notices are below it.
    #[must_use]
    pub(crate) fn for_plain_page(self, title_rows: u16) -> ScreenLayout {
        let y = self.area.y + title_rows;
        ScreenLayout {
            tabs: self.header,
            headline: self.header,
            ledger: None,
            body: Rect { y, height: self.message.y.saturating_sub(y), ..self.area },
            timeline: Rect { height: 0, ..self.message },
            ..self
        }
    }

    /// The same with a row for the tabs even if rows are scarce: the body then has one less.
    #[must_use]
    pub(crate) fn with_tabs_row(self) -> ScreenLayout {
        if self.tabs > self.header || self.area.height < EXTRA_ROWS_FROM {
            return self;
        }
        let body =
            Rect { y: self.body.y + 1, height: self.body.height.saturating_sub(1), ..self.body };
        ScreenLayout { tabs: self.tabs + 1, headline: self.headline + 1, body, ..self }
    }

    /// The same with a row for the ledger even if rows are scarce: the body then has one less.
    #[must_use]
    pub(crate) fn with_ledger_row(self) -> ScreenLayout {
        if self.ledger.is_some() || self.area.height < EXTRA_ROWS_FROM {
            return self;
        }
        let body =
            Rect { y: self.body.y + 1, height: self.body.height.saturating_sub(1), ..self.body };
        ScreenLayout { ledger: Some(self.body.y), body, ..self }
    }
}
