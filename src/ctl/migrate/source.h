/*
 * source.h - an ordinary connection to the Redis server that is being migrated.
 */
#ifndef CTL_MIGRATE_SOURCE_H
#define CTL_MIGRATE_SOURCE_H

#include "ctl/migrate/key_list.h"
#include "ctl/migrate/pipeline.h"

struct sentinels;

/* Must not be moved. */
struct source {
    struct ctl ctl; /* owns its texts if is_source */
    struct pipeline pipeline;
    bool has_exact_expiry; /* Redis 7 or later; else times are relative */
    bool is_cluster, is_valkey, is_sentinel;
    struct sentinels *sentinels; /* owned; NULL unless the URL names one */
    uint64_t failovers;   /* how often they have changed the address in `ctl` */
    int64_t version;      /* of Redis or Valkey: 100 * major + minor */
    bool is_kula;         /* a whole ring, whose other nodes can take over */
    struct buf commands;  /* the cache of source_find_keys() */
    struct buf processes; /* after source_pin(): hashes of their identities */
    int64_t pinned_ms;
    uint64_t history; /* after source_pin(): the hash of master_replid */
    bool is_replica, is_link_down; /* at the last pin or check */
    /* Of a pinned ring. */
    uint64_t state; /* a hash of how its members were at checked_ms */
    int64_t checked_ms;
    uint64_t upheavals; /* changes of that, which can lose notifications */
    uint64_t losses;    /* of pinned processes, whose nodes may be behind */
    bool is_doubted;    /* all copies of some keys may have been lost */
    /* Optional. Return true if such a ring still has its keys. */
    bool (*has_kept_keys)(void *context);
    void *context;
    uint32_t batch_keys; /* for source_read.c */
};

/* The functions return false after setting the failure. source_close() must
 * follow in any case. The verb's words are the URL and, if that names a
 * Sentinel, perhaps the name of a master. */
bool source_open(struct source *source, const struct ctl *ctl,
                 struct failure *failure);
/* The two ends of an export: the ring of the command line, and the server whose
 * keys are read back. */
bool source_open_ring(struct source *source, const struct ctl *ctl,
                      struct failure *failure);
bool source_open_target(struct source *source, const struct ctl *ctl,
                        struct failure *failure);
void source_close(struct source *source);

/* While this is on, the source's address follows its Sentinels, if it has any.
 * No other thread may use the source then. */
void source_follow_failovers(struct source *source, bool is_on);
/* Return `failovers`, after asking a Sentinel if they are followed. */
uint64_t source_count_failovers(struct source *source);
/* Return NULL if the source has no Sentinels, or they confirm that it is the
 * master. Otherwise return the reason for doubt. */
const char *source_doubt_master(struct source *source, bool needs_majority);
/* Return true if the source has taken over from the master with this
 * replication ID, and so has most of its data. */
bool source_succeeds(struct source *source, const char *id);
/* Return true if Sentinels watch the source. */
bool source_is_watched(struct source *source);

/* Get the offset of the end of the replication stream. */
bool source_offset(struct source *source, int64_t *offset);
/* Find out whether the source is writing a snapshot or an append-only file. */
bool source_is_saving(struct source *source, bool *is_saving);
/* Find out whether the source is a replica that has lost its primary. */
bool source_is_link_down(struct source *source, bool *is_down);
/* From now on, fail if a reconnection finds that the source has restarted or
 * failed over: it may have lost its keys, and SCAN cursors are invalid. A ring
 * has restarted if all its nodes have, before any was back in sync. */
bool source_pin(struct source *source);
/* Fail if replication has replaced the data of a pinned source, as when its
 * primary restarts empty. That breaks no connection. Success vouches for the
 * reads before the call. For a ring, this keeps track of its members. */
bool source_check_history(struct source *source);
/* Add the keys that a command names. */
bool source_find_keys(struct source *source, uint64_t db,
                      const struct bytes *args, uint32_t count,
                      struct key_list *keys);

#endif
