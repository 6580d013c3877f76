# srun handles signals while nobody reads its output. Not for a real Slurm, whose srun waits for the reader.
mkfifo unread; exec 3<>unread
srun --mem=99 sh -c 'trap "touch warned" USR1; (trap "" USR1; exec yes) & while :; do wait; done' >unread &
until grep -qs 'pipe_write' /proc/$!/task/*/wchan; do sleep 0.1; done
kill -USR1 $!
until [ -e warned ]; do sleep 0.1; done; echo warned
kill $!; wait $!; echo "exit $?"
