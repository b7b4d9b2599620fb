/*
 * layout.h - how a collection is held in memory, and its lifetime.
 *
 * Command handlers do not need this; they use collection.h.
 */
#ifndef STORAGE_TYPES_LAYOUT_H
#define STORAGE_TYPES_LAYOUT_H

#include "base/buf.h"
#include "storage/types/collection.h"
#include "storage/types/tree.h"
#include "storage/version/stamp.h"

/* The contents of TYPE_BYTES; shared like a tree node. */
struct blob {
    struct tree_node node;
    size_t size, room;
    struct buf *undo;    /* see byte_string_begin_undo() */
    uint8_t written[64]; /* a bit for each MiB that may not be all zeros */
    char data[];
};

/* The recent writes to a map that must merge by element; see overlay.h. */
struct overlay {
    struct tree marks;
    struct stamp base;                /* the last fenced write */
    struct stamp unmarked;            /* the last write that has no marks */
    struct stamp floor;               /* a concurrent deletion of the key */
    struct stamp newest;              /* of all marks and the floor */
    uint64_t digest;                  /* of the unfenced marks */
    int64_t shield_bytes, mark_bytes; /* its parts of the pool's */
    uint32_t unfenced_count;
    uint32_t hand; /* rank at which expired shields are sought */
};

/* Where the commit log has the present image; see
 * store/collections/cold_collection.h. */
struct logged_image {
    size_t size;
    char pieces[];
};

/* The numbers are part of the log and bus formats. */
enum change_mode {
    CHANGE_FENCED,     /* ordered by the log */
    CHANGE_MARKED,     /* likewise, but other owners may be writing too */
    CHANGE_UNFENCED,   /* provisional */
    CHANGE_UNSHIELDED, /* like MARKED, but there is no space for more shields */
};

/* The write in progress. */
struct change {
    enum change_mode mode;
    struct stamp stamp;
    struct buf *ops; /* receives the operations; NULL: not recorded */
    bool is_changed;
    uint64_t operation_count;
    uint64_t renewal_count; /* the operations that changed only an expiry */
};

struct collection {
    struct pool *pool;
    struct tree elements; /* in rank order */
    struct tree index;    /* sorted set: by name; hash: by expiry time */
    struct blob *blob;
    struct overlay *overlay;
    struct logged_image *logged; /* not part of a snapshot */
    struct change *change;       /* NULL while an image is loaded */
    struct stamp stamp;          /* of the newest write */
    struct stamp horizon;        /* unfenced writes up to here are obsolete */
    int64_t expire_ms;           /* of the key; 0: never */
    int64_t now_ms; /* hash fields that expired before this are hidden */
    uint32_t
        reported_tick; /* local to a node: store/collections/field_expiry.h */
    uint8_t type;      /* enum value_type */
    bool is_hashed;    /* a map that has outgrown one leaf */
    bool has_failed : 1;
};

static inline bool
type_is_map(uint32_t type)
{
    return type >= TYPE_HASH && type <= TYPE_ZSET;
}

/* Return true if elements are addressed by rank alone, as in a list. */
static inline bool
type_is_ranked(uint32_t type)
{
    return type == TYPE_LIST || type == TYPE_JSON;
}

/* Return true if elements have values and are sorted by name, as in a stream.
 */
static inline bool
type_is_sorted_by_name(uint32_t type)
{
    return type == TYPE_STREAM || type == TYPE_BLOOM;
}

static inline bool
type_has_pairs(uint32_t type)
{
    return type == TYPE_HASH || type_is_sorted_by_name(type);
}

/* Change sets and images have three bits for the type. For a higher number
 * these are 0, and the next byte holds it. */
static inline uint32_t
type_short_code(uint32_t type)
{
    return type < 8 ? type : 0;
}

void layout_init(struct collection *collection, struct pool *pool,
                 enum value_type type);
void layout_deinit(struct collection *collection);
/* Make `to` a snapshot of `from` in O(1). */
void layout_share(struct collection *to, const struct collection *from);
/* Move a collection into a block of the pool, leaving `from` empty. */
struct collection *layout_move_to_heap(struct collection *from);
void layout_destroy(struct collection *collection); /* NULL is fine */

/* How far layout_evacuate() has come. Zero is the start. */
struct layout_position {
    uint32_t tree;
    uint64_t rank;
};

/* Defragment a collection that is in a block of the pool, as tree_evacuate()
 * does. *collection and its blob may get new addresses. */
bool layout_evacuate(struct collection **collection,
                     struct layout_position *position, int64_t *budget);

/* Update the pool's estimates of the memory that all marks cost, and shields
 * alone, after a change to the overlay's marks. */
void layout_count_shields(struct collection *collection);
/* Take the overlay out of the second estimate until the next change. */
void layout_discount_shields(struct collection *collection);

void layout_drop_overlay(struct collection *collection);
void layout_drop_logged(struct collection *collection);
void layout_drop_blob(struct collection *collection);

/* Return true if the elements fit one leaf and need no index. */
bool layout_is_small(const struct collection *collection);
/* Return true if a small map has no space for an entry of this size. */
bool layout_is_outgrown(const struct collection *collection, size_t size);
/* Estimate the memory in use. */
uint64_t layout_memory(const struct collection *collection);
/* The key under which a hashed map keeps `name`. */
struct tree_key layout_hashed_key(const struct collection *collection,
                                  struct bytes name);
/* A key that sorts by `number` first. */
static inline struct tree_key
layout_number_key(uint64_t number, struct bytes name)
{
    struct tree_key key = {.head_size = 8, .name = name};

    bytes_put_little(key.head, __builtin_bswap64(number), 8);
    return key;
}

/* Skip the first `size` bytes, or all if there are fewer. */
static inline struct bytes
layout_after(struct bytes bytes, size_t size)
{
    if (bytes.size <= size) return bytes_of("", 0);
    return bytes_of(bytes.data + size, bytes.size - size);
}

#endif
