use core::cell::UnsafeCell;

use alloc::borrow::Cow;
use alloc::vec;
use alloc::vec::Vec;

use crate::{read_names, Node, Refusal, Settings, Tree, Validator, Write};

/// A validator and what it needs between calls. Made by [`crate::validator!`], whose exports are its methods.
pub struct Module<V> {
    state: UnsafeCell<State<V>>,
}

struct State<V> {
    validator: Option<V>,
    buffer: Vec<u8>,
    verdict: Vec<u8>,
}

// A module has one thread, the host calls one function at a time, and none of them is called by a validator: nobody
// else has the state while one of the methods runs.
unsafe impl<V> Sync for Module<V> {}

impl<V: Validator> Module<V> {
    /// One that has judged nothing yet.
    #[allow(clippy::new_without_default)]
    pub const fn new() -> Module<V> {
        Module { state: UnsafeCell::new(State { validator: None, buffer: Vec::new(), verdict: Vec::new() }) }
    }

    /// Gives the host room to write to, which stays where it is until it asks for more.
    pub fn alloc(&self, size: u32) -> u32 {
        let state = unsafe { &mut *self.state.get() };
        #[cfg(feature = "std")]
        if state.buffer.is_empty() {
            report_panics(); // the host calls this function first
        }
        if state.buffer.len() < size as usize {
            state.buffer = Vec::new();
            state.buffer.resize(size as usize, 0);
        }
        state.buffer.as_ptr() as u32
    }

    /// Judges the request that the host has written.
    pub fn validate(&self, request: u32, size: u32) -> u64 {
        self.answer(request, size, |validator, bytes| Write::read(bytes, &Host).map(|write| validator.judge(&write)))
    }

    /// Takes the settings that the host has written.
    pub fn configure(&self, settings: u32, size: u32) -> u64 {
        self.answer(settings, size, |validator, bytes| Some(validator.configure(Settings(bytes))))
    }

    /// Where the verdict lies of what the host has written, 0 to admit. What could not be read is a trap.
    fn answer(&self, at: u32, size: u32, judge: fn(&mut V, &[u8]) -> Option<Result<(), Refusal>>) -> u64 {
        let state = unsafe { &mut *self.state.get() };
        let from = (at as usize).wrapping_sub(state.buffer.as_ptr() as usize);
        let lent = state.buffer.get(from..).and_then(|rest| rest.get(..size as usize));
        let validator = state.validator.get_or_insert_with(V::default);
        match lent.and_then(|bytes| judge(validator, bytes)) {
            None => core::arch::wasm32::unreachable(),
            Some(Ok(())) => 0,
            Some(Err(refusal)) => {
                refusal.verdict(&mut state.verdict);
                (state.verdict.as_ptr() as u64) << 32 | state.verdict.len() as u64
            }
        }
    }
}

/// Makes a panic tell the server its message and its place. Otherwise `std` drops both on this target.
#[cfg(feature = "std")]
fn report_panics() {
    std::panic::set_hook(alloc::boxed::Box::new(|info| {
        let formatted = info.payload().downcast_ref::<alloc::string::String>().map(|text| text.as_str());
        let message = formatted.or_else(|| info.payload().downcast_ref::<&str>().copied());
        crate::log_panic(message.unwrap_or("a value that is no text"), info.location());
    }));
}

/// The tree of the server.
pub(crate) struct Host;

impl Tree for Host {
    fn get(&self, path: &[u8]) -> Node<'static> {
        node_in(&fetch(imports::get, path))
    }

    fn children(&self, path: &[u8]) -> Option<Vec<Vec<u8>>> {
        names_in(&fetch(imports::children, path))
    }
}

/// The tree of the server as the write would leave it.
pub(crate) struct After;

impl Tree for After {
    fn get(&self, path: &[u8]) -> Node<'static> {
        node_in(&fetch(imports::get_after, path))
    }

    fn children(&self, path: &[u8]) -> Option<Vec<Vec<u8>>> {
        names_in(&fetch(imports::children_after, path))
    }
}

fn node_in(answer: &[u8]) -> Node<'static> {
    match Node::read(answer) {
        Some(node) => Node { data: node.data.map(|data| Cow::Owned(data.into_owned())), ..node },
        None => core::arch::wasm32::unreachable(),
    }
}

fn names_in(answer: &[u8]) -> Option<Vec<Vec<u8>>> {
    match read_names(answer) {
        Some(names) => names,
        None => core::arch::wasm32::unreachable(),
    }
}

type Ask = unsafe extern "C" fn(path: *const u8, size: u32, into: *mut u8, room: u32) -> u32;

/// The answer to a question. The host says how large it is, and writes it when there is room.
fn fetch(ask: Ask, path: &[u8]) -> Vec<u8> {
    let mut answer = vec![0; 256];
    loop {
        let size = unsafe { ask(path.as_ptr(), path.len() as u32, answer.as_mut_ptr(), answer.len() as u32) } as usize;
        if size <= answer.len() {
            answer.truncate(size);
            return answer;
        }
        answer = vec![0; size];
    }
}

pub(crate) fn log(line: &[u8]) {
    unsafe { imports::log(line.as_ptr(), line.len() as u32) }
}

pub(crate) fn warn(op: usize, reason: &[u8]) {
    unsafe { imports::warn(op as u32, reason.as_ptr(), reason.len() as u32) }
}

pub(crate) fn fill(op: usize, data: &[u8]) {
    unsafe { imports::fill(op as u32, data.as_ptr(), data.len() as u32) }
}

pub(crate) fn params(op: usize) -> Option<Node<'static>> {
    let size = unsafe { imports::params(op as u32, core::ptr::null_mut(), 0) };
    if size == 0 {
        return None;
    }
    let mut answer = vec![0; size as usize];
    unsafe { imports::params(op as u32, answer.as_mut_ptr(), size) };
    Some(node_in(&answer))
}

mod imports {
    #[link(wasm_import_module = "grove")]
    extern "C" {
        pub fn log(text: *const u8, size: u32);
        pub fn get(path: *const u8, size: u32, into: *mut u8, room: u32) -> u32;
        pub fn children(path: *const u8, size: u32, into: *mut u8, room: u32) -> u32;
        pub fn warn(op: u32, text: *const u8, size: u32);
        pub fn fill(op: u32, data: *const u8, size: u32);
        pub fn params(op: u32, into: *mut u8, room: u32) -> u32;
        pub fn get_after(path: *const u8, size: u32, into: *mut u8, room: u32) -> u32;
        pub fn children_after(path: *const u8, size: u32, into: *mut u8, room: u32) -> u32;
    }
}
