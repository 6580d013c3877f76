//! One row for each kind of stream. Unless its user loses access, each script exits with 0 and passes its check.

use super::rows::{HAS_ALL_BYTES, HAS_LAST_LINE, Row};

/// The task `host` runs throughout, and has the file `large`.
pub(super) const CLUSTER: &[Row] = &[
    // A scheduler's events, and followed files
    ("run", "exits_with_7 proffer run sh $WORK", HAS_LAST_LINE),
    ("run-output", r#"exits_with_7 proffer run --shell "head -c $BYTES /dev/zero; . $WORK" | slowly"#, HAS_ALL_BYTES),
    (
        "map-output",
        r#"proffer map --retries 0 -- sh -c ::: "head -c 999999 /dev/zero" "sh $WORK; true" | slowly"#,
        "grep -q last-line received",
    ),
    ("logs", "task; proffer logs -f $TASK", HAS_LAST_LINE),
    ("watch", "until_line $NAME proffer tasks --watch -- proffer run --name $NAME sleep 600", "true"),
    // Sessions, in both directions
    ("exec", "sh $WORK | proffer exec host -- cat || [ ${PIPESTATUS[1]} = 0 ]", HAS_LAST_LINE),
    ("cp-out", "proffer cp host:large - | slowly", HAS_ALL_BYTES),
    ("files", "proffer files --cat host large | slowly", HAS_ALL_BYTES),
    ("export", "volume $NAME $BYTES; proffer volume export $NAME | slowly", HAS_ALL_BYTES),
    (
        "import",
        "volume $NAME 0; large_archive | proffer volume import --replace $NAME",
        "proffer volume export $NAME | tar -x && cmp received from/received",
    ),
    // The batch framework's long polls, and the connections of steps
    ("sbatch", r#"announce; exits_with_7 sbatch --wait --wrap "sh $WORK $PWD/started""#, "test -e $GO"),
    ("srun", "exits_with_7 srun sh $WORK", HAS_LAST_LINE),
    ("srun-output", "srun head -c $BYTES /dev/zero | slowly", HAS_ALL_BYTES),
    // Server-sent events, and a slow request
    (
        "events",
        "app; until_line $NAME $CURL -H Accept:text/event-stream $MARATHON/v2/events -- proffer apply --no-wait -f app.json",
        "true",
    ),
    (
        "request",
        r#"app; { printf %99999s; cat app.json; } | STEP=1 pause 1 | $CURL -T - -H "$JSON" $MARATHON/v2/apps/$NAME"#,
        "proffer app show /$NAME",
    ),
    // The web console
    ("page-changes", "until_change $MASTER/ui/changes", "true"),
    ("page-output", r#"task; $CURL "$MASTER/ui/output?$(ids $TASK)""#, HAS_LAST_LINE),
    (
        "page-terminal",
        r#"$CURL -d "$(ids host)&rows=24&columns=80&command=sh+$WORK" $MASTER/ui/actions/terminal"#,
        "grep -q 'exited with code 7' out",
    ),
    ("page-download", r#"$CURL "$MASTER/ui/download?$(ids host)&path=large" | slowly"#, HAS_ALL_BYTES),
];

pub(super) const DOCKER: &[Row] = &[
    // Upgraded connections
    ("docker-exec", "sh $WORK | docker exec -i $(container) cat || [ ${PIPESTATUS[1]} = 0 ]", HAS_LAST_LINE),
    ("docker-run", "exits_with_7 docker run $SHARED $IMAGE sh $WORK", HAS_LAST_LINE),
    // Long answers and requests
    ("docker-logs", "docker logs -f $(docker run -d $SHARED $IMAGE sh $WORK)", HAS_LAST_LINE),
    ("docker-events", "until_line $NAME docker events --since 1 -- docker create --name $NAME $IMAGE true", "true"),
    ("docker-download", "docker exec $(container) busybox head -c $BYTES /dev/zero | slowly", HAS_ALL_BYTES),
    ("docker-upload", "large_archive | docker import - $NAME", "docker inspect $NAME"),
];

/// What a row prints when its token is withdrawn, with `|` between alternatives. None: it keeps running.
pub(super) fn cause(row: &str) -> Option<&'static str> {
    match row {
        // Steps connect with their job's key, and a job outlives the token with which it was submitted.
        "srun" | "srun-output" => None,
        // HTTP cannot give a reason in the middle of a file, or to a client that is still sending.
        "page-download" | "request" => Some("curl: ("),
        // Only `proffer docker connect` prints the cause of these.
        "docker-logs" | "docker-events" => Some("EOF"),
        // `docker run` has one connection for the output and one for the exit code, and reports the first that breaks.
        // If that is the output, `proffer docker connect` prints the cause, and withholds the exit code.
        "docker-run" => Some("the token was withdrawn|unexpected EOF|its output may be incomplete"),
        _ => Some("the token was withdrawn"),
    }
}
