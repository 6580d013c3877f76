# An account's limit includes its children.
job a -A animals
job b -A plants -c 2
queue 'a on n1, b on n1'
job c -A animals
job d -A plants -c 2
queue 'a on n1, b on n1, c waits: AssocGrpJobsLimit, d waits: AssocGrpCpuLimit'
finish b
queue 'a on n1, c waits: AssocGrpJobsLimit, d on n1'
finish a c d
job e -A physics -p gpu --gres gpu:1
job f -A physics -p gpu --gres gpu:1
queue 'e on n3, f waits: AssocGrpGRES'
finish e
queue 'f on n3'
