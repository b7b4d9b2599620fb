/*
 * The reads of all waiting messages run at once. If the queue is full, it is
 * delivered as it is, and the worker waits for the disk. So it is before a
 * message of the host, which other frames of its link must not overtake
 * (carrier.h).
 *
 * A loaded value is among the first to leave memory. So just before a message
 * is delivered, the values that have left are read again.
 */
#include "cluster/replication/host/cold_bases.h"

#include "base/memory.h"
#include "cluster/replication/log/message.h"
#include "cluster/replication/repair/changes.h"
#include "storage/persist/cold_reads.h"

enum { HELD_BYTES_MAX = 8 * 1024 * 1024, POLL_MS = 2 };

struct held {
    struct held *next;
    struct buf reads; /* struct cold_read pointers; owned */
    size_t missed;    /* the size of `reads` after the last check */
    uint64_t id;
    uint32_t owners;
    uint16_t node;
    size_t size;
    char message[];
};

struct cold_bases {
    struct held *first, *last;
    size_t bytes;
    uint32_t counts[RING_NUMBERS]; /* of messages, by node */
    bool is_bad[RING_NUMBERS];     /* its next frame must reset the link */
};

static void
read_base(struct store *store, uint32_t slot, uint64_t hash, struct buf *reads)
{
    void *read;

    if (slot >= store_slot_count(store) || !store_visit_slot(store, slot))
        return;
    read = cold_reads_begin(store, slot, hash, 0);
    store_unlock(store, slot);
    if (read != NULL) buf_must_add(reads, &read, sizeof(read));
}

/* The changes of a command have no flags. */
static void
read_bases(struct store *store, struct bytes changes, struct buf *reads)
{
    struct wire_reader reader = wire_reader(changes);
    struct change_item item;

    if (wire_u8(&reader) != 0 || reader.is_bad) return;
    while (!wire_is_done(&reader) && changes_read(&reader, store, &item)) {
        if (item.kind == ITEM_COPY)
            read_base(store, item.source.slot, item.source.hash, reads);
        if (item.kind == ITEM_RECORD && item.record.kind == RECORD_CHANGES)
            read_base(store, item.key.slot, item.key.hash, reads);
    }
}

static void
read_for_message(struct store *store, uint32_t owners, struct bytes bytes,
                 struct buf *reads)
{
    struct wire_reader body;
    struct set_entry entry;

    if (owners == 0) return;
    body = wire_reader(set_message_entries(bytes, owners));
    while (!wire_is_done(&body) && set_entry_read(wire_bytes(&body), &entry))
        read_bases(store, entry.changes, reads);
}

/* Release the finished reads, or all. Return true if none is left. */
static bool
end_reads(struct store *store, struct buf *reads, bool ends_all)
{
    for (; reads->used > 0; reads->used -= sizeof(void *)) {
        void *read;

        memcpy(&read, reads->data + reads->used - sizeof(read), sizeof(read));
        if (!ends_all && cold_reads_is_pending(read)) return false;
        cold_reads_end(store, read);
    }
    buf_deinit(reads);
    return true;
}

/* Bases that do not fit in memory together would be read for ever, so each
 * check must miss fewer than the last. */
static bool
is_ready(struct store *store, struct held *held, bool is_forced)
{
    if (!end_reads(store, &held->reads, is_forced)) return false;
    if (is_forced) return true;
    read_for_message(store, held->owners, bytes_of(held->message, held->size),
                     &held->reads);
    if (held->reads.used >= held->missed)
        return end_reads(store, &held->reads, true);
    held->missed = held->reads.used;
    return held->missed == 0;
}

static bool
deliver(struct sets *sets, bool is_forced)
{
    struct cold_bases *bases = sets->cold_bases;
    bool had_bad_piece = sets->has_bad_piece, has_any = false;
    struct held *held;

    while ((held = bases->first) != NULL &&
           is_ready(sets->config.store, held, is_forced)) {
        bases->first = held->next;
        bases->counts[held->node]--;
        bases->bytes -= sizeof(*held) + held->size;
        sets->has_bad_piece = false;
        if (!rset_table_deliver(sets->table, held->node, held->id,
                                bytes_of(held->message, held->size)) ||
            sets->has_bad_piece)
            bases->is_bad[held->node] = true;
        mem_free(held);
        has_any = true;
    }
    sets->has_bad_piece = had_bad_piece;
    return has_any;
}

bool
cold_bases_hold(void *context, uint16_t node, uint64_t id, uint32_t owners,
                struct bytes message)
{
    struct sets *sets = context;
    struct cold_bases *bases = sets->cold_bases;
    size_t size = sizeof(struct held) + message.size;
    struct buf reads = {0};
    struct held *held;

    if (LIKELY(bases == NULL)) {
        if (store_disk_bytes(sets->config.store) == 0) return false;
        bases = sets->cold_bases = mem_must_zero(sizeof(*bases));
    }
    sets->has_bad_piece |= bases->is_bad[node];
    bases->is_bad[node] = false;
    if (id == 0 || bases->bytes + size > HELD_BYTES_MAX) {
        if (bases->counts[node] > 0) (void)deliver(sets, true);
        return false;
    }
    read_for_message(sets->config.store, owners, message, &reads);
    if (reads.used == 0 && bases->counts[node] == 0) return false;
    held = mem_must(size);
    *held = (struct held){.reads = reads,
                          .missed = SIZE_MAX,
                          .id = id,
                          .owners = owners,
                          .node = node,
                          .size = message.size};
    memcpy(held->message, message.data, message.size);
    *(bases->first != NULL ? &bases->last->next : &bases->first) = held;
    bases->last = held;
    bases->counts[node]++;
    bases->bytes += size;
    return true;
}

bool
cold_bases_release(struct sets *sets)
{
    return sets->cold_bases != NULL && deliver(sets, false);
}

/* sets_note_value_read() is quicker, but another worker's turn can undo it. */
int64_t
cold_bases_deadline_ms(const struct sets *sets)
{
    return sets->cold_bases != NULL && sets->cold_bases->first != NULL
               ? sets->time.now_ms + POLL_MS
               : INT64_MAX;
}

void
cold_bases_free(struct sets *sets)
{
    struct held *held;

    while (sets->cold_bases != NULL &&
           (held = sets->cold_bases->first) != NULL) {
        sets->cold_bases->first = held->next;
        (void)end_reads(sets->config.store, &held->reads, true);
        mem_free(held);
    }
    mem_free(sets->cold_bases);
}
