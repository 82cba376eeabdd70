#!/bin/sh
# A nightly job on three machines, for a table in PostgreSQL. Write the same line into each crontab:
#
#     0 2 * * *  lockstep lock jobs/nightly --wait 6h -- sh /usr/local/bin/cron_job.sh
#
# The first machine does the job. The others wait, and then find it done. If the first machine fails,
# the next one does the job.
#
# The database needs the guard (see guards.md) and two tables:
#
#     CREATE TABLE orders (amount int);
#     CREATE TABLE reports (name text PRIMARY KEY, day date, total int);
#     INSERT INTO reports VALUES ('nightly', '2000-01-01', 0);
set -eu

# Run a statement, unless another machine has got the lock since this one started.
# A key may contain quotes. So psql gets it as a variable, and quotes it.
guarded()
{
    psql -X -q -A -t -v ON_ERROR_STOP=1 -v key="$LOCKSTEP_KEY" -v fence="$LOCKSTEP_FENCE" <<END
BEGIN;
SELECT lockstep_guard(:'key', :'fence') \g /dev/null
$1;
COMMIT;
END
}

is_done=$(guarded "SELECT day = current_date FROM reports WHERE name = 'nightly'")
if [ "$is_done" = f ]; then
    total=$(guarded "SELECT sum(amount) FROM orders")
    guarded "UPDATE reports SET day = current_date, total = $total WHERE name = 'nightly'"
fi
