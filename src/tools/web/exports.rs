//! The functions that the WebAssembly module exports. Requests and responses are JSON in the
//! module's memory.
//!
//! wasm-bindgen would need its own command-line tool in the same version, for four functions with
//! integers.
#![expect(unsafe_code, reason = "`no_mangle` names the exports; no code here is unsafe")]

use crate::panic_link;
use crate::session::BrowserSession;
use serde_json::json;
use std::cell::RefCell;

thread_local! {
    static SESSION: RefCell<Option<BrowserSession>> = const { RefCell::new(None) };
    /// The request, and then its response or the report of a panic.
    static MESSAGE: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Allocates a message of this many bytes. The page then writes its request there.
#[unsafe(no_mangle)]
extern "C" fn allocate_message(length: usize) {
    MESSAGE.set(vec![0; length]);
}

#[unsafe(no_mangle)]
extern "C" fn message_address() -> *mut u8 {
    MESSAGE.with_borrow_mut(Vec::as_mut_ptr)
}

#[unsafe(no_mangle)]
extern "C" fn message_length() -> usize {
    MESSAGE.with_borrow(Vec::len)
}

/// Replaces the request with its response. A panic traps, and leaves `{"panic": …, "link": …}`.
#[unsafe(no_mangle)]
extern "C" fn handle_message() {
    std::panic::set_hook(Box::new(|panic| {
        MESSAGE.set(
            json!({ "panic": panic.to_string(), "link": panic_link::text() })
                .to_string()
                .into_bytes(),
        );
    }));
    let request = serde_json::from_slice(&MESSAGE.take()).expect("the page sends a valid request");
    let response = SESSION.with_borrow_mut(|session| {
        session.get_or_insert_with(BrowserSession::default).handle(request)
    });
    MESSAGE.set(serde_json::to_vec(&response).expect("a response is JSON"));
}
