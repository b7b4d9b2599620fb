/*
 * copy.c - this owner's copy of the log: its position, backlog and checkpoints.
 */
#include "cluster/replication/log/state.h"

#include "base/err.h"

enum { FORMAT_WITHOUT_NOTES = 1, CHECKPOINT_FORMAT };
enum { HEADER_KEPT_MAX = 128 };

void
set_copy_save(struct rset *set)
{
    set->own->synced = set->own->position;
    set->options.host->save(set->options.context);
    CHECK_RULES(set_check_saved(set));
}

void
set_copy_drop_backlog(struct rset *set)
{
    byte_queue_clear(&set->backlog);
    set->base = set->own->position;
}

void
set_copy_jump(struct rset *set, struct position position)
{
    set->own->position = position;
    set_copy_drop_backlog(set);
    set->own->synced = position;
    set->own->commit = 0;
    set->jump_index = position.index;
}

bool
set_entry_follows(const struct set_entry *entry, struct position position)
{
    return entry->position.index == position.index + 1 &&
           entry->previous_tenure == position.tenure;
}

void
set_copy_record(struct rset *set, const struct set_entry *entry)
{
    const struct rset_host *host = set->options.host;

    set_sessions_record(&set->sessions, entry, set->lent);
    if (UNLIKELY(entry->notes.size > 0) && host->take_notes != NULL)
        host->take_notes(set->options.context, entry->notes, false);
}

void
set_copy_write_records(const struct rset *set, struct buf *out)
{
    struct buf notes = {0};

    if (set->options.host->write_notes != NULL)
        set->options.host->write_notes(set->options.context, &notes);
    wire_put_bytes(out, buf_bytes(&notes));
    buf_deinit(&notes);
    set_sessions_write(&set->sessions, out);
}

bool
set_copy_read_records(struct rset *set, struct bytes records)
{
    struct wire_reader in = wire_reader(records);
    struct bytes notes = wire_bytes(&in);

    if (in.is_bad || !set_sessions_read(&set->sessions, wire_rest(&in)))
        return false;
    if (set->options.host->take_notes != NULL)
        set->options.host->take_notes(set->options.context, notes, true);
    return true;
}

/* A follower's header and changes are adjacent in their message. */
static bool
push(struct rset *set, const struct set_entry *entry, struct bytes header)
{
    struct bytes whole = {header.data, header.size + entry->changes.size};

    if (UNLIKELY(set->tail.block != NULL) &&
        byte_queue_try_share(&set->backlog, entry->position.tenure, whole,
                             set->tail))
        return true;
    return byte_queue_try_push(&set->backlog, entry->position.tenure, header,
                               entry->changes, set->lent);
}

static void
add(struct rset *set, const struct set_entry *entry, struct bytes header)
{
    ASSERT(set_entry_follows(entry, set->own->position));
    ASSERT(!set->own->is_repairing);
    set_copy_record(set, entry);
    set->own->position = entry->position;
    if (!push(set, entry, header)) set_copy_drop_backlog(set);
    if (!set->options.waits_for_sync) set->own->synced = entry->position;
    set->options.host->log(set->options.context, entry->position, header,
                           entry->changes);
}

/* The backlog and the session both keep a reply. If it is most of a large
 * entry, as for a batch of pops, they share one block. */
static bool
shares_reply(const struct set_entry *entry)
{
    return UNLIKELY(entry->reply.size >= SLICE_MIN_BYTES) &&
           entry->changes.size <= entry->reply.size / 4;
}

/* `whole` has the entry's header, and is left empty. */
static NOINLINE void
add_shared(struct rset *set, struct buf *whole, struct bytes changes)
{
    struct shared_block *lent = set->lent;
    size_t header_size = whole->used;
    struct set_entry entry;
    struct slice all;

    wire_put_raw(whole, changes);
    all = slice_adopt_trimmed(whole);
    if (!set_entry_read(all.bytes, &entry)) ASSERT(false);
    set->lent = all.block;
    add(set, &entry, bytes_of(all.bytes.data, header_size));
    set->lent = lent;
    slice_release(all.block);
}

void
set_copy_add(struct rset *set, const struct set_entry *entry,
             struct bytes header)
{
    struct buf whole = {0};

    if (!shares_reply(entry) ||
        slice_within(set->lent, entry->reply).block != NULL ||
        buf_reserve(&whole, header.size + entry->changes.size) != ERR_OK) {
        add(set, entry, header);
        return;
    }
    wire_put_raw(&whole, header);
    add_shared(set, &whole, entry->changes);
}

void
rset_lend(struct rset *set, struct shared_block *block)
{
    set->lent = block;
}

void
set_copy_append(struct rset *set, struct set_entry *entry)
{
    struct buf *header = &set->header;

    ASSERT(set->own->role == SET_PRIMARY && header->used == 0);
    CHECK_RULES(set_check_append(set, entry));
    entry->position.tenure = set->own->promise;
    entry->position.index = set->own->position.index + 1;
    entry->previous_tenure = set->own->position.tenure;
    if (shares_reply(entry)) {
        buf_must_reserve(header, HEADER_KEPT_MAX + entry->reply.size +
                                     entry->notes.size + entry->changes.size);
        set_entry_write_header(entry, header);
        add_shared(set, header, entry->changes);
        return;
    }
    set_entry_write_header(entry, header);
    add(set, entry, buf_bytes(header));
    header->used = 0;
    if (header->room > HEADER_KEPT_MAX) buf_deinit(header);
}

bool
set_copy_continues(const struct rset *set, struct position position)
{
    if (position.index <= set->base.index)
        return position_equal(position, set->base);
    return position.index <= set->own->position.index &&
           byte_queue_at(&set->backlog, position.index - set->base.index - 1)
                   ->tag == position.tenure;
}

/* The part of a status that outlasts a restart. */
static struct set_status
durable_part(const struct set_status *status)
{
    return (struct set_status){.promise = status->promise,
                               .position = status->position,
                               .floor = status->floor,
                               .may_have_lost = status->may_have_lost,
                               .is_restored = status->is_restored,
                               .is_repairing = status->is_repairing,
                               .is_forked = status->is_forked,
                               .is_damaged = status->is_damaged};
}

static void
write_head(const struct rset *set, uint8_t format, struct buf *out)
{
    struct set_status status = durable_part(set->own);

    wire_put_u8(out, format);
    for (uint32_t i = 0; i < set->options.owners; i++)
        wire_put_varint(out, set->owners[i].run);
    set_status_write(&status, out);
}

void
rset_checkpoint(const struct rset *set, struct buf *out)
{
    write_head(set, CHECKPOINT_FORMAT, out);
    set_copy_write_records(set, out);
}

void
rset_checkpoint_stop(const struct rset *set, struct buf *out)
{
    write_head(set, FORMAT_WITHOUT_NOTES, out);
    set_sessions_write(&(struct set_sessions){0}, out);
}

int
rset_restore(struct rset *set, struct bytes checkpoint)
{
    struct wire_reader in = wire_reader(checkpoint);
    uint8_t format = wire_u8(&in);
    uint64_t runs[RING_OWNERS_MAX] = {0};
    struct set_status status;

    for (uint32_t i = 0; i < set->options.owners; i++)
        runs[i] = wire_varint(&in);
    status = set_status_read(&in);
    if (in.is_bad || !(format == FORMAT_WITHOUT_NOTES
                           ? set_sessions_read(&set->sessions, wire_rest(&in))
                           : format == CHECKPOINT_FORMAT &&
                                 set_copy_read_records(set, wire_rest(&in))))
        return ERR_SYNTAX;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (i != set->options.self) set->owners[i].run = runs[i];
    }
    set->remembered_run = runs[set->options.self];
    *set->own = durable_part(&status);
    set_copy_jump(set, status.position);
    return ERR_OK;
}

void
rset_suspect_restore(struct rset *set)
{
    set->own->is_restored |= !set->own->may_have_lost;
    set->own->may_have_lost = true;
}

int
rset_replay(struct rset *set, struct bytes header)
{
    struct set_entry entry;

    if (!set_entry_read(header, &entry) || set->own->is_repairing ||
        !set_entry_follows(&entry, set->own->position) ||
        entry.position.tenure > set->own->promise)
        return ERR_SYNTAX;
    set_copy_record(set, &entry);
    set_copy_jump(set, entry.position);
    return ERR_OK;
}
