//! Keeps the processes of a cgroup from opening certain devices. Version 1 has a controller for this; version 2 asks a
//! BPF program. Both need root.

use super::Hierarchy;
use nix::{errno::Errno, libc};
use proffer_proto::storage::v1::DeviceNumber;
use std::{
    fs::{self, File},
    io,
    os::fd::{AsRawFd, FromRawFd, OwnedFd},
    path::{Path, PathBuf},
};

impl Hierarchy {
    /// The directory of the cgroup `name` in the tree that restricts devices. It may not exist.
    #[must_use]
    pub fn device_cgroup(&self, name: &Path) -> PathBuf {
        self.base("devices").join(name)
    }

    /// Denies reading and writing these character devices in the new cgroup `name`. Returns the directory to enter.
    pub fn deny_devices(&self, name: &Path, denied: &[DeviceNumber]) -> io::Result<PathBuf> {
        let directory = self.device_cgroup(name);
        match self {
            Self::V1 { mounts, .. } => deny_by_controller(&mounts.join("devices"), &directory, denied)?,
            Self::V2 { .. } => deny_by_program(&directory, denied)?,
        }
        Ok(directory)
    }

    /// Undoes [`Self::deny_devices`].
    pub fn allow_devices(&self, name: &Path) -> io::Result<()> {
        match self {
            Self::V1 { .. } => fs::write(self.device_cgroup(name).join("devices.allow"), "a"),
            Self::V2 { .. } => deny_by_program(&self.device_cgroup(name), &[]),
        }
    }
}

fn deny_by_controller(top: &Path, directory: &Path, denied: &[DeviceNumber]) -> io::Result<()> {
    // In a container, the top has a list of allowed devices, and a rule only removes an entry that is written alike.
    if fs::read_to_string(top.join("devices.list"))?.trim() != "a *:* rwm" {
        return Err(io::Error::other("the devices of this machine are already restricted"));
    }
    fs::create_dir_all(directory)?;
    let rule = |device: &DeviceNumber| format!("c {}:{} rw", device.major, device.minor);
    denied.iter().try_for_each(|device| fs::write(directory.join("devices.deny"), rule(device)))
}

/// The kernel's `bpf_insn`.
#[repr(C)]
#[derive(Clone, Copy)]
struct Instruction {
    code: u8,
    registers: u8,
    offset: i16,
    value: u32,
}

impl Instruction {
    const EXIT: Self = Self::new(0x95, 0, 0, 0, 0);

    const fn new(code: u8, target: u8, source: u8, offset: i16, value: u32) -> Self {
        let registers = if cfg!(target_endian = "little") { (source << 4) | target } else { (target << 4) | source };
        Self { code, registers, offset, value }
    }

    /// Reads 32 bits of the request, to which register 1 points.
    const fn load(target: u8, offset: i16) -> Self {
        Self::new(0x61, target, 1, offset, 0)
    }

    const fn set(target: u8, value: u32) -> Self {
        Self::new(0xb7, target, 0, 0, value)
    }

    const fn skip_unless_equal(register: u8, value: u32, count: i16) -> Self {
        Self::new(0x55, register, 0, count, value)
    }

    const fn skip_if_any_bit(register: u8, bits: u32, count: i16) -> Self {
        Self::new(0x45, register, 0, count, bits)
    }
}

/// A program that answers 0 to requests for these devices, and 1 to all others.
fn program(denied: &[DeviceNumber]) -> Vec<Instruction> {
    // The registers, and bits of the first word of the kernel's `bpf_cgroup_dev_ctx`.
    const ANSWER: u8 = 0;
    const ACCESS: u8 = 2;
    const MAJOR: u8 = 3;
    const MINOR: u8 = 4;
    const CHARACTER_DEVICE: u32 = 2;
    const READ_OR_WRITE: u32 = (2 | 4) << 16;
    let mut program = vec![
        Instruction::load(ACCESS, 0),
        Instruction::load(MAJOR, 4),
        Instruction::load(MINOR, 8),
        Instruction::set(ANSWER, 1),
        Instruction::skip_if_any_bit(ACCESS, CHARACTER_DEVICE, 1),
        Instruction::EXIT,
        Instruction::skip_if_any_bit(ACCESS, READ_OR_WRITE, 1),
        Instruction::EXIT,
    ];
    for device in denied {
        program.extend([
            Instruction::skip_unless_equal(MAJOR, device.major, 3),
            Instruction::skip_unless_equal(MINOR, device.minor, 2),
            Instruction::set(ANSWER, 0),
            Instruction::EXIT,
        ]);
    }
    program.push(Instruction::EXIT);
    program
}

/// The program replaces the cgroup's last one, and lasts as long as the cgroup. Those that systemd and Docker have
/// attached above it stay in force.
#[expect(unsafe_code, reason = "the C library has no function for bpf")]
fn deny_by_program(directory: &Path, denied: &[DeviceNumber]) -> io::Result<()> {
    const PROG_LOAD: libc::c_int = 5;
    const PROG_ATTACH: libc::c_int = 8;
    const PROG_TYPE_CGROUP_DEVICE: u32 = 15;
    const ATTACH_CGROUP_DEVICE: u32 = 6;
    const ALLOW_OVERRIDE: u32 = 1;
    // The beginnings of the kernel's `bpf_attr`, which takes the other fields as 0.
    #[repr(C)]
    struct Load {
        kind: u32,
        count: u32,
        instructions: u64,
        license: u64,
    }
    #[repr(C)]
    struct Attach {
        cgroup: i32,
        program: i32,
        kind: u32,
        flags: u32,
    }
    let cgroup = File::open(directory)?;
    let instructions = program(denied);
    let load = Load {
        kind: PROG_TYPE_CGROUP_DEVICE,
        count: u32::try_from(instructions.len()).map_err(io::Error::other)?,
        instructions: instructions.as_ptr() as u64,
        license: c"Apache-2.0".as_ptr() as u64,
    };
    // SAFETY: the kernel only reads the attributes and what they point to, and returns a new descriptor.
    let program = unsafe {
        let fd = Errno::result(libc::syscall(libc::SYS_bpf, PROG_LOAD, &raw const load, size_of::<Load>()))?;
        OwnedFd::from_raw_fd(fd as i32)
    };
    let attach = Attach {
        cgroup: cgroup.as_raw_fd(),
        program: program.as_raw_fd(),
        kind: ATTACH_CGROUP_DEVICE,
        flags: ALLOW_OVERRIDE,
    };
    // SAFETY: the kernel only reads the attributes, whose descriptors are open.
    Errno::result(unsafe { libc::syscall(libc::SYS_bpf, PROG_ATTACH, &raw const attach, size_of::<Attach>()) })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[harness::test]
    fn a_program_denies_only_the_named_devices() {
        harness::require!(Root, UnifiedCgroups);
        let tree = crate::cgroup::mounts::Tree::all().iter().find(|tree| tree.is_unified()).unwrap();
        let cgroup = tree.mount().join(format!("proffer-test-devices-{}", std::process::id()));
        let script =
            "echo 0 >$0/cgroup.procs; for name in null zero full random; do true </dev/$name && echo $name; done";
        fs::create_dir(&cgroup).unwrap();
        let opened = [&[5, 7][..], &[][..]].map(|minors: &[u32]| {
            let denied: Vec<_> = minors.iter().map(|minor| DeviceNumber { major: 1, minor: *minor }).collect();
            deny_by_program(&cgroup, &denied)?;
            Command::new("sh").args(["-c", script]).arg(&cgroup).output()
        });
        let _ = fs::remove_dir(&cgroup);
        let opened = opened.map(|output| String::from_utf8(output.unwrap().stdout).unwrap());
        assert_eq!(opened, ["null\nrandom\n", "null\nzero\nfull\nrandom\n"]);
    }
}
