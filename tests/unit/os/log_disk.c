/*
 * The log's files and thread. A plain program, since it has threads.
 */
#include "system/os/disk/log_disk.h"

#include "base/err.h"
#include "base/memory.h"
#include "support/plain.h"
#include "system/os/disk/log_reads.h"
#include "system/os/disk/log_space.h"
#include "system/os/loop/value_reads.h"
#include "system/os/process/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { SEGMENT = 256 * 1024, FRAMES = 5000, HANG_MS = 60 * 1000 };

static struct plain tally;

struct place {
    char path[32];
    int fd;
    struct log_disk *disk;
    _Atomic uint64_t moves;
};

static void
place_open(struct place *place)
{
    *place = (struct place){.path = "/tmp/kula-log-XXXXXX"};
    PLAIN_CHECK(&tally, mkdtemp(place->path) != NULL, "%s", strerror(errno));
    place->fd = open(place->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    PLAIN_CHECK(&tally,
                log_disk_open(&place->disk, place->fd, "files") == ERR_OK, "%s",
                strerror(errno));
}

static void
place_close(struct place *place)
{
    char command[64];

    log_disk_free(place->disk);
    (void)close(place->fd);
    (void)snprintf(command, sizeof(command), "rm -r %s", place->path);
    PLAIN_CHECK(&tally, system(command) == 0, "%s", command);
}

static void
on_moved(void *self)
{
    struct place *place = self;

    atomic_fetch_add(&place->moves, 1);
}

static struct log *
start(struct place *place, uint64_t next_id)
{
    struct log *log = log_new(&(struct log_config){.segment_bytes = SEGMENT,
                                                   .next_id = next_id,
                                                   .seed = 1,
                                                   .policy = LOG_SYNC_ALWAYS});

    PLAIN_CHECK(&tally,
                log_disk_start(place->disk, log, on_moved, place) == ERR_OK,
                "%s", strerror(errno));
    return log;
}

/* Until all that was appended is on disk. */
static bool
wait_synced(struct place *place, struct log *log)
{
    int64_t until_ms = clock_mono_ms() + HANG_MS;

    while (log_synced(log) < log_position(log)) {
        if (clock_mono_ms() > until_ms) return false;
        if (log_wants_thread(log)) log_disk_kick(place->disk);
        (void)sched_yield();
    }
    return true;
}

static void
append(struct place *place, struct log *log, uint32_t number)
{
    const uint16_t slot = 0;
    char text[100] = "";
    const struct log_frame frame = {.kind = LOG_KIND_FREE,
                                    .payload = bytes_of(text, sizeof(text))};

    memcpy(text, &number, sizeof(number));
    /* missing none: the thread makes segments as fast as it can */
    while (!log_has_room(log, 4096)) {
        if (log_wants_thread(log)) log_disk_kick(place->disk);
        (void)sched_yield();
    }
    (void)log_append(log, &frame, &slot, 1);
    if (log_wants_thread(log)) log_disk_kick(place->disk);
}

/* How many frames are there, in order and whole. */
static uint32_t
read_back(const struct place *place, uint32_t *file_count)
{
    struct log_disk_file *files;
    uint32_t found = 0, i;

    PLAIN_CHECK(&tally,
                log_disk_list(place->disk, &files, file_count) == ERR_OK, "%s",
                strerror(errno));
    for (i = 0; i < *file_count; i++) {
        struct log_reader reader;
        struct log_frame frame;
        struct log_range range;
        struct bytes bytes;
        bool is_hurt;

        PLAIN_CHECK(&tally, i == 0 || files[i - 1].id < files[i].id, "order");
        if (log_disk_map(place->disk, &files[i], &bytes) != ERR_OK) break;
        if (log_reader_init(&reader, bytes, &is_hurt) != ERR_OK) break;
        while (log_reader_next(&reader, &frame, &range) == LOG_READ_FRAME) {
            if (log_reader_is_ok(&reader, &frame) &&
                memcmp(frame.payload.data, &found, sizeof(found)) == 0) {
                found++;
            }
        }
        log_disk_unmap(bytes);
    }
    mem_free(files);
    return found;
}

static void
what_is_appended_is_read_back(void)
{
    struct place place;
    struct log_disk_file *files;
    struct log *log;
    uint32_t count, i;

    place_open(&place);
    log = start(&place, 1);
    for (i = 0; i < FRAMES; i++)
        append(&place, log, i);
    PLAIN_CHECK(&tally, wait_synced(&place, log), "it is never synced");
    log_disk_stop(place.disk);
    log_free(log);
    PLAIN_CHECK(&tally, atomic_load(&place.moves) > 0, "nobody was told");
    PLAIN_CHECK(&tally, read_back(&place, &count) == FRAMES, "frames");
    PLAIN_CHECK(&tally, count == FRAMES * 116 / SEGMENT + 1, "%u files", count);
    PLAIN_CHECK(&tally,
                log_disk_list(place.disk, &files, &count) == ERR_OK &&
                    log_disk_remove(place.disk, files, count) == ERR_OK,
                "%s", strerror(errno));
    mem_free(files);
    PLAIN_CHECK(&tally, read_back(&place, &count) == 0 && count == 0, "left");
    place_close(&place);
}

static void
make_file(const struct place *place, const char *name)
{
    int fd = openat(place->fd, name, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);

    PLAIN_CHECK(&tally, fd >= 0 && write(fd, "text", 4) == 4, "%s", name);
    (void)close(fd);
}

static void
other_files_are_not_listed(void)
{
    struct place place;
    struct log_disk_file *files;
    uint32_t count;

    place_open(&place);
    make_file(&place, "files/kula.000000000000002a.log");
    make_file(&place, "files/kula.0000000000000007.log");
    make_file(&place, "files/kula.0000000000000000.log");
    make_file(&place, "files/kula.000000000000002A.log");
    make_file(&place, "files/kula.2b.log");
    make_file(&place, "files/kula.000000000000002a.log~");
    make_file(&place, "files/appendonly.aof.1.base.rdb");
    PLAIN_CHECK(&tally, log_disk_list(place.disk, &files, &count) == ERR_OK,
                "%s", strerror(errno));
    PLAIN_CHECK(&tally, count == 2 && files[0].id == 7 && files[1].id == 42,
                "%u files", count);
    mem_free(files);
    place_close(&place);
}

static void
notes_outlive_the_log(void)
{
    struct place place;
    struct log_disk_file *files;
    uint32_t count;

    place_open(&place);
    PLAIN_CHECK(&tally, !log_disk_has(place.disk, LOG_DISK_KEPT), "new");
    PLAIN_CHECK(&tally,
                log_disk_note(place.disk, LOG_DISK_KEPT, true) == ERR_OK, "%s",
                strerror(errno));
    log_disk_free(place.disk);
    PLAIN_CHECK(&tally, log_disk_open(&place.disk, place.fd, "files") == ERR_OK,
                "%s", strerror(errno));
    PLAIN_CHECK(&tally,
                log_disk_has(place.disk, LOG_DISK_KEPT) &&
                    !log_disk_has(place.disk, LOG_DISK_UNSAFE),
                "it is forgotten");
    PLAIN_CHECK(&tally,
                log_disk_list(place.disk, &files, &count) == ERR_OK &&
                    count == 0,
                "a note is no segment");
    mem_free(files);
    PLAIN_CHECK(&tally,
                log_disk_note(place.disk, LOG_DISK_KEPT, false) == ERR_OK &&
                    !log_disk_has(place.disk, LOG_DISK_KEPT),
                "it stays");
    place_close(&place);
}

/* Clients may have taken all others. */
static void
one_descriptor_is_enough_to_read_from_two_segments(void)
{
    struct rlimit limit, before;
    struct log_reads *reads;
    struct place place;
    uint64_t id;
    char byte;
    int fd;

    place_open(&place);
    reads = log_disk_reads(place.disk);
    make_file(&place, "files/kula.0000000000000001.log");
    make_file(&place, "files/kula.0000000000000002.log");
    (void)getrlimit(RLIMIT_NOFILE, &before);
    fd = dup(place.fd);
    (void)close(fd);
    limit = (struct rlimit){(rlim_t)fd + 1, before.rlim_max};
    PLAIN_CHECK(&tally, setrlimit(RLIMIT_NOFILE, &limit) == 0, "%s",
                strerror(errno));
    for (id = 1; id <= 2; id++) {
        PLAIN_CHECK(&tally, log_reads_now(reads, id << 32, &byte, 1) == 1,
                    "segment %d: %s", (int)id, strerror(errno));
    }
    (void)setrlimit(RLIMIT_NOFILE, &before);
    place_close(&place);
}

/* As of a disk with a broken sector; here the file has become shorter. */
static void
what_cannot_be_read_is_zeros(void)
{
    const struct log_disk_file file = {.id = 7, .bytes = 64 * 1024};
    struct place place;
    struct bytes bytes;
    char text[64 * 1024];
    int fd;

    place_open(&place);
    memset(text, 'x', sizeof(text));
    make_file(&place, "files/kula.0000000000000007.log");
    fd =
        openat(place.fd, "files/kula.0000000000000007.log", O_RDWR | O_CLOEXEC);
    PLAIN_CHECK(&tally, write(fd, text, sizeof(text)) == sizeof(text), "write");
    PLAIN_CHECK(&tally, log_disk_map(place.disk, &file, &bytes) == ERR_OK, "%s",
                strerror(errno));
    PLAIN_CHECK(&tally, log_disk_read(place.disk, bytes) == ERR_OK, "%s",
                strerror(errno));
    PLAIN_CHECK(&tally, ftruncate(fd, 32 * 1024) == 0, "%s", strerror(errno));
    if (log_disk_read(place.disk, bytes) == ERR_SYSTEM) {
        PLAIN_CHECK(&tally, bytes.data[32 * 1024 - 1] == 'x', "before");
        PLAIN_CHECK(&tally, bytes.data[32 * 1024] == 0, "behind");
        PLAIN_CHECK(&tally, bytes.data[64 * 1024 - 1] == 0, "the last");
    } else {
        printf("this kernel can't tell: left out\n");
    }
    log_disk_unmap(bytes);
    (void)close(fd);
    place_close(&place);
}

static void
limit_files(rlim_t bytes)
{
    struct rlimit limit;

    (void)getrlimit(RLIMIT_FSIZE, &limit);
    limit.rlim_cur = bytes;
    PLAIN_CHECK(&tally, setrlimit(RLIMIT_FSIZE, &limit) == 0, "%s",
                strerror(errno));
}

/* As a full disk does. */
static void
a_file_that_cannot_be_made_is_an_error_until_it_can(void)
{
    int64_t until_ms = clock_mono_ms() + HANG_MS;
    struct place place;
    struct log *log;
    uint32_t count;

    place_open(&place);
    (void)signal(SIGXFSZ, SIG_IGN);
    limit_files(SEGMENT / 2);
    log = start(&place, 1);
    PLAIN_CHECK(&tally, log_error(log) == EFBIG, "%s", log_error_text(log));
    PLAIN_CHECK(&tally, !log_may_write(log), "writes are taken");
    PLAIN_CHECK(&tally, read_back(&place, &count) == 0 && count == 0,
                "%u files are left", count);
    limit_files(RLIM_INFINITY);
    while (!log_may_write(log) && clock_mono_ms() < until_ms)
        (void)sched_yield();
    PLAIN_CHECK(&tally, log_error(log) == 0, "%s", log_error_text(log));
    append(&place, log, 0);
    log_disk_stop(place.disk);
    log_free(log);
    PLAIN_CHECK(&tally, read_back(&place, &count) == 1, "it is lost");
    place_close(&place);
}

static bool
is_there(const struct place *place, const char *name)
{
    return faccessat(place->fd, name, F_OK, 0) == 0;
}

static void
a_snapshot_takes_the_place_of_the_one_before(void)
{
    struct place place;
    struct log *log;
    uint32_t i;

    place_open(&place);
    /* what a life that was killed has left */
    PLAIN_CHECK(&tally, mkdirat(place.fd, "snapshot.new", 0700) == 0, "mkdir");
    make_file(&place, "snapshot.new/kula.0000000000000001.log");
    log = start(&place, 5);
    for (i = 1; i <= 2; i++) {
        int64_t until_ms = clock_mono_ms() + HANG_MS;
        struct log_stats stats = {0};

        append(&place, log, i);
        while (log_snapshot(log) != ERR_OK && clock_mono_ms() < until_ms)
            (void)sched_yield();
        log_disk_kick(place.disk);
        while (stats.snapshots < i && clock_mono_ms() < until_ms)
            log_stats(log, &stats);
        PLAIN_CHECK(&tally, stats.snapshots == i && stats.snapshot_error == 0,
                    "%s", strerror(stats.snapshot_error));
        PLAIN_CHECK(&tally,
                    is_there(&place, "snapshot/kula.0000000000000005.log"),
                    "the first segment");
        PLAIN_CHECK(&tally,
                    is_there(&place, "snapshot/kula.0000000000000006.log") ==
                        (i == 2),
                    "the second segment");
    }
    PLAIN_CHECK(&tally, !is_there(&place, "snapshot/kula.0000000000000001.log"),
                "a stranger");
    PLAIN_CHECK(&tally,
                !is_there(&place, "snapshot.new") &&
                    !is_there(&place, "snapshot.old"),
                "something is left");
    log_disk_stop(place.disk);
    log_free(log);
    place_close(&place);
}

/* Until there is a segment ahead: the present one has not so much room. */
static void
wait_spare(struct place *place, struct log *log)
{
    while (!log_has_room(log, SEGMENT - 4096)) {
        if (log_wants_thread(log)) log_disk_kick(place->disk);
        (void)sched_yield();
    }
}

/* New segments can't be made while the old ones are linked. */
static void
a_snapshot_is_whole_whatever_else_fails(void)
{
    int64_t until_ms = clock_mono_ms() + HANG_MS;
    struct log_stats stats = {0};
    struct place place;
    struct log *log;
    uint32_t i;

    place_open(&place);
    log = start(&place, 1);
    for (i = 0; i < FRAMES; i++)
        append(&place, log, i);
    PLAIN_CHECK(&tally, wait_synced(&place, log), "it is never synced");
    wait_spare(&place, log);
    limit_files(SEGMENT / 2);
    while (log_snapshot(log) != ERR_OK && clock_mono_ms() < until_ms)
        (void)sched_yield();
    log_disk_kick(place.disk);
    while (stats.snapshots == 0 && clock_mono_ms() < until_ms)
        log_stats(log, &stats);
    while (log_error(log) != EFBIG && clock_mono_ms() < until_ms)
        (void)sched_yield();
    PLAIN_CHECK(&tally, log_error(log) == EFBIG, "nothing has failed");
    limit_files(RLIM_INFINITY);
    PLAIN_CHECK(&tally, is_there(&place, "snapshot/kula.0000000000000001.log"),
                "the first segment");
    PLAIN_CHECK(&tally, is_there(&place, "snapshot/kula.0000000000000003.log"),
                "the last segment");
    log_disk_stop(place.disk);
    log_free(log);
    place_close(&place);
}

/* One after the other: few of them stay open, and none that is removed. */
static void
values_are_read_from_many_segments(void)
{
    enum { FILES = 600, OPEN_MOST = 300 };
    struct log_reads *reads;
    struct place place;
    uint64_t id;

    place_open(&place);
    reads = log_disk_reads(place.disk);
    for (id = 1; id <= FILES; id++) {
        char name[LOG_DISK_NAME_ROOM], path[96], byte = (char)id, got = 0;
        int fd;

        log_disk_name(id, name);
        (void)snprintf(path, sizeof(path), "files/%s", name);
        fd = openat(place.fd, path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        PLAIN_CHECK(&tally, fd >= 0 && fd < OPEN_MOST, "descriptor %d", fd);
        PLAIN_CHECK(&tally, write(fd, &byte, 1) == 1, "%s", strerror(errno));
        (void)close(fd);
        PLAIN_CHECK(&tally,
                    log_reads_now(reads, id << 32, &got, 1) == 1 && got == byte,
                    "segment %d", (int)id);
    }
    for (id = 1; id <= FILES; id++)
        log_reads_forget(reads, id);
    id = (uint64_t)dup(place.fd);
    PLAIN_CHECK(&tally, id < 20, "descriptor %d: some are left", (int)id);
    (void)close((int)id);
    place_close(&place);
}

static void
a_large_snapshot_is_measured_in_steps(void)
{
    enum { FILES = LOG_SPACE_FILES + 10 };
    struct log *log =
        log_new(&(struct log_config){.segment_bytes = SEGMENT, .next_id = 1});
    struct log_space space = {0};
    struct place place;
    uint64_t own[3];

    place_open(&place);
    (void)mkdirat(place.fd, "snapshot", 0700);
    for (uint32_t i = 0; i < FILES; i++) {
        char path[32];
        int fd;

        (void)snprintf(path, sizeof(path), "snapshot/%u", i);
        fd = openat(place.fd, path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        ASSERT(fd >= 0 && ftruncate(fd, 1) == 0 && close(fd) == 0);
    }
    for (uint32_t i = 0; i < ARRAY_LEN(own); i++) {
        if (i == 2) (void)renameat(place.fd, "snapshot", place.fd, "moved");
        space.due_ms = 0;
        log_space_measure(&space, log, place.fd, place.fd);
        own[i] = log_snapshot_space(log).own;
    }
    PLAIN_CHECK(&tally, own[0] == 0 && own[1] == FILES && own[2] == 0,
                "%d, %d, %d", (int)own[0], (int)own[1], (int)own[2]);
    log_space_deinit(&space);
    log_free(log);
    place_close(&place);
}

/* Those that a worker asks for together do not depend on each other. */
static void
a_removed_segment_holds_up_no_other_read(void)
{
    enum { READS = 5, GONE = 2 };
    struct value_reads *reads = value_reads_new(true);
    struct value_read asked[READS], *read;
    char out[READS] = {0};
    uint32_t ended = 0, i;
    struct place place;
    size_t got;

    if (reads == NULL) {
        printf("no io_uring here: left out\n");
        return;
    }
    place_open(&place);
    make_file(&place, "files/kula.0000000000000007.log");
    for (i = 0; i < READS; i++) {
        asked[i] = (struct value_read){.place = log_place(i == GONE ? 8 : 7, 0),
                                       .bytes = 1,
                                       .out = &out[i]};
        value_reads_add(reads, &asked[i]);
    }
    value_reads_submit(reads, log_disk_reads(place.disk));
    while (ended < READS) {
        read = value_reads_next(reads, &got);
        if (read == NULL) continue;
        ended++;
        PLAIN_CHECK(&tally, got == (read != &asked[GONE]), "%d bytes",
                    (int)got);
    }
    PLAIN_CHECK(&tally, memcmp(out, "tt\0tt", READS) == 0, "what was read");
    value_reads_free(reads);
    place_close(&place);
}

int
main(void)
{
    PLAIN_CASE(&tally, what_is_appended_is_read_back());
    PLAIN_CASE(&tally, other_files_are_not_listed());
    PLAIN_CASE(&tally, notes_outlive_the_log());
    PLAIN_CASE(&tally, one_descriptor_is_enough_to_read_from_two_segments());
    PLAIN_CASE(&tally, what_cannot_be_read_is_zeros());
    PLAIN_CASE(&tally, a_file_that_cannot_be_made_is_an_error_until_it_can());
    PLAIN_CASE(&tally, a_snapshot_takes_the_place_of_the_one_before());
    PLAIN_CASE(&tally, a_snapshot_is_whole_whatever_else_fails());
    PLAIN_CASE(&tally, values_are_read_from_many_segments());
    PLAIN_CASE(&tally, a_large_snapshot_is_measured_in_steps());
    PLAIN_CASE(&tally, a_removed_segment_holds_up_no_other_read());
    PLAIN_CHECK(&tally, mem_live_count() == 0, "memory is left");
    return plain_end(&tally);
}
