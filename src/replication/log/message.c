#include "replication/log/message.h"

enum {
    MAY_HAVE_LOST = 1,
    IS_REPAIRING = 2,
    IS_STOPPING = 4,
    WANTS_TO_LEAD = 8,
    IS_DAMAGED = 16,
    IS_FIRST_CHOICE = 32,
    IS_FORKED = 64,
    IS_WITHHOLDING = 128,
    DISK_UNIT = 256,     /* times the enum rset_disk */
    AWAITED_UNIT = 1024, /* times the awaited rank */
    HAS_DECLINED = 4096,
    ALL_FLAGS = 2 * HAS_DECLINED - 1
};

/* Far above any real index, and far from overflow. */
#define INDEX_MAX (UINT64_C(1) << 62)

static void
write_position(struct position position, struct buf *out)
{
    wire_put_varint(out, position.tenure);
    wire_put_varint(out, position.index);
}

static uint64_t
read_at_most(struct wire_reader *in, uint64_t limit)
{
    uint64_t number = wire_varint(in);

    if (number <= limit) return number;
    in->is_bad = true;
    return 0;
}

static struct position
read_position(struct wire_reader *in, uint64_t tenure_max)
{
    struct position position;

    position.tenure = read_at_most(in, tenure_max);
    position.index = read_at_most(in, INDEX_MAX);
    return position;
}

void
set_status_write(const struct set_status *status, struct buf *out)
{
    wire_put_varint(out, status->promise);
    write_position(status->position, out);
    write_position(status->synced, out);
    write_position(status->floor, out);
    wire_put_varint(out, status->commit);
    wire_put_varint(out, status->trimmed);
    wire_put_varint(out, status->round);
    wire_put_varint(out, status->echo);
    wire_put_varint(out, status->role);
    wire_put_varint(out, status->leader);
    wire_put_varint(out, (status->may_have_lost ? MAY_HAVE_LOST : 0U) |
                             (uint32_t)status->disk * DISK_UNIT |
                             (uint32_t)status->awaited_rank * AWAITED_UNIT |
                             (status->is_repairing ? IS_REPAIRING : 0U) |
                             (status->is_stopping ? IS_STOPPING : 0U) |
                             (status->is_damaged ? IS_DAMAGED : 0U) |
                             (status->has_declined ? HAS_DECLINED : 0U) |
                             (status->is_forked ? IS_FORKED : 0U) |
                             (status->is_withholding ? IS_WITHHOLDING : 0U) |
                             (status->wants_to_lead ? WANTS_TO_LEAD : 0U) |
                             (status->wants_to_lead == RSET_FIRST_CHOICE
                                  ? IS_FIRST_CHOICE
                                  : 0U));
}

struct set_status
set_status_read(struct wire_reader *in)
{
    struct set_status status = {.promise = wire_varint(in)};
    uint64_t flags;

    status.position = read_position(in, status.promise);
    status.synced = read_position(in, status.position.tenure);
    status.floor = read_position(in, status.promise);
    status.commit = read_at_most(in, status.position.index);
    status.trimmed = read_at_most(in, status.position.index);
    status.round = wire_varint(in);
    status.echo = wire_varint(in);
    status.role = (enum set_role)read_at_most(in, SET_PRIMARY);
    status.leader = (enum set_role)read_at_most(in, SET_PRIMARY);
    flags = read_at_most(in, ALL_FLAGS);
    status.may_have_lost = flags & MAY_HAVE_LOST;
    status.is_repairing = flags & IS_REPAIRING;
    status.is_stopping = flags & IS_STOPPING;
    status.is_damaged = flags & IS_DAMAGED;
    status.is_forked = flags & IS_FORKED;
    status.is_withholding = flags & IS_WITHHOLDING;
    status.has_declined = flags & HAS_DECLINED;
    status.disk = (uint8_t)(flags % AWAITED_UNIT / DISK_UNIT);
    status.awaited_rank = (uint8_t)(flags % HAS_DECLINED / AWAITED_UNIT);
    if (status.disk > RSET_DISK_FULL || status.awaited_rank > RSET_FIRST_CHOICE)
        in->is_bad = true;
    if (flags & WANTS_TO_LEAD)
        status.wants_to_lead =
            flags & IS_FIRST_CHOICE ? RSET_FIRST_CHOICE : RSET_PREFERRED;
    if (status.role == SET_PRIMARY && status.position.tenure != status.promise)
        in->is_bad = true;
    return status;
}

enum { HAS_LEASE = 8 }; /* added to a message's kind */

static void
write_lease(const struct set_lease_status *lease, struct buf *out)
{
    wire_put_varint(out, lease->ask);
    wire_put_varint(out, lease->grant);
    wire_put_varint(out, lease->length_ms);
    wire_put_varint(out, lease->holders);
    wire_put_varint(out, lease->refused);
    wire_put_varint(out, lease->needs_commits);
}

static void
read_lease(struct wire_reader *in, uint32_t owners,
           struct set_lease_status *lease)
{
    lease->ask = read_at_most(in, INDEX_MAX);
    lease->grant = read_at_most(in, INDEX_MAX);
    lease->length_ms = (uint8_t)read_at_most(in, RSET_LEASE_MAX_MS);
    lease->holders = (uint8_t)read_at_most(in, (1U << owners) - 1);
    lease->refused = (uint8_t)read_at_most(in, (1U << owners) - 1);
    lease->needs_commits = read_at_most(in, 1);
}

void
set_message_write(const struct set_message *message, uint32_t owners,
                  struct buf *out)
{
    bool has_lease = set_lease_status_is_used(&message->status.lease);

    wire_put_varint(out, message->sequence);
    for (uint32_t i = 0; i < owners; i++)
        wire_put_varint(out, message->runs[i]);
    set_status_write(&message->status, out);
    wire_put_varint(out, message->kind + (has_lease ? HAS_LEASE : 0U));
    if (has_lease) write_lease(&message->status.lease, out);
}

bool
set_message_read(struct bytes bytes, uint32_t owners,
                 struct set_message *message)
{
    struct wire_reader in = wire_reader(bytes);
    uint64_t kind;

    message->sequence = wire_varint(&in);
    for (uint32_t i = 0; i < owners; i++)
        message->runs[i] = wire_varint(&in);
    message->status = set_status_read(&in);
    kind = read_at_most(&in, HAS_LEASE + SET_BODY_CHECK);
    if (kind % HAS_LEASE > SET_BODY_CHECK) return false;
    if (kind >= HAS_LEASE) read_lease(&in, owners, &message->status.lease);
    message->kind = (enum set_body)(kind % HAS_LEASE);
    message->body = wire_rest(&in);
    return wire_is_done(&in);
}

enum { HAS_NOTES = 8 }; /* added to an entry's kind */

static bool
has_request(const struct set_entry *entry)
{
    return entry->kind == SET_ENTRY_REQUEST || entry->kind == SET_ENTRY_RELEASE;
}

void
set_entry_write_header(const struct set_entry *entry, struct buf *out)
{
    wire_put_varint(out,
                    entry->kind + (entry->notes.size > 0 ? HAS_NOTES : 0U));
    write_position(entry->position, out);
    if (entry->kind == SET_ENTRY_FIRST)
        wire_put_varint(out, entry->previous_tenure);
    if (has_request(entry)) {
        wire_put_varint(out, entry->request.session);
        wire_put_varint(out, entry->request.run);
        wire_put_varint(out, entry->request.answered);
    }
    if (entry->kind == SET_ENTRY_REQUEST) {
        wire_put_varint(out, entry->request.sequence);
        wire_put_bytes(out, entry->reply);
    }
    if (entry->notes.size > 0) wire_put_bytes(out, entry->notes);
}

bool
set_entry_read(struct bytes bytes, struct set_entry *entry)
{
    struct wire_reader in = wire_reader(bytes);
    uint64_t kind = read_at_most(&in, HAS_NOTES + SET_ENTRY_REQUEST);

    if (kind % HAS_NOTES > SET_ENTRY_SEAL) return false;
    *entry =
        (struct set_entry){.kind = (enum set_entry_kind)(kind % HAS_NOTES)};
    entry->position = read_position(&in, UINT64_MAX);
    entry->previous_tenure = entry->kind == SET_ENTRY_FIRST
                                 ? read_at_most(&in, entry->position.tenure)
                                 : entry->position.tenure;
    if (has_request(entry)) {
        entry->request.session = (uint32_t)read_at_most(&in, UINT32_MAX);
        entry->request.run = wire_varint(&in);
        entry->request.answered = wire_varint(&in);
    }
    if (entry->kind == SET_ENTRY_REQUEST) {
        entry->request.sequence = wire_varint(&in);
        entry->reply = wire_bytes(&in);
    }
    if (kind >= HAS_NOTES) {
        entry->notes = wire_bytes(&in);
        in.is_bad |= entry->notes.size == 0;
    }
    entry->changes = wire_rest(&in);
    return wire_is_done(&in);
}
