//! Chooses the memory allocator by the command: mimalloc for those that handle many messages, else the C library's.
//!
//! Messages are many small pieces of memory that one thread takes and another gives back, at which the C library's
//! allocator spends a tenth of the time. But mimalloc touches about 90 more pages for its first allocations. That slows
//! every short command, and every fork of a launcher.

use crate::arguments::ROLES;
use mimalloc::MiMalloc;
use std::{
    alloc::{GlobalAlloc, Layout, System},
    ffi::{CStr, c_char, c_int},
    sync::atomic::{AtomicBool, Ordering},
};

/// The commands besides the roles that handle many messages.
const BUSY_COMMANDS: [&str; 3] = ["executor", "map", "demo"];

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

/// It is set before the first allocation, and never again.
static USES_MIMALLOC: AtomicBool = AtomicBool::new(true);

/// Rust allocates before `main`. glibc calls this earlier, before all constructors, and passes the arguments.
#[cfg(target_env = "gnu")]
#[used]
#[unsafe(link_section = ".preinit_array")]
static CHOOSE: unsafe extern "C" fn(c_int, *const *const c_char) = choose;

/// # Safety
/// Nothing may have been allocated yet, and `arguments` must point to `count` C strings.
unsafe extern "C" fn choose(count: c_int, arguments: *const *const c_char) {
    // SAFETY: there is a second argument.
    let command = (count > 1).then(|| unsafe { CStr::from_ptr(*arguments.add(1)) });
    USES_MIMALLOC.store(command.is_some_and(is_busy), Ordering::Relaxed);
}

fn is_busy(command: &CStr) -> bool {
    ROLES.iter().map(|(role, _)| role).chain(&BUSY_COMMANDS).any(|name| name.as_bytes() == command.to_bytes())
}

struct Allocator;

macro_rules! forward {
    ($($call:tt)*) => {
        // SAFETY: the caller keeps the contract, and all calls of a process go to the same allocator.
        unsafe { if USES_MIMALLOC.load(Ordering::Relaxed) { MiMalloc.$($call)* } else { System.$($call)* } }
    };
}

// SAFETY: it only forwards to an allocator.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        forward!(alloc(layout))
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        forward!(alloc_zeroed(layout))
    }

    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        forward!(realloc(memory, layout, size))
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        forward!(dealloc(memory, layout))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_use_mimalloc_and_short_commands_do_not() {
        assert_eq!([c"master", c"executor", c"launcher", c"agents"].map(is_busy), [true, true, false, false]);
        let command = crate::arguments::command();
        assert!(BUSY_COMMANDS.iter().all(|name| command.find_subcommand(name).is_some()));
    }

    #[test]
    #[cfg(target_env = "gnu")]
    fn the_choice_is_made_before_main() {
        assert!(!USES_MIMALLOC.load(Ordering::Relaxed));
    }
}
