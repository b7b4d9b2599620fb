/*
 * replay.h - apply the commands of a replication stream to the ring.
 *
 * A command is sent once. Whenever it may not have had the effect that it had
 * on the source, its keys are copied again (recopy.h):
 *
 *   - Its reply is an error or is lost. That includes UNCERTAIN, and commands
 *     and options that Kula lacks.
 *   - A key may have expired in the ring while the command was on its way. A
 *     replica would wait for the source's DEL, but the ring follows its clock.
 *     So PTTL precedes commands on keys that have ever had an expiry time.
 *   - It uses keys that it does not name, or a relative time long after the
 * fact.
 */
#ifndef CTL_MIGRATE_REPLAY_H
#define CTL_MIGRATE_REPLAY_H

#include "ctl/migrate/recopy.h"

/* Must not be moved. */
struct replay {
    struct source *source;
    struct pipeline *ring;
    struct recopy recopy;
    bool owns_ring; /* all its keys come from this source, so it may be flushed
                     */
    bool is_late;   /* the commands are more than a second old */
    uint64_t db;
    uint64_t command_count, other_problems;
    int64_t
        last_write_ms; /* when a command was seen that no expiry can cause */
    uint8_t *expiring; /* a Bloom filter of names */
    /* the batch */
    struct key_list keys;
    struct buf commands;
    int64_t sent_ms, least_ttl_ms;
};

enum replay_result { REPLAY_OK, REPLAY_FAILED, REPLAY_NEEDS_SNAPSHOT };

void replay_init(struct replay *replay, struct source *source,
                 struct pipeline *ring, struct key_report *skipped);
void replay_deinit(struct replay *replay);

/* An rdb_visitor that must see the snapshot. */
bool replay_observe(void *replay, const struct rdb_item *item);
/* Take the command that ends at `offset`. */
enum replay_result replay_add(struct replay *replay, const struct bytes *args,
                              uint32_t count, int64_t offset);
/* Send the batch. Some keys may stay WANTED. Returns false after setting the
 * failure. */
bool replay_flush(struct replay *replay);

#endif
