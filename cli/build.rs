//! Links GCC's unwinder into the binary, so that no start has to load `libgcc_s.so`.

use std::{env, path::Path, process::Command};

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let target = env::var("TARGET").unwrap_or_default();
    let is_native = target.ends_with("-linux-gnu") && env::var("HOST").is_ok_and(|host| host == target);
    // Another linker may not know this library. Zig, which links the portable binary, has its own unwinder.
    if is_native && env::var_os("RUSTC_LINKER").is_none() && is_installed("libgcc_eh.a") {
        println!("cargo::rustc-link-lib=static:+whole-archive,-bundle=gcc_eh");
    }
}

fn is_installed(library: &str) -> bool {
    let output = Command::new("cc").arg(format!("-print-file-name={library}")).output();
    output.is_ok_and(|output| Path::new(String::from_utf8_lossy(&output.stdout).trim()).is_absolute())
}
