#include "os/value_reads.h"

#include "base/log_line.h"
#include "base/memory.h"

#include <errno.h>
#include <string.h>

#ifdef KULA_LIBURING

#include <liburing.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { DEPTH = 256 }; /* under way at once; the others wait their turn */

struct value_reads {
    struct io_uring ring;
    int event_fd;
    uint32_t under_way;
    struct value_read *first, *last; /* not yet submitted */
    struct value_read *lost;         /* their segments are gone */
    /* After io_uring_enter has failed, plain reads serve the queue. */
    struct log_reads *fallback;
};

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

struct value_reads *
value_reads_new(void)
{
    struct value_reads *reads = mem_must_zero(sizeof(*reads));

    if (io_uring_queue_init(DEPTH, &reads->ring, 0) != 0) {
        mem_free(reads);
        return NULL;
    }
    if (!can_read(&reads->ring)) {
        io_uring_queue_exit(&reads->ring);
        mem_free(reads);
        return NULL;
    }
    reads->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (reads->event_fd < 0 ||
        io_uring_register_eventfd(&reads->ring, reads->event_fd) != 0) {
        if (reads->event_fd >= 0) (void)close(reads->event_fd);
        io_uring_queue_exit(&reads->ring);
        mem_free(reads);
        return NULL;
    }
    return reads;
}

void
value_reads_free(struct value_reads *reads)
{
    if (reads == NULL) return;
    while (reads->under_way > 0) {
        struct io_uring_cqe *cqe;

        if (io_uring_wait_cqe(&reads->ring, &cqe) != 0) continue;
        io_uring_cqe_seen(&reads->ring, cqe);
        reads->under_way--;
    }
    (void)close(reads->event_fd);
    io_uring_queue_exit(&reads->ring);
    mem_free(reads);
}

int
value_reads_descriptor(const struct value_reads *reads)
{
    return reads->event_fd;
}

void
value_reads_add(struct value_reads *reads, struct value_read *read)
{
    read->next = NULL;
    if (reads->last != NULL) reads->last->next = read;
    if (reads->last == NULL) reads->first = read;
    reads->last = read;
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
                 "disk with blocking calls",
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

void
value_reads_submit(struct value_reads *reads, struct log_reads *files)
{
    struct log_file *used[DEPTH];
    struct value_read *prepared[DEPTH];
    uint32_t count = 0, i;

    if (reads->fallback != NULL) return;
    while (reads->first != NULL && reads->under_way < DEPTH) {
        struct value_read *read = reads->first;

        reads->first = read->next;
        if (reads->first == NULL) reads->last = NULL;
        used[count] = prepare(reads, files, read);
        if (used[count] != NULL) prepared[count++] = read;
    }
    if (!submit_all(&reads->ring)) {
        reads->fallback = files;
        for (i = count - io_uring_sq_ready(&reads->ring); i < count; i++) {
            value_reads_add(reads, prepared[i]);
            reads->under_way--;
        }
    }
    for (i = 0; i < count; i++) /* the kernel has them, as long as it reads */
        log_reads_give(files, used[i]);
}

bool
value_reads_may_submit(const struct value_reads *reads)
{
    return reads->first != NULL && reads->under_way < DEPTH;
}

struct value_read *
value_reads_next(struct value_reads *reads, size_t *got)
{
    struct value_read *read = reads->lost;
    struct io_uring_cqe *cqe;

    if (read != NULL) {
        reads->lost = read->next;
        *got = 0;
        return read;
    }
    if (reads->fallback != NULL && reads->first != NULL) {
        read = reads->first;
        reads->first = read->next;
        if (reads->first == NULL) reads->last = NULL;
        *got =
            log_reads_now(reads->fallback, read->place, read->out, read->bytes);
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

#else

struct value_reads *
value_reads_new(void)
{
    return NULL;
}

void
value_reads_free(struct value_reads *reads)
{
    ASSERT(reads == NULL);
}

int
value_reads_descriptor(const struct value_reads *reads)
{
    (void)reads;
    return -1;
}

void
value_reads_add(struct value_reads *reads, struct value_read *read)
{
    (void)read;
    ASSERT(reads != NULL);
}

void
value_reads_submit(struct value_reads *reads, struct log_reads *files)
{
    (void)files;
    ASSERT(reads != NULL);
}

bool
value_reads_may_submit(const struct value_reads *reads)
{
    ASSERT(reads != NULL);
    return false;
}

struct value_read *
value_reads_next(struct value_reads *reads, size_t *got)
{
    (void)got;
    ASSERT(reads != NULL);
    return NULL;
}

#endif
