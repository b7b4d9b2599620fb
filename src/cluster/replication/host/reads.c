#include "cluster/replication/host/reads.h"

#include "cluster/replication/host/guard.h"
#include "storage/persist/cold_reads.h"

enum {
    REPORT_MS = 10,
    REPORT_BYTES = 64 * 1024, /* further reads go unreported */
    SAMPLE_BYTES = 16 * 1024, /* likewise, at the primary */
    UNSENT_MAX = 256 * 1024,  /* on the link; likewise */
    PREFETCH_KEYS = 32,
};

/* Return false if the report is full. */
static bool
open_report(struct local_set *local)
{
    struct sets *sets = local->sets;
    bool is_primary =
        sets->primaries[local->slots[0]] % RING_NUMBERS == sets->self;

    if (local->reads.used >= (is_primary ? SAMPLE_BYTES : REPORT_BYTES))
        return false;
    if (local->reads.used == 0) wire_put_u8(&local->reads, CHECK_READS);
    if (sets->report_ms != 0) return true;
    sets->report_ms = sets->time.now_ms + REPORT_MS;
    guard_note_due(sets);
    return true;
}

static void
put_read(struct buf *out, uint32_t slot, uint64_t hash)
{
    wire_put_varint(out, slot);
    wire_put_u64(out, hash);
}

void
reads_note(struct local_set *local, uint32_t slot, uint64_t hash)
{
    if (open_report(local)) put_read(&local->reads, slot, hash);
}

void
reads_keep(struct set_execution *execution, uint32_t slot, uint64_t hash)
{
    if (execution->reads.used < REPORT_BYTES)
        put_read(&execution->reads, slot, hash);
}

void
reads_collect(struct sets *sets, struct set_execution *execution)
{
    struct wire_reader reader = wire_reader(buf_bytes(&execution->reads));
    const struct generation *present = &sets->present;

    while (!wire_is_done(&reader)) {
        uint32_t slot = (uint32_t)wire_varint(&reader);
        uint64_t hash = wire_u64(&reader);
        struct local_set *local =
            present->views[present->table->of_slot[slot % STORE_READ_MISSED]]
                .local;

        if (local != NULL) reads_note(local, slot, hash);
    }
    execution->collect_ms = sets->time.now_ms + REPORT_MS;
    execution->reads.used = 0;
}

static void
send_report(struct local_set *local)
{
    uint32_t primary = rset_info(local->log).primary;

    for (uint32_t i = 0; i < local->set->member_count; i++) {
        if (i != local->self && (i == primary || primary == local->self) &&
            rset_table_unsent(local->sets->table, local->set->members[i]) <
                UNSENT_MAX)
            (void)rset_send_check(local->log, i, buf_bytes(&local->reads));
    }
    buf_deinit(&local->reads);
}

int64_t
reads_report(struct sets *sets)
{
    struct local_set *local;

    if (sets->report_ms == 0) return INT64_MAX;
    if (sets->time.now_ms < sets->report_ms) return sets->report_ms;
    sets->report_ms = 0;
    for (uint32_t at = 0; (local = sets_next_local(sets, &at));) {
        if (local->reads.used > 0) send_report(local);
    }
    return INT64_MAX;
}

/* The key has only a slot and a hash. */
static void
apply_read(struct local_set *local, const struct store_key *key, bool is_miss,
           bool is_primary)
{
    struct store *store = local->sets->config.store;

    if (!store_try_lock(store, key->slot)) return;
    if (is_miss) {
        if (is_primary) store_note_miss(store, key->slot, key->hash);
    } else if (is_primary) {
        if (!cold_reads_warm(store, key->slot, key->hash))
            store_note_read(store, key->slot, key->hash);
        reads_note(local, key->slot, key->hash);
    } else if (!cold_reads_warm(store, key->slot, key->hash)) {
        store_note_copy_read(store, key->slot, key->hash);
    }
    store_unlock(store, key->slot);
}

/* The keys were read at another node, so none is in this core's cache. */
bool
reads_receive(struct local_set *local, struct bytes report)
{
    struct store *store = local->sets->config.store;
    struct wire_reader reader = wire_reader(report);
    bool is_primary = rset_info(local->log).has_tenure;

    while (!wire_is_done(&reader)) {
        struct store_key keys[PREFETCH_KEYS];
        bool is_miss[PREFETCH_KEYS];
        uint32_t count = 0;

        for (; count < PREFETCH_KEYS && !wire_is_done(&reader); count++) {
            uint64_t slot = wire_varint(&reader), hash = wire_u64(&reader);

            is_miss[count] = slot & STORE_READ_MISSED;
            slot &= ~(uint64_t)STORE_READ_MISSED;
            if (reader.is_bad || slot >= store_slot_count(store)) return false;
            keys[count] =
                (struct store_key){.hash = hash, .slot = (uint32_t)slot};
        }
        store_prefetch(store, keys, count);
        for (uint32_t i = 0; i < count; i++)
            apply_read(local, &keys[i], is_miss[i], is_primary);
    }
    return true;
}
