#include "storage/txn/ledger.h"

#include "base/memory.h"
#include "bus/wire.h"

enum {
    FORM_WRITE = 0,
    FORM_EFFECTS = 1 << 14,
    FORM_READ = 2 << 14,
    FORM_WATCH = 3 << 14,
    FORM_MASK = 3 << 14,
    EFFECT_BITS = 3,
};

/* ---- Notes ---- */

void
ledger_note_write(struct buf *out, const struct ledger_note *note)
{
    enum { FIELDS_BYTES = 48 };

    buf_must_reserve(out, FIELDS_BYTES + note->sets.size + note->keys.size +
                              note->head.size + note->commands.size);
    wire_put_u8(out, (uint8_t)note->kind);
    wire_put_u64(out, note->transaction);
    if (note->kind == LEDGER_REMOVAL) return;
    wire_put_varint(out, note->slot);
    wire_put_u8(out, note->copies);
    wire_put_bytes(out, note->sets);
    wire_put_bytes(out, note->keys);
    wire_put_bytes(out, note->head);
    wire_put_bytes(out, note->commands);
}

void
ledger_key_write(struct buf *out, uint32_t slot, uint64_t hash)
{
    wire_put_little(out, slot, 2);
    wire_put_u64(out, hash);
}

void
ledger_hold_write(struct buf *out, uint32_t slot, uint64_t hash,
                  struct ledger_access access)
{
    uint32_t effects = access.does | (uint32_t)access.forbids << EFFECT_BITS;

    if (effects == 0) {
        slot |= FORM_READ;
    } else if (effects == LEDGER_ANY_EFFECT << EFFECT_BITS) {
        slot |= FORM_WATCH;
    } else if (effects != LEDGER_ANY_EFFECT) {
        slot = FORM_EFFECTS | effects;
    }
    ledger_key_write(out, slot, hash);
}

static size_t
key_count(const struct ledger_note *note)
{
    return note->keys.size / LEDGER_KEY_BYTES;
}

static uint32_t
slot_and_access_at(const struct ledger_note *note, size_t at)
{
    return (uint32_t)bytes_little(note->keys.data + at * LEDGER_KEY_BYTES, 2);
}

static uint32_t
slot_at(const struct ledger_note *note, size_t at)
{
    uint32_t field = slot_and_access_at(note, at);

    if (!ledger_is_hold(note)) return field;
    return (field & FORM_MASK) == FORM_EFFECTS ? 0
                                               : field & ~(uint32_t)FORM_MASK;
}

static struct ledger_access
access_at(const struct ledger_note *hold, size_t at)
{
    uint32_t field = slot_and_access_at(hold, at);

    switch (field & FORM_MASK) {
    case FORM_WRITE: return (struct ledger_access){.does = LEDGER_ANY_EFFECT};
    case FORM_READ: return (struct ledger_access){0};
    case FORM_WATCH:
        return (struct ledger_access){.forbids = LEDGER_ANY_EFFECT};
    default:
        return (struct ledger_access){field & LEDGER_ANY_EFFECT,
                                      field >> EFFECT_BITS & LEDGER_ANY_EFFECT};
    }
}

static uint64_t
hash_at(const struct ledger_note *note, size_t at)
{
    return bytes_little(note->keys.data + at * LEDGER_KEY_BYTES + 2, 8);
}

static bool
read_note(struct wire_reader *in, uint32_t slot_count, struct ledger_note *note)
{
    uint8_t kind = wire_u8(in);
    uint64_t slot;

    if (kind > LEDGER_ORDER) return false;
    *note = (struct ledger_note){.kind = kind, .transaction = wire_u64(in)};
    if (kind == LEDGER_REMOVAL) return !in->is_bad;
    slot = wire_varint(in);
    note->slot = (uint32_t)slot;
    note->copies = wire_u8(in);
    note->sets = wire_bytes(in);
    note->keys = wire_bytes(in);
    note->head = wire_bytes(in);
    note->commands = wire_bytes(in);
    if (in->is_bad || slot >= slot_count || note->sets.size == 0 ||
        note->sets.size % LEDGER_SET_BYTES != 0 ||
        note->keys.size % LEDGER_KEY_BYTES != 0)
        return false;
    for (size_t i = 0; i < key_count(note); i++) {
        if (slot_at(note, i) >= slot_count) return false;
    }
    return kind == LEDGER_PREPARE || ledger_is_hold(note) ||
           note->keys.size == 0;
}

/* ---- Records ---- */

void
ledger_init(struct ledger *ledger, struct ledger_totals *totals)
{
    *ledger = (struct ledger){.totals = totals};
    dlist_init(&ledger->records);
}

/* Writers hold the lock. An atomic addition would wait for the new record to
 * reach the cache. */
static void
add_to(_Atomic uint32_t *total, uint32_t step)
{
    atomic_store_explicit(total, *total + step, memory_order_release);
}

static void
count_hold(struct ledger *ledger, const struct ledger_record *record,
           uint32_t step)
{
    struct ledger_totals *totals = ledger->totals;
    struct ledger_count *filter = totals->filter;
    uint32_t keys = 0;

    if (filter == NULL)
        totals->filter = filter =
            mem_must_zero(LEDGER_FILTER * sizeof(*filter));
    for (size_t i = 0; i < key_count(&record->note); i++) {
        const struct ledger_lock *lock = &record->locks[i];
        struct ledger_count *count;

        if (lock->record == NULL) continue;
        count = &filter[lock->by_key.hash % LEDGER_FILTER];
        add_to(&count->holds, step);
        if (lock->access.does != 0) add_to(&count->writers, step);
        if (lock->access.forbids & LEDGER_CHANGES)
            add_to(&totals->locks[slot_at(&record->note, i)], step);
        keys += step;
    }
    ledger->holds += step;
    add_to(&totals->held_keys, keys);
    add_to(&totals->holds, step);
}

static void
count_record(struct ledger *ledger, const struct ledger_record *record,
             int32_t sign)
{
    struct ledger_totals *totals = ledger->totals;
    uint32_t step = (uint32_t)sign;

    ledger->bytes += (size_t)sign * record->bytes;
    totals->bytes += (size_t)sign * record->bytes;
    add_to(&totals->records, step);
    if (ledger_is_hold(&record->note)) count_hold(ledger, record, step);
    if (record->note.kind != LEDGER_PREPARE) return;
    ledger->prepares += step;
    add_to(&totals->prepares, step);
    for (size_t i = 0; i < key_count(&record->note); i++)
        totals->locks[slot_at(&record->note, i)] += step;
}

/* A hot key can be in a piece a thousand times. It gets one lock, or each
 * search and removal would walk them all. */
static void
add_hold(struct ledger *ledger, struct ledger_record *record, size_t at)
{
    struct ledger_access access = access_at(&record->note, at);
    uint64_t hash = hash_at(&record->note, at);
    struct hash_link *link = hash_index_first(&ledger->by_held_key, hash);
    struct ledger_lock *lock =
        link != NULL ? CONTAINER_OF(link, struct ledger_lock, by_key) : NULL;

    record->locks[at] = (struct ledger_lock){0};
    if (lock == NULL || lock->record != record) {
        lock = &record->locks[at];
        lock->record = record;
        hash_index_add(&ledger->by_held_key, &lock->by_key, hash);
    }
    lock->access.does |= access.does;
    lock->access.forbids |= access.forbids;
    lock->notices |= access.does == 0 && access.forbids != 0
                         ? access.forbids
                         : LEDGER_ANY_EFFECT;
}

/* The record's locks are followed by its copy of the note. */
static void
add_record(struct ledger *ledger, struct bytes encoded, size_t keys,
           int64_t now_ms)
{
    size_t head =
        sizeof(struct ledger_record) + keys * sizeof(struct ledger_lock);
    struct ledger_record *record = mem_must(head + encoded.size);
    char *copy = memcpy((char *)record + head, encoded.data, encoded.size);
    struct wire_reader in = wire_reader(bytes_of(copy, encoded.size));

    *record = (struct ledger_record){.bytes = head + encoded.size,
                                     .serial = ++ledger->totals->serial,
                                     .since_ms = now_ms};
    (void)read_note(&in, ledger->totals->slot_count, &record->note);
    for (size_t i = 0; i < keys; i++) {
        if (ledger_is_hold(&record->note)) {
            add_hold(ledger, record, i);
            continue;
        }
        record->locks[i].record = record;
        hash_index_add(&ledger->by_key, &record->locks[i].by_key,
                       hash_at(&record->note, i));
    }
    hash_index_add(&ledger->by_id, &record->by_id, record->note.transaction);
    dlist_append(&ledger->records, &record->in_ledger);
    count_record(ledger, record, 1);
}

static void
remove_record(struct ledger *ledger, struct ledger_record *record)
{
    struct hash_index *index =
        ledger_is_hold(&record->note) ? &ledger->by_held_key : &ledger->by_key;

    count_record(ledger, record, -1);
    for (size_t i = 0; i < key_count(&record->note); i++) {
        if (record->locks[i].record != NULL)
            hash_index_remove(index, &record->locks[i].by_key);
    }
    hash_index_remove(&ledger->by_id, &record->by_id);
    dlist_remove(&record->in_ledger);
    mem_free(record);
}

void
ledger_clear(struct ledger *ledger)
{
    struct ledger_record *record = ledger_next(ledger, NULL);

    while (record != NULL) {
        struct ledger_record *next = ledger_next(ledger, record);

        remove_record(ledger, record);
        record = next;
    }
    ASSERT(ledger->bytes == 0 && ledger->prepares == 0 &&
           ledger->by_key.count == 0 && ledger->by_held_key.count == 0);
}

bool
ledger_take(struct ledger *ledger, struct bytes notes, int64_t now_ms)
{
    struct wire_reader in = wire_reader(notes);

    while (!wire_is_done(&in)) {
        const char *start = in.at;
        struct ledger_record *old;
        struct ledger_note note;

        if (!read_note(&in, ledger->totals->slot_count, &note)) return false;
        for (size_t i = 0; note.kind == LEDGER_PREPARE && i < key_count(&note);
             i++)
            PREFETCH_WRITE(&ledger->totals->locks[slot_at(&note, i)]);
        old = ledger_find(ledger, note.transaction);
        if (old != NULL) remove_record(ledger, old);
        if (note.kind != LEDGER_REMOVAL)
            add_record(ledger, bytes_of(start, (size_t)(in.at - start)),
                       key_count(&note), now_ms);
    }
    return true;
}

void
ledger_write(const struct ledger *ledger, struct buf *out)
{
    for (const struct ledger_record *record = NULL;
         (record = ledger_next(ledger, record));)
        ledger_note_write(out, &record->note);
}

void
ledger_settle(struct ledger *ledger, struct ledger_record *record)
{
    record->is_settled = true;
    dlist_remove(&record->in_ledger);
    dlist_append(ledger->records.next, &record->in_ledger);
}

void
ledger_write_removals(const struct ledger *ledger, struct buf *out)
{
    for (const struct ledger_record *record = NULL;
         (record = ledger_next(ledger, record)) && record->is_settled;)
        ledger_note_write(out, &(struct ledger_note){
                                   .kind = LEDGER_REMOVAL,
                                   .transaction = record->note.transaction});
}

struct ledger_record *
ledger_find(const struct ledger *ledger, uint64_t transaction)
{
    struct hash_link *link = hash_index_first(&ledger->by_id, transaction);

    return link != NULL ? CONTAINER_OF(link, struct ledger_record, by_id)
                        : NULL;
}

const struct ledger_record *
ledger_holder(const struct ledger *ledger, uint64_t key_hash)
{
    struct hash_link *link = hash_index_first(&ledger->by_key, key_hash);

    return link != NULL ? CONTAINER_OF(link, struct ledger_lock, by_key)->record
                        : NULL;
}

struct ledger_record *
ledger_next(const struct ledger *ledger, const struct ledger_record *record)
{
    struct dlist *link =
        record != NULL ? record->in_ledger.next : ledger->records.next;

    return link != &ledger->records
               ? CONTAINER_OF(link, struct ledger_record, in_ledger)
               : NULL;
}

struct ledger_record *
ledger_previous(const struct ledger *ledger, const struct ledger_record *record)
{
    struct dlist *link =
        record != NULL ? record->in_ledger.prev : ledger->records.prev;

    return link != &ledger->records
               ? CONTAINER_OF(link, struct ledger_record, in_ledger)
               : NULL;
}

struct ledger_lock *
ledger_next_hold(const struct ledger *ledger, uint64_t key_hash,
                 const struct ledger_lock *lock)
{
    struct hash_link *link =
        lock != NULL ? hash_index_next(&lock->by_key)
                     : hash_index_first(&ledger->by_held_key, key_hash);

    return link != NULL ? CONTAINER_OF(link, struct ledger_lock, by_key) : NULL;
}
