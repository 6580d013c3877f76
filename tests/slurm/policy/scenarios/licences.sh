# Licences are counted across partitions. A job that waits for one does not hold back jobs that need none.
job a -L solver:2
queue 'a on n1'
job b -L solver:2 -p narrow
job c -p narrow
queue 'a on n1, b waits: Licenses, c on n3'
refused -L solver:4
refused -L missing
finish a
queue 'b on n3, c on n3'
order 'a, c, b'
