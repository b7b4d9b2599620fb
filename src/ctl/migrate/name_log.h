/*
 * name_log.h - a list of keys in a temporary file like that of spool.h.
 */
#ifndef CTL_MIGRATE_NAME_LOG_H
#define CTL_MIGRATE_NAME_LOG_H

#include "ctl/migrate/fetch.h"
#include "storage/rdb/output.h"

struct name_log {
    struct failure *failure;
    int fd;
    uint64_t size, capacity;
    struct rdb_output unwritten;
    uint64_t *recent; /* hashes that keep most names from repeating */
};

/* The functions return false after setting the failure. */
bool name_log_open(struct name_log *log, struct failure *failure);
/* Also accepts zeroed memory. */
void name_log_close(struct name_log *log);
bool name_log_add(struct name_log *log, const struct key_name *keys,
                  uint32_t count);
/* Visit the keys that were added before the call. The visitor may add more. */
bool name_log_each(struct name_log *log, fetch_key_visitor *visit,
                   void *context);
/* Return the log's end. Any name that is added later is stored after it. */
uint64_t name_log_mark(struct name_log *log);
bool name_log_drop_before(struct name_log *log, uint64_t mark);

#endif
