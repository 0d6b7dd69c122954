//! Messages from the cluster: a new view, or the reply to a command.

use super::toasts::{push_toast, show_toast};
use crate::headline::sentence::HeadlineSeverity;
use crate::model::Model;
use crate::msg::Cmd;
use crate::overlays::Dialog;
use crate::overlays::output::CommandOutputDialog;
use crate::overlays::toast::Toast;
use crate::pen::wrap;
use crate::screen::Screen;
use crate::screens::records;
use kafkarium_command::{Command, ConsoleCommandOutcome, RunCommandDuration, TopicCommand};
use kafkarium_view::{
    BrokerState, ClusterReplacement, ClusterView, ConsoleCommandReply, PartitionName,
    TimelineEvent, TimelineEventKind,
};
use std::sync::Arc;

/// The width of a link in its dialog, which fits the smallest terminal.
const LINK_COLUMNS: usize = 52;
/// The same for a notice.
const NOTICE_COLUMNS: u16 = 52;
/// How long the selection waits for a new topic to appear in a view.
const NEW_TOPIC_WAIT_MS: u64 = 30_000;

/// A new view: new events are announced, and selections follow.
pub(super) fn on_view(model: &mut Model, view: Arc<ClusterView>) -> Vec<Cmd> {
    let mut cmds = match replacement_of(&view) {
        Some(new) if replacement_of(&model.view) != Some(new) => on_cluster_replaced(model, new),
        _ => Vec::new(),
    };

    model.view = Arc::clone(&view);
    model.view_screen_name = model.screen_spec().name;
    toast_new_events(model, &view);
    super::changes::open_fault_prompt(model);

    // The wait ends if the user has selected another topic, or types a filter.
    let is_filtering = model.filter_input.is_some();
    let created = model.topics.created.take().filter(|(topic, until_ms)| {
        model.now_ms < *until_ms && !is_filtering && is_topic_selected(model, topic)
    });

    cmds.extend(Screen::ALL.iter().copied().flat_map(|screen| (screen.spec().on_view)(model)));

    // A screen replaces a selection that its view lacks.
    if let Some((topic, until_ms)) = created
        && !is_topic_selected(model, &topic)
    {
        select_new_topic(model, topic, until_ms);
    }
    cmds
}

fn replacement_of(view: &ClusterView) -> Option<&ClusterReplacement> {
    view.host.attached.as_ref()?.replacement.as_ref()
}

/// Forgets an attached cluster whose addresses now lead to another one. A dialog reports that in
/// place of the open ones, so that what the user is typing into them reaches no screen.
fn on_cluster_replaced(model: &mut Model, replacement: &ClusterReplacement) -> Vec<Cmd> {
    super::on_cluster_switched(model);

    let text = format!("{}. {}.", replacement.summary, replacement.consequences);
    model.overlays.clear();
    show_output(model, "The cluster has changed".to_owned(), wrap(&text, NOTICE_COLUMNS));
    vec![Cmd::CloseTail, Cmd::RunSql(None)]
}

/// Whether both the Cluster and the Topics screen have selected a topic.
fn is_topic_selected(model: &Model, topic: &Arc<str>) -> bool {
    let partitions = &model.cluster.list;
    let topics = &model.topics.list;
    !partitions.is_item_pending
        && !topics.is_item_pending
        && partitions.selected.as_ref().is_some_and(|name| name.topic == *topic)
        && topics.selected.as_ref() == Some(topic)
}

/// Selects a topic that the user has created, so that the forms offer it. The reply can come before
/// a view has it.
fn select_new_topic(model: &mut Model, topic: Arc<str>, until_ms: u64) {
    model.cluster.list.filter.clear();
    model.cluster.list.select_item(PartitionName::new(&topic, 0));
    model.topics.list.filter.clear();
    model.topics.list.select_item(Arc::clone(&topic));
    model.topics.is_settings_focused = false;
    model.topics.created = Some((topic, until_ms));
}

/// Announces the new events that do not heal by themselves: a loss, a broken rule and a crash. The
/// headline and the timeline have the others.
fn toast_new_events(model: &mut Model, view: &ClusterView) {
    if model.past.is_some() {
        // These events are announced when the user returns to the present.
        return;
    }
    if view.lesson.is_some() && model.screen == Screen::Learn {
        // The lesson explains them.
        model.last_event =
            view.timeline.events.iter().map(|event| event.id).max().or(model.last_event);
        return;
    }

    let newest = view.timeline.events.iter().map(|event| event.id).max();
    let Some(last_id) = model.last_event else {
        model.last_event = newest.or((view.at_ms > 0).then_some(0));
        return;
    };

    let is_over =
        |id| view.timeline.events.iter().any(|event| event.id == id && event.until_ms.is_some());
    model.toasts.retain(|toast| !toast.event.is_some_and(is_over));

    for event in view.timeline.events.iter().filter(|event| event.id > last_id) {
        if let Some(toast) = event_toast(view, event, model.now_ms) {
            push_toast(model, toast);
        }
    }
    model.last_event = Some(newest.unwrap_or(0).max(last_id));
}

/// The message that announces an event; `None` if it needs none.
fn event_toast(view: &ClusterView, event: &TimelineEvent, now_ms: u64) -> Option<Toast> {
    let toast = Toast {
        level: HeadlineSeverity::Bad,
        title: event.text.clone(),
        body: String::new(),
        partition: event.partition.clone(),
        broker: event.broker,
        event: Some(event.id),
        shown_at_ms: now_ms,
    };

    match event.kind {
        // The number may still grow, so only the ledger's row has it. That row stays, and the
        // message can go.
        TimelineEventKind::RecordsLost if view.health.lost.is_some() => Some(Toast {
            level: HeadlineSeverity::Notice,
            title: "Acknowledged records were lost.".to_owned(),
            ..toast
        }),
        TimelineEventKind::RecordsLost | TimelineEventKind::RuleBroken
            if event.until_ms.is_none() =>
        {
            Some(toast)
        }
        TimelineEventKind::BrokerDied => {
            let card = view.nodes().find(|card| Some(card.id) == event.broker)?;
            matches!(card.state, BrokerState::Crashed { .. })
                .then_some(Toast { event: None, ..toast })
        }
        _ => None,
    }
}

/// Whether the clock in the header shows the effect of a command, so that a message would only be
/// in the way.
fn is_clock_command(line: &str) -> bool {
    matches!(
        line.parse(),
        Ok(Command::Pause
            | Command::Step { .. }
            | Command::Speed { .. }
            | Command::Run { far: RunCommandDuration::Unlimited | RunCommandDuration::For(_) }
            | Command::Rewind { violation: false, .. })
    )
}

/// Shows the reply to a command: its output in a dialog, and otherwise a short message.
pub(super) fn on_command_reply(model: &mut Model, reply: ConsoleCommandReply) -> Vec<Cmd> {
    for overlay in &mut model.overlays {
        if let Dialog::Form(form) = overlay {
            form.end_pending_write(reply.id);
        }
    }
    if let Some(sent) = reply.sent_record {
        records::on_record_sent(model, sent);
    }

    match reply.outcome {
        ConsoleCommandOutcome::Done { summary, .. }
            if reply.line.split(' ').next() == Some("url") =>
        {
            // A link is longer than a row.
            let lines =
                textwrap::wrap(&summary, LINK_COLUMNS).into_iter().map(String::from).collect();
            show_output(model, reply.line, lines);
            return vec![Cmd::Copy(summary)];
        }
        ConsoleCommandOutcome::Done { summary, output, is_notice } => {
            model.toasts.retain(|old| old.title != reply.line);
            if model.view.host.world.is_some() && is_clock_command(&reply.line) && !is_notice {
                return Vec::new();
            }

            // The Partition screen shows the selected partition, and must not change to another
            // one. A menu or a confirmation belongs to the present selection.
            if let Ok(Command::Topic(TopicCommand::Create { name, .. })) = reply.line.parse()
                && model.screen != Screen::Partition
                && !matches!(model.overlays.last(), Some(Dialog::Menu(_) | Dialog::Confirm(_)))
            {
                select_new_topic(model, name.into(), model.now_ms + NEW_TOPIC_WAIT_MS);
            }

            if output.is_empty() {
                let title = if summary.is_empty() { reply.line } else { summary };
                let level =
                    if is_notice { HeadlineSeverity::Notice } else { HeadlineSeverity::Good };
                show_toast(model, level, title, String::new());
            } else {
                show_output(model, reply.line, output);
            }
        }
        ConsoleCommandOutcome::Incomplete { reason, output } => {
            model.toasts.retain(|old| old.title != reply.line);
            // The reason comes first, because the output may be longer than the dialog.
            let lines =
                [format!("Failed: {reason}"), String::new()].into_iter().chain(output).collect();
            show_output(model, reply.line, lines);
        }
        ConsoleCommandOutcome::Failed { reason, hint } => {
            model.toasts.retain(|old| old.title != reply.line);
            show_toast(model, HeadlineSeverity::Bad, reason, hint);
        }
    }
    Vec::new()
}

fn show_output(model: &mut Model, line: String, lines: Vec<String>) {
    model.overlays.push(Dialog::Output(CommandOutputDialog { line, lines, scroll: 0 }));
}
