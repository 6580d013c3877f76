//! The bind mounts that the front and `proffer docker connect` both treat specially.

/// Whether a bind mount asks for the engine. The front must replace its source with a socket that leads to the pool.
///
/// The target counts too, because Testcontainers mounts the socket of the client's `DOCKER_HOST` there.
#[must_use]
pub fn is_engine_socket(source: &str, target: &str) -> bool {
    ["/var/run/docker.sock", "/run/docker.sock"].iter().any(|path| [source, target].contains(path))
}
