/*
 * shadow.h - remember what a copy of a large collection holds, as hashes, so
 * that a later copy can send only the difference.
 */
#ifndef CTL_MIGRATE_SHADOW_H
#define CTL_MIGRATE_SHADOW_H

#include "ctl/migrate/key_list.h"
#include "storage/rdb/item.h"

#include <sys/queue.h>

enum { SHADOW_BUCKETS = 8192 };

/* A range of a shadow's `names`. */
struct shadow_name {
    uint32_t at, size;
};

/* An element, or a stream's entry, group, consumer or pending entry. */
struct shadow_part {
    uint64_t identity, content; /* hashes */
    struct shadow_name name, group;
    enum rdb_item_kind kind;
    bool is_kept; /* for patch.c */
};

struct shadow {
    enum value_type type;
    bool is_usable;   /* it can be patched, and no part is missing */
    bool is_assumed;  /* a list whose middle was not read */
    uint64_t length;  /* elements or entries */
    uint64_t bytes;   /* of the value, roughly */
    struct buf parts; /* of a list, uint64_t; else struct shadow_part */
    struct buf names;
    struct shadow_name group, consumer; /* the last ones added */
};

/* Add an item; KEY starts again. Return its part, if it has one, which is valid
 * until the next call. KEY_END makes the parts searchable. */
const struct shadow_part *shadow_add(struct shadow *shadow,
                                     const struct rdb_item *item);
struct shadow_part *shadow_find(const struct shadow *shadow, uint64_t identity);
struct bytes shadow_text(const struct shadow *shadow, struct shadow_name name);
void shadow_deinit(struct shadow *shadow);

/* Shadows by key. At the memory limit, the least recently stored ones go. */
struct shadows {
    LIST_HEAD(shadow_bucket, shadow_entry) buckets[SHADOW_BUCKETS];
    TAILQ_HEAD(shadow_queue, shadow_entry) by_age;
    uint64_t bytes;
    struct key_name key; /* that shadows_observe() is reading */
    struct shadow next;
};

struct shadows *shadows_new(void);
void shadows_free(struct shadows *shadows);
/* Take over the shadow. That of a small value is dropped. */
void shadows_put(struct shadows *shadows, struct key_name key,
                 struct shadow *shadow);
/* Move the key's shadow to the caller. It is not usable if there is none. */
struct shadow shadows_take(struct shadows *shadows, struct key_name key);
void shadows_forget(struct shadows *shadows, struct key_name key);
/* An rdb_visitor for keys that are being copied whole. */
bool shadows_observe(void *shadows, const struct rdb_item *item);

#endif
