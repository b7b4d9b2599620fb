/* Numbered values for tests of compression, used under their slots' locks. */
#ifndef UNIT_STORE_PAGES_H
#define UNIT_STORE_PAGES_H

#include "base/err.h"
#include "base/rng.h"
#include "make.h"

enum { PAGE_BYTES = 4000, PAGE_NOISE = 800, PAGES_LIMIT = 16 * 1024 * 1024 };

static inline struct store_key
page_key(const struct store *store, const uint32_t *number)
{
    return store_key(store, 0, bytes_of(number, sizeof(*number)));
}

/* It shrinks to little more than `noise` bytes. */
static inline struct bytes
page_text(uint32_t number, size_t noise, uint64_t out[PAGE_BYTES / 8])
{
    struct rng rng = {number};

    memset(out, 'x', PAGE_BYTES);
    for (size_t i = 0; i < noise / 8; i++)
        out[i] = rng_next(&rng);
    return bytes_of(out, PAGE_BYTES);
}

/* As SET. Return false if it is refused. */
static inline bool
page_write(struct store *store, uint32_t number, size_t noise)
{
    struct store_key key = page_key(store, &number);
    uint64_t text[PAGE_BYTES / 8];
    int err = store_make_room(store, PAGE_BYTES, WALL);

    if (err != ERR_OK) return false;
    store_lock(store, key.slot);
    err = store_put_plain(store, &key, page_text(number, noise, text), WALL);
    store_unlock(store, key.slot);
    return err == ERR_OK;
}

/* Return true if the page is there, as written with PAGE_NOISE. */
static inline bool
page_read(struct store *store, uint32_t number, enum store_touch touch)
{
    struct store_key key = page_key(store, &number);
    uint64_t text[PAGE_BYTES / 8];
    const struct object *object;
    bool is_right;

    store_lock(store, key.slot);
    object = store_get(store, &key, touch, WALL);
    is_right =
        object != NULL &&
        bytes_equal(object_value(object), page_text(number, PAGE_NOISE, text));
    store_unlock(store, key.slot);
    return is_right;
}

#endif
