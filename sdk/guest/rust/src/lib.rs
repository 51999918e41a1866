//! What a validator for Grove written in Rust is made with. A validator is a type that judges writes:
//!
//! ```
//! use grove_guest::{Declaration, Op, Refusal, Validator};
//!
//! #[derive(Default)]
//! struct Short;
//!
//! impl Validator for Short {
//!     fn judge_op(&self, op: &Op) -> Result<(), Refusal> {
//!         if op.data().len() > 100 {
//!             return Err("more than 100 bytes".into());
//!         }
//!         Ok(())
//!     }
//! }
//!
//! grove_guest::validator!(
//!     Short,
//!     Declaration { name: "short", version: "1.0.0", reads: "none", kinds: &["create", "set"], ..Default::default() }
//! );
//! # fn main() {}
//! ```
//!
//! compiled as a `cdylib` for `wasm32-unknown-unknown`. On other targets [`validator!`] does nothing, so a validator is
//! tested like any other code, with writes made by hand.
//!
//! A validator must not decide on what it saw in earlier calls: there are several instances, and they are replaced now
//! and then. A panic, or memory that has run out, ends the instance and counts as a failure of the validator, which
//! is not the same as a refusal. The crate needs an allocator and nothing else: with `std`, which brings one, there is
//! nothing to do; a `no_std` validator brings its own, and its panic handler. With the feature `std`, the server
//! learns the message and the place of a panic.

#![no_std]
#![warn(missing_docs)]

extern crate alloc;
#[cfg(feature = "std")]
extern crate std;

mod declaration;
mod json;
mod read;
mod settings;
mod text;
mod validator;
mod write;

pub use declaration::Declaration;
pub use json::Json;
pub use read::read_names;
pub use settings::{Lines, Settings};
pub use text::Text;
pub use validator::{judge_bytes, Refusal, Validator, MAX_REASON};
pub use write::{Acl, Identity, Kind, Mode, Node, Op, Tree, Write};

#[cfg(target_arch = "wasm32")]
mod host;
#[cfg(target_arch = "wasm32")]
pub use host::Module;

/// Writes a line to the server's log. Few lines a second are kept. Outside of a module it does nothing.
pub fn log(line: impl AsRef<[u8]>) {
    #[cfg(target_arch = "wasm32")]
    host::log(line.as_ref());
    #[cfg(not(target_arch = "wasm32"))]
    let _ = line;
}

/// Tells the server the message and the place of a panic. It is for the panic handler of a validator without `std`.
pub fn log_panic(message: impl core::fmt::Display, place: Option<&core::panic::Location>) {
    log(alloc::format!("panic: {}", message));
    if let Some(place) = place {
        log(alloc::format!("\t{}:{}", place.file(), place.line()));
    }
}

// In the next four, `op` is the index of an operation in `Write::ops`.

/// Tells the client something if the write succeeds. Outside of a module it does nothing.
pub fn warn(op: usize, reason: impl AsRef<[u8]>) {
    #[cfg(target_arch = "wasm32")]
    host::warn(op, reason.as_ref());
    #[cfg(not(target_arch = "wasm32"))]
    let _ = (op, reason);
}

/// Replaces the data of a create or a set. It needs a rule with defaults, which then judges the result. Outside of a
/// module it does nothing.
pub fn fill(op: usize, data: impl AsRef<[u8]>) {
    #[cfg(target_arch = "wasm32")]
    host::fill(op, data.as_ref());
    #[cfg(not(target_arch = "wasm32"))]
    let _ = (op, data);
}

/// Returns the node with the rule's parameters; none if the rule has none, and outside of a module.
pub fn params(op: usize) -> Option<Node<'static>> {
    #[cfg(target_arch = "wasm32")]
    return host::params(op);
    #[cfg(not(target_arch = "wasm32"))]
    {
        let _ = op;
        None
    }
}

/// Returns the tree as the write would leave it; none unless the rule reads the tree, and outside of a module.
pub fn after(write: &Write) -> Option<&'static dyn Tree> {
    #[cfg(target_arch = "wasm32")]
    return write.tree.map(|_| &host::After as &dyn Tree);
    #[cfg(not(target_arch = "wasm32"))]
    {
        let _ = write;
        None
    }
}

/// Returns `write.tree` without the lifetime of the write; none outside of a module.
pub fn before(write: &Write) -> Option<&'static dyn Tree> {
    #[cfg(target_arch = "wasm32")]
    return write.tree.map(|_| &host::Host as &dyn Tree);
    #[cfg(not(target_arch = "wasm32"))]
    return after(write);
}

/// Makes a module of a type that implements [`Validator`], and of its [`Declaration`]. It stands once in a crate.
#[macro_export]
macro_rules! validator {
    ($validator:ty, $declaration:expr $(,)?) => {
        $crate::validator!($validator);

        const _: () = {
            #[cfg_attr(target_arch = "wasm32", no_mangle)]
            #[allow(dead_code)]
            extern "C" fn grove_declare() -> u64 {
                let record = $crate::Declaration::to_bytes(&$declaration).leak();
                (record.as_ptr() as u64) << 32 | record.len() as u64
            }
        };
    };
    ($validator:ty) => {
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            static MODULE: $crate::Module<$validator> = $crate::Module::new();

            #[no_mangle]
            extern "C" fn grove_abi_v1() {}

            #[no_mangle]
            extern "C" fn grove_alloc(size: u32) -> u32 {
                MODULE.alloc(size)
            }

            #[no_mangle]
            extern "C" fn grove_validate(request: u32, size: u32) -> u64 {
                MODULE.validate(request, size)
            }

            #[no_mangle]
            extern "C" fn grove_configure(settings: u32, size: u32) -> u64 {
                MODULE.configure(settings, size)
            }
        };
    };
}
