# A job of a higher partition requeues or cancels as many others as it needs.
job a -p low -c 4
job b -p high -c 4
queue 'a on n2, b on n2'
expect 'a, b' sort started
job c -p high -c 4
PATIENCE=90 queue 'a waits: Resources, b on n2, c on n2'
expect a.signalled ls a.signalled
finish c
PATIENCE=90 queue 'a on n2, b on n2'
finish a
shows a %T COMPLETED
job d -p spare -c 4
expect d grep d started
job e -p high -c 4
PATIENCE=90 queue 'b on n2, e on n2'
shows d %T PREEMPTED
