/*
 * disk_tier.h - keep cold values only in the commit log when memory is full.
 *
 * A function that takes a key requires its slot's lock unless it says
 * otherwise.
 */
#ifndef STORAGE_PERSIST_DISK_TIER_H
#define STORAGE_PERSIST_DISK_TIER_H

#include "storage/object/mapped_heap.h"
#include "storage/store/tier.h"

struct cold_load;

/* Access to the disk. The callbacks run on any thread, with a slot locked. */
struct disk_tier_io {
    /* Read up to `size` bytes of the log at `place`. Return the number read. */
    size_t (*read)(void *self, uint64_t place, char *out, size_t size);
    void *self;
    /* Read all `size` bytes if that needs no wait. May be NULL. */
    bool (*read_cached)(void *self, uint64_t place, char *out, size_t size);
    /* A mapped file for the headers of values on disk, used once they take half
     * of the object memory. `grow` may be NULL. */
    struct mapped_heap_memory heads;
    /* Return true if that memory is paged out, and set the place to read in
     * order to page it in. Receives heads.self. May be NULL. */
    bool (*is_out)(void *self, const void *at, size_t size, uint64_t *place);
};

/* Enable the disk tier, or replace its callbacks. No slot lock may be held. */
void disk_tier_attach(struct store *store, const struct disk_tier_io *io);

/* ---- reading ahead of a command ---- */

struct disk_extent {
    uint64_t place;
    uint32_t bytes;
    bool is_collection; /* it is read in pieces; `place` is that of the first */
};

/* Return true, and what to read, if the key's value is on disk. */
bool disk_tier_locate(struct store *store, const struct store_key *key,
                      struct disk_extent *extent);
/* Return true, and what to read, if looking up the key would wait for a
 * paged-out header: its own, or that of another key with the same tag. */
bool disk_tier_locate_header(struct store *store, const struct store_key *key,
                             struct disk_extent *extent);
/* Load the key's value if it is on disk, waiting if necessary. Return false if
 * it is damaged or memory runs out. */
bool disk_tier_fetch(struct store *store, const struct store_key *key,
                     int64_t wall_ms);
/* The same, but return false unless the value is small and in the page cache.
 */
bool disk_tier_fetch_cached(struct store *store, const struct store_key *key,
                            const struct disk_extent *extent);
/* Install the bytes that an asynchronous read returned, unless the key has
 * changed. Returns like disk_tier_fetch. Takes the slot's lock itself. */
bool disk_tier_finish_fetch(struct store *store, const struct store_key *key,
                            const struct disk_extent *extent,
                            struct bytes bytes);

/* Find the object's value in what was read at its place. Return false if it is
 * damaged, compressed or of another version. */
bool disk_tier_plain_value(const struct object *object, struct bytes read,
                           struct bytes *value);

/* Start reading a collection in pieces. Return false if it is no longer cold.
 * These two take the slot's lock themselves; finishing returns like
 * cold_load_finish. */
bool disk_tier_begin_load(struct store *store, const struct store_key *key,
                          struct cold_load *load);
bool disk_tier_finish_load(struct store *store, const struct store_key *key,
                           struct cold_load *load);

enum { DISK_TIER_BUFFER_BYTES = 16 * 1024 };

/* Storage for a temporary object that has a value but no key. */
struct disk_tier_buffer {
    alignas(struct object) char head[sizeof(struct object)];
    uint32_t key_bytes, value_bytes; /* the lengths of a wide object */
    char value[DISK_TIER_BUFFER_BYTES];
};

/* For a read-only command: read the value into `room` and leave it on disk.
 * Return NULL if it is not on disk, the read would wait, or the value deserves
 * memory because memory is free or it was read recently. */
struct object *disk_tier_read_through(struct store *store,
                                      const struct store_key *key,
                                      struct disk_tier_buffer *room,
                                      int64_t wall_ms);

/* ---- for recovery, compaction and footers ---- */

/* Drop the entry's value from memory. Return false if it must stay. */
bool disk_tier_spill(struct store *store, struct found *found);

/* While store_tier_is_busy(), log about `bytes` more of the collection that is
 * to leave memory. For the thread that compacts; no slot lock may be held. */
void disk_tier_step(struct store *store, uint64_t bytes);

enum { DISK_TIER_HEADER_MAX = 16 + 32 + 255 + 4 };

/* Build in `out` the object that refers to the image at `place`. Return no
 * bytes if that value cannot stay on disk. */
struct bytes disk_tier_header_image(struct bytes image, size_t key_bytes,
                                    uint64_t place,
                                    char out[DISK_TIER_HEADER_MAX]);
/* Like entry_put_image, but leave the value on disk. Return false, and change
 * nothing, if that is impossible or memory runs out. */
bool disk_tier_put_header(struct store *store, struct found *found,
                          const struct store_key *key, struct bytes image,
                          uint64_t place);
/* Append an object whose value is on disk to the log again. `bytes` is its
 * image, or empty to read it. Return the bytes appended, or 0 if it is
 * unreadable or memory runs out. */
uint64_t disk_tier_relog(struct store *store, uint32_t slot,
                         struct object *object, struct bytes bytes);

#endif
