# Functions for the scenarios. Each check prints one line: what the scenario expects, a tab, and what it found.

# job NAME OPTION…: submits a job that runs until `finish NAME`. On SIGTERM, it leaves the file NAME.signalled and exits.
job() {
    sbatch --parsable --job-name="$1" --output=/dev/null "${@:2}" >"$1.id" 2>notes <<END && return
#!/bin/bash
trap 'touch $1.signalled; exit 1' TERM
echo $1 >>started
until [ -e $1.finish ]; do sleep 0.2; done
END
    cat notes >&2
    return 1
}

finish() {
    for name; do touch "$name.finish"; done
}

# expect TEXT COMMAND…: waits until the command prints the lines that the text lists with commas.
expect() {
    local found deadline=$((SECONDS + ${PATIENCE:-20}))
    until found=$("${@:2}" 2>&1 | awk '{ printf "%s%s", (NR > 1 ? ", " : ""), $0 }') && [[ $found == "$1" ]] || ((SECONDS > deadline)); do
        sleep 0.2
    done
    printf '%s\t%s\n' "$1" "$found"
}

# The jobs by name: the node of each running job, and the reason of each waiting one.
list_queue() {
    squeue -h -o '%j %T %N %r' | awk '$2 == "RUNNING" { print $1, "on", $3; next } $2 == "PENDING" { $2 = "waits:" } 1' | sort
}

queue() {
    expect "$1" list_queue
}

# order NAMES: the order in which the jobs have started.
order() {
    expect "$1" cat started
}

# shows NAME FORMAT TEXT: what squeue prints for a job, even after its end.
shows() {
    expect "$3" squeue -h -t all -j "$(<"$1.id")" -o "$2"
}

# refused OPTION…: sbatch must not accept a job with these options.
refused() {
    local found=refused
    job refused "$@" 2>/dev/null && found=accepted && scancel "$(<refused.id)"
    printf '%s\t%s\n' "refused $*" "$found $*"
}

# Slurm preempts either by partition or by QOS. Proffer has no such setting.
preempt_by() {
    [ -z "${SLURM_CONF:-}" ] || { sed -i "s|^PreemptType=.*|PreemptType=preempt/$1|" "$SLURM_CONF" && scontrol reconfigure; }
}

# Cancels all jobs, and waits until they are gone.
clear_queue() {
    squeue -h -o %i | xargs --no-run-if-empty scancel
    PATIENCE=60 queue '' >/dev/null
}
