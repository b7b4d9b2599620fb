/*
 * source_read.h - list and read the source's keys with ordinary commands.
 *
 * No transaction or script is used, so a source above maxmemory can be read.
 * The functions return false after setting the failure.
 */
#ifndef CTL_MIGRATE_SOURCE_READ_H
#define CTL_MIGRATE_SOURCE_READ_H

#include "ctl/migrate/fetch.h"
#include "ctl/migrate/source.h"

/* The replication offsets between which a key was read. */
struct source_span {
    int64_t first, last;
};

enum source_place {
    SOURCE_PRESENT,
    SOURCE_ABSENT,
    SOURCE_ELSEWHERE, /* the slot belongs to another node of the cluster */
};

/* As fetch_scan(), but also for databases that Kula lacks. Keys can repeat. */
bool source_scan(struct source *source, fetch_key_visitor *visit,
                 void *context);
/* As fetch_values(); sets fetch->server. A value that cannot be decoded is
 * discarded and visited as SKIPPED. A redirection is a failure. `spans` is NULL
 * or gets one element per key. */
bool source_fetch(struct source *source, struct fetch *fetch,
                  const struct key_name *keys, uint32_t count,
                  struct source_span *spans);
bool source_locate(struct source *source, const struct key_name *keys,
                   uint32_t count, enum source_place *places);

#endif
