# A QOS and a partition limit all their jobs together, and those of each user.
refused --qos small -t 40
job a --qos small -c 3
job b --qos small -c 2
queue 'a on n1, b waits: QOSMaxCpuPerUserLimit'
finish a
job c --qos small
job d --qos small
queue 'b on n1, c on n1, d waits: QOSGrpJobsLimit'
finish b c d
job e -p narrow -c 3
job f -p narrow -c 2
queue 'e on n3, f waits: QOSGrpCpuLimit'
finish e
job g -p narrow
job h -p narrow
queue 'f on n3, g on n3, h waits: QOSMaxJobsPerUserLimit'
