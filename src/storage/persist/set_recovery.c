#include "storage/persist/set_recovery.h"

#include "base/memory.h"
#include "storage/log/log.h"
#include "storage/persist/set_format.h"

#include <string.h>

static void
clear_set(struct recovered_set *set)
{
    buf_deinit(&set->blob);
    buf_deinit(&set->entries);
    *set = (struct recovered_set){.id = set->id};
}

void
set_recovery_deinit(struct set_recovery *recovery)
{
    size_t i;

    for (i = 0; i < recovery->count + recovery->hint_count; i++)
        clear_set(&recovery->sets[i]);
    mem_free(recovery->sets);
    log_prefix_deinit(&recovery->prefix);
}

/* Set *at to where the set is, or belongs. */
static bool
search(const struct set_recovery *recovery, uint64_t id, size_t *at)
{
    size_t end = recovery->count;

    for (*at = 0; *at < end;) {
        size_t middle = *at + (end - *at) / 2;

        if (recovery->sets[middle].id < id) {
            *at = middle + 1;
        } else {
            end = middle;
        }
    }
    return *at < recovery->count && recovery->sets[*at].id == id;
}

const struct recovered_set *
set_recovery_find(const struct set_recovery *recovery, uint64_t id)
{
    size_t at;

    return search(recovery, id, &at) ? &recovery->sets[at] : NULL;
}

static struct recovered_set *
find_or_add(struct set_recovery *recovery, uint64_t id)
{
    struct recovered_set *set;
    size_t at;

    if (search(recovery, id, &at)) return &recovery->sets[at];
    if (recovery->count == recovery->room) {
        recovery->room = 2 * recovery->room + 16;
        recovery->sets =
            mem_must_array(recovery->sets, recovery->room, sizeof(*set));
    }
    set = &recovery->sets[at];
    memmove(set + 1, set, (recovery->count++ - at) * sizeof(*set));
    *set = (struct recovered_set){.id = id};
    return set;
}

/* Entries that are absent because of compaction, or were missed, are always
 * covered by a later checkpoint, which clears the loss. */
static void
add_entry(struct recovered_set *set, const struct set_record *record)
{
    if (record->position.index != set->position.index + 1)
        set->loss = LOG_LOSS_DAMAGE;
    wire_put_u64(&set->entries, record->position.tenure);
    wire_put_varint(&set->entries, record->position.index);
    wire_put_bytes(&set->entries, record->data);
}

bool
set_recovery_next_entry(struct wire_reader *entries, struct position *position,
                        struct bytes *header)
{
    position->tenure = wire_u64(entries);
    position->index = wire_varint(entries);
    *header = wire_bytes(entries);
    return !entries->is_bad;
}

/* `record` is NULL if it is malformed. */
static void
add_record(struct set_recovery *recovery, const struct set_record *record,
           uint64_t place)
{
    struct recovered_set *set;

    if (record == NULL) {
        recovery->prefix.loss = LOG_LOSS_DAMAGE;
        return;
    }
    set = find_or_add(recovery, record->set);
    if (record->kind == SET_RECORD_ENTRY) {
        add_entry(set, record);
    } else {
        clear_set(set);
    }
    if (record->kind == SET_RECORD_FORGET) return;
    if (record->kind == SET_RECORD_CHECKPOINT) {
        set->has_checkpoint = true;
        set->checkpoint = record->position;
        wire_put_raw(&set->blob, record->data);
    }
    if (set->place == 0) set->place = place;
    set->position = record->position;
}

bool
set_recovery_read(struct set_recovery *recovery,
                  const struct log_reader *reader,
                  const struct log_frame *frame)
{
    uint64_t place = log_place(reader->id, reader->frame_at);
    struct set_record record;

    if (!log_prefix_keeps(&recovery->prefix, place)) return false;
    if (set_format_has_record(frame))
        add_record(recovery, set_format_read(frame, &record) ? &record : NULL,
                   place);
    return true;
}

/* A run begins with a segment, so the place within it does not matter. */
void
set_recovery_read_row(struct set_recovery *recovery, uint64_t id,
                      const struct log_frame *row)
{
    struct set_record record;

    if (row->slot != LOG_ANY_SLOT || row->kind < SET_RECORD_ENTRY) return;
    add_record(recovery, set_format_read_row(row, &record) ? &record : NULL,
               log_place(id, UINT32_MAX));
}

void
set_recovery_finish(struct set_recovery *recovery)
{
    size_t kept = 0, i;

    for (i = 0; i < recovery->count; i++) {
        struct recovered_set set = recovery->sets[i];

        if (set.place == 0) continue; /* forgotten */
        if (set.loss == LOG_LOSS_NONE)
            set.loss = log_prefix_loss_since(&recovery->prefix, set.place);
        recovery->sets[kept++] = set;
        recovery->hint_count += set.id >= SET_HINTS_FIRST;
    }
    recovery->count = kept - recovery->hint_count;
    recovery->loss = log_prefix_loss_since(&recovery->prefix, 0);
}
