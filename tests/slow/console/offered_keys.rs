//! Every key that a headline, a card or a preview offers does what it names, in random states of a
//! simulated cluster and with random selections.

use crate::support::console::dark;
use crate::support::console::simulated::SimulatedConsole;
use crate::support::sweep_size;
use kafkarium_base::prng::Prng;
use kafkarium_command::ConsoleCommandOutcome;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::world::NodeCounts;
use kafkarium_tui::draw::regions_of;
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::regions::Target;
use std::collections::BTreeSet;

const FAULTS: [&str; 8] =
    ["kill", "kill", "stop", "powerloss", "suspend", "suspend", "disk fail", "disk full"];
/// Keys that select a broker or a client, open another screen, or show another preview.
const SELECTIONS: [&str; 10] = ["", "", "l", "ll", "lO", "Gj", "Gjjj", "2", "2j", "3"];
/// Keys that leave the clock running, pause it, and rewind it.
const CLOCK_KEYS: [&str; 3] = ["", " ", "["];

/// What the screen offers.
#[derive(Debug)]
struct Offer {
    /// The part of the screen that has it.
    source: &'static str,
    /// A key, or a line for the prompt with its colon.
    input: String,
    /// The verb and the target that the command has to contain. Empty for an explanation.
    words: Vec<String>,
}

impl Offer {
    fn new(source: &'static str, input: &str, command: &str) -> Offer {
        let words = command.split_whitespace().map(str::to_owned).collect();
        Offer { source, input: input.to_owned(), words }
    }
}

fn pick<T: Copy>(rng: &mut Prng, choices: &[T]) -> T {
    *rng.choose(choices).expect("a choice")
}

/// A console after the faults and keys of a seed.
fn random_console(seed: u64) -> SimulatedConsole {
    let rng = &mut Prng::new(seed);
    let nodes = NodeCounts { brokers: 3, dedicated_controllers: pick(rng, &[0, 0, 3]) };
    let (columns, rows) = pick(rng, &[(80, 24), (120, 35), (160, 45)]);
    let sim = InteractiveSim::new(SimRun::interactive(seed, nodes), seed);

    let mut console = SimulatedConsole::on(sim, dark(), columns, rows);
    console.execute("topic create shop --partitions 3 --replicas 3");
    console.execute("produce shop --rate 5/s");
    console.execute("consume shop --group billing --name ann");
    console.advance(1_000);

    let mut brokers = [1, 2, 3];
    brokers.rotate_left(pick(rng, &[0, 0, 1, 2]));
    for broker in &brokers[..pick(rng, &[1, 1, 2, 3])] {
        console.execute(&format!("{} {broker}", pick(rng, &FAULTS)));
    }
    console.advance(pick(rng, &[100, 1_500, 3_000]));

    console.keys(pick(rng, &CLOCK_KEYS));
    console.keys(pick(rng, &SELECTIONS));
    console.replies.clear();
    console
}

/// `H brings them back.`, `Type :start 2.` and `w explains.`
fn headline_offers(console: &SimulatedConsole) -> Vec<Offer> {
    let text = console.text();
    let layout = console.model.layout().expect("there is room");
    let headline = text.lines().nth(layout.headline.into()).expect("a headline");

    let mut offers = Vec::new();
    for word in headline.split_whitespace() {
        match word.as_bytes() {
            b"H" => offers.push(Offer::new("headline", word, "heal")),
            b"w" => offers.push(Offer::new("headline", word, "")),
            // The article, and the unit of seconds.
            b"a" | b"A" | b"s" => {}
            [key] if key.is_ascii_alphabetic() => panic!("add the key {word} of: {headline}"),
            _ => {}
        }
    }

    if let Some((_, rest)) = headline.split_once("Type :") {
        let (line, _) = rest.split_once('.').expect("a whole command");
        offers.push(Offer::new("headline", &format!(":{line}"), line));
    }
    offers
}

/// `R starts it`, `type :start 2` and `H heals its disk`, each about the broker of its card.
fn card_offers(console: &SimulatedConsole) -> Vec<Offer> {
    let buffer = console.buffer();

    let mut offers = Vec::new();
    for (area, target) in regions_of(&console.model).reachable() {
        let Target::BrokerKey(broker, key) = target else { continue };
        let text: String = area.positions().map(|at| buffer[at].symbol()).collect();
        let input = text.find(':').map_or(*key, |colon| &text[colon..]);

        if text.contains("heal") {
            offers.push(Offer::new("card", input, "heal"));
        } else if let Some(verb) = ["start", "resume"].iter().find(|verb| text.contains(**verb)) {
            offers.push(Offer::new("card", input, &format!("{verb} {broker}")));
        }
    }
    offers
}

/// `press K to kill 3`, in the row above the key bar.
fn preview_offer(console: &SimulatedConsole) -> Option<Offer> {
    let text = console.text();
    let row = text.lines().nth_back(1)?.trim().trim_start_matches("press ");
    let (key, action) = row.split("  ").next()?.split_once(" to ")?;
    (key.len() == 1).then(|| Offer::new("preview", key, action))
}

/// Does what an offer asks for. Returns what is wrong with the result.
fn follow(console: &mut SimulatedConsole, offer: &Offer) -> Result<(), String> {
    if offer.input.starts_with(':') {
        console.type_line(&offer.input);
    } else {
        console.keys(&offer.input);
    }
    if offer.words.is_empty() && matches!(console.model.overlays[..], [Dialog::Explain(..)]) {
        return Ok(());
    }

    let [reply] = &console.replies[..] else {
        return Err(format!("the replies are {:?}", console.replies));
    };
    let words = Vec::from_iter(reply.line.split(' ').map(|word| word.trim_start_matches("--")));
    if !offer.words.iter().all(|word| words.contains(&word.as_str())) {
        return Err(format!("the command is `{}`", reply.line));
    }

    match &reply.outcome {
        ConsoleCommandOutcome::Done { .. } => Ok(()),
        // The broker has started, and waits for a quorum that other faults prevent.
        ConsoleCommandOutcome::Failed { reason, .. } if reason.contains("is still fenced") => {
            Ok(())
        }
        outcome => Err(format!("`{}` ends with {outcome:?}", reply.line)),
    }
}

#[test]
fn an_offered_key_acts_on_the_named_target_and_is_not_refused() {
    let mut sources = BTreeSet::new();
    let mut failures = Vec::new();
    for seed in 0..sweep_size(10, 80) {
        let shown = random_console(seed);
        let mut offers = headline_offers(&shown);
        offers.extend(card_offers(&shown));
        offers.extend(preview_offer(&shown));

        for offer in offers {
            sources.insert(offer.source);
            if let Err(error) = follow(&mut random_console(seed), &offer) {
                failures.push(format!("seed {seed}, {offer:?}: {error}\n{}", shown.text()));
            }
        }
    }

    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(Vec::from_iter(sources), ["card", "headline", "preview"]);
}
