//! All routes: who may call each, what the audit log calls it, and which handler answers.

use super::{Call, Failure, cluster, console, containers, images, networks, system, volumes};
use axum::{extract::Request, http::Method, response::Response};
use framework_durable::backup;
use futures::future::BoxFuture;
use proffer_server::gate::{Need, Route, Table};

/// `attach` and `wait` each hold a stream. With the default limit, this is enough for 1,000 containers.
const STREAM_FACTOR: u64 = 8;

pub(super) type Handler = fn(Call, Request) -> BoxFuture<'static, Result<Response, Failure>>;

/// Rows of `METHOD PATH [.option …] => handler`.
macro_rules! endpoints {
    ($($method:ident $path:literal $(.$option:ident($($value:expr)?))* => $handler:path,)*) => {
        &[$((
            Route::new(stringify!($method), $path, Need::Docker)$(.$option($($value)?))*,
            |call, request| Box::pin($handler(call, request)),
        ),)*]
    };
}

/// Docker's API without the version's prefix. `**` is a reference, which may contain slashes. The first row that fits
/// counts, here and in the gate.
const ENDPOINTS: &[(Route, Handler)] = endpoints! {
    GET "/_ping" => system::ping,
    GET "/version" => system::version,
    GET "/info" => system::info,
    GET "/events" .relayed() => system::events,
    GET "/system/df" => system::disk_usage,
    POST "/auth" => system::auth,

    GET "/containers/json" => containers::list,
    POST "/containers/create" .changes("create container") => containers::create,
    POST "/containers/prune" .changes("prune containers") => containers::prune,
    GET "/containers/**/json" => containers::inspect,
    POST "/containers/**/start" .changes("start container") => containers::runs::start,
    POST "/containers/**/restart" .changes("restart container") => containers::start,
    POST "/containers/**/stop" .changes("stop container") => containers::stop,
    POST "/containers/**/kill" .changes("kill container") => containers::stop,
    POST "/containers/**/pause" .changes("pause container") => containers::pass,
    POST "/containers/**/unpause" .changes("unpause container") => containers::pass,
    POST "/containers/**/rename" .changes("rename container") => containers::rename,
    POST "/containers/**/update" .changes("update container") => containers::update,
    POST "/containers/**/attach" .changes("attach to container") .relayed() => containers::runs::attach,
    POST "/containers/**/wait" .relayed() => containers::runs::wait,
    POST "/containers/**/resize" => containers::pass,
    GET "/containers/**/logs" .relayed() => containers::pass,
    GET "/containers/**/stats" .relayed() => containers::pass,
    GET "/containers/**/top" => containers::pass,
    GET "/containers/**/changes" => containers::pass,
    GET "/containers/**/export" .relayed() => containers::pass,
    GET "/containers/**/archive" .relayed() => containers::pass,
    PUT "/containers/**/archive" .changes("copy into container") .relayed() => containers::pass,
    GET "/containers/**/copies" => containers::list_copies,
    POST "/containers/**/copies" => containers::describe_copied,
    PUT "/containers/**/copies" .changes("send files to container") .relayed() => containers::fill_copy,
    PATCH "/containers/**/copies" .changes("delete sent files of container") => containers::delete_copied,
    POST "/containers/**/exec" .changes("run command in container") => containers::exec,
    DELETE "/containers/**" .changes("remove container") => containers::remove,
    GET "/exec/**/json" => containers::pass_exec,
    POST "/exec/**/start" .relayed() => containers::pass_exec,
    POST "/exec/**/resize" => containers::pass_exec,

    GET "/images/json" => images::list,
    POST "/images/create" .changes("pull image") .relayed() => images::pull,
    GET "/images/get" .relayed() => images::save,
    POST "/images/load" .changes("load image") .relayed() => images::load,
    POST "/images/prune" .changes("prune images") => images::prune,
    GET "/images/**/json" => images::inspect,
    GET "/images/**/history" => images::history,
    GET "/images/**/get" .relayed() => images::save,
    POST "/images/**/tag" .changes("tag image") => images::tag,
    POST "/images/**/push" .changes("push image") .relayed() => images::push,
    DELETE "/images/**" .changes("remove image") => images::remove,
    GET "/distribution/**/json" => images::distribution,
    POST "/commit" .changes("commit container") => images::commit,
    POST "/build" .changes("build image") .relayed() => images::build,
    POST "/build/prune" .changes("prune build cache") => images::prune_builds,
    POST "/build/cancel" .changes("cancel build") => images::prune_builds,
    POST "/grpc" .changes("use BuildKit") .relayed() => images::buildkit,
    POST "/session" .relayed() => images::buildkit,

    GET "/networks" => networks::list,
    POST "/networks/create" .changes("create network") => networks::create,
    POST "/networks/prune" .changes("prune networks") => networks::prune,
    POST "/networks/**/connect" .changes("connect container to network") => networks::connect,
    POST "/networks/**/disconnect" .changes("disconnect container from network") => networks::disconnect,
    GET "/networks/**" => networks::inspect,
    DELETE "/networks/**" .changes("remove network") => networks::remove,

    GET "/volumes" => volumes::list,
    POST "/volumes/create" .changes("create volume") => volumes::create,
    POST "/volumes/prune" .changes("prune volumes") => volumes::remove::prune,
    GET "/volumes/**" => volumes::inspect,
    DELETE "/volumes/**" .changes("remove volume") => volumes::remove::remove,
};

/// All other paths, so that users are told that the front lacks an endpoint. The gate's 404 would mean to clients that an
/// object is missing.
const UNKNOWN: [Route; 4] = [
    Route::new("GET", "/**", Need::Docker),
    Route::new("POST", "/**", Need::Docker),
    Route::new("PUT", "/**", Need::Docker),
    Route::new("DELETE", "/**", Need::Docker),
];

/// All routes of the Docker front. Handlers show callers only their own objects.
#[must_use]
pub fn routes() -> Table {
    // A node executor has no credential. It shows a secret that the front has sent it through the master.
    let link = Route::new("GET", crate::tunnel::PATH, Need::Nothing);
    let own = [&[link][..], &backup::ROUTES, &cluster::ROUTES, &console::ROUTES, &web_console::ROUTES].concat();
    let all: Vec<Route> = own.into_iter().chain(ENDPOINTS.iter().map(|(route, _)| *route)).chain(UNKNOWN).collect();
    Table { split, stream_factor: STREAM_FACTOR, ..Table::new(&all) }
}

/// The endpoint for a request, and the reference in its path, which is still encoded.
pub(super) fn find(method: &Method, path: &str) -> Option<(Route, Handler, String)> {
    let method = if method == Method::HEAD { "GET" } else { method.as_str() };
    let path = without_version(path).1;
    let path = path.strip_suffix('/').unwrap_or(path);
    ENDPOINTS.iter().filter(|(route, _)| route.method == method).find_map(|(route, handler)| {
        let reference = match route.path.split_once("/**") {
            None => (route.path == path).then_some("")?,
            Some((before, after)) => match path.strip_prefix(before)?.strip_suffix(after)? {
                "" => "",
                between => between.strip_prefix('/')?,
            },
        };
        Some((*route, *handler, reference.to_owned()))
    })
}

/// Splits a prefix such as `/v1.41` off a path. It is empty if there is none.
pub(super) fn without_version(path: &str) -> (&str, &str) {
    let is_number = |text: &str| (1..=4).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit());
    let version = path.strip_prefix("/v").and_then(|rest| Some(rest.split_once('/')?.0));
    let version = version.filter(|one| one.split_once('.').is_some_and(|(a, b)| is_number(a) && is_number(b)));
    path.split_at(version.map_or(0, |version| "/v".len() + version.len()))
}

fn split(path: &str) -> Vec<String> {
    let path = without_version(path).1;
    path.strip_suffix('/').unwrap_or(path).split('/').skip(1).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    fn found(method: Method, path: &str) -> Option<(&'static str, String)> {
        find(&method, path).map(|(route, _, reference)| (route.path, reference))
    }

    #[test]
    fn references_may_have_slashes_and_paths_a_version() {
        for (method, path, route, reference) in [
            (Method::HEAD, "/_ping", "/_ping", ""),
            (Method::GET, "/v1.41/containers/json", "/containers/json", ""),
            (Method::GET, "/v1.41/containers/node1/web/json", "/containers/**/json", "node1/web"),
            (Method::GET, "/containers//web/json", "/containers/**/json", "/web"),
            (Method::GET, "/containers/json/json", "/containers/**/json", "json"),
            (Method::DELETE, "/v1.24/images/host:5000/a%2Fb:1", "/images/**", "host:5000/a%2Fb:1"),
            (Method::GET, "/v1.41/networks/", "/networks", ""),
        ] {
            assert_eq!(found(method, path), Some((route, reference.to_owned())), "{path}");
        }
        for path in ["/v2/info", "/v1.41", "/v1.x/info", "/networksx", "/images/search", "/v1.41/v1.41/info"] {
            assert_eq!(found(Method::GET, path), None, "{path}");
        }
    }

    /// The gate's rule for patterns with at most one `**`.
    fn fits(pattern: &str, parts: &[String]) -> bool {
        let pattern: Vec<&str> = pattern.split('/').filter(|part| !part.is_empty()).collect();
        let same = |wanted: &[&str], parts: &[String]| {
            wanted.len() == parts.len() && wanted.iter().zip(parts).all(|(a, b)| a.starts_with('{') || a == b)
        };
        let Some(at) = pattern.iter().position(|part| *part == "**") else { return same(&pattern, parts) };
        let before = &pattern[..at];
        let after = &pattern[at + 1..];
        parts.len() + 1 >= pattern.len()
            && same(before, &parts[..at])
            && same(after, &parts[parts.len() - after.len()..])
    }

    /// Otherwise a handler could run with the permission or the audit entry of another route.
    #[test]
    fn the_gate_and_the_router_choose_the_same_route() {
        let table = routes();
        let mut random = StdRng::seed_from_u64(1);
        let words = ["", "v1.41", "containers", "images", "volumes", "ui", "json", "create", "exec", "start", "é"];
        let mut served = 0;
        for _ in 0..5000 {
            let length = random.random_range(1..5);
            let path: String = (0..length).flat_map(|_| ["/", words[random.random_range(0..words.len())]]).collect();
            for method in [Method::GET, Method::POST, Method::DELETE] {
                if let Some((route, ..)) = find(&method, &path) {
                    let parts = (table.split)(&path);
                    let is_chosen = |one: &&Route| one.method == method.as_str() && fits(one.path, &parts);
                    assert_eq!(table.routes.iter().find(is_chosen), Some(&route), "{method} {path}");
                    served += 1;
                }
            }
        }
        assert!(served > 500, "{served}");
    }
}
