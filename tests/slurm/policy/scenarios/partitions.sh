# A partition selects the nodes, and has defaults and a maximum time.
job a -c 8
queue 'a on n1'
shows a '%P %l %a %q' 'cpu 10:00 lab normal'
job b
queue 'a on n1, b waits: Resources'
job c -p cpu,narrow
job d -p gpu -A physics
queue 'a on n1, b waits: Resources, c on n3, d on n3'
shows c %P narrow
refused -p missing
refused -p cpu -t 2:00:00
refused -p cpu -N 2 # differs: A job that is too large for the cluster: accepted -p cpu -N 2
refused -p gpu -A lab
refused -A missing
refused --qos missing
