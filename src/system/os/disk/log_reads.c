/*
 * One descriptor for each segment that was read from, in a hash table. Readers
 * use them without holding a lock. A file that is removed takes its room on the
 * disk until its last reader is done with it, and no longer. A log may have
 * more segments than the process may have descriptors: some are closed in time.
 */
#include "system/os/disk/log_reads.h"

#include "base/lock.h"
#include "base/memory.h"
#include "system/os/disk/log_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

enum { CHAINS = 1024 };

struct log_file {
    struct log_file *next;
    uint64_t id;
    int fd;
    uint32_t users;
    bool is_gone; /* from the table: the last user closes it */
};

struct log_reads {
    int dir_fd;
    struct log_file other; /* of no segment */
    struct lock lock;
    struct log_file *chains[CHAINS];
    uint32_t count, hand; /* of files in the chains; the next chain to close */
};

struct log_reads *
log_reads_new(int dir_fd)
{
    struct log_reads *reads = mem_must_zero(sizeof(*reads));

    reads->dir_fd = dir_fd;
    return reads;
}

void
log_reads_from_other(struct log_reads *reads, int fd)
{
    reads->other.fd = fd;
}

static void
close_file(struct log_file *file)
{
    if (file == NULL) return;
    (void)close(file->fd);
    mem_free(file);
}

void
log_reads_free(struct log_reads *reads)
{
    uint32_t i;

    if (reads == NULL) return;
    for (i = 0; i < CHAINS; i++) {
        while (reads->chains[i] != NULL) {
            struct log_file *file = reads->chains[i];

            ASSERT(file->users == 0);
            reads->chains[i] = file->next;
            close_file(file);
        }
    }
    mem_free(reads);
}

/* So that there are fewer than `most`. The lock is held. */
static void
close_unused(struct log_reads *reads, uint32_t most)
{
    uint32_t i;

    for (i = 0; i < CHAINS && reads->count >= most; i++) {
        struct log_file **at = &reads->chains[reads->hand++ % CHAINS];

        while (*at != NULL) {
            struct log_file *file = *at;

            if (file->users > 0) {
                at = &file->next;
                continue;
            }
            *at = file->next;
            reads->count--;
            close_file(file);
        }
    }
}

/* The lock is held. */
static struct log_file *
open_file(struct log_reads *reads, uint64_t id)
{
    struct log_file **chain = &reads->chains[id % CHAINS], *file;
    char name[LOG_DISK_NAME_ROOM];
    int fd;

    close_unused(reads, LOG_READS_FILES_MOST);
    log_disk_name(id, name);
    fd = openat(reads->dir_fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && errno == EMFILE && reads->count > 0) {
        close_unused(reads, reads->count);
        fd = openat(reads->dir_fd, name, O_RDONLY | O_CLOEXEC);
    }
    if (fd < 0) return NULL;
    file = mem_must_zero(sizeof(*file));
    file->id = id;
    file->fd = fd;
    file->next = *chain;
    *chain = file;
    reads->count++;
    return file;
}

struct log_file *
log_reads_take(struct log_reads *reads, uint64_t place, int *fd)
{
    uint64_t id = place >> 32;
    struct log_file *file;

    if (UNLIKELY(place >= LOG_READS_OTHER)) {
        *fd = reads->other.fd;
        return &reads->other;
    }
    lock_take(&reads->lock);
    file = reads->chains[id % CHAINS];
    while (file != NULL && file->id != id)
        file = file->next;
    if (file == NULL) file = open_file(reads, id);
    if (file != NULL) file->users++;
    lock_drop(&reads->lock);
    *fd = file != NULL ? file->fd : -1;
    return file;
}

void
log_reads_give(struct log_reads *reads, struct log_file *file)
{
    bool is_last;

    if (file == NULL || file == &reads->other) return;
    lock_take(&reads->lock);
    file->users--;
    is_last = file->is_gone && file->users == 0;
    lock_drop(&reads->lock);
    if (is_last) close_file(file);
}

size_t
log_reads_now(struct log_reads *reads, uint64_t place, char *out, size_t size)
{
    int fd;
    struct log_file *file = log_reads_take(reads, place, &fd);
    off_t at = (off_t)log_reads_offset(place);
    size_t done = 0;

    while (fd >= 0 && done < size) {
        ssize_t got = pread(fd, out + done, size - done, at + (off_t)done);

        if (got < 0 && errno == EINTR) continue;
        if (got <= 0) break;
        done += (size_t)got;
    }
    log_reads_give(reads, file);
    return done;
}

bool
log_reads_cached(struct log_reads *reads, uint64_t place, char *out,
                 size_t size)
{
#ifdef RWF_NOWAIT
    const struct iovec to = {out, size};
    int fd;
    struct log_file *file = log_reads_take(reads, place, &fd);
    ssize_t got = -1;

    if (fd >= 0)
        got = preadv2(fd, &to, 1, (off_t)log_reads_offset(place), RWF_NOWAIT);
    log_reads_give(reads, file);
    return got == (ssize_t)size;
#else
    (void)reads;
    (void)place;
    (void)out;
    (void)size;
    return false;
#endif
}

void
log_reads_forget(struct log_reads *reads, uint64_t id)
{
    struct log_file **at = &reads->chains[id % CHAINS], *file;

    lock_take(&reads->lock);
    while (*at != NULL && (*at)->id != id)
        at = &(*at)->next;
    file = *at;
    if (file != NULL) {
        *at = file->next;
        reads->count--;
        file->is_gone = true;
        if (file->users > 0) file = NULL; /* theirs */
    }
    lock_drop(&reads->lock);
    close_file(file);
}
