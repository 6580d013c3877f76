# A QOS only preempts those that it names, and only if that makes enough room.
trap 'preempt_by partition_prio' EXIT
preempt_by qos
job a -p low --qos standby -c 4
order a
job b -p low -c 4
order 'a, b'
job c -p low --qos deadline -c 8
queue 'a on n2, b on n2, c waits: Resources'
scancel "$(<c.id)"
job d -p low --qos deadline -c 4
PATIENCE=90 queue 'a waits: Resources, b on n2, d on n2'
finish d
PATIENCE=90 order 'a, b, d, a'
