/* The jobs of the simulated disk. They run when their time has come, or when the test says so. */
#include "tests/support/simulated_disk_internal.h"

#include <stddef.h>

#include "common/assert.h"

static uint64_t due_after_latency(const struct simulated_disk *disk)
{
    return disk->now + disk->latency_min +
           simulated_random(disk->random, disk->latency_max - disk->latency_min + 1);
}

void simulated_submit(struct disk *seam, unsigned lane, struct disk_job *job)
{
    struct simulated_disk *disk = (struct simulated_disk *)seam;
    LOCKSTEP_ASSERT(lane < DISK_LANES);
    job->next = NULL;
    if (disk->lanes[lane].first == NULL) {
        disk->lanes[lane].first = job;
        disk->lanes[lane].due = due_after_latency(disk);
    } else {
        disk->lanes[lane].last->next = job;
    }
    disk->lanes[lane].last = job;
}

bool simulated_disk_run_lane(struct simulated_disk *disk, unsigned lane)
{
    struct disk_job *job = disk->lanes[lane].first;
    if (job == NULL) {
        return false;
    }
    disk->lanes[lane].first = job->next;
    disk->lanes[lane].due = due_after_latency(disk);
    disk->works = true;
    job->work(job);
    disk->works = false;
    job->done(job);
    return true;
}

bool simulated_disk_run(struct simulated_disk *disk, uint64_t now)
{
    bool ran = false;
    disk->now = now;
    for (unsigned lane = 0; lane < DISK_LANES; lane++) {
        ran |= disk->lanes[lane].due <= now && simulated_disk_run_lane(disk, lane);
    }
    return ran;
}

bool simulated_disk_run_any(struct simulated_disk *disk)
{
    unsigned lane = (unsigned)simulated_random(disk->random, DISK_LANES);
    return simulated_disk_run_lane(disk, lane) || simulated_disk_run_lane(disk, 1 - lane);
}

void simulated_disk_run_all(struct simulated_disk *disk)
{
    for (unsigned jobs = 0; simulated_disk_run_any(disk); jobs++) {
        LOCKSTEP_ASSERT(jobs < 100000);
    }
}

unsigned simulated_disk_jobs(const struct simulated_disk *disk)
{
    unsigned count = 0;
    for (unsigned lane = 0; lane < DISK_LANES; lane++) {
        for (const struct disk_job *job = disk->lanes[lane].first; job != NULL; job = job->next) {
            count++;
        }
    }
    return count;
}

void simulated_disk_drain(struct simulated_disk *disk)
{
    for (unsigned jobs = 0; simulated_disk_busy(disk); jobs++) {
        LOCKSTEP_ASSERT(jobs < 100000);
        disk->lanes[0].due = disk->lanes[1].due = disk->now;
        (void)simulated_disk_run(disk, disk->now);
    }
}

uint64_t simulated_disk_due(const struct simulated_disk *disk)
{
    uint64_t due = UINT64_MAX;
    for (unsigned lane = 0; lane < DISK_LANES; lane++) {
        if (disk->lanes[lane].first != NULL && disk->lanes[lane].due < due) {
            due = disk->lanes[lane].due;
        }
    }
    return due;
}

bool simulated_disk_busy(const struct simulated_disk *disk)
{
    return simulated_disk_due(disk) != UINT64_MAX;
}

bool simulated_disk_works(const struct simulated_disk *disk)
{
    return disk->works;
}

void simulated_disk_latency(struct simulated_disk *disk, uint64_t now, unsigned min, unsigned max)
{
    disk->now = now;
    disk->latency_min = min;
    disk->latency_max = max;
}
