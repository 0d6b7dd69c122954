//! The previews of moves on a cluster that reports cordoned log directories (KIP-1066).

use super::consoles::ObservedSimulation;
use kafkarium_command::parse_line;
use kafkarium_protocol::codec::Response;
use kafkarium_view::{CommandEffectSeverity, PredictedCommandEffect};

fn cordon_all(response: &mut Response) {
    let Response::DescribeLogDirs(response) = response else { return };
    for dir in &mut response.results {
        dir.is_cordoned = true;
    }
}

fn preview(simulation: &ObservedSimulation, line: &str) -> PredictedCommandEffect {
    let command = parse_line(line).expect("a command");
    simulation.console.state.observer.predict_effect(&command).expect("it has a preview")
}

#[test]
#[ignore = "slow"]
fn no_preview_promises_a_replica_on_a_cordoned_broker() {
    let mut simulation = ObservedSimulation::new(7, true);
    simulation.execute("topic create orders --assignment 1:2");
    let moves = ["topic replicate orders 3", "reassign start orders-0 --to 2,3"];

    simulation.console.edit_response = cordon_all;
    simulation.run_for(8_000);
    for line in moves {
        let effect = preview(&simulation, line);
        assert_eq!(effect.severity, CommandEffectSeverity::Refused, "{line}: {}", effect.text);
        assert!(effect.text.contains("cordoned"), "{line}: {}", effect.text);
    }
    let drain = preview(&simulation, "drain 1").text;
    assert!(drain.contains("without copying data") && drain.contains("are cordoned"), "{drain}");

    simulation.console.edit_response = |_| {};
    simulation.run_for(35_000);
    for line in moves {
        let effect = preview(&simulation, line);
        assert_ne!(effect.severity, CommandEffectSeverity::Refused, "{line}: {}", effect.text);
    }
    let drain = preview(&simulation, "drain 1").text;
    assert!(!drain.contains("cordoned"), "{drain}");
}
