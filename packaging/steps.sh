# shellcheck shell=bash
# Runs the steps of packaging/release.sh, and records the commit at which each has passed.
# The caller sets `steps`, `logs` and `commit`, and defines `say`, `check_checkout` and a function `step_NAME` for each step.
# shellcheck disable=SC2154

has_passed() {
    [ "$(cat "$logs/$1.passed" 2>/dev/null)" = "$commit" ]
}

# Prints the steps that have not passed at this commit, in their order.
steps_left() {
    local step
    for step in "${steps[@]}"; do
        has_passed "$step" || echo "$step"
    done
}

forget() {
    local step
    for step; do
        rm -f "$logs/$step.passed"
    done
}

# The record goes first, so that an interrupted step does not count as passed.
run_step() {
    local step=$1 start=$SECONDS status=0
    mkdir -p "$logs"
    forget "$step"
    # With job control, the step gets a process group, through which an interruption ends all its programs.
    set -m
    ("step_$step"; check_checkout) >"$logs/$step.log" 2>&1 </dev/null &
    set +m
    wait $! || status=$?
    [ $status != 0 ] || echo "$commit" >"$logs/$step.passed"
    say "$step ended with $status after $((SECONDS - start)) s"
}

interrupt() {
    kill -TERM -- "-$!" 2>/dev/null || true
    wait
    say "interrupted. Run it again to continue"
    exit 130
}

# run_steps [STEP...]: runs these steps, or else all that are left. Exits with 1 if one of them fails.
run_steps() {
    local step selected=("$@") failed=() left
    [ $# -gt 0 ] || mapfile -t selected < <(steps_left)
    trap interrupt INT TERM HUP
    for step in "${selected[@]}"; do
        run_step "$step"
        has_passed "$step" || failed+=("$step")
    done
    [ ${#failed[@]} = 0 ] || { say "FAILED: ${failed[*]}. The logs are in $logs" && exit 1; }
    left=$(steps_left | xargs)
    if [ -n "$left" ]; then
        say "these steps are left for commit $commit: $left"
    else
        say "commit $commit has passed all steps"
    fi
}
