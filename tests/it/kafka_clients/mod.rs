//! librdkafka against the built program: the everyday use of a client.

mod basics;
mod without_faults;
