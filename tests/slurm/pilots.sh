#!/usr/bin/env bash
# Runs one scenario of `proffer pilot` in the current directory: pilots.sh PROFFER NAME. pilots.py starts this script.
#
# Proffer's own sbatch and squeue come first in PATH. Those of the real Slurm are called by their full paths.
set -Eeuo pipefail
trap '((BASH_SUBSHELL)) || echo "line $LINENO failed, called from line ${BASH_LINENO[0]}; last output: ${output-}"' ERR
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
program=$1
export PROFFER_MASTER=127.0.0.1:$PORT TMPDIR=$HOME/tmp
mkdir "$TMPDIR"
eval "$("$program" slurm link "$HOME/bin")"

proffer() { "$program" "$@"; }

# is TEXT COMMAND…: whether the command prints the text.
is() {
    output=$("${@:2}") || true
    [[ $output == "$1" ]]
}

# soon COMMAND…: waits until the command succeeds.
soon() {
    until "$@"; do
        ((SECONDS < 300)) || { echo "timed out: $*" && exit 1; }
        sleep 0.5
    done
}

# Starts a master with these flags, and the batch framework.
start_cluster() {
    "$program" master --dir "$HOME/master" --listen "$PROFFER_MASTER" "$@" 2>master.log &
    soon proffer agents >/dev/null
    local join=()
    [ $# = 0 ] || join=(--join "$(proffer token create service --quiet)")
    "$program" batch --dir "$HOME/batch" --listen "127.0.0.1:$((PORT + 1))" "${join[@]}" 2>batch.log &
    soon proffer job list >/dev/null
}

start_pilots() {
    "$program" pilot --interval 1s --idle 3s --dir "$PWD" "$@" 2>>pilot.log &
    pilot=$!
}

stop_pilots() {
    kill -TERM $pilot
    wait $pilot
}

logged() { grep -q -- "$1" pilot.log; }

# The numbers of the submitted pilots, with commas.
pilots() { sed -n 's/.*submitted pilot \([0-9]*\) .*/\1/p' pilot.log | paste -sd,; }

# column FORMAT: a column of the real squeue for each pilot.
column() { /usr/bin/squeue -h -t all -j "$(pilots)" -S i -o "$1" | paste -sd' '; }

# Prints a script that runs until the file "go" exists, and notes its start and end.
blocking_job() { echo 'echo start >>runs; until [ -e go ]; do sleep 0.2; done; echo end >>runs'; }

runs() { cat runs 2>/dev/null | paste -sd' '; }

# No agent, work directory or process of a pilot is left.
nothing_is_left() {
    is 0 eval "proffer agents --json | grep -c '\"state\": *\"[^G]'"
    is '' ls "$TMPDIR"
    soon eval "! grep -qs 'SANDBOX=$TMPDIR/' /proc/[0-9]*/environ"
}

scenario_array_in_a_secured_cluster() {
    start_cluster --secure
    proffer job submit -- true
    sbatch -t 1 --mem 50 -a 1-12 --export NONE -o /dev/null --wrap 'env >env.$SLURM_ARRAY_TASK_ID; echo x >>runs; sleep 2'
    proffer job submit --time 1m --mem 50 --run-as "$(whoami)" -- sh -c "env >$PWD/env.plain"
    start_pilots --max-nodes 2 --max-cpus 3 --time 10m -- -p main
    soon logged 'job 1 cannot run on a pilot: it has no time limit'
    is 1 eval 'proffer pilot --max-nodes 1 --time 5m --dir "$PWD" 2>&1 | grep -c "another .proffer pilot"'
    soon is 'COMPLETED COMPLETED' column %T
    is '3 3' column %C
    is 12 grep -c x runs
    for file in env.1 env.plain; do
        is 0 grep -cE '^(SLURM_CONF|SLURM_JOB_NAME=proffer|SLURMD_NODENAME=n[0-9]|PROFFER_AGENT_JOIN)' $file
    done
    grep -qx SLURM_ARRAY_JOB_ID=2 env.1
    soon is 0 eval 'proffer token list | grep -c proffer-'
    is PENDING squeue -h -o %T
    stop_pilots
    nothing_is_left
}

scenario_no_job_runs_into_the_end_of_an_allocation() {
    start_cluster
    for _ in 1 2 3; do
        proffer job submit --time 25s --mem 50 -- sh -c "cd $PWD; echo start >>runs; sleep 21; echo end >>runs"
    done
    start_pilots --max-nodes 1 --max-cpus 1 --time 1m
    soon is '' squeue -h
    is 'start end start end start end' runs
    stop_pilots
    [[ $(column %T) =~ ^COMPLETED( COMPLETED)+$ ]]
    nothing_is_left
}

scenario_a_second_command_takes_over_and_lets_jobs_finish() {
    start_cluster
    sbatch -t 5 --mem 50 --wrap "$(blocking_job)"
    start_pilots --max-nodes 2 --time 10m
    soon is start runs
    kill -KILL $pilot
    wait $pilot || true
    sbatch -t 5 --mem 50 --wrap true
    start_pilots --max-nodes 2 --time 10m -- --hold
    soon logged 'taking over 1 pilot'
    soon logged "waits in Slurm's queue: JobHeldUser"
    kill -TERM $pilot
    soon is 'RUNNING CANCELLED' column %T
    soon is 1 eval 'proffer agents | grep -c DRAINING'
    touch go
    wait $pilot
    is 'start end' runs
    is COMPLETED squeue -h -t all -j 1 -o %T
    is 'COMPLETED CANCELLED' column %T
    nothing_is_left
}

scenario_a_job_runs_again_if_slurm_cancels_its_pilot() {
    start_cluster
    sbatch -t 5 --mem 50 --wrap "$(blocking_job)"
    start_pilots --max-nodes 1 --time 10m
    soon is start runs
    /usr/bin/scancel "$(pilots)"
    soon eval 'is "start start" runs || is "" squeue -h'
    touch go
    soon is '' squeue -h
    is 'start start end' runs
    stop_pilots
    nothing_is_left
}

scenario_gpus_and_several_nodes() {
    start_cluster
    sbatch -t 1 --mem 50 -N 2 -o tasks --wrap 'srun echo task'
    start_pilots --max-nodes 2 --time 10m
    soon is '' squeue -h
    is 2 grep -c '^task' tasks
    sbatch -t 1 --mem 50 --gres gpu:2 -o gpus --wrap 'echo $CUDA_VISIBLE_DEVICES'
    soon is '' squeue -h
    is 0,1 cat gpus
    stop_pilots
    [[ $(column %b) == *gpu:2 ]]
    nothing_is_left
}

scenario_failures_are_explained_and_retried_slowly() {
    start_cluster
    is 1 eval 'proffer pilot --max-nodes 1 --time 5m -- -p nowhere 2>&1 | grep -c "no nodes in the partition nowhere"'
    is 1 eval 'proffer pilot --max-nodes 1 --time 5m -- -C nothing 2>&1 | grep -c "Invalid feature"'
    sbatch -t 1 --mem 50 --wrap true
    start_pilots --max-nodes 5 --time 10m --program /no/such/proffer
    soon logged 'waits for 20 s.*/no/such/proffer: not found'
    stop_pilots
    is 'FAILED FAILED' column %T
}

scenario_pilots_shrink_to_what_the_site_accepts() {
    start_cluster
    mkdir site
    cat >site/sbatch <<'END'
#!/bin/sh
case "$*" in *--cpus-per-task=[4-8]*) echo "too large" >&2 && exit 1 ;; esac
exec /usr/bin/sbatch "$@"
END
    chmod +x site/sbatch
    sbatch -t 1 --mem 50 -a 1-8 --wrap true
    PATH=$PWD/site:$PATH start_pilots --max-nodes 1 --time 10m
    soon is '' squeue -h
    logged 'it accepts 3 cpus'
    stop_pilots
}

scenario_refused_submissions_are_retried_slowly_and_leave_no_token() {
    start_cluster --secure
    proffer user add ann --may jobs --quiet >ann
    is 1 eval 'PROFFER_TOKEN_FILE=ann proffer pilot --max-nodes 1 --time 5m 2>&1 | grep -c "lacks the permission"'
    mkdir site
    # A site's wrapper that refuses jobs until the file "go" exists.
    cat >site/sbatch <<END
#!/bin/sh
[ -e $PWD/go ] || [ "\$1" = --test-only ] || { echo "over quota" >&2 && exit 1; }
exec /usr/bin/sbatch "\$@"
END
    chmod +x site/sbatch
    sbatch -t 1 --mem 50 -a 1-3 --wrap true
    PATH=$PWD/site:$PATH start_pilots --max-nodes 5 --max-cpus 1 --time 10m
    soon logged 'waits for 20 s: sbatch failed: over quota'
    is 2 grep -c 'over quota' pilot.log
    soon is 0 eval 'proffer token list | grep -c proffer-'
    touch go
    soon is '' squeue -h
    stop_pilots
    nothing_is_left
}

"scenario_$2"
