/*
 * spool.h - a queue of bytes between two threads, kept in a temporary file.
 *
 * The file has no name, lies in $TMPDIR or /var/tmp, and takes at most half of
 * the space that was free there. When it is full, the writer waits.
 */
#ifndef CTL_MIGRATE_SPOOL_H
#define CTL_MIGRATE_SPOOL_H

#include "ctl/migrate/failure.h"

#include <pthread.h>

struct spool {
    int fd;
    uint64_t capacity;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    uint64_t written, read; /* both start again at 0 when they meet */
    bool is_closed;
    int error; /* errno of a failed read or write */
};

/* Create such a file. Returns -1 after setting the failure. */
int spool_create_file(uint64_t *capacity, struct failure *failure);

bool spool_init(struct spool *spool, struct failure *failure);
/* No thread may be using it. */
void spool_deinit(struct spool *spool);
/* Wait up to `wait_ms` for space. Return how many bytes may be written now. */
size_t spool_space(struct spool *spool, int64_t wait_ms);
void spool_write(struct spool *spool, struct bytes data);
/* Wait up to `wait_ms` for data. Return its size, 0 if there is none yet, or -1
 * once the spool is closed and empty. */
int64_t spool_read(struct spool *spool, char *out, size_t size,
                   int64_t wait_ms);
void spool_close(struct spool *spool);
bool spool_is_closed(struct spool *spool);
/* $TMPDIR, or else /var/tmp. */
const char *spool_directory(void);

#endif
