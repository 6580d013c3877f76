# The partition's priority counts first, then that of the QOS, and then the time of submission.
job a -c 8
queue 'a on n1'
job b -c 8
job c -c 8
queue 'a on n1, b waits: Resources, c waits: Priority'
job d -c 8 --qos fast
queue 'a on n1, b waits: Priority, c waits: Priority, d waits: Resources'
job e -c 8 -p urgent -t 10
shows e %r Resources
finish a b c d e
order 'a, e, d, b, c'
