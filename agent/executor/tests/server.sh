# A server with one worker. It keeps its files in the current directory, and prints each step of its shutdown.
# After SIGTERM, it waits for the file `go`, and then lets its worker finish a job. The worker ends on SIGTERM.
await() { until test -e "$1"; do sleep 0.02; done; }
(
    trap 'echo worker stopped; exit' TERM
    : >working
    await finish
    echo job done
    : >finished
    await never
) &
trap 'echo asked; await go; : >finish; await finished; exit' TERM
await working
echo ready
await never
