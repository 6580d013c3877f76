# Runs "$@" with pipes that lead to the job's files, which it would empty by opening /dev/stdout. A container ends with
# this shell, so the shell passes signals on and waits for the copies.
proffer_pipe=$PROFFER_SANDBOX/.proffer-pipe
{ command -v cat && command -v sleep && mkfifo -m 666 "$proffer_pipe-1" "$proffer_pipe-2" "$proffer_pipe-3"; } \
  >/dev/null 2>&1 || {
  # A shell's "read" loses null bytes, so the job writes to its files itself. Descriptor 6 is the task's own stderr.
  if [ -f /dev/stdout ] || [ -f /dev/stderr ]; then
    echo "proffer: warning: if this job opens /dev/stdout or /dev/stderr with \">\", it empties its output file." \
      "To prevent that, the container needs cat, sleep and a working mkfifo." >&6
  fi
  exec "$@" 6>&-
}
exec 6>&-
(trap '' TERM HUP USR1 USR2; exec cat <"$proffer_pipe-1") & proffer_output=$!
(trap '' TERM HUP USR1 USR2; exec cat <"$proffer_pipe-2" >&2) & proffer_error=$!
[ /dev/stdout -ef /dev/stderr ] && proffer_stream=1 || proffer_stream=2
exec 4>"$proffer_pipe-1" 5>"$proffer_pipe-2" >/dev/null 2>&1
[ $proffer_stream = 2 ] || exec 5>&4
# After "&", the job could not trap INT and QUIT. So it runs in the foreground of a subshell that ends its own parent.
# The third pipe carries the job's pid, and then its exit code.
/bin/sh -c '(trap : TERM HUP INT QUIT USR1 USR2; kill -9 $$; exec >"$0"; "$@"; echo $?); :' "$proffer_pipe-3" \
  /bin/sh -c 'echo $$; exec "$@" >&4 2>&5 4>&- 5>&-' sh "$@"
[ $? -gt 128 ] || exit 126
trap '' TERM HUP INT QUIT USR1 USR2
exec 3<"$proffer_pipe-3" 4>&- 5>&-
read job <&3
(read code <&3; exit "${code:-137}") & reader=$! ending=
for name in HUP INT QUIT USR1 USR2; do trap "signalled=1; kill -$name $job" $name; done
# A program such as timeout has its own process group.
trap 'signalled=1 ending=1; trap "" TERM; kill -TERM 0 -$job' TERM
rm "$proffer_pipe-1" "$proffer_pipe-2" "$proffer_pipe-3"
while signalled=; wait $reader; code=$?; [ $code -gt 128 ] && [ "$signalled" ]; do :; done
trap '' TERM HUP INT QUIT USR1 USR2
# Leftover processes keep the pipes open. They may only use the grace period of a kill.
[ "$ending" ] || { kill -TERM 0 -$job; (sleep 10; kill -9 $proffer_output $proffer_error) & }
for copy in $proffer_output $proffer_error; do
  wait $copy
  # 74 is EX_IOERR.
  case $?,$code in 0,* | 137,*) ;; *,0) code=74 ;; esac
done
[ "$ending" ] || kill -9 $!
exit $code
