/*
 * lean_state.h - the data of lean.c, lean_exchange.c and lean_retained.c.
 */
#ifndef CLUSTER_REPLICATION_HOST_LEAN_LEAN_STATE_H
#define CLUSTER_REPLICATION_HOST_LEAN_LEAN_STATE_H

#include "base/hash_index.h"
#include "cluster/member/ring_view.h"
#include "cluster/replication/host/local_set.h"
#include "storage/store/stubs.h"

/* A younger value has all its copies, so a busy key costs nothing extra. */
enum { LEAN_AGE_MS = 1000 };

struct lean_cursor {
    uint32_t slot;
    uint64_t hash;
    uint64_t conditions; /* under which the slot's scan began; 0: it lacks a
                            value */
};

struct lean_slot {
    uint64_t checked; /* the conditions of a scan that found every value */
    uint64_t map;     /* identifies the map that the next two come from */
    uint64_t lists;   /* lean_owner_lists() */
    uint32_t rank;    /* of this node */
};

struct lean {
    struct sets *sets;
    struct store *store;
    const struct ring_view *view;
    uint64_t rankings; /* calls of lean_holders(), for tests */

    /* lean.c */
    struct lean_slot *slots; /* owned; NULL until the first scan */
    struct lean_cursor sweep, fill;
    bool is_filling; /* a slot is unchecked */
    int64_t fill_ms;
    struct buf found; /* struct lean_value */

    /* lean_exchange.c */
    struct hash_index queries;
    uint64_t last_id;
    uint32_t fills;      /* queries for values that no command waits for */
    uint64_t fill_bytes; /* of those values */
    bool has_advanced;   /* such a query has filled or lost its value */
    bool has_vouched; /* another node may have dropped a value for this one */
    struct buf message;

    /* lean_retained.c */
    struct hash_index retained;
    uint64_t retained_bytes;
};

/* Return the present set's copy of a slot if it is settled and has no
 * provisional writes. Otherwise return NULL. */
static inline struct local_set *
lean_settled_copy(const struct lean *lean, uint32_t slot)
{
    const struct generation *present = &lean->sets->present;
    struct local_set *local =
        present->views[present->table->of_slot[slot]].local;

    return local != NULL && !local->has_provisional &&
                   local_set_is_settled(local)
               ? local
               : NULL;
}

/* The slot's present or target owners, by rank. */
static inline struct ring_list
lean_holders(struct lean *lean, uint32_t slot, bool is_target)
{
    const struct ring_map *map = ring_view_map(lean->view);

    lean->rankings++;
    return ring_map_holders(
        map, is_target ? ring_map_target(map, slot) : ring_map_list(map, slot),
        slot);
}

/* Nodes agree on every rank in a slot if they agree on this. */
static inline uint64_t
lean_owner_lists(struct lean *lean, uint32_t slot)
{
    return (uint64_t)lean_holders(lean, slot, false).hash << 32 |
           lean_holders(lean, slot, true).hash;
}

static inline int64_t
lean_age_ms(const struct lean *lean, struct value_id id)
{
    return sets_stamp_ms(lean->sets) - stamp_wall_ms(id.stamp);
}

/* Removing a link can resize the index, so a visit lists them all first. */
static inline size_t
lean_list_links(const struct hash_index *index, struct buf *links)
{
    for (size_t i = 0; i < index->bucket_count; i++) {
        for (void *link = index->buckets[i]; link != NULL;
             link = ((struct hash_link *)link)->next)
            buf_must_add(links, &link, sizeof(link));
    }
    return index->count;
}

static inline void *
lean_link_at(const struct buf *links, size_t at)
{
    ASSERT(links->data != NULL);
    return ((void **)(void *)links->data)[at];
}

#endif
