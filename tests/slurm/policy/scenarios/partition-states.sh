# A partition that is down accepts jobs and starts none. One that drains starts jobs and accepts none.
trap 'scontrol update PartitionName=cpu State=UP' EXIT
scontrol update PartitionName=cpu State=DOWN
job a
queue 'a waits: PartitionDown'
scontrol update PartitionName=cpu State=INACTIVE
refused -p cpu
queue 'a waits: PartitionInactive'
scontrol update PartitionName=cpu State=DRAIN
refused -p cpu
queue 'a on n1'
