//! Moves the dots of the scene between two views of the cluster. Such a frame is a copy of the last
//! full one with other dots, so it needs neither a view nor a layout.
//!
//! A remote terminal gets no such frames, and neither does a recording as SVG.
//!
//! Invariant: the dots follow the cluster by about the interval between views, and never pass the
//! newest view. So each message is known before its dot sets out, and nothing is guessed.

use crate::draw::{downgrade_for_terminal, draw_without_dots};
use crate::model::Model;
use crate::pen::Pen;
use crate::scene::LinkDots;
use kafkarium_view::ViewTimeMode;
use ratatui::buffer::Buffer;
use std::time::Duration;

/// The time from the start of one frame to that of the next. It leaves a margin for late timers at
/// 20 frames a second.
pub(crate) const DOT_FRAME_TIME: Duration = Duration::from_millis(48);
/// The most real time by which the dots follow a new view, in milliseconds.
const DELAY_MAX_MS: u64 = 350;

/// Converts real time to the time of the dots, in microseconds of the host's time.
#[derive(Debug, Clone, Copy)]
struct DotClock {
    /// The real time at which the view was drawn.
    started_at: Duration,
    /// The time of the dots then.
    start_us: u64,
    /// The time of the view.
    end_us: u64,
    /// The speed of the cluster, which is also its microseconds in a real millisecond.
    speed_permille: u64,
}

impl DotClock {
    fn time_us(self, now: Duration) -> u64 {
        let elapsed_ms = now.saturating_sub(self.started_at).as_millis() as u64;
        (self.start_us + elapsed_ms * self.speed_permille).min(self.end_us)
    }
}

/// The frames from one view to the next. Real times are durations since the console started.
#[derive(Debug)]
pub(crate) struct DotAnimation {
    /// The frame without its dots.
    background: Buffer,
    dots: Vec<LinkDots>,
    clock: DotClock,
    /// When its next frame is due; `None` if no dot moves before the next view.
    next_frame_at: Option<Duration>,
}

impl DotAnimation {
    /// Draws a model with a new view, in which the dots continue from the previous animation.
    /// Returns `None`, and draws nothing, unless the screen has a scene that can move.
    pub(crate) fn start(
        model: &Model,
        previous: Option<&DotAnimation>,
        now: Duration,
        buffer: &mut Buffer,
    ) -> Option<DotAnimation> {
        let ViewTimeMode::Live { speed_permille } = model.view.clock else { return None };
        let end_us = model.view.wire.as_ref()?.at_us;
        if model.scene_options()?.reduced_motion || !model.overlays.is_empty() {
            return None;
        }

        let speed_permille = u64::from(speed_permille);
        let earliest_us = end_us.saturating_sub(DELAY_MAX_MS * speed_permille);
        let reached_us = previous.map_or(end_us, |previous| previous.clock.time_us(now));
        let start_us = reached_us.clamp(earliest_us, end_us);

        let dots = draw_without_dots(model, buffer);
        let mut animation = DotAnimation {
            background: buffer.clone(),
            dots,
            clock: DotClock { started_at: now, start_us, end_us, speed_permille },
            next_frame_at: None,
        };
        animation.add_dots(model, now, buffer);
        Some(animation)
    }

    pub(crate) fn next_frame_at(&self) -> Option<Duration> {
        self.next_frame_at
    }

    /// Whether a buffer has the size of its frames.
    pub(crate) fn fits(&self, buffer: &Buffer) -> bool {
        self.background.area == buffer.area
    }

    /// Draws a later frame into a buffer that fits.
    pub(crate) fn draw(&mut self, model: &Model, now: Duration, buffer: &mut Buffer) {
        buffer.content.clone_from_slice(&self.background.content);
        self.add_dots(model, now, buffer);
    }

    /// Finishes a frame, and plans the next one.
    fn add_dots(&mut self, model: &Model, now: Duration, buffer: &mut Buffer) {
        let at_us = self.clock.time_us(now);
        self.dots.retain(|link| link.has_dots_from(at_us));

        let mut pen = Pen::new(buffer, &model.theme);
        for link in &self.dots {
            link.draw(&mut pen, at_us);
        }
        downgrade_for_terminal(&model.theme, buffer);

        let is_moving = at_us < self.clock.end_us && !self.dots.is_empty();
        self.next_frame_at = is_moving.then_some(now + DOT_FRAME_TIME);
    }
}
