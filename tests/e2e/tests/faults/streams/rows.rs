//! The commands that wait or stream. Their scripts use the functions and variables of `prelude.sh`.

/// A name, a script with the command, and a check that its work is done. The script is cut after it has printed `begun`.
/// The check runs as soon as the script exits with 0, and finds the script's output in the file `out`.
pub(super) type Row = (&'static str, &'static str, &'static str);

/// The check for work that fails in the end, or never ends.
const NEVER: &str = "false";
pub(super) const HAS_LAST_LINE: &str = "grep -q last-line out";
pub(super) const HAS_ALL_BYTES: &str = "test $(wc -c <received) -ge $BYTES";
const IS_DEPLOYED: &str = "test -e $GO && proffer deployment list >list && ! grep $NAME list";

pub(super) const CLUSTER: &[Row] = &[
    ("run", "proffer run sh $WORK", NEVER),
    ("run-output", "proffer run -e PROFFER_KEEP_OUTPUT=64 head -c $BYTES /dev/zero | slowly", HAS_ALL_BYTES),
    ("run-closed-pipe", "proffer run sh $WORK | head -n 1", NEVER),
    ("map", "announce; proffer map --cpus 0.1 --retries 0 sh $WORK ::: $PWD/started", NEVER),
    ("exec", "task; proffer exec $TASK -- sh $WORK", NEVER),
    ("cp-out", "task; proffer cp $TASK:large - | slowly", HAS_ALL_BYTES),
    (
        "cp-in",
        "task; truncate -s $BYTES large; mkfifo pipe; slowly <pipe & proffer cp large $TASK:$PWD/pipe; wait $!",
        HAS_ALL_BYTES,
    ),
    ("export", "volume out $BYTES; proffer volume export out | slowly", HAS_ALL_BYTES),
    (
        "import",
        "volume in 0; large_archive | proffer volume import --replace in",
        "proffer volume export in | tar -x && cmp received from/received",
    ),
    ("files", "task; proffer files --cat $TASK large | slowly", HAS_ALL_BYTES),
    ("logs", "task; proffer logs -f $TASK", HAS_LAST_LINE),
    ("watch", "task; endless proffer tasks --watch", NEVER),
    ("apply", "announce; app; proffer apply -f app.json", IS_DEPLOYED),
    (
        "deployment-wait",
        "announce; app; proffer deployment wait $(proffer apply --no-wait -f app.json | tail -n 1)",
        IS_DEPLOYED,
    ),
    ("secret-set", "announce; app_with_secret; printf two | proffer secret set /$NAME", IS_DEPLOYED),
    ("drain", "occupy_small_agent; announce; proffer agent drain --wait small", "test -e $GO"),
    ("job-wait", "job; echo begun; proffer job wait $NAME", NEVER),
    ("job-submit-wait", "announce; proffer job submit --wait sh $WORK $PWD/started", NEVER),
    ("job-logs", "job; proffer job logs -f $NAME", HAS_LAST_LINE),
    ("logs-of-job", "job; proffer logs -f $NAME", HAS_LAST_LINE),
    ("sbatch", r#"announce; sbatch --wait --wrap "sh $WORK $PWD/started""#, NEVER),
    ("sbatch-closed-pipe", r#"announce; sbatch --wait --wrap "sh $WORK $PWD/started" | true"#, NEVER),
    (
        "sacctmgr-closed-pipe",
        "echo begun; hold; echo y | sacctmgr add account $NAME | true",
        "sacctmgr -nP show account | grep $NAME",
    ),
    ("srun", "srun sh $WORK", NEVER),
    ("srun-output", "srun head -c $BYTES /dev/zero | slowly", HAS_ALL_BYTES),
    ("salloc", r#"salloc sh -c "trap 'exit 0' HUP; . $WORK""#, NEVER),
];

/// These start after the others, while marathon-lite is frozen. Otherwise they would end before the fault.
pub(super) const CLUSTER_FROZEN: &[Row] = &[(
    "backup",
    "mkdir to; (await eval 'ls -A to | grep -q .'; echo begun) & proffer backup create to/file",
    "proffer backup restore to/file --master-dir master --marathon-dir marathon --batch-dir batch",
)];

/// The container `box` runs the work, and the image `large` has the file `/large`.
pub(super) const DOCKER: &[Row] = &[
    ("exec", "docker exec box sh $WORK", NEVER),
    ("exec-terminal", "docker exec -t box sh $WORK", NEVER),
    ("exec-output", r#"docker exec box sh -c "cat /large; true" | slowly"#, HAS_ALL_BYTES),
    ("exec-late-inspect", r#"docker exec box sh -c "busybox head -c 99000 /large; sleep 600" | slowly"#, NEVER),
    ("exec-input", r#"announce; hold | docker exec -i box sh -c ": >$PWD/started; cat >$PWD/in""#, "test -s in"),
    ("run", "docker run $SHARED $IMAGE sh $WORK", NEVER),
    ("run-terminal", "docker run -t $SHARED $IMAGE sh $WORK", NEVER),
    ("start", "docker start -a $(docker create $SHARED $IMAGE sh $WORK)", NEVER),
    ("run-output", "docker run $SHARED --log-driver none large cat /large | slowly", HAS_ALL_BYTES),
    ("attach", r#"docker attach $(docker run -d $SHARED $IMAGE sh -c "TICK=echo; . $WORK")"#, NEVER),
    ("wait", "echo begun; docker wait box", "grep -qx 7 out"),
    ("logs", "docker logs -f box", HAS_LAST_LINE),
    ("events", "endless docker events --since 1", NEVER),
    ("build", r#"printf "FROM $IMAGE\nRUN echo beg''un; sleep 600" | docker build --network none -"#, NEVER),
    ("pull", "silent_registry 5001; docker pull localhost:5001/app", NEVER),
    ("push", "silent_registry 5002; docker tag $IMAGE localhost:5002/app; docker push localhost:5002/app", NEVER),
    ("save", "docker save large | slowly", "tar -tf received manifest.json"),
    ("load", "docker save large >saved; pause 1M <saved | docker load", "grep -q 'Loaded image' out"),
    ("export", "docker export $(docker create large true) | slowly", HAS_ALL_BYTES),
    ("import", "large_archive | docker import - $NAME", "docker inspect $NAME"),
    ("cp-out", "docker cp $(docker create large true):/large - | slowly", HAS_ALL_BYTES),
    ("cp-in", "large_archive | docker cp - $(docker create $SHARED $IMAGE true):$PWD", HAS_ALL_BYTES),
];
