//! Two clients in one process: the calls of the first get even numbers, those of the second odd
//! ones.

use kafkarium_client::ClientStateMachineOutput;

/// The outputs of both clients as one.
pub(super) fn merge_outputs(
    mut first: ClientStateMachineOutput,
    mut second: ClientStateMachineOutput,
) -> ClientStateMachineOutput {
    first.requests.iter_mut().for_each(|call| call.id *= 2);
    second.requests.iter_mut().for_each(|call| call.id = call.id * 2 + 1);
    first.merge(second);
    first
}
