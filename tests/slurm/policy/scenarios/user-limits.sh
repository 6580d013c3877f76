# A user may run two jobs in the account, and two more may wait. Jobs of other accounts pass them.
job a -A students
job b -A students
queue 'a on n1, b on n1'
job c -A students
job d -A students
refused -A students
job e
queue 'a on n1, b on n1, c waits: AssocMaxJobsLimit, d waits: AssocMaxJobsLimit, e on n1'
finish a
queue 'b on n1, c on n1, d waits: AssocMaxJobsLimit, e on n1'
