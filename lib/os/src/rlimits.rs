//! Reads and raises the resource limits (rlimits) of this process.

use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// Raises the number of files that may be open at once to what this process may give itself: a master has a connection
/// for each agent, and systems begin with a limit of about a thousand. What cannot be raised stays, which is said when
/// connections cannot be accepted.
pub fn raise_open_files() {
    raise_open_files_to(u64::MAX);
}

/// The same, but no further than `wanted`.
pub fn raise_open_files_to(wanted: u64) {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return };
    if soft < wanted.min(hard)
        && let Err(error) = setrlimit(Resource::RLIMIT_NOFILE, wanted.min(hard), hard)
    {
        tracing::warn!(soft, hard, "the limit of open files cannot be raised: {error}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_many_files_as_may_be() {
        let (_, most) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
        setrlimit(Resource::RLIMIT_NOFILE, most - 2, most).unwrap();
        for wanted in [most - 1, 1] {
            raise_open_files_to(wanted);
            assert_eq!(getrlimit(Resource::RLIMIT_NOFILE).unwrap(), (most - 1, most));
        }
        raise_open_files();
        let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap();
        assert_eq!(soft, hard);
    }
}
