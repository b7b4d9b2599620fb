#include "storage/txn/branch_format.h"

#include "storage/version/stamp.h"

enum { BEFORE_LIMITS = 1 + 3 * 8, PHASE_AND_SET = 1 + 8 }; /* bytes */

static bool
has_more(const struct wire_reader *reader)
{
    return !reader->is_bad && reader->at < reader->end;
}

/* Each step of a phase reads its head, so fields of fixed size share a check.
 */
bool
branch_read_head(struct bytes bytes, struct branch_head *head)
{
    const char *at;

    *head = (struct branch_head){.keys = wire_reader(bytes)};
    at = wire_take(&head->keys, BEFORE_LIMITS).data;
    if (at == NULL) return false;
    head->flags = (uint8_t)at[0];
    head->transaction = bytes_little(at + 1, 8);
    head->wall_ms = (int64_t)bytes_little(at + 9, 8);
    head->watch_ms = (int64_t)bytes_little(at + 17, 8);
    head->limits.maxmemory = wire_varint(&head->keys);
    head->limits.bulk_bytes = wire_varint(&head->keys);
    head->limits.has_old_rules = !(head->limits.bulk_bytes >> 63);
    head->limits.bulk_bytes &= INT64_MAX;
    if (head->flags & BRANCH_HAS_PHASE) {
        uint8_t phase;

        at = wire_take(&head->keys, PHASE_AND_SET + 8).data;
        if (at == NULL) return false;
        phase = (uint8_t)at[0];
        head->set = bytes_little(at + 1, 8);
        head->fence = bytes_little(at + PHASE_AND_SET, 8);
        head->others = wire_bytes(&head->keys);
        if (phase == PHASE_NONE || phase > PHASE_ASK || head->set == 0 ||
            head->others.size % 8 != 0 ||
            (phase <= PHASE_DECIDE && head->others.size == 0))
            return false;
        head->phase = phase;
    }
    return !head->keys.is_bad && head->watch_ms > 0 &&
           head->watch_ms < STAMP_WALL_MS_MAX && head->transaction != 0 &&
           head->wall_ms > 0 && head->wall_ms < STAMP_WALL_MS_MAX;
}

void
branch_write_head(struct buf *out, const struct branch_head *head)
{
    wire_put_u8(out, head->flags);
    wire_put_u64(out, head->transaction);
    wire_put_u64(out, (uint64_t)head->wall_ms);
    wire_put_u64(out, (uint64_t)head->watch_ms);
    wire_put_varint(out, head->limits.maxmemory);
    wire_put_varint(out, head->limits.bulk_bytes |
                             (uint64_t)!head->limits.has_old_rules << 63);
    if (!(head->flags & BRANCH_HAS_PHASE)) return;
    wire_put_u8(out, (uint8_t)head->phase);
    wire_put_u64(out, head->set);
    wire_put_u64(out, head->fence);
    wire_put_bytes(out, head->others);
}

enum branch_phase
branch_phase_of(struct bytes head)
{
    struct branch_head read;

    return branch_read_head(head, &read) ? read.phase : PHASE_NONE;
}

void
branch_write_in_phase(struct buf *out, struct bytes head,
                      enum branch_phase phase)
{
    struct branch_head read;

    (void)branch_read_head(head, &read);
    read.phase = phase;
    branch_write_head(out, &read);
    wire_put_raw(out, wire_rest(&read.keys));
}

void
branch_set_fence(char *head, size_t size, uint64_t fence)
{
    struct wire_reader reader = wire_reader(bytes_of(head, size));

    (void)wire_take(&reader, BEFORE_LIMITS);
    (void)wire_varint(&reader);
    (void)wire_varint(&reader);
    bytes_put_little(head + (reader.at - head) + PHASE_AND_SET, fence, 8);
}

bool
branch_read_key(struct wire_reader *reader, struct branch_key *key)
{
    if (!has_more(reader)) return false;
    *key = (struct branch_key){.db = wire_u8(reader)};
    key->name = wire_bytes(reader);
    key->flags = wire_u8(reader);
    if (key->flags & BRANCH_KEY_VERSION) key->version = wire_u64(reader);
    if (key->flags & BRANCH_KEY_WATCH) key->watch = wire_u64(reader);
    if (key->flags & BRANCH_KEY_EXPORT) {
        key->range.ends = wire_varint(reader);
        key->range.member = wire_bytes(reader);
    }
    return !reader->is_bad;
}

void
branch_write_key(struct buf *out, const struct branch_key *key)
{
    wire_put_u8(out, key->db);
    wire_put_bytes(out, key->name);
    wire_put_u8(out, key->flags);
    if (key->flags & BRANCH_KEY_VERSION) wire_put_u64(out, key->version);
    if (key->flags & BRANCH_KEY_WATCH) wire_put_u64(out, key->watch);
    if (key->flags & BRANCH_KEY_EXPORT) {
        wire_put_varint(out, key->range.ends);
        wire_put_bytes(out, key->range.member);
    }
}

bool
branch_read_command(struct wire_reader *reader, struct branch_command *command)
{
    uint64_t count, i;
    uint8_t lead;

    if (!has_more(reader)) return false;
    lead = wire_u8(reader);
    command->wants_answer = (lead & 1) != 0;
    command->role = lead >> 1;
    command->db = wire_u8(reader);
    command->proto = wire_u8(reader);
    count = wire_varint(reader);
    command->args.data = reader->at;
    for (i = 0; i < count && !reader->is_bad; i++)
        (void)wire_bytes(reader);
    command->args.size = (size_t)(reader->at - command->args.data);
    command->arg_count = (uint32_t)count;
    command->imports = wire_bytes(reader);
    if (count == 0 || command->role > ROLE_STORE ||
        (command->proto != 2 && command->proto != 3))
        reader->is_bad = true;
    return !reader->is_bad;
}

void
branch_write_command(struct buf *out, const struct branch_command *command)
{
    wire_put_u8(out, (uint8_t)(command->role << 1 | command->wants_answer));
    wire_put_u8(out, command->db);
    wire_put_u8(out, command->proto);
    wire_put_varint(out, command->arg_count);
    wire_put_raw(out, command->args);
    wire_put_bytes(out, command->imports);
}

bool
branch_read_import(struct wire_reader *reader, struct branch_import *import)
{
    if (!has_more(reader)) return false;
    import->db = wire_u8(reader);
    import->name = wire_bytes(reader);
    import->excerpt = wire_bytes(reader);
    return !reader->is_bad;
}

void
branch_write_import(struct buf *out, const struct branch_import *import)
{
    wire_put_u8(out, import->db);
    wire_put_bytes(out, import->name);
    wire_put_bytes(out, import->excerpt);
}
