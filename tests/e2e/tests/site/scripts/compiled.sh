# The schedulers in Rust and Go. The test has compiled them, and put them into ~/bin.
# shellcheck shell=bash
source "$(dirname "$0")/prelude.sh"

~/bin/hello | tail -n 1 | grep FINISHED

ln -s ~/bin/go-sample .
example reference/frameworks/protocol.md my-scheduler |
    sed 's/(proffer user/(PROFFER_TOKEN_FILE=~\/operator.token proffer user/' >go.sh
bash -e go.sh &>printed || { cat printed >&2 && false; }
grep -c TASK_FINISHED printed | is 3

drains_queue ~/bin/work-queue
