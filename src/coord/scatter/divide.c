/*
 * A plan is:
 *
 *     varint watched keys | varint 0, or a transaction's commands plus 1 |
 *     each command: u8 enum cmd_merge | varint parts |
 *                   [varint keys | u16 part of each key]
 */
#include "coord/scatter/divide.h"

#include "base/number.h"
#include "coord/queue/item_call.h"
#include "coord/route.h"
#include "coord/scatter/reply_merge.h"
#include "redis/command/acl/check.h"

enum { KEYS_MAX = UINT16_MAX, UNPLACED = UINT16_MAX };

bool
divide_locate(struct coord *coord, const struct queue_item *item,
              struct cmd_call *call)
{
    return item_call_make(coord, item, call) && cmd_locate(call, false);
}

/* ---- A transaction's commands ---- */

struct commands {
    struct packed_reader reader;
    struct cmd_call one;
    uint32_t next_key;
};

static bool
open_commands(struct commands *commands, const struct cmd_call *call)
{
    if (!packed_open(&commands->reader, call)) return false;
    commands->one = *call;
    commands->next_key = commands->reader.watched_left;
    return true;
}

static uint32_t
count_keys(const struct named_command *command)
{
    uint32_t at[UINT8_MAX];
    const struct cmd_spec *spec = command->spec;
    int32_t count;

    if (spec->key_shape == CMD_KEYS_ONE) return 1;
    if (spec->route == CMD_ROUTE_SPLIT)
        return (command->arg_count - 1) / (uint32_t)spec->key_step;
    if (command->arg_count > ARRAY_LEN(at)) return 0;
    count = cmd_keys(spec, command->args, command->arg_count, at);
    return count > 0 ? (uint32_t)count : 0;
}

/* Make commands->one the next one. Return false at the end, or at a command
 * whose keys are not simply its arguments. */
static bool
next_command(struct commands *commands)
{
    const struct cmd_call *all = commands->reader.call;
    struct cmd_call *one = &commands->one;
    struct named_command command;
    uint32_t count;

    if (!packed_next_command(&commands->reader, &command) ||
        command.spec->batching == CMD_BATCHING_NEVER ||
        (command.spec->flags & CMD_NESTS) ||
        (count = count_keys(&command)) == 0 ||
        commands->next_key + count > all->key_count)
        return false;
    one->spec = command.spec;
    one->args = command.args;
    one->arg_count = command.arg_count;
    one->key = all->keys[commands->next_key];
    one->keys = &all->keys[commands->next_key];
    one->key_args = &all->key_args[commands->next_key];
    one->key_count = count;
    commands->next_key += count;
    return true;
}

/* ---- Dividing ---- */

static bool
is_possible(const struct coord *coord, const struct cmd_call *call)
{
    const struct cmd_spec *spec = call->spec;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    if (spec->route == CMD_ROUTE_SPLIT)
        return (call->arg_count - 1) % (uint32_t)spec->key_step == 0;
    return spec->batching != CMD_BATCHING_NEVER &&
           !(spec->flags & CMD_INTERNAL) &&
           (spec->batching != CMD_BATCHING_ONE_KEY || count == 1) &&
           count > 0 && route_has_one_set(coord, keys, count);
}

bool
divide_is_possible(const struct coord *coord, const struct cmd_call *call,
                   const struct user *user)
{
    struct commands commands;
    const struct cmd_call *one = &commands.one;

    if (call->key_count > KEYS_MAX) return false;
    if (call->spec->run != packed_run) return is_possible(coord, call);
    if (!open_commands(&commands, call)) return false;
    for (uint32_t i = 0; i < commands.reader.command_count; i++) {
        if (!next_command(&commands) || !is_possible(coord, one) ||
            (user != NULL && check_command(user, call->client->db, one->spec,
                                           one->args, one->arg_count)
                                     .result != CHECK_ALLOWED))
            return false;
    }
    return commands.next_key == call->key_count;
}

/* Hand over the keys of the group of key `first`, or as many as fit. */
static void
add_group(const struct cmd_call *call, const struct divider *divider,
          const uint64_t *groups, uint16_t *part_of, uint32_t first,
          uint16_t part)
{
    struct key_share share;

    key_share_begin(&share, call);
    for (uint32_t i = first; i < call->key_count; i++) {
        if (groups[i] != groups[first]) continue;
        if (!key_share_add(&share, call, i)) break;
        part_of[i] = part;
    }
    divider->add(divider->self, &share.call, groups[first]);
}

static void
divide_by_key(const struct cmd_call *call, const struct divider *divider,
              struct buf *plan)
{
    enum { FEW = 64 };
    uint64_t few_groups[FEW], *groups = few_groups;
    uint16_t few_parts[FEW], *part_of = few_parts, parts = 0;
    uint32_t count = call->key_count;

    if (count > FEW) {
        groups = mem_must_array(NULL, count, sizeof(*groups));
        part_of = mem_must_array(NULL, count, sizeof(*part_of));
    }
    for (uint32_t i = 0; i < count; i++) {
        groups[i] = divider->group_of(divider->self, call->keys[i].slot);
        part_of[i] = UNPLACED;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (part_of[i] == UNPLACED)
            add_group(call, divider, groups, part_of, i, parts++);
    }
    wire_put_u8(plan, (uint8_t)call->spec->merge);
    wire_put_varint(plan, parts);
    if (call->spec->merge == CMD_MERGE_BY_KEY) {
        wire_put_varint(plan, count);
        buf_must_add(plan, part_of, count * sizeof(*part_of));
    }
    if (count > FEW) {
        mem_free(groups);
        mem_free(part_of);
    }
}

static void
divide_command(const struct cmd_call *call, const struct divider *divider,
               struct buf *plan)
{
    struct cmd_call one;

    if (call->spec->route == CMD_ROUTE_SPLIT) {
        divide_by_key(call, divider, plan);
        return;
    }
    one = *call;
    divider->add(divider->self, &one,
                 divider->group_of(divider->self, call->key.slot));
    wire_put_u8(plan, CMD_MERGE_NONE);
    wire_put_varint(plan, 1);
}

void
divide(const struct cmd_call *call, const struct divider *divider,
       struct buf *plan)
{
    struct commands commands;
    struct watch_token token;
    struct store_key key;

    if (call->spec->run != packed_run || !open_commands(&commands, call)) {
        wire_put_u16(plan, 0);
        divide_command(call, divider, plan);
        return;
    }
    wire_put_varint(plan, commands.reader.watched_left);
    wire_put_varint(plan, commands.reader.command_count + 1ULL);
    while (packed_next_watched(&commands.reader, &key, &token))
        divider->watch(divider->self, &key, token);
    while (next_command(&commands))
        divide_command(&commands.one, divider, plan);
}

/* ---- Joining ---- */

static void
put_line(struct buf *out, char type, int64_t number)
{
    buf_must_reserve(out, NUMBER_INT_ROOM + 3);
    out->data[out->used++] = type;
    out->used += number_format_int(out->data + out->used, number);
    wire_put_raw(out, BYTES_LIT("\r\n"));
}

static void
join_sum(const struct bytes *replies, uint32_t count, struct buf *out)
{
    int64_t sum = 0, value;

    for (uint32_t i = 0; i < count; i++) {
        if (replies[i].size > 3 &&
            number_parse_int(bytes_of(replies[i].data + 1, replies[i].size - 3),
                             &value))
            sum += value;
    }
    put_line(out, ':', sum);
}

static void
join_by_key(struct bytes part_of, struct bytes *replies, uint32_t count,
            struct buf *out)
{
    size_t start = out->used, bytes = 0;

    for (uint32_t i = 0; i < count; i++) {
        const char *end = memchr(replies[i].data, '\n', replies[i].size);
        size_t head = end != NULL ? (size_t)(end + 1 - replies[i].data) : 0;

        replies[i] = bytes_of(replies[i].data + head, replies[i].size - head);
        bytes += replies[i].size;
    }
    put_line(out, '*', (int64_t)(part_of.size / sizeof(uint16_t)));
    buf_must_reserve(out, bytes);
    for (size_t at = 0; at < part_of.size; at += sizeof(uint16_t)) {
        struct bytes *reply;
        uint16_t part;
        size_t size;

        memcpy(&part, part_of.data + at, sizeof(part));
        reply = &replies[part];
        if ((size = reply_merge_element_bytes(*reply, 0)) == 0) {
            out->used = start;
            wire_put_raw(
                out, BYTES_LIT("-ERR malformed reply from another node\r\n"));
            return;
        }
        memcpy(out->data + out->used, reply->data, size);
        out->used += size;
        *reply = bytes_of(reply->data + size, reply->size - size);
    }
}

/* Return the number of its parts. */
static uint32_t
join_command(struct wire_reader *plan, struct bytes *replies, struct buf *out)
{
    enum cmd_merge merge = wire_u8(plan);
    uint32_t count = (uint32_t)wire_varint(plan), failed = 0;
    struct bytes part_of = {0};

    if (merge == CMD_MERGE_BY_KEY)
        part_of = wire_take(plan, wire_varint(plan) * sizeof(uint16_t));
    while (failed < count && replies[failed].data[0] != '-')
        failed++;
    if (failed < count) {
        wire_put_raw(out, replies[failed]);
    } else if (count == 1 || merge == CMD_MERGE_OK) {
        wire_put_raw(out, replies[0]);
    } else if (merge == CMD_MERGE_SUM) {
        join_sum(replies, count, out);
    } else {
        join_by_key(part_of, replies, count, out);
    }
    return count;
}

void
divide_join(struct bytes plan, struct bytes *replies, struct buf *out)
{
    struct wire_reader in = wire_reader(plan);
    uint64_t commands;

    replies += wire_varint(&in);
    commands = wire_varint(&in);
    if (commands > 0) put_line(out, '*', (int64_t)commands - 1);
    while (!wire_is_done(&in))
        replies += join_command(&in, replies, out);
}
