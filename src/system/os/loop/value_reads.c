#include "system/os/loop/value_reads.h"

#include "base/log_line.h"
#include "base/memory.h"
#include "system/os/disk/read_threads.h"

#include <errno.h>
#include <liburing.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { DEPTH = READ_THREADS_QUEUE }; /* under way at once; the others wait */

struct value_reads {
    int event_fd;
    struct value_read *first, *last; /* not yet submitted */
    uint32_t under_way, in_threads;  /* in io_uring, and outside it */
    struct read_threads *threads;    /* owned; NULL until needed */
    bool has_ring, uses_ring;        /* they differ once io_uring has failed */
    struct io_uring ring;
    struct value_read *lost; /* their segments are gone */
};

void
value_reads_add(struct value_reads *reads, struct value_read *read)
{
    read->next = NULL;
    if (reads->last != NULL) reads->last->next = read;
    if (reads->last == NULL) reads->first = read;
    reads->last = read;
}

bool
value_reads_may_submit(const struct value_reads *reads)
{
    return reads->first != NULL && reads->under_way + reads->in_threads < DEPTH;
}

static struct value_read *
take_first(struct value_reads *reads)
{
    struct value_read *read = reads->first;

    reads->first = read->next;
    if (reads->first == NULL) reads->last = NULL;
    return read;
}

/* Not before Linux 5.6. */
static bool
can_read(struct io_uring *ring)
{
    struct io_uring_probe *probe = io_uring_get_probe_ring(ring);
    bool can =
        probe != NULL && io_uring_opcode_supported(probe, IORING_OP_READ);

    if (probe != NULL) io_uring_free_probe(probe);
    return can;
}

static bool
open_ring(struct value_reads *reads)
{
    if (io_uring_queue_init(DEPTH, &reads->ring, 0) != 0) return false;
    if (can_read(&reads->ring) &&
        io_uring_register_eventfd(&reads->ring, reads->event_fd) == 0)
        return true;
    io_uring_queue_exit(&reads->ring);
    return false;
}

static void
close_ring(struct value_reads *reads)
{
    while (reads->under_way > 0) {
        struct io_uring_cqe *cqe;

        if (io_uring_wait_cqe(&reads->ring, &cqe) != 0) continue;
        io_uring_cqe_seen(&reads->ring, cqe);
        reads->under_way--;
    }
    io_uring_queue_exit(&reads->ring);
}

/* The kernel may take a part of them only, and their files are closed next. */
static bool
submit_all(struct io_uring *ring)
{
    while (io_uring_sq_ready(ring) > 0) {
        int code = io_uring_submit(ring);

        if (code >= 0 || code == -EINTR || code == -EAGAIN || code == -EBUSY)
            continue;
        log_line(LOG_LEVEL_WARNING,
                 "io_uring failed (%s); this worker now reads values from "
                 "disk on other threads",
                 strerror(-code));
        return false;
    }
    return true;
}

/* Its file is in use until it is given back; NULL: there is none, and `read`
 * needs no kernel to have got nothing. */
static struct log_file *
prepare(struct value_reads *reads, struct log_reads *files,
        struct value_read *read)
{
    int fd;
    struct log_file *file = log_reads_take(files, read->place, &fd);
    struct io_uring_sqe *sqe;

    if (file == NULL) {
        read->next = reads->lost;
        reads->lost = read;
        return NULL;
    }
    sqe = io_uring_get_sqe(&reads->ring);
    ASSERT(sqe != NULL);
    io_uring_prep_read(sqe, fd, read->out, read->bytes,
                       log_reads_offset(read->place));
    io_uring_sqe_set_data(sqe, read);
    reads->under_way++;
    return file;
}

static void
submit_to_ring(struct value_reads *reads, struct log_reads *files)
{
    struct log_file *used[DEPTH];
    struct value_read *prepared[DEPTH];
    uint32_t count = 0, i;

    while (value_reads_may_submit(reads)) {
        struct value_read *read = take_first(reads);

        used[count] = prepare(reads, files, read);
        if (used[count] != NULL) prepared[count++] = read;
    }
    if (!submit_all(&reads->ring)) {
        reads->uses_ring = false;
        for (i = count - io_uring_sq_ready(&reads->ring); i < count; i++) {
            value_reads_add(reads, prepared[i]);
            reads->under_way--;
        }
    }
    for (i = 0; i < count; i++) /* the kernel has them, as long as it reads */
        log_reads_give(files, used[i]);
}

static struct value_read *
next_of_ring(struct value_reads *reads, size_t *got)
{
    struct value_read *read = reads->lost;
    struct io_uring_cqe *cqe;

    if (read != NULL) {
        reads->lost = read->next;
        *got = 0;
        return read;
    }
    if (reads->under_way == 0 || io_uring_peek_cqe(&reads->ring, &cqe) != 0)
        return NULL;
    read = io_uring_cqe_get_data(cqe);
    *got = cqe->res > 0 ? (size_t)cqe->res : 0;
    io_uring_cqe_seen(&reads->ring, cqe);
    reads->under_way--;
    return read;
}

struct value_reads *
value_reads_new(bool may_use_uring)
{
    int event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct value_reads *reads;

    if (event_fd < 0) return NULL;
    reads = mem_must_zero(sizeof(*reads));
    reads->event_fd = event_fd;
    reads->has_ring = reads->uses_ring = may_use_uring && open_ring(reads);
    return reads;
}

void
value_reads_free(struct value_reads *reads)
{
    if (reads == NULL) return;
    if (reads->has_ring) close_ring(reads);
    read_threads_free(reads->threads);
    (void)close(reads->event_fd);
    mem_free(reads);
}

int
value_reads_descriptor(const struct value_reads *reads)
{
    return reads->event_fd;
}

void
value_reads_submit(struct value_reads *reads, struct log_reads *files)
{
    if (reads->uses_ring) submit_to_ring(reads, files);
    while (!reads->uses_ring && value_reads_may_submit(reads)) {
        if (reads->threads == NULL)
            reads->threads = read_threads_new(files, reads->event_fd);
        read_threads_add(reads->threads, take_first(reads));
        reads->in_threads++;
    }
}

struct value_read *
value_reads_next(struct value_reads *reads, size_t *got)
{
    struct value_read *read =
        reads->in_threads > 0 ? read_threads_next(reads->threads, got) : NULL;

    if (read != NULL) reads->in_threads--;
    if (read == NULL) read = next_of_ring(reads, got);
    return read;
}
