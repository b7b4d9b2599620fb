#include "cluster/replication/log/message.h"

#include "base/timing.h"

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
    AWAITED_UNIT = 1024, /* times the awaited priority */
    HAS_DECLINED = 4096,
    CAN_FEED = 8192,
    FEEDER_UNIT = 16384,
    FED_UNIT = 16 * FEEDER_UNIT, /* times the mask may_be_fed */
    IS_RESTORED = 256 * FED_UNIT,
    ALL_FLAGS = 2 * IS_RESTORED - 1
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
                             (uint32_t)status->awaited_priority * AWAITED_UNIT |
                             (uint32_t)status->feeder * FEEDER_UNIT |
                             (uint32_t)status->may_be_fed * FED_UNIT |
                             (status->can_feed ? CAN_FEED : 0U) |
                             (status->is_repairing ? IS_REPAIRING : 0U) |
                             (status->is_stopping ? IS_STOPPING : 0U) |
                             (status->is_restored ? IS_RESTORED : 0U) |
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
    status.is_restored = flags & IS_RESTORED;
    status.is_damaged = flags & IS_DAMAGED;
    status.is_forked = flags & IS_FORKED;
    status.is_withholding = flags & IS_WITHHOLDING;
    status.has_declined = flags & HAS_DECLINED;
    status.can_feed = flags & CAN_FEED;
    status.feeder = (uint8_t)(flags % FED_UNIT / FEEDER_UNIT);
    status.may_be_fed = (uint8_t)(flags / FED_UNIT);
    status.disk = (uint8_t)(flags % AWAITED_UNIT / DISK_UNIT);
    status.awaited_priority = (uint8_t)(flags % HAS_DECLINED / AWAITED_UNIT);
    if (status.disk > RSET_DISK_FULL ||
        status.awaited_priority > RSET_FIRST_CHOICE)
        in->is_bad = true;
    if (flags & WANTS_TO_LEAD)
        status.wants_to_lead =
            flags & IS_FIRST_CHOICE ? RSET_FIRST_CHOICE : RSET_PREFERRED;
    if (status.role == SET_PRIMARY && status.position.tenure != status.promise)
        in->is_bad = true;
    return status;
}

enum { HAS_LEASE = 8, HAS_EARLIER_RUN = 16 }; /* added to a message's kind */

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
    wire_put_varint(out,
                    message->kind + (has_lease ? HAS_LEASE : 0U) +
                        (message->earlier_run != 0 ? HAS_EARLIER_RUN : 0U));
    if (has_lease) write_lease(&message->status.lease, out);
    if (message->earlier_run != 0) wire_put_varint(out, message->earlier_run);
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
    kind = read_at_most(&in, HAS_EARLIER_RUN + HAS_LEASE + SET_BODY_CHECK);
    if (kind % HAS_LEASE > SET_BODY_CHECK || message->status.feeder > owners)
        return false;
    if (kind & HAS_LEASE) read_lease(&in, owners, &message->status.lease);
    message->earlier_run = kind & HAS_EARLIER_RUN ? wire_varint(&in) : 0;
    message->kind = (enum set_body)(kind % HAS_LEASE);
    message->body = wire_rest(&in);
    return wire_is_done(&in);
}

enum { DELTA_RUN_AT = 1, DELTA_SEQUENCE_AT = 9, DELTA_STEPS_AT = 17 };

static bool
is_same_lease(const struct set_lease_status *a,
              const struct set_lease_status *b)
{
    return a->ask == b->ask && a->grant == b->grant &&
           a->length_ms == b->length_ms && a->holders == b->holders &&
           a->refused == b->refused && a->needs_commits == b->needs_commits;
}

bool
set_delta_write(uint64_t run, uint64_t sequence,
                const struct set_status *before,
                const struct set_status *status, struct buf *out)
{
    uint64_t position = status->position.index - before->position.index;
    uint64_t synced = status->synced.index - before->synced.index;
    uint64_t commit = status->commit - before->commit;
    uint64_t trimmed = status->trimmed - before->trimmed;
    uint64_t round = status->round - before->round;
    uint64_t echo = status->echo - before->echo;
    const uint8_t steps[SET_DELTA_BYTES - DELTA_STEPS_AT] = {
        (uint8_t)position, (uint8_t)synced, (uint8_t)commit,
        (uint8_t)trimmed,  (uint8_t)round,  (uint8_t)echo};
    char *delta;

    if ((position | synced | commit | trimmed | round | echo) > UINT8_MAX ||
        status->promise != before->promise ||
        status->position.tenure != before->position.tenure ||
        status->synced.tenure != before->synced.tenure ||
        !position_equal(status->floor, before->floor) ||
        !set_status_has_same_flags(status, before) ||
        !is_same_lease(&status->lease, &before->lease))
        return false;
    buf_must_reserve(out, SET_DELTA_BYTES);
    delta = out->data + out->used;
    out->used += SET_DELTA_BYTES;
    delta[0] = 0;
    bytes_put_little(delta + DELTA_RUN_AT, run, 8);
    bytes_put_little(delta + DELTA_SEQUENCE_AT, sequence, 8);
    memcpy(delta + DELTA_STEPS_AT, steps, sizeof(steps));
    return true;
}

bool
set_delta_follows(struct bytes delta, uint64_t run, uint64_t sequence)
{
    return bytes_little(delta.data + DELTA_RUN_AT, 8) == run &&
           bytes_little(delta.data + DELTA_SEQUENCE_AT, 8) == sequence + 1;
}

static struct bytes
body_of_delta(struct bytes delta)
{
    return bytes_of(delta.data + SET_DELTA_BYTES, delta.size - SET_DELTA_BYTES);
}

bool
set_delta_read(struct bytes delta, const struct set_status *before,
               struct set_message *message)
{
    const uint8_t *steps = (const uint8_t *)delta.data + DELTA_STEPS_AT;
    struct set_status *status = &message->status;

    *status = *before;
    status->position.index += steps[0];
    status->synced.index += steps[1];
    status->commit += steps[2];
    status->trimmed += steps[3];
    status->round += steps[4];
    status->echo += steps[5];
    message->kind = SET_BODY_ENTRIES;
    message->body = body_of_delta(delta);
    return max_u64(status->position.index, status->synced.index) <= INDEX_MAX &&
           max_u64(status->commit, status->trimmed) <= status->position.index;
}

struct bytes
set_message_entries(struct bytes bytes, uint32_t owners)
{
    struct set_message message;

    if (set_message_is_delta(bytes)) return body_of_delta(bytes);
    return set_message_read(bytes, owners, &message) &&
                   message.kind == SET_BODY_ENTRIES
               ? message.body
               : bytes_of(NULL, 0);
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
