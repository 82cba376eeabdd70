/* Jobs of the real disk with its ring. Each job writes a record with a sync, and then a mark. */
#include <liburing.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "node/base/temporary.h"
#include "node/storage/disk_real.h"

enum { RECORD_BYTES = 8, JOBS = 6, SKIPPED = 77 };

struct test_job {
    struct disk_job job;
    struct disk_write writes[2];
    bool worked;
    unsigned place; /* in the order of completion, from 1 */
};

static uv_loop_t loop;
static char path[4096];
static struct disk *disk;
static struct disk_file *records, *marks;
static struct test_job jobs[JOBS];
static unsigned done_count, observed_count;
static struct io_uring_sqe submitted[2];
static int submit_error;

int __real_io_uring_submit(struct io_uring *ring);
int __wrap_io_uring_submit(struct io_uring *ring);

int __wrap_io_uring_submit(struct io_uring *ring)
{
    submitted[0] = ring->sq.sqes[0];
    submitted[1] = ring->sq.sqes[1];
    return submit_error != 0 ? submit_error : __real_io_uring_submit(ring);
}

static void work(struct disk_job *job)
{
    ((struct test_job *)job)->worked = true;
}

static void done(struct disk_job *job)
{
    ((struct test_job *)job)->place = ++done_count;
}

static void observe(void *ctx, uint64_t took_us)
{
    (void)ctx;
    (void)took_us;
    observed_count++;
}

static int set_up(void **state)
{
    enum disk_refusal refusal = DISK_REFUSAL_UNUSABLE;
    char message[256];
    (void)state;
    assert_true(uv_loop_init(&loop) == 0 && temporary_directory_create(path, sizeof path));
    disk = disk_real_open(&loop, path, &refusal, message, sizeof message);
    assert_int_equal(disk->ops->open(disk, "records", DISK_WRITE | DISK_CREATE, &records), 0);
    assert_int_equal(disk->ops->open(disk, "marks", DISK_WRITE | DISK_CREATE, &marks), 0);
    disk_real_observe(disk, observe, NULL);
    done_count = observed_count = 0;
    for (uint64_t i = 0; i < JOBS; i++) {
        jobs[i] = (struct test_job){
            .job = {.work = work, .done = done, .writes = jobs[i].writes, .writes_count = 2},
            .writes = {{records, "a record", RECORD_BYTES, i * RECORD_BYTES, true, 0},
                       {marks, "m", 1, i, false, 0}},
        };
    }
    return disk_real_use_ring(disk);
}

/* The close waits for a job that is under way, and does not report it. */
static int tear_down(void **state)
{
    struct test_job *last = &jobs[JOBS - 1];
    (void)state;
    disk->ops->submit(disk, DISK_LANE_LOG, &last->job);
    disk_real_close(disk, NULL, NULL);
    assert_true(submit_error != 0 || disk->ops->size(disk, marks) == JOBS);
    submit_error = 0;
    disk->ops->close(disk, records);
    disk->ops->close(disk, marks);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_true(last->place == 0 && temporary_directory_remove(path));
    return uv_loop_close(&loop);
}

static void run_next(unsigned count)
{
    unsigned end = done_count + count;
    for (unsigned i = done_count; i < end; i++) {
        disk->ops->submit(disk, DISK_LANE_LOG, &jobs[i].job);
    }
    while (done_count < end) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
}

static void run_with_file_limit(rlim_t bytes)
{
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){bytes, before.rlim_max}), 0);
    run_next(1);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
}

/* disk_ring U2. No test can cut the power, so this one checks the flags of the writes. */
static void the_mark_follows_a_durable_record(void **state)
{
    (void)state;
    run_next(1);
    assert_false(jobs[0].worked);
    assert_int_equal(submitted[0].rw_flags, RWF_DSYNC);
    assert_int_equal(submitted[0].flags, IOSQE_ASYNC | IOSQE_IO_LINK);
    assert_int_equal(submitted[1].rw_flags, 0);
    assert_int_equal(disk->ops->size(disk, records), RECORD_BYTES);
    assert_int_equal(disk->ops->size(disk, marks), 1);
    assert_int_equal(observed_count, 1);
}

/* disk_ring U1 */
static void jobs_of_the_ring_and_the_worker_keep_their_order(void **state)
{
    (void)state;
    jobs[1].job.writes_count = jobs[2].job.writes_count = 0;
    run_next(2);
    run_next(2);
    run_next(1);
    for (unsigned i = 0; i < 5; i++) {
        assert_int_equal(jobs[i].place, i + 1);
        assert_int_equal(jobs[i].worked, i >= 1 && i <= 3);
    }
}

/* disk_ring U3 */
static void a_failed_write_is_final_and_gets_no_mark(void **state)
{
    (void)state;
    jobs[0].writes[0].offset = 100;
    run_with_file_limit(100);
    assert_int_equal(jobs[0].writes[0].error, -EFBIG);
    assert_int_equal(disk_real_failure(disk), EFBIG);
    assert_int_equal(disk->ops->size(disk, marks), 0);
    jobs[1].writes[1].offset = 100;
    run_with_file_limit(100);
    assert_int_equal(jobs[1].writes[1].error, -EFBIG);
    assert_false(jobs[0].worked || jobs[1].worked);
}

static void the_worker_repeats_a_short_write(void **state)
{
    (void)state;
    run_with_file_limit(RECORD_BYTES / 2);
    assert_int_equal(disk->ops->size(disk, records), RECORD_BYTES / 2);
    assert_int_equal(disk->ops->size(disk, marks), 0);
    assert_true(jobs[0].worked);
}

static void the_worker_replaces_a_ring_that_has_failed(void **state)
{
    (void)state;
    submit_error = -ENOMEM;
    run_next(1);
    run_next(1);
    assert_true(jobs[0].worked && jobs[1].worked);
    assert_int_equal(disk->ops->size(disk, records), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(the_mark_follows_a_durable_record),
        TEST(jobs_of_the_ring_and_the_worker_keep_their_order),
        TEST(a_failed_write_is_final_and_gets_no_mark),
        TEST(the_worker_repeats_a_short_write),
        TEST(the_worker_replaces_a_ring_that_has_failed),
    };
    struct io_uring ring;
    if (io_uring_queue_init(1, &ring, IORING_SETUP_COOP_TASKRUN) != 0) {
        return SKIPPED;
    }
    io_uring_queue_exit(&ring);
    (void)signal(SIGXFSZ, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
