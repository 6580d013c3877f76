#!/bin/sh
# Sleeps for $3 seconds, and notes its events under the name $2 in the file $1.
timeline=$1 name=$2
note() { date "+%s.%3N $name $1" >>"$timeline"; }
# A stopped task uses its whole grace time.
trap 'note stop; exec sleep 600' TERM
note start
sleep "$3" &
wait
note end
