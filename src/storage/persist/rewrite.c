/*
 * For each slot, write its floors and horizons, then its entries. If
 * the log may have missed a deletion, finish with the names of all its keys.
 */
#include "storage/persist/rewrite.h"

#include "storage/object/codec.h"
#include "storage/persist/disk_tier.h"
#include "storage/persist/journal.h"
#include "storage/persist/journal_format.h"
#include "storage/persist/relog.h"
#include "storage/store/collections/preload.h"
#include "storage/store/entry.h"
#include "storage/store/observer.h"
#include "storage/store/reclaim.h"
#include "storage/store/shed.h"
#include "storage/store/slot.h"

#include <stdlib.h>

enum {
    NAMES_MOST = 64 * 1024, /* approximate limit for one NAMES frame */
    ENTRIES_AT_ONCE = 8,    /* entries written between checks of the budget */
    TAGS = 0x10000,         /* distinct tags in a table */
    SLOT_BYTES = 64,        /* what visiting a slot costs, even an empty one */
    WAITS_MOST = 10,        /* retries for values that cannot be read */
};

/* Where a slot's hashes end, by their leading 32 bits. */
#define HASHES_END (UINT64_C(1) << 32)

struct writer {
    struct store *store;
    uint32_t slot;
    uint64_t since; /* log_rewrite's */
    uint64_t bytes;
    bool is_short;   /* of room, or of what was read: the rest is for later */
    uint32_t unread; /* values on disk that could not be read */
};

static bool
has_room(struct writer *writer, const struct object *object)
{
    if (!writer->is_short)
        writer->is_short = !journal_has_room(writer->store, object);
    return !writer->is_short;
}

/* Even if it has expired: as long as there is an entry, its place is one. */
static void
write_one(void *context, struct object *object)
{
    struct writer *writer = context;

    writer->bytes += LOG_FRAME_BYTES; /* looking costs, too */
    if (object_place(object) >= writer->since || !has_room(writer, object))
        return;
    if (!(object->flags & OBJECT_PLACED)) /* older than the log */
        object = entry_add_place(writer->store, writer->slot, object);
    if (relog_defer(writer->store, writer->slot, object)) {
        writer->is_short = true;
        return;
    }
    if (object_location(object) == LOCATION_DISK) {
        uint64_t bytes = disk_tier_relog(writer->store, writer->slot, object,
                                         bytes_of(NULL, 0));

        writer->bytes += bytes;
        writer->unread += bytes == 0;
        return;
    }
    observer_write(writer->store, writer->slot, object);
    writer->bytes += codec_logged_bytes(object);
}

static void
prefetch_one(void *, struct object *object)
{
    PREFETCH(object);
    PREFETCH((char *)object + 64);
}

/* A few entries of a table, by their tags; returns where the next begin. */
static uint64_t
write_some(struct writer *writer, uint64_t from)
{
    const struct table *table =
        slot_table_of(&writer->store->slots[writer->slot], from << 32);
    uint32_t depth = table->depth;
    uint32_t tag = hash_tag(from << 32, depth);
    uint32_t next = tag + TAGS / (table->used / ENTRIES_AT_ONCE + 1);

    if (next > TAGS) next = TAGS;
    table_visit_tags(table, tag, next, prefetch_one, NULL);
    table_visit_tags(table, tag, next, write_one, writer);
    return ((from >> (16 - depth)) + next - tag) << (16 - depth);
}

/* What a slot in a ring has besides its entries. */
static void
write_facts(struct store *store, uint32_t slot, bool is_alone)
{
    const uint16_t slots[1] = {(uint16_t)slot};
    struct stamp evicted = store_evicted(store, slot), forgotten;
    struct db_floor floors[FLOORS_MAX];
    uint32_t count = floors_list(store, slot, floors);

    if (store->ring == NULL) return;
    forgotten.bits = store->ring->slots[slot].logged;
    journal_group_begin(store, slots, 1);
    if (is_alone) observer_wipe(store, slot, OBSERVER_WIPE_FLOORS);
    for (uint32_t i = 0; i < count; i++)
        observer_floor(store, slot, (int32_t)floors[i].db, floors[i].stamp);
    if (evicted.bits > 0) observer_evicted_through(store, slot, evicted);
    if (forgotten.bits > 0 || shed_through(store, slot).bits > 0)
        observer_forgotten_through(store, slot, forgotten);
    journal_group_end(store, slots, 1);
}

struct listing {
    struct buf payload;
    uint64_t first, last; /* leading 32 bits */
};

static void
list_one(void *context, struct object *object)
{
    struct listing *listing = context;
    uint64_t name = journal_name(object), lead = name >> 32;

    if (lead >= listing->first && lead <= listing->last)
        wire_put_u64(&listing->payload, name);
}

static int
compare_names(const void *left, const void *right)
{
    uint64_t a = bytes_little(left, 8), b = bytes_little(right, 8);

    return a < b ? -1 : a > b;
}

/* Some NAMES_MOST of a slot's, from `from` on; returns where the next begin.
 * Tables are in another order, so each time all of them are looked through. */
static uint64_t
write_names(struct store *store, uint32_t slot_at, uint64_t from)
{
    struct slot *slot = &store->slots[slot_at];
    struct log_frame frame = {.slot = (uint16_t)slot_at, .kind = JOURNAL_NAMES};
    struct listing listing = {.first = from};
    uint64_t share = HASHES_END / (slot->used / NAMES_MOST + 1) + 1;
    uint64_t next = min_u64(from + share, HASHES_END);
    uint32_t i;

    listing.last = next - 1;
    wire_put_u32(&listing.payload, (uint32_t)from);
    wire_put_u32(&listing.payload, (uint32_t)listing.last);
    for (i = 0; i < slot_table_count(slot);) {
        const struct table *table = slot_table(slot, i);

        table_visit_tags(table, 0, TAGS, list_one, &listing);
        i += 1u << (dir_bits(slot) - table->depth);
    }
    frame.payload = buf_bytes(&listing.payload);
    qsort(listing.payload.data + 8, frame.payload.size / 8 - 1, 8,
          compare_names);
    (void)journal_append(store, &frame);
    buf_deinit(&listing.payload);
    return next;
}

/* After a rewrite the only copy of a value goes with its segment. A disk in
 * trouble, or a lack of descriptors or memory, may pass: so it waits, but not
 * for ever, as what is damaged stays so. Of a slot alone nothing goes. */
static void
judge_unread(struct writer *writer, struct log_rewrite *rewrite)
{
    if (writer->unread == 0 || rewrite->is_alone) return;
    if (rewrite->waits < WAITS_MOST) {
        rewrite->waits++;
        rewrite->is_waiting = writer->is_short = true;
    } else if (!writer->is_short) {
        rewrite->lost += writer->unread;
    }
    writer->unread = 0;
}

/* Goes on in a locked slot; true: that was all of it. What is for later is
 * looked for again, and what has its place by then is left out. */
static bool
rewrite_some(struct writer *writer, struct log_rewrite *rewrite)
{
    bool has_names = rewrite->is_alone || rewrite->is_all;

    if (journal_log(writer->store) == NULL) return true;
    preload_lose_logged(writer->store, rewrite->slot, writer->since);
    if (!rewrite->has_facts)
        write_facts(writer->store, rewrite->slot, has_names);
    rewrite->has_facts = true; /* what is new has frames of its own */
    if (rewrite->from < HASHES_END) {
        uint64_t next = write_some(writer, rewrite->from);

        judge_unread(writer, rewrite);
        if (!writer->is_short) rewrite->from = next;
    } else {
        /* whatever has changed since has frames of its own */
        rewrite->from = HASHES_END + write_names(writer->store, rewrite->slot,
                                                 rewrite->from - HASHES_END);
    }
    return rewrite->from == (has_names ? 2 : 1) * HASHES_END;
}

bool
rewrite_step(struct store *store, struct log_rewrite *rewrite, uint64_t bytes)
{
    struct writer writer = {.store = store};
    bool is_done = rewrite->slot == store->slot_count;

    rewrite->is_waiting = false;
    /* Flushed keys write no bytes, so one step would free them all. */
    if (!rewrite->is_alone && store_has_marked_slots(store) &&
        store_reclaim(store))
        return false;
    if (!relog_step(store, bytes, &rewrite->bytes)) return false;
    while (!is_done && writer.bytes < bytes && !writer.is_short) {
        bool was_last;

        writer.slot = rewrite->slot;
        store_lock(store, rewrite->slot);
        if (rewrite->since == 0 && journal_log(store) != NULL)
            rewrite->since = log_here(journal_log(store));
        writer.since = rewrite->since;
        was_last = rewrite_some(&writer, rewrite);
        store_unlock(store, rewrite->slot);
        if (!was_last) continue;
        rewrite->from = 0;
        rewrite->has_facts = false;
        rewrite->slot++;
        bytes -= min_u64(bytes, SLOT_BYTES);
        is_done = rewrite->is_alone || rewrite->slot == store->slot_count;
    }
    rewrite->bytes += writer.bytes;
    return is_done;
}
