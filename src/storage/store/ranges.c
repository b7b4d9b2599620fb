/*
 * List and digest a slot's entries by hash range, for anti-entropy. Entries are
 * visited one window of tags at a time, because tags are ordered like hashes.
 */
#include "storage/store/state.h"

#include "storage/object/codec.h"
#include "storage/store/entry.h"
#include "storage/store/lookup.h"
#include "storage/store/replicate.h"
#include "storage/store/slot.h"
#include "storage/store/table.h"

/* ---- windows ---- */

enum { WINDOW = 24 }; /* entries that a window should hold */

struct window {
    struct table *table;
    uint32_t from, to; /* tags */
    uint64_t next;     /* hash at which the next one begins; 0: the end */
};

/* The window that hash `from` lies in, up to about `wanted` entries. */
static struct window
window_at(struct slot *slot, uint64_t from, uint32_t wanted)
{
    struct window window = {.table = slot_table_of(slot, from)};
    uint32_t depth = window.table->depth;
    uint64_t step = 0x10000, start;

    window.from = hash_tag(from, depth);
    if (window.table->used > wanted)
        step = (uint64_t)wanted * 0x10000 / window.table->used;
    if (step == 0) step = 1;
    if (step > 0x10000u - window.from) step = 0x10000u - window.from;
    window.to = window.from + (uint32_t)step;
    start = depth > 0 ? from >> (64 - depth) << (64 - depth) : 0;
    /* past the last tag of the last table this is 2^64, that is 0 */
    window.next = window.to < 0x10000
                      ? start + ((uint64_t)window.to << (48 - depth))
                  : depth > 0 ? start + (UINT64_C(1) << (64 - depth))
                              : 0;
    return window;
}

/* ---- lists ---- */

struct listing {
    const struct store *store;
    struct store_entry *out;
    uint32_t count, first, room; /* first: of this window, in `out` */
    uint64_t from;
    bool is_cut; /* entries above the last one of `out` were left out */
};

static uint32_t
record_bytes(const struct object *object)
{
    enum { HEAD = 48 }; /* kind, flags, lengths, stamps */
    size_t size = object_key(object).size + codec_value_bytes(object) +
                  object_external_bytes(object) + object_siblings(object).size +
                  HEAD;

    return size > UINT32_MAX ? UINT32_MAX : (uint32_t)size;
}

/* Into the order; the largest goes if there are too many. */
static void
list_entry(void *context, struct object *object)
{
    struct listing *listing = context;
    struct store_entry entry = {.hash =
                                    lookup_object_hash(listing->store, object)};
    uint32_t at = listing->count;

    if (entry.hash < listing->from) return;
    if (listing->count == listing->room) {
        listing->is_cut = true;
        if (at == listing->first || listing->out[at - 1].hash <= entry.hash)
            return;
        at--;
    } else {
        listing->count++;
    }
    entry.version =
        hash_mix(object_version(object), entry_content_check(object));
    entry.newest = object_newest(object);
    entry.bytes = record_bytes(object);
    entry.is_tombstone = object->flags & OBJECT_TOMBSTONE;
    for (; at > listing->first && listing->out[at - 1].hash > entry.hash; at--)
        listing->out[at] = listing->out[at - 1];
    listing->out[at] = entry;
}

uint32_t
store_entries(struct store *store, uint32_t slot_at, uint64_t from,
              uint32_t room, struct store_entry *out, uint64_t *next)
{
    struct slot *slot = &store->slots[slot_at];
    struct listing listing = {
        .store = store, .out = out, .room = room, .from = from};

    ASSERT(room > 0);
    *next = 0;
    while (slot->used > 0) {
        struct window window = window_at(slot, from, WINDOW);
        uint32_t before = listing.count;

        listing.first = before;
        table_visit_tags(window.table, window.from, window.to, list_entry,
                         &listing);
        if (listing.is_cut) {
            /* a window that does not fit waits; one that never would is torn */
            if (before > 0) {
                listing.count = before;
                *next = from;
            } else {
                *next = out[listing.count - 1].hash + 1;
            }
            break;
        }
        if (window.next == 0) break;
        from = listing.from = window.next;
        if (listing.count == room) {
            *next = from;
            break;
        }
    }
    return listing.count;
}

struct range {
    const struct store *store;
    uint64_t from, to, digest;
    uint32_t count;
};

static void
add_to_range(void *context, struct object *object)
{
    struct range *range = context;
    uint64_t hash = lookup_object_hash(range->store, object);

    if (hash < range->from || (range->to > 0 && hash >= range->to)) return;
    range->digest ^= entry_digest(hash, object);
    range->count++;
}

uint64_t
store_range_digest(struct store *store, uint32_t slot_at, uint64_t from,
                   uint64_t to, uint32_t *count)
{
    struct slot *slot = &store->slots[slot_at];
    struct range range = {.store = store, .from = from, .to = to};

    while (slot->used > 0 && (to == 0 || from < to)) {
        struct window window = window_at(slot, from, UINT32_MAX);

        table_visit_tags(window.table, window.from, window.to, add_to_range,
                         &range);
        from = window.next;
        if (from == 0) break;
    }
    if (count != NULL) *count = range.count;
    return range.digest;
}

uint32_t
store_slot_entries(const struct store *store, uint32_t slot)
{
    return store->slots[slot].used;
}
