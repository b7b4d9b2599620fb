/*
 * One descriptor for each segment that was read from, in a hash table. Readers
 * use them without holding a lock. A file that is removed takes its room on the
 * disk until its last reader is done with it, and no longer. A log may have
 * more segments than the process may have descriptors: some are closed in time.
 *
 * Each bucket has its own lock, so opening a file delays only the readers of a
 * few segments. No thread holds two of these locks.
 */
#include "system/os/disk/log_reads.h"

#include "base/lock.h"
#include "base/memory.h"
#include "system/os/disk/log_disk.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

enum { BUCKETS = 8192 };

struct log_file {
    struct log_file *next;
    uint64_t id;
    int fd;
    uint32_t users;
    bool is_gone; /* from the table: the last user closes it */
};

struct file_bucket {
    struct lock lock;
    struct log_file *first;
};

struct log_reads {
    int dir_fd;
    struct log_file other;        /* of no segment */
    _Atomic uint32_t count, most; /* of files in the buckets */
    _Atomic uint32_t hand;        /* the next bucket to close one of */
    struct file_bucket buckets[BUCKETS];
};

struct log_reads *
log_reads_new(int dir_fd)
{
    struct log_reads *reads = mem_must_zero(sizeof(*reads));

    reads->dir_fd = dir_fd;
    reads->most = LOG_READS_FILES_LEAST;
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

/* Return false if all files are in use. */
static bool
close_one(struct log_reads *reads)
{
    for (uint32_t i = 0; i < BUCKETS && reads->count > 0; i++) {
        struct file_bucket *bucket = &reads->buckets[reads->hand++ % BUCKETS];
        struct log_file **at = &bucket->first, *file;

        lock_take(&bucket->lock);
        while (*at != NULL && (*at)->users > 0)
            at = &(*at)->next;
        file = *at;
        if (file != NULL) *at = file->next;
        lock_drop(&bucket->lock);
        if (file == NULL) continue;
        reads->count--;
        close_file(file);
        return true;
    }
    return false;
}

static void
close_excess(struct log_reads *reads)
{
    while (reads->count > reads->most && close_one(reads))
        ;
}

void
log_reads_allow(struct log_reads *reads, uint32_t files)
{
    reads->most = files;
    close_excess(reads);
}

void
log_reads_free(struct log_reads *reads)
{
    if (reads == NULL) return;
    log_reads_allow(reads, 0);
    ASSERT(reads->count == 0);
    mem_free(reads);
}

/* The bucket's lock is held, so that log_reads_forget() cannot miss the file.
 */
static struct log_file *
open_file(struct log_reads *reads, struct file_bucket *bucket, uint64_t id)
{
    char name[LOG_DISK_NAME_ROOM];
    struct log_file *file;
    int fd;

    log_disk_name(id, name);
    fd = openat(reads->dir_fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return NULL;
    file = mem_must(sizeof(*file));
    *file = (struct log_file){.next = bucket->first, .id = id, .fd = fd};
    bucket->first = file;
    reads->count++;
    return file;
}

/* Without a file, *error is an errno. */
static struct log_file *
use_file(struct log_reads *reads, uint64_t id, int *error)
{
    struct file_bucket *bucket = &reads->buckets[id % BUCKETS];
    struct log_file *file;

    lock_take(&bucket->lock);
    file = bucket->first;
    while (file != NULL && file->id != id)
        file = file->next;
    if (file == NULL) file = open_file(reads, bucket, id);
    if (file != NULL) file->users++;
    *error = errno;
    lock_drop(&bucket->lock);
    return file;
}

struct log_file *
log_reads_take(struct log_reads *reads, uint64_t place, int *fd)
{
    struct log_file *file;
    int error;

    if (UNLIKELY(place >= LOG_READS_OTHER)) {
        *fd = reads->other.fd;
        return &reads->other;
    }
    do {
        file = use_file(reads, place >> 32, &error);
    } while (file == NULL && error == EMFILE && close_one(reads));
    close_excess(reads);
    *fd = file != NULL ? file->fd : -1;
    return file;
}

void
log_reads_give(struct log_reads *reads, struct log_file *file)
{
    struct lock *lock;
    bool is_last;

    if (file == NULL || file == &reads->other) return;
    lock = &reads->buckets[file->id % BUCKETS].lock;
    lock_take(lock);
    file->users--;
    is_last = file->is_gone && file->users == 0;
    lock_drop(lock);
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
    struct file_bucket *bucket = &reads->buckets[id % BUCKETS];
    struct log_file **at = &bucket->first, *file;

    lock_take(&bucket->lock);
    while (*at != NULL && (*at)->id != id)
        at = &(*at)->next;
    file = *at;
    if (file != NULL) {
        *at = file->next;
        reads->count--;
        file->is_gone = true;
        if (file->users > 0) file = NULL; /* theirs */
    }
    lock_drop(&bucket->lock);
    close_file(file);
}
