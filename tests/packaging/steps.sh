#!/usr/bin/env bash
# Checks that packaging/release.sh continues after a failure or an interruption, with steps that take no time.
set -euo pipefail
source "$(dirname "$0")/checks.sh"
runner=$(realpath "$(dirname "$0")/../../packaging/steps.sh")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# The file `second` holds the command with which the second step begins.
install /dev/stdin release <<END
#!/usr/bin/env bash
set -euo pipefail
steps=(first second third) logs=logs commit=\$COMMIT
say() { echo "\$1"; }
check_checkout() { [ ! -e changed ]; }
step_first() { echo first >>ran; }
step_second() { source ./second; echo second >>ran; }
step_third() { echo third >>ran; }
source "$runner"
: >ran
run_steps "\$@"
END

ran() {
    xargs <ran
    [ "$(xargs <ran)" = "$1" ]
}

export COMMIT=1
echo false >second
check "a failed command fails its step and the run" fails ./release
check "the other steps run" ran "first third"
echo true >second
check "the next run completes the commit" prints 'has passed all steps' ./release
check "it runs only the failed step" ran second
check "a named step runs again" ./release third
check "it runs alone" ran third

export COMMIT=2
check "another commit has all steps left" prints 'left for commit 2: second third$' ./release first
echo 'kill $$; sleep 600' >second
check "an interrupted run fails" fails ./release
check "it ends the step, and starts no further one" ran ""
echo true >second
check "the next run continues" prints 'has passed all steps' ./release
check "it begins with the interrupted step" ran "second third"
touch changed
check "a step fails if the checkout has changed meanwhile" fails ./release first
