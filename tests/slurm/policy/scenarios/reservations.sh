# Other jobs only start on a reserved node if they end before the reservation begins.
trap 'clear_queue; scontrol delete ReservationName=course; scontrol delete ReservationName=repair' EXIT
scontrol create reservation ReservationName=course StartTime=now+30minutes Duration=60 Nodes=n1 Accounts=students >/dev/null
job a -t 50
job b -t 10
job c -A students --reservation course
queue 'a waits: ReqNodeNotAvail, May be reserved for other job, b on n1, c waits: Reservation'
refused -A lab --reservation course
refused --reservation missing
scontrol create reservation ReservationName=repair StartTime=now Duration=60 Nodes=n3 Accounts=physics >/dev/null
job d -p gpu -A physics --reservation repair -t 10
shows d '%T %N %v' 'RUNNING n3 repair'
