//! Keys that change the cluster: each shows its effect, and then becomes a line of the command
//! language.

use super::incident::show_lesson_lock;
use super::toasts::{reject_if_read_only, show_refusal};
use super::{kill_preview, remember_line};
use crate::key_binding::KeyBinding;
use crate::model::{Model, PendingKeyConfirm};
use crate::msg::{Cmd, CommandEffectPreview, KeyCommand, UncheckedChange};
use crate::overlays::Dialog;
use crate::overlays::confirm::{ConfirmDialog, TypedName};
use crate::overlays::menu::{ActionMenu, Actions, MenuItem};
use crate::screen::Screen;
use crate::screens::cluster;
use crate::screens::cluster::client_commands::{
    ClientAction, client_command_line, is_client_suspended, selected_client,
};
use crate::selection::{end_confirmation, selected_broker_id};
use crate::widgets::broker_card::is_start_refused;
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table;
use kafkarium_command::kafka_tools::topic_pattern;
use kafkarium_command::placement::format_kafka_reassign_flags;
use kafkarium_command::positions::NumericTime;
use kafkarium_command::values::{ConsumeStartPosition, RateTimeUnit, RecordRate};
use kafkarium_command::{
    Command, ConfigCommand, ConfigResourceArg, ConsumeCommand, GroupCommand, ReassignCommand,
    TopicCommand, parse_line, quote_word,
};
use kafkarium_view::{
    BrokerCard, BrokerState, ClusterView, CommandEffectSeverity, TailStart, TopicTailRequest,
};

/// How long the effect of a key is shown.
const PREVIEW_TTL_MS: u64 = 10_000;
/// How often the effect of an open confirmation is requested.
const PREVIEW_REFRESH_MS: u64 = 1_000;

/// An old effect may no longer be true. It disappears, or is requested again if it has a button.
pub(crate) fn expire_pending_confirm(model: &mut Model) -> Option<Cmd> {
    let now_ms = model.now_ms;
    let expired = model
        .pending_confirm
        .take_if(|pending| now_ms.saturating_sub(pending.since_ms) >= PREVIEW_TTL_MS)?;
    model.is_in_page.then(|| {
        let request = request_forecast(expired.key, expired.forecast.line.clone(), false);
        model.pending_confirm = Some(PendingKeyConfirm { since_ms: now_ms, ..expired });
        request
    })
}

/// Requests the effect again while a confirmation is open: its item can disappear, and the lookup
/// of its users takes time.
pub(crate) fn refresh_confirm_dialog(model: &mut Model) -> Vec<Cmd> {
    let Some(Dialog::Confirm(ConfirmDialog {
        cmd: Cmd::Submit(line),
        previewed_ms,
        is_cancelled: false,
        ..
    })) = model.overlays.last_mut()
    else {
        return Vec::new();
    };
    if model.now_ms < *previewed_ms + PREVIEW_REFRESH_MS {
        return Vec::new();
    }

    *previewed_ms = model.now_ms;
    vec![Cmd::RequestForecast(line.clone())]
}

/// Asks for the name of an attached cluster if its first fault waits for that, whether a key, a
/// lesson or the HTTP API has given it.
pub(crate) fn open_fault_prompt(model: &mut Model) {
    let prompt =
        model.view.host.attached.as_ref().and_then(|attached| attached.fault_prompt.as_ref());
    let Some(prompt) = prompt.filter(|prompt| model.last_fault_prompt != Some(prompt.id)) else {
        return;
    };
    model.last_fault_prompt = Some(prompt.id);

    let name = &model.view.host.name;
    let title = format!("{} on {name}?", prompt.line);
    let text = format!(
        "This runs your node command, which acts on the real servers of {name}. Later faults run \
         without this question."
    );
    let question = ConfirmDialog::new(title, text, ("D", "run it"), Cmd::ConfirmFaults(true));
    model
        .overlays
        .push(Dialog::Confirm(ConfirmDialog { typed_name: Some(TypedName::of(name)), ..question }));
}

pub(crate) fn selected_broker(model: &Model) -> Option<BrokerCard> {
    model.view.node(selected_broker_id(model)?).cloned()
}

pub(crate) fn is_selected_broker_dead(model: &Model) -> bool {
    selected_broker(model).is_some_and(|card| card.state.is_dead())
}

/// The label of `R` in the key bar, if the selected broker is dead and can start now.
pub(crate) fn start_hint(model: &Model) -> &'static str {
    match selected_broker(model) {
        _ if is_start_refused(&model.view) => "",
        Some(card) if card.state.is_dead() && !card.cannot_start() => "start",
        _ => "",
    }
}

/// The label of `S` in the key bar.
pub(crate) fn suspend_hint(model: &Model) -> &'static str {
    if let Some(client) = selected_client(model) {
        return if is_client_suspended(&model.view, client) { "resume" } else { "suspend" };
    }
    match selected_broker(model) {
        Some(card) if card.state == BrokerState::Suspended => "resume",
        Some(card) if !card.state.is_dead() => "suspend",
        _ => "",
    }
}

/// Selects the next broker, and requests the effect of killing it.
pub(crate) fn select_adjacent_broker(model: &mut Model, to_next: bool) -> Vec<Cmd> {
    let mut brokers: Vec<&BrokerCard> = model.view.nodes().collect();
    if model.screen == Screen::Cluster {
        brokers[..model.view.brokers.len()].sort_by_key(|card| cluster::column_order(card));
    }

    let now = model.cluster.broker.and_then(|id| brokers.iter().position(|card| card.id == id));
    let last = brokers.len().saturating_sub(1);
    let next = match (now, to_next) {
        (None, _) => 0,
        (Some(index), true) => (index + 1).min(last),
        (Some(index), false) => index.saturating_sub(1),
    };
    let Some(card) = brokers.get(next) else { return Vec::new() };
    model.cluster.broker = Some(card.id);
    request_broker_forecast(model)
}

/// Requests the effect for the selected column. A web page would offer its confirmation in place of
/// the screen's keys, so there it takes a click on the broker.
pub(crate) fn request_broker_forecast(model: &mut Model) -> Vec<Cmd> {
    if model.is_in_page {
        forget_forecast(model);
        return Vec::new();
    }
    request_clicked_broker_forecast(model)
}

/// Forgets the effect for the earlier selection.
fn forget_forecast(model: &mut Model) {
    model.pending_confirm = None;
    model.kill_preview.pressed_at_ms = None;
    model.selection.is_displaced = false;
}

/// Requests the effect for the broker whose card the user has clicked.
pub(crate) fn request_clicked_broker_forecast(model: &mut Model) -> Vec<Cmd> {
    forget_forecast(model);
    match selected_broker(model) {
        Some(card) if model.view.host.can.faults && !kill_preview::is_shown(model) => {
            let (key, line) = kill_preview::kill_or_recovery(&card);
            vec![request_forecast(key, line, false)]
        }
        _ => Vec::new(),
    }
}

/// Kills the selected client or broker: at once if the row above the key bar shows the effect of
/// that.
pub(crate) fn kill_selected_broker(model: &mut Model) -> Vec<Cmd> {
    if kill_preview::is_repeated(model) {
        return Vec::new();
    }
    let Some(shown) = kill_preview::effect(model).filter(|shown| shown.key == "K").cloned() else {
        return match selected_client(model)
            .map(|client| client_command_line(client, ClientAction::Kill))
        {
            Some(line) => preview_or_run(model, "K", line, true),
            None => run_on_selected_broker(model, "K", true, |card| format!("kill {}", card.id)),
        };
    };

    if model.selection.is_displaced {
        return preview_or_run(model, "K", shown.forecast.line, true);
    }

    // The effect of another key may be in that row for a moment.
    let is_covered = model
        .pending_confirm
        .take()
        .is_some_and(|other| other.forecast.line != shown.forecast.line);
    if is_covered || is_refused(&shown) {
        return Vec::new();
    }
    model.kill_preview.pressed_at_ms = Some(model.now_ms);
    vec![Cmd::Submit(shown.forecast.line)]
}

/// Cuts the selected broker's power.
pub(crate) fn cut_broker_power(model: &mut Model) -> Vec<Cmd> {
    run_on_selected_broker(model, "O", true, |card| format!("powerloss {}", card.id))
}

/// Suspends or resumes the selected client or broker.
pub(crate) fn toggle_suspend(model: &mut Model) -> Vec<Cmd> {
    if let Some(client) = selected_client(model) {
        let is_suspended = is_client_suspended(&model.view, client);
        let action = if is_suspended { ClientAction::Resume } else { ClientAction::Suspend };
        return run_unless_displaced(model, "S", client_command_line(client, action));
    }
    run_on_selected_broker(model, "S", false, |card| match card.state {
        BrokerState::Suspended => format!("resume {}", card.id),
        _ => format!("suspend {}", card.id),
    })
}

/// Restarts the selected broker, or starts it.
pub(crate) fn restart_broker(model: &mut Model) -> Vec<Cmd> {
    run_on_selected_broker(model, "R", false, |card| match card.state.is_dead() {
        true => format!("start {}", card.id),
        false => format!("restart {}", card.id),
    })
}

/// Heals everything.
pub(crate) fn heal_all(model: &mut Model) -> Vec<Cmd> {
    model.pending_confirm.take_if(|pending| pending.key == "H");
    vec![Cmd::Run("heal".into())]
}

/// Undoes the last fault while the header counts one, and else the last change.
pub(crate) fn undo_last_fault(model: &mut Model) -> Vec<Cmd> {
    let is_for_fault = !model.view.faults.is_empty() && model.view.host.attached.is_none();
    let fault = Vec::from_iter(is_for_fault.then(|| Command::LAST_FAULT.to_owned()));
    vec![Cmd::Run(Command::Undo { fault }.to_string())]
}

/// Deletes the topic of the selected partition, after a confirmation.
pub(crate) fn delete_topic(model: &mut Model) -> Vec<Cmd> {
    match cluster::selected_partition(model).map(|name| name.topic.to_string()) {
        Some(topic) => submit_or_confirm(model, &delete_topic_command(&topic)),
        None => Vec::new(),
    }
}

/// Deletes the records in the topic of the selected partition, after a confirmation.
pub(crate) fn empty_topic(model: &mut Model) -> Vec<Cmd> {
    match cluster::selected_partition(model) {
        Some(name) => vec![Cmd::Run(empty_topic_command(&name.topic))],
        None => show_refusal(model, "Select a topic to empty it."),
    }
}

pub(crate) fn empty_topic_command(name: &str) -> String {
    Command::Topic(TopicCommand::Empty { name: name.to_owned() }).to_string()
}

/// Elects the preferred leaders of all partitions. On an attached cluster it takes a second press.
pub(crate) fn elect_preferred_leaders(model: &mut Model) -> Vec<Cmd> {
    let line = "elect preferred".to_owned();
    if model.view.host.attached.is_some() {
        preview_or_run(model, "M", line, true)
    } else {
        vec![Cmd::Run(line)]
    }
}

pub(crate) fn delete_topic_command(name: &str) -> String {
    Command::Topic(TopicCommand::delete(name)).to_string()
}

/// Runs a command on the selected broker. The effect of a kill is always shown first, that of a
/// reversible command only if it is severe.
fn run_on_selected_broker(
    model: &mut Model,
    key: &'static str,
    always_preview: bool,
    line: impl Fn(&BrokerCard) -> String,
) -> Vec<Cmd> {
    match selected_broker(model) {
        Some(card) => preview_or_run(model, key, line(&card), always_preview),
        None => refuse_without_broker(model),
    }
}

/// Shows that a key has no broker to act on.
fn refuse_without_broker(model: &mut Model) -> Vec<Cmd> {
    let reason = match model.screen {
        Screen::Partition => "No replica is selected.",
        // The cards can appear together with this message.
        Screen::Quorum => "No voter was highlighted, so the key had no effect.",
        _ => "No broker is selected; h and l choose one.",
    };
    show_refusal(model, reason)
}

/// Runs the line of a key that needs no preview as long as the user has chosen its target.
pub(crate) fn run_unless_displaced(model: &mut Model, key: &'static str, line: String) -> Vec<Cmd> {
    if model.selection.is_displaced {
        return preview_or_run(model, key, line, true);
    }
    model.pending_confirm.take_if(|pending| pending.forecast.line == line);
    vec![Cmd::Run(line)]
}

/// Runs the line of a key if its effect is shown, and else shows it. Without `always_preview`, a
/// line that is not severe runs at once.
pub(crate) fn preview_or_run(
    model: &mut Model,
    key: &'static str,
    line: String,
    always_preview: bool,
) -> Vec<Cmd> {
    if std::mem::take(&mut model.selection.is_displaced) {
        show_refusal(model, &format!("The selection has moved, so {key} shows its effect first."));
        return vec![request_forecast(key, line, false)];
    }

    let shown = model
        .pending_confirm
        .as_ref()
        .or(kill_preview::effect(model).filter(|effect| !is_refused(effect)));
    if shown.is_some_and(|pending| pending.forecast.line == line) {
        return run_after_preview(model, line);
    }
    vec![request_forecast(key, line, !always_preview)]
}

fn request_forecast(key: &'static str, line: String, runs_unless_severe: bool) -> Cmd {
    Cmd::RequestKeyForecast(KeyCommand { line, key, runs_unless_severe })
}

fn is_refused(pending: &PendingKeyConfirm) -> bool {
    pending
        .forecast
        .effect
        .as_ref()
        .is_some_and(|effect| effect.severity == CommandEffectSeverity::Refused)
}

fn run_after_preview(model: &mut Model, line: String) -> Vec<Cmd> {
    if model.pending_confirm.as_ref().is_some_and(is_refused) {
        return Vec::new();
    }
    // The user has seen the effect and pressed the key again: there is no further question.
    model.pending_confirm = None;
    vec![Cmd::Submit(line)]
}

/// The effect of a line: it goes to the open dialog, or into the row above the key bar.
pub(crate) fn on_forecast(model: &mut Model, forecast: CommandEffectPreview) -> Vec<Cmd> {
    kill_preview::on_forecast(model, &forecast);
    match model.overlays.last_mut() {
        Some(Dialog::Palette(palette)) => palette.set_preview(forecast),
        Some(Dialog::Menu(menu)) => menu.set_preview(forecast),
        Some(Dialog::Form(form)) => form.set_forecast(forecast),
        Some(Dialog::Confirm(_)) => return on_confirmation_forecast(model, forecast),
        Some(_) | None => {}
    }
    Vec::new()
}

/// Shows an effect in the open confirmation. The question is left out if the command turns out to
/// be harmless, and ends if the command was possible and no longer is.
fn on_confirmation_forecast(model: &mut Model, forecast: CommandEffectPreview) -> Vec<Cmd> {
    let Some(Dialog::Confirm(question)) = model.overlays.last_mut() else { return Vec::new() };
    if let (Some(typed_name), Some(preview)) = (&mut question.typed_name, forecast.preview) {
        typed_name.preview = preview;
    }

    let is_its_line = matches!(&question.cmd, Cmd::Submit(line) if *line == forecast.line);
    if !is_its_line || question.is_cancelled {
        return Vec::new();
    }
    // Only the first forecast counts: a dialog must not close while the user types into it.
    let runs_if_harmless = std::mem::take(&mut question.runs_if_harmless);
    let Some(effect) = forecast.effect else { return Vec::new() };

    let before = question.severity.replace(effect.severity);
    let has_changed = before != question.severity;
    match effect.severity {
        CommandEffectSeverity::Harmless if runs_if_harmless => {
            model.overlays.pop();
            return vec![Cmd::Submit(forecast.line)];
        }
        CommandEffectSeverity::Refused if has_changed && before.is_some() => {
            end_confirmation(model, &effect.text)
        }
        // An attached cluster learns more over time. Elsewhere only the figures would differ.
        _ if has_changed || question.typed_name.is_some() => {
            question.predicted_effect = effect.text
        }
        _ => {}
    }
    Vec::new()
}

/// Shows the effect that a key has requested, or runs its line if that needs no second press.
pub(crate) fn on_key_forecast(
    model: &mut Model,
    command: &KeyCommand,
    forecast: CommandEffectPreview,
) -> Vec<Cmd> {
    kill_preview::on_forecast(model, &forecast);
    let is_severe = forecast
        .effect
        .as_ref()
        .is_some_and(|effect| effect.severity >= CommandEffectSeverity::Severe);
    if command.runs_unless_severe && !is_severe {
        model.pending_confirm = None;
        // `Cmd::Run` would close a prompt that the user has opened since the key.
        remember_line(model, &forecast.line);
        return submit_or_confirm(model, &forecast.line);
    }

    if command.runs_unless_severe && !model.overlays.is_empty() {
        return show_refusal(
            model,
            &format!("`{}` did not run: it needs a second press.", command.line),
        );
    }

    let branches = model.view.host.can.rewind && model.view.is_past();
    model.pending_confirm =
        Some(PendingKeyConfirm { key: command.key, forecast, since_ms: model.now_ms, branches });
    Vec::new()
}

/// Whether changes have to be checked for side effects on other users.
fn is_operating(model: &Model) -> bool {
    model.view.host.attached.as_ref().is_some_and(|attached| attached.may_change)
}

/// Sends a line, after a confirmation if it is destructive.
pub(crate) fn submit_or_confirm(model: &mut Model, line: &str) -> Vec<Cmd> {
    // The parsed command decides, not its spelling: `topic rm` deletes too.
    let command = parse_line(line).ok();
    if let Some(open) =
        command.as_ref().and_then(|command| open_records_cmd(command, model.view.wall_ms))
    {
        return vec![open];
    }

    if is_operating(model) && command.is_some_and(|command| !command.is_read_only()) {
        return vec![Cmd::CheckSideEffect(UncheckedChange {
            line: line.to_owned(),
            records: None,
        })];
    }
    confirm_if_irreversible(model, line)
}

/// The same for a line without a side effect on other users.
pub(super) fn confirm_if_irreversible(model: &mut Model, line: &str) -> Vec<Cmd> {
    match parse_line(line).ok() {
        Some(command) if command.is_irreversible() => open_confirm_dialog(model, &command),
        Some(command) if needs_reassignment_plan(&command) => {
            show_reassignment_plan(model, &command)
        }
        _ => vec![Cmd::Submit(line.to_string())],
    }
}

/// Whether a command chooses the brokers for partitions: the plan is shown first, unless the user
/// has named the brokers.
fn needs_reassignment_plan(command: &Command) -> bool {
    let only_leads = matches!(command, Command::Drain { leaders: true, .. });
    let is_named = matches!(command, Command::Reassign(ReassignCommand::Start { .. }));
    command.reassign_options().is_some_and(|moving| !moving.plan) && !only_leads && !is_named
}

/// Shows the planned moves in a confirmation dialog.
fn show_reassignment_plan(model: &mut Model, command: &Command) -> Vec<Cmd> {
    if reject_if_read_only(model) {
        return Vec::new();
    }

    let line = command.to_string();
    let server = model.view.host.kafka_tool_options(&model.view.brokers);
    let throttle =
        command.reassign_options().and_then(|moving| moving.throttle).map(|rate| rate.0.0);
    let kafka_command = match server.as_str() {
        "" => String::new(),
        _ => format!(
            "kafka-reassign-partitions.sh --bootstrap-server {server} {}",
            format_kafka_reassign_flags(throttle)
        ),
    };

    let text = "The headline shows its progress, and `reassign cancel` cancels it.".into();
    let question =
        ConfirmDialog::new(format!("{line}?"), text, ("M", "move them"), Cmd::Submit(line.clone()));
    model.overlays.push(Dialog::Confirm(ConfirmDialog { kafka_command, ..question }));
    vec![Cmd::RequestForecast(line)]
}

/// `consume TOPIC` without a group, a limit or a condition opens its records.
fn open_records_cmd(command: &Command, now_ms: i64) -> Option<Cmd> {
    let Command::Consume(ConsumeCommand::Records(consume)) = command else { return None };
    let has_limit = consume.max.is_some() || consume.until.is_some() || consume.within.is_some();
    if has_limit || consume.membership.group.is_some() || consume.condition.is_some() {
        return None;
    }

    let from = match consume.from {
        ConsumeStartPosition::Earliest => TailStart::Start,
        ConsumeStartPosition::Latest => TailStart::End,
        ConsumeStartPosition::Last(records) => TailStart::Last(records),
        // Only the job that reads can tell such a number from an offset.
        ConsumeStartPosition::Offset(number) if NumericTime::plausible(number).is_some() => {
            return None;
        }
        ConsumeStartPosition::Offset(offset) => TailStart::Offset(offset),
        ConsumeStartPosition::Time(time) => TailStart::Time(time.to_epoch_ms_in_utc(now_ms)),
    };
    Some(Cmd::OpenRecords(TopicTailRequest {
        topic: consume.topic.clone(),
        from,
        partitions: consume.partition.clone(),
        hides_aborted: consume.read_committed,
        ..TopicTailRequest::default()
    }))
}

/// The reason why a command needs a confirmation.
fn irreversible_warning(command: &Command) -> &'static str {
    match command {
        Command::Branch => "It cannot be undone. What was done after this moment is forgotten.",
        Command::Topic(TopicCommand::Alter { partitions: Some(_), .. }) => {
            "It cannot be undone: partitions cannot be removed."
        }
        _ => "It cannot be undone.",
    }
}

/// Why the cluster would refuse a setting of a command. An attached cluster may have settings that
/// are unknown here.
fn invalid_setting_reason(command: &Command, is_attached: bool) -> Option<String> {
    let (scope, settings) = match command {
        Command::Topic(TopicCommand::Alter { config, .. }) => (ConfigScope::Topic, config),
        Command::Config(ConfigCommand::Alter {
            entity: ConfigResourceArg::Topic(_), set, ..
        }) => (ConfigScope::Topic, set),
        Command::Config(ConfigCommand::Alter {
            entity: ConfigResourceArg::Broker(_) | ConfigResourceArg::Brokers,
            set,
            ..
        }) => (ConfigScope::Broker, set),
        _ => return None,
    };
    settings.iter().find_map(|setting| match config_table::find_config_def(scope, &setting.key) {
        Some(definition) => definition.validate(&setting.value).err(),
        None => (scope == ConfigScope::Topic && !is_attached)
            .then(|| format!("Topics have no setting {}.", setting.key)),
    })
}

/// Opens the confirmation of a command that cannot be undone, and shows its effect. On an attached
/// cluster the user confirms a destructive command with the name.
fn open_confirm_dialog(model: &mut Model, command: &Command) -> Vec<Cmd> {
    if reject_if_read_only(model) {
        return Vec::new();
    }
    if let Some(reason) = invalid_setting_reason(command, model.view.host.attached.is_some()) {
        return show_refusal(model, &reason);
    }

    let line = &command.to_string();
    // The forecast shows whether a new retention deletes records. If not, the question is left out.
    let adds_partitions =
        matches!(command, Command::Topic(TopicCommand::Alter { partitions: Some(_), .. }));
    let runs_if_harmless = command.may_expire_records() && !adds_partitions;

    let has_name = model.view.host.attached.is_some()
        && (command.is_destructive() || command.may_expire_records());
    let server = model.view.host.kafka_tool_options(&model.view.brokers);
    let (title, kafka_command, verb) = match command {
        Command::Topic(TopicCommand::Delete { names, .. }) if names.len() == 1 => {
            let name = &names[0];
            let same = format!(
                "kafka-topics.sh --bootstrap-server {server} --delete --topic {}",
                topic_pattern(names)
            );
            (format!("Delete topic {name}?"), same, "delete")
        }
        Command::Group(GroupCommand::Delete { names, .. }) if names.len() == 1 => {
            let name = &names[0];
            let same = format!(
                "kafka-consumer-groups.sh --bootstrap-server {server} --delete --group {}",
                quote_word(name)
            );
            (format!("Delete group {name}?"), same, "delete")
        }
        Command::Topic(TopicCommand::Empty { name }) => {
            (format!("Empty topic {name}?"), String::new(), "empty")
        }
        _ => (format!("{line}?"), String::new(), "do it"),
    };

    let question = ConfirmDialog::new(
        title,
        irreversible_warning(command).into(),
        ("D", verb),
        Cmd::Submit(line.clone()),
    );
    let kafka_command = if server.is_empty() { String::new() } else { kafka_command };
    let typed_name = has_name.then(TypedName::default);
    model.overlays.push(Dialog::Confirm(ConfirmDialog {
        kafka_command,
        typed_name,
        runs_if_harmless,
        ..question
    }));
    vec![Cmd::RequestForecast(line.to_string())]
}

pub(crate) fn open_menu(model: &mut Model, mut actions: Actions) -> Vec<Cmd> {
    if model.view.host.is_locked_by_lesson() {
        actions.items.retain(MenuItem::is_read_only);
        if actions.items.is_empty() {
            show_lesson_lock(model);
            return Vec::new();
        }
    }
    if actions.items.is_empty() {
        return show_refusal(model, "There is no action for this.");
    }
    let menu = ActionMenu::new(actions);
    let requests = menu.request_preview();
    model.overlays.push(Dialog::Menu(menu));
    requests
}

/// Opens all actions on the selection: the commands of the screen, and its keys that are marked for
/// the menu.
pub(crate) fn open_actions(model: &mut Model) -> Vec<Cmd> {
    let spec = model.screen_spec();
    let Actions { title, mut items } = (spec.actions)(model);

    let is_offered = |row: &&KeyBinding| {
        row.requirement.is_available(&model.view.host) && (row.is_in_menu)(model)
    };
    for row in spec.keys.0.iter().filter(is_offered) {
        let name = row.keys.split(' ').next().unwrap_or_default();
        let key = name
            .parse()
            .ok()
            .filter(|key: &char| key.is_ascii() && items.iter().all(|item| item.key != Some(*key)));
        items.push(MenuItem {
            key,
            text: row.help.to_owned(),
            note: String::new(),
            cmd: Cmd::Press(name),
        });
    }

    open_menu(
        model,
        Actions { title: if title.is_empty() { spec.name.to_owned() } else { title }, items },
    )
}

/// Opens the list of the selected broker's links, to cut one.
pub(crate) fn open_cut_link_menu(model: &mut Model) -> Vec<Cmd> {
    let Some(card) = selected_broker(model) else { return refuse_without_broker(model) };
    let attached = model.view.host.attached.as_ref();
    if attached.is_some_and(|attached| !attached.cuts_links) {
        return show_refusal(
            model,
            "The node command has no {peer}, so it does not offer to cut links.",
        );
    }

    let id = card.id;
    let mut items = Vec::new();
    for (other, letter) in model.view.nodes().filter(|other| other.id != id).zip('l'..) {
        // Only the ids of brokers 1 to 9 are sure to have different last digits.
        let digit = u32::try_from(other.id.0).ok().and_then(|id| char::from_digit(id, 10));
        items.push(MenuItem::command(
            digit.unwrap_or(letter),
            model.view.node_name(other.id).to_string(),
            "silence both ways, until healed",
            format!("link cut {id} {}", other.id),
        ));
    }

    if attached.is_none() {
        let line = format!("link cut {id} clients");
        items.push(MenuItem::command('c', "its clients", "no answer, until healed", line));
    }
    let title = format!("Cut the link of {} to", model.view.node_name(id));
    open_menu(model, Actions { title, items })
}

/// The actions on a broker, on every screen. Their keys have no other meaning on the Faults screen.
pub(crate) fn broker_menu_items(view: &ClusterView, card: &BrokerCard) -> Vec<MenuItem> {
    let item = |key, text: &str, note: &str, verb: &str| {
        MenuItem::command(key, text, note, format!("{verb} {}", card.id))
    };

    let mut items = if card.state.is_dead() {
        vec![item('R', "start", "same id, port and log", "start")]
    } else {
        vec![
            item('K', "kill −9", "process ends, the cache stays", "kill"),
            item('O', "power loss", "unsynced records go too", "powerloss"),
            if card.state == BrokerState::Suspended {
                item('S', "resume", "continues where it stopped", "resume")
            } else {
                item('S', "suspend", "frozen, sockets stay open", "suspend")
            },
            item('R', "restart", "clean stop, then start", "restart"),
            item('Q', "stop", "leaders move first, log flushed", "stop"),
        ]
    };
    items.push(item('N', "wipe", "its disk is replaced by an empty one", "wipe"));

    // A node command has no verb for a loss of power or of a disk.
    items.retain(|item| view.host.attached.is_none() || !matches!(item.key, Some('O' | 'N')));
    items
}

/// The commands on one of the program's own consumers.
pub(crate) fn consumer_actions(name: &str) -> Actions {
    let item = |key, text, note, command: fn(String) -> ConsumeCommand| {
        MenuItem::command(key, text, note, Command::Consume(command(name.to_owned())).to_string())
    };
    let slow = |name| ConsumeCommand::Slow {
        name,
        rate: RecordRate { count: 5, per: RateTimeUnit::Second },
    };

    let items = vec![
        item('p', "pause", "it stops until it is resumed", |name| ConsumeCommand::Pause { name }),
        item('r', "resume", "it polls again", |name| ConsumeCommand::Resume { name }),
        item('s', "slow", "5 records a second", slow),
        item('l', "leave", "it commits, then leaves its group", |name| ConsumeCommand::Stop {
            name: Some(name),
        }),
        item('K', "kill", "its session times out", |name| ConsumeCommand::Kill { name }),
    ];
    Actions { title: format!("Consumer {name}"), items }
}

/// Actions that move partitions to other brokers, or list the moves.
fn reassignment_menu_items(model: &Model, card: Option<&BrokerCard>) -> Vec<MenuItem> {
    let mut items = Vec::new();
    if model.view.totals.moving > 0 {
        items.push(MenuItem::command(
            'm',
            "reassignments",
            "their progress and remaining time",
            "reassign list".into(),
        ));
        items.push(MenuItem::command(
            'C',
            "cancel reassignments",
            "back to the old replicas",
            "reassign cancel".into(),
        ));
    }

    if model.view.brokers.len() < 2 || model.view.totals.partitions == 0 {
        return items;
    }
    if let Some(card) = card.filter(|card| card.state.is_responsive()) {
        let line = format!("drain {}", card.id);
        items.push(MenuItem::command(
            'd',
            format!("drain {}", card.id),
            "others lead and hold its partitions",
            line,
        ));
    }
    items.push(MenuItem::command(
        'b',
        "spread partitions",
        "equal shares for all brokers",
        "spread".into(),
    ));
    items
}

fn add_broker_menu_item(view: &ClusterView) -> Option<MenuItem> {
    let is_hosted = view.host.can.faults && view.host.attached.is_none();
    is_hosted.then(|| {
        MenuItem::command('A', "add a broker", "it starts without partitions", "broker add".into())
    })
}

/// The commands on the selected broker alone.
pub(crate) fn broker_actions(model: &Model) -> Actions {
    let Some(card) = selected_broker(model) else { return Actions::default() };
    let mut items =
        if model.view.host.can.faults { broker_menu_items(&model.view, &card) } else { Vec::new() };
    items.extend(reassignment_menu_items(model, Some(&card)));
    items.extend(add_broker_menu_item(&model.view));
    Actions { title: format!("{:#}", model.view.node_name(card.id)), items }
}

/// The commands on the selected broker and partition.
pub(crate) fn broker_and_partition_actions(model: &Model) -> Actions {
    let mut items = Vec::new();
    let can = model.view.host.can;
    let card = selected_broker(model);
    if can.faults
        && let Some(card) = &card
    {
        items.extend(broker_menu_items(&model.view, card));
    }
    items.extend(reassignment_menu_items(model, card.as_ref()));
    items.extend(add_broker_menu_item(&model.view));
    let names_broker = can.faults || !items.is_empty();

    let partition = cluster::selected_partition(model);
    if let Some(name) = &partition {
        items.push(MenuItem::command(
            'i',
            "describe the topic",
            "settings and partitions",
            format!("topic describe {}", name.topic),
        ));
        if !name.is_all_of_topic() {
            items.push(MenuItem::command(
                'e',
                "elect the preferred leader",
                "of this partition",
                format!("elect preferred {name}"),
            ));
        }
        items.push(MenuItem::command(
            'D',
            "delete the topic",
            "with all its records",
            delete_topic_command(&name.topic),
        ));
    }

    let title = match (&card, &partition) {
        (Some(card), Some(name)) if names_broker => format!("Broker {} and {name}", card.id),
        (Some(card), None) if names_broker => format!("Broker {}", card.id),
        (_, Some(name)) => name.to_string(),
        (_, None) => String::new(),
    };
    Actions { title, items }
}
